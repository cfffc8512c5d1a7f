/* SPDX-License-Identifier: MIT */
/* Parses the text of an event log into a Log. See docs/reference/reports.md for the grammar.
 *
 * A line consists of a timestamp, a subject such as "A", "A.worker" or "A->B", and a detail. The subject
 * selects the function that parses the detail and fills in the LogEvent. A log may be truncated anywhere, so
 * a line may be incomplete or refer to an event that is missing. */

/* Returns the named groups of a match, or an empty object if the text does not match. */
const matchGroups = (pattern, text) => pattern.exec(text)?.groups ?? {};
const firstWord = (text) => text.split(" ", 1)[0];
const parseTimestamp = (seconds, micros) => Number(seconds) * SECOND_US + Number(micros);

/* Returns the Log of a run, with a mark if the run failed. */
function parseLog(run) {
    const log = new Log();

    for (const line of (run.log ?? "").split("\n")) {
        parseLine(log, line);
    }

    /* A note may have nothing to do with the failure, so it must not head the list. */
    log.diagnoses = [...log.diagnoses.filter((each) => !isNote(each)), ...log.diagnoses.filter(isNote)];
    if (run.line !== undefined && log.events.length > 0) {
        log.marks.push(createFailureMark(log, run));
    }
    return log;
}

/* ---- Lines ---- */

const LOG_LINE = /^(?<seconds>\d+)\.(?<micros>\d{6}) (?<text>(?<subject>\S+) ?(?<detail>.*))$/;
const GAP_LINE = /^# (?<missing>\d+) events are missing here/;
const STEP_SUBJECTS = ["cluster", "fault", "step", "chaos", "failed", "service"];
const ROUTE_SUBJECT = /^(?<from>\S+)(?<arrow>->|=>)(?<to>\S+)$/; // remote nodes are named HOST:PORT
const NODE_SUBJECT = /^[A-Z]+$/;
const CLIENT_SUBJECT = /^[A-Z]+\./;

/* Returns true if the line is an event. Other programs, such as strace, also start lines with a timestamp. */
function isEventLine(line) {
    const { subject = "" } = matchGroups(LOG_LINE, line);
    const patterns = [ROUTE_SUBJECT, NODE_SUBJECT, CLIENT_SUBJECT];

    return STEP_SUBJECTS.includes(subject) || patterns.some((pattern) => pattern.test(subject));
}

function parseLine(log, line) {
    const fields = matchGroups(LOG_LINE, normalizeEscapes(line));

    if (fields.subject === "why") {
        parseWhyLine(log, log.diagnoses, fields.detail);
        log.nextSerial++;
    } else if (fields.subject !== undefined) {
        parseEvent(log, fields);
    } else if (GAP_LINE.test(line)) {
        const text = line.slice("# ".length);

        log.marks.push({ index: log.events.length, text, className: "failed", isGap: true });
        log.hasGap = true;
        log.skipEvents(Number(matchGroups(GAP_LINE, line).missing));
    } else if (FACT_LINE.test(line)) {
        parseFact(log, line);
    } else if (line !== "" && !line.startsWith("#")) {
        log.skipped++;
    }
}

function parseEvent(log, { seconds, micros, text, subject, detail }) {
    const us = parseTimestamp(seconds, micros);
    const nth = log.nextNth ?? countEventsAt(log, us);
    const serial = log.nextSerial++;
    const event = { index: log.events.length, us, nth, serial, text, kind: "other", jobs: [] };

    if (nth === undefined) {
        log.missingUntilUs = us;
    }
    log.nextNth = undefined;
    log.startUs ??= us;
    log.events.push(event);

    if (STEP_SUBJECTS.includes(subject)) {
        parseStep(log, event, subject, detail);
    } else if (ROUTE_SUBJECT.test(subject)) {
        parseMessage(log, event, subject, detail);
    } else if (NODE_SUBJECT.test(subject)) {
        parseNode(log, event, log.node(subject), detail);
    } else if (CLIENT_SUBJECT.test(subject)) {
        parseClient(log, event, log.client(subject), detail);
    } else if (subject === "time") {
        event.jobs = log.jobsIn(detail);
    }

    for (const job of event.jobs) {
        job.eventIndices.push(event.index);
    }
}

/* Returns the number of events so far with this timestamp, or undefined if a gap may hide some of them. */
function countEventsAt(log, us) {
    const previous = last(log.events);
    const mark = last(log.marks);

    if (mark?.isGap && mark.index === log.events.length) {
        return undefined;
    }
    if (previous?.us !== us) {
        return 0;
    }
    return previous.nth === undefined ? undefined : previous.nth + 1;
}

