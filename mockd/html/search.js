/* SPDX-License-Identifier: MIT */
/* Searches the text that the page shows, ignoring letter case, accents and the amount of white space. */

const NON_ASCII = /[^\0-\x7f]/;
const ACCENTS = /[\u0300-\u036f]/g; // the combining marks of the Latin, Greek and Cyrillic scripts
const IRREGULAR_SPACE = /\s{2,}|[^\S ]/g;
const REGEXP_SYNTAX = /[\\^$.*+?()[\]{}|]/g;
const REPEAT_PREFIX = /^\d+ × /; // describes a row, and is not part of any event's text
const TRAILING_JOB_NAME = /\bJOB \d+$/;
const FIELD_SEPARATOR = "\0"; // cannot be typed, so no match spans two fields

/**
 * Returns the form of `text` in which it is compared.
 * @param {string} text
 * @returns {string}
 */
function foldText(text) {
    const spaced = text.replace(IRREGULAR_SPACE, " ");

    if (!NON_ASCII.test(spaced)) {
        return spaced.toUpperCase();
    }

    /* Either conversion alone would leave some pairs apart, such as ẞ and ß, or σ and ς. */
    return spaced.normalize("NFKD").toLowerCase().toUpperCase().replace(ACCENTS, "").normalize("NFC");
}

/**
 * Returns a pattern that finds `query` in the result of foldText.
 * @param {string} query
 * @returns {RegExp}
 */
function compileSearch(query) {
    const folded = foldText(query).trim().replace(REPEAT_PREFIX, "");
    const literal = folded.replace(REGEXP_SYNTAX, "\\$&");

    /* A search for job 1 must not find job 12. */
    return new RegExp(TRAILING_JOB_NAME.test(folded) ? `${literal}(?!\\d)` : literal);
}

/**
 * Returns the folded text of an event's row, of its label in the diagram, and of its details.
 * @param {Log} log
 * @param {LogEvent} event
 * @returns {string}
 */
function collectEventText(log, event) {
    const row = `${formatClock(event.us - log.startUs)} ${explain(log, event)}`;
    const fields = [row, event.text, ...event.jobs.map((job) => job.name)];

    if (event.message !== undefined) {
        fields.push(messageLabel({ outcome: event.outcome, message: event.message }));
    } else if (event.client !== undefined) {
        fields.push(clientLabel(log, event));
    } else if (event.node !== undefined) {
        fields.push(nodeLabel(event));
    }
    return foldText(fields.join(FIELD_SEPARATOR));
}

/* Remembers the text of events, because describing a long log again for each keystroke would be slow. */
class EventSearch {
    constructor() {
        /** @type {WeakMap<Log, {lastEvent: LogEvent, texts: string[]}>} the texts are indexed by event */
        this.caches = new WeakMap();
    }

    /**
     * @param {RegExp} pattern the result of compileSearch
     * @param {Log} log
     * @param {LogEvent} event
     * @returns {boolean}
     */
    matches(pattern, log, event) {
        const lastEvent = last(log.events);

        /* New events in a live log can renumber the earlier ones and change their descriptions. */
        if (this.caches.get(log)?.lastEvent !== lastEvent) {
            this.caches.set(log, { lastEvent, texts: new Array(log.events.length) });
        }
        const { texts } = this.caches.get(log);

        texts[event.index] ??= collectEventText(log, event);
        return pattern.test(texts[event.index]);
    }
}
