/* SPDX-License-Identifier: MIT */
/* Draws what was said around a fault: a lane for each connection at the left, the server at the right, time going down. Only
 * what matters is shown. Between it stand lines that say what is left out, and show it after a click. */

const LANES_MAX = 4; // then connections take the lanes of those that have ended
const SHOWN_AFTER = 3; // requests after the fault, if the one that it hit does not come again

/* Reads the lines of verdict_add_excerpt. Returns {exchanges, left}: how many more requests there were, and
 *
 *     {client, request, reply,     "A.1", the words, the reply in one or more lines; the request is empty if its reply came later
 *      isHit, isAgain,             the fault strikes it; it is the same as the one that was hit
 *      pause}                      how much time has passed before it: "1.100 s"
 *
 * Clients may write "hello" or "HELLO"; `commands` has the names that the map uses. */
function readConversation(text, commands, hitPrefix) {
    const nameCommand = (word) => commands.find((name) => name.toUpperCase() === word.toUpperCase()) ?? word;
    const exchanges = [];
    let next = {}, left = 0;

    for (const line of text.split('\n')) {
        const [, client, sign, request = ''] = /^(\S+?)(>>|>|<)(?: (.*))?$/.exec(line) ?? [];
        const [, pause] = /^# after (.*)/.exec(line) ?? /^wait (\S+)/.exec(line) ?? [];
        const [, more] = /^# (\d+) more$/.exec(line) ?? [];

        if (line.startsWith('  ') && exchanges.length > 0)
            exchanges.at(-1).reply += (exchanges.at(-1).reply && '\n') + line.trim();
        else if (line.startsWith(hitPrefix))
            next.isHit = !exchanges.some((each) => each.isHit);
        else if (line === '# Again')
            next.isAgain = true;
        else if (pause !== undefined)
            next.pause = pause;
        else if (more !== undefined)
            left = Number(more);
        else if (client !== undefined && sign !== '>>') { // >> only connects
            exchanges.push({client, request: request.replace(/^\S+/, nameCommand), reply: '', ...next});
            next = {};
        }
    }
    for (const each of exchanges) // "lost: " and the like stand before a reply that a fault has met
        [, each.margin, each.reply] = /^([a-z][a-z ]*: )?([^]*)$/.exec(each.reply);
    return {exchanges, left};
}

/* "a b" is one word. */
const wordsOf = (request) => request.match(/"(?:[^"\\]|\\.)*"|\S+/g) ?? [];
const isError = (reply) => /^-[A-Z]/.test(reply); // not -2
const commandOf = ({request}) => request.split(' ', 1)[0];

/* What tells the job in the request that was hit from others, so that it can be found in replies: for Disque its body, for queues
 * on Redis a word that no other request of its kind and no earlier reply has. Undefined: there is none. */
function findJob(exchanges, hit) {
    const [name, ...words] = wordsOf(exchanges[hit].request);
    const others = exchanges.filter((each) => each.request !== exchanges[hit].request);
    const usual = new Set(others.filter((each) => each.request.startsWith(`${name} `)).flatMap((each) => wordsOf(each.request)));
    const earlier = exchanges.slice(0, hit).map((each) => each.reply).join('\n');
    const isDelivered = (word) => others.filter((each) => each.reply.includes(word)).length > 1;

    if (name.toUpperCase() === 'ADDJOB')
        return words[1];
    return words.filter((word) => word.length > 2 && !usual.has(word) && !earlier.includes(word) && isDelivered(word))
        .sort((a, b) => b.length - a.length)[0];
}

/* What a trial has said, with what matters marked by isShown: the request that was hit, the one before it, the same one when it
 * comes again, and the replies that have its job; if it does not come again, what that connection and new ones say next. Requests
 * that the server has run are counted in `runs`: first of all the one that was hit. */
function chooseExchanges({said = '', isSentAgain}, fault, {commands, greetings, hitPrefix}) {
    const {exchanges, left} = readConversation(said, commands.map((command) => command.name), hitPrefix);
    const isGreeting = (each) => greetings.split(',').includes(commandOf(each).toUpperCase());
    const hit = exchanges.findIndex((each) => each.isHit), victim = exchanges[hit];
    const older = new Set(exchanges.slice(0, Math.max(hit, 0)).map((each) => each.client).filter((client) => client !== victim?.client));
    const job = isSentAgain && hit >= 0 ? findJob(exchanges, hit) : undefined;
    const seen = new Set(); // a program that tries for ever says the same
    let more = isSentAgain ? 0 : SHOWN_AFTER, runs = 0;

    exchanges.forEach((each, i) => {
        const what = `${commandOf(each)} ${each.reply.slice(0, 12)}`;
        const isNews = i > hit && !older.has(each.client) && !isGreeting(each) && !seen.has(what);
        const isSame = each.isHit && !fault.isBefore || each.isAgain && isSentAgain;

        if (job !== undefined && i > hit && !each.isAgain && each.reply.includes(job))
            each.job = job;
        if (isSame && !isError(each.reply) && (each.isAgain || fault.hasEffect))
            each.runs = ++runs;
        each.isShown = isSame || each.isHit || each.job !== undefined || isNews && more-- > 0;
        if (i >= hit)
            seen.add(what);
    });
    const before = exchanges.findLast((each, i) => i < hit && each.client === victim.client && !isGreeting(each));

    if (before !== undefined)
        before.isShown = true;
    return {exchanges, left, runs};
}

/* "HELLO, 2 × CLIENT, INFO" */
function summarize(exchanges) {
    const names = exchanges.filter((each) => each.request !== '').map(commandOf), parts = [...new Set(names)].map((name) => {
        const times = names.filter((each) => each === name).length;

        return times > 1 ? `${times} × ${name}` : name;
    });

    return parts.slice(0, 3).join(', ') + (parts.length > 3 ? ' …' : '');
}

