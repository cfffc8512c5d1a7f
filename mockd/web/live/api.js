/* SPDX-License-Identifier: MIT */
/* The requests that the web UI sends to mockd. Each one rejects if mockd cannot be reached. */

/**
 * @typedef {object} ClusterState
 * @prop {boolean} canAdvance the clock accepts the `advance` step
 * @prop {ClusterNode[]} nodes
 * @prop {Activity[]} activities the faults and background clients that are active, newest first
 * @prop {number} activityCount the number of the latest activity, even if it has ended
 * @prop {Activity[]} failedProducers the latest `produce` steps that ended without adding all of their jobs
 */

/**
 * @typedef {object} ClusterNode
 * @prop {string} name
 * @prop {string} host
 * @prop {number} port
 * @prop {string[]} outages any of "down", "frozen", "refusing" and "ignoring"
 * @prop {{name: string, length: number}[]} queues all of them, with their names in quotes
 * @prop {ClusterJob[]} jobs a few of them: first those that workers have fetched, then the oldest
 * @prop {number} jobCount
 */

/**
 * @typedef {object} ClusterJob
 * @prop {string} id
 * @prop {string} state
 * @prop {number} [number]
 * @prop {string} [queue]
 * @prop {string} [worker] the label of the client that has fetched the job, while it is connected
 * @prop {string} [workerName] the name that it has set
 */

/**
 * @typedef {object} Activity
 * @prop {number} number as in the event "fault 3 begins"
 * @prop {string} step the step that started it
 * @prop {number} hits the number of jobs that a background client has added or received
 * @prop {string} error the latest error reply to a background client, or ""
 */

/**
 * @param {string} path
 * @param {RequestInit} [options]
 * @returns {Promise<Response>}
 */
async function fetchResource(path, options) {
    const response = await fetch(path, options);

    /* A proxy answers with an error page while mockd is down. */
    if (!response.ok) {
        throw new Error(`${path}: HTTP status ${response.status}`);
    }
    return response;
}

/**
 * Returns the events after `cursor`, or the latest ones if that is empty, and the cursor for the next call.
 * @param {string} cursor
 * @returns {Promise<{cursor: string, text: string} | undefined>} undefined if mockd no longer has them
 */
async function fetchEvents(cursor) {
    const headers = { "Content-Type": "application/x-mockd-cursor" };
    const reply = await (await fetchResource("updates", { method: "POST", headers, body: cursor })).text();

    return reply === "" ? undefined : { cursor: reply.split("\n", 1)[0], text: textAfter(reply, "\n") };
}

/** @returns {Promise<ClusterState>} */
async function fetchState() {
    return (await fetchResource("state")).json();
}

/** @returns {Promise<string[]>} the diagnoses of kills and of lost and redelivered jobs, as logged */
async function fetchDiagnosisLines() {
    const text = await (await fetchResource("diagnoses")).text();

    return text.split("\n");
}

/**
 * @param {string} step
 * @returns {Promise<string>} the reply in scenario notation, e.g. +OK, -ERR …, 3, "text" or [1, 2]
 */
async function sendStep(step) {
    const headers = { "Content-Type": "application/x-mockd-step" };

    return (await fetchResource("step", { method: "POST", headers, body: step })).text();
}

/** @param {number} ms */
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