/* ---- Diagnoses ---- */

/* These match 'lost ID in queue "q": TEXT' and "events TIME TIME+2 advice=TOPIC". */
const DIAGNOSIS = /^(?<kind>\S+) (?<subject>\S+)(?: in queue (?<queue>"(?:[^"\\]|\\.)*"))?: (?<text>.*)$/;
const CITATION = /^events (?<refs>.*?)(?: advice=(?<topic>\S+))?$/;

const isNote = ({ kind }) => kind === "note";

/* Parses a `why` line, which either adds to `diagnoses` or cites the events of the previous diagnosis.
 * A diagnosis has these fields:
 *
 *     kind          "duplicate", "lost", "leftover" or "note"
 *     job, queue    absent from a note, which is about a client
 *     text          the explanation
 *     eventRefs     the cited events (see findEvent)
 *     topic         selects the advice, if any */
function parseWhyLine(log, diagnoses, line) {
    const { refs, topic } = matchGroups(CITATION, line);

    if (refs !== undefined) {
        const diagnosis = last(diagnoses); // may be missing from a truncated log

        if (diagnosis !== undefined) {
            diagnosis.eventRefs = refs.split(" ");
            diagnosis.topic = topic;
        }
        return;
    }
    const { kind, subject, queue, text } = matchGroups(DIAGNOSIS, line);

    if (kind === "note") {
        diagnoses.push({ kind, text: `${subject}: ${text}`, eventRefs: [] });
    } else if (kind !== undefined) {
        diagnoses.push({ kind, job: log.job(subject), queue, text, eventRefs: [] });
    }
}

/* ---- Steps and faults ---- */

const NODE_LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
const REAL_SERVER = / on (?<server>real .*)$/; // may follow "cluster 3"
const FAULT_CHANGE = /^(?<number>\d+)(?: (?:begins|ends) ?(?<step>.*))?$/; // "1 begins hold A->B", "1 ends"
const BACKGROUND_STEP = /^(produce|consume|chaos)\b/; // logged as a fault, but impairs no specific node
const STEP_PREFIX = /^\S+ (\S+ = )?/; // the step's verb and optional "NAME ="
const CLIENT_ARGUMENT = /^[A-Z]+\.[^=]+$/;

function parseStep(log, event, subject, detail) {
    event.kind = "step";
    if (subject === "fault") {
        parseFault(log, event, detail);
    } else if (subject === "service") {
        log.hasServiceEvents = true;
        parseServiceEvent(log, event, detail);
    } else if (subject === "step" && firstWord(detail) === "supervised") {
        parseSupervisedStep(log, event, textAfter(detail, " "));
    } else if (subject === "cluster") {
        const nodeCount = Number(firstWord(detail));

        log.realServer = matchGroups(REAL_SERVER, detail).server;

        /* Create all nodes now, so that their columns are in alphabetical order. */
        for (let i = 0; i < nodeCount; i++) {
            log.node(nodeName(i));
        }
    }
}

/* Returns mockd's name for the node with this zero-based index: "A" to "Z", then "AA" and so on. */
function nodeName(index) {
    const base = NODE_LETTERS.length;
    const prefix = index < base ? "" : nodeName(Math.floor(index / base) - 1);

    return prefix + NODE_LETTERS[index % base];
}

/* Starts or ends a fault. Only the line that starts it includes its step. */
function parseFault(log, event, detail) {
    const { number, step } = matchGroups(FAULT_CHANGE, detail);

    if (step) {
        startFault(log, number, step, event.index);
    } else if (log.faults.has(number)) {
        event.ended = log.faults.get(number);
        event.ended.end = event.index;
    }
}

function startFault(log, number, step, begin) {
    const participants = parseAffected(log, step);
    const sides = step.startsWith("partition ") ? parseSides(log, step) : undefined;
    const fault = { what: "fault", text: step, participants, sides, begin, end: Infinity };

    log.faults.set(number, fault);
    log.incidents.push(fault);
}

/* Returns the nodes and clients that the step of a fault impairs. */
const parseAffected = (log, step) => (BACKGROUND_STEP.test(step) ? [] : parseParticipants(log, step));

/* Returns the nodes on each side of a partition, sorted so that "A | B" and "B | A" get the same colors. */
function parseSides(log, step) {
    const sides = step.split("|").map((side) => parseParticipants(log, side));
    const firstNodeIndex = (side) => log.nodes.findIndex((node) => side.includes(node));

    return sides.sort((a, b) => firstNodeIndex(a) - firstNodeIndex(b));
}

