/* SPDX-License-Identifier: MIT */
/* The entry point and navigation of the sweep report. The URL fragment selects the trial, so links can be
 * shared and the Back button works. */

class SweepPage {
    constructor(sweep) {
        this.sweep = sweep;
        this.overviewScrollY = 0; // restored when the user returns from the details on a small screen

        showOverview(sweep);
        this.applyHash();
        window.onhashchange = () => this.applyHash();
        document.onkeydown = (press) => this.onKey(press);
    }

    onKey(press) {
        if (isBrowserShortcut(press)) {
            return;
        }
        if (press.key === "n") {
            this.stepToFailure(1);
        } else if (press.key === "p") {
            this.stepToFailure(-1);
        }
    }

    /* Shows the next failure if `offset` is 1, or the previous one if it is -1. Wraps around at both ends. */
    stepToFailure(offset) {
        const { failures } = this.sweep;

        if (failures.length === 0) {
            return;
        }
        const current = this.sweep.failureOf(this.findChosenTrial()) ?? failures[0];
        const index = (failures.indexOf(current) + offset + failures.length) % failures.length;

        location.hash = failures[index].first.address;
    }

    findChosenTrial() {
        /* Encode the address as the browser does. Decoding the fragment would fail at a stray "%". */
        return this.sweep.trials.find((trial) => new URL(trial.address, location).hash === location.hash);
    }

    applyHash() {
        const chosen = this.findChosenTrial();
        const trial = chosen ?? this.sweep.failures[0]?.first ?? this.sweep.trials[0];
        const focused = document.activeElement;

        /* On a small screen, the details of a chosen trial replace the overview. */
        if (!document.body.classList.contains("shows-detail")) {
            this.overviewScrollY = window.scrollY;
        }
        document.body.classList.toggle("shows-detail", chosen !== undefined);
        window.scrollTo(0, chosen === undefined ? this.overviewScrollY : 0);

        this.showDetails(trial);
        this.highlightLinks(trial);
        if (chosen !== undefined) {
            showCurrentCell();
        }

        /* The link or button that was used may have been replaced or hidden. */
        if (!focused.checkVisibility()) {
            const details = find(".detail");

            (details.checkVisibility() ? details : find('.cell[tabindex="0"]')).focus({
                preventScroll: true,
            });
        }
    }

    showDetails(trial) {
        const details = find(".detail");

        details.replaceChildren(this.drawNavigation(trial), ...drawTrial(this.sweep, trial));
        details.scrollTop = 0;

        /* Tests usually report errors at the end of their output. */
        const output = find(".printed");

        output?.scrollTo(0, output.scrollHeight);
    }

    drawNavigation(trial) {
        const failure = this.sweep.failureOf(trial);
        const total = this.sweep.failures.length;
        const back = element("a", { className: "back", href: "#" }, "← All runs");
        const navigation = element("p", { className: "navigation" }, back);
        const drawButton = (text, title, offset) =>
            element("button", { type: "button", title, onclick: () => this.stepToFailure(offset) }, text);

        if (failure !== undefined && total > 1) {
            navigation.append(
                `Failure ${failure.number} of ${total}`,
                drawButton("‹", "Previous failure (p)", -1),
                drawButton("›", "Next failure (n)", 1),
            );
        }
        return navigation;
    }

    highlightLinks(trial) {
        const related = this.sweep.failureOf(trial)?.trials ?? [trial];
        const relatedAddresses = related.map((each) => each.address);
        const cellAddresses = this.sweep.trialsAt(trial.fault, trial.command).map((each) => each.address);

        for (const link of document.querySelectorAll(".cell, .failures a")) {
            const address = link.getAttribute("href");
            const isCell = link.matches(".cell");

            /* A cell stands for all of its trials, but links to only one. */
            const isCurrent = isCell ? cellAddresses.includes(address) : address === trial.address;

            link.classList.toggle("related", isCurrent || relatedAddresses.includes(address));
            link.ariaCurrent = String(isCurrent);
            link.tabIndex = isCell && !isCurrent ? -1 : 0; // the arrow keys reach the other cells
        }
    }
}

function showCurrentCell() {
    const cell = find('.cell[aria-current="true"]');

    revealCell(cell);

    /* Scrolling would move the list of failures away from a user who is choosing from it. */
    if (!find(".failures").contains(document.activeElement)) {
        cell.scrollIntoView({ block: "nearest" });
    }
}

document.addEventListener("DOMContentLoaded", () => {
    const data = JSON.parse(find("script.run-data").textContent);

    if (data.error === undefined) {
        new SweepPage(new Sweep(data));
    } else {
        showError(data);
    }
});
