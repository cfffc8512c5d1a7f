/* SPDX-License-Identifier: MIT */
/* Generates a one-sentence description of each event and its cause. */

const MICROSECONDS = { d: 86400e6, h: 3600e6, min: 60e6 };

/* Formats a duration in the same style as scn, for example "1 h 2 min 3.5 s". */
function formatDuration(us) {
    const parts = [];

    for (const [unit, size] of Object.entries(MICROSECONDS)) {
        if (us >= size) {
            parts.push(`${Math.floor(us / size)} ${unit}`);
        }
        us %= size;
    }
    if (us > 0 || parts.length === 0) {
        parts.push(us > 0 && us < 1e6 && parts.length === 0 ? `${us / 1e3} ms` : `${us / 1e6} s`);
    }
    return parts.join(" ");
}

/* Formats a duration with one unit and three significant digits, for example "1.09 s", so that it fits in a diagram's time column. */
function formatRoundedDuration(us) {
    const [unit, size] = Object.entries({ ...MICROSECONDS, s: 1e6 }).find(([, each]) => us >= each) ?? [
        "ms",
        1e3,
    ];

    return `${Number((us / size).toPrecision(3))} ${unit}`;
}

/* ---- Replies ---- */

/* Parses the RESP reply that starts at text[at]. The event log writes each CRLF in a reply as a space. Returns
 * [formatted value, end offset], or null if the reply is truncated or has an unsupported type. */
function parseReply(text, at) {
    const end = (text.indexOf(" ", at) + text.length + 1) % (text.length + 1);
    const line = text.slice(at + 1, end);

    if ("+-".includes(text[at])) {
        // a top-level status or error reply may contain spaces
        return at === 0 ? [text.slice(text[0] === "+" ? 1 : 0), text.length] : [line, end];
    }
    if (text[at] === ":") {
        return [line, end];
    }
    if (line === "-1") {
        return ["nil", end];
    }
    if (text[at] === "$") {
        return parseBulk(text, end + 1, Number(line));
    }
    return text[at] === "*" ? parseArray(text, end, Number(line)) : null;
}

function parseBulk(text, begin, size) {
    let at = begin;

    for (let i = 0; i < size; i++) {
        at += text.startsWith("\\x", at) ? 4 : 1;
    }
    return at <= text.length && (at === text.length || text[at] === " ")
        ? [`"${text.slice(begin, at)}"`, at]
        : null;
}

function parseArray(text, at, count) {
    const values = [];

    for (let i = 0; i < count; i++) {
        const value = parseReply(text, at + 1);

        if (value === null) {
            return null;
        }
        values.push(value[0]);
        at = value[1];
    }
    return [`[${values.join(", ")}]`, at];
}

/* Formats a reply in scenario syntax, replacing job IDs with short names such as "job 1". */
function formatReply(log, event) {
    const text = event.text.slice(event.text.indexOf(" < ") + 3);

    return log.shorten(
        (parseReply(text, 0)?.[0] ?? text).replace(new RegExp(`"(${JOB_ID.source})"`, "g"), "$1"),
    );
}

/* Formats a request, quoting only the arguments that require it. */
function formatRequest(log, event) {
    const text = event.text.slice(event.text.indexOf(" > ") + 3);

    return log.shorten(
        text.replace(/"((?:[^"\\]|\\.)*)"/g, (quoted, plain) => (/^[^\s\\]+$/.test(plain) ? plain : quoted)),
    );
}

/* ---- Messages ---- */

/* Returns the name of the message's job, or the number of jobs if there is not exactly one. */
function formatJobs({ jobs }) {
    return jobs.length === 1 ? jobs[0].name : `${jobs.length} jobs`;
}

const queueName = ({ text }) => /"(.*)"/.exec(text)?.[1] ?? "a queue";

/* Short description of each cluster bus message type. */
const MESSAGES = {
    __proto__: null,
    PING: () => "heartbeat request",
    PONG: () => "heartbeat reply",
    MEET: () => "request to join the cluster",
    FAIL: () => "a node has failed",
    REPLJOB: (message) => `store a replica of ${formatJobs(message)}`,
    GOTJOB: (message) => `${formatJobs(message)} was stored`,
    ENQUEUE: (message) => `queue ${formatJobs(message)}`,
    QUEUED: (message) => `${formatJobs(message)} was queued`,
    WILLQUEUE: (message) => `${formatJobs(message)} is about to be queued`,
    WORKING: (message) => `a worker is still processing ${formatJobs(message)}`,
    SETACK: (message) => `mark ${formatJobs(message)} as acknowledged`,
    GOTACK: (message) => `${formatJobs(message)} was marked as acknowledged`,
    DELJOB: (message) => `delete ${formatJobs(message)}`,
    NEEDJOBS: (message) => `request for jobs from queue ${queueName(message)}`,
    YOURJOBS: (message) => `import ${formatJobs(message)}`,
    PAUSE: (message) => `pause or resume queue ${queueName(message)}`,
};

