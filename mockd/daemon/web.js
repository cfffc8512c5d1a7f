/* SPDX-License-Identifier: MIT */
/* The web UI served by `mockd --web`. It streams the running cluster's event log to page.js for rendering
 * and adds buttons for common steps. Each of those buttons sends a step that the user could also type. */

const EVENTS_MAX = 20000; // maximum number of events kept, because longer logs render slowly
const RECONNECT_DELAY_MS = 500;
const DIAGNOSIS_INTERVAL_MS = 1000; // minimum interval between `why` queries
const NODES_MAX = 50; // maximum number of nodes that get a control panel

/* Sends a step and returns the reply in scenario notation, e.g. +OK, -ERR …, 3, "text" or [1, 2]. */
async function sendStep(step) {
    const response = await fetch("step", {
        method: "POST",
        headers: { "Content-Type": "application/x-mockd-step" },
        body: step,
    });

    return response.text();
}

const isStepError = (reply) => reply.startsWith("-");

/* Parses an array reply as JSON, which matches scenario notation except for rare escapes. Returns
 * undefined if parsing fails. */
function parseList(reply) {
    try {
        return reply.startsWith("[") ? JSON.parse(reply) : undefined;
    } catch {
        return undefined;
    }
}

/* Converts a list such as ["name", "A", "port", 7711] to {name: "A", port: 7711}. */
function pairsToObject(list) {
    const object = {};

    for (let i = 0; i < list.length; i += 2) {
        object[list[i]] = list[i + 1];
    }
    return object;
}

/* Formats a reply for display. Arrays are shown with one element per line. */
function formatStepReply(reply) {
    const list = parseList(reply);

    if (list === undefined) {
        return reply.replace(/^\+/, "");
    }
    const lines = list.map((item) => (Array.isArray(item) ? item.join(" ") : item));

    return lines.map((line) => `\n${line}`).join("");
}

/* The controls in web.html, which run a step and show its reply. */
class StepBar {
    constructor(root) {
        const find = (selector) => root.querySelector(selector);
        const route = () => `${this.fromSelect.value}->${this.toSelect.value}`;

        this.fromSelect = find(".from");
        this.toSelect = find(".to");
        this.usages = find("#usages");
        this.clock = find(".clock");
        this.output = find("output");

        find("form").onsubmit = (event) => {
            event.preventDefault();
            this.run(find(".step").value);
        };
        find(".links").append(
            button("Hold", () => this.run(`hold ${route()}`)),
            button("Release", () => this.run(`release ${route()}`)),
            button("Drop", () => this.run(`link ${route()} loss=100%`)),
            button("Heal all", () => this.run("heal")),
        );
        this.clock.append(button("Advance clock", () => this.run(`advance ${find(".duration").value}`)));
        this.output.onclick = () => this.showOutput("");
    }

    /* Adapts the controls to a new cluster. */
    async reset(nodeNames) {
        for (const select of [this.fromSelect, this.toSelect]) {
            select.replaceChildren(option("*", "any node"), ...nodeNames.map((name) => option(name, name)));
        }
        const usages = parseList(await sendStep("help"));

        this.usages.replaceChildren(...usages.map((usage) => option(usage)));

        /* A cluster that runs on the wall clock rejects this step. */
        this.clock.hidden = isStepError(await sendStep("advance 0s"));
    }

    async run(step) {
        const selection = document.getSelection();

        /* Clicking a button leaves text selected, which can suspend updates and hide the step's effect. */
        if (!selection.isCollapsed) {
            selection.removeAllRanges();
        }

        this.showOutput(`${step} …`);
        try {
            const reply = await sendStep(step);

            if (isStepError(reply)) {
                this.showOutput(reply.replace(/^-(ERR|FAILED) /, ""), "failed");
            } else {
                this.showOutput(`${step}: ${formatStepReply(reply)}`);
            }
        } catch {
            this.showOutput("Cannot connect to mockd.", "failed");
        }
    }

    showOutput(text, className = "") {
        this.output.textContent = text;
        this.output.className = `${className} ${text.includes("\n") ? "long" : ""}`;
    }
}

/* A node's address, buttons and current state. The buttons call run(step). */
class NodePanel {
    constructor({ name, host, port, state }, allNames, run) {
        this.name = name;
        this.initialState = state; // when the page connected
        this.isDown = false;
        this.isFrozen = false;

        this.crashButton = button("Crash", () => run(`${this.isDown ? "restart" : "crash"} ${name}`));
        this.freezeButton = button("Freeze", () => run(`${this.isFrozen ? "thaw" : "freeze"} ${name}`));
        this.upOnlyButtons = [
            button("Add job", () => run(`produce ${name} queue=mail count=1`)),
            button("Get job", () => run(`consume ${name} queue=mail count=1`)),
            this.freezeButton,
        ];
        this.stateBox = element("div", { className: "node-state" });
        this.root = element(
            "li",
            {},
            element("b", {}, name),
            element("span", { className: "facts" }, ` ${host}:${port}`),
            this.drawButtons(allNames, run),
            this.stateBox,
        );
    }

    drawButtons(allNames, run) {
        const row = element("p", { className: "steps" }, ...this.upOnlyButtons, this.crashButton);
        const others = allNames.filter((name) => name !== this.name);

        if (others.length > 0) {
            row.append(button("Isolate", () => run(`partition ${this.name} | ${others.join(" ")}`)));
        }
        return row;
    }

