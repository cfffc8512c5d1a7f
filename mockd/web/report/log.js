/* SPDX-License-Identifier: MIT */
/* The model of a cluster's event log, which log_parser.js builds and the page displays.
 *
 * Replicas, queues and incidents are spans: their `begin` and `end` fields hold event indices, and `end` is
 * Infinity while the object still exists. */

/**
 * One line of the log.
 * @typedef {object} LogEvent
 * @prop {number} index position in Log.events, or NOT_IN_LOG once the event is dropped
 * @prop {number} us timestamp
 * @prop {number} [nth] position among the events with this timestamp, unless a gap hides it
 * @prop {number} serial position in the whole run, counting events that were dropped or are missing
 * @prop {string} text the line without its timestamp
 * @prop {string} kind a key of EVENT_KINDS, INTERNAL_KIND or "other"
 * @prop {{id: string, name: string}[]} jobs the jobs involved
 * @prop {object} [node] the node on which the event happened
 *
 * Steps and queue events:
 * @prop {object} [ended] the fault that this step ended
 * @prop {string} [serviceText] what happened to a service, e.g. "worker got SIGKILL"
 * @prop {string} [queue] the quoted name of the queue that was created or deleted
 *
 * Node events that change a queue's pause state:
 * @prop {string} [pausedQueue] the quoted name of the queue
 * @prop {string} [pauseState] "in", "out", "all" or "none"
 *
 * Client and connection events:
 * @prop {{name: string}} [client]
 * @prop {string} [word] ">" for a request, "<" for a reply, or a word such as "closed"
 * @prop {LogEvent} [request] the request that was in progress; job events also have this field
 * @prop {LogEvent} [reply] the reply to this request
 * @prop {LogEvent} [fault] the fault that this request triggered
 * @prop {boolean} [isUnanswered] the client closed its connection while waiting for a reply
 * @prop {boolean} [mayBeDiscarded] a reset may have kept this reply from reaching the client
 *
 * Message and gossip events:
 * @prop {object} [message]
 * @prop {string} [outcome] "sent", "arrived", "lost", "held", "late" or "released"
 * @prop {string} [cause] why the message was lost, held or late, e.g. "fault 1"
 *
 * Job events:
 * @prop {string} [state] the job's new state on this node
 * @prop {object} [trigger] the command, message or timer that changed it (see parseTrigger)
 * @prop {boolean} [isNew] the node had no replica of the job before
 */

const NOT_IN_LOG = -1; // the index of an event that was dropped or is missing from a truncated log
const INTERNAL_KIND = "internal"; // of an event that is never shown, but counts in the citations of others
const JOB_ID = /D-[0-9a-f]{8}-[A-Za-z0-9+/]{24}-[0-9a-f]{4}/g;
const JOB_ID_EXCERPT = [11, 17]; // the range of an ID's first six random characters

/* In prose, the word before an ID would be repeated by the job's name, as in "job job 2". */
const WORD_BEFORE_JOB_ID = new RegExp(`\\bjob (?=${JOB_ID.source})`, "g");

/* Returns true if `logged`, which may be truncated as in "mai"..., can stand for the quoted name `queue`. */
function mayNameQueue(logged, queue) {
    return logged === queue || (isTruncatedWord(logged) && queue.startsWith(logged.slice(0, -'"...'.length)));
}

const isTruncatedWord = (word) => word.startsWith('"') && word.endsWith('"...');
const isServiceEvent = (event) => event.serviceText !== undefined;
const isActiveAt = (span, index) => span.begin <= index && index < span.end;
const last = (list) => list[list.length - 1];

class Log {
    constructor() {
        this.events = [];
        this.startUs = undefined; // timestamp of the first event, even after that event is dropped
        this.realServer = undefined; // "real Disque server v=..." if the nodes ran in lockstep
        this.nextSerial = 0;
        this.skipped = 0; // number of lines that could not be parsed
        this.marks = []; // {index, text, className, isGap, events} for each marker line drawn above an event
        this.diagnoses = []; // see parseWhyLine
        this.omittedCount = 0; // number of events that are missing or were dropped
        this.firstOmissionIndex = Infinity; // index of the event that follows the first of those
        this.nextNth = undefined; // the `nth` of the next event, if idle polls are omitted before it
        this.hasGap = false; // some events were never parsed, so the spans below are incomplete
        this.missingUntilUs = -Infinity; // events up to this timestamp may be missing or dropped
        this.hasServiceEvents = false; // a supervisor has reported on a service, which none does in a replay
        this.usesClusterNumbers = false; // jobs are numbered by the cluster, not in order of appearance

        this.nodes = [];
        this.nodesByName = new Map();
        this.clients = [];
        this.clientsByName = new Map();
        this.names = new ClientNames();
        this.digests = new Map(); // by job ID; see log_facts.js
        this.jobs = [];
        this.jobsById = new Map();
        this.jobCount = 0; // includes pruned jobs, so that their numbers are not reused
        this.holders = new Map(); // maps each job in progress to its client's name, such as "worker"
        this.messages = new Map(); // by message number

        this.replicas = []; // {job, node, begin, end, states: [{state, begin}]}
        this.queues = []; // {name, node, begin, end}
        this.incidents = []; // faults and outages: {what, text, participants, sides, begin, end}
        this.faults = new Map(); // the incident of each fault, by fault number
    }

