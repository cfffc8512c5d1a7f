/* SPDX-License-Identifier: MIT */
/* The panel that describes the selected event, the history of its job and the cluster's state at the time. */

const DESCRIBED_NODES_MAX = 50;
const JOBS_PER_NODE_MAX = 12;
const INCOMPLETE_STATE_NOTE = "Earlier events are missing, so there may be more jobs, queues and faults.";
const USAGE_HINT =
    "Time runs from top to bottom. Columns are nodes and their clients, and arrows are messages. " +
    "Click an event for details, or click a job's bar to follow that job. " +
    "When the diagram has focus, ↑ ↓ step through all events and ← → through one job's events.";

class DetailsPanel {
    /* The panel's links and buttons navigate in `view`, which is a RunView. */
    constructor(root, view) {
        this.root = root;
        this.view = view;
        this.event = undefined; // the event that was described last
    }

    showHint() {
        this.root.replaceChildren(element("p", { className: "hint" }, USAGE_HINT));
    }

    show(log, event) {
        /* A crash involves all jobs of its node or service, so it has no job of its own. */
        const ownJob = event.kind === "node" || isServiceEvent(event) ? undefined : event.jobs[0];
        const job = this.view.chart.followedIn(log) ?? ownJob;
        const focusedKey = this.root.contains(document.activeElement) ? this.getFocusKey() : undefined;
        const close = button("Close", () => this.view.chart.clearSelection());

        close.className = "close";
        close.dataset.key = "close";

        const panel = element(
            "div",
            {},
            close,
            element("h3", {}, explain(log, event)),
            element("p", { className: "facts" }, `${formatClock(event.us - log.startUs)} s after the start`),
            element("pre", { className: "line" }, event.text),
        );
        if (job !== undefined) {
            panel.append(
                this.drawJobButtons(job),
                element("h3", {}, `History of ${job.name}${inQueue(job.queue)}`),
                element("p", { className: "facts id" }, job.id),
                this.drawHistory(log, job, event),
            );
        }
        panel.append(element("h3", {}, "Cluster state at this event"));
        if (log.hasGap) {
            panel.append(element("p", { className: "facts" }, INCOMPLETE_STATE_NOTE));
        }
        panel.append(this.drawState(log, event));

        /* Skip needless redraws, which could replace a button mid-click. */
        if (event === this.event && panel.innerHTML === this.root.innerHTML) {
            return;
        }
        this.event = event;
        this.root.replaceChildren(...panel.children);
        if (focusedKey !== undefined) {
            this.restoreFocus(focusedKey);
        }
    }

    /* Identifies the control that has the focus in a way that survives a redraw. */
    getFocusKey() {
        return document.activeElement.dataset.key ?? "";
    }

    /* If the control is gone, the chart takes the focus, so that the keyboard keeps working. */
    restoreFocus(key) {
        const control = [...this.root.querySelectorAll("[data-key]")].find(
            (each) => each.dataset.key === key,
        );

        (control ?? this.view.chart.root).focus({ preventScroll: true });
    }

    drawJobButtons(job) {
        const { view } = this;
        const previous = button("← Previous", () => view.chart.step(-1, job));
        const next = button("Next →", () => view.chart.step(1, job));
        const follow =
            view.chart.followed === job
                ? button("Stop following", () => view.follow(undefined))
                : button(`Follow ${job.name}`, () => view.follow(job));

        previous.dataset.key = "previous";
        next.dataset.key = "next";
        follow.dataset.key = "follow";
        return element("p", { className: "steps" }, previous, next, follow);
    }

    drawHistory(log, job, selected) {
        const rows = new Rows(log.history(job).filter(isHistoryEvent), new Set([selected]));
        const list = element("ol", { className: "history" });

        for (const event of rows.events) {
            const time = element("span", { className: "time" }, formatClock(event.us - log.startUs));
            const text = rows.repeatPrefix(event) + explain(log, event);
            const eventLink = link(
                text,
                () => this.view.followLink(log, event),
                this.view.linkTo(log, event),
            );

            eventLink.dataset.key = `event ${event.serial}`;
            list.append(element("li", { className: event === selected ? "selected" : "" }, time, eventLink));
        }
        return list;
    }