/* Returns the nodes and clients named by a step such as "hold A->B" or "fault A.worker on ACKJOB : close". */
function parseParticipants(log, step) {
    const [beforeAction] = step.split(" : ");
    const words = beforeAction.replace(STEP_PREFIX, "").split(/ |<->|->/);
    const participants = new Set();

    for (const word of words) {
        if (word === "on") {
            break;
        }
        if (word === "any" || word === "*") {
            return [...log.nodes];
        }
        if (log.nodesByName.has(word)) {
            participants.add(log.node(word));
        } else if (CLIENT_ARGUMENT.test(word)) {
            participants.add(log.client(word));
        }
    }
    return [...participants];
}

/* ---- Services ---- */

const HOLDING_COMMANDS = ["GETJOB", "WORKING"];
const PROCESS_CHANGES = ["started", "restarted", "ended"];

/* An event such as "worker got SIGKILL" involves the jobs that the service is working on. */
function parseServiceEvent(log, event, detail) {
    const [name, verb] = detail.split(" ");

    event.serviceText = detail;
    event.jobs = [...log.holders.keys()].filter((job) => log.holders.get(job) === name);
    if (PROCESS_CHANGES.includes(verb)) {
        for (const job of event.jobs) {
            log.holders.delete(job);
        }
    }
}

/* These steps are for a replay. It runs no service, so nothing else in its log shows that one has ended. */
function parseSupervisedStep(log, event, detail) {
    if (detail.endsWith(" ended") && !log.hasServiceEvents) {
        parseServiceEvent(log, event, detail);
    } else {
        event.kind = INTERNAL_KIND;
    }
}

function updateHolder(log, job, { verb, client }) {
    const [_node, name] = client.name.split("."); // a service's connections are "A.worker", "A.worker.7"

    if (HOLDING_COMMANDS.includes(verb)) {
        log.holders.set(job, name);
    } else {
        log.holders.delete(job);
    }
}

/* ---- Nodes and queues ---- */

const QUEUE_CHANGE = /^queue (?<name>.*) (?<change>made|dropped)$/;

/* Matches 'pause "q" out by CAUSE'. A truncated queue name is followed by "...". */
const PAUSE_CHANGE = /^pause (?<queue>"(?:[^"\\]|\\.)*"(?:\.{3})?) (?<state>\S+)/;

/* Keyed by the first word of the detail. The null prototype keeps words such as "toString" from matching. */
const NODE_PARSERS = {
    __proto__: null,
    down: parseNodeDown,
    up: (log, event) => parseRecovery(log, event, "down"),
    frozen: (log, { node, index }) => log.startOutage(node, "frozen", index),
    thawed: (log, event) => parseRecovery(log, event, "frozen"),
    refuses: (log, event) => startConnectionOutage(log, event, "refusing"),
    ignores: (log, event) => startConnectionOutage(log, event, "ignoring"),
    accepts: endConnectionOutage,
    queue: parseQueue,
    pause: parsePause,
    job: parseJob,
};

function parseNode(log, event, node, detail) {
    const parseDetail = NODE_PARSERS[firstWord(detail)];

    event.kind = "node";
    event.node = node;
    parseDetail?.(log, event, detail);
}

function parseRecovery(log, { node, index }, what) {
    log.assumeOutage(node, what);
    log.endOutage(node, what, index);
}

function endConnectionOutage(log, { node, index }) {
    log.endOutage(node, "refusing", index);
    log.endOutage(node, "ignoring", index);
}

/* `refuse` and `ignore` replace each other. */
function startConnectionOutage(log, event, what) {
    endConnectionOutage(log, event);
    log.startOutage(event.node, what, event.index);
}

/* A node that goes down loses its replicas and queues, so the event involves every job that it stored. */
function parseNodeDown(log, event) {
    const { node, index } = event;

    /* These outages end with the process, and no other line says so. */
    log.endOutage(node, "frozen", index);
    endConnectionOutage(log, event);
    log.startOutage(node, "down", index);

    event.jobs = [...node.replicas.keys()];
    for (const span of [...node.replicas.values(), ...node.queues.values()]) {
        span.end = index;
    }
    node.replicas.clear();
    node.queues.clear();
}

function parseQueue(log, event, detail) {
    const { node, index } = event;
    const { name, change } = matchGroups(QUEUE_CHANGE, detail);

    event.kind = "queue";
    event.queue = name ?? detail; // an incomplete line is shown as it is

    /* "made" also ends an existing queue, because a gap may hide the line that dropped it. */
    if (node.queues.has(name)) {
        node.queues.get(name).end = index;
        node.queues.delete(name);
    }
    if (change === "made") {
        const queue = { name, node, begin: index, end: Infinity };

        node.queues.set(name, queue);
        log.queues.push(queue);
    }
}

