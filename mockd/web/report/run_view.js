/* SPDX-License-Identifier: MIT */
/* The view of one run, which connects the chart to the panels around it. The chart shows everything, one job,
 * the trace of a diagnosis, or two runs side by side. Whatever changes that choice, a filter or the log calls
 * refresh() afterward. */

const VARIABLE_OR_JOB_ID = new RegExp(`(\\$\\w+|${JOB_ID.source})`); // captured, so that split keeps it
const JOB_PHRASE = new RegExp(`\\bjob (${JOB_ID.source})`, "g");
const MARK_CONTEXT_PX = 100; // space to leave above a mark when scrolling to it
const DOWNLOAD_TIMEOUT_MS = 10000;

class RunView {
    /* `runs` are all those of the report or log file. */
    constructor(root, run, runs) {
        const otherRuns = runs.filter((each) => each !== run && each.log);

        this.root = root;
        this.run = run;
        this.runs = runs;
        this.log = parseLog(run);
        this.isLive = run.log === "";
        this.trace = undefined; // of the open diagnosis (see traceDiagnosis)
        this.wasAtEnd = false; // the chart's isAtEnd when that diagnosis was opened
        this.comparison = undefined; // set while a second run is shown
        this.isLinkBroken = false; // the URL refers to an event that is not in the log
        this.onMove = () => {}; // called with the new Place whenever that changes

        this.chart = this.createChart();
        this.filterBar = new FilterBar(
            this.find(".tools"),
            () => this.shownLogs(),
            () => this.onFilterChange(),
        );
        this.details = new DetailsPanel(this.find(".details"), this);
        this.diagnosisList = new DiagnosisList(this.find(".why"), this.log, (diagnosis) => {
            this.showDiagnosis(diagnosis);
            this.scrollToChart();
        });
        this.compareMenu = new CompareMenu(root, run, otherRuns, (other) => this.onCompare(other));
        this.feed = new LogFeed(this.log, this.chart, () => this.showLog());

        this.find(".save").onclick = () => this.saveSvg();

        /* Following one job would hide the events of the job that is chosen in the dropdown. */
        this.find("select.job").addEventListener("change", () => this.follow(undefined));
        this.drawInitialView();
    }

    find(selector) {
        return this.root.querySelector(selector);
    }

    createChart() {
        const chart = new Chart(this.find(".chart"), (log, event) => this.showEvent(log, event));

        chart.isAtEnd = this.isLive || this.run.result === "failed"; // the latest events matter most
        chart.onLayoutChange = () => this.refresh();
        chart.onClearSelection = () => this.onChoiceChange();
        chart.onFollow = () => {
            if (this.isLive && this.trace !== undefined && chart.followed === undefined) {
                chart.isAtEnd = this.wasAtEnd;
            }
            this.trace = undefined;
            this.filterBar.revealJob(chart.followed);
            this.onChoiceChange();
        };
        chart.onUnfold = (events) => {
            for (const event of events) {
                this.trace.events.add(event);
            }
            this.refresh();
        };
        return chart;
    }

    drawInitialView() {
        const diagnosis = chooseInitialDiagnosis(this.run, this.log.diagnoses);

        drawRunSummary(this.find(".about"), this.run, this.log, (text) => this.drawLinkedText(text));
        this.showLog();
        this.diagnosisList.draw();
        this.find(".why").classList.toggle("passed", ["passed", "replayed"].includes(this.run.result));
        if (diagnosis !== undefined) {
            this.showDiagnosis(diagnosis);
        } else {
            this.select(this.log, last(listFailedEvents(this.log)));
        }
    }

    /* Isolates first, because a link can separate a pair of quotes. */
    drawLinkedText(text) {
        return isolateWords(text).flatMap((part) => (typeof part === "string" ? this.linkJobs(part) : part));
    }

    /* Splits text into strings and links. A link replaces a job ID, and follows a variable that holds one. */
    linkJobs(text) {
        const isKnown = (id) => this.log.jobsById.has(id);
        const unrepeated = text.replace(JOB_PHRASE, (phrase, id) => (isKnown(id) ? id : phrase));

        return unrepeated.split(VARIABLE_OR_JOB_ID).flatMap((part) => {
            const isVariable = part.startsWith("$");
            const job = this.log.jobsById.get(isVariable ? this.run[part] : part);

            if (job === undefined) {
                return [part];
            }
            const name = jobLink(job, () => {
                this.jumpToJob(job);
                this.scrollToChart();
            });

            return isVariable ? [part, " ", name] : [name];
        });
    }

    addToSummary(...elements) {
        this.find(".story").append(...elements);
    }

    replaceDiagnoses(diagnoses) {
        this.log.diagnoses = diagnoses;
        this.diagnosisList.draw();
        this.diagnosisList.highlight(this.trace?.diagnosis);
    }

