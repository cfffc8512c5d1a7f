/* SPDX-License-Identifier: MIT */
/* Parses a cluster's event log (see mockd/mockd.h for the grammar) into the model that the page displays: nodes,
 * clients, messages, job replicas and their states, and incidents such as faults and outages.
 *
 * Replicas, queues and incidents have `begin` and `end` fields that hold event indices. `end` is Infinity while the
 * object still exists. */

const GOSSIP = ["PING", "PONG", "MEET", "FAIL"];
const JOB_ID = /D-[0-9a-f]{8}-[A-Za-z0-9+/]{24}-[0-9a-f]{4}/g;

const isActiveAt = (span, index) => span.begin <= index && index < span.end;
const last = (list) => list[list.length - 1];

/* Returns mockd's name for the node with this zero-based index: "A" to "Z", then "AA" and so on. */
function nodeName(index) {
    let name = "";

    for (let rest = index + 1; rest > 0; rest = Math.floor((rest - 1) / 26)) {
        name = String.fromCharCode(65 + ((rest - 1) % 26)) + name;
    }
    return name;
}

class Log {
    constructor() {
        this.startUs = null; // timestamp of the first event, retained even after that event is dropped
        this.events = []; // {index, us, text, kind, node, client, message, jobs, …}
        this.nodes = []; // {name, clients}
        this.clients = []; // {name, node, request, isWaiting (for a reply), begin, end}; begin and end index the client's first and last events
        this.jobs = []; // {id, number, name, queue, retry, eventIndices}, numbered from 1 in order of appearance
        this.replicas = []; // {job, node, begin, end, states: [{state, begin}]}
        this.queues = []; // {name, node, begin, end}
        this.incidents = []; // faults and node outages: {what, text, participants, sides (of a partition), begin, end}
        this.messages = new Map(); // maps a message number to {from, to, type, text, sent, ends, delays}
        this.diagnoses = []; // {kind, job, queue, text, eventRefs, topic}; kind is "duplicate", "lost", "leftover" or "note"; a note has no job
        this.jobCount = 0; // total number of jobs seen, including pruned jobs
        this.skipped = 0; // number of lines that could not be parsed
        this.marks = []; // {index, text, className} for each marker line drawn above an event
        this.nodesByName = new Map();
        this.clientsByName = new Map();
        this.jobsById = new Map();
        this.faults = new Map();
        this.partialLine = "";
    }

    /* Parses a chunk of log text, buffering an incomplete last line until the next call. */
    append(text) {
        const lines = (this.partialLine + text).split("\n");

        this.partialLine = lines.pop();
        for (const line of lines) {
            this.parseLine(line);
        }
    }

    /* Parses any buffered partial line at the end of the input. Returns the log. */
    finish() {
        if (this.partialLine !== "") {
            this.parseLine(this.partialLine);
        }
        this.partialLine = "";
        return this;
    }

    parseLine(line) {
        const found = /^(\d+)\.(\d{6}) ((\S+) ?(.*))$/.exec(line);

        if (found === null) {
            if (/^# \d+ /.test(line)) {
                // gap marker giving the number of omitted events
                this.marks.push({
                    index: this.events.length,
                    text: line.slice(2),
                    className: "failed",
                    isGap: true,
                });
            }
            this.skipped += line === "" || line.startsWith("#") ? 0 : 1;
            return;
        }
        const [, seconds, micros, text, subject, what] = found;

        if (subject === "why") {
            this.parseDiagnosis(what);
            return;
        }
        const us = Number(seconds) * 1e6 + Number(micros);
        const before = last(this.events);
        const mark = last(this.marks);
        const isAfterGap = mark?.isGap && mark.index === this.events.length;
        const nth = isAfterGap ? NaN : before?.us === us ? before.nth + 1 : 0; // position among events with this timestamp, or NaN after a gap
        const event = { index: this.events.length, us, nth, text, kind: "other", jobs: [] };

        this.startUs ??= event.us;
        this.events.push(event);
        this.parseSubject(event, subject, what);
        for (const job of event.jobs) {
            job.eventIndices.push(event.index);
        }
    }