    drawState(log, event) {
        const list = element("dl", { className: "state" });
        const emptyText = log.hasGap ? "unknown" : "no jobs";

        for (const node of log.nodes.slice(0, DESCRIBED_NODES_MAX)) {
            const state = getNodeState(log, node, event.index);
            const paragraphs = drawNodeState(state, (job) => this.view.follow(job), emptyText);

            list.append(element("dt", {}, node.name), element("dd", {}, ...paragraphs));
        }
        if (log.nodes.length > DESCRIBED_NODES_MAX) {
            const rest = count(log.nodes.length - DESCRIBED_NODES_MAX, "more node");

            list.append(element("dt", {}, "…"), element("dd", {}, `and ${rest}`));
        }
        return list;
    }
}

/* Returns true if the event belongs in a job's history, which omits routine messages and commands. */
function isHistoryEvent(event) {
    if (event.kind === "job" || isServiceEvent(event) || keyEventType(event) !== undefined) {
        return true;
    }
    return ["held", "late"].includes(event.outcome) || ["fault", "reset", "closed"].includes(event.word);
}

/* Returns what the log shows of a node's state at the given event index. */
function getNodeState(log, node, index) {
    const isOnNode = (span) => span.node === node && isActiveAt(span, index);
    const stateOf = (replica) => replica.states.findLast(({ begin }) => begin <= index).state;
    const jobs = log.replicas.filter(isOnNode).map((each) => ({ job: each.job, state: stateOf(each) }));
    const queued = jobs.filter(({ state }) => state === "queued");
    const incidents = log.incidentsAt(node, index).map(({ what, text }) => (what === "fault" ? text : what));

    /* The log does not know the queue of a job that was stored during a gap. */
    const knowsLengths = queued.every(({ job }) => job.queue !== undefined) || !log.hasGap;
    const queues = knowsLengths ? measureQueues(log.queues.filter(isOnNode), queued) : [];

    return { incidents, queues, jobs, jobCount: jobs.length };
}

/* Returns {name, length} for each queue. A job knows its queue's whole name if the cluster has reported it. A
 * truncated name may stand for several queues, so it is not listed as an empty one. */
function measureQueues(logged, queuedJobs) {
    const lengths = new Map(logged.filter(({ name }) => !isTruncatedWord(name)).map(({ name }) => [name, 0]));

    for (const { job } of queuedJobs.filter((each) => each.job.queue !== undefined)) {
        lengths.set(job.queue, (lengths.get(job.queue) ?? 0) + 1);
    }
    return [...lengths].map(([name, length]) => ({ name, length }));
}

/* Returns the queues with the longest first. */
const sortQueues = (queues) => queues.toSorted((a, b) => b.length - a.length || compareNames(a.name, b.name));

function drawQueue({ name, length }) {
    const noun = isTruncatedWord(name) ? "queues starting with" : "queue";

    return element("p", {}, `${noun} ${name}: ${length > 0 ? count(length, "job") : "empty"}`);
}

/* Returns paragraphs that show a node's state. The list of jobs may be shorter than their count. */
function drawNodeState({ incidents, queues, jobs, jobCount }, onJobClick, emptyText) {
    const sorted = sortQueues(queues);
    const storedJobs =
        jobCount > 0 ? [drawStoredJobs(jobs.slice(0, JOBS_PER_NODE_MAX), jobCount, onJobClick)] : [];

    /* Empty queues come last, so that they cannot push the jobs out of view. */
    const paragraphs = [
        ...incidents.map((text) => element("p", { className: "incident" }, text)),
        ...sorted.filter(({ length }) => length > 0).map(drawQueue),
        ...storedJobs,
        ...sorted.filter(({ length }) => length === 0).map(drawQueue),
    ];

    return paragraphs.length > 0 ? paragraphs : [element("p", { className: "nothing" }, emptyText)];
}

function drawStoredJobs(listed, jobCount, onJobClick) {
    const paragraph = element("p", { className: "jobs" });

    for (const { job, state, worker } of listed) {
        const suffix = worker === undefined ? "" : `, fetched by ${worker}`;
        const jobButton = button(`${job.name} ${STATE_NAMES[state]}${suffix}`, () => onJobClick(job));

        jobButton.className = `key ${state}`;
        paragraph.append(jobButton);
    }
    if (jobCount > listed.length) {
        paragraph.append(`and ${jobCount - listed.length} more`);
    }
    return paragraph;
}