const LOSS_REASONS = {
    __proto__: null,
    down: (message) => `${message.to.name} was down`,
    closed: () => "the connection was closed",
    unknown: (message) => `${message.from.name} is unknown to ${message.to.name}`,
};

/* Returns the reason that a message was lost, blocked or delayed. A fault is identified by the text of its step. */
function describeFault(log, event) {
    const number = /^fault (\d+)$/.exec(event.cause)?.[1];

    return log.faults.get(number)?.text ?? LOSS_REASONS[event.cause]?.(event.message) ?? event.cause;
}

/* Returns the message type followed by its jobs, for example "SETACK for job 1". */
const messageName = (message) =>
    message.type + (message.jobs.length > 0 ? ` for ${formatJobs(message)}` : "");
const messageRoute = (message) => `${messageName(message)} from ${message.from.name} to ${message.to.name}`;

const MESSAGE_EVENTS = {
    __proto__: null,
    sent: (log, { message }) =>
        `${message.from.name} sent ${message.type} to ${message.to.name}: ${MESSAGES[message.type]?.(message) ?? message.text}.`,
    arrived: (log, { message }) =>
        `${message.to.name} received ${messageName(message)} from ${message.from.name}.`,
    lost: (log, event) => `${messageRoute(event.message)} was lost (${describeFault(log, event)}).`,
    held: (log, event) => `${messageRoute(event.message)} was blocked (${describeFault(log, event)}).`,
    late: (log, event) => `${messageRoute(event.message)} was delayed (${describeFault(log, event)}).`,
    released: (log, { message }) => `${messageRoute(message)} was released.`,
};

/* ---- Jobs ---- */

const clientName = ({ cause }) => cause.client?.name ?? "a client";
const senderName = ({ cause }) => cause.message?.from.name ?? "another node";
const retryTime = ({ retry }) => (retry === null ? "the retry time" : `RETRY ${retry} s`);

/* Descriptions of job state changes, keyed by "STATE CAUSE". A key that contains only a state is the fallback for all
 * other causes. Duplicate deliveries and lost jobs are explained separately, by the diagnoses at the end of the log. */
const JOB_EVENTS = {
    __proto__: null,
    "wait-repl": (node, job, event) =>
        `${clientName(event)} added ${job.name}, and ${node} started replicating it.`,
    active: (node, job, event) => `${node} ${event.isNew ? "stored" : "dequeued"} ${job.name}.`,
    "active ADDJOB": (node, job, event) => `${clientName(event)} added ${job.name} on ${node}.`,
    "active REPLJOB": (node, job, event) =>
        `${node} stored a replica of ${job.name} from ${senderName(event)}.`,
    "active GOTJOB": (node, job, event) =>
        `${node} finished replicating ${job.name} when ${senderName(event)} confirmed.`,
    "active GETJOB": (node, job, event) => `${node} dequeued ${job.name} for ${clientName(event)}.`,
    "active ACKJOB": (node, job) => `${node} dequeued ${job.name}.`,
    "active NEEDJOBS": (node, job, event) =>
        `${node} exported ${job.name} to ${senderName(event)}, which requested jobs.`,
    "active YOURJOBS": (node, job, event) => `${node} imported ${job.name} from ${senderName(event)}.`,
    "active QUEUED": (node, job, event) =>
        `${node} dequeued ${job.name} because ${senderName(event)} also queued it.`,
    "active WORKING": (node, job, event) =>
        `${node} dequeued ${job.name} because ${senderName(event)} sent WORKING.`,
    "active DEQUEUE": (node, job, event) =>
        `${clientName(event)} removed ${job.name} from the queue on ${node}.`,
    "active TTL": (node, job) => `${node} dequeued ${job.name} because its TTL expired.`,
    "active appendonly": (node, job) => `${node} loaded ${job.name} from its append-only file.`,
    queued: (node, job) => `${node} queued ${job.name}.`,
    "queued YOURJOBS": (node, job, event) =>
        `${node} queued ${job.name} after importing it from ${senderName(event)}.`,
    "queued ENQUEUE": (node, job, event) =>
        `${node} queued ${job.name} because ${event.cause.client?.name ?? senderName(event)} sent ENQUEUE.`,
    "queued NACK": (node, job, event) =>
        `${node} requeued ${job.name} because ${clientName(event)} sent NACK.`,
    "queued DELAY": (node, job) => `${node} queued ${job.name} because its DELAY elapsed.`,
    "queued RETRY": (node, job) => `${node} queued ${job.name} because ${retryTime(job)} elapsed.`,
    acked: (node, job) => `${node} marked ${job.name} as acknowledged.`,
    "acked ACKJOB": (node, job, event) => `${clientName(event)} acknowledged ${job.name} on ${node}.`,
    "acked SETACK": (node, job, event) =>
        `${node} learned from ${senderName(event)} that ${job.name} was acknowledged.`,
    gone: (node, job) => `${node} deleted ${job.name}.`,
    "gone ACKJOB": (node, job, event) =>
        `${node} deleted ${job.name} because ${clientName(event)} acknowledged it.`,
    "gone FASTACK": (node, job, event) =>
        `${node} deleted ${job.name} because ${clientName(event)} sent FASTACK.`,
    "gone DELJOB": (node, job, event) =>
        `${node} deleted ${job.name} because ${event.cause.client?.name ?? senderName(event)} sent DELJOB.`,
    "gone GOTACK": (node, job) => `${node} deleted ${job.name} because it was acknowledged.`,
    "gone GC": (node, job) => `${node} deleted ${job.name} because it was acknowledged.`,
    "gone TTL": (node, job) => `${node} deleted ${job.name} because its TTL expired.`,
    "gone TIMEOUT": (node, job) => `${node} deleted ${job.name} because replication timed out.`,
    "gone NEEDJOBS": (node, job, event) =>
        `${node} exported ${job.name} to ${senderName(event)} without keeping a replica.`,
    "gone maxmemory": (node, job) => `${node} evicted ${job.name} to free memory.`,
};