    /* Parses a `why` line, which contains either a diagnosis or the list of events that the previous diagnosis cites. */
    parseDiagnosis(line) {
        const cited = /^events (.*?)(?: advice=(\S+))?$/.exec(line);
        const found = /^(\S+) (\S+)(?: in queue ("(?:[^"\\]|\\.)*"))?: (.*)$/.exec(line);

        if (cited !== null) {
            Object.assign(last(this.diagnoses) ?? {}, { eventRefs: cited[1].split(" "), topic: cited[2] }); // the diagnosis may be missing from a truncated log
        } else if (found !== null) {
            const [, kind, subject, queue, text] = found;

            this.diagnoses.push({
                kind,
                eventRefs: [],
                ...(kind === "note"
                    ? { text: `${subject}: ${text}` }
                    : { job: this.job(subject), queue, text }),
            });
        }
    }

    parseSubject(event, subject, what) {
        const link = /^(\S+)(->|=>)(\S+)$/.exec(subject); // remote nodes are named HOST:PORT

        if (subject in SUBJECTS) {
            SUBJECTS[subject](this, event, what);
        } else if (link !== null) {
            parseMessage(this, event, this.node(link[1]), link[2], this.node(link[3]), what);
        } else if (/^[A-Z]+$/.test(subject)) {
            parseNode(this, event, this.node(subject), what);
        } else if (/^[A-Z]+\./.test(subject)) {
            parseClient(this, event, this.client(subject), what);
        }
    }

    node(name) {
        if (!this.nodesByName.has(name)) {
            const node = { name, clients: [], replicas: new Map(), queues: new Map(), incidents: new Map() };

            this.nodesByName.set(name, node);
            this.nodes.push(node);
        }
        return this.nodesByName.get(name);
    }

    client(name) {
        if (!this.clientsByName.has(name)) {
            const client = {
                name,
                node: this.node(name.slice(0, name.indexOf("."))),
                request: null,
                isWaiting: false,
                begin: Infinity,
                end: -1,
            };

            this.clientsByName.set(name, client);
            this.clients.push(client);
            client.node.clients.push(client);
        }
        return this.clientsByName.get(name);
    }

    job(id) {
        if (!this.jobsById.has(id)) {
            const number = ++this.jobCount;
            const job = { id, number, name: `job ${number}`, queue: null, retry: null, eventIndices: [] };

            this.jobsById.set(id, job);
            this.jobs.push(job);
        }
        return this.jobsById.get(id);
    }

    jobsIn(text) {
        return [...new Set(text.match(JOB_ID) ?? [])].map((id) => this.job(id));
    }

    /* Replaces each job ID in `text` with the job's short name, such as "job 1". */
    shorten(text) {
        return text.replace(JOB_ID, (id) => this.jobsById.get(id)?.name ?? id);
    }

    /* Links an earlier event to a job. An ADDJOB request, for example, is logged before its job has an ID. */
    linkEvent(job, event) {
        if (event !== null && event.index >= 0 && !event.jobs.includes(job)) {
            event.jobs.push(job);
            job.eventIndices.push(event.index);
        }
    }

    /* Returns all events that involve the job, in chronological order. */
    history(job) {
        return [...new Set(job.eventIndices)].sort((a, b) => a - b).map((index) => this.events[index]);
    }

    /* Drops the oldest `count` events. Replicas, queues and incidents that outlive those events are kept. */
    dropOldest(count) {
        const hasEnded = (span) => span.end <= count;
        const move = (span) => {
            span.begin = Math.max(0, span.begin - count);
            span.end -= count;
        };

        for (const event of this.events.splice(0, count)) {
            event.index = -1;
        }
        this.events.forEach((event, index) => (event.index = index));
        for (const list of ["replicas", "queues", "incidents"]) {
            this[list] = this[list].filter((span) => !hasEnded(span));
            this[list].forEach(move);
        }
        this.marks = this.marks
            .map((mark) => ({ ...mark, index: mark.index - count }))
            .filter((mark) => mark.index >= 0);
        this.pruneStates(count);
        this.pruneClients(count);
        this.pruneMessages(count);
        this.pruneJobs(count);
    }

