/* SPDX-License-Identifier: MIT */
/* Searches the text that the page shows, ignoring letter case, accents and the amount of white space. */

const NON_ASCII = /[^\0-\x7f]/;
const IRREGULAR_SPACE = /\s{2,}|[^\S ]/g;
const REGEXP_SYNTAX = /[\\^$.*+?()[\]{}|]/g;
const REPEAT_PREFIX = /^\d+ × /; // describes a row, and is not part of any event's text
const TRAILING_JOB_NAME = /\bJOB \d+$/;
const SEARCH_BATCH_EVENTS = 10000;
const FIELD_SEPARATOR = "\0"; // cannot be typed, so no match spans two fields

/* The combining marks of Latin, Greek, Cyrillic, Hebrew and Arabic, which writers often omit. */
const ACCENTS = /(?=\p{Mn})[\u0300-\u036f\u0590-\u06ff]/gu;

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
 * Returns a pattern that finds `query` in the result of foldText. Text that was pasted from a job's body
 * also matches where the page has escaped its quotes, backslashes and invisible characters.
 * @param {string} query
 * @returns {RegExp}
 */
function compileSearch(query) {
    const asInQuotes = JSON.stringify(query).slice(1, -1);
    const spellings = unique([query, normalizeEscapes(query), normalizeEscapes(asInQuotes)]);

    return new RegExp(spellings.map(toSearchPattern).join("|"));
}

/**
 * @param {string} query
 * @returns {string}
 */
function toSearchPattern(query) {
    const folded = foldText(query).trim().replace(REPEAT_PREFIX, "");
    const literal = folded.replace(REGEXP_SYNTAX, "\\$&");

    /* A search for job 1 must not find job 12. */
    return TRAILING_JOB_NAME.test(folded) ? `${literal}(?!\\d)` : literal;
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
        /** @type {WeakMap<Log, {lastEvent: LogEvent, length: number, texts: string[]}>} the texts are indexed by event */
        this.caches = new WeakMap();
        this.timer = undefined; // set while prepare() is pausing
    }

    /**
     * Returns the texts of the log's first events, which the caller may extend.
     * @param {Log} log
     * @returns {string[]}
     */
    cachedTexts(log) {
        const lastEvent = last(log.events);
        const { length } = log.events;
        const cache = this.caches.get(log);

        /* New events in a live log can renumber the earlier ones and change their descriptions. */
        if (cache?.length !== length || cache.lastEvent !== lastEvent) {
            this.caches.set(log, { lastEvent, length, texts: [] });
        }
        return this.caches.get(log).texts;
    }

    /**
     * Returns the texts of at least the first `length` events.
     * @param {Log} log
     * @param {number} length
     * @returns {string[]}
     */
    collectTexts(log, length) {
        const texts = this.cachedTexts(log);

        while (texts.length < Math.min(length, log.events.length)) {
            texts.push(collectEventText(log, log.events[texts.length]));
        }
        return texts;
    }

    /**
     * Collects the texts of the logs in batches, between which the user can keep typing, and then calls
     * onReady. That happens at once if one batch is enough. Cancels the previous call.
     * @param {Log[]} logs
     * @param {() => void} onReady
     */
    prepare(logs, onReady) {
        clearTimeout(this.timer);
        for (const log of logs) {
            const texts = this.collectTexts(log, this.cachedTexts(log).length + SEARCH_BATCH_EVENTS);

            if (texts.length < log.events.length) {
                this.timer = setTimeout(() => this.prepare(logs, onReady));
                return;
            }
        }
        onReady();
    }

    /**
     * @param {RegExp} pattern the result of compileSearch
     * @param {Log} log
     * @param {LogEvent} event
     * @returns {boolean}
     */
    matches(pattern, log, { index }) {
        return pattern.test(this.collectTexts(log, index + 1)[index]);
    }
}
