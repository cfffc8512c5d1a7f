/* SPDX-License-Identifier: MIT */
/* What a comparison sees of a log: the requests and replies of each connection, without the values that
 * differ between any two runs. */

/* For each command, matches the numbers in its reply that depend on the clock. The text of INFO, CLIENT LIST
 * and CLUSTER NODES is preceded by its size, which changes with them. */
const JOB_TIMES = /(?<= (?:ttl|ctime|next-requeue-within|next-awake-within) :)\d+/g;
const CLOCK_VALUES = new Map([
    ["SHOW", JOB_TIMES],
    ["JSCAN", JOB_TIMES],
    ["QSTAT", /(?<= (?:age|idle) :)\d+/g],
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
const ANY_JOB = "\x01"; // likewise for a job ID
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

/**
 * Returns the part of the conversation that an event is, or undefined if no client can see it. A connection
 * that ends while a request is waiting takes the place of the reply.
 * @param {LogEvent} event
 * @returns {"request" | "reply" | undefined}
 */
function getRole(event) {
    if (isRequest(event) || event.word === "refused") {
        return "request";
    }
    const endsRequest = event.request !== undefined && ["closed", "reset"].includes(event.word);

    return isReply(event) || endsRequest ? "reply" : undefined;
}

class ComparedLog {
    /** @param {Log} log */
    constructor(log) {
        this.log = log;

        /** @type {LogEvent[]} */
        this.visibleEvents = log.events.filter(getRole);
        this.nodeIds = findNodeIds(this.visibleEvents);

        /** @type {Map<LogEvent, string>} a key such as "A.worker reply 2", for that client's second reply */
        this.keys = new Map();

        /** @type {Map<string, LogEvent>} */
        this.eventsByKey = new Map();

        const counts = new Map();

        for (const event of this.visibleEvents) {
            const sequence = `${event.client.name} ${getRole(event)}`;
            const number = (counts.get(sequence) ?? 0) + 1;

            counts.set(sequence, number);
            this.keys.set(event, `${sequence} ${number}`);
            this.eventsByKey.set(`${sequence} ${number}`, event);
        }
    }

    /** @param {number} position an index into visibleEvents, which may be beyond their end */
    omitsEventsBefore(position) {
        return this.log.firstOmissionIndex <= (this.visibleEvents[position]?.index ?? this.log.events.length);
    }

    /**
     * Returns the event's text without the random IDs and the process ID.
     * @param {LogEvent} event
     */
    getText(event) {
        const text = event.text
            .replace(JOB_ID, ANY_JOB)
            .replace(NODE_ID, (id) => (this.nodeIds.has(id) ? ANY_NODE : id))
            .replace(PROCESS_ID, "");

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

    /**
     * Returns the digests of the event's jobs, or undefined if it has no jobs or the log lacks a digest.
     * @param {LogEvent} event
     */
    findDigests(event) {
        const digests = event.jobs.map((job) => this.log.digests.get(job.id));

        return digests.length > 0 && digests.every(Boolean) ? digests.join() : undefined;
    }
}

/** @param {LogEvent | undefined} request */
const findCommand = (request) => request?.text.match(COMMAND_NAME)?.groups.name.toUpperCase();

/**
 * A word that first appears in a request, such as a SHA-1 hash in a body, only looks like a node ID. CLUSTER
 * is the only command that takes a real one.
 * @param {LogEvent[]} events the requests and replies
 * @returns {Set<string>}
 */
function findNodeIds(events) {
    const seen = new Set();
    const nodeIds = new Set();

    for (const event of events) {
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

/* ---- Truncation ---- */

/** @param {LogEvent} event */
function isTruncatedReply(event) {
    return (
        isReply(event) &&
        event.text.endsWith(ELLIPSIS) &&
        toUtf8(event.text).length > TRUNCATED_REPLY_BYTES_MIN
    );
}

/** @param {LogEvent} event */
function isTruncated(event) {
    if (isReply(event)) {
        return isTruncatedReply(event);
    }
    return (
        event.text.match(REQUEST_WORD).some(isTruncatedWord) ||
        toUtf8(event.text).length >= TRUNCATED_LINE_BYTES_MIN
    );
}

/**
 * @param {string} word
 * @param {string} longer
 */
function isTruncatedArgumentOf(word, longer) {
    return word.endsWith(`"${ELLIPSIS}`) && longer.startsWith(word.replace(TRUNCATED_ARGUMENT_END, ""));
}

/**
 * @param {string} text
 * @param {string} longer
 */
function isTruncatedReplyOf(text, longer) {
    return text.endsWith(ELLIPSIS) && longer.startsWith(text.replace(TRUNCATED_END, ""));
}

/* ---- Comparing the results of getText ---- */

/**
 * Compares two requests as far as both logs show them. Older versions truncate each argument at 64 bytes.
 * @param {string[]} texts
 */
function isSameRequest(texts) {
    const [a, b] = texts.map((text) => text.match(REQUEST_WORD));
    const isSameWord = (x, y) => x === y || isTruncatedArgumentOf(x, y) || isTruncatedArgumentOf(y, x);

    return a.length === b.length && a.every((word, i) => isSameWord(word, b[i]));
}

/**
 * Compares two replies, apart from the values that depend on the clock.
 * @param {string[]} texts
 * @param {LogEvent | undefined} request
 */
function isSameReply(texts, request) {
    const pattern = CLOCK_VALUES.get(findCommand(request));

    if (pattern === undefined) {
        return texts[0] === texts[1];
    }
    const [a, b] = texts.map((text) => text.replace(pattern, ""));

    /* Longer numbers make the log truncate a reply sooner. */
    return a === b || isTruncatedReplyOf(a, b) || isTruncatedReplyOf(b, a);
}