    pruneStates(count) {
        for (const replica of this.replicas) {
            replica.states = replica.states.filter(
                (state, i) => (replica.states[i + 1]?.begin ?? Infinity) > count,
            );
            for (const state of replica.states) {
                state.begin = Math.max(0, state.begin - count);
            }
        }
    }

    /* Removes clients that have no remaining events, unless they are waiting for a reply. */
    pruneClients(count) {
        const isExpired = (client) => client.end < count && !client.isWaiting;

        for (const client of this.clients.filter(isExpired)) {
            client.node.clients.splice(client.node.clients.indexOf(client), 1);
            if (this.clientsByName.get(client.name) === client) {
                this.clientsByName.delete(client.name);
            }
        }
        this.clients = this.clients.filter((client) => !isExpired(client));
        for (const client of this.clients) {
            client.begin = Math.max(0, client.begin - count);
            client.end = Math.max(0, client.end - count);
        }
    }

    pruneMessages(count) {
        for (const [number, message] of this.messages) {
            message.eventIndices = message.eventIndices
                .filter((index) => index >= count)
                .map((index) => index - count);
            message.sent = Math.max(-1, message.sent - count);
            if (message.eventIndices.length === 0) {
                this.messages.delete(number);
            }
        }
    }

    pruneJobs(count) {
        const isNeeded = new Set([...this.replicas, ...this.diagnoses].map(({ job }) => job));

        for (const job of this.jobs) {
            job.eventIndices = job.eventIndices
                .filter((index) => index >= count)
                .map((index) => index - count);
            if (job.eventIndices.length === 0 && !isNeeded.has(job)) {
                this.jobsById.delete(job.id);
            }
        }
        this.jobs = [...this.jobsById.values()];
    }

    /* Returns the incidents that affect a node or client at the given event index. */
    incidentsAt(participant, index) {
        return this.incidents.filter(
            (each) => each.participants.includes(participant) && isActiveAt(each, index),
        );
    }
}

/* ---- Event parsers ---- */

const SUBJECTS = {
    __proto__: null,
    cluster(log, event, what) {
        event.kind = "step";
        for (let i = 0; i < Number(what); i++) {
            log.node(nodeName(i));
        }
    },
    step(log, event) {
        event.kind = "step";
    },
    chaos(log, event) {
        event.kind = "step";
    },
    failed(log, event) {
        event.kind = "step";
    },
    fault(log, event, what) {
        const [, number, , text] = /^(\d+) (begins|ends) ?(.*)$/.exec(what) ?? [null, what, "", ""];

        event.kind = "step";
        if (text === "") {
            event.ended = log.faults.get(number);
            if (event.ended !== undefined) {
                event.ended.end = event.index;
            }
            return;
        }
        const isClient = /^(produce|consume|chaos)\b/.test(text);
        const incident = {
            what: "fault",
            text,
            participants: isClient ? [] : parseParticipants(log, text),
            begin: event.index,
            end: Infinity,
        };
        const firstIndex = (side) => log.nodes.findIndex((node) => side.includes(node));

        if (text.startsWith("partition ")) {
            // sort the sides so that "A | B" and "B | A" get the same colors
            incident.sides = text
                .split("|")
                .map((side) => parseParticipants(log, side))
                .sort((a, b) => firstIndex(a) - firstIndex(b));
        }
        log.faults.set(number, incident);
        log.incidents.push(incident);
    },
};

/* Returns the nodes and clients that a fault affects, based on the text of its step. */
function parseParticipants(log, text) {
    const words = text
        .split(" : ")[0]
        .replace(/^\S+ (\S+ = )?/, "")
        .split(" ");
    const participants = new Set();

    for (const word of words) {
        if (word === "on") {
            break;
        }
        for (const name of word.split(/<->|->/)) {
            if (name === "any" || name === "*") {
                return [...log.nodes];
            }
            if (log.nodesByName.has(name)) {
                participants.add(log.nodesByName.get(name));
            } else if (/^[A-Z]+\.[^=]+$/.test(name)) {
                participants.add(log.client(name));
            }
        }
    }
    return [...participants];
}

