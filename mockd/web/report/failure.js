/* SPDX-License-Identifier: MIT */
/* Finds the place in a log at which its run failed. See page.js for the fields of a run. */

const CONNECTION_STEP = /^\s*(?<node>[A-Z]+)(?:\.(?<name>[^\s<>]+))?[<>]/; // "A> PING" or "A.worker<"
const FAILED_STEP_PREFIX = "failed ";

/**
 * @param {string} label as in the log, such as "A.1", "A.worker" or "A.worker.7"
 * @param {{node: string, name?: string}} connection as in a scenario
 */
function isLabelOf(label, { node, name }) {
    const [labelNode, labelName] = label.split(".");

    return labelNode === node && (name === undefined ? /^\d+$/.test(labelName) : labelName === name);
}

/**
 * Returns the last event of the step that failed, or undefined if that step has none.
 * @param {Log} log
 * @param {{source?: string, line?: number, stepSerial?: number}} run
 */
function findFailedEvent(log, { source = "", line = 0, stepSerial = 0 }) {
    const connection = matchGroups(CONNECTION_STEP, source.split("\n")[line - 1] ?? "");
    const isOwnEvent = (/** @type {LogEvent} */ event) => {
        if (connection.node === undefined) {
            return event.text.startsWith(FAILED_STEP_PREFIX);
        }
        return event.kind === "client" && isLabelOf(event.client.name, connection);
    };

    return log.events.findLast((event) => event.serial >= stepSerial && isOwnEvent(event));
}

/**
 * Returns the mark for a failed run. Its `events`, if any, are those that it must not be shown without.
 * @param {Log} log
 * @param {{source?: string, line?: number, stepSerial?: number}} run
 */
function createFailureMark(log, run) {
    const event = findFailedEvent(log, run);
    const mark = { className: "failed", isFailure: true };

    if (event === undefined) {
        return { ...mark, index: log.events.length, text: `The run ended because line ${run.line} failed` };
    }
    const events = [event.request, event].filter(Boolean);

    return { ...mark, index: event.index + 1, text: `Line ${run.line} failed here`, events };
}
