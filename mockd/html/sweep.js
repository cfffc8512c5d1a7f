/* SPDX-License-Identifier: MIT */
/* The page of `scn sweep --html`: a map of all runs, the failures, and the run that was chosen. After the page stands a script
 * element, which the browser does not run: its type is application/json, its class is run-data, and it holds
 *
 *     {test, spawn, only,          the command, and these options, if they were given
 *      took_us,
 *      omissions,                  sentences on what the sweep has left out, one a line
 *      greetings,                  what clients send when they connect: "HELLO,AUTH"
 *      hitPrefix,                  the start of the transcript comment that precedes a faulted request
 *      target,                     the phrase in a fault's `what` that is replaced with the faulted command
 *      faults,                     {name, what, isBefore, isOpenEnded, hasEffect, hasReply}: see struct fault_kind
 *      results,                    {name, meaning}, the worst last
 *      commands,                   {name, sent, hit}: how often the test sends it, and how many of these were hit
 *      failures,                   the indexes of the trials that stand for others like them, the worst first
 *      trials}                     {fault, command, number, victim, result, took_us,
 *                                   address,         of the run in this page: "#closed-at-ADDJOB-2"
 *                                   isKnown,         it is accepted
 *                                   isSentAgain,     the request that was hit came again
 *                                   group,           the index of the trial that stands for this one
 *                                   why, reasons,    what was wrong, and what happened to the jobs
 *                                   news, printed,   what the test printed only in this run, and the end of all that it printed
 *                                   said,            see verdict_add_excerpt
 *                                   repeat,          the command line that repeats it
 *                                   test}            the same as a test with a fixture
 *
 * All that comes from a test or a server is text: it is never made into HTML. */

const SIGNS = { // colour alone says nothing. Each has a word too: the name of the result, or a shorter one
    __proto__: null, passed: ['✓', 'ok'], 'skipped': ['·'], 'cancelled': ['·'], flaky: ['~'], missed: ['○'], 'not restarted': ['○'], known: ['≈'],
    hung: ['∞'], race: ['≠'], failed: ['✗'], 'added twice': ['+', 'twice'], lost: ['−'],
};

const unique = (list) => [...new Set(list)];
const find = (selector) => document.querySelector(selector);
const say = (text) => text[0].toUpperCase() + text.slice(1);
const minutes = (us) => `${Math.floor(us / 60e6)} min ${Math.floor(us % 60e6 / 1e6)} s`;
const seconds = (us) => us < 100e6 ? `${(us / 1e6).toFixed(us < 10e6 ? 1 : 0)} s` : minutes(us);
const resultOf = (trial) => trial.isKnown ? 'known' : trial.result;
const wordOf = (result) => SIGNS[result][1] ?? result;

/* "reply-lost, reply-truncated at BRPOP; hang at HELLO, CLIENT and 9 more" */
function listPlaces(trials) {
    const faults = new Map(); // by their commands

    for (const fault of unique(trials.map((trial) => trial.fault))) {
        const commands = unique(trials.filter((trial) => trial.fault === fault).map((trial) => trial.command));
        const text = commands.length > 3 ? `${commands.slice(0, 2).join(', ')} and ${commands.length - 2} more` : commands.join(', ');

        faults.set(text, [...faults.get(text) ?? [], fault]);
    }
    return [...faults].map(([commands, names]) => `${names.join(', ')} at ${commands}`).join('; ');
}

class SweepPage {
    constructor(sweep) {
        this.sweep = sweep;
        this.failures = sweep.failures.map((index, i) => ({number: i + 1, first: sweep.trials[index],
            trials: sweep.trials.filter((trial) => trial.group === index)}));
        this.mapTop = 0; // on a phone: how far the map was scrolled
        this.drawHead();
        this.drawUnhit();
        this.drawMap();
        this.drawFailures();
        document.onkeydown = ({key, ctrlKey, metaKey, altKey}) => {
            if (!ctrlKey && !metaKey && !altKey && (key === 'n' || key === 'p'))
                this.showNext(key === 'n' ? 1 : -1);
        };
        window.onhashchange = () => this.followAddress();
        this.followAddress();
    }

    failureOf(trial) {
        return this.failures.find((failure) => failure.trials.includes(trial));
    }

    findFault(trial) {
        return this.sweep.faults.find((fault) => fault.name === trial.fault);
    }

    /* ---- All runs ---- */

