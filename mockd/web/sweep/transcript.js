/* SPDX-License-Identifier: MIT */
/* Renders the transcript around a fault as a sequence diagram, with one lane per connection on the left and
 * the cluster on the right. Requests that are not relevant to the fault are collapsed into summary rows,
 * which expand when clicked. */

/* ---- Parsing ---- */

/* Matches a request ("A.1> PING"), a deferred reply ("A.1<") or a ">>" line, which contains no request. */
const CLIENT_LINE = /^(?<client>\S+?)(?<sign>>>|>|<)(?: (?<request>.*))?$/;
const WAIT_LINE = /^wait (?<number>\d+)(?<unit>[a-z]+)/;
const UNITS_US = { d: 24 * HOUR_US, h: HOUR_US, m: MINUTE_US, s: SECOND_US, ms: MILLISECOND_US, us: 1 };
const OMITTED_LINE = /^# (?<number>\d+) more$/;

/* The excerpt truncates long lines, so a quoted string may end with TRUNCATION_MARK instead of a quote. */
const TRUNCATION_MARK = "...";
const TRUNCATED_BYTES_MIN = 400; // half a line
const ARGUMENT = /"(?:[^"\\]|\\.)*"?|\S+/g; // a quoted string with backslash escapes, or a bare word
const REPLY_STRING = /"(?:[^"\\\n]|\\.)*"?|\$\w+/g; // a quoted string, or a variable that stands for an ID

const isError = (reply) => /^-[A-Z]/.test(reply); // a negative integer such as -2 is not an error
const isDeferred = (reply) => reply === "later" || reply === "pipelined";
const commandOf = ({ request }) => request.split(" ", 1)[0];

/* Parses the output of transcript_print_excerpt. Returns {exchanges, omitted}, where `omitted` is the number of
 * requests after the excerpt. Each exchange has these fields:
 *
 *     client      the connection, e.g. "A.1"
 *     request     empty for a deferred reply
 *     reply       may have several lines
 *     isHit       true for the fault's target request
 *     isResend    true for a repeat of the target request, which is routine unless the trial has wasResent
 *     pauseUs     the time elapsed since the previous exchange, if any */
function parseTranscript(text, { commands, hitPrefix }) {
    const exchanges = [];
    let upcoming = { pauseUs: 0 }; // fields of the next exchange, from the lines that precede it
    let omitted = 0;

    for (const line of text.split("\n")) {
        const { client, sign, request = "" } = CLIENT_LINE.exec(line)?.groups ?? {};

        if (line.startsWith("  ") && exchanges.length > 0) {
            appendReplyLine(exchanges.at(-1), line.trim());
        } else if (line.startsWith(hitPrefix)) {
            upcoming.isHit = !exchanges.some((each) => each.isHit); // only the first hit is the target
        } else if (line === "# Again") {
            upcoming.isResend = true;
        } else if (WAIT_LINE.test(line)) {
            const { number, unit } = WAIT_LINE.exec(line).groups;

            /* A line that is not drawn, such as "A.1 close", can split a pause into several waits. */
            upcoming.pauseUs += Number(number) * UNITS_US[unit];
        } else if (OMITTED_LINE.test(line)) {
            omitted = Number(OMITTED_LINE.exec(line).groups.number);
        } else if ([">", "<"].includes(sign)) {
            exchanges.push({ client, request: normalizeCommand(request, commands), reply: "", ...upcoming });
            upcoming = { pauseUs: 0 };
        }
    }
    return { exchanges, omitted };
}

function appendReplyLine(exchange, line) {
    exchange.reply += exchange.reply === "" ? line : `\n${line}`;
}

/* Spells the request's command as in `commands`, because clients may use any case. */
function normalizeCommand(request, commands) {
    return request.replace(/^\S+/, (word) => {
        const command = commands.find(({ name }) => name.toUpperCase() === word.toUpperCase());

        return command?.name ?? word;
    });
}

/* ---- Selecting the relevant exchanges ---- */

const SHOWN_AFTER_FAULT = 3; // number of requests shown after the fault if the target is not resent
const SIGNATURE_CHARS = 12;

/* Exchanges with the same signature count as repeats. */
const signatureOf = (exchange) => `${commandOf(exchange)} ${exchange.reply.slice(0, SIGNATURE_CHARS)}`;

