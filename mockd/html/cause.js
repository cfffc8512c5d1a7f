/* SPDX-License-Identifier: MIT */
/* What the diagram shows of a cause: the events that its sentence speaks of, and what led to each. The others are folded. */

/* The event as a line `why events` names it: "1700000005.001000+2" is the third of that time. */
function findEvent(log, ref) {
    const [seconds, micros, nth = 0] = ref.split(/[.+]/), us = Number(seconds) * 1e6 + Number(micros);

    return log.events.find((event) => event.us === us && event.nth === Number(nth));
}

/* True if the event is, or shows, that something went another way than it should. */
const isAnomaly = (event) => ['lost', 'held', 'late'].includes(event.outcome) || ['fault', 'waits', 'refused', 'failed:'].includes(event.word) ||
    isError(event) || event.kind === 'node' && / (down|frozen|skew -?\d+)$/.test(event.text);

/* True if the reply names the job: it says more than the event of the job that the command caused. */
const isCoveredByReply = ({kind, jobs, request}) => kind === 'job' && request?.reply?.text.includes(jobs[0].id) === true;

/* What led to an event. For a message that includes how its sender had got the job; for a job how its node had, if it queued the job by
 * itself, or got it from another node for a client. */
function causesOf(log, {index, kind, jobs, node, message, request, reply, fault, cause}) {
    const replicaEventOn = (holder) => log.events[log.replicas.findLast((replica) => replica.node === holder && jobs.includes(replica.job) && replica.begin < index)?.begin];

    if (message !== undefined)
        return [log.events[message.sent], replicaEventOn(message.from)];
    if (kind !== 'job')
        return [request, fault, jobs.some((job) => reply?.text.includes(job.id)) ? reply : undefined];
    if (cause.message !== undefined)
        return [log.events[cause.message.sent]];
    const before = log.events.findLast((each) => each.index < index && each.kind === 'job' && each.node === node && each.jobs[0] === jobs[0]);

    return request === undefined ? [replicaEventOn(node)] : [request, before?.cause.verb === 'YOURJOBS' ? before : undefined];
}

/* {cause, events, decisive: the first trouble that the sentence speaks of, else its last event; jobs} */
function traceDiagnosis(log, diagnosis) {
    const cited = diagnosis.eventRefs.map((ref) => findEvent(log, ref)).filter((event) => event !== undefined);
    const events = new Set(), next = [...cited];

    while (next.length > 0) {
        const event = next.pop();

        if (!event || events.has(event))
            continue;
        events.add(event);
        next.push(...causesOf(log, event));
    }
    const decisive = cited.find(isAnomaly) ?? last(cited);

    for (const event of events)
        if (event !== decisive && isCoveredByReply(event))
            events.delete(event);
    return {diagnosis, events, decisive, jobs: new Set(diagnosis.job ? [diagnosis.job] : cited.flatMap((event) => event.jobs))};
}
