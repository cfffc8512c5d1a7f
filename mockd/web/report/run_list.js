/* SPDX-License-Identifier: MIT */
/* The searchable list of the runs in a report, with the failures first. */

const DIAGNOSES_PER_RUN_MAX = 3;
const GOT_CHARS_MAX = 80;
const STEP_CHARS_MAX = 60;
const ONLY_FAILED = "failed"; // the checkbox, in a link
const REAL_CLUSTER_LINE = /^\S+ cluster \d+ on real /m;
const WHY_LINES = /^\S+ why (?<detail>.*)$/gm;

class RunList {
    /* Calls onMove(place) when the user changes a filter. */
    constructor(root, runs, onMove) {
        const entries = runs.map((run, i) => {
            const row = drawRunRow(run, i + 1);

            return { row, hasFailed: run.result === "failed", text: collectRowText(row) };
        });
        const failures = entries.filter((entry) => entry.hasFailed);
        const others = entries.filter((entry) => !entry.hasFailed);

        this.root = root;
        this.entries = [...failures, ...others];
        this.search = root.querySelector(".find");
        this.onlyFailed = root.querySelector(".only-failed");
        this.lastOpened = undefined; // the link that the user last left the list by

        const onChange = () => {
            this.applyFilters();
            onMove(this.getPlace());
        };

        this.search.oninput = onChange;
        this.onlyFailed.onchange = onChange;
        root.onclick = ({ target }) => {
            this.lastOpened = target.closest("a") ?? this.lastOpened;
        };
        root.querySelector(".list tbody").append(...this.entries.map(({ row }) => row));

        /* The runs in a log file have no results or times. */
        this.onlyFailed.parentElement.hidden = runs.every((run) => run.result === undefined);
        hideEmptyColumns(root.querySelector(".list"));
    }

    getPlace() {
        return { run: "", search: this.search.value, toggled: this.onlyFailed.checked ? ONLY_FAILED : "" };
    }

    showIn(parent, { search, toggled }) {
        this.search.value = search;
        this.onlyFailed.checked = toggled === ONLY_FAILED;
        this.applyFilters();
        parent.replaceChildren(this.root);
        this.lastOpened?.focus(); // also scrolls back to it
    }

    applyFilters() {
        const pattern = compileSearch(this.search.value);

        for (const { row, hasFailed, text } of this.entries) {
            const isExcluded = this.onlyFailed.checked && !hasFailed;

            row.hidden = isExcluded || !pattern.test(text);
        }
        const isEmpty = this.entries.every(({ row }) => row.hidden);

        this.root.querySelector(".nothing").textContent = isEmpty ? this.explainEmptyList() : "";
    }

    explainEmptyList() {
        const scenarios = this.onlyFailed.checked ? "failed scenarios" : "scenarios";
        const query = this.search.value.trim();

        return query === "" ? `There are no ${scenarios}.` : `No ${scenarios} match "${query}".`;
    }
}

function hideEmptyColumns(table) {
    const [head, ...rows] = table.rows;

    for (const { cellIndex } of head.cells) {
        const isEmpty = rows.every((row) => row.cells[cellIndex].textContent === "");

        for (const row of table.rows) {
            row.cells[cellIndex].hidden = isEmpty;
        }
    }
}

/* Returns the folded text of a row, with a space between its parts. */
function collectRowText(row) {
    const parts = [...row.cells].flatMap((cell) => [...cell.childNodes]);

    return foldText(parts.map((part) => part.textContent).join(" "));
}

function drawRunRow(run, number) {
    const name = element("a", { href: `#${number}` }, ...isolatePhrases(runName(run)));
    const path = element("div", { className: "path", textContent: run.title ? run.path : "" });
    const about = element("td", {}, name, ...listTags(run).map(drawTag), path);
    const clusterTime = run.cluster_us === undefined ? "" : formatClusterTime(run.cluster_us);
    const realTime = run.real_us === undefined ? "" : `${(run.real_us / SECOND_US).toFixed(2)} s`;
    const times = [clusterTime, realTime].map((text) => element("td", { className: "number" }, text));

    if (run.result === "failed") {
        for (const reason of [summarizeFailure(run), ...summarizeDiagnoses(run.log ?? "")]) {
            about.append(element("div", { className: "reason" }, reason));
        }
    }
    return element("tr", {}, drawResult("td", run.result), about, ...times);
}

const drawTag = (text) => element("span", { className: "tag" }, text);

/* Returns what sets a run apart from a single one on the mock. */
function listTags(run) {
    const tags = [];

    if (REAL_CLUSTER_LINE.test(run.log ?? "")) {
        tags.push("real Disque");
    }
    if (isSpawned(run)) {
        tags.push(SPAWNED_LABEL);
    }
    if (run.seedCount !== undefined) {
        tags.push(describeSeeds(run));
    }
    return tags;
}

function summarizeFailure({ source = "", line, why, expected = "no error", got }) {
    const step = source.split("\n")[line - 1]?.trim();
    const prefix = step ? `line ${line}: ${truncate(step, STEP_CHARS_MAX)}: ` : "";

    if (why !== undefined) {
        return prefix + why;
    }
    if (got === undefined) {
        return `${prefix}expected ${expected}`;
    }
    return `${prefix}expected ${expected}, got ${truncate(got, GOT_CHARS_MAX)}`;
}

const compareNotesLast = (a, b) => Number(isNote(a)) - Number(isNote(b));

/* Returns a sentence for each of the first few different diagnoses. Parsing every log in a report would be
 * slow, so this reads only the `why` lines and cannot refer to jobs by number. */
function summarizeDiagnoses(logText) {
    const diagnoses = [...logText.matchAll(WHY_LINES)].map(
        (line) => DIAGNOSIS.exec(line.groups.detail)?.groups,
    );
    const causes = Map.groupBy(diagnoses.filter(Boolean).sort(compareNotesLast), diagnosisKey);
    const sentences = [...causes.values()].slice(0, DIAGNOSES_PER_RUN_MAX).map(summarizeCause);

    if (causes.size > DIAGNOSES_PER_RUN_MAX) {
        sentences.push("Open the scenario for more diagnoses.");
    }
    return sentences;
}

/* The first diagnosis represents the others with its cause. */
function summarizeCause(diagnoses) {
    const { kind, subject, queue, text } = diagnoses[0];

    if (kind === "note") {
        return `${subject}: ${text}.`;
    }
    if (diagnoses.length === 1) {
        return `A job${inQueue(queue)} was ${VERDICTS[kind]}: ${text}.`;
    }
    const example = diagnoses.every((each) => each.text === text) ? "" : ", for example";

    return `${diagnoses.length} jobs${inQueue(queue)} were ${VERDICTS[kind]}${example}: ${text}.`;
}

/* Returns a summary such as "3 scenarios, 1 failed, 2 passed". */
function summarizeResults(runs) {
    const parts = [count(runs.length, "scenario")];

    for (const result of ["failed", "passed", "replayed", "skipped"]) {
        const total = runs.filter((run) => run.result === result).length;

        if (total > 0) {
            parts.push(`${total} ${result}`);
        }
    }
    return parts.join(", ");
}
