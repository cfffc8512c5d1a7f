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
const NODE_ID = /(?<=\W|\\x0a)[0-9a-f]{40}\b/g; // in CLUSTER NODES, it follows an escaped line break
const ANY_NODE = "\0"; // replaces a node ID, because no line of a log can contain it
const NODE_LIST_SEPARATORS = new Map([
    ["HELLO", / (?=\*4 )/],
    ["CLUSTER", new RegExp(`(?=${ANY_NODE})`)],
]);
const PARTIAL_ID = /(?:D-[\w+/-]*|\b[0-9a-f]{1,40})(?=\.{3}$)/; // of a job or node, at the end of a reply
const TRUNCATED_REPLY_BYTES_MIN = 512;
const TRUNCATED_LINE_BYTES_MIN = 1020; // the log cuts a line at 1,023 bytes, without dots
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
        this.uncheckedCount = 0; // how many of those may differ in a part that a log omits
        this.mark = undefined; // the first difference, if any
        this.update();
    }

    update() {
        this.removeMarks();
        const sides = this.logs.map((log) => new ComparedLog(log));

        this.commonCount = countCommonEvents(sides);
        this.simultaneousCount = countSimultaneousEvents(sides, this.commonCount);
        this.uncheckedCount = countUncheckedEvents(this.logs, this.commonCount);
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
            return `The runs diverge after ${common}${this.describeDivergence()}.`;
        }
        if (this.logs.some((log) => log.missingUntilUs > -Infinity || log.hasGap)) {
            return "The logs match, but the runs may differ in the events that they omit.";
        }
        if (this.uncheckedCount > 0) {
            return `The logs match, but the runs may differ in the truncated end of ${count(this.uncheckedCount, "event")}.`;
        }
        if (this.simultaneousCount < this.commonCount) {
            return "The runs have the same events, and differ only in timing.";
        }
        return "The runs are identical.";
    }

    describeDivergence() {
        if (this.listDivergingEvents().length === 1) {
            return ", where one log ends";
        }
        return hasDifferentDigests(this.logs, this.commonCount)
            ? ", where a job's body or queue differs"
            : "";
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

/* A log, without the random IDs, the process ID and the server's name, which tell nothing about what happened. */
class ComparedLog {
    constructor(log) {
        this.log = log;
        this.events = log.events;
        this.nodeIds = findNodeIds(log);
    }

    textAt(index) {
        const event = this.events[index];
        const text = this.log
            .shorten(event.text)
            .replace(NODE_ID, (id) => (this.nodeIds.has(id) ? ANY_NODE : id))
            .replace(PROCESS_ID, "");

        if (text.startsWith("cluster ")) {
            return text.replace(REAL_SERVER, "");
        }
        if (!isReply(event)) {
            return text;
        }
        const separator = NODE_LIST_SEPARATORS.get(findCommand(event.request));

        if (separator === undefined) {
            return isTruncatedReply(event) ? text.replace(PARTIAL_ID, "") : text;
        }

        /* The order of the nodes depends on their IDs, and so does which of them a truncated reply shows. */
        const [head, ...entries] = text.split(separator);

        return isTruncatedReply(event) ? head : [head, ...entries.sort()].join(" ");
    }
}

const findCommand = (request) => request?.text.match(COMMAND_NAME)?.groups.name.toUpperCase();

/* A word that first appears in a request, such as a SHA-1 hash in a body, only looks like a node ID. CLUSTER is
 * the only command that takes a real one. */
function findNodeIds(log) {
    const seen = new Set();
    const nodeIds = new Set();

    for (const event of log.events) {
        for (const id of event.text.match(NODE_ID) ?? []) {
            const canIntroduceNode = isReply(event) || findCommand(event) === "CLUSTER";

            if (canIntroduceNode && !seen.has(id)) {
                nodeIds.add(id);
            }
            seen.add(id);
        }
    }
    return nodeIds;
}

/* ---- What a log omits ---- */

function isTruncatedReply(event) {
    return (
        isReply(event) &&
        event.text.endsWith(ELLIPSIS) &&
        toUtf8(event.text).length > TRUNCATED_REPLY_BYTES_MIN
    );
}

function isTruncated(event) {
    if (isReply(event)) {
        return isTruncatedReply(event);
    }
    return (
        event.text.match(REQUEST_WORD).some(isTruncatedWord) ||
        toUtf8(event.text).length >= TRUNCATED_LINE_BYTES_MIN
    );
}

/* Returns the digests of the event's jobs, or undefined if it has no jobs or the log lacks a digest. */
function findDigests(log, index) {
    const digests = log.events[index].jobs.map((job) => log.digests.get(job.id));

    return digests.length > 0 && digests.every(Boolean) ? digests.join() : undefined;
}

function hasDifferentDigests(logs, index) {
    const [a, b] = logs.map((log) => findDigests(log, index));

    if (a === undefined || b === undefined || a === b) {
        return false;
    }
    return logs.every((log) => isTruncated(log.events[index]));
}

function countUncheckedEvents(logs, length) {
    let total = 0;

    for (let i = 0; i < length; i++) {
        const lacksDigests = logs.some((log) => findDigests(log, i) === undefined);

        if (lacksDigests && logs.some((log) => isTruncated(log.events[i]))) {
            total++;
        }
    }
    return total;
}

/* ---- Comparing events ---- */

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
    return isReply(event) ? CLOCK_VALUES.get(findCommand(event.request)) : undefined;
}

/* Returns true if the events at `index` are the same, apart from values that depend on the clock. */
function isSameEvent(sides, index) {
    const logs = sides.map(({ log }) => log);
    const texts = sides.map((side) => side.textAt(index));

    if (hasDifferentDigests(logs, index)) {
        return false;
    }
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
function countCommonEvents(sides) {
    const length = Math.min(...sides.map(({ events }) => events.length));

    for (let i = 0; i < length; i++) {
        if (!isSameEvent(sides, i)) {
            return i;
        }
    }
    return length;
}

/* Counts how many of the first `length` events happen equally long after the start of their logs, and report
 * the same times. */
function countSimultaneousEvents(sides, length) {
    const [log, other] = sides.map((side) => side.log);

    for (let i = 0; i < length; i++) {
        if (log.events[i].us - log.startUs !== other.events[i].us - other.startUs) {
            return i;
        }
        if (isReply(log.events[i]) && sides[0].textAt(i) !== sides[1].textAt(i)) {
            return i;
        }
    }
    return length;
}
