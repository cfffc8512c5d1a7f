/* SPDX-License-Identifier: MIT */
/* Generates a one-sentence description of each event and its cause. The tables have a null prototype
 * because their keys are looked up with words from an untrusted log. */

/* Replaces each {NAME} in the template with values.NAME. */
const fillTemplate = (template, values) => template.replace(/\{(\w+)\}/g, (_match, name) => values[name]);

/* ---- Messages ---- */

const MESSAGE_QUEUE = /"(?<queue>.*)"(?<dots>\.{3})?/; // a truncated name is followed by dots

const MESSAGE_MEANINGS = {
    __proto__: null,
    MEET: "request to join the cluster",
    FAIL: "a node has failed",
    REPLJOB: "store a replica of {jobs}",
    GOTJOB: "{jobs} was stored",
    ENQUEUE: "queue {jobs}",
    QUEUED: "{jobs} was queued",
    WILLQUEUE: "{jobs} is about to be queued",
    WORKING: "a worker is still processing {jobs}",
    SETACK: "mark {jobs} as acknowledged",
    GOTACK: "{jobs} was marked as acknowledged",
    DELJOB: "delete {jobs}",
    NEEDJOBS: "request for jobs from queue {queue}",
    YOURJOBS: "import {jobs}",
    PAUSE: "pause or resume queue {queue}",
};

const LOSS_REASONS = {
    __proto__: null,
    down: "{to} was down",
    closed: "the connection was closed",
    unknown: "{from} is unknown to {to}",
};

const MESSAGE_EVENTS = {
    __proto__: null,
    sent: "{from} sent {type} to {to}: {meaning}.",
    arrived: "{to} received {name} from {from}.",
    lost: "{name} from {from} to {to} was lost ({reason}).",
    held: "{name} from {from} to {to} was blocked ({reason}).",
    late: "{name} from {from} to {to} was delayed ({reason}).",
    released: "{name} from {from} to {to} was released.",
};

function explainMessage(log, { message, outcome, cause = "" }) {
    const { type, text, jobs } = message;
    const { queue = "a queue", dots } = matchGroups(MESSAGE_QUEUE, text);
    const values = {
        type,
        from: message.from.name,
        to: message.to.name,
        jobs: jobs.length === 1 ? jobs[0].name : `${jobs.length} jobs`,
        queue: dots === undefined ? queue : `${queue}…`,
    };
    const name = jobs.length > 0 ? `${type} for ${values.jobs}` : type;
    const meaning = type in MESSAGE_MEANINGS ? fillTemplate(MESSAGE_MEANINGS[type], values) : text;
    const reason = cause in LOSS_REASONS ? fillTemplate(LOSS_REASONS[cause], values) : faultStep(log, cause);

    return fillTemplate(MESSAGE_EVENTS[outcome], { ...values, name, meaning, reason });
}

/* Returns the step of the fault that `text` ends with, as in "fault 1", or else the text itself. */
function faultStep(log, text) {
    const { number } = matchGroups(/fault (?<number>\d+)$/, text);

    return log.faults.get(number)?.text ?? text;
}

/* ---- Jobs ---- */

/* Descriptions of job state changes, keyed by "STATE TRIGGER". A key that contains only a state is the
 * fallback for all other triggers. Duplicate deliveries and lost jobs are explained separately, by the
 * diagnoses at the end of the log. */
const JOB_EVENTS = {
    __proto__: null,
    "wait-repl": "{client} added {job}, and {node} started replicating it.",
    active: "{node} {storedOrDequeued} {job}.",
    "active ADDJOB": "{client} added {job} on {node}.",
    "active REPLJOB": "{node} stored a replica of {job} from {peer}.",
    "active GOTJOB": "{node} finished replicating {job} when {peer} confirmed.",
    "active GETJOB": "{node} dequeued {job} for {client}.",
    "active ACKJOB": "{node} dequeued {job}.",
    "active NEEDJOBS": "{node} exported {job} to {peer}, which requested jobs.",
    "active YOURJOBS": "{node} imported {job} from {peer}.",
    "active QUEUED": "{node} dequeued {job} because {peer} also queued it.",
    "active WORKING": "{node} dequeued {job} because {sender} sent WORKING.",
    "active DEQUEUE": "{client} removed {job} from the queue on {node}.",
    "active TTL": "{node} dequeued {job} because its TTL expired.",
    "active appendonly": "{node} loaded {job} from its append-only file.",
    queued: "{node} queued {job}.",
    "queued YOURJOBS": "{node} queued {job} after importing it from {peer}.",
    "queued ENQUEUE": "{node} queued {job} because {sender} sent ENQUEUE.",
    "queued NACK": "{node} requeued {job} because {client} sent NACK.",
    "queued DELAY": "{node} queued {job} because its DELAY elapsed.",
    "queued RETRY": "{node} queued {job} because {retry} elapsed.",
    acked: "{node} marked {job} as acknowledged.",
    "acked ACKJOB": "{client} acknowledged {job} on {node}.",
    "acked SETACK": "{node} learned from {peer} that {job} was acknowledged.",
    gone: "{node} deleted {job}.",
    "gone ACKJOB": "{node} deleted {job} because {client} acknowledged it.",
    "gone FASTACK": "{node} deleted {job} because {client} sent FASTACK.",
    "gone DELJOB": "{node} deleted {job} because {sender} sent DELJOB.",
    "gone GOTACK": "{node} deleted {job} because it was acknowledged.",
    "gone GC": "{node} deleted {job} because it was acknowledged.",
    "gone TTL": "{node} deleted {job} because its TTL expired.",
    "gone TIMEOUT": "{node} deleted {job} because replication timed out.",
    "gone NEEDJOBS": "{node} exported {job} to {peer} without keeping a replica.",
    "gone maxmemory": "{node} evicted {job} to free memory.",
};