/* Gives each client a lane: {lane, from, to}, the indexes of its first and last exchange. */
function findLanes(exchanges) {
    const clients = new Map(), lanes = [];

    exchanges.forEach(({client}, i) => clients.set(client, {from: i, ...clients.get(client), to: i}));
    for (const client of clients.values()) {
        const free = lanes.findIndex((last) => last.to < client.from);

        client.lane = lanes.length < LANES_MAX || free < 0 ? lanes.length : free;
        lanes[client.lane] = client;
    }
    return {clients, count: lanes.length};
}

class Conversation {
    /* `sweep` is the whole of what sweep.js describes. */
    constructor(trial, fault, sweep) {
        Object.assign(this, chooseExchanges(trial, fault, sweep), {fault});
        this.server = sweep.spawn === undefined ? 'cluster' : sweep.spawn.split(' ')[0].split('/').at(-1);
        this.root = element('ol', {className: 'talk', onclick: ({target}) => target.closest('.label')?.classList.toggle('is-whole')});
        this.draw(false);
    }

    draw(isWhole) {
        const shown = this.exchanges.filter((each) => isWhole || each.isShown);
        let skipped = [];

        this.lanes = findLanes(shown);
        this.isOneNode = shown.every((each) => each.client.startsWith('A.'));
        this.rows = [];
        if (this.fault.isBefore && !this.exchanges.some((each) => each.isHit)) // before the first connection
            this.addFault(-1);
        for (const each of this.exchanges) {
            const at = shown.indexOf(each);

            if (at < 0) {
                skipped.push(each);
                continue;
            }
            this.addSkipped(skipped, at - 0.5);
            skipped = [];
            this.addExchange(each, at);
        }
        this.addSkipped(skipped, shown.length);
        if (this.left > 0)
            this.add('gap', shown.length, `${count(this.left, 'later request')} left out`);
        this.root.style = `--lanes: ${this.lanes.count}; --pitch: ${this.isOneNode ? 26 : 36}px`;
        this.root.replaceChildren(element('li', {className: 'ends'}, element('span', {textContent: 'connections'}),
            element('span', {textContent: this.server})), ...this.rows);
    }

    /* Adds a row. `at` is the index of its exchange among those that are shown; lanes are drawn while their clients talk. */
    add(className, at, ...children) {
        const lanes = [...this.lanes.clients].filter(([, {from, to}]) => from <= at && at <= to)
            .map(([, {lane}]) => element('span', {className: 'lane', style: `--lane: ${lane}`}));

        this.rows.push(element('li', {className}, ...lanes, ...children));
    }

    addSkipped(skipped, at) {
        const pause = skipped.find((each) => each.pause)?.pause, what = summarize(skipped);

        if (what !== '')
            this.add('gap', at, element('button', {type: 'button', title: 'Show all', onclick: () => this.draw(true)},
                ...pause ? [element('i', {textContent: `${formatPause(pause)} later: `})] : [], `${this.rows.length > 0 ? '' : 'before: '}${what}`));
    }

    addFault(at) {
        this.add('fault', at, element('span', {className: 'label'}, element('strong', {textContent: this.fault.name})));
    }

    /* Adds the request and its reply. A fault stops one of them on its way. */
    addExchange(each, at) {
        const {client, request, margin, reply, isHit, job, runs} = each, {from, lane} = this.lanes.clients.get(client);
        const fault = isHit && !this.fault.isBefore ? this.fault : {hasEffect: true, hasReply: true};
        const isStopped = !fault.hasEffect && !fault.hasReply;
        const arrow = () => element('span', {className: 'arrow', style: `--lane: ${lane}`});
        const name = from === at ? [element('span', {className: 'name', style: `--lane: ${lane}`, title: `connection ${client}`,
            textContent: this.isOneNode ? client.slice(2) : client})] : [];

        if (each.pause)
            this.add('gap', at - 0.5, element('i', {textContent: `${formatPause(each.pause)} later`}));
        if (request !== '')
            this.add(`request ${isStopped ? 'stopped' : ''}`, at, ...name, element('span', {className: 'label', title: request},
                ...each.isAgain && each.isShown ? [element('em', {textContent: 'again'})] : [],
                element('b', {textContent: commandOf(each)}), request.slice(commandOf(each).length)), arrow(),
                ...runs ? [element('span', {className: 'ran', textContent: runs, title: 'how often the server has run it'})] : []);
        if (isStopped)
            this.addFault(at);
        else if (reply !== 'later')
            this.add(`reply ${fault.name ? 'fault' : ''} ${fault.hasReply ? '' : 'stopped'} ${isError(reply) ? 'error' : ''}`, at,
                element('span', {className: 'label', title: reply}, ...fault.name ? [element('strong', {textContent: fault.name})] : [],
                    element('span', {className: margin && !fault.hasReply ? 'lost' : ''}, ...markJob(reply || 'no reply', job))), arrow());
        if (isHit && this.fault.isBefore)
            this.addFault(at);
    }
}

/* "1.1 s" of "1.100 s", "1.3 s" of "1300ms" */
function formatPause(text) {
    return text.replace(/^(\d+)(\d)\d\dms/, '$1.$2 s').replace(/(\.\d)\d+/, '$1');
}

/* A long reply begins at its job. */
function markJob(reply, job) {
    const at = job === undefined ? -1 : reply.indexOf(job);

    return at < 0 ? [reply] : [at > 20 ? '… ' : reply.slice(0, at), element('mark', {textContent: job}), reply.slice(at + job.length)];
}
