/* SPDX-License-Identifier: MIT */
/* The web UI served by `mockd --web`. It passes the running cluster's event log to page.js for rendering.
 * That log may lack its older events, so the node panels and diagnoses come from mockd instead. */

const EVENTS_MAX = 20000; // maximum number of events kept, because longer logs render slowly
const POLL_DELAY_MS = 250;
const RECONNECT_DELAY_MS = 500;
const STATE_DELAY_MS = 20; // time from new events to the request for the state
const DIAGNOSIS_DELAY_MS = 1000;
const REST_MAX_MS = 500;
const NODES_MAX = 50; // maximum number of nodes that get a control panel

/* Returns a function that schedules a call of the asynchronous refresh(). Calls never overlap, and requests
 * are merged if no call has begun between them. */
function throttle(refresh, delayMs) {
    let isRequested = false;
    let lastCall = Promise.resolve();

    return () => {
        if (isRequested) {
            return;
        }
        isRequested = true;
        lastCall = lastCall.then(async () => {
            await sleep(delayMs);
            isRequested = false;

            const beginMs = performance.now();

            await refresh();
            await sleep(Math.min(performance.now() - beginMs, REST_MAX_MS)); // leaves time for other work
        });
    };
}

/* Returns the time of the latest event that a diagnosis cites, or 0 if mockd has discarded them all. */
const findLatestCitedUs = ({ eventRefs }) => Math.max(0, ...eventRefs.map(parseRefTime));

/* Keeps the page up to date with the running cluster. */
class LiveCluster {
    constructor() {
        this.stepBar = new StepBar(document.getElementById("steps"));
        this.status = new LiveStatus(button("Pause", () => this.togglePause()));
        this.title = document.title;
        this.faultList = undefined;
        this.example = element("code", {});
        this.panels = [];
        this.shownDiagnosesKey = undefined;
        this.requestState = throttle(() => this.refreshState(), STATE_DELAY_MS);
        this.requestDiagnoses = throttle(() => this.refreshDiagnoses(), DIAGNOSIS_DELAY_MS);

        document.querySelector(".top").append(this.status.pauseButton);
        document.onselectionchange = () => this.onPauseChange();

        /* The press would clear the selection, and so turn "Resume" into "Pause" before the click. */
        this.status.pauseButton.onmousedown = (event) => event.preventDefault();
        document.ondrop = (event) => event.preventDefault(); // a dropped file must not replace the live log
    }

    start() {
        this.status.draw();
        this.followForever();
    }

    async followForever() {
        for (;;) {
            await this.followCluster().catch(() => this.status.setConnected(false));
            await sleep(RECONNECT_DELAY_MS);
        }
    }

    /* Passes events to the page until the cluster is replaced or the connection is lost. A stream would
     * occupy one of the six connections to mockd that a browser shares among all of its tabs. */
    async followCluster() {
        let update = await this.status.watch(fetchEvents(""));

        this.reset(await fetchState(), await sendStep("help"));
        while (update !== undefined) {
            if (update.text !== "") {
                page.append(update.text);
            }
            await sleep(POLL_DELAY_MS);
            update = await this.status.watch(fetchEvents(update.cursor));
        }
    }

    /* Resets the view to an empty log and builds the controls for the current cluster. */
    reset(state, help) {
        const hint = "Connect a client to any address below, for example: ";

        /* Clear the URL fragment if it refers to an event in the old cluster. */
        if (page.view !== undefined) {
            history.replaceState(null, "", location.pathname);
        }
        page.showRun({ title: "Nodes", log: "" });

        const { view } = page;

        view.log.usesClusterNumbers = true;
        for (const { name } of state.nodes) {
            view.log.node(name);
        }
        this.stepBar.reset(state, help);
        this.panels = state.nodes.slice(0, NODES_MAX).map((node) => new NodePanel(node, view, this.stepBar));
        this.shownDiagnosesKey = undefined;
        this.faultList = new FaultList(this.stepBar);

        view.find(".why").before(this.faultList.root);
        view.addToSummary(
            element("p", { className: "facts" }, hint, this.example),
            element("ul", { className: "nodes" }, ...this.panels.map((panel) => panel.root)),
        );
        if (state.nodes.length > NODES_MAX) {
            const rest = count(state.nodes.length - NODES_MAX, "more node");

            view.addToSummary(
                element("p", { className: "facts" }, `and ${rest}, which only a step can control`),
            );
        }
        view.feed.limitEvents(EVENTS_MAX);
        view.feed.addFlushListener(() => this.onNewEvents());
        this.showState(state);
        view.goTo({ ...readPlace(), address: "", follow: "" }); // followLink shows those later
        this.status.setConnected(true);
    }

