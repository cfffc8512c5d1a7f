/* SPDX-License-Identifier: MIT */
/* The playground (`make playground`) combines a scenario editor, the diagram from page.js and a WebAssembly build of scn.
 *
 * The page embeds scn in the #program element and each example scenario in an .example element. Every run uses a new Web Worker,
 * so an endless scenario cannot freeze the page and the Stop button can terminate it. */

/* The guided tour, as [scenario, title, text]. tests/browser/test_playground.py runs each lesson and verifies the behavior it describes. */
const TOUR = [
    ['replication/addjob-replies-after-replication.scn', 'Replication', 'ADDJOB replies only after three nodes hold the job. ' +
        'Node A sends each replica in a REPLJOB message, and B and C confirm with GOTJOB. Change REPLICATE 3 to REPLICATE 1 and click Run: ' +
        'A sends no REPLJOB and replies immediately.'],
    ['requeue/replica-requeues-after-origin-crash.scn', 'Requeue', 'Node A accepts a job and then crashes. ' +
        'B holds a replica, so it queues the job when the 10-second retry time elapses, and a worker receives it.'],
    ['federation/node-exports-its-only-queued-job.scn', 'Federation', 'The job is queued on A, but the worker is connected to B. ' +
        'B requests jobs from the other nodes with NEEDJOBS, and A transfers the job with YOURJOBS.'],
    ['requeue/job-is-requeued-on-both-sides-of-partition.scn', 'Network partition', 'A partition separates A from B. ' +
        'Neither node can tell whether the other has the job queued, so both queue it. Delivery is at least once: a worker on each side could now receive the job.'],
    ['leaving/leaving-node-serves-existing-jobs.scn', 'Leaving node', 'Node A is about to leave the cluster, ' +
        'but it still requeues, delivers and acknowledges the job that it already holds.'],
    ['acks/lost-setack-is-resent.scn', 'Lost acknowledgment', 'A worker acknowledges a job on A, but the SETACK message to B is lost. ' +
        'A keeps the job and resends SETACK one second later. Both nodes then delete the job.'],
];

