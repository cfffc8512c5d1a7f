/* SPDX-License-Identifier: MIT */
/* The fragment of the URL, which says what is on screen: "#RUN/ADDRESS?compare=2&pane=right&queue=…". */

/**
 * Absent parts are empty.
 * @typedef {object} Place
 * @prop {string} run the run's number, counting from 1; the list of runs has none
 * @prop {string} address the selected event; see addressOf
 * @prop {string} compare the number of the run in the right pane
 * @prop {string} file the name of the file in the right pane
 * @prop {string} fileRun the number of the run in that file
 * @prop {string} pane "right" if the selected event is in that pane
 * @prop {string} follow the ID of the followed job
 * @prop {string} why the open diagnosis; see identifyDiagnosis
 * @prop {string} job this and the following are the values of the filters
 * @prop {string} queue
 * @prop {string} node
 * @prop {string} search
 * @prop {string} toggled the checkboxes that differ from the default, separated by commas
 */

const FRAGMENT = /^#?(?<run>[^/?]*)\/?(?<address>[^?]*)\??(?<query>.*)$/;
const PLACE_PARAMETERS = [
    "compare",
    "file",
    "fileRun",
    "pane",
    "follow",
    "why",
    "job",
    "queue",
    "node",
    "search",
    "toggled",
];
const RIGHT_PANE = "right";

/**
 * Identifies an event by its timestamp and its position among the events at that time, or by its serial number
 * if a gap hides that position. Unlike its index, neither changes when a live log is trimmed or reloaded.
 * @param {LogEvent} event
 */
const addressOf = ({ us, nth, serial }) => (nth === undefined ? `${us}.e${serial}` : `${us}.${nth}`);

const readFileNameFromUrl = () => new URLSearchParams(location.search).get("log") ?? undefined;

/** @returns {Place} */
function readPlace() {
    const { run, address, query } = matchGroups(FRAGMENT, location.hash);
    const parameters = new URLSearchParams(query);
    const entries = PLACE_PARAMETERS.map((name) => [name, parameters.get(name) ?? ""]);

    return { run, address, ...Object.fromEntries(entries) };
}

/** @param {Place} place */
function formatPlace(place) {
    const entries = PLACE_PARAMETERS.filter((name) => place[name]).map((name) => [name, place[name]]);
    const address = place.address ? `/${place.address}` : "";
    const query = entries.length > 0 ? `?${new URLSearchParams(entries)}` : "";

    return `#${place.run}${address}${query}`;
}