    /* ---- Nodes, clients and jobs, which are created when the log first mentions them ---- */

    node(name) {
        if (!this.nodesByName.has(name)) {
            const node = {
                name,
                clients: [],
                replicas: new Map(), // the current replicas, by job
                queues: new Map(), // the current queues, by name
                outages: new Map(), // the latest outage of each type
            };

            this.nodesByName.set(name, node);
            this.nodes.push(node);
        }
        return this.nodesByName.get(name);
    }

    /* A client's name starts with the name of its node, as in "A.worker". */
    client(name) {
        if (!this.clientsByName.has(name)) {
            const client = {
                name,
                node: this.node(name.split(".")[0]),
                request: undefined, // the latest request
                isWaiting: false, // for the reply to that request
                begin: Infinity, // index of the client's first event
                end: NOT_IN_LOG, // index of its last event
            };

            this.clientsByName.set(name, client);
            this.clients.push(client);
            client.node.clients.push(client);
        }
        return this.clientsByName.get(name);
    }

    job(id) {
        if (!this.jobsById.has(id)) {
            /* An ID for which the cluster has no number is abbreviated instead. */
            const number = this.usesClusterNumbers ? id.slice(...JOB_ID_EXCERPT) : ++this.jobCount;
            const job = {
                id,
                number,
                name: `job ${number}`,
                queue: undefined, // the queue's name, in quotes
                retrySeconds: undefined, // if the cluster has reported it or the ADDJOB specified it
                handlers: new Map(), // the label of each client that changed it, by the event's serial number
                eventIndices: [], // not sorted, because linkEvent adds earlier events
            };

            this.jobsById.set(id, job);
            this.jobs.push(job);
        }
        return this.jobsById.get(id);
    }

    /**
     * Returns the job, after giving it the number and queue that the cluster reports, if any.
     * @param {{id: string, number?: number, queue?: string}} facts
     */
    identifyJob({ id, number, queue }) {
        const job = this.job(id);

        job.queue = queue ?? job.queue; // the log may have truncated the name
        if (this.usesClusterNumbers && number !== undefined) {
            job.number = number;
            job.name = `job ${number}`;
        }
        return job;
    }

    /* Returns the distinct jobs whose IDs appear in `text`. */
    jobsIn(text) {
        return unique(text.match(JOB_ID) ?? []).map((id) => this.job(id));
    }

    /* Replaces each job ID in `text` with the job's short name, such as "job 1". */
    shorten(text) {
        return text.replace(JOB_ID, (id) => this.jobsById.get(id)?.name ?? id);
    }

    /* Adds an earlier event to a job's history, unless the event is missing from the log. */
    linkEvent(job, event) {
        if (event !== undefined && event.index !== NOT_IN_LOG && !event.jobs.includes(job)) {
            event.jobs.push(job);
            job.eventIndices.push(event.index);
        }
    }

    /* Returns all events that involve the job, in chronological order. */
    history(job) {
        return unique(job.eventIndices)
            .sort((a, b) => a - b)
            .map((index) => this.events[index]);
    }

    /* Records that `count` events are missing before the next one. */
    skipEvents(count) {
        this.firstOmissionIndex = Math.min(this.firstOmissionIndex, this.events.length);
        this.omittedCount += count;
        this.nextSerial += count;
    }

    /* ---- Incidents ---- */

    /* `what` is the type of the outage: "down", "frozen", "refusing" or "ignoring". */
    startOutage(node, what, index) {
        const text = `${node.name} is ${what}`;
        const outage = { what, text, participants: [node], begin: index, end: Infinity };

        node.outages.set(what, outage);
        this.incidents.push(outage);
    }