    drawHead() {
        const {trials, test, took_us} = this.sweep, notTried = trials.filter((trial) => trial.result === 'cancelled').length;
        const ran = count(trials.filter((trial) => trial.result !== 'skipped').length - notTried, 'run');
        const failed = this.failures.reduce((sum, failure) => sum + failure.trials.length, 0);

        find('.top h1').append('scn sweep ', element('code', {textContent: test}));
        find('#summary').textContent = `${ran} in ${seconds(took_us)}`;
        find('.verdict').textContent = (failed === 0 ? `No new failure in ${ran}` :
            `${count(this.failures.length, this.failures.length > 1 ? 'different failure' : 'failure')}, in ${failed} of ${ran}`) +
            (notTried > 0 ? `; stopped with ${notTried} cancelled` : '');
        document.title = `${find('.verdict').textContent} – ${test}`;
        for (const result of Object.keys(SIGNS).reverse()) {
            const number = trials.filter((trial) => resultOf(trial) === result).length;

            if (number > 0)
                find('.results').append(element('li', {className: classOf(result)},
                    element('i', {textContent: SIGNS[result][0]}), ` ${number} ${wordOf(result)}`));
        }
    }

    drawMap() {
        const {trials, faults, commands} = this.sweep;
        const columns = faults.filter(({name}) => trials.some((trial) => trial.fault === name));
        const rows = unique(trials.map((trial) => trial.command)).map((name) => {
            const own = trials.filter((trial) => trial.command === name);
            const {sent, hit} = commands.find((command) => command.name === name) ?? {}; // none for "connect"

            return {name, isClean: own.every((trial) => resultOf(trial) === 'passed'), note: sent > hit ? `${hit} of ${sent}` : '',
                cells: columns.map((fault) => this.makeCell(own.filter((trial) => trial.fault === fault.name)))};
        });

        drawMap(find('.map'), columns.map(({name, what}) => ({name, title: what})), rows,
            {name: 'hit', title: 'how many of these commands were hit'}, (link) => location.replace(link.hash));
    }

    /* The worst result of a fault at a command. */
    makeCell(trials) {
        const badness = (trial) => Object.keys(SIGNS).indexOf(resultOf(trial));
        const [worst] = trials.toSorted((a, b) => badness(b) - badness(a));

        if (worst === undefined)
            return undefined;
        const result = resultOf(worst), alike = trials.filter((trial) => resultOf(trial) === result).length;
        const number = this.failureOf(worst)?.number;

        return {result, sign: SIGNS[result][0], text: alike < trials.length ? `${alike} of ${trials.length}` : wordOf(result),
            address: worst.address, number, title: `${worst.fault} at ${worst.command}: ${result}${number ? ` (failure ${number})` : ''}`};
    }

    drawFailures() {
        if (this.failures.length === 0)
            return;
        const items = this.failures.map(({number, first, trials}) => element('li', {}, element('a', {href: first.address},
            element('b', {className: `badge ${classOf(first.result)}`, textContent: number}),
            element('span', {className: 'said', textContent: this.headline(first)}),
            element('span', {className: 'places'}, `${SIGNS[first.result][0]} ${wordOf(first.result)} in `,
                `${count(trials.length, 'run')}: ${listPlaces(trials)}`))));

        find('.failures').append(element('h3', {}, 'Failures ', element('small', {textContent: 'by the numbers in the table'})), element('ol', {}, ...items));
    }

    drawUnhit() {
        const {trials, results, omissions = '', commands, only} = this.sweep;
        const items = omissions.split('\n').filter((line) => line !== '');
        const unhit = commands.filter((command) => command.hit < command.sent);

        if (unhit.length > 0)
            items.push(`Commands that were not hit: ${unhit.map(({name, sent, hit}) => `${sent - hit} × ${name}`).join(', ')}`);
        for (const {name, meaning} of results) {
            const alike = trials.filter((trial) => trial.result === name);

            if (meaning !== undefined && alike.length > 0)
                items.push(`${count(alike.length, 'run')} ${name}: ${listPlaces(alike)}. ${say(meaning)}.`);
        }
        if (only !== undefined)
            items.push(`Only what was asked for was tried: --only ${only}`);
        if (items.length > 0)
            find('.unhit').append(element('h3', {textContent: 'What was not tried'}),
                element('ul', {}, ...items.map((textContent) => element('li', {textContent}))));
    }

    /* ---- One run ---- */

    /* What the test says, or its jobs. */
    headline(trial) {
        const {isOpenEnded, hasReply} = this.findFault(trial);

        if (trial.result === 'hung')
            return isOpenEnded && !hasReply ? 'The test never ended: no reply came' : 'The test never ended';
        if (trial.result === 'passed')
            return 'The test passed';
        return trial.why ?? say(this.sweep.results.find((result) => result.name === trial.result).meaning);
    }

    /* The cause in one sentence or two. */
    explain(trial, fault, runs) {
        const what = say(fault.what).replace(new RegExp(this.sweep.target, 'i'), (phrase) => trial.victim ?? phrase);
        const passed = trial.result === 'passed' ? ', and the test passes all the same' : '';

        if (trial.isSentAgain)
            return `${what}. The program sends it again${runs > 1 ? `, so it takes effect twice${passed}` : ''}.`;
        return trial.result === 'hung' ? `${what}. The program still waits after ${seconds(trial.took_us)}.` : `${what}.`;
    }

