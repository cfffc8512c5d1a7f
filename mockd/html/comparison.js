/* SPDX-License-Identifier: MIT */
/* Compares the logs of two runs, and marks the first difference in both. */

class Comparison {
    constructor(run, log, otherRun) {
        this.otherRun = otherRun;
        this.logs = [log, parseLog(otherRun)];
        this.names = [run, otherRun].map(describeOrigin);
        this.commonCount = 0; // the number of events before the first one that differs, other than in its time
        this.simultaneousCount = 0; // how many of those precede the first difference in timing
        this.mark = undefined; // the first difference, if any
        this.update();
    }

    update() {
        this.removeMarks();
        this.commonCount = countCommonEvents(...this.logs);
        this.simultaneousCount = countSimultaneousEvents(...this.logs, this.commonCount);
        this.mark = this.findDifference();

        if (this.mark !== undefined) {
            for (const log of this.logs) {
                log.marks.push(this.mark);
            }
        }
    }

    /* Timing is secondary, because no two runs on the wall clock have the same. */
    findDifference() {
        if (this.endsAtGap()) {
            return undefined;
        }
        if (!this.hasSameEvents()) {
            return { index: this.commonCount, text: "The runs diverge here", className: "difference" };
        }
        if (this.simultaneousCount < this.commonCount) {
            return {
                index: this.simultaneousCount,
                text: "The timing differs here",
                className: "difference",
            };
        }
        return undefined;
    }

    hasSameEvents() {
        return this.logs.every(({ events }) => events.length === this.commonCount);
    }

    /* Returns true if the logs stop matching at a point where one of them omits events. */
    endsAtGap() {
        return this.logs.some(({ marks }) =>
            marks.some((mark) => mark.isGap && mark.index === this.commonCount),
        );
    }

    /* Returns the first event of each log that the other log lacks. */
    listDivergingEvents() {
        return this.logs.map(({ events }) => events[this.commonCount]).filter(Boolean);
    }

    /* Returns the other log's copy of an event that precedes the divergence, or undefined. */
    findMatchingEvent(event) {
        if (event.index >= this.commonCount) {
            return undefined;
        }
        return this.logs.map(({ events }) => events[event.index]).find((each) => each !== event);
    }

    removeMarks() {
        for (const log of this.logs) {
            log.marks = log.marks.filter((mark) => mark.className !== "difference");
        }
    }

    describe() {
        const common = count(this.commonCount, "event");

        if (this.endsAtGap()) {
            return `The runs cannot be compared after ${common}, because a log omits the events that follow.`;
        }
        if (!this.hasSameEvents()) {
            const hasEnded = this.listDivergingEvents().length === 1;

            return `The runs diverge after ${common}${hasEnded ? ", where one log ends" : ""}.`;
        }
        if (this.simultaneousCount < this.commonCount) {
            return "The runs have the same events, and differ only in timing.";
        }
        return "The runs are identical.";
    }
}

/* Returns the heading of a run's pane, e.g. "jobs/crash.scn, seed 2" or "run.log: jobs/crash.scn". */
function describeOrigin(run) {
    const { fileName, path, seed } = run;

    if (fileName === undefined) {
        return seed === undefined ? path || runName(run) : `${path}, seed ${seed}`;
    }
    return path === fileName ? runName(run) : `${fileName}: ${runName(run)}`;
}

/* Counts the events before the first difference. Jobs are compared by name, as their IDs are random. */
function countCommonEvents(log, other) {
    const length = Math.min(log.events.length, other.events.length);

    for (let i = 0; i < length; i++) {
        if (log.shorten(log.events[i].text) !== other.shorten(other.events[i].text)) {
            return i;
        }
    }
    return length;
}

/* Counts how many of the first `length` events happen equally long after the start of their logs. */
function countSimultaneousEvents(log, other, length) {
    for (let i = 0; i < length; i++) {
        if (log.events[i].us - log.startUs !== other.events[i].us - other.startUs) {
            return i;
        }
    }
    return length;
}
