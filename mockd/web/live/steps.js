/* SPDX-License-Identifier: MIT */
/* The web UI's step controls (live.html). Every button sends a step that the user could also type. */

const CLIENT_POLL_MS = 250; // interval between checks of the client that a button has started
const NEW_CLUSTER_STEP = /^\s*new\b/i;
const REPLY_WORD = /(?<string>"(?:[^"\\]|\\.)*")|nil\[\]|[^\s,[\]]+/g;
const ESCAPE = /\\(?<letter>.)/g;
const JSON_ESCAPE_LETTERS = '"\\nrt';

/**
 * Converts a word of a reply to a JSON string. An escape that JSON lacks, such as \xa0, stays visible.
 * @param {string} word
 * @param {string | undefined} string the word, if it is quoted
 */
function toJsonString(word, string) {
    if (string === undefined) {
        return JSON.stringify(word);
    }
    return string.replace(ESCAPE, (match, letter) =>
        JSON_ESCAPE_LETTERS.includes(letter) ? match : `\\${match}`,
    );
}

/**
 * Parses an array reply in scenario notation into nested arrays of strings.
 * @param {string} reply
 * @returns {any[] | undefined} undefined if parsing fails
 */
function parseList(reply) {
    try {
        return reply.startsWith("[") ? JSON.parse(reply.replace(REPLY_WORD, toJsonString)) : undefined;
    } catch {
        return undefined;
    }
}

/**
 * Formats a reply for display. Arrays are shown with one element per line.
 * @param {string} reply
 */
function formatStepReply(reply) {
    const list = parseList(reply);

    if (list === undefined) {
        return reply.replace(/^\+/, "");
    }
    const lines = list.map((item) => (Array.isArray(item) ? item.join(" ") : item));

    return lines.map((line) => `\n${line}`).join("");
}

/** @param {string} reply */
const formatStepError = (reply) => reply.replace(/^-(ERR|FAILED) /, "");

/**
 * Returns the result so far of a `produce` or `consume` step for one job.
 * @param {ClusterState} state
 * @param {(activity: Activity) => boolean} isClient identifies the client that the step started
 * @returns {{text: string, hasFailed: boolean, isFinal: boolean}}
 */
function getClientResult(state, isClient) {
    const failed = state.failedProducers.find(isClient);
    const running = state.activities.find(isClient);

    if (failed !== undefined) {
        return { text: failed.error || "no job ID was returned", hasFailed: true, isFinal: true };
    }
    if (running === undefined || running.hits > 0) {
        return { text: "OK", hasFailed: false, isFinal: true };
    }
    return { text: running.error || "waiting…", hasFailed: running.error !== "", isFinal: false };
}

/**
 * Shows the result of a step. Returns false instead if the output has been dismissed or reused.
 * @typedef {(text: string, hasFailed?: boolean) => boolean} ShowResult
 */

/**
 * Creates a button that ignores the second click of a double click, by which time it may have another
 * meaning, or another such button may have taken its place.
 * @param {string} text
 * @param {() => void} onClick
 */
function singleClickButton(text, onClick) {
    return button(text, (/** @type {MouseEvent} */ click) => {
        if (click.detail <= 1) {
            onClick();
        }
    });
}

/* Runs steps and shows the result of the latest one. */
class StepBar {
    /** @param {HTMLElement} root */
    constructor(root) {
        /** @type {(selector: string) => any} */
        const find = (selector) => root.querySelector(selector);
        const route = () => `${this.fromSelect.value}->${this.toSelect.value}`;

        this.fromSelect = find(".from");
        this.toSelect = find(".to");
        this.replicasSelect = find(".replicas");
        this.usages = find("#usages");
        this.clock = find(".clock");
        this.output = find("output");

        /** @type {{replacesCluster: boolean} | undefined} the attempt whose result the output shows */
        this.shownAttempt = undefined;
        this.lastFaultAttempt = Promise.resolve();

        find("form").onsubmit = (/** @type {Event} */ event) => {
            event.preventDefault();
            this.run(find(".step").value);
        };
        find(".links").append(
            button("Hold", () => this.startFault(`hold ${route()}`)),
            button("Release", () => this.run(`release ${route()}`)),
            button("Drop", () => this.startFault(`link ${route()} loss=100%`)),
            button("Heal links", () => this.run("heal")),
        );
        this.clock.append(button("Advance clock", () => this.run(`advance ${find(".duration").value}`)));
        this.output.onclick = () => this.clearOutput();
    }