function parsePause(_log, event, detail) {
    const { queue, state } = matchGroups(PAUSE_CHANGE, detail);

    event.pausedQueue = queue;
    event.pauseState = state;
}

/* ---- Jobs ---- */

/* Matches 'job ID queued in "q" by CAUSE'. A truncated queue name is followed by "...". */
const JOB_CHANGE =
    /^job (?<id>\S+) (?<state>\S+)(?: in (?<queue>"(?:[^"\\]|\\.)*"(?:\.{3})?))?(?: by (?<cause>.*))?$/;
const CLIENT_TRIGGER = /^(?<client>[A-Z]+\.\S+) (?<command>.*)$/;
const MESSAGE_TRIGGER = /^(?<type>[A-Z]+) #(?<number>\d+)$/;
const ADDJOB_REQUIRED_WORDS = 4; // ADDJOB QUEUE BODY TIMEOUT

function parseJob(log, event, detail) {
    const { id, state, queue, cause = "" } = matchGroups(JOB_CHANGE, detail);

    if (id === undefined) {
        return;
    }
    const job = log.job(id);

    event.kind = "job";
    event.jobs = [job];
    event.state = state;
    /* After a gap, a replica that the log does not know may be old. Only a new one has its queue named. */
    event.isNew = log.hasGap ? queue !== undefined : !event.node.replicas.has(job);
    event.trigger = parseTrigger(log, cause);
    event.request = event.trigger.client?.request;

    job.queue ??= queue;
    if (event.trigger.client !== undefined) {
        job.handlers.set(event.serial, event.trigger.client.name);
        updateHolder(log, job, event.trigger);
    }
    if (event.trigger.verb === "ADDJOB" && event.request !== undefined) {
        job.retrySeconds ??= parseRetryOption(event.request);
    }
    linkTrigger(log, job, event);
    updateReplica(log, job, event);
}

/* Returns the RETRY that an accepted ADDJOB specified, if any. A log file has no other record of it. */
function parseRetryOption(request) {
    const words = [...request.text.matchAll(QUOTED_ARGUMENT)].map(([_quoted, word]) => word.toUpperCase());
    const options = words.slice(ADDJOB_REQUIRED_WORDS);
    const position = options.lastIndexOf("RETRY"); // the last one wins, and all values are numbers

    return position >= 0 ? options[position + 1] : undefined;
}

/* Returns {verb, client} for "A.worker GETJOB", {verb, message} for "SETACK #7", or {verb} for "TTL". */
function parseTrigger(log, text) {
    const { client, command } = matchGroups(CLIENT_TRIGGER, text);

    if (client !== undefined) {
        return { verb: command.toUpperCase(), client: log.client(client) };
    }
    const { type, number } = matchGroups(MESSAGE_TRIGGER, text);

    if (type !== undefined) {
        return { verb: type, message: log.messages.get(number) };
    }
    return { verb: text };
}

/* Adds the request or message that changed a job to the job's history. Its own line may not name the job:
 * ADDJOB is logged before the job has an ID, and YOURJOBS names only the last job in its batch. */
function linkTrigger(log, job, { request, trigger }) {
    const { verb, message } = trigger;

    if (request !== undefined) {
        log.linkEvent(job, request);
        log.linkEvent(job, request.fault);
    }
    if (message !== undefined) {
        for (const index of message.eventIndices) {
            log.linkEvent(job, log.events[index]);
        }
        if (verb === "YOURJOBS" && !message.jobs.includes(job)) {
            message.jobs.push(job);
        }
    }
}

function updateReplica(log, job, { node, state, index }) {
    let replica = node.replicas.get(job);

    if (state === "gone") {
        if (replica !== undefined) {
            replica.end = index;
            node.replicas.delete(job);
        }
        return;
    }
    if (replica === undefined) {
        replica = { job, node, begin: index, end: Infinity, states: [] };
        node.replicas.set(job, replica);
        log.replicas.push(replica);
    }
    replica.states.push({ state, begin: index });
}

/* ---- Messages, e.g. "A->B SETACK ID #7" and then "A=>B SETACK ID #7" or "A->B lost #7 by down" ---- */