/* The worker's entry point, appended to the scn program. Runs each scenario it receives and posts back the JSON from the HTML report. */
function serveRuns() {
    onmessage = async ({data: {path, text}}) => {
        const program = await scn({print: () => {}, printErr: () => {}});

        program.FS.mkdirTree(path.replace(/\/[^/]*$/, ''));
        program.FS.writeFile(path, text);
        program.callMain(['run', '--quiet', '--html', 'report.html', path]);
        postMessage(/class="run-data">(\{"result".*)<\/script>/.exec(program.FS.readFile('report.html', {encoding: 'utf8'}))[1]);
    };
}

/* ---- Encoding scenarios in URLs (deflate, then URL-safe Base64) ---- */

async function transformBytes(bytes, stream) {
    return new Uint8Array(await new Response(new Blob([bytes]).stream().pipeThrough(stream)).arrayBuffer());
}

async function encodeScenario(text) {
    const bytes = await transformBytes(new TextEncoder().encode(text), new CompressionStream('deflate-raw'));

    return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')).replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '');
}

async function decodeScenario(encoded) {
    const bytes = Uint8Array.from(atob(encoded.replaceAll('-', '+').replaceAll('_', '/')), (char) => char.charCodeAt(0));

    return new TextDecoder().decode(await transformBytes(bytes, new DecompressionStream('deflate-raw')));
}

class Playground {
    /* `file` is the page's original HTML, without any run data. */
    constructor(file) {
        this.file = file;
        this.root = document.getElementById('playground');
        this.text = this.find('textarea');
        this.path = 'scenario.scn';
        this.examples = new Map([...document.querySelectorAll('script.example')].map((each) => [each.dataset.path, each.textContent]));
        this.fillExamples();

        this.text.oninput = () => this.showErrors([]);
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
        this.find('.next').onclick = () => this.open(TOUR[(this.tourIndex() + 1) % TOUR.length][0]);
        window.addEventListener('hashchange', () => this.openFromHash());
    }

    find(selector) {
        return this.root.querySelector(selector);
    }

    setStatus(text) {
        this.find('.status').textContent = text;
    }

    /* ---- Scenarios ---- */

    fillExamples() {
        const paths = [...this.examples.keys()], dirs = [...new Set(paths.map((path) => path.split('/')[0]))];
        const group = (label, options) => element('optgroup', {label}, ...options);
        const name = (path) => path.replace(/.*\//, '').replace('.scn', '').replaceAll('-', ' ');

        this.find('.examples').append(group('Guided tour', TOUR.map(([path, title], i) => option(path, `${i + 1}. ${title}`))),
            ...dirs.map((dir) => group(dir, paths.filter((path) => path.startsWith(`${dir}/`)).map((path) => option(path, name(path))))));
    }

    /* Returns the current scenario's index in the tour, or -1 if it is not part of the tour. */
    tourIndex() {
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
        this.showErrors([]);

        const tourIndex = this.tourIndex();

        this.find('.examples').value = this.examples.has(path) ? path : '';
        this.find('.lesson').textContent = tourIndex < 0 ? '' : TOUR[tourIndex][2];
        this.find('.next').textContent = tourIndex < 0 ? 'Take the tour' : tourIndex + 1 < TOUR.length ? `Next: ${TOUR[tourIndex + 1][1]}` : 'Restart the tour';
    }

    /* ---- Running ---- */

    start() {
        this.stop('');
        if (typeof WebAssembly !== 'object') {
            this.setStatus('This browser does not support WebAssembly. Use `scn run FILE` to run the scenario locally.');
            return;
        }
        const program = document.getElementById('program').textContent;
        const path = this.text.value === this.examples.get(this.path) ? this.path : 'scenario.scn'; // an edited example gets a generic name
        const url = URL.createObjectURL(new Blob([program, `;(${serveRuns})()`], {type: 'text/javascript'}));

        this.worker = new Worker(url);
        this.worker.onmessage = ({data}) => this.finish(JSON.parse(data));
        this.worker.onerror = (event) => {
            event.preventDefault();
            this.stop(`The scenario runner failed: ${event.message}`);
        };
        this.worker.postMessage({path: `scenarios/${path}`, text: this.text.value});
        this.url = url;
        this.root.classList.add('running');
        this.setStatus('Running…');
    }

    stop(status) {
        this.worker?.terminate();
        this.worker = undefined;
        if (this.url !== undefined)
            URL.revokeObjectURL(this.url);
        this.url = undefined;
        this.root.classList.remove('running');
        this.setStatus(status);
    }

    finish(run) {
        const isInvalid = run.seed === undefined; // no seed means that the cluster never started

        this.stop('');
        this.root.classList.toggle('outdated', isInvalid);
        if (isInvalid) {
            this.showErrors([parseError(run.why.trim())]);
            this.setStatus('The scenario could not be run.');
            return;
        }
        this.show(run);
    }

    show(run) {
        this.run = run;
        page.showRun(run);
        if (this.tourIndex() >= 0 && run.result === 'passed')
            page.view.chart.follow(undefined); // a lesson describes the whole run, not just the cause of a redelivery
        page.selectEventFromHash();
        this.showErrors(run.result === 'failed' && run.line !== undefined ? [{line: run.line, message: failureMessage(run)}] : []);
    }

    /* ---- Editor: the textarea overlays a mirror of its text, which shows line numbers and error highlights ---- */

    showErrors(errors) {
        const byLine = new Map(errors.map((error) => [error.line, error]));

        this.find('.mirror').replaceChildren(...this.text.value.split('\n').map((line, i) => renderLine(line, byLine.get(i + 1))));
        this.find('.errors').replaceChildren(...errors.map((error) => element('li', {}, button(
            `${error.line === undefined ? '' : `line ${error.line}${error.column === undefined ? '' : `, column ${error.column}`}: `}${error.message}`,
            () => this.goTo(error)))));
        this.find('.editor .failed')?.scrollIntoView({block: 'nearest'});
    }

    goTo({line = 1, column = 1}) {
        const at = this.text.value.split('\n').slice(0, line - 1).join('\n').length + (line > 1 ? 1 : 0) + column - 1;

        this.text.focus();
        this.text.setSelectionRange(at, at);
        this.find('.mirror').children[line - 1]?.scrollIntoView({block: 'nearest'});
    }

    /* ---- Sharing ---- */

    async share() {
        location.hash = `scenario=${await encodeScenario(this.text.value)}${/\/[\d.]+$/.exec(location.hash) ?? ''}`; // preserve the selected event
        try {
            await navigator.clipboard.writeText(location.href);
            this.setStatus('Copied a link to this scenario.');
        } catch {
            this.setStatus('Copy the URL from the address bar to share this scenario.');
        }
    }

    /* Loads and runs the scenario in the URL fragment. Returns false if the fragment does not contain a scenario. */
    async openFromHash() {
        const encoded = /^#scenario=([^/]*)/.exec(location.hash)?.[1];

        if (encoded === undefined)
            return false;
        try {
            const text = await decodeScenario(encoded);

            if (text !== this.text.value) {
                this.edit('scenario.scn', text);
                this.start();
            }
        } catch {
            this.setStatus('Invalid link: cannot decode the scenario.');
        }
        return true;
    }

    /* Returns a standalone copy of this page that includes the current scenario and its result. */
    buildPage() {
        const run = this.run?.source === this.text.value ? this.run : {path: `scenarios/${this.path}`, source: this.text.value};
        const data = [run, {end: true}].map((each) =>
            `<script type="application/json" class="run-data">${JSON.stringify(each).replaceAll('<', '\\u003c')}<\/script>\n`);

        return [this.file, ...data].join('');
    }

    savePage() {
        const url = URL.createObjectURL(new Blob([this.buildPage()], {type: 'text/html'}));

        element('a', {href: url, download: `${this.path.replace(/.*\//, '').replace('.scn', '')}.html`}).click();
        setTimeout(() => URL.revokeObjectURL(url), 10000);
    }
}

/* Parses an scn error of the form "FILE:LINE:COLUMN: MESSAGE". Other text is returned as a message without a location. */
function parseError(text) {
    const [, line, column, message] = /^[^:]*:(\d+):(\d+): (.*)/s.exec(text) ?? [];

    return line === undefined ? {message: text} : {line: Number(line), column: Number(column), message};
}

function renderLine(line, error) {
    const at = (error?.column ?? 1) - 1, end = error?.column === undefined ? 0 : line.length;

    return element('span', {className: `line ${error === undefined ? '' : 'failed'}`}, line.slice(0, at),
        ...end > 0 ? [element('mark', {textContent: line.slice(at, end) || ' '})] : [line.slice(at)], '\n');
}

/* Capture the page's HTML now, while this script is the last element parsed and no run data has been added. */
const playground = new Playground(`<!doctype html>\n${document.documentElement.outerHTML.replace(/<\/body>\s*<\/html>$/, '')}\n`);

document.addEventListener('DOMContentLoaded', async () => {
    const saved = page.runs[0];

    if (saved?.source !== undefined) {
        playground.edit(saved.path.replace(/^scenarios\//, ''), saved.source);
        playground.show(saved);
    } else if (!await playground.openFromHash()) {
        playground.open(TOUR[0][0]);
    }
});