    showRun(trial) {
        const result = resultOf(trial), failure = this.failureOf(trial), fault = this.findFault(trial);
        const conversation = new Conversation(trial, fault, this.sweep);
        const part = (title, content) => [element('h3', {textContent: title}), content];

        find('.one').replaceChildren(this.drawWays(failure),
            element('p', {className: `result ${classOf(result)}`}, `${SIGNS[result][0]} ${wordOf(result)}`,
                element('span', {textContent: ` · ${trial.fault} at ${trial.command} ${trial.number} · ${seconds(trial.took_us)}`})),
            element('h2', {textContent: this.headline(trial)}),
            element('p', {className: 'cause'}, ...this.explain(trial, fault, conversation.runs).split(trial.victim ?? '\n')
                .flatMap((text, i) => i > 0 ? [element('code', {textContent: trial.victim}), text] : [text])),
            ...this.drawAlike(trial, failure),
            ...trial.said ? part('What was said', conversation.root) : [],
            ...trial.reasons ? part('What happened to the jobs', element('p', {className: 'reasons', textContent: trial.reasons})) : [],
            ...part('What the test printed', this.drawPrinted(trial)),
            ...part('Run it again, alone', this.drawCommand(trial.repeat)),
            ...trial.test ? part('Keep it as a test', this.drawCommand(trial.test)) : []);
    }

    drawWays(failure) {
        const way = (textContent, title, by) => element('button', {type: 'button', textContent, title, onclick: () => this.showNext(by)});

        return element('p', {className: 'ways'}, element('a', {className: 'back', href: '#', textContent: '← All runs'}),
            ...failure && this.failures.length > 1 ? [`Failure ${failure.number} of ${this.failures.length}`,
                way('‹', 'the one before (p)', -1), way('›', 'the next one (n)', 1)] : []);
    }

    /* Links to the other runs of a failure; or to those with the same fault and command. */
    drawAlike(trial, failure) {
        const alike = failure?.trials ?? this.sweep.trials.filter((each) => each.fault === trial.fault && each.command === trial.command);
        const differs = (key) => alike.some((each) => each[key] !== trial[key]), keys = ['fault', 'command', 'number'].filter(differs);

        return alike.length < 2 ? [] : [element('p', {className: 'alike'}, failure ? 'The same at ' : 'Also at ',
            ...alike.map((each) => element('a', {href: each.address, className: each === trial ? 'chosen' : '',
                title: `${each.fault} at ${each.command} ${each.number}`, textContent: keys.map((key) => each[key]).join(' ')})))];
    }

    drawPrinted({printed, news = ''}) {
        const isNew = new Set(news.split('\n'));

        if (printed === undefined)
            return element('p', {className: 'nothing', textContent: 'Nothing.'});
        return element('pre', {className: 'printed'}, ...printed.trimEnd().split('\n')
            .map((line) => element('span', {className: isNew.has(line) ? 'new' : '', textContent: `${line}\n`})));
    }

    drawCommand(text) {
        const code = element('code', {textContent: text});
        const copy = element('button', {type: 'button', textContent: 'Copy', onclick: async () => {
            getSelection().selectAllChildren(code); // not every browser lets a file write to the clipboard
            await navigator.clipboard?.writeText(text);
            copy.textContent = navigator.clipboard ? 'Copied' : 'Selected';
        }});

        return element('div', {className: 'repeat'}, code, copy);
    }

    /* ---- The address says which run is shown: Back works, and the address can be sent to somebody ---- */

    /* Shows the failure that comes `by` places later. */
    showNext(by) {
        const {length} = this.failures, at = this.failures.indexOf(this.failureOf(this.findRun() ?? this.failures[0]?.first));

        if (length > 0)
            location.hash = this.failures[(Math.max(at, 0) + by + length) % length].first.address;
    }

    /* The run that the address names, or undefined. */
    findRun() {
        return this.sweep.trials.find((trial) => trial.address === decodeURIComponent(location.hash));
    }

    followAddress() {
        const chosen = this.findRun(), trial = chosen ?? this.failures[0]?.first ?? this.sweep.trials[0];
        const alike = this.failureOf(trial)?.trials ?? [trial];

        if (!document.body.classList.contains('is-one'))
            this.mapTop = scrollY;
        document.body.classList.toggle('is-one', chosen !== undefined); // on a phone it has the whole screen
        scrollTo(0, chosen === undefined ? this.mapTop : 0);
        this.showRun(trial);
        for (const link of document.querySelectorAll('.cell, .failures a')) {
            const address = link.getAttribute('href');

            link.classList.toggle('alike', alike.some((each) => each.address === address));
            link.ariaCurrent = String(address === trial.address);
            link.tabIndex = link.matches('.cell') && address !== trial.address ? -1 : 0;
        }
        find('.one').scrollTop = 0;
        find('.printed')?.scrollTo(0, 1e9); // a test says at its end what is wrong
    }
}

document.addEventListener('DOMContentLoaded', () => new SweepPage(JSON.parse(find('script.run-data').textContent)));
