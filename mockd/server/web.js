/* SPDX-License-Identifier: MIT */
/* The page of `mockd --web`. It follows the event log of the running cluster, which page.js draws, and has buttons for
 * steps. Whatever a button does can be typed as a step too. */

const EVENTS_MAX = 20000; // more are slow to draw
const RETRY_MS = 500;
const WHY_MS = 1000; // between questions
const NODES_MAX = 50; // that have buttons

/* Returns the reply as a scenario has it: +OK, -ERR …, 3, "text" or [1, 2]. */
async function askControl(step) {
    const response = await fetch('step', {method: 'POST', headers: {'Content-Type': 'application/x-mockd-step'}, body: step});

    return response.text();
}

/* The value of a reply that is a list. Strings are quoted as in JSON, but for rare characters. */
function parseList(reply) {
    try {
        return reply.startsWith('[') ? JSON.parse(reply) : undefined;
    } catch {
        return undefined;
    }
}

/* {name: "A", port: 7711} of ["name", "A", "port", 7711]. */
function pairUp(list) {
    return Object.fromEntries(list.flatMap((key, i) => i % 2 === 0 ? [[key, list[i + 1]]] : []));
}

/* A list has a line for each element. */
function readable(reply) {
    return parseList(reply)?.map((each) => `\n${Array.isArray(each) ? each.join(' ') : each}`).join('') ?? reply.replace(/^\+/, '');
}

class NodePanel {
    constructor(cluster, {name, host, port, state}) {
        const others = () => cluster.names.filter((other) => other !== name).join(' ');
        const step = (text, write) => button(text, () => cluster.run(write()));

        this.name = name;
        this.stateAtFirst = state;
        this.crash = step('Crash', () => `${this.isDown ? 'restart' : 'crash'} ${name}`);
        this.freeze = step('Freeze', () => `${this.isFrozen ? 'thaw' : 'freeze'} ${name}`);
        this.forNodesThatAreUp = [step('Add job', () => `produce ${name} queue=mail count=1`),
            step('Get job', () => `consume ${name} queue=mail count=1`), this.freeze];
        this.state = element('div', {className: 'state-of-node'});
        this.root = element('li', {}, element('b', {textContent: name}), element('span', {className: 'facts', textContent: ` ${host}:${port}`}),
            element('p', {className: 'steps'}, ...this.forNodesThatAreUp, this.crash,
                ...cluster.names.length > 1 ? [step('Cut off', () => `partition ${name} | ${others()}`)] : []), this.state);
    }

    show(view) {
        const {log} = view, node = log.node(this.name);
        const has = (trouble) => node.incidents.get(trouble)?.end === Infinity;

        if (this.stateAtFirst !== 'up' && !node.incidents.has(this.stateAtFirst)) // since before the events that mockd keeps
            startIncident(log, log.events[0], node, this.stateAtFirst);

        const parts = describeNode(log, node, log.events.length - 1, (job) => view.follow(log, job));

        this.isDown = has('down');
        this.isFrozen = has('frozen');
        this.crash.textContent = this.isDown ? 'Restart' : 'Crash';
        this.freeze.textContent = this.isFrozen ? 'Thaw' : 'Freeze';
        for (const each of this.forNodesThatAreUp)
            each.disabled = this.isDown;
        if (this.state.textContent !== parts.map((part) => part.textContent).join(''))
            this.state.replaceChildren(...parts); // else a button could go while it is pressed
    }
}

class Cluster {
    constructor() {
        const root = document.getElementById('steps');
        const find = (selector) => root.querySelector(selector);
        const link = () => `${find('.from').value}->${find('.to').value}`;
        const step = (text, write) => button(text, () => this.run(write()));

        this.names = [];
        this.output = find('output');
        this.ends = [find('.from'), find('.to')];
        this.clock = find('.clock');
        this.pause = button('Pause', () => this.pauseOrGoOn());
        this.output.onclick = () => this.say('', '');
        document.ondrop = (event) => event.preventDefault(); // no other log takes the place of this one
        find('form').onsubmit = (event) => {
            event.preventDefault();
            this.run(find('.step').value);
        };
        find('.links').append(step('Hold', () => `hold ${link()}`), step('Release', () => `release ${link()}`),
            step('Lose', () => `link ${link()} loss=100%`), step('Heal all', () => 'heal'));
        document.querySelector('.top').append(this.pause);
        this.clock.append(step('Let time pass', () => `advance ${find('.duration').value}`));
    }