/* Sets `executions` to a running count wherever the server executed the target request. Returns the total. */
function markExecutions(exchanges, fault, wasResent) {
    let total = 0;

    for (const exchange of exchanges) {
        const isFaulted = exchange.isHit && !fault.isBefore;
        const isAttempt = isFaulted || (exchange.isResend && wasResent);
        const hasEffect = exchange.isResend || fault.hasEffect;

        if (isAttempt && hasEffect && !isError(exchange.reply)) {
            total++;
            exchange.executions = total;
        }
    }
    return total;
}

/* Splits the exchanges around the fault's target. If there is no target, they all come after the fault. */
function splitAtTarget(exchanges) {
    const index = exchanges.findIndex((each) => each.isHit);

    if (index < 0) {
        return { before: [], target: undefined, after: exchanges };
    }
    return { before: exchanges.slice(0, index), target: exchanges[index], after: exchanges.slice(index + 1) };
}

/* Returns true if `text` has been truncated, and `other` starts with what remains of it. */
function isTruncationOf(text, other) {
    /* A batch reply can be cut just after the start of another job's body, and bodies often start alike. */
    if (new Blob([text]).size < TRUNCATED_BYTES_MIN) {
        return false;
    }
    return text.endsWith(TRUNCATION_MARK) && other.startsWith(text.slice(0, -TRUNCATION_MARK.length));
}

/* Returns {start, text} for the string in a reply that matches a job's body, or undefined. Either may be
 * truncated. `body` is spelled as in the request, which omits unnecessary quotes, unlike a reply. */
function findBody(reply, body) {
    const withOpeningQuote = body.startsWith('"') ? body : `"${body}`;

    for (const match of reply.matchAll(REPLY_STRING)) {
        const [string] = match;

        if (string === body || string === `"${body}"`) {
            return { start: reply.indexOf(body, match.index), text: body };
        }

        /* The body starts at different columns in the request and the reply, so either may be shorter. */
        if (isTruncationOf(string, withOpeningQuote) || isTruncationOf(withOpeningQuote, string)) {
            return { start: match.index, text: string };
        }
    }
    return undefined;
}

/* If the target is an ADDJOB, sets `job` to its body on each later exchange whose reply contains it. */
function markJobReplies({ target, after }) {
    const [command, _queue, body] = target?.request.match(ARGUMENT) ?? [];

    if (body === undefined || command.toUpperCase() !== "ADDJOB") {
        return;
    }
    for (const exchange of after) {
        if (!exchange.isResend && findBody(exchange.reply, body) !== undefined) {
            exchange.job = body;
        }
    }
}

/* Returns the first few exchanges after the fault that use the target's connection or a new one. */
function findReactions(before, target, after, isSetup) {
    const bystanders = new Set(before.map((each) => each.client));
    const seen = new Set(); // hides the repeats when a client retries indefinitely
    const reactions = [];

    if (target !== undefined) {
        bystanders.delete(target.client);
        seen.add(signatureOf(target));
    }
    for (const exchange of after) {
        const signature = signatureOf(exchange);

        if (!bystanders.has(exchange.client) && !isSetup(exchange) && !seen.has(signature)) {
            reactions.push(exchange);
        }
        seen.add(signature);
    }
    return reactions.slice(0, SHOWN_AFTER_FAULT);
}

/* Maps each deferred reply to its request and vice versa. A connection's replies arrive in order. */
function pairDeferredReplies(exchanges) {
    const requests = exchanges.filter((each) => isDeferred(each.reply));
    const partners = new Map();

    for (const reply of exchanges.filter((each) => each.request === "")) {
        const request = requests.find((each) => each.client === reply.client && !partners.has(each));

        /* The reply may answer a request that precedes the excerpt. */
        if (request !== undefined && exchanges.indexOf(request) < exchanges.indexOf(reply)) {
            partners.set(request, reply).set(reply, request);
        }
    }
    return partners;
}

/* Returns the exchanges to show initially: the target, its predecessor, its resends and the replies that
 * contain its job. If the target was not resent, the client's next few requests are shown instead. */