/* ---- All events ---- */

const CLIENT_EVENTS = {
    __proto__: null,
    ">": (log, event) => `${event.client.name} sent: ${formatRequest(log, event)}`,
    "<": (log, event) =>
        event.mayBeDiscarded
            ? `${event.node.name} wrote a reply for ${event.client.name}: ${formatReply(log, event)}`
            : `${event.client.name} received: ${formatReply(log, event)}`,
    connected: (log, event) => `${event.client.name} connected.`,
    closed: (log, event) =>
        `${event.client.name} was disconnected${event.isUnanswered ? " before receiving a reply" : ""}.`,
    reset: (log, event) => `${event.client.name}'s connection was reset.`,
    released: (log, event) => `The delayed reply to ${event.client.name} was released.`,
    waits: (log, event) => `${event.client.name} sent a command that ${event.node.name} cannot read yet.`,
    refused: (log, event) => `${event.client.name} could not connect to ${event.node.name}.`,
    fault: (log, event) =>
        `${event.request ? formatRequest(log, event.request).split(" ", 1)[0] : "A command"} from ${
            event.client.name
        } triggered a fault (${log.faults.get(/(\d+)$/.exec(event.text)?.[1])?.text ?? event.text}).`,
    is: (log, event) => `${event.text.replace(/ is .*/, "")} was renamed to ${event.client.name}.`,
};

const NODE_DESCRIPTIONS = {
    __proto__: null,
    down: "went down and lost its in-memory state.",
    up: "restarted.",
    frozen: "was frozen and stopped responding.",
    thawed: "resumed.",
    refuses: "stopped accepting connections.",
    accepts: "resumed accepting connections.",
};

const PEER_DESCRIPTIONS = {
    __proto__: null,
    known: "discovered",
    "fail?": "suspected a failure of",
    fail: "confirmed the failure of",
    well: "regained contact with",
    noaddr: "lost the address of",
    forgotten: "forgot node",
};

function explainNode(event) {
    const words = event.text.split(" ");

    if (words[1] in NODE_DESCRIPTIONS) {
        return `${event.node.name} ${NODE_DESCRIPTIONS[words[1]]}`;
    }
    if (words[1] === "skew") {
        return `${event.node.name}'s clock is now ${
            words[2] === "0"
                ? "correct"
                : `${formatDuration(Math.abs(words[2]))} ${words[2] > 0 ? "ahead" : "behind"}`
        }.`;
    }
    if (words[1] === "link") {
        return `${event.node.name} lost its connection to ${words[2]}.`;
    }
    if (words[1] === "node") {
        return `${event.node.name} ${PEER_DESCRIPTIONS[words[3]] ?? words[3]} ${words[2]}.`;
    }
    return event.text;
}

function explainStep(log, event) {
    const [, number, rest] = /^fault (\d+) begins (.*)$/.exec(event.text) ?? [];

    if (number !== undefined) {
        return `Started: ${rest}`;
    }
    if (event.ended !== undefined) {
        return `Ended: ${event.ended.text}`;
    }
    if (event.text.startsWith("cluster ")) {
        return `The cluster started with ${count(Number(event.text.slice(8)), "node")}.`;
    }
    return log
        .shorten(event.text)
        .replace(/^step /, "Step: ")
        .replace(/^chaos /, "Chaos: ")
        .replace(/^failed /, "Failed: ");
}

/* Returns a human-readable sentence that describes the event. */
function explain(log, event) {
    if (event.kind === "job") {
        const describe = JOB_EVENTS[`${event.state} ${event.cause.verb}`] ?? JOB_EVENTS[event.state];

        return describe?.(event.node.name, event.jobs[0], event) ?? log.shorten(event.text);
    }
    if (event.message !== undefined) {
        return MESSAGE_EVENTS[event.outcome]?.(log, event) ?? event.text;
    }
    if (event.client !== undefined) {
        return CLIENT_EVENTS[event.word]?.(log, event) ?? event.text;
    }
    if (event.kind === "queue") {
        return `${event.node.name} ${event.text.endsWith(" made") ? "created" : "deleted"} queue ${event.queue}.`;
    }
    if (event.node !== undefined) {
        return explainNode(event);
    }
    return event.kind === "step" ? explainStep(log, event) : event.text;
}
