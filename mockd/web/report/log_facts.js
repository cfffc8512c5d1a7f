/* SPDX-License-Identifier: MIT */
/* Parses the facts that mockd adds to a log for these pages. See mockd/harness/cluster/log_facts.h for the lines. */

const FACT_LINE = /^#(job|digest|client|handled|idle|ongoing) /;
const JOB_FACT = /^#job (?<id>\S+) (?<number>\d+) (?<retry>\d+) (?<queue>.*)$/;
const DIGEST_FACT = /^#digest (?<id>\S+) (?<hash>\w+)$/;
const CLIENT_FACT =
    /^#client (?<label>\S+) (?<name>\S+) (?<begin>\d+) (?<beginUs>\d+)(?: (?<end>\d+) (?<endUs>\d+))?$/;
const HANDLED_FACT = /^#handled (?<id>\S+) (?<label>\S+) (?<serial>\d+)$/;
const IDLE_FACT = /^#idle (?<missing>\d+) (?<nth>\d+)$/;
const ONGOING_FAULT = /^#ongoing fault (?<number>\d+) begins (?<step>.*)$/;
const ONGOING_OUTAGE = /^#ongoing (?<name>[A-Z]+) (?<what>\w+)$/;

/**
 * @param {Log} log
 * @param {string} line
 */
function parseFact(log, line) {
    const job = matchGroups(JOB_FACT, line);
    const digest = matchGroups(DIGEST_FACT, line);
    const client = matchGroups(CLIENT_FACT, line);
    const handled = matchGroups(HANDLED_FACT, line);
    const idle = matchGroups(IDLE_FACT, line);
    const fault = matchGroups(ONGOING_FAULT, line);
    const outage = matchGroups(ONGOING_OUTAGE, line);

    if (job.id !== undefined) {
        log.identifyJob({ id: job.id, number: Number(job.number), queue: job.queue }).retrySeconds =
            job.retry;
    } else if (digest.id !== undefined) {
        log.digests.set(digest.id, digest.hash);
    } else if (client.label !== undefined) {
        log.names.add({
            label: client.label,
            name: client.name,
            begin: Number(client.begin),
            end: Number(client.end ?? Infinity),
            beginUs: Number(client.beginUs),
            endUs: Number(client.endUs ?? Infinity),
        });
    } else if (handled.id !== undefined) {
        log.job(handled.id).handlers.set(Number(handled.serial), handled.label);
    } else if (idle.missing !== undefined) {
        log.skipEvents(Number(idle.missing));
        log.nextNth = Number(idle.nth);
    } else if (fault.number !== undefined && !log.faults.has(fault.number)) {
        assumeFault(log, fault.number, fault.step);
    } else if (outage.name !== undefined) {
        log.assumeOutage(log.node(outage.name), outage.what);
    }
}

/**
 * Records a fault that began in the gap. The event that ends it may already have been parsed.
 * @param {Log} log
 * @param {string} number
 * @param {string} step
 */
function assumeFault(log, number, step) {
    const endText = `fault ${number} ends`;
    const end = log.events.find((event) => event.text === endText);

    startFault(log, number, step, log.indexAfterGap());
    if (end !== undefined) {
        parseFault(log, end, `${number} ends`);
    }
}
