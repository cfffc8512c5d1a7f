/* SPDX-License-Identifier: MIT */
/* Reads an event log or a report that the user has chosen, and splits it into runs. */

/**
 * A run from a file. See page.js for the fields.
 * @typedef {object} FileRun
 * @prop {string} path
 * @prop {string} [log]
 * @prop {string} [title]
 * @prop {string} [fileName]
 * @prop {number} [numberInFile]
 * @prop {boolean} [isCut]
 */

const REPORT_START = /^<!doctype html>.*?<meta name="generator" content="mockd">/s;
const SCRIPT_END = /<\/script>/;
const RUN_HEADER = /^# (?<path>.*)$/; // `scn run --log` writes this before each scenario
const CLUSTER_START = /^\S+ cluster \d+(?: on real .*)?$/;
const LINE_ENDING = /\r*\n\uFEFF?|\r/; // concatenated files leave a byte order mark after a line ending

/**
 * Returns the runs in a file, or else a sentence that says why it has none. `warning` says if some are
 * missing.
 * @param {File} file
 * @returns {Promise<{runs?: FileRun[], warning?: string, problem?: string}>}
 */
async function readRunsFromFile(file) {
    let text;

    try {
        text = decodeLogFile(new Uint8Array(await file.arrayBuffer()));
    } catch (error) {
        return { problem: `Cannot read ${file.name}: ${error.message}` };
    }
    if (text.trim() === "") {
        return { problem: `${file.name} is empty.` };
    }
    const contents = REPORT_START.test(text)
        ? parseReportFile(file.name, text)
        : parseLogFile(file.name, text);

    for (const [i, run] of (contents.runs ?? []).entries()) {
        run.fileName = file.name;
        run.numberInFile = i + 1;
    }
    return contents;
}

/**
 * Parses the contents of a report's data elements (see page.js).
 * @param {string[]} texts
 * @returns {{runs: FileRun[], isComplete: boolean}}
 */
function parseReportData(texts) {
    const blocks = [];

    for (const text of texts) {
        try {
            blocks.push(JSON.parse(text));
        } catch {
            break; // the file is truncated
        }
    }
    return {
        runs: blocks.filter((block) => block?.path !== undefined),
        isComplete: last(blocks)?.end === true,
    };
}

/**
 * @param {string} fileName
 * @param {string} text
 * @returns {{runs?: FileRun[], warning?: string, problem?: string}}
 */
function parseReportFile(fileName, text) {
    /* The first element is the page's own script. DOMParser would report its style as a violation. */
    const elements = text.split(SCRIPT_END).slice(1);
    const { runs, isComplete } = parseReportData(elements.map((each) => textAfter(each, ">")));

    if (!runs.some((run) => run.log)) {
        return { problem: `${fileName} is a report without an event log. Write one with scn run --html.` };
    }
    return { runs, warning: isComplete ? "" : `${fileName} is truncated, so some scenarios are missing.` };
}

/**
 * @param {string} fileName
 * @param {string} text
 * @returns {{runs?: FileRun[], problem?: string}}
 */
function parseLogFile(fileName, text) {
    /* What remains of a line can look like another event, such as "cluster 1" for "cluster 12". */
    const lines = text.split(LINE_ENDING);
    const unterminated = lines.pop();

    if (startsInsideTimestamp(lines)) {
        lines.shift();
    }
    if (lines.some(isEventLine)) {
        const runs = splitIntoRuns(fileName, lines);

        last(runs).isCut = unterminated.trim() !== "";
        return { runs };
    }
    if (isEventLine(unterminated)) {
        return { problem: `${fileName} may be truncated: its only event has no line ending.` };
    }
    return {
        problem: `${fileName} is not an event log or a report. Write one with --log or scn run --html.`,
    };
}

/**
 * Returns true if the start of the file was cut off so that its first event seems to be decades old.
 * @param {string[]} lines
 * @returns {boolean}
 */
function startsInsideTimestamp([first = "", second = ""]) {
    if (CLUSTER_START.test(first) || !isEventLine(first) || !isEventLine(second)) {
        return false;
    }
    return firstWord(first).length < firstWord(second).length;
}

/**
 * Decodes UTF-8, or the UTF-16 that some Windows programs save, and removes the byte order mark.
 * @param {Uint8Array} bytes
 * @returns {string}
 */
function decodeLogFile(bytes) {
    const encodingsByMark = { "255,254": "utf-16le", "254,255": "utf-16be" };

    return new TextDecoder(encodingsByMark[bytes.subarray(0, 2).join()] ?? "utf-8").decode(bytes);
}

/**
 * Starts a run at each header, and at each further cluster, such as one that the step `new` creates.
 * @param {string} fileName
 * @param {string[]} lines
 * @returns {FileRun[]}
 */
function splitIntoRuns(fileName, lines) {
    const sections = [{ path: fileName, lines: [], hasEvents: false }];

    for (const line of lines) {
        if (RUN_HEADER.test(line) && !GAP_LINE.test(line)) {
            sections.push({ path: RUN_HEADER.exec(line).groups.path, lines: [], hasEvents: false });
            continue;
        }
        if (last(sections).hasEvents && CLUSTER_START.test(line)) {
            sections.push({ path: last(sections).path, lines: [], hasEvents: false });
        }
        last(sections).lines.push(line);
        last(sections).hasEvents ||= isEventLine(line);
    }
    if (!sections[0].hasEvents) {
        sections.shift(); // the file starts with a header
    }

    const runs = sections.map((section) => ({ path: section.path, log: section.lines.join("\n") }));

    numberNamesakes(runs);
    return runs;
}

/**
 * Gives distinct titles to runs that have the same path.
 * @param {FileRun[]} runs
 */
function numberNamesakes(runs) {
    /** @type {Map<string, FileRun[]>} */
    const runsByPath = new Map(runs.map(({ path }) => [path, []]));

    for (const run of runs) {
        runsByPath.get(run.path).push(run);
    }
    for (const namesakes of [...runsByPath.values()].filter((each) => each.length > 1)) {
        for (const [i, run] of namesakes.entries()) {
            run.title = `${run.path}, cluster ${i + 1} of ${namesakes.length}`;
        }
    }
}
