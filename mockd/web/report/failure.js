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

    if (name === undefined) {
        return labelNode === node && /^\d+$/.test(labelName);
    }
    return `${label}.`.startsWith(`${node}.${name}.`);
}

/**
 * Returns the event at which a step failed, or undefined if the log has none.
 * @param {Log} log
 * @param {{source?: string, line?: number, stepSerial?: number, replyNumber?: number}} run
 */
function findFailedEvent(log, { source = "", line = 0, stepSerial = 0, replyNumber }) {
    const connection = matchGroups(CONNECTION_STEP, source.split("\n")[line - 1] ?? "");
    const isOwnEvent = (/** @type {LogEvent} */ event) => {
        if (connection.node === undefined) {
            return event.text.startsWith(FAILED_STEP_PREFIX);
        }
        return event.client !== undefined && isLabelOf(event.client.name, connection);
    };
    const events = log.events.filter(isOwnEvent);

    if (replyNumber === undefined) {
        return events.findLast((event) => event.serial >= stepSerial && event.kind !== "connection");
    }

    /* A pipelined reply may precede its step, and need not be the last. Only a complete log can count it. */
    const { node, name } = connection;
    const own = events.filter((event) => name === undefined || event.client.name === `${node}.${name}`);
    const opening = own.findLastIndex((event) => event.word === "connected");

    return log.omittedCount === 0 ? own.slice(opening).filter(isReply)[replyNumber - 1] : undefined;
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

/**
 * Returns the event at which the run failed, preceded by its request if it has one.
 * @param {Log} log
 * @returns {LogEvent[]}
 */
const listFailedEvents = (log) => log.marks.find((mark) => mark.isFailure)?.events ?? [];
