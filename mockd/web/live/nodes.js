/* SPDX-License-Identifier: MIT */
/* The web UI's panel for one node, with its address, its buttons and the state that mockd reports for it. */

const LISTED_QUEUES_MAX = 12; // until the user asks for all of them

/**
 * Leaves the same text in place, because replacing it would clear the user's selection.
 * @param {HTMLElement} target
 * @param {string} text
 */
function updateText(target, text) {
    if (target.textContent !== text) {
        target.textContent = text;
    }
}

class NodePanel {
    /**
     * @param {ClusterNode} node
     * @param {RunView} view whose log has all of the cluster's nodes
     * @param {StepBar} stepBar
     */
    constructor({ name }, view, stepBar) {
        this.name = name;
        this.view = view;
        this.otherNames = view.log.nodes.map((node) => node.name).filter((each) => each !== name);
        this.isDown = false;
        this.isFrozen = false;
        this.listsAllQueues = false;

        /** @type {ClusterNode & {incidents: string[]} | undefined} */
        this.state = undefined;

        this.crashButton = singleClickButton("Crash", () =>
            stepBar.run(`${this.isDown ? "restart" : "crash"} ${name}`),
        );
        this.freezeButton = singleClickButton("Freeze", () =>
            stepBar.run(`${this.isFrozen ? "thaw" : "freeze"} ${name}`),
        );
        this.upOnlyButtons = [
            button("Add job", () => stepBar.addJob(name)),
            button("Get job", () => stepBar.getJob(name)),
            this.freezeButton,
        ];
        this.contents = element("div", {});
        this.stateBox = element("div", { className: "node-state" }, this.contents);

        /* This is outside `contents`, because a busy cluster replaces those between a press and its release. */
        this.queuesButton = button("", () => {
            this.listsAllQueues = !this.listsAllQueues;
            this.drawState();
        });
        this.queuesButton.className = "more";
        this.address = element("span", { className: "facts" });
        this.root = element(
            "li",
            {},
            element("p", {}, element("b", {}, name), this.address, this.queuesButton),
            this.drawButtons(stepBar),
            this.stateBox,
        );
    }

    /** @param {StepBar} stepBar */
    drawButtons(stepBar) {
        const row = element("p", { className: "steps" }, ...this.upOnlyButtons, this.crashButton);
        const step = `partition ${this.name} | ${this.otherNames.join(" ")}`;

        if (this.otherNames.length > 0) {
            row.append(button("Isolate", () => stepBar.startFault(step, (each) => this.isIsolatedBy(each))));
        }
        return row;
    }

    /**
     * Returns true if the step is a partition that separates this node from all others until it is healed.
     * @param {string} step
     */
    isIsolatedBy(step) {
        if (!step.startsWith("partition ") || step.includes(" for ")) {
            return false;
        }
        const sides = parseSides(this.view.log, step);
        const isAlone = sides.some((side) => side.length === 1 && side[0].name === this.name);

        return isAlone && sides.flat().length > this.otherNames.length;
    }

    /**
     * @param {ClusterNode} node
     * @param {string[]} faultSteps the active faults that affect the node
     */
    update(node, faultSteps) {
        this.isDown = node.outages.includes("down");
        this.isFrozen = node.outages.includes("frozen");

        updateText(this.address, ` ${node.host}:${node.port}`);
        updateText(this.crashButton, this.isDown ? "Restart" : "Crash");
        updateText(this.freezeButton, this.isFrozen ? "Thaw" : "Freeze");
        for (const each of this.upOnlyButtons) {
            each.disabled = this.isDown;
        }

        this.state = { ...node, incidents: [...node.outages, ...faultSteps] };
        this.drawState();
    }

    drawState() {
        const { log } = this.view;
        const sorted = sortQueues(this.state.queues);
        const queues = this.listsAllQueues ? sorted : sorted.slice(0, LISTED_QUEUES_MAX);
        const jobs = this.state.jobs.map((each) => ({
            job: log.identifyJob(each),
            state: each.state,
            worker: each.worker && formatClient(each.worker, each.workerName),
        }));

        /* Look the job up again, because the log forgets the jobs that have no events in it. */
        const follow = (job) => this.view.follow(log.identifyJob(job));
        const paragraphs = drawNodeState({ ...this.state, queues, jobs }, follow, "no jobs");
        const text = paragraphs.map((paragraph) => paragraph.textContent).join("");

        /* Skip needless redraws, which could replace a button mid-click. */
        if (text !== this.contents.textContent) {
            this.contents.replaceChildren(...paragraphs);
        }

        this.queuesButton.hidden = sorted.length <= LISTED_QUEUES_MAX;
        this.queuesButton.disabled = this.queuesButton.hidden;
        this.root.classList.toggle("expanded", this.listsAllQueues && !this.queuesButton.hidden);
        updateText(
            this.queuesButton,
            this.listsAllQueues ? "Show fewer queues" : `Show all ${sorted.length} queues`,
        );
    }
}