function selectRelevant(exchanges, wasResent, setupCommands) {
    const isSetup = (exchange) => setupCommands.includes(commandOf(exchange).toUpperCase());
    const { before, target, after } = splitAtTarget(exchanges);
    const predecessor = before.findLast((each) => each.client === target.client && !isSetup(each));
    const consequences = wasResent
        ? exchanges.filter((each) => each.isResend || each.job !== undefined)
        : findReactions(before, target, after, isSetup);
    const selected = new Set([predecessor, target, ...consequences].filter(Boolean));
    const partners = pairDeferredReplies(exchanges);

    return exchanges.filter((each) => selected.has(each) || selected.has(partners.get(each)));
}

/* ---- Drawing ---- */

const LANES_MAX = 4; // above this limit, new connections reuse the lanes of finished ones
const SUMMARY_COMMANDS_MAX = 3;
const JOB_OFFSET_MAX = 20;

/* A row's position is the index of its exchange among those shown. Other rows lie between two indices. */
const positionBefore = (index) => index - 0.5;

class TranscriptView {
    /* `sweep` is the report's JSON data, which is documented in sweep.js. */
    constructor({ transcript = "", wasResent, hasFailedEarly }, fault, sweep) {
        const { exchanges, omitted } = parseTranscript(transcript, sweep);

        if (wasResent) {
            markJobReplies(splitAtTarget(exchanges));
        }
        this.fault = fault;
        this.wasResent = wasResent;
        this.hasFailedEarly = hasFailedEarly;
        this.exchanges = exchanges;
        this.omitted = omitted;
        this.executions = markExecutions(exchanges, fault, wasResent);

        /* Each call to draw recomputes these fields. */
        this.connections = new Map();
        this.laneEnds = []; // the position of the last exchange in each lane
        this.rows = [];

        this.root = element("ol", { className: "transcript", tabIndex: -1 });
        this.root.onclick = ({ target }) => target.closest(".label")?.classList.toggle("is-expanded");
        this.draw(selectRelevant(exchanges, wasResent, sweep.setupCommands.split(",")));
    }

    /* Draws the exchanges in `shown` and summarizes the others. */
    draw(shown) {
        this.assignLanes(shown);
        this.rows = [];
        this.addRows(shown);

        const headings = [element("span", {}, "connections"), element("span", {}, "cluster")];

        this.root.style = `--lanes: ${this.laneEnds.length}`;
        this.root.replaceChildren(element("li", { className: "ends" }, ...headings), ...this.rows);
    }

    /* Maps each client to {lane, from, to}, where `from` and `to` index its first and last exchange. */
    assignLanes(shown) {
        const clients = shown.map((each) => each.client);

        this.connections = new Map();
        this.laneEnds = [];
        for (const client of new Set(clients)) {
            const from = clients.indexOf(client);
            const to = clients.lastIndexOf(client);
            const free = this.laneEnds.findIndex((end) => end < from);
            const lane = free >= 0 && this.laneEnds.length >= LANES_MAX ? free : this.laneEnds.length;

            this.laneEnds[lane] = to;
            this.connections.set(client, { lane, from, to });
        }
    }

    addRows(shown) {
        let skipped = [];

        /* Without a target, the fault started before the first connection. */
        if (this.fault.isBefore && !this.hasFailedEarly && !this.exchanges.some((each) => each.isHit)) {
            this.addFault(positionBefore(0));
        }

        for (const exchange of this.exchanges) {
            const position = shown.indexOf(exchange);

            if (position < 0) {
                skipped.push(exchange);
                continue;
            }
            this.addSkipped(skipped, positionBefore(position));
            skipped = [];
            this.addExchange(exchange, position);
        }

        this.addSkipped(skipped, shown.length);
        if (this.omitted > 0) {
            this.addRow("gap", shown.length, `${count(this.omitted, "later request")} omitted`);
        }
    }

    /* Adds and returns a row, drawing a lane for each connection that is active at its position. */
    addRow(className, position, ...children) {
        const lanes = [...this.connections.values()]
            .filter(({ from, to }) => from <= position && position <= to)
            .map((connection) => drawInLane("lane", connection));
        const row = element("li", { className }, ...lanes, ...children);

        this.rows.push(row);
        return row;
    }

