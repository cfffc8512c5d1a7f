/* SPDX-License-Identifier: MIT */
/* The entry point of the report and the web UI. Loads runs, and shows either their list or one of them.
 *
 * A RunView (run_view.js) shows a run. log_parser.js turns its log into the model in log.js, and filters.js
 * chooses the events to show. layout.js assigns them to rows, and columns.js places the nodes and clients. As
 * the user scrolls, chart.js has pane.js draw the rows near the viewport, with shapes from diagram.js and
 * sentences from explain.js.
 *
 * A run in a report has a path, and every other field is optional:
 *
 *     {path, title, source,     the scenario's file name, first comment and full text
 *      result,                  "passed", "failed", "skipped" or "replayed" (a recording); absent if unknown
 *      line, noticed,           the line that failed, if any, and the line at which that was detected
 *      stepSerial,              the serial number of that line's first event, if it failed at once
 *      replyNumber,             the unexpected reply's position on its connection, if that pipelines
 *      isInvalid,               that line has a syntax error, and the source ends before it
 *      why, expected, got, difference, notes,
 *      $NAME,                   the value of each scenario variable
 *      seed, command,           the seed and command line that reproduce the run
 *      cluster_us, real_us,     the elapsed cluster time and real time
 *      seedCount, failedSeeds,  how many seeds ran, and those that failed, separated by spaces
 *      fileName, numberInFile,  the file that the user opened, and the run's position in it, counting from 1
 *      isCut,                   that file's last line is unfinished
 *      log}                     the event log (see log_parser.js); a long log is truncated at the start
 *
 * A report (`scn run --html`) consists of this page followed by one script element per run, with type
 * application/json and class run-data. The last element contains {"end": true}. The web UI
 * (mockd/web/live/live.js) instead shows a run with an empty log, and streams the events to page.append.
 *
 * Logs, scenarios and file names are untrusted, so they are always inserted as text, never as HTML. */

class Page {
    constructor() {
        this.main = document.getElementById("main");
        this.fileInput = document.getElementById("file");
        this.report = undefined; // the suite that is embedded in the page: {runs, summary}
        this.file = undefined; // the suite of the log file that was opened last, which also has a `name`
        this.suite = undefined; // whichever of those is shown
        this.runs = []; // the runs of that suite
        this.list = undefined; // the RunList, which keeps its search while a run is shown
        this.view = undefined; // the RunView, while a run is shown

        document.getElementById("open").onclick = () => this.fileInput.click();
        this.fileInput.onchange = () => this.openFile(this.fileInput.files[0]);
        document.ondragover = (event) => event.preventDefault(); // allows dropping
        document.ondrop = (event) => this.onDrop(event);
        document.addEventListener("keydown", (event) => this.onKey(event));
        window.onpopstate = () => this.applyUrl(); // also when only the fragment changes
        window.onbeforeprint = () => this.view?.chart.drawForPrint();
        window.onafterprint = () => this.view?.chart.draw();
    }

    onDrop(event) {
        event.preventDefault();
        if (event.dataTransfer.files.length > 0) {
            this.openFile(event.dataTransfer.files[0]);
        }
    }

    onKey(event) {
        const search = this.main.querySelector(".find");
        const isTyping = ["INPUT", "SELECT", "TEXTAREA"].includes(event.target.tagName);

        if (event.key === "/" && !isTyping && search !== null) {
            event.preventDefault();
            search.focus();
        } else if (event.key === "Escape") {
            const hasClosedMenu = this.view?.filterBar.closeMenu();

            if (!hasClosedMenu && !isTyping) {
                this.view?.chart.onEscape();
            }
        }
    }

    /* ---- Loading ---- */

    openReport() {
        const elements = [...document.querySelectorAll("script.run-data")];
        const { runs, isComplete } = parseReportData(elements.map((each) => each.textContent));
        const warning = isComplete ? "" : ". The report is truncated, so some scenarios are missing.";
        const isBlank = runs.length === 0 && !isComplete;

        this.report = { runs, summary: isBlank ? "" : summarizeResults(runs) + warning };
        this.applyUrl();
    }