function startIncident(log, event, node, what) {
    const incident = {
        what,
        text: `${node.name} is ${what}`,
        participants: [node],
        begin: event.index,
        end: Infinity,
    };

    node.incidents.set(what, incident);
    log.incidents.push(incident);
}

function endIncident(event, node, what) {
    const incident = node.incidents.get(what);

    if (incident !== undefined && incident.end === Infinity) {
        incident.end = event.index;
    }
}

/* Ends all replicas and queues on a node that went down, and adds the event to the history of each affected job. */
function clearNodeState(event, node) {
    event.jobs.push(...node.replicas.keys());
    for (const span of [...node.replicas.values(), ...node.queues.values()]) {
        span.end = event.index;
    }
    node.replicas.clear();
    node.queues.clear();
}

const NODE_EVENTS = {
    __proto__: null,
    down(log, event, node) {
        startIncident(log, event, node, "down");
        clearNodeState(event, node);
    },
    up: (log, event, node) => endIncident(event, node, "down"),
    frozen: (log, event, node) => startIncident(log, event, node, "frozen"),
    thawed: (log, event, node) => endIncident(event, node, "frozen"),
    refuses: (log, event, node) => startIncident(log, event, node, "refusing"),
    accepts: (log, event, node) => endIncident(event, node, "refusing"),
    queue: parseQueue,
    job: parseJob,
};

function parseNode(log, event, node, what) {
    event.kind = "node";
    event.node = node;
    NODE_EVENTS[what.split(" ", 1)[0]]?.(log, event, node, what);
}

function parseQueue(log, event, node, what) {
    const [, name, change] = /^queue (.*) (made|dropped)$/.exec(what) ?? [null, what, ""];

    event.kind = "queue";
    event.queue = name;
    if (node.queues.has(name)) {
        node.queues.get(name).end = event.index;
    }
    node.queues.delete(name);
    if (change === "made") {
        const queue = { name, node, begin: event.index, end: Infinity };

        node.queues.set(name, queue);
        log.queues.push(queue);
    }
}

function parseJob(log, event, node, what) {
    const found = /^job (\S+) (\S+)(?: in ("(?:[^"\\]|\\.)*"(?:\.\.\.)?))?(?: by (.*))?$/.exec(what);

    if (found === null) {
        return;
    }
    const [, id, state, queue, cause] = found;
    const job = log.job(id);

    event.kind = "job";
    event.state = state;
    event.cause = parseCause(log, cause ?? "");
    event.request = event.cause.client?.request;
    event.jobs.push(job);
    job.queue ??= queue ?? null;
    log.linkEvent(job, event.request ?? null);
    log.linkEvent(job, event.request?.fault ?? null);
    for (const index of event.cause.message?.eventIndices ?? []) {
        log.linkEvent(job, log.events[index]);
    }
    if (event.cause.verb === "YOURJOBS" && event.cause.message?.jobs.includes(job) === false) {
        event.cause.message.jobs.push(job); // a YOURJOBS log line contains only the last job in the batch
    }
    job.retry ??= parseRetry(event.cause);
    event.isNew = !node.replicas.has(job);
    updateReplica(log, event, node, job, state);
}

function updateReplica(log, event, node, job, state) {
    let replica = node.replicas.get(job);

    if (state === "gone") {
        if (replica !== undefined) {
            replica.end = event.index;
        }
        node.replicas.delete(job);
        return;
    }
    if (replica === undefined) {
        replica = { job, node, begin: event.index, end: Infinity, states: [] };
        node.replicas.set(job, replica);
        log.replicas.push(replica);
    }
    replica.states.push({ state, begin: event.index });
}

/* Parses the cause of a state change into {verb, client} ("A.worker GETJOB"), {verb, message} ("SETACK #7") or {verb}. */
function parseCause(log, text) {
    const [, subject, verb] = /^([A-Z]+\.\S+) (.*)$/.exec(text) ?? [];
    const [, type, number] = /^([A-Z]+) #(\d+)$/.exec(text) ?? [];

    if (subject !== undefined) {
        return { verb: verb.toUpperCase(), client: log.client(subject) };
    }
    return type !== undefined ? { verb: type, message: log.messages.get(number) } : { verb: text };
}