    /* Downloads the diagram, for example as "crash.svg" if the scenario is "jobs/crash.scn". */
    saveSvg() {
        const fileName = last((this.run.path || "cluster").split("/"));
        const stem = fileName.replace(/\.\w+$/, "");
        const url = URL.createObjectURL(new Blob([this.chart.toSvg()], { type: "image/svg+xml" }));

        element("a", { href: url, download: `${stem}.svg` }).click();
        setTimeout(() => URL.revokeObjectURL(url), DOWNLOAD_TIMEOUT_MS);
    }

    /* ---- Navigation ---- */

    /* Selects an event of this run or of the compared run. Does nothing if `event` is undefined. */
    select(log, event) {
        if (event !== undefined) {
            const pane = this.chart.panes.find((each) => each.log === log);

            this.chart.select(pane, event);
        }
    }

    /* Selects the event that a link refers to, or says that it is missing or has been dropped. */
    followLink(log, event) {
        if (event === undefined || event.index === NOT_IN_LOG) {
            this.isLinkBroken = true;
            this.drawStatus();
            return;
        }
        this.select(log, event);
        this.scrollToChart();
    }

    /* ---- Links (see url.js) ---- */

    /* Returns the Place of what is on screen, with the given event, if any, as the selected one. */
    getPlace(log, event) {
        const other = this.comparison?.otherRun;
        const otherIndex = this.runs.indexOf(other);
        const otherFromFile = otherIndex >= 0 ? undefined : other;

        return {
            ...this.filterBar.getValues(),
            run: String(Math.max(0, this.runs.indexOf(this.run)) + 1),
            address: event === undefined ? "" : addressOf(event),
            compare: otherIndex >= 0 ? String(otherIndex + 1) : "",
            file: otherFromFile?.fileName ?? "",
            fileRun: String(otherFromFile?.numberInFile ?? ""),
            pane: event === undefined || log === this.log ? "" : RIGHT_PANE,
            follow: this.chart.followed?.id ?? "",
            why: this.trace === undefined ? "" : identifyDiagnosis(this.trace.diagnosis),
        };
    }

    linkTo(log, event) {
        return formatPlace(this.getPlace(log, event));
    }

    reportMove() {
        this.onMove(this.getPlace(this.chart.selectedLog, this.chart.selected));
    }

    /* Shows a place that the URL already has. It must keep the parts that cannot be shown yet. */
    goTo(place) {
        const { onMove } = this;

        this.onMove = () => {};
        this.restoreControls(place);
        this.selectPlace(place);
        this.onMove = onMove;
    }

    /* Chooses the compared run and the filters of a place. */
    restoreControls(place) {
        const fromFile = this.compareMenu.choices.find((run) => isLinkedRun(run, place));
        const other = fromFile ?? this.runs[Number(place.compare) - 1];

        this.compareMenu.awaitedPlace = undefined;
        if (other !== this.comparison?.otherRun) {
            this.compareMenu.chooseRun(other);
        }
        if (this.filterBar.setValues(place)) {
            this.onFilterChange();
        }
        if (place.file !== "" && fromFile === undefined) {
            this.compareMenu.askForFile(place);
        }
    }

    /* Shows the job, diagnosis and event of a place. One that has none of them leaves the initial view. */
    selectPlace(place) {
        const log = place.pane === RIGHT_PANE ? this.comparison?.logs[1] : this.log;
        const isEmpty = place.address === "" && place.follow === "";

        if (log === undefined || isEmpty) {
            return;
        }
        this.restoreFocus(log, place);
        if (place.address !== "") {
            const event = log.events.find((each) => addressOf(each) === place.address);

            this.followLink(log, event);
        }
    }

    restoreFocus(log, { follow, why }) {
        const diagnosis = this.log.diagnoses.find((each) => identifyDiagnosis(each) === why);

        /* Two runs with the same seed have the same job IDs, so the selected event's log comes first. */
        const job = [log, ...this.shownLogs()].map((each) => each.jobsById.get(follow)).find(Boolean);

        /* The web UI calls this for every batch of events until the linked one has arrived. */
        if (job === this.chart.followed && diagnosis === undefined && this.trace === undefined) {
            return;
        }
        this.trace = diagnosis === undefined ? undefined : this.traceWithFailure(diagnosis);
        this.chart.followed = job;
        this.refresh();
    }

    onCompare(other) {
        const { awaitedPlace } = this.compareMenu;

        this.compareWith(other);
        if (awaitedPlace !== undefined && awaitedPlace.file === other?.fileName) {
            this.selectPlace(awaitedPlace);
            this.compareMenu.awaitedPlace = undefined;
        }
        this.reportMove();
    }

    /* ---- Selecting and following ---- */

    /* On a narrow screen, the chart is above or below the panels that link to it. */
    scrollToChart() {
        this.find(".scene").scrollIntoView({ block: "nearest" });
    }

