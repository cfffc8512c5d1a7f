/* SPDX-License-Identifier: MIT */
/* The playground (`make playground`): an editor beside the diagram of page.js, and the runner as WebAssembly.
 *
 * The page holds the runner's program in the element #program, and an element .example for each scenario. Each run has a
 * worker of its own, so that a scenario without an end cannot stop the page: Stop ends the worker. */

/* tests/browser/test_playground.py performs each lesson and checks what its text promises. */
const TOUR = [
    ['replication/addjob-replies-after-replication.scn', 'Replication', 'A producer gets its answer once three nodes hold the job. ' +
        'Look for REPLJOB, the copy, and GOTJOB, its receipt. Then change REPLICATE 3 to REPLICATE 1 and press Run: ' +
        'A sends no REPLJOB and replies immediately.'],
    ['requeue/replica-requeues-after-origin-crash.scn', 'Requeue', 'Node A takes a job and crashes. ' +
        'B has a copy: when the retry time of 10 seconds is over, B queues the job and a worker gets it.'],
    ['federation/last-job-is-exported.scn', 'Federation', 'The job is on A, its consumer on B. ' +
        'B asks the other nodes with NEEDJOBS, and A hands the job over with YOURJOBS.'],
    ['requeue/partition-requeues-on-both-sides.scn', 'A partition', 'A and B no longer hear each other. ' +
        'Neither knows whether the other still works on the job, so both queue it. Delivery is at least once: a worker on each side could now get the job.'],
    ['leaving/leaving-node-serves-existing-jobs.scn', 'A leaving node', 'Node A is about to leave the cluster, ' +
        'but it still requeues, delivers and acknowledges the job that it already holds.'],
    ['acks/lost-setack-is-resent.scn', 'An ack that is lost', 'A worker has acknowledged a job, but the message that tells B is lost. ' +
        'A keeps the job and tells B again a second later. Then both forget it.'],
];

