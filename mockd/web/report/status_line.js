/* SPDX-License-Identifier: MIT */
/* The line above the chart, which says what is not shown and offers to widen the focus. */

/**
 * @param {HTMLElement} root
 * @param {RunView} view
 */
function drawStatusLine(root, view) {
    const { chart } = view;
    const focus = view.currentFocus();
    const job = chart.followed;

    root.replaceChildren();
    for (const sentence of listFindings(view)) {
        root.append(element("strong", {}, sentence), " ");
    }
    root.append(...listOmissions(view).map((sentence) => `${sentence} `));

    if (focus.trace !== undefined && job !== undefined) {
        const showJob = link(`Show all events for ${job.name}`, () => chart.follow(job));

        root.append(showJob, " ");
    }
    if (focus.jobs !== undefined) {
        root.append(link("Show everything", () => chart.follow(undefined)));
    }
}

/**
 * Returns the sentences that answer what the user has just asked for.
 * @param {RunView} view
 * @returns {string[]}
 */
function listFindings(view) {
    const hasRows = view.chart.panes.some((pane) => pane.placement.rows.length > 0);
    const job = view.chart.followed;
    const sentences = [];

    if (job?.eventIndices.length === 0) {
        sentences.push(`The log has no events for ${job.name}${inQueue(job.queue)} (${job.id}).`);
    }
    if (view.comparison !== undefined) {
        sentences.push(view.comparison.describe());
    }
    if (view.isLinkBroken) {
        sentences.push("The linked event cannot be found in this log.");
    }
    if (!hasRows && view.log.events.length > 0) {
        sentences.push(explainEmptyChart(view));
    }
    return sentences;
}

/**
 * @param {RunView} view
 * @returns {string}
 */
function explainEmptyChart({ chart, filterBar }) {
    const { search, matchesSearch } = filterBar.readSettings();

    if (search === ANY) {
        return "No events match the filters.";
    }
    const hidden = chart.panes.flatMap(({ log }) => log.events.filter((event) => matchesSearch(log, event)));

    if (hidden.length === 0) {
        return `No events match "${search}".`;
    }
    return `The filters hide ${count(hidden.length, "event")} matching "${search}".`;
}

/**
 * @param {RunView} view
 * @returns {string[]}
 */
function listOmissions({ chart, log, run, comparison }) {
    const { panes, layout } = chart;
    const eventCount = log.events.length;
    const rowCount = panes[0].placement.rows.length;
    const overflows = panes.flatMap((pane) => pane.diagram.overflows);
    const hiddenBarCount = overflows.reduce((sum, overflow) => sum + overflow.count, 0);
    const skippedCount = panes.reduce((sum, pane) => sum + pane.log.skipped, 0);
    const omittedCount = panes.reduce((sum, pane) => sum + pane.log.omittedCount, 0);
    const sentences = [];

    if (eventCount === 0) {
        sentences.push(explainEmptyLog(run));
    } else if (rowCount < eventCount) {
        sentences.push(`Showing ${rowCount} of ${count(eventCount, "event")}.`);
    }
    if (omittedCount > 0) {
        sentences.push(`The page lacks ${count(omittedCount, "earlier event")}, which a search cannot find.`);
    }
    if (hiddenBarCount > 0 && rowCount > 0) {
        sentences.push(`Not enough room for ${count(hiddenBarCount, "job bar")}.`);
        sentences.push("Filter by job or queue to see more.");
    }
    if (layout.height > chart.printedHeight()) {
        sentences.push(`A printed diagram is limited to ${PRINTED_ROWS_MAX} rows.`);
    }
    if (skippedCount > 0) {
        sentences.push(`${count(skippedCount, "line")} could not be parsed.`);
    }
    for (const { fileName } of [run, comparison?.otherRun].filter((each) => each?.isCut)) {
        sentences.push(
            `1 line could not be used: ${fileName} ends without a line ending, and may be truncated.`,
        );
    }
    return sentences;
}

/**
 * @param {{result?: string, log?: string, cluster_us?: number}} run
 * @returns {string}
 */
function explainEmptyLog(run) {
    if (run.result === undefined || run.log) {
        return "This log contains no events.";
    }
    if (run.cluster_us === undefined) {
        return "No events were recorded because the scenario did not run.";
    }
    return "No events were recorded because this run did not use an in-process cluster.";
}
