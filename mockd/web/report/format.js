/* SPDX-License-Identifier: MIT */
/* Formats durations, requests and replies as scn does. */

/* ---- Durations ---- */

const LONG_UNITS_US = { d: 24 * HOUR_US, h: HOUR_US, min: MINUTE_US }; // largest first

/* Formats a duration exactly, for example "250 ms" or "1 h 2 min 3.5 s". */
function formatDuration(us) {
    if (us > 0 && us < SECOND_US) {
        return `${us / MILLISECOND_US} ms`;
    }
    const parts = [];
    let restUs = us;

    for (const [unit, unitUs] of Object.entries(LONG_UNITS_US)) {
        if (restUs >= unitUs) {
            parts.push(`${Math.floor(restUs / unitUs)} ${unit}`);
        }
        restUs %= unitUs;
    }
    if (restUs > 0 || parts.length === 0) {
        parts.push(`${restUs / SECOND_US} s`);
    }
    return parts.join(" ");
}

/* Formats a duration with one unit and three significant digits, for example "1.09 s", so that it fits in a
 * diagram's time column. */
function formatRoundedDuration(us) {
    const unitsUs = { ...LONG_UNITS_US, s: SECOND_US, ms: MILLISECOND_US };
    const unit = Object.keys(unitsUs).find((each) => us >= unitsUs[each]) ?? "ms";
    const rounded = Number((us / unitsUs[unit]).toPrecision(3));

    return `${rounded} ${unit}`;
}

/* ---- Requests and replies ---- */

const QUOTED_ARGUMENT = /"((?:[^"\\]|\\.)*)"/g;
const QUOTED_JOB_ID = new RegExp(`"(${JOB_ID.source})"`, "g");
const BARE_WORD = /^[^\s\\]+$/;

const ELLIPSIS = "...";
const TRUNCATION_DOTS = /\.{3}$/;
const CUT = "\n"; // marks the end of a truncated reply, because no line of a log can contain it
const PORT_DIGITS_MIN = 4; // of a port that the system has assigned, which the log writes as $A.port
const VALUE_END = /^(?:$|\n| \n| [$*:+-][^ ])/; // the end of a reply, a CUT, or the start of the next value
const REPLY_TOKEN = /(?<port>\$[A-Z]+\.port)|(?<ascii>\\x[0-9a-f]{2}|[ -~])|./gsu;

/* The log spells these characters differently in a reply and in a request. */
const REQUEST_ESCAPES = new Map([
    ['"', '\\"'],
    ["\\x5c", "\\\\"],
    ["\\x07", "\\a"],
    ["\\x08", "\\b"],
    ["\\x09", "\\t"],
    ["\\x0a", "\\n"],
    ["\\x0d", "\\r"],
]);

const textAfter = (text, separator) => text.slice(text.indexOf(separator) + separator.length);

/* Formats a request, quoting only the arguments that require it. */
function formatRequest(log, event) {
    const unquote = (quoted, contents) => (BARE_WORD.test(contents) ? contents : quoted);

    return log.shorten(textAfter(event.text, " > ").replace(QUOTED_ARGUMENT, unquote));
}

/* Formats a reply in scenario syntax, replacing job IDs with short names such as "job 1". */
function formatReply(log, event) {
    const reply = formatResp(textAfter(event.text, " < "));

    return log.shorten(reply.replace(QUOTED_JOB_ID, "$1"));
}

function formatResp(resp) {
    /* A status or error reply may contain spaces, which parseResp would take for the end of its line. */
    if (resp.startsWith("+")) {
        return resp.slice(1);
    }
    if (resp.startsWith("-")) {
        return resp;
    }

    const whole = parseResp(resp, 0);

    /* Bytes are left over if the size of a port was misjudged. The raw reply at least omits nothing. */
    if (whole !== undefined) {
        return whole.end >= resp.length ? whole.text : resp;
    }

    /* A complete reply can end with three dots too, so they mean truncation only if it does not parse. */
    return parseResp(resp.replace(TRUNCATION_DOTS, CUT), 0)?.text ?? resp;
}

/* Parses the RESP value at offset `begin`. The event log writes each CRLF between lines as a space. Returns
 * the formatted `text` and the `end` offset, or undefined if the value is malformed or of an unknown type.
 * If `resp` ends with CUT, the text has an ellipsis for whatever is missing. */
function parseResp(resp, begin) {
    const space = resp.indexOf(" ", begin);
    const lineEnd = space < 0 ? resp.length : space;
    const type = resp[begin];
    const line = resp.slice(begin + 1, lineEnd);

    if (space < 0 && resp.endsWith(CUT)) {
        return { text: ELLIPSIS, end: lineEnd };
    }
    if (["+", "-", ":"].includes(type)) {
        return { text: line, end: lineEnd };
    }
    if (line === "-1") {
        return { text: "nil", end: lineEnd };
    }
    if (type === "$") {
        return parseBulk(resp, lineEnd, Number(line));
    }
    return type === "*" ? parseArray(resp, lineEnd, Number(line)) : undefined;
}

/* $A.port may stand for a port or for itself, so the number of bytes read is known only within bounds. */
function parseBulk(resp, headerEnd, sizeBytes) {
    let end = headerEnd + 1;
    let contents = "";
    let readMin = 0;
    let readMax = 0;
    const isComplete = () => readMin <= sizeBytes && sizeBytes <= readMax && VALUE_END.test(resp.slice(end));

    for (const match of resp.slice(end).matchAll(REPLY_TOKEN)) {
        const [token] = match;

        if (isComplete() || readMin >= sizeBytes) {
            break;
        }
        if (token === CUT) {
            return { text: `"${contents}"${ELLIPSIS}`, end };
        }
        const size = match.groups.ascii !== undefined ? 1 : toUtf8(token).length;

        contents += REQUEST_ESCAPES.get(token) ?? token;
        readMin += match.groups.port !== undefined ? PORT_DIGITS_MIN : size;
        readMax += size;
        end += token.length;
    }
    return isComplete() ? { text: `"${contents}"`, end } : undefined;
}

function parseArray(resp, headerEnd, length) {
    const texts = [];
    let end = headerEnd;

    while (texts.length < length && last(texts) !== ELLIPSIS) {
        const value = parseResp(resp, end + 1);

        if (value === undefined) {
            return undefined;
        }
        texts.push(value.text);
        end = value.end;
    }
    return { text: `[${texts.join(", ")}]`, end };
}
