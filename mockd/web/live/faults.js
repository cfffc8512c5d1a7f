/* SPDX-License-Identifier: MIT */
/* The web UI's list of what the `faults` query returns: the faults, `chaos` and the background clients. */

const CLIENT_STEP = /^(produce|consume) /i;

/** @param {string} step */
const formatCancelStep = (step) => `cancel "${step.replace(/["\\]/g, "\\$&")}"`;

class FaultList {
    /** @param {StepBar} stepBar */
    constructor(stepBar) {
        this.stepBar = stepBar;
        this.root = element("ul", { className: "faults", ariaLabel: "Faults and background clients" });

        /** @type {Map<number, HTMLElement>} by the activity's number */
        this.items = new Map();
    }

    /**
     * Leaves the items of running activities in place, because replacing a button would lose a click on it.
     * @param {Activity[]} activities newest first
     */
    update(activities) {
        const running = new Set(activities.map(({ number }) => number));

        for (const [number, item] of this.items) {
            if (!running.has(number)) {
                item.remove();
                this.items.delete(number);
            }
        }
        for (const { number, step } of activities.toReversed()) {
            if (!this.items.has(number)) {
                this.items.set(number, this.addItem(step));
            }
        }
    }

    /**
     * Faults come before the clients, which may be many.
     * @param {string} step
     */
    addItem(step) {
        const isClient = CLIENT_STEP.test(step);
        const remove = singleClickButton("Remove", () => this.stepBar.run(formatCancelStep(step)));
        const item = element(
            "li",
            { className: isClient ? "background" : "fault" },
            element("span", {}, step),
            remove,
        );

        remove.ariaLabel = `Remove ${step}`;
        this.root.insertBefore(item, isClient ? null : this.root.querySelector(".background"));
        return item;
    }
}
