/* SPDX-License-Identifier: MIT */
/* Chooses a second run to show beside the current one, and finds where the two diverge. */

/* Fills the "Compare with…" dropdown, which calls onChoose(log), or onChoose(undefined) to stop comparing. */
function initCompareMenu(select, runs, onChoose) {
    const runOptions = runs.slice(0, OPTIONS_MAX).map((run, i) => option(i, runName(run)));

    select.append(option("", "Compare with…"), option("file", "Another log file…"), ...runOptions);
    select.onchange = () => {
        if (select.value === "") {
            onChoose(undefined);
        } else if (select.value === "file") {
            chooseLogFile(onChoose);
        } else {
            onChoose(parseLog(runs[Number(select.value)]));
        }
    };
}

function chooseLogFile(onChoose) {
    const input = element("input", { type: "file" });

    input.onchange = async () => {
        const [firstRun = {}] = splitLog(await input.files[0].text());

        onChoose(parseLog(firstRun));
    };
    input.click();
}

/* Compares two logs, and marks the first difference in both. */
class Comparison {
    constructor(log, other) {
        this.logs = [log, other];
        this.commonCount = countCommonEvents(log, other);
        this.isIdentical = this.logs.every(({ events }) => events.length === this.commonCount);

        if (!this.isIdentical) {
            const mark = { index: this.commonCount, text: "The runs diverge here", className: "difference" };

            log.marks.push(mark);
            other.marks.push(mark);
        }
    }

    removeMarks() {
        for (const log of this.logs) {
            log.marks = log.marks.filter((mark) => mark.className !== "difference");
        }
    }

    describe() {
        return this.isIdentical
            ? "The runs are identical."
            : `The runs diverge after ${count(this.commonCount, "event")}.`;
    }
}

/* Counts the events before the first difference. Jobs are compared by name, as their IDs are random. */
function countCommonEvents(log, other) {
    const length = Math.min(log.events.length, other.events.length);

    for (let i = 0; i < length; i++) {
        const ours = log.events[i];
        const theirs = other.events[i];

        if (ours.us !== theirs.us || log.shorten(ours.text) !== other.shorten(theirs.text)) {
            return i;
        }
    }
    return length;
}
