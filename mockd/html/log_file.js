/* SPDX-License-Identifier: MIT */
/* Reads an event log file that the user has chosen, and splits it into runs. */

/**
 * A run from a log file. See page.js for the fields.
 * @typedef {{fileName: string, path: string, log: string, title?: string, isCut?: boolean}} FileRun
 */

const RUN_HEADER = /^# (?<path>.*)$/; // `scn run --log` writes this before each scenario
const CLUSTER_START = /^\S+ cluster \d+(?: on real .*)?$/;
const LINE_ENDING = /\r*\n\uFEFF?|\r/; // concatenated files leave a byte order mark after a line ending

/**
 * Returns the runs in a file, or else a sentence that says why it has none.
 * @param {File} file
 * @returns {Promise<{runs?: FileRun[], problem?: string}>}
 */
async function readLogFile(file) {
    let text;

    try {
        text = decodeLogFile(new Uint8Array(await file.arrayBuffer()));
    } catch (error) {
        return { problem: `Cannot read ${file.name}: ${error.message}` };
    }
    if (text.trim() === "") {
        return { problem: `${file.name} is empty.` };
    }

    /* What remains of a line can look like another event, such as "cluster 1" for "cluster 12". */
    const lines = text.split(LINE_ENDING);
    const unterminated = lines.pop();

    if (startsInsideTimestamp(lines)) {
        lines.shift();
    }
    if (lines.some(isEventLine)) {
        const runs = splitIntoRuns(file.name, lines);

        last(runs).isCut = unterminated.trim() !== "";
        return { runs };
    }
    if (isEventLine(unterminated)) {
        return { problem: `${file.name} may be truncated: its only event has no line ending.` };
    }
    return { problem: `${file.name} is not an event log. Write one with scn run --log or mockd --log.` };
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

    const runs = sections.map((section) => ({ fileName, path: section.path, log: section.lines.join("\n") }));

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