    addSkipped(skipped, position) {
        const summary = summarize(skipped);

        if (summary === "") {
            return;
        }
        const button = element("button", { type: "button", title: "Show all requests" });
        const pauseUs = skipped.find((each) => each.pauseUs)?.pauseUs;

        /* A pause is relative to the previous row, so the first row has none. */
        if (this.rows.length === 0) {
            button.append("earlier: ");
        } else if (pauseUs) {
            button.append(element("i", {}, `${formatPause(pauseUs)} later: `));
        }
        button.append(summary);
        button.onclick = () => {
            this.draw(this.exchanges);
            this.root.focus({ preventScroll: true }); // the button that had the focus is gone
        };
        this.addRow("gap", position, button);
    }

    addFault(position) {
        const name = element("strong", {}, this.fault.name);

        this.addRow("fault", position, element("span", { className: "label" }, name));
    }

    /* Adds rows for a request and its reply. If the fault blocked either one, its arrow is interrupted. */
    addExchange(exchange, position) {
        const { pauseUs, request, reply, isHit } = exchange;
        const isFaulted = isHit && !this.fault.isBefore;
        const isStopped = isFaulted && !this.fault.hasEffect && !this.fault.hasReply;
        const hasReplyRow = !isStopped && !isDeferred(reply);
        const isFaultInReplyRow = isFaulted && hasReplyRow;

        if (pauseUs && this.rows.length > 0) {
            this.addRow("gap", positionBefore(position), element("i", {}, `${formatPause(pauseUs)} later`));
        }
        if (request !== "") {
            this.addRequest(exchange, position, isStopped);
        }
        if (hasReplyRow) {
            this.addReply(exchange, position, isFaulted);
        }
        if (isHit && !isFaultInReplyRow) {
            this.addFault(position);
        }
    }

    addRequest(exchange, position, isStopped) {
        const connection = this.connections.get(exchange.client);
        const row = this.addRow(`request ${isStopped ? "stopped" : ""}`, position);

        if (position === connection.from) {
            row.append(drawInLane("name", connection, exchange.client));
        }
        row.append(this.drawRequestLabel(exchange), drawInLane("arrow", connection));
        if (exchange.executions) {
            const title = "Number of times the server has executed this request";

            row.append(element("span", { className: "executions", title }, exchange.executions));
        }
    }

    drawRequestLabel(exchange) {
        const command = commandOf(exchange);
        const label = element("span", { className: "label", title: isolateTooltipWords(exchange.request) });

        if (exchange.isResend && this.wasResent) {
            label.append(element("em", {}, "resent"));
        }
        label.append(element("b", {}, command), ...isolateWords(exchange.request.slice(command.length)));
        return label;
    }

    addReply({ client, reply, job }, position, isFaulted) {
        const classes = [
            "reply",
            isFaulted ? "fault" : "",
            isFaulted && !this.fault.hasReply ? "stopped" : "",
            isError(reply) ? "error" : "",
        ];
        const label = element("span", { className: "label", title: isolateTooltipWords(reply) });

        if (isFaulted) {
            label.append(element("strong", {}, this.fault.name));
        }
        label.append(highlightJob(reply || "no reply", job));
        this.addRow(classes.join(" "), position, label, drawInLane("arrow", this.connections.get(client)));
    }
}

function drawInLane(className, { lane }, ...children) {
    return element("span", { className, style: `--lane: ${lane}` }, ...children);
}

/* Summarizes exchanges by command name, e.g. "HELLO, 2 × CLIENT, INFO". */
function summarize(exchanges) {
    const names = exchanges.filter((each) => each.request !== "").map(commandOf);
    const parts = unique(names).map((name) => {
        const times = names.filter((each) => each === name).length;

        return times > 1 ? `${times} × ${name}` : name;
    });

    return listFirst(parts, SUMMARY_COMMANDS_MAX);
}

function formatPause(us) {
    return us < SECOND_US ? `${us / MILLISECOND_US} ms` : formatSeconds(us);
}

/* Highlights the job, if any, in a reply. Long text before the job is elided to keep the job visible. */
function highlightJob(reply, job) {
    if (job === undefined) {
        return element("span", {}, reply);
    }
    const { start, text } = findBody(reply, job);
    const before = start > JOB_OFFSET_MAX ? "… " : reply.slice(0, start);
    const after = reply.slice(start + text.length);

    return element("span", {}, before, element("mark", {}, text), after);
}