const GOSSIP_TYPES = ["MEET", "FAIL"]; // the log omits PING and PONG
const MESSAGE_TYPE = /^[A-Z]/; // types are in upper case, unlike outcomes such as "lost"
const UNKNOWN_MESSAGE_TYPE = "A message";
const MESSAGE_NUMBER = /#(?<number>\d+)/;
const MESSAGE_SUFFIX = / #\d+.*/;
const MESSAGE_CAUSE = / by (?<cause>.*)$/;

function parseMessage(log, event, subject, detail) {
    const route = matchGroups(ROUTE_SUBJECT, subject);
    const from = log.node(route.from);
    const to = log.node(route.to);
    const message = findOrAddMessage(log, from, to, detail);
    const hasArrived = route.arrow === "=>";

    event.kind = GOSSIP_TYPES.includes(message.type) ? "gossip" : "message";
    event.node = hasArrived ? to : from;
    event.message = message;
    event.jobs = [...message.jobs];
    if (hasArrived) {
        event.outcome = "arrived";
    } else if (MESSAGE_TYPE.test(detail)) {
        event.outcome = "sent";
    } else {
        event.outcome = firstWord(detail);
        event.cause = matchGroups(MESSAGE_CAUSE, detail).cause ?? "";
    }

    message.eventIndices.push(event.index);
    if (event.outcome === "sent") {
        message.sent = event.index;
    } else if (hasArrived || event.outcome === "lost") {
        message.ends.push(event);
    } else {
        message.delays.push(event);
    }
}

/* Any line can introduce a message, because it may have been sent before the start of the log. */
function findOrAddMessage(log, from, to, detail) {
    const { number = "?" } = matchGroups(MESSAGE_NUMBER, detail);

    if (!log.messages.has(number)) {
        log.messages.set(number, {
            from,
            to,
            type: UNKNOWN_MESSAGE_TYPE,
            text: "",
            jobs: [],
            sent: NOT_IN_LOG, // index of the "sent" event
            ends: [], // "arrived" and "lost" events
            delays: [], // "held", "late" and "released" events
            eventIndices: [],
        });
    }
    const message = log.messages.get(number);

    /* Only the lines for sending and receiving a message describe it. */
    if (message.type === UNKNOWN_MESSAGE_TYPE && MESSAGE_TYPE.test(detail)) {
        message.type = firstWord(detail);
        message.text = detail.replace(MESSAGE_SUFFIX, "");
        message.jobs = log.jobsIn(message.text);
    }
    return message;
}

/* ---- Clients ---- */

function parseClient(log, event, client, detail) {
    event.kind = "client";
    event.node = client.node;
    event.client = client;
    event.word = firstWord(detail);
    client.begin = Math.min(client.begin, event.index);
    client.end = event.index;

    if (event.word === ">") {
        event.jobs = log.jobsIn(detail);
        client.request = event;
        client.isWaiting = true;
    } else if (event.word === "<") {
        recordReply(event, log.jobsIn(detail));
    } else if (event.word === "waits" || event.word === "refused") {
        event.jobs = log.jobsIn(detail); // the line quotes a request that the node has not read
    } else {
        recordConnectionChange(log, event);
    }
}

/* A reply also involves the jobs of its request. The reply to ACKJOB, for example, is only a count. */
function recordReply(event, jobs) {
    const { request } = event.client;
    const requestJobs = request?.jobs ?? [];

    event.jobs = unique([...jobs, ...requestJobs]);
    event.client.isWaiting = false;
    if (request !== undefined) {
        event.request = request;
        request.reply = event;
    }
}

/* Only routine changes get the kind "connection", because the page hides that kind by default. */
function recordConnectionChange(log, event) {
    const { client, word } = event;

    if (client.isWaiting) {
        event.request = client.request;
        event.jobs = [...client.request.jobs];
    }

    if (word === "connected") {
        event.kind = "connection";
    } else if (word === "closed") {
        event.isUnanswered = client.isWaiting;
        event.kind = event.isUnanswered ? "client" : "connection";
        client.isWaiting = false;
    } else if (word === "reset") {
        markDiscardableReplies(log, event);
        client.isWaiting = false;
    } else if (word === "fault" && client.isWaiting) {
        client.request.fault = event;
    }
}

/* A reset discards unsent replies. The log shows when a reply was written but not when it was sent, so any
 * reply on this connection from the same instant may be among them. */
function markDiscardableReplies(log, reset) {
    for (let i = reset.index - 1; i >= 0 && log.events[i].us === reset.us; i--) {
        const event = log.events[i];

        if (event.client !== reset.client) {
            continue;
        }
        if (event.word === "connected") {
            break;
        }
        event.mayBeDiscarded = event.word === "<";
    }
}
