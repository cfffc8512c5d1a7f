/* SPDX-License-Identifier: MIT */
/* Buffers the text that arrives from a live cluster and adds it to a log in batches. */

const SCROLLBACK_MAX = 40000; // event count above which updates wait until the user scrolls to the bottom
const PENDING_CHARS_MAX = 30e6; // a buffer of this size is flushed even if that disturbs the user
const FLUSH_DELAY_FACTOR = 3;
const FLUSH_DELAY_MAX_MS = 1000;
const FLUSH_RETRY_MS = 100;
const REDRAWN_PARTS = ".chart, .why, .note, .node-state, .details"; // new events clear selected text in these

function containsSelectedText(root) {
    const selection = document.getSelection();

    return !selection.isCollapsed && selection.getRangeAt(0).intersectsNode(root);
}

class LogFeed {
    /* Calls redraw() whenever it has changed the log. */
    constructor(log, chart, redraw) {
        this.log = log;
        this.chart = chart;
        this.flushListeners = [redraw];
        this.eventsMax = Infinity;
        this.isPaused = false;
        this.pendingText = "";
        this.timer = undefined; // set while a flush is scheduled
        this.flushDurationMs = 0;
    }

    addFlushListener(listener) {
        this.flushListeners.push(listener);
    }

    /* A log that exceeds this limit is trimmed to half of it, so that trimming is rare. */
    limitEvents(eventsMax) {
        this.eventsMax = eventsMax;
    }

    /* Pauses the updates, or else removes whatever has paused them. */
    togglePause() {
        this.isPaused = this.findPauseCause() === undefined;
        if (this.findPauseCause() === "selection") {
            document.getSelection().removeAllRanges();
        }
        if (this.findPauseCause() === "scroll") {
            this.chart.goToEnd();
        }
    }

    /* Buffers text and schedules a flush. Because each flush recomputes the whole layout, the delay is
     * proportional to the duration of the previous one, which keeps the page responsive. */
    append(text) {
        this.pendingText += text;
        this.scheduleFlush(Math.min(FLUSH_DELAY_FACTOR * this.flushDurationMs, FLUSH_DELAY_MAX_MS));
    }

    scheduleFlush(delayMs) {
        this.timer ??= setTimeout(() => this.flush(), delayMs);
    }

    /* Returns why updates are waiting: "button", "selection" or "scroll". Returns undefined if they are not. */
    findPauseCause() {
        if (this.isPaused) {
            return "button";
        }
        if ([...document.querySelectorAll(REDRAWN_PARTS)].some(containsSelectedText)) {
            return "selection";
        }
        return !this.chart.isAtEnd && this.log.events.length > SCROLLBACK_MAX ? "scroll" : undefined;
    }

    flush() {
        /* Another run has replaced this one, and a chart that is not on the page cannot be measured. */
        if (!this.chart.root.isConnected) {
            return;
        }
        const beginMs = performance.now();
        const shouldWait = this.findPauseCause() !== undefined;
        const isForced = shouldWait && this.pendingText.length >= PENDING_CHARS_MAX;

        this.timer = undefined;
        if (shouldWait && !isForced) {
            this.scheduleFlush(FLUSH_RETRY_MS);
            return;
        }
        this.parsePendingLines();

        /* A user who has scrolled up may be reading the oldest events, so keep them while memory allows. */
        const mayTrim = this.chart.isAtEnd || isForced;

        if (mayTrim && this.log.events.length > this.eventsMax) {
            this.log.dropOldest(this.log.events.length - this.eventsMax / 2, this.chart.followed);
        }
        for (const listener of this.flushListeners) {
            listener();
        }
        this.flushDurationMs = performance.now() - beginMs;
    }

    parsePendingLines() {
        const lines = this.pendingText.split("\n");

        this.pendingText = lines.pop(); // the last line is incomplete
        for (const line of lines) {
            parseLine(this.log, line);
        }
    }
}