/* Runs in the worker, behind the program. Answers with the run as the report of scn has it. */
function serveRuns() {
    onmessage = async ({data: {path, text}}) => {
        const program = await scn({print: () => {}, printErr: () => {}});

        program.FS.mkdirTree(path.replace(/\/[^/]*$/, ''));
        program.FS.writeFile(path, text);
        program.callMain(['run', '--quiet', '--html', 'report.html', path]);
        postMessage(/class="run-data">(\{"result".*)<\/script>/.exec(program.FS.readFile('report.html', {encoding: 'utf8'}))[1]);
    };
}

/* ---- Texts in addresses: compressed, then in Base64 with the letters that addresses may have ---- */

async function convertBytes(bytes, stream) {
    return new Uint8Array(await new Response(new Blob([bytes]).stream().pipeThrough(stream)).arrayBuffer());
}

async function packText(text) {
    const bytes = await convertBytes(new TextEncoder().encode(text), new CompressionStream('deflate-raw'));

    return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')).replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '');
}

async function unpackText(packed) {
    const bytes = Uint8Array.from(atob(packed.replaceAll('-', '+').replaceAll('_', '/')), (letter) => letter.charCodeAt(0));

    return new TextDecoder().decode(await convertBytes(bytes, new DecompressionStream('deflate-raw')));
}

class Playground {
    /* `file` is this page as it was loaded, without runs. */
    constructor(file) {
        this.file = file;
        this.root = document.getElementById('playground');
        this.text = this.find('textarea');
        this.path = 'scenario.scn';
        this.examples = new Map([...document.querySelectorAll('script.example')].map((each) => [each.dataset.path, each.textContent]));
        this.fillExamples();

        this.text.oninput = () => this.mark([]);
        this.text.onkeydown = (event) => {
            if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) {
                event.preventDefault();
                this.start();
            }
        };
        this.find('.start').onclick = () => this.start();
        this.find('.stop').onclick = () => this.stop('Stopped.');
        this.find('.share').onclick = () => this.share();
        this.find('.save-page').onclick = () => this.savePage();
        this.find('.examples').onchange = (event) => this.open(event.target.value);
        this.find('.next').onclick = () => this.open(TOUR[(this.stage() + 1) % TOUR.length][0]);
        window.addEventListener('hashchange', () => this.openAddress());
    }

    find(selector) {
        return this.root.querySelector(selector);
    }

    say(text) {
        this.find('.status').textContent = text;
    }

    /* ---- Scenarios ---- */

    fillExamples() {
        const paths = [...this.examples.keys()], folders = [...new Set(paths.map((path) => path.split('/')[0]))];
        const group = (label, options) => element('optgroup', {label}, ...options);
        const name = (path) => path.replace(/.*\//, '').replace('.scn', '').replaceAll('-', ' ');

        this.find('.examples').append(group('The tour', TOUR.map(([path, title], i) => option(path, `${i + 1}. ${title}`))),
            ...folders.map((folder) => group(folder, paths.filter((path) => path.startsWith(`${folder}/`)).map((path) => option(path, name(path))))));
    }

    /* The index of the scenario in the tour, or -1. */
    stage() {
        return TOUR.findIndex(([path]) => path === this.path);
    }

    open(path) {
        history.replaceState(null, '', location.pathname);
        this.edit(path, this.examples.get(path));
        this.start();
    }

    edit(path, text) {
        this.path = path;
        this.text.value = text;
        this.find('.editor').scrollTop = 0;
        this.mark([]);

        const stage = this.stage();

        this.find('.examples').value = this.examples.has(path) ? path : '';
        this.find('.lesson').textContent = stage < 0 ? '' : TOUR[stage][2];
        this.find('.next').textContent = stage < 0 ? 'Take the tour' : stage + 1 < TOUR.length ? `Next: ${TOUR[stage + 1][1]}` : 'Begin again';
    }

    /* ---- Running ---- */

    start() {
        this.stop('');
        if (typeof WebAssembly !== 'object') {
            this.say('This browser has no WebAssembly, so it cannot run scenarios. On your machine, `scn run FILE` can.');
            return;
        }
        const program = document.getElementById('program').textContent;
        const path = this.text.value === this.examples.get(this.path) ? this.path : 'scenario.scn'; // not what the example is any more
        const url = URL.createObjectURL(new Blob([program, `;(${serveRuns})()`], {type: 'text/javascript'}));

        this.worker = new Worker(url);
        this.worker.onmessage = ({data}) => this.finish(JSON.parse(data));
        this.worker.onerror = (event) => {
            event.preventDefault();
            this.stop(`The runner has ended: ${event.message}`);
        };
        this.worker.postMessage({path: `scenarios/${path}`, text: this.text.value});
        this.url = url;
        this.root.classList.add('runs');
        this.say('Running…');
    }

    stop(why) {
        this.worker?.terminate();
        this.worker = undefined;
        if (this.url !== undefined)
            URL.revokeObjectURL(this.url);
        this.url = undefined;
        this.root.classList.remove('runs');
        this.say(why);
    }

    finish(run) {
        const isInvalid = run.seed === undefined; // then there was no cluster

        this.stop('');
        this.root.classList.toggle('outdated', isInvalid);
        if (isInvalid) {
            this.mark([readError(run.why.trim())]);
            this.say('The scenario did not run.');
            return;
        }
        this.show(run);
    }

    show(run) {
        this.run = run;
        page.showRun(run);
        if (this.stage() >= 0 && run.result === 'passed')
            page.view.chart.follow(undefined); // a lesson describes the whole run, not just the cause of a redelivery
        page.selectEventFromHash();
        this.mark(run.result === 'failed' && run.line !== undefined ? [{line: run.line, what: failureMessage(run)}] : []);
    }

    /* ---- The editor: the text lies over a copy of itself, which has the colours and the lines' numbers ---- */

    mark(errors) {
        const byLine = new Map(errors.map((error) => [error.line, error]));

        this.find('.copy-of-text').replaceChildren(...this.text.value.split('\n').map((line, i) => copyLine(line, byLine.get(i + 1))));
        this.find('.errors').replaceChildren(...errors.map((error) => element('li', {}, button(
            `${error.line === undefined ? '' : `line ${error.line}${error.column === undefined ? '' : `, column ${error.column}`}: `}${error.what}`,
            () => this.goTo(error)))));
        this.find('.editor .failed')?.scrollIntoView({block: 'nearest'});
    }

    goTo({line = 1, column = 1}) {
        const at = this.text.value.split('\n').slice(0, line - 1).join('\n').length + (line > 1 ? 1 : 0) + column - 1;

        this.text.focus();
        this.text.setSelectionRange(at, at);
        this.find('.copy-of-text').children[line - 1]?.scrollIntoView({block: 'nearest'});
    }

    /* ---- Sharing ---- */

    async share() {
        location.hash = `scenario=${await packText(this.text.value)}${/\/[\d.]+$/.exec(location.hash) ?? ''}`; // with the event that was chosen
        try {
            await navigator.clipboard.writeText(location.href);
            this.say('The link is copied. It holds the scenario.');
        } catch {
            this.say('The address of this page is now the link. It holds the scenario.');
        }
    }

    /* Opens the scenario in the address. False if there is none. */
    async openAddress() {
        const packed = /^#scenario=([^/]*)/.exec(location.hash)?.[1];

        if (packed === undefined)
            return false;
        try {
            const text = await unpackText(packed);

            if (text !== this.text.value) {
                this.edit('scenario.scn', text);
                this.start();
            }
        } catch {
            this.say('The link is damaged: its scenario could not be read.');
        }
        return true;
    }

    /* This page, with the scenario and its result. */
    makePage() {
        const run = this.run?.source === this.text.value ? this.run : {path: `scenarios/${this.path}`, source: this.text.value};
        const data = [run, {end: true}].map((each) =>
            `<script type="application/json" class="run-data">${JSON.stringify(each).replaceAll('<', '\\u003c')}<\/script>\n`);

        return [this.file, ...data].join('');
    }

    savePage() {
        const url = URL.createObjectURL(new Blob([this.makePage()], {type: 'text/html'}));

        element('a', {href: url, download: `${this.path.replace(/.*\//, '').replace('.scn', '')}.html`}).click();
        setTimeout(() => URL.revokeObjectURL(url), 10000);
    }
}

/* A message of scn: FILE:LINE:COLUMN: WHAT. */
function readError(message) {
    const [, line, column, what] = /^[^:]*:(\d+):(\d+): (.*)/s.exec(message) ?? [];

    return line === undefined ? {what: message} : {line: Number(line), column: Number(column), what};
}

function copyLine(line, error) {
    const at = (error?.column ?? 1) - 1, end = error?.column === undefined ? 0 : line.length;

    return element('span', {className: `line ${error === undefined ? '' : 'failed'}`}, line.slice(0, at),
        ...end > 0 ? [element('mark', {textContent: line.slice(at, end) || ' '})] : [line.slice(at)], '\n');
}

/* While this script runs, the document ends with it. */
const playground = new Playground(`<!doctype html>\n${document.documentElement.outerHTML.replace(/<\/body>\s*<\/html>$/, '')}\n`);

document.addEventListener('DOMContentLoaded', async () => {
    const saved = page.runs[0];

    if (saved?.source !== undefined) {
        playground.edit(saved.path.replace(/^scenarios\//, ''), saved.source);
        playground.show(saved);
    } else if (!await playground.openAddress()) {
        playground.open(TOUR[0][0]);
    }
});