    /**
     * Adapts the controls to a new cluster.
     * @param {ClusterState} state
     * @param {string} help the reply to `help`
     */
    reset({ nodes, canAdvance }, help) {
        const replicaCounts = nodes.map((_node, i) => option(i + 1, i + 1));

        for (const select of [this.fromSelect, this.toSelect]) {
            select.replaceChildren(option("*", "any node"), ...nodes.map(({ name }) => option(name, name)));
        }
        this.replicasSelect.replaceChildren(option("", "default"), ...replicaCounts);
        this.usages.replaceChildren(...parseList(help).map((usage) => option(usage)));
        this.clock.hidden = !canAdvance;

        /* A result belongs to the old cluster, unless its step is the one that created this cluster. */
        if (this.shownAttempt?.replacesCluster) {
            this.shownAttempt.replacesCluster = false;
        } else {
            this.clearOutput();
        }
    }

    /* ---- Running steps ---- */

    /** @param {string} step */
    run(step) {
        return this.attempt(step, (show) => this.send(step, show));
    }

    /**
     * Starts a fault unless the cluster already has it.
     * @param {string} step
     * @param {(activeStep: string) => boolean} isSameFault
     */
    startFault(step, isSameFault = (activeStep) => activeStep === step) {
        const previous = this.lastFaultAttempt;

        this.lastFaultAttempt = this.attempt(step, async (show) => {
            await previous; // the second click of a double click must see the effect of the first
            const { activities } = await fetchState();

            if (activities.some((activity) => isSameFault(activity.step))) {
                show(`${step}: already in effect`);
            } else {
                await this.send(step, show);
            }
        });
    }

    /** @param {string} nodeName */
    addJob(nodeName) {
        const replicas = this.replicasSelect.value || "auto";

        this.runClient(`produce ${nodeName} queue=mail attempts=1 replicate=${replicas}`);
    }

    /** @param {string} nodeName */
    getJob(nodeName) {
        this.runClient(`consume ${nodeName} queue=mail count=1`);
    }

    /**
     * Starts a background client and shows its result. The step's own reply says only that it has started.
     * @param {string} step
     */
    runClient(step) {
        this.attempt(step, async (show) => {
            const { activityCount } = await fetchState();
            const isClient = (/** @type {Activity} */ each) =>
                each.number > activityCount && each.step === step;
            const reply = await sendStep(step);

            if (reply.startsWith("-")) {
                show(formatStepError(reply), true);
                return;
            }
            for (;;) {
                const { text, hasFailed, isFinal } = getClientResult(await fetchState(), isClient);
                const isShown = show(`${step}: ${text}`, hasFailed);

                if (isFinal || !isShown) {
                    return;
                }
                await sleep(CLIENT_POLL_MS);
            }
        });
    }

    /**
     * @param {string} step
     * @param {ShowResult} show
     */
    async send(step, show) {
        const reply = await sendStep(step);

        if (reply.startsWith("-")) {
            show(formatStepError(reply), true);
        } else {
            show(`${step}: ${formatStepReply(reply)}`);
        }
    }

    /* ---- The output ---- */

    /**
     * Gives the output to `action`, which runs the step, until the next attempt begins.
     * @param {string} step
     * @param {(show: ShowResult) => Promise<void>} action
     */
    async attempt(step, action) {
        const attempt = { replacesCluster: NEW_CLUSTER_STEP.test(step) };
        const selection = document.getSelection();

        /** @type {ShowResult} */
        const show = (text, hasFailed = false) => {
            if (this.shownAttempt !== attempt) {
                return false;
            }
            this.showOutput(text, hasFailed);
            return true;
        };

        /* Clicking a button leaves text selected, which can suspend updates and hide the step's effect. */
        if (!selection.isCollapsed) {
            selection.removeAllRanges();
        }

        this.shownAttempt = attempt;
        show(`${step} …`);
        try {
            await action(show);
        } catch {
            attempt.replacesCluster = false;
            show("Cannot connect to mockd.", true);
        }
    }

    clearOutput() {
        this.shownAttempt = undefined;
        this.showOutput("", false);
    }

    /**
     * @param {string} text
     * @param {boolean} hasFailed
     */
    showOutput(text, hasFailed) {
        this.output.replaceChildren(...isolateWords(text));
        this.output.classList.toggle("failed", hasFailed);
        this.output.classList.toggle("long", text.includes("\n"));
    }
}
