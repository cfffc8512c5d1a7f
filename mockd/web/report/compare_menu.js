/* SPDX-License-Identifier: MIT */
/* The "Compare with…" dropdown, which chooses a second run from the report or from a file. */

const FILE_CHOICE = "file";
const NO_CHOICE = "";
const UNDER_MENU = 'under "Compare with…"';

/** @typedef {Partial<FileRun>} ComparableRun */

class CompareMenu {
    /**
     * @param {HTMLElement} root contains the dropdown, its file input and its message
     * @param {ComparableRun} run the run that is shown
     * @param {ComparableRun[]} otherRuns
     * @param {(other: ComparableRun | undefined) => void} onChoose receives undefined to stop comparing
     */
    constructor(root, run, otherRuns, onChoose) {
        this.run = run;
        this.onChoose = onChoose;
        /** @type {HTMLSelectElement} */
        this.select = root.querySelector(".compare");
        /** @type {HTMLInputElement} */
        this.fileInput = root.querySelector(".compare-file");
        this.message = root.querySelector(".compare-message");
        /** @type {ComparableRun[]} an option's value is an index into this list */
        this.choices = [];
        this.chosenValue = NO_CHOICE;
        /** @type {Place | undefined} of a link that needs a file which the user has yet to choose */
        this.awaitedPlace = undefined;
        this.noChoice = option(NO_CHOICE, "Compare with…");
        this.fileChoice = option(FILE_CHOICE, "Another log or report…");

        this.select.append(this.noChoice, this.fileChoice, ...this.addChoices(otherRuns));
        this.select.onchange = () => this.onChange();
        this.fileInput.onchange = () => this.openFile(this.fileInput.files[0]);
    }

    /**
     * @param {ComparableRun[]} runs
     * @returns {HTMLOptionElement[]}
     */
    addChoices(runs) {
        return runs.map((run) => option(this.choices.push(run) - 1, runName(run)));
    }

    onChange() {
        if (this.select.value !== FILE_CHOICE) {
            this.choose(this.select.value);
            return;
        }

        /* The user may cancel the dialog, or choose a file that is refused. */
        this.select.value = this.chosenValue;
        this.fileInput.click();
    }

    /** @param {string} value */
    choose(value) {
        const isComparing = value !== NO_CHOICE;

        this.chosenValue = value;
        this.select.value = value;
        this.noChoice.textContent = isComparing ? "Stop comparing" : "Compare with…";
        this.message.textContent = "";
        this.onChoose(isComparing ? this.choices[Number(value)] : undefined);
    }

    /** @param {ComparableRun | undefined} run a run of the report, or undefined to stop comparing */
    chooseRun(run) {
        if (run !== undefined && !this.choices.includes(run)) {
            this.select.append(...this.addChoices([run]));
        }
        this.choose(run === undefined ? NO_CHOICE : String(this.choices.indexOf(run)));
    }

    /** @param {Place} place */
    askForFile(place) {
        this.awaitedPlace = place;
        this.message.textContent = `This link compares the run with ${place.file}. Choose it ${UNDER_MENU}.`;
    }

    /** @param {File} file */
    async openFile(file) {
        const { runs: allRuns, warning = "", problem } = await readRunsFromFile(file);

        this.fileInput.value = ""; // otherwise, choosing the same file again would not count as a change
        if (problem !== undefined) {
            this.message.textContent = problem;
            return;
        }
        const runs = allRuns.filter((run) => run.log !== undefined);
        const linked = runs.find((run) => isLinkedRun(run, this.awaitedPlace));
        const counterpart = linked ?? findCounterpart(this.run, runs);
        const others = runs.filter((run) => run !== counterpart);
        const options = this.addChoices(counterpart === undefined ? runs : [counterpart, ...others]);

        this.fileChoice.after(element("optgroup", { label: file.name }, ...options));
        if (counterpart !== undefined) {
            this.choose(options[0].value);
            this.message.textContent = warning;
            return;
        }
        this.choose(NO_CHOICE);
        this.message.textContent = `${file.name} has ${runs.length} runs. Choose one ${UNDER_MENU}. ${warning}`;
        this.select.focus();
    }
}

/**
 * Returns true if the place compares with this run of a file.
 * @param {ComparableRun | undefined} run
 * @param {Place | undefined} place
 */
function isLinkedRun(run, place) {
    return place !== undefined && run?.fileName === place.file && String(run.numberInFile) === place.fileRun;
}

/**
 * Returns the only candidate, or else the only one with the same name as `run`, if any.
 * @param {ComparableRun} run
 * @param {FileRun[]} candidates
 * @returns {FileRun | undefined}
 */
function findCounterpart({ path = "" }, candidates) {
    const samePath = candidates.filter((each) => each.path === path);

    /* The two runs may have been started from different directories. */
    const sameFile = candidates.filter((each) => last(each.path.split("/")) === last(path.split("/")));

    return [candidates, samePath, sameFile].find((matches) => matches.length === 1)?.[0];
}
