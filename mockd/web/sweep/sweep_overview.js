/* SPDX-License-Identifier: MIT */
/* The left side of the sweep report: the verdict, the result map, the failures and the coverage gaps. */

const LISTED_COMMANDS_MAX = 3;

function showOverview(sweep) {
    showVerdict(sweep);
    showResultCounts(sweep);
    showMap(sweep);
    showFailures(sweep);
    showCoverageGaps(sweep);
}

function showVerdict(sweep) {
    const { test, took_us } = sweep.data;
    const skipped = sweep.trialsWithResult("skipped").length;
    const cancelled = sweep.trialsWithResult("cancelled").length;
    const failed = sweep.failures.flatMap((failure) => failure.trials).length;
    const runs = count(sweep.trials.length - skipped - cancelled, "run");
    let verdict = `No new failures in ${runs}`;

    if (failed > 0) {
        verdict = `${count(sweep.failures.length, "distinct failure")} in ${failed} of ${runs}`;
    }
    if (cancelled > 0) {
        verdict += `; stopped early, ${cancelled} cancelled`;
    }

    showHeadings(test, verdict);
    find("#summary").textContent = `${runs} in ${formatSeconds(took_us)}`;
}

/* Replaces the overview if the sweep could not finish. */
function showError({ test, error }) {
    showHeadings(test, "No verdict");
    find(".failures").append(element("pre", { className: "printed" }, ...isolatePhrases(error)));
}

function showHeadings(test, verdict) {
    find(".top h1").append("scn sweep ", element("code", {}, test));
    find(".verdict").textContent = verdict;
    document.title = `${verdict} – ${test}`;
}

/* This list doubles as the map's legend. */
function showResultCounts({ trials }) {
    for (const { name, sign } of RESULTS.toReversed()) {
        const total = trials.filter((trial) => resultOf(trial) === name).length;

        if (total > 0) {
            const item = element("li", { className: resultClass(name) });

            item.append(element("i", {}, sign), ` ${total} ${name}`);
            find(".results").append(item);
        }
    }
}

function showMap(sweep) {
    const faults = sweep.data.faults.filter(({ name }) => sweep.trials.some((trial) => trial.fault === name));
    const commands = unique(sweep.trials.map((trial) => trial.command));
    const rows = commands.map((command) => buildMapRow(sweep, command, faults));

    /* Replace the URL, so that the arrow keys do not fill the browser's history. */
    drawMap(find(".map"), faults, rows, (link) => location.replace(link.hash));
}

function buildMapRow(sweep, command, faults) {
    const trials = sweep.trials.filter((trial) => trial.command === command);
    const requests = sweep.data.commands.find(({ name }) => name === command); // undefined for "connect"
    const isPartlyTested = requests !== undefined && requests.hit < requests.sent;

    return {
        name: command,
        isClean: trials.every((trial) => resultOf(trial) === "passed"),
        note: isPartlyTested ? `${requests.hit} of ${requests.sent}` : "",
        cells: faults.map((fault) => buildMapCell(sweep, fault.name, command)),
    };
}

/* Builds the cell for one fault and command, which links to the first trial with the most severe result. */
function buildMapCell(sweep, fault, command) {
    const trials = sweep.trialsAt(fault, command);

    if (trials.length === 0) {
        return undefined;
    }
    const resultNames = trials.map(resultOf);
    const worst = RESULTS.findLast(({ name }) => resultNames.includes(name));
    const worstTrials = trials.filter((trial) => resultOf(trial) === worst.name);
    const isUnanimous = worstTrials.length === trials.length;

    const failure = sweep.failureOf(worstTrials[0]);
    const label = worst.shortName ?? worst.name;
    const title = `${fault} at ${command}: ${worst.name}`;

    return {
        result: worst.name,
        sign: worst.sign,
        text: isUnanimous ? label : `${worstTrials.length} of ${trials.length}`,
        title: failure === undefined ? title : `${title} (failure ${failure.number})`,
        address: worstTrials[0].address,
        failureNumber: failure?.number,
    };
}

function showFailures(sweep) {
    if (sweep.failures.length === 0) {
        return;
    }
    const heading = element("h3", {}, "Failures ", element("small", {}, "numbered as in the table"));
    const items = sweep.failures.map((failure) => drawFailure(sweep, failure));

    find(".failures").append(heading, element("ol", {}, ...items));
}

function drawFailure(sweep, { number, first, trials }) {
    const outcome = `${formatResult(resultOf(first))} in ${count(trials.length, "run")}`;
    const badge = element("b", { className: `badge ${resultClass(resultOf(first))}` }, number);
    const headline = element("span", { className: "headline" }, ...isolatePhrases(sweep.headline(first)));
    const points = element("span", { className: "points" }, `${outcome}: ${formatInjectionPoints(trials)}`);

    return element("li", {}, element("a", { href: first.address }, badge, headline, points));
}

function showCoverageGaps(sweep) {
    const items = describeCoverageGaps(sweep).map((gap) => element("li", {}, gap));

    if (items.length > 0) {
        find(".untested").append(element("h3", {}, "Coverage gaps"), element("ul", {}, ...items));
    }
}

function describeCoverageGaps(sweep) {
    const { results, commands, only, caveats = "" } = sweep.data;
    const gaps = [];
    const untested = commands
        .filter(({ sent, hit }) => hit < sent)
        .map(({ name, sent, hit }) => `${sent - hit} × ${name}`);

    if (untested.length > 0) {
        gaps.push(`Requests with no fault injected: ${untested.join(", ")}`);
    }

    /* Only inconclusive results, such as "skipped", come with a `meaning`. */
    for (const { name, meaning } of results) {
        const trials = sweep.trialsWithResult(name);

        if (meaning !== undefined && trials.length > 0) {
            const runs = count(trials.length, "run");

            gaps.push(`${runs} ${name}: ${formatInjectionPoints(trials)}. ${capitalize(meaning)}.`);
        }
    }

    if (only !== undefined) {
        gaps.push(`The sweep was limited by --only ${only}`);
    }
    const caveatLines = caveats.split("\n").filter((line) => line !== "");

    return [...gaps, ...caveatLines.map(capitalize)];
}

/* Lists the trials' injection points, combining faults that hit the same commands, e.g.
 * "reply-lost, reply-truncated at GETJOB; hang at HELLO, CLIENT and 9 more". */
function formatInjectionPoints(trials) {
    const faultsByCommands = new Map();

    for (const fault of unique(trials.map((trial) => trial.fault))) {
        const commands = formatCommands(trials.filter((trial) => trial.fault === fault));
        const others = faultsByCommands.get(commands) ?? [];

        faultsByCommands.set(commands, [...others, fault]);
    }
    return [...faultsByCommands]
        .map(([commands, faults]) => `${faults.join(", ")} at ${commands}`)
        .join("; ");
}

function formatCommands(trials) {
    const commands = unique(trials.map((trial) => trial.command));

    if (commands.length <= LISTED_COMMANDS_MAX) {
        return commands.join(", ");
    }
    const [first, second, ...rest] = commands;

    return `${first}, ${second} and ${rest.length} more`;
}
