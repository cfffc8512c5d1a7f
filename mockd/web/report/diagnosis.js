/* SPDX-License-Identifier: MIT */
/* Selects the events to show for a diagnosis: the events that it cites, their causes, and what happened to a
 * service while it held the job. The diagram collapses all other events. */

const NODE_ANOMALY = /^\S+ (down|frozen|skew)\b/;

const isDuplicateOrLost = ({ kind }) => kind === "duplicate" || kind === "lost";

/* A note about a blocked client has neither a job nor citations, so the diagram cannot focus on it. */
const hasEvents = ({ job, eventRefs }) => job !== undefined || eventRefs.length > 0;

/* Returns the trace of a diagnosis: the sets of events and jobs behind it, and the decisive event, which is
 * undefined if none of the cited events is in the log. */
function traceDiagnosis(log, diagnosis) {
    const cited = diagnosis.eventRefs.map((ref) => findEvent(log, ref)).filter(Boolean);
    const decisive = cited.find(isAnomaly) ?? last(cited);
    const events = withCauses(log, cited).filter((event) => event === decisive || !isCoveredByReply(event));
    const jobs = diagnosis.job ? [diagnosis.job] : cited.flatMap((event) => event.jobs);
    const serviceEvents = diagnosis.job ? log.history(diagnosis.job).filter(isServiceEvent) : [];

    return { diagnosis, decisive, events: new Set([...events, ...serviceEvents]), jobs: new Set(jobs) };
}

/* Looks up a cited event. "1700000005.001000+2" is the third event with that timestamp. */
function findEvent(log, ref) {
    const [_time, nth = 0] = ref.split("+");
    const us = parseRefTime(ref);

    return log.events.find((event) => event.us === us && event.nth === Number(nth));
}

function parseRefTime(ref) {
    const [seconds, micros] = ref.split(/[.+]/);

    return parseTimestamp(seconds, micros);
}

/* Returns true if the log has lost events that are behind the diagnosis. */
function lacksEvents(log, { job, eventRefs }) {
    const isTruncated = log.missingUntilUs > -Infinity;

    /* If mockd has discarded a job's first events too, it cites none. */
    if (eventRefs.length === 0) {
        return isTruncated && job !== undefined && !log.history(job).some(isAddjobEvent);
    }

    return eventRefs.some((ref) => isLostEvent(log, ref));
}

/* An event after the missing ones is not lost, although a live log may not have received it yet. */
function isLostEvent(log, ref) {
    const us = parseRefTime(ref);

    return us === log.missingUntilUs ? findEvent(log, ref) === undefined : us < log.missingUntilUs;
}

const isAddjobEvent = (event) => event.trigger?.verb === "ADDJOB";

/* Returns true if the event indicates a fault or an error. */
function isAnomaly(event) {
    if (event.message !== undefined) {
        return ["lost", "held", "late"].includes(event.outcome);
    }
    if (event.client !== undefined) {
        return ["fault", "waits", "refused", "failed:"].includes(event.word) || isError(event);
    }
    return event.kind === "node" && NODE_ANOMALY.test(event.text);
}

/* A job's state change is redundant if the reply to the triggering command contains the job's ID. */
function isCoveredByReply(event) {
    return event.kind === "job" && namesAnyJob(event.request?.reply, event.jobs);
}

function namesAnyJob(reply, jobs) {
    return reply !== undefined && jobs.some((job) => reply.text.includes(job.id));
}

/* Returns the events together with their direct and indirect causes. */
function withCauses(log, events) {
    const found = new Set();
    const pending = [...events];

    while (pending.length > 0) {
        const event = pending.pop();

        if (!found.has(event)) {
            found.add(event);
            pending.push(...causesOf(log, event));
        }
    }
    return [...found];
}

/* Returns the direct causes of an event, omitting any that do not exist or are missing from the log. */
function causesOf(log, event) {
    const { message, trigger } = event;
    const causes = [event.request, event.fault];

    if (message !== undefined) {
        causes.push(log.events[message.sent], findReplicaCreation(log, message.from, event));
    } else if (trigger?.message !== undefined) {
        causes.push(log.events[trigger.message.sent]);
    } else if (trigger?.client !== undefined) {
        causes.push(findPrecedingImport(log, event));
    } else if (trigger !== undefined) {
        /* A timer changed the job's state, which was possible because the node had a replica. */
        causes.push(findReplicaCreation(log, event.node, event));
    } else if (namesAnyJob(event.reply, event.jobs)) {
        /* The reply stands in for the state changes that isCoveredByReply hides. */
        causes.push(event.reply);
    }
    return causes.filter(Boolean);
}

/* Returns the last event before `event` that gave the node a replica of one of its jobs. */
function findReplicaCreation(log, node, event) {
    const replica = log.replicas.findLast(
        (each) => each.node === node && event.jobs.includes(each.job) && each.begin < event.index,
    );

    return replica === undefined ? undefined : log.events[replica.begin];
}

/* Returns the job's previous state change on the same node, provided that it was an import. */
function findPrecedingImport(log, event) {
    const [job] = event.jobs;
    const changes = log.history(job).filter((each) => each.kind === "job" && each.node === event.node);
    const previous = changes.findLast((each) => each.index < event.index);

    return previous?.trigger.verb === "YOURJOBS" ? previous : undefined;
}