    /* Shows the node's state after the latest event. */
    update(view) {
        const { log } = view;
        const node = log.node(this.name);

        /* The node may have gone down or frozen before the oldest event that mockd retains. */
        if (this.initialState !== "up") {
            log.assumeOutage(node, this.initialState);
        }
        this.isDown = log.hasOngoingOutage(node, "down");
        this.isFrozen = log.hasOngoingOutage(node, "frozen");

        this.crashButton.textContent = this.isDown ? "Restart" : "Crash";
        this.freezeButton.textContent = this.isFrozen ? "Thaw" : "Freeze";
        for (const each of this.upOnlyButtons) {
            each.disabled = this.isDown;
        }

        const paragraphs = drawNodeState(log, node, log.events.length - 1, (job) => view.follow(job));
        const text = paragraphs.map((paragraph) => paragraph.textContent).join("");

        /* Skip needless redraws, which could replace a button mid-click. */
        if (text !== this.stateBox.textContent) {
            this.stateBox.replaceChildren(...paragraphs);
        }
    }
}

/* Keeps the page up to date with the running cluster. */
class LiveCluster {
    constructor() {
        this.stepBar = new StepBar(document.getElementById("steps"));
        this.pauseButton = button("Pause", () => this.togglePause());
        this.panels = [];
        this.diagnosisTimer = undefined; // set while a `why` query is scheduled or in progress
        this.shownDiagnosesKey = undefined;

        document.querySelector(".top").append(this.pauseButton);
        document.ondrop = (event) => event.preventDefault(); // a dropped file must not replace the live log
    }

    async streamForever() {
        for (;;) {
            try {
                await this.streamEvents();
            } catch {
                page.setSummary("Lost the connection to mockd. Reconnecting…");
            }

            /* Clear the URL fragment, which refers to an event in the old cluster. */
            history.replaceState(null, "", location.pathname);
            await new Promise((resolve) => setTimeout(resolve, RECONNECT_DELAY_MS));
        }
    }

    /* Streams events to the page until the cluster is replaced or the connection is lost. */
    async streamEvents() {
        const response = await fetch("events");
        const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();

        await this.reset();
        for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
            page.append(chunk.value);
        }
    }

    /* Resets the view to an empty log and builds the controls for the current cluster. */
    async reset() {
        const nodes = parseList(await sendStep("nodes")).map(pairsToObject);
        const names = nodes.map(({ name }) => name);
        const run = (step) => this.stepBar.run(step);
        const hint = "Connect a client to any address below, for example: ";
        const example = `redis-cli -p ${nodes[0].port} ADDJOB mail hello 0`;

        await this.stepBar.reset(names);
        this.panels = nodes.slice(0, NODES_MAX).map((node) => new NodePanel(node, names, run));
        this.shownDiagnosesKey = undefined;

        page.showRun({ title: "Nodes", log: "" });
        page.view.addToSummary(
            element("p", { className: "facts" }, hint, element("code", {}, example)),
            element("ul", { className: "nodes" }, ...this.panels.map((panel) => panel.root)),
        );
        page.view.feed.limitEvents(EVENTS_MAX);
        page.view.feed.addFlushListener(() => this.onNewEvents());
        this.showPauseState();
    }

    onNewEvents() {
        for (const panel of this.panels) {
            panel.update(page.view);
        }
        this.diagnosisTimer ??= setTimeout(() => this.refreshDiagnoses(), DIAGNOSIS_INTERVAL_MS);

        /* The event that the URL refers to may have just arrived. */
        if (!page.view.hasSelection()) {
            page.selectEventFromHash();
        }
    }

    /* Lists the duplicate and lost jobs. Leftover jobs are omitted because a client may still fetch them. */
    async refreshDiagnoses() {
        const { view } = page;
        const reply = await sendStep("why events").catch(() => ""); // streamForever reports a lost connection
        const wasReset = view !== page.view;

        this.diagnosisTimer = undefined;

        if (wasReset) {
            return;
        }
        const diagnoses = [];

        for (const line of parseList(reply) ?? []) {
            parseWhyLine(view.log, diagnoses, line);
        }

        /* Skip needless redraws, which could replace a link mid-click. Comparing the whole reply would not
         * work, because its notes include an age that changes as time passes. */
        const shown = diagnoses.filter(isDuplicateOrLost);
        const key = JSON.stringify(shown.map(({ kind, job, text }) => [kind, job.id, text]));

        if (key !== this.shownDiagnosesKey) {
            view.replaceDiagnoses(shown);
            this.shownDiagnosesKey = key;
        }
    }

    /* Events that arrive while the display is paused are buffered and shown on resume. */
    togglePause() {
        page.view.feed.togglePause();
        this.showPauseState();
    }

    showPauseState() {
        if (page.view.feed.isPaused) {
            this.pauseButton.textContent = "Resume";
            page.setSummary("Paused. The cluster is still running.");
        } else {
            this.pauseButton.textContent = "Pause";
            page.setSummary("Live. Add a job or crash a node to see how the cluster responds.");
        }
    }
}

document.addEventListener("DOMContentLoaded", () => new LiveCluster().streamForever());
