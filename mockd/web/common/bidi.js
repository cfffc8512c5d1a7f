/* SPDX-License-Identifier: MIT */
/* Keeps right-to-left text from reordering its neighbors. A browser draws an Arabic or Hebrew word and the
 * words and numbers after it as one phrase, from right to left, which would reverse a command's arguments. */

/* The blocks of the right-to-left scripts, and the controls that make other text behave like them. */
const RIGHT_TO_LEFT_CHAR =
    /[\u0590-\u08ff\u200f\u202b\u202e\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u;

/* A run ends at a quote or an escape, so that the fields of a JSON body keep their order too. */
const RIGHT_TO_LEFT_RUN = new RegExp(`${RIGHT_TO_LEFT_CHAR.source}[^"\\\\]*`, "gu");

/* Nor does a run extend beyond its unit. In a command, that is a quoted string, a comment line or a word.
 * In prose, it is a line up to its last right-to-left character. */
const COMMAND_UNIT = /"(?:[^"\\\n]|\\.)*"?|(?<!\S)'.*?'|^ *#.*|[^\s"]+/gm;
const PROSE_UNIT = new RegExp(`^.*${RIGHT_TO_LEFT_CHAR.source}`, "gmu");

/**
 * Splits text into strings and the results of isolate() for each right-to-left run.
 * @template T
 * @param {string} text
 * @param {RegExp} unitPattern
 * @param {(run: string) => T} isolate
 * @returns {(string | T)[]}
 */
function isolateRuns(text, unitPattern, isolate) {
    if (!RIGHT_TO_LEFT_CHAR.test(text)) {
        return [text];
    }
    const parts = [];
    let end = 0;

    for (const unit of text.matchAll(unitPattern)) {
        for (const run of unit[0].matchAll(RIGHT_TO_LEFT_RUN)) {
            const begin = unit.index + run.index;

            parts.push(text.slice(end, begin), isolate(run[0]));
            end = begin + run[0].length;
        }
    }
    return [...parts, text.slice(end)];
}

/**
 * Uses an element because a control character would end up in copied text.
 * @param {string} run
 */
const drawIsolatedRun = (run) => element("bdi", { dir: "ltr", textContent: run });

/**
 * Returns the children of an HTML element that shows a command, or a sentence that may quote one.
 * @param {string} text
 */
const isolateWords = (text) => isolateRuns(text, COMMAND_UNIT, drawIsolatedRun);

/**
 * Like isolateWords, but for text that may be a right-to-left sentence, such as a title or a test's output.
 * @param {string} text
 */
const isolatePhrases = (text) => isolateRuns(text, PROSE_UNIT, drawIsolatedRun);

/**
 * Like isolateWords, but for a tooltip, which cannot contain elements.
 * @param {string} text
 */
const isolateTooltipWords = (text) => isolateRuns(text, COMMAND_UNIT, (run) => `\u2066${run}\u2069`).join("");
