/* SPDX-License-Identifier: MIT */
/* The web UI served by `mockd --web`. It streams the running cluster's event log to page.js for rendering and adds buttons for common
 * steps. Each of those buttons sends a step that the user could also type. */

const EVENTS_MAX = 20000; // maximum number of events kept, because longer logs render slowly
const RECONNECT_DELAY_MS = 500;
const DIAGNOSIS_INTERVAL_MS = 1000; // minimum interval between `why` queries
const NODES_MAX = 50; // maximum number of nodes that get a control panel

/* Sends a step to mockd and returns the reply in scenario notation, e.g. +OK, -ERR …, 3, "text" or [1, 2]. */
async function sendStep(step) {
    const response = await fetch("step", {
        method: "POST",
        headers: { "Content-Type": "application/x-mockd-step" },
        body: step,
    });

    return response.text();
}

/* Parses an array reply as JSON, which matches scenario notation except for rare escapes. Returns undefined if parsing fails. */
function parseList(reply) {
    try {
        return reply.startsWith("[") ? JSON.parse(reply) : undefined;
    } catch {
        return undefined;
    }
}

/* Converts alternating keys and values to an object, e.g. ["name", "A", "port", 7711] to {name: "A", port: 7711}. */
function pairsToObject(list) {
    return Object.fromEntries(list.flatMap((key, i) => (i % 2 === 0 ? [[key, list[i + 1]]] : [])));
}

/* Formats a reply for display. Arrays are shown with one element per line. */
function formatStepReply(reply) {
    return (
        parseList(reply)
            ?.map((each) => `\n${Array.isArray(each) ? each.join(" ") : each}`)
            .join("") ?? reply.replace(/^\+/, "")
    );
}

class NodePanel {
    constructor(cluster, { name, host, port, state }) {
        const others = () => cluster.names.filter((other) => other !== name).join(" ");
        const step = (text, buildStep) => button(text, () => cluster.run(buildStep()));

        this.name = name;
        this.initialState = state;
        this.crash = step("Crash", () => `${this.isDown ? "restart" : "crash"} ${name}`);
        this.freeze = step("Freeze", () => `${this.isFrozen ? "thaw" : "freeze"} ${name}`);
        this.upOnlyButtons = [
            step("Add job", () => `produce ${name} queue=mail count=1`),
            step("Get job", () => `consume ${name} queue=mail count=1`),
            this.freeze,
        ];
        this.state = element("div", { className: "node-state" });
        this.root = element(
            "li",
            {},
            element("b", { textContent: name }),
            element("span", { className: "facts", textContent: ` ${host}:${port}` }),
            element(
                "p",
                { className: "steps" },
                ...this.upOnlyButtons,
                this.crash,
                ...(cluster.names.length > 1
                    ? [step("Isolate", () => `partition ${name} | ${others()}`)]
                    : []),
            ),
            this.state,
        );
    }

    show(view) {
        const { log } = view;
        const node = log.node(this.name);
        const has = (kind) => node.incidents.get(kind)?.end === Infinity;

        if (this.initialState !== "up" && !node.incidents.has(this.initialState)) {
            // the node went down or froze before the oldest event that mockd retains
            startIncident(log, log.events[0], node, this.initialState);
        }

        const parts = describeNode(log, node, log.events.length - 1, (job) => view.follow(log, job));

        this.isDown = has("down");
        this.isFrozen = has("frozen");
        this.crash.textContent = this.isDown ? "Restart" : "Crash";
        this.freeze.textContent = this.isFrozen ? "Thaw" : "Freeze";
        for (const each of this.upOnlyButtons) {
            each.disabled = this.isDown;
        }
        if (this.state.textContent !== parts.map((part) => part.textContent).join("")) {
            this.state.replaceChildren(...parts); // update only when the text changes, so that a button is not replaced mid-click
        }
    }
}

class Cluster {
    constructor() {
        const root = document.getElementById("steps");
        const find = (selector) => root.querySelector(selector);
        const link = () => `${find(".from").value}->${find(".to").value}`;
        const step = (text, buildStep) => button(text, () => this.run(buildStep()));

        this.names = [];
        this.output = find("output");
        this.linkSelects = [find(".from"), find(".to")];
        this.clock = find(".clock");
        this.pause = button("Pause", () => this.togglePause());
        this.output.onclick = () => this.showOutput("", "");
        document.ondrop = (event) => event.preventDefault(); // prevent a dropped file from replacing the live log
        find("form").onsubmit = (event) => {
            event.preventDefault();
            this.run(find(".step").value);
        };
        find(".links").append(
            step("Hold", () => `hold ${link()}`),
            step("Release", () => `release ${link()}`),
            step("Drop", () => `link ${link()} loss=100%`),
            step("Heal all", () => "heal"),
        );
        document.querySelector(".top").append(this.pause);
        this.clock.append(step("Advance clock", () => `advance ${find(".duration").value}`));
    }