/* Returns the RETRY argument of the ADDJOB request in seconds, or null if the producer did not specify one. */
function parseRetry(cause) {
    if (cause.verb !== "ADDJOB") {
        return null;
    }
    return / "RETRY" "(\d+)"/i.exec(cause.client?.request?.text ?? "")?.[1] ?? null;
}

function parseMessage(log, event, from, arrow, to, what) {
    const number = /#(\d+)/.exec(what)?.[1] ?? "?";
    const [word] = what.split(" ", 1);
    let message = log.messages.get(number);

    if (message === undefined) {
        // the message is new or was sent before the start of the log
        message = {
            number,
            from,
            to,
            type: word,
            text: what.replace(/ #\d+.*/, ""),
            sent: -1,
            ends: [],
            delays: [],
            eventIndices: [],
        };
        message.jobs = log.jobsIn(message.text);
        log.messages.set(number, message);
    }
    event.kind = GOSSIP.includes(message.type) ? "gossip" : "message";
    event.message = message;
    event.jobs = [...message.jobs];
    message.eventIndices.push(event.index);
    if (arrow === "=>") {
        event.outcome = "arrived";
    } else if (/^[A-Z]/.test(word)) {
        event.outcome = "sent";
        message.sent = event.index;
    } else {
        event.outcome = word;
        event.cause = / by (.*)$/.exec(what)?.[1] ?? "";
    }
    event.node = arrow === "=>" ? to : from;
    if (event.outcome === "arrived" || event.outcome === "lost") {
        message.ends.push(event);
    } else if (event.outcome !== "sent") {
        message.delays.push(event);
    }
}

/* A reset discards unsent replies. The log shows only when a reply was written, so any from the same instant may be among them. */
function markDiscardableReplies(log, reset) {
    for (let i = reset.index - 1; log.events[i]?.us === reset.us; i--) {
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

function parseClient(log, event, client, what) {
    const [word] = what.split(" ", 1);

    event.kind = "client";
    event.client = client;
    client.begin = Math.min(client.begin, event.index);
    client.end = event.index;
    event.node = client.node;
    event.word = word;
    if (word === ">") {
        client.request = event;
        client.isWaiting = true;
        event.jobs = log.jobsIn(what);
    } else if (word === "<") {
        event.request = client.request;
        if (event.request !== null) {
            event.request.reply = event;
        }
        client.isWaiting = false;
        event.jobs = [...new Set([...log.jobsIn(what), ...(client.request?.jobs ?? [])])];
    } else if (word === "is") {
        rename(log, client, what.slice(3));
    } else {
        event.request = client.isWaiting ? client.request : null;
        event.jobs = [...(event.request?.jobs ?? [])];
        if (word === "fault" && event.request !== null) {
            event.request.fault = event;
        }
        event.isUnanswered = word === "closed" && client.isWaiting;
        event.kind =
            word === "connected" || (word === "closed" && !client.isWaiting) ? "connection" : "client";
        client.isWaiting &&= word !== "closed" && word !== "reset";
    }
    if (word === "reset") {
        markDiscardableReplies(log, event);
    }
}

/* Renames a client. If the name is already in use, later events with that name refer to this client. */
function rename(log, client, name) {
    log.clientsByName.delete(client.name);
    client.name = name;
    log.clientsByName.set(name, client);
}

/* ---- Files ---- */

/* Splits a log file into runs at the "# PATH" header that `scn run --log` writes before each run. */
function splitLog(text) {
    const parts = text.split(/^# (.*)$/m);
    const runs = [];

    if (parts[0].trim() !== "") {
        runs.push({ path: "", log: parts[0] });
    }
    for (let i = 1; i < parts.length; i += 2) {
        runs.push({ path: parts[i], log: parts[i + 1].slice(1) });
    }
    return runs;
}
