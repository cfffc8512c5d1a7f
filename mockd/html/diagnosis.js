/* SPDX-License-Identifier: MIT */
/* Selects the events to show for a diagnosis: the events that it cites and their causes. The diagram collapses all other events. */

/* Looks up an event reference from a `why events` line. "1700000005.001000+2" is the third event with that timestamp. */
function findEvent(log, ref) {
    const [seconds, micros, nth = 0] = ref.split(/[.+]/);
    const us = Number(seconds) * 1e6 + Number(micros);

    return log.events.find((event) => event.us === us && event.nth === Number(nth));
}

/* Returns true if the event indicates a fault or an error. */
const isAnomaly = (event) =>
    ["lost", "held", "late"].includes(event.outcome) ||
    ["fault", "waits", "refused", "failed:"].includes(event.word) ||
    isError(event) ||
    (event.kind === "node" && /^\S+ (down|frozen|skew)\b/.test(event.text));

/* Returns true if a job state change is redundant because the reply to the triggering command contains the job's ID. */
const isCoveredByReply = ({ kind, jobs, request }) =>
    kind === "job" && request?.reply?.text.includes(jobs[0].id) === true;

/* Returns the direct causes of an event. A message or a timer-driven state change is traced back to the creation of the
 * node's replica. A client command on a newly imported job is also traced back to the import. */
function causesOf(log, { index, kind, jobs, node, message, request, reply, fault, cause }) {
    const replicaEventOn = (holder) =>
        log.events[
            log.replicas.findLast(
                (replica) => replica.node === holder && jobs.includes(replica.job) && replica.begin < index,
            )?.begin
        ];

    if (message !== undefined) {
        return [log.events[message.sent], replicaEventOn(message.from)];
    }
    if (kind !== "job") {
        return [request, fault, jobs.some((job) => reply?.text.includes(job.id)) ? reply : undefined];
    }
    if (cause.message !== undefined) {
        return [log.events[cause.message.sent]];
    }
    const before = log.events.findLast(
        (each) => each.index < index && each.kind === "job" && each.node === node && each.jobs[0] === jobs[0],
    );

    return request === undefined
        ? [replicaEventOn(node)]
        : [request, before?.cause.verb === "YOURJOBS" ? before : undefined];
}

/* Returns the events and jobs behind a diagnosis. `decisive` is the first cited anomaly, or else the last cited event. */
function traceDiagnosis(log, diagnosis) {
    const cited = diagnosis.eventRefs
        .map((ref) => findEvent(log, ref))
        .filter((event) => event !== undefined);
    const events = new Set();
    const next = [...cited];

    while (next.length > 0) {
        const event = next.pop();

        if (!event || events.has(event)) {
            continue;
        }
        events.add(event);
        next.push(...causesOf(log, event));
    }
    const decisive = cited.find(isAnomaly) ?? last(cited);

    for (const event of events) {
        if (event !== decisive && isCoveredByReply(event)) {
            events.delete(event);
        }
    }
    return {
        diagnosis,
        events,
        decisive,
        jobs: new Set(diagnosis.job ? [diagnosis.job] : cited.flatMap((event) => event.jobs)),
    };
}
