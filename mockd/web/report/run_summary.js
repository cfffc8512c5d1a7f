/* SPDX-License-Identifier: MIT */
/* The summary beside the chart: a run's title and result, the reason that it failed, and its scenario. */

const RESULT_LABELS = {
    __proto__: null,
    passed: "✓ passed",
    replayed: "↻ replayed",
    failed: "✗ failed",
    skipped: "– skipped",
};

const LISTED_SEEDS_MAX = 100;
const INVALID_LINE = "(This line has the error. The report omits it and what follows.)";
const SPAWNED_LABEL = "real Disque (--spawn)";

const isSpawned = (run) => run.cluster_us !== undefined && run.log === undefined;
const runName = (run) => run.title || run.path || "";
const formatClusterTime = (us) => formatDuration(Math.round(us / MILLISECOND_US) * MILLISECOND_US);

function drawResult(tag, result) {
    return element(tag, { className: `result ${result}` }, RESULT_LABELS[result] ?? "");
}

function jobLink(job, onClick) {
    return element("span", { className: "job-name", title: job.id }, link(job.name, onClick));
}

/* linkJobs(text) splits text into strings and links to the jobs that it mentions. */
function drawRunSummary(root, run, log, linkJobs) {
    const heading = root.querySelector("h2");

    if (run.result) {
        heading.append(drawResult("span", run.result));
    }
    heading.append(runName(run) || "Cluster");
    root.querySelector(".facts").textContent = listFacts(run, log).join(" · ");
    drawFailure(root.querySelector(".failure"), run, linkJobs);
    drawScenario(root.querySelector(".scenario"), run, linkJobs);
    root.classList.toggle("has-failed", run.result === "failed");
    if (isWideScreen()) {
        root.querySelector(".failure .got")?.scrollIntoView({ block: "nearest" });
    }
}

/* A report shows one run of a scenario, however many seeds it was run with. */
function describeSeeds({ seedCount, failedSeeds }) {
    if (failedSeeds === undefined) {
        return `${seedCount} seeds passed`;
    }
    const seeds = failedSeeds.split(" ");

    return `${seeds.length} of ${seedCount} seeds failed: ${listFirst(seeds, LISTED_SEEDS_MAX)}`;
}

function listFacts(run, log) {
    const facts = [];

    /* Without a title, the path is already in the heading. */
    if (run.title && run.path !== "") {
        facts.push(run.path);
    }
    if (run.cluster_us !== undefined) {
        facts.push(`${formatClusterTime(run.cluster_us)} of cluster time`);
    }
    if (run.seed !== undefined) {
        facts.push(`seed ${run.seed}`);
    }
    if (run.seedCount !== undefined) {
        facts.push(describeSeeds(run));
    }
    if (log.realServer !== undefined) {
        facts.push(`ran in lockstep on ${log.realServer}`);
    }
    if (isSpawned(run)) {
        facts.push(`ran on ${SPAWNED_LABEL}`);
    }
    return facts;
}

/* An invalid scenario is cut off before its error, because nothing can tell which later words are passwords. */
function listSourceLines({ source = "", isInvalid }) {
    const lines = source === "" ? [] : source.replace(/\n$/, "").split("\n");

    return isInvalid ? [...lines, INVALID_LINE] : lines;
}

function drawFailure(section, run, linkJobs) {
    const hasFailed = run.result === "failed";
    const list = element("dl", {});
    const fields = [
        [`Line ${run.line}`, listSourceLines(run)[run.line - 1]],
        ["Fix", run.remedy],
        ["Expected", run.expected],
        ["Got", run.got],
        ["Difference", run.difference],
        ["Reason", run.why],
        ["Notes", run.notes],
        ["Reproduce", hasFailed ? run.command : undefined],
    ];

    for (const [label, text] of fields) {
        if (text) {
            const className = label.toLowerCase().split(" ")[0];

            list.append(element("dt", {}, label), element("dd", { className }, ...linkJobs(text)));
        }
    }
    section.classList.toggle("failed", hasFailed);
    if (list.hasChildNodes()) {
        section.append(list);
    }
}

function drawScenario(section, run, linkJobs) {
    const { line: failedLine } = run;
    const lines = listSourceLines(run);
    const listing = section.querySelector("pre");

    for (const [i, line] of lines.entries()) {
        const failedClass = i + 1 === failedLine ? "failed" : "";
        const commentClass = line.startsWith("#") ? "comment" : "";
        const className = `line ${failedClass} ${commentClass}`;

        listing.append(element("span", { className }, ...linkJobs(`${line}\n`)));
    }
    listing.style.setProperty("--digits", String(lines.length).length);
    section.hidden = lines.length === 0;
    section.open = isWideScreen();
    listing.querySelector(".failed")?.scrollIntoView({ block: "center" });
}
