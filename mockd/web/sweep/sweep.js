/* SPDX-License-Identifier: MIT */
/* The data of the report that `scn sweep --html` writes, and the wording that the report's parts share. The
 * data comes from a <script type="application/json" class="run-data"> element that is appended to the page:
 *
 *     test, only       the test command, and the value of --only if given
 *     took_us          the duration of the sweep
 *     caveats          one line for each thing that the sweep did not check, if any
 *     setupCommands    comma-separated connection setup commands, e.g. "HELLO,AUTH"
 *     hitPrefix        the start of the transcript comment that precedes a faulted request
 *     target           the phrase in a fault's description that is replaced with the faulted command
 *     error            why the sweep could not finish; if present, it replaces the remaining members
 *     faults           [{name, description, isBefore, hasEffect, hasReply}]; see fault_kind
 *     results          [{name, meaning}], in order of increasing severity
 *     commands         [{name, sent, hit}]: how many requests were sent, and how many had a fault injected
 *     failures         the index of the first trial in each failure group, most severe first
 *     trials           [{fault, command, number, targetCommand, result, took_us}], one for each run
 *
 * A trial also has these fields:
 *
 *     address          the run's URL fragment, e.g. "#closed-at-ADDJOB-2"
 *     isAllowed        true if the failure is on the allow list
 *     hasFailedEarly   true if the run failed before its fault triggered
 *     wasResent        true if the target request was resent
 *     group            the index of the first trial in this trial's failure group
 *     summary          the failure summary
 *     diagnoses        the job diagnoses
 *     newOutput        output lines that differ from the baseline
 *     outputTail       the tail of the full output
 *     transcript       the transcript excerpt; see transcript_print_excerpt
 *     rerunCommand     the command line that reproduces the run
 *
 * Data from the test or the cluster is always inserted as text and is never parsed as HTML. */

/* In order of increasing severity. Each result has a sign, so that the report does not rely on color. */
const RESULTS = [
    { name: "passed", sign: "✓", shortName: "ok" },
    { name: "skipped", sign: "·" },
    { name: "cancelled", sign: "·" },
    { name: "missed", sign: "○" },
    { name: "known", sign: "≈" },
    { name: "failed early", sign: "!", shortName: "early" },
    { name: "hung", sign: "∞" },
    { name: "failed", sign: "✗" },
    { name: "added twice", sign: "+", shortName: "twice" },
    { name: "lost", sign: "−" },
];

const find = (selector) => document.querySelector(selector);
const capitalize = (text) => text[0].toUpperCase() + text.slice(1);

function resultOf(trial) {
    if (trial.hasFailedEarly) {
        return "failed early";
    }
    return trial.isAllowed ? "known" : trial.result;
}

function formatResult(name) {
    const { sign } = RESULTS.find((result) => result.name === name);

    return `${sign} ${name}`;
}

/* Formats a duration as "9.5 s", "95 s" or "1 min 45 s". */
function formatSeconds(us) {
    const seconds = us / SECOND_US;

    if (seconds < 10) {
        return `${seconds.toFixed(1)} s`;
    }
    if (seconds < 100) {
        return `${seconds.toFixed(0)} s`;
    }
    return `${Math.floor(seconds / 60)} min ${Math.floor(seconds % 60)} s`;
}

class Sweep {
    constructor(data) {
        this.data = data;
        this.trials = data.trials;
        this.failures = data.failures.map((firstIndex, position) => ({
            number: position + 1,
            first: data.trials[firstIndex],
            trials: data.trials.filter((trial) => trial.group === firstIndex),
        }));
    }

    failureOf(trial) {
        return this.failures.find((failure) => failure.trials.includes(trial));
    }

    faultOf(trial) {
        return this.data.faults.find((fault) => fault.name === trial.fault);
    }

    trialsAt(fault, command) {
        return this.trials.filter((trial) => trial.fault === fault && trial.command === command);
    }

    trialsWithResult(result) {
        return this.trials.filter((trial) => trial.result === result);
    }

    /* Returns why the run neither passed nor failed, or undefined if it did. */
    meaningOf(trial) {
        return this.data.results.find(({ name }) => name === trial.result).meaning;
    }

    headline(trial) {
        if (trial.result === "passed") {
            return "The test passed";
        }
        if (trial.result === "hung") {
            return "The test hung";
        }
        return trial.summary ?? capitalize(this.meaningOf(trial));
    }
}
