/* SPDX-License-Identifier: MIT */
/* The right side of the sweep report, which explains the selected trial. The report calls a trial a "run". */

const trialName = ({ fault, command, number }) => `${fault} at ${command} ${number}`;

function drawTrial(sweep, trial) {
    const transcript = new TranscriptView(trial, sweep.faultOf(trial), sweep.data);
    const cause = `${describeInjection(sweep, trial)} ${describeReaction(trial, transcript.executions)}`;
    const parts = [
        drawResult(trial),
        element("h2", {}, ...isolatePhrases(sweep.headline(trial))),
        drawCause(cause.trimEnd(), trial.targetCommand),
    ];
    const addSection = (title, content) => parts.push(element("h3", {}, title), content);

    const failure = sweep.failureOf(trial);
    const related = failure?.trials ?? sweep.trialsAt(trial.fault, trial.command);

    if (related.length > 1) {
        parts.push(drawRelatedRuns(failure ? "Runs with this failure: " : "Related runs: ", related, trial));
    }
    if (trial.transcript) {
        addSection("Transcript", transcript.root);
    }
    if (trial.diagnoses) {
        addSection("Job diagnoses", element("p", { className: "reasons" }, trial.diagnoses));
    }
    addSection("Test output", drawOutput(trial));
    addSection("Reproduce this run", drawCommand(trial.rerunCommand));
    return parts;
}

function drawResult(trial) {
    const result = resultOf(trial);
    const facts = element("span", {}, ` · ${trialName(trial)} · ${formatSeconds(trial.took_us)}`);

    return element("p", { className: `result ${resultClass(result)}` }, formatResult(result), facts);
}

/* A fault's description says what happened, so it is true only of a run that has met the fault. */
function describeInjection(sweep, trial) {
    if (trial.hasFailedEarly) {
        return "The run failed before its fault triggered.";
    }
    if (sweep.meaningOf(trial) !== undefined) {
        return "";
    }
    const description = `${capitalize(sweep.faultOf(trial).description)}.`;
    const placeholder = new RegExp(sweep.data.target, "i");

    return description.replace(placeholder, (phrase) => trial.targetCommand ?? phrase);
}

function describeReaction({ wasResent, result, took_us }, executions) {
    if (wasResent && executions > 1) {
        const remark = result === "passed" ? ", but the test still passes" : "";

        return `The client resends the command, so it is executed twice${remark}.`;
    }
    if (wasResent) {
        return "The client resends the command.";
    }
    if (result === "hung") {
        return `The test is still running after ${formatSeconds(took_us)}.`;
    }
    return "";
}

/* Returns a paragraph in which each occurrence of `command`, if given, is formatted as code. */
function drawCause(text, command) {
    const [start, ...rest] = command === undefined ? [text] : text.split(command);
    const paragraph = element("p", { className: "cause" }, start);

    for (const part of rest) {
        paragraph.append(element("code", {}, command), ...isolateWords(part));
    }
    return paragraph;
}

/* Returns a paragraph of links to `trials`, labeled with only the fields that tell them apart. */
function drawRelatedRuns(caption, trials, chosen) {
    const varies = (field) => trials.some((trial) => trial[field] !== chosen[field]);
    const fields = ["fault", "command", "number"].filter(varies);
    const links = trials.map((trial) =>
        element("a", {
            href: trial.address,
            className: trial === chosen ? "chosen" : "",
            title: trialName(trial),
            textContent: fields.map((field) => trial[field]).join(" "),
        }),
    );

    return element("p", { className: "related" }, caption, ...links);
}

function drawOutput({ outputTail, newOutput = "" }) {
    if (outputTail === undefined) {
        return element("p", { className: "nothing" }, "No output.");
    }
    const newLines = new Set(newOutput.split("\n"));
    const output = element("pre", { className: "printed" });

    for (const line of outputTail.trimEnd().split("\n")) {
        const className = newLines.has(line) ? "new" : "";

        output.append(element("span", { className }, ...isolatePhrases(`${line}\n`)));
    }
    return output;
}

function drawCommand(text) {
    const code = element("code", {}, text);
    const copy = element("button", { type: "button" }, "Copy");

    copy.onclick = async () => {
        /* Select the text too, because some browsers do not let local files write to the clipboard. */
        getSelection().selectAllChildren(code);
        try {
            await navigator.clipboard.writeText(text);
            copy.textContent = "Copied";
        } catch {
            copy.textContent = "Selected"; // the clipboard is unavailable, or permission was denied
        }
    };
    return element("div", { className: "repeat" }, code, copy);
}