    onNewEvents() {
        this.requestState();
        this.requestDiagnoses();
        this.followLink();

        document.title = page.view.log.realServer === undefined ? this.title : `${this.title} on real Disque`;
        updateText(document.querySelector("h1"), document.title);
    }

    /* The event or diagnosis that the URL refers to may have just arrived. */
    followLink() {
        /* Selecting the event before its diagnosis has arrived would remove that from the URL. */
        const awaitsDiagnosis = readPlace().why !== "" && this.shownDiagnosesKey === undefined;

        if (!page.view.hasSelection() && !awaitsDiagnosis) {
            page.selectEventFromHash();
        }
    }

    /* Returns the result of request(), or undefined if the page should keep what it shows. */
    async fetchUpdate(request) {
        const { view } = page;
        const result = await request().catch(() => undefined); // followForever reports a lost connection

        const isSameView = view !== undefined && view === page.view;

        return isSameView && view.feed.findPauseCause() === undefined ? result : undefined;
    }

    async refreshState() {
        const state = await this.fetchUpdate(fetchState);

        if (state !== undefined) {
            this.showState(state);
        }
    }

    showState({ nodes, activities }) {
        const { log, filterBar } = page.view;
        const queues = nodes.flatMap((node) => node.queues);
        const faults = activities.map(({ step }) => ({ step, affected: parseAffected(log, step) })).reverse();

        updateText(this.example, `redis-cli -p ${nodes[0].port} ADDJOB mail hello 0`);
        filterBar.clusterQueues = queues.map(({ name }) => name);
        filterBar.updateOptions(page.view.shownLogs());
        this.faultList.update(activities);

        /* The state may belong to a smaller cluster that has just replaced this one. */
        for (const [i, panel] of this.panels.slice(0, nodes.length).entries()) {
            const own = faults.filter(({ affected }) => affected.includes(log.node(panel.name)));
            const steps = own.map(({ step }) => step);

            panel.update(nodes[i], steps);
        }
    }

    async refreshDiagnoses() {
        const lines = await this.fetchUpdate(fetchDiagnosisLines);

        if (lines === undefined) {
            return;
        }
        const { log } = page.view;
        const diagnoses = [];

        for (const line of lines) {
            if (FACT_LINE.test(line)) {
                parseFact(log, line);
            } else {
                parseWhyLine(log, diagnoses, line);
            }
        }

        /* The list has room for two or three, which should explain what has just happened. */
        diagnoses.sort((a, b) => findLatestCitedUs(b) - findLatestCitedUs(a));

        /* Skip needless redraws, which could replace a link mid-click. */
        const key = JSON.stringify([lines, diagnoses.map((diagnosis) => lacksEvents(log, diagnosis))]);

        if (key !== this.shownDiagnosesKey) {
            page.view.replaceDiagnoses(diagnoses);
            this.shownDiagnosesKey = key;
            this.followLink();
        }
    }

    /* Events that arrive while the display is paused are buffered and shown on resume. */
    togglePause() {
        page.view?.feed.togglePause();
        this.onPauseChange();
    }

    onPauseChange() {
        const wasPaused = document.body.dataset.status === "paused";

        this.status.draw();

        /* The pause may have discarded an update. */
        if (wasPaused && this.status.isConnected) {
            this.requestState();
            this.requestDiagnoses();
        }
    }
}

document.addEventListener("DOMContentLoaded", () => new LiveCluster().start());