    /* Returns the index of the first event after the gap. */
    indexAfterGap() {
        return this.marks.findLast((mark) => mark.isGap)?.index ?? 0;
    }

    /* Records an outage that began in the gap, unless the log already has one of this type. */
    assumeOutage(node, what) {
        if (this.hasGap && !node.outages.has(what)) {
            this.startOutage(node, what, this.indexAfterGap());
        }
    }

    endOutage(node, what, index) {
        if (this.hasOngoingOutage(node, what)) {
            node.outages.get(what).end = index;
        }
    }

    hasOngoingOutage(node, what) {
        return node.outages.get(what)?.end === Infinity;
    }

    /* Returns the incidents that affect a node or client at the given event index. */
    incidentsAt(participant, index) {
        return this.incidents.filter(
            (each) => each.participants.includes(participant) && isActiveAt(each, index),
        );
    }

    /* ---- Trimming a live log ---- */

    /* Drops the oldest `count` events and everything that only they refer to. The other events are renumbered
     * from 0, so every field that holds an event index must be rebased here. Keeps `followedJob`, if any. */
    dropOldest(count, followedJob) {
        for (const event of this.events) {
            event.index = rebaseIndex(event.index, count);
        }
        this.missingUntilUs = Math.max(this.missingUntilUs, this.events[count - 1].us);
        this.events.splice(0, count);
        this.omittedCount += count;
        this.firstOmissionIndex = 0;
        this.marks = this.marks
            .filter((mark) => mark.index >= count)
            .map((mark) => ({ ...mark, index: mark.index - count }));

        this.queues = rebaseSpans(this.queues, count);
        this.incidents = rebaseSpans(this.incidents, count);
        this.replicas = rebaseSpans(this.replicas, count);
        for (const replica of this.replicas) {
            replica.states = rebaseStates(replica.states, count);
        }

        this.names.prune(this.events[0]?.serial ?? this.nextSerial);
        this.pruneClients(count);
        this.pruneMessages(count);
        this.pruneJobs(count, followedJob);
    }

    /* Removes clients that have no remaining events, unless they are waiting for a reply. */
    pruneClients(count) {
        const isNeeded = (client) => client.end >= count || client.isWaiting;

        this.clients = this.clients.filter(isNeeded);
        for (const node of this.nodes) {
            node.clients = node.clients.filter(isNeeded);
        }
        for (const [name, client] of this.clientsByName) {
            if (!isNeeded(client)) {
                this.clientsByName.delete(name);
            }
        }

        for (const client of this.clients) {
            client.begin = rebaseBound(client.begin, count);
            client.end = rebaseBound(client.end, count);
        }
    }

    pruneMessages(count) {
        for (const [number, message] of this.messages) {
            message.sent = rebaseIndex(message.sent, count);
            message.eventIndices = rebaseIndices(message.eventIndices, count);
            if (message.eventIndices.length === 0) {
                this.messages.delete(number);
            }
        }
    }

    /* Removes jobs that have no remaining events, unless a replica, a diagnosis or the chart refers to them. */
    pruneJobs(count, followedJob) {
        const referenced = new Set([...this.replicas, ...this.diagnoses].map(({ job }) => job));

        referenced.add(followedJob);
        for (const job of this.jobs) {
            job.eventIndices = rebaseIndices(job.eventIndices, count);
            if (job.eventIndices.length === 0 && !referenced.has(job)) {
                this.jobsById.delete(job.id);
                this.holders.delete(job);
            }
        }
        this.jobs = [...this.jobsById.values()];
    }
}

/* ---- Adjusting event indices after the oldest `count` events are dropped ---- */

function rebaseIndex(index, count) {
    return index >= count ? index - count : NOT_IN_LOG;
}

function rebaseIndices(indices, count) {
    return indices.filter((index) => index >= count).map((index) => index - count);
}

/* If a span began at a dropped event, it now begins at the start of the log. */
function rebaseBound(index, count) {
    return Math.max(0, index - count);
}

/* Returns the spans that outlive the dropped events. They change in place, because nodes refer to them. */
function rebaseSpans(spans, count) {
    const kept = spans.filter((span) => span.end > count);

    for (const span of kept) {
        span.begin = rebaseBound(span.begin, count);
        span.end -= count;
    }
    return kept;
}

/* Returns the states of a replica that outlive the dropped events. Each lasts until the next one begins. */
function rebaseStates(states, count) {
    return states
        .filter((_state, i) => i === states.length - 1 || states[i + 1].begin > count)
        .map(({ state, begin }) => ({ state, begin: rebaseBound(begin, count) }));
}