    async run(step) {
        this.say(`${step} …`, '');
        try {
            const reply = await askControl(step), isError = reply.startsWith('-');

            this.say(isError ? reply.replace(/^-(ERR|FAILED) /, '') : `${step}: ${readable(reply)}`, isError ? 'failed' : '');
        } catch {
            this.say('mockd does not answer.', 'failed');
        }
    }

    say(text, result) {
        this.output.textContent = text;
        this.output.className = `${result} ${text.includes('\n') ? 'long' : ''}`;
    }

    /* ---- Events ---- */

    /* Shows an empty log, and what stays as it is while the cluster lives. */
    async begin() {
        const nodes = parseList(await askControl('nodes')).map(pairUp);

        this.names = nodes.map(({name}) => name);
        this.panels = nodes.slice(0, NODES_MAX).map((node) => new NodePanel(this, node));
        for (const select of this.ends)
            select.replaceChildren(option('*', 'any node'), ...this.names.map((name) => option(name, name)));
        document.getElementById('usages').replaceChildren(...parseList(await askControl('help')).map((usage) => option(usage)));
        this.clock.hidden = (await askControl('advance 0s')).startsWith('-'); // the wall clock runs by itself
        page.showRun({title: 'Nodes', log: ''});
        page.view.find('.story').append(element('p', {className: 'facts', textContent: 'Clients connect to these addresses, for instance '},
            element('code', {textContent: `redis-cli -p ${nodes[0].port} ADDJOB mail hello 0`})),
            element('ul', {className: 'nodes'}, ...this.panels.map((panel) => panel.root)));
        page.view.eventsMax = EVENTS_MAX;
        page.view.onFlush = () => {
            this.panels.forEach((panel) => panel.show(page.view));
            this.whyTimer ??= setTimeout(() => this.askWhy(), WHY_MS);
            if (page.view.chart.selected === undefined)
                page.selectEventFromHash();
        };
    }

    /* Until another cluster replaces this one. */
    async follow() {
        const events = (await fetch('events')).body.pipeThrough(new TextDecoderStream()).getReader();

        await this.begin();
        this.sayWhetherPaused();
        for (let part = await events.read(); !part.done; part = await events.read())
            page.append(part.value);
    }

    async followAll() {
        for (;;) {
            await this.follow().catch(() => page.setSummary('The connection to mockd is lost. Trying again…'));
            history.replaceState(null, '', location.pathname); // without an event of the cluster that is gone
            await new Promise((done) => setTimeout(done, RETRY_MS));
        }
    }

    /* Jobs that were delivered twice or lost. Others may still be fetched. */
    async askWhy() {
        const {view} = page, reply = await askControl('why events').catch(() => '');

        this.whyTimer = undefined;
        if (reply === view.why) // else a link could go while it is pressed
            return;
        view.why = reply;
        view.log.diagnoses = [];
        for (const line of parseList(reply) ?? [])
            view.log.parseDiagnosis(line);
        view.log.diagnoses = view.log.diagnoses.filter(({kind}) => ['duplicate', 'lost'].includes(kind));
        view.listDiagnoses();
    }

    /* What has happened meanwhile waits, and is shown afterwards. */
    pauseOrGoOn() {
        page.view.isPaused = !page.view.isPaused;
        this.sayWhetherPaused();
    }

    sayWhetherPaused() {
        const {isPaused} = page.view;

        this.pause.textContent = isPaused ? 'Go on' : 'Pause';
        page.setSummary(isPaused ? 'Paused. The cluster goes on.' : 'Live. Add a job, crash a node, and watch what the others do.');
    }
}

document.addEventListener('DOMContentLoaded', () => new Cluster().followAll());