    hasSelection() {
        return this.chart.selected !== undefined;
    }

    showEvent(log, event) {
        if (this.isLinkBroken) {
            this.isLinkBroken = false;
            this.drawStatus();
        }
        this.details.show(log, event);
        this.reportMove();
    }

    /* Follows the job, or no job if it is undefined, without changing the selection. */
    follow(job) {
        this.chart.follow(job);
    }

    /* Follows the job and selects its last delivery, lost message or crash, or else its last event. */
    jumpToJob(job) {
        const events = this.log.history(job).filter(isHistoryEvent);
        const keyEvent = events.findLast((event) => keyEventType(event) !== undefined);

        this.chart.follow(job);
        this.select(this.log, keyEvent ?? last(events) ?? last(this.log.history(job)));
    }

    /* Adds the events that failed to the diagnosis's trace, so that it cannot fold them. */
    traceWithFailure(diagnosis) {
        const trace = traceDiagnosis(this.log, diagnosis);

        for (const event of listFailedEvents(this.log)) {
            trace.events.add(event);
        }
        return trace;
    }

    /* Shows only the events behind a diagnosis. If the log does not identify them or two runs are being
     * compared, follows the job instead. */
    showDiagnosis(diagnosis) {
        const trace = this.traceWithFailure(diagnosis);

        if (trace.decisive !== undefined && this.comparison === undefined) {
            if (this.trace === undefined) {
                this.wasAtEnd = this.chart.isAtEnd;
            }
            this.trace = trace;
            this.chart.followed = diagnosis.job; // chart.follow would close the trace
            this.filterBar.revealJob(diagnosis.job);
            this.refresh();
            this.select(this.log, trace.decisive);
        } else if (diagnosis.job !== undefined) {
            this.jumpToJob(diagnosis.job);
        }
    }

    /* Shows another run beside this one, or ends the comparison if `other` is undefined. */
    compareWith(other) {
        const isComparing = other !== undefined;

        this.comparison?.removeMarks();
        this.comparison = isComparing ? new Comparison(this.run, this.log, other) : undefined;
        this.root.classList.toggle("compares", isComparing);
        this.chart.forgetOtherLogs(this.log);
        this.filterBar.updateOptions(this.shownLogs());
        this.refresh();
        this.drawDetails();

        const marks = this.comparison?.marks ?? [];

        if (marks.length > 0) {
            const tops = this.chart.panes.map(({ placement }, i) => placement.markTops.get(marks[i]));

            this.chart.isAtEnd = false;
            this.chart.scrollTo(Math.min(...tops) - MARK_CONTEXT_PX);
        }
    }

    /* ---- Redrawing ---- */

    shownLogs() {
        return this.comparison?.logs ?? [this.log];
    }

    onFilterChange() {
        /* The user may leave the run before the search of a long log has finished. */
        if (this.root.isConnected) {
            this.chart.unpinSelection();
            this.refresh();
            this.reportMove();
        }
    }

    onChoiceChange() {
        this.refresh();
        this.drawDetails();
        this.reportMove();
    }

    showLog() {
        this.comparison?.update();
        this.filterBar.updateOptions(this.shownLogs());
        this.refresh();
        this.drawDetails();
    }

    /* Recomputes the layout using the current filters and redraws the chart. */
    refresh() {
        const filter = buildFilter(this.log, this.filterBar.readSettings(), this.currentFocus());

        this.chart.show(this.shownLogs(), filter, this.comparison);
        this.drawStatus();
        this.diagnosisList.highlight(this.trace?.diagnosis);
    }

    drawDetails() {
        /* A live log may have discarded the selected event, and the cluster state at that time with it. */
        if (this.hasSelection() && this.chart.selected.index !== NOT_IN_LOG) {
            this.details.show(this.chart.selectedLog, this.chart.selected);
        } else {
            this.details.showHint();
        }
    }

    /* Returns the jobs and the trace, if any, to which the chart is restricted. */
    currentFocus() {
        const { followed } = this.chart;

        /* A comparison fades the other jobs instead of hiding them. */
        if (this.comparison !== undefined) {
            return {};
        }
        if (this.trace !== undefined) {
            return { jobs: this.trace.jobs, trace: this.trace };
        }
        return followed === undefined ? {} : { jobs: new Set([followed]) };
    }

    drawStatus() {
        drawStatusLine(this.find(".note"), this);
    }
}

/* Returns the diagnosis to open, if any. A failed run opens on its failure, so only one that explains the
 * unexpected reply will do. Notes and leftover jobs are normal in a passing run. */
function chooseInitialDiagnosis(run, diagnoses) {
    if (run.result !== "failed") {
        return diagnoses.find(isDuplicateOrLost);
    }
    return diagnoses.filter(isDuplicateOrLost).find(({ job }) => run.got?.includes(job.id));
}