    async openFile(file) {
        const { runs, warning, problem } = await readRunsFromFile(file);
        const isLinkedFile = this.suite === undefined && file.name === readFileNameFromUrl();

        this.fileInput.value = ""; // otherwise, choosing the same file again would not count as a change
        if (problem !== undefined) {
            this.showProblem(problem);
            return;
        }
        const summary = runs.length > 1 ? `${file.name}, ${runs.length} runs` : file.name;

        this.file = { name: file.name, runs, summary: warning ? `${summary}. ${warning}` : summary };
        if (!isLinkedFile) {
            history.pushState(null, "", `?${new URLSearchParams({ log: file.name })}`);
        }
        this.applyUrl();
    }

    /* Adds text from a live cluster to the current log, or to a new one. It is rendered asynchronously. */
    append(text) {
        if (this.view === undefined) {
            this.showRun({ log: "" });
        }
        this.view.feed.append(text);
    }

    /* ---- Views ---- */

    /* Replaces the main content with a copy of a template in page.html, and returns the copy. */
    showTemplate(id) {
        this.main.replaceChildren(document.getElementById(id).content.cloneNode(true));
        return this.main.firstElementChild;
    }

    setSummary(text) {
        document.getElementById("summary").textContent = text;
    }

    /* Adds a message to the summary until the user navigates. */
    showProblem(text) {
        const message = element("span", { className: "problem", role: "alert" }, text);

        this.clearProblem();
        document.getElementById("summary").append(message);
    }

    clearProblem() {
        document.querySelector("#summary .problem")?.remove();
    }

    showWelcome() {
        this.showTemplate("welcome").querySelector(".open").onclick = () => this.fileInput.click();
    }

    /* Forgets everything about the previous suite. The caller then shows a run or the list. */
    switchSuite(suite) {
        this.suite = suite;
        this.runs = suite?.runs ?? [];
        this.list = undefined;
        this.view = undefined;
        this.setSummary(suite?.summary ?? "");
        this.showWelcome();
    }

    askForFile(name) {
        const summary = document.getElementById("summary");

        summary.textContent = `This link refers to ${name}. Open that file, or `;
        summary.append(element("a", { href: location.pathname }, "return to the report"), ".");
    }

    hasList() {
        return this.runs.length > 1;
    }

    showList(place) {
        this.view = undefined;
        this.list ??= new RunList(this.showTemplate("suite"), this.runs, (each) => this.onMove(each));
        this.list.showIn(this.main, place);
    }

    showRun(run) {
        const hadFocus = this.main.contains(document.activeElement);
        const root = this.showTemplate("run");

        this.view = new RunView(root, run, this.runs);
        this.view.onMove = (place) => this.onMove(place);
        root.querySelector(".back").hidden = !this.hasList();
        if (this.list !== undefined) {
            root.querySelector(".back a").href = formatPlace(this.list.getPlace());
        }
        if (hadFocus) {
            this.view.chart.root.focus({ preventScroll: true });
        }
    }

    /* ---- The URL, which supports the Back button and shareable links ---- */

    onMove(place) {
        this.clearProblem();
        history.replaceState(null, "", formatPlace(place));
    }

    /* Shows the report, or the log file in the query "?log=NAME". The query keeps a link to an event of that
     * file from opening an unrelated event of the report. */
    applyUrl() {
        const fileName = readFileNameFromUrl();
        const suite = [this.report, this.file].find((each) => each !== undefined && each.name === fileName);

        this.clearProblem();
        if (suite === undefined) {
            this.switchSuite(undefined);
            this.askForFile(fileName);
            return;
        }
        if (suite !== this.suite) {
            this.switchSuite(suite);
        }
        this.applyHash();
    }

    /* Shows what the fragment describes (see url.js). */
    applyHash() {
        const place = readPlace();
        const run = this.runs[Number(place.run) - 1];

        if (run === undefined && this.hasList()) {
            this.showList(place);
        } else if (this.runs.length > 0 && (run ?? this.runs[0]) !== this.view?.run) {
            this.showRun(run ?? this.runs[0]);
        }

        const missing = [place.run, place.compare].find((number) => this.isMissingRun(number));

        if (missing !== undefined) {
            this.showProblem(`The link refers to run ${missing}, which does not exist.`);
            return;
        }
        this.view?.goTo(place);
    }

    /* The web UI has a view, but no runs. */
    isMissingRun(number) {
        return number !== "" && this.runs.length > 0 && this.runs[Number(number) - 1] === undefined;
    }

    selectEventFromHash() {
        this.view?.selectPlace(readPlace());
    }
}

const page = new Page();

document.addEventListener("DOMContentLoaded", () => page.openReport());