    async run(step) {
        this.showOutput(`${step} …`, "");
        try {
            const reply = await sendStep(step);
            const isError = reply.startsWith("-");

            this.showOutput(
                isError ? reply.replace(/^-(ERR|FAILED) /, "") : `${step}: ${formatStepReply(reply)}`,
                isError ? "failed" : "",
            );
        } catch {
            this.showOutput("Cannot connect to mockd.", "failed");
        }
    }

    showOutput(text, result) {
        this.output.textContent = text;
        this.output.className = `${result} ${text.includes("\n") ? "long" : ""}`;
    }

    /* ---- Events ---- */

    /* Resets the view to an empty log and builds the controls for the current cluster. */
    async reset() {
        const nodes = parseList(await sendStep("nodes")).map(pairsToObject);

        this.names = nodes.map(({ name }) => name);
        this.panels = nodes.slice(0, NODES_MAX).map((node) => new NodePanel(this, node));
        for (const select of this.linkSelects) {
            select.replaceChildren(option("*", "any node"), ...this.names.map((name) => option(name, name)));
        }
        document
            .getElementById("usages")
            .replaceChildren(...parseList(await sendStep("help")).map((usage) => option(usage)));
        this.clock.hidden = (await sendStep("advance 0s")).startsWith("-"); // the wall clock cannot be advanced manually
        page.showRun({ title: "Nodes", log: "" });
        page.view.find(".story").append(
            element(
                "p",
                {
                    className: "facts",
                    textContent: "Connect a client to any address below, for example: ",
                },
                element("code", { textContent: `redis-cli -p ${nodes[0].port} ADDJOB mail hello 0` }),
            ),
            element("ul", { className: "nodes" }, ...this.panels.map((panel) => panel.root)),
        );
        page.view.eventsMax = EVENTS_MAX;
        page.view.onFlush = () => {
            this.panels.forEach((panel) => panel.show(page.view));
            this.diagnosisTimer ??= setTimeout(() => this.refreshDiagnoses(), DIAGNOSIS_INTERVAL_MS);
            if (page.view.chart.selected === undefined) {
                page.selectEventFromHash();
            }
        };
    }

    /* Streams events to the page until the cluster is replaced or the connection is lost. */
    async streamEvents() {
        const events = (await fetch("events")).body.pipeThrough(new TextDecoderStream()).getReader();

        await this.reset();
        this.showPauseState();
        for (let part = await events.read(); !part.done; part = await events.read()) {
            page.append(part.value);
        }
    }

    async streamForever() {
        for (;;) {
            await this.streamEvents().catch(() =>
                page.setSummary("Lost the connection to mockd. Reconnecting…"),
            );
            history.replaceState(null, "", location.pathname); // clear the fragment, which refers to an event in the old cluster
            await new Promise((done) => setTimeout(done, RECONNECT_DELAY_MS));
        }
    }

    /* Refreshes the diagnoses of duplicate and lost jobs. Leftover jobs are omitted because a client may still fetch them. */
    async refreshDiagnoses() {
        const { view } = page;
        const reply = await sendStep("why events").catch(() => "");

        this.diagnosisTimer = undefined;
        if (reply === view.why) {
            // skip the redraw to avoid replacing a link mid-click
            return;
        }
        view.why = reply;
        view.log.diagnoses = [];
        for (const line of parseList(reply) ?? []) {
            view.log.parseDiagnosis(line);
        }
        view.log.diagnoses = view.log.diagnoses.filter(({ kind }) => ["duplicate", "lost"].includes(kind));
        view.listDiagnoses();
    }

    /* Pauses or resumes the display. Events that arrive while it is paused are buffered and shown on resume. */
    togglePause() {
        page.view.isPaused = !page.view.isPaused;
        this.showPauseState();
    }

    showPauseState() {
        const { isPaused } = page.view;

        this.pause.textContent = isPaused ? "Resume" : "Pause";
        page.setSummary(
            isPaused
                ? "Paused. The cluster is still running."
                : "Live. Add a job or crash a node to see how the cluster responds.",
        );
    }
}

document.addEventListener("DOMContentLoaded", () => new Cluster().streamForever());
