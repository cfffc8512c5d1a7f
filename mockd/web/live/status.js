/* SPDX-License-Identifier: MIT */
/* The line at the top of the web UI, which says "Live" only while the page shows the cluster as it is. */

/* mockd counts as not responding after this many ticks without a reply. With one long timer, it would also be
 * blamed whenever the page itself was busy for that long. */
const SILENCE = { tickMs: 500, ticksMax: 3 };

/* Keyed by the result of LogFeed.findPauseCause. */
const PAUSE_MESSAGES = {
    button: "Paused. The cluster is still running.",
    selection: "Paused while text is selected. The cluster is still running.",
    scroll: "Paused while you read older events. The cluster is still running.",
};

class LiveStatus {
    /** @param {HTMLButtonElement} pauseButton */
    constructor(pauseButton) {
        this.pauseButton = pauseButton;
        this.isConnected = false;
        this.hasEverConnected = false;
        this.isSilent = false;
    }

    /** @param {boolean} isConnected */
    setConnected(isConnected) {
        this.isConnected = isConnected;
        this.hasEverConnected ||= isConnected;
        this.draw();
    }

    /**
     * Returns the result of a request, and reports mockd as not responding while that is overdue.
     * @template T
     * @param {Promise<T>} request
     */
    async watch(request) {
        let ticks = 0;
        const timer = setInterval(() => {
            ticks++;
            this.isSilent = ticks >= SILENCE.ticksMax;
            this.draw();
        }, SILENCE.tickMs);

        try {
            return await request;
        } finally {
            clearInterval(timer);
            this.isSilent = false;
            this.draw();
        }
    }

    /** @returns {{level: "live" | "paused" | "lost", text: string}} */
    describe() {
        const pauseCause = page.view?.feed.findPauseCause();

        if (this.isSilent) {
            return { level: "lost", text: "mockd is not responding, so this page is out of date." };
        }
        if (!this.isConnected && !this.hasEverConnected) {
            return { level: "paused", text: "Connecting to mockd…" };
        }
        if (!this.isConnected) {
            return {
                level: "lost",
                text: "Lost the connection to mockd, so this page is out of date. Reconnecting…",
            };
        }
        if (pauseCause !== undefined) {
            return { level: "paused", text: PAUSE_MESSAGES[pauseCause] };
        }
        return { level: "live", text: "Live. Add a job or crash a node to see how the cluster responds." };
    }

    draw() {
        const { level, text } = this.describe();

        document.body.dataset.status = level;
        updateText(document.getElementById("summary"), text);
        updateText(this.pauseButton, page.view?.feed.findPauseCause() === undefined ? "Pause" : "Resume");
    }
}