function explainJob(log, { node, jobs, state, trigger, isNew, text, serial }) {
    const template = JOB_EVENTS[`${state} ${trigger.verb}`] ?? JOB_EVENTS[state];

    if (template === undefined) {
        return log.shorten(text);
    }
    const [job] = jobs;
    const peer = trigger.message?.from.name ?? "another node";
    const client = trigger.client && log.names.describe(trigger.client.name, serial);

    return fillTemplate(template, {
        node: node.name,
        job: job.name,
        peer,
        client: client ?? "a client",
        sender: client ?? peer,
        retry: job.retrySeconds === undefined ? "the retry time" : `RETRY ${job.retrySeconds} s`,
        storedOrDequeued: isNew ? "stored" : "dequeued",
    });
}

/* ---- Clients ---- */

/* Returns the command in a line such as 'A.worker waits with "ACKJOB" "ID"'. */
const unreadCommand = ({ text }) => matchGroups(/ with "(?<command>\w+)"/, text).command ?? "a command";

function explainClient(log, event) {
    const client = log.names.describe(event.client.name, event.serial);
    const node = event.node.name;

    switch (event.word) {
        case ">":
            return `${client} sent: ${formatRequest(log, event)}`;
        case "<":
            return event.mayBeDiscarded
                ? `${node} wrote a reply for ${client}: ${formatReply(log, event)}`
                : `${client} received: ${formatReply(log, event)}`;
        case "connected":
            return `${client} connected.`;
        case "closed":
            return `${client} was disconnected${event.isUnanswered ? " before receiving a reply" : ""}.`;
        case "reset":
            return `${client}'s connection was reset.`;
        case "released":
            return `The delayed reply to ${client} was released.`;
        case "waits":
            return `${client} sent ${unreadCommand(event)}, which ${node} cannot read yet.`;
        case "refused":
            return `${client} could not connect to ${node} to send ${unreadCommand(event)}.`;
        case "fault": {
            const command = event.request ? firstWord(formatRequest(log, event.request)) : "A command";

            return `${command} from ${client} triggered a fault (${faultStep(log, event.text)}).`;
        }
        default:
            return `${client} ${textAfter(event.text, " ")}`;
    }
}

/* Adds the names of the clients to text that comes from the event's line. */
const nameClients = (log, { serial }, text) =>
    replaceLabels(text, (label) => log.names.describe(label, serial));

/* ---- Nodes ---- */

const NODE_DESCRIPTIONS = {
    __proto__: null,
    down: "went down and lost its in-memory state.",
    up: "restarted.",
    frozen: "was frozen and stopped responding.",
    thawed: "resumed.",
    refuses: "stopped accepting connections.",
    ignores: "stopped answering new connections.",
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

/* Explains a line such as "A down", "A skew 1000", "A link B lost" or "A node B fail". */
function explainNode(log, event) {
    const [node, verb, argument, peerState] = event.text.split(" ");

    switch (verb) {
        case "skew":
            return `${node}'s clock is now ${describeSkew(Number(argument))}.`;
        case "link":
            return `${node} lost its connection to ${argument}.`;
        case "pause":
            return `${node} applied PAUSE ${nameClients(log, event, textAfter(event.text, " pause "))}.`;
        case "node":
            return `${node} ${PEER_DESCRIPTIONS[peerState] ?? peerState} ${argument}.`;
        default:
            return verb in NODE_DESCRIPTIONS ? `${node} ${NODE_DESCRIPTIONS[verb]}` : event.text;
    }
}

function describeSkew(us) {
    if (us === 0) {
        return "correct";
    }
    return us > 0 ? `${formatDuration(us)} ahead` : `${formatDuration(-us)} behind`;
}

/* ---- All events ---- */

function explainStep(log, event) {
    const { step } = matchGroups(/^fault \d+ begins (?<step>.*)$/, event.text);

    if (step !== undefined) {
        return `Started: ${step}`;
    }
    if (event.ended !== undefined) {
        return `Ended: ${event.ended.text}`;
    }
    if (isServiceEvent(event)) {
        return `Service ${event.serviceText}.`;
    }
    if (event.text.startsWith("cluster ")) {
        const nodeCount = Number(firstWord(textAfter(event.text, "cluster ")));
        const server = log.realServer === undefined ? "" : ` on ${log.realServer}`;

        return `The cluster started with ${count(nodeCount, "node")}${server}.`;
    }
    return log
        .shorten(event.text)
        .replace(/^step /, "Step: ")
        .replace(/^chaos /, "Chaos: ")
        .replace(/^failed /, "Failed: ");
}

/* Explains an event of the automatic clock. Any other line is shown as it is. */
function explainOther(log, event) {
    return nameClients(log, event, log.shorten(event.text))
        .replace(/^time waits for (.*)/, "The clock did not skip ahead because $1 had a job in progress.")
        .replace(/^time stops waiting for (.*)/, "The clock stopped waiting for $1, which seemed abandoned.");
}

/* Returns a human-readable sentence that describes the event. */
function explain(log, event) {
    if (event.kind === "job") {
        return explainJob(log, event);
    }
    if (event.message !== undefined) {
        return event.outcome in MESSAGE_EVENTS ? explainMessage(log, event) : event.text;
    }
    if (event.client !== undefined) {
        return explainClient(log, event);
    }
    if (event.kind === "queue") {
        const change = event.text.endsWith(" made") ? "created" : "deleted";

        return `${event.node.name} ${change} queue ${event.queue}.`;
    }
    if (event.node !== undefined) {
        return explainNode(log, event);
    }
    return event.kind === "step" ? explainStep(log, event) : explainOther(log, event);
}
