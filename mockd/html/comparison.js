/* SPDX-License-Identifier: MIT */
/* Compares the logs of two runs, and marks the first difference in both. */

/* For each command, matches the numbers in its reply that depend on the clock. The text of INFO, CLIENT LIST
 * and CLUSTER NODES is preceded by its size, which changes with them. */
const JOB_TIMES = /(?<= (?:ttl|ctime|next-requeue-within|next-awake-within) :)\d+/g;
const CLOCK_VALUES = new Map([
    ["SHOW", JOB_TIMES],
    ["JSCAN", JOB_TIMES],
    ["QSTAT", /(?<= (?:age|idle|import-rate) :)\d+/g],
    ["INFO", /(?<= < \$|uptime_in_[a-z]+:|_time_sec:)\d+/g],
    ["CLIENT", /(?<= < \$| age=| idle=)\d+/g],
    ["CLUSTER", /(?<= < \$)\d+|\d+ \d+(?= (?:dis)?connected)/g],
    ["TIME", /\$\d+ \d+/g],
]);
const COMMAND_NAME = / > "(?<name>\w+)"/;
const PROCESS_ID = /(?<=\\x0aprocess_id:)\d+/;
const TRUNCATED_END = /(?:D-[\w+/-]*)?\.{3}$/; // a partial job ID, which has no name, and the dots
const REQUEST_WORD = /"(?:[^"\\]|\\.)*"(?:\.{3})?|\S+/g;

/* Matches a partial job ID or character, the closing quote and the dots. */
const TRUNCATED_ARGUMENT_END = /(?:D-[\w+/-]*|(?:\\x[0-9a-f]{2}){1,3})?"\.{3}$/;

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

/* Returns an event's text without the random job IDs and the process ID, which tell nothing about a run. */
function comparableText(log, event) {
    return log.shorten(event.text).replace(PROCESS_ID, "");
}

function isTruncatedArgumentOf(word, longer) {
    return word.endsWith(`"${ELLIPSIS}`) && longer.startsWith(word.replace(TRUNCATED_ARGUMENT_END, ""));
}

/* Compares two requests as far as both logs show them. Older versions truncate each argument at 64 bytes. */
function isSameRequest(texts) {
    const [a, b] = texts.map((text) => text.match(REQUEST_WORD));
    const isSameWord = (x, y) => x === y || isTruncatedArgumentOf(x, y) || isTruncatedArgumentOf(y, x);

    return a.length === b.length && a.every((word, i) => isSameWord(word, b[i]));
}

/* Returns the entry of CLOCK_VALUES for a reply, or undefined if the event cannot depend on the clock. */
function findClockPattern(event) {
    if (!isReply(event)) {
        return undefined;
    }
    const command = event.request?.text.match(COMMAND_NAME)?.groups.name;

    return CLOCK_VALUES.get(command?.toUpperCase());
}

/* Returns true if the events at `index` are the same, apart from values that depend on the clock. */
function isSameEvent(logs, index) {
    const texts = logs.map((log) => comparableText(log, log.events[index]));

    if (texts[0] === texts[1]) {
        return true;
    }
    if (logs.every((log) => isRequest(log.events[index]))) {
        return isSameRequest(texts);
    }
    const pattern = findClockPattern(logs[0].events[index]);

    if (pattern === undefined) {
        return false;
    }
    const [a, b] = texts.map((text) => text.replace(pattern, ""));

    /* Longer numbers make the log truncate a reply sooner. */
    return a === b || isTruncationOf(a, b) || isTruncationOf(b, a);
}

function isTruncationOf(text, longer) {
    return text.endsWith(ELLIPSIS) && longer.startsWith(text.replace(TRUNCATED_END, ""));
}

/* Counts the events before the first difference other than in timing. */
function countCommonEvents(log, other) {
    const length = Math.min(log.events.length, other.events.length);

    for (let i = 0; i < length; i++) {
        if (!isSameEvent([log, other], i)) {
            return i;
        }
    }
    return length;
}

/* Counts how many of the first `length` events happen equally long after the start of their logs, and report
 * the same times. */
function countSimultaneousEvents(log, other, length) {
    for (let i = 0; i < length; i++) {
        if (log.events[i].us - log.startUs !== other.events[i].us - other.startUs) {
            return i;
        }
        const hasSameText = comparableText(log, log.events[i]) === comparableText(other, other.events[i]);

        if (isReply(log.events[i]) && !hasSameText) {
            return i;
        }
    }
    return length;
}
