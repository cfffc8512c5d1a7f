/* SPDX-License-Identifier: MIT */
/* The vertical layout of a diagram, in pixels. Time runs downward but is not to scale: all rows have the same
 * height, and a long idle period becomes one labeled band. */

const ROW = 20; // row height
const COMPARED_ROW = 34; // two lines, because a description beside a second run has less room
const IDLE_ROW = 26;
const IDLE_US = 100000; // shortest pause that counts as an idle period
const INSTANT_GAP = 4; // separates rows with different timestamps
const FOLDED_MIN = 5;
const REPEATED_MAX = 50; // maximum number of distinct events in a repeating sequence
const GETJOB_REQUEST = / > "getjob"/i;
const NULL_REPLY = " < *-1";
const ERROR_REPLY = " < -";

/* Assigns events to rows. Repeated messages and repeated empty GETJOB polls are merged into one row with a
 * count. Consecutive folded events share one row, which is omitted if there are fewer than FOLDED_MIN. An
 * event in the set `pinned` always gets a row of its own. */
class Rows {
    constructor(events, pinned, isFolded = () => false) {
        this.pinned = pinned;
        this.events = [];
        this.folds = new Map(); // maps the first event of a folded row to all events in that row
        this.counts = new Map(); // maps a row's event to its number of occurrences, if greater than one
        this.candidates = []; // recent messages and polls that the next event might repeat
        this.isRepeating = false;

        for (const event of events) {
            if (isFolded(event) && !pinned.has(event)) {
                this.fold(event);
            } else {
                this.add(event);
            }
        }
        this.events = this.events.filter((event) => !this.isShortFold(event));
    }

    isShortFold(event) {
        return this.folds.has(event) && this.folds.get(event).length < FOLDED_MIN;
    }

    fold(event) {
        const fold = this.folds.get(last(this.events));

        if (fold !== undefined) {
            fold.push(event);
            return;
        }
        this.candidates = [];
        this.events.push(event);
        this.folds.set(event, [event]);
    }

    add(event) {
        const canRepeat = !this.pinned.has(event) && (event.message !== undefined || isPoll(event));
        const original = canRepeat ? this.candidates.find((each) => isRepeat(each, event)) : undefined;

        if (original !== undefined) {
            this.counts.set(original, (this.counts.get(original) ?? 1) + 1);
            this.isRepeating = true;
            return;
        }

        /* Merging across an event that interrupts the sequence would misrepresent the order. */
        if (!canRepeat || this.isRepeating || this.candidates.length === REPEATED_MAX) {
            this.candidates = [];
        }
        if (canRepeat) {
            this.candidates.push(event);
        }
        this.isRepeating = false;
        this.events.push(event);
    }

    /* Returns a prefix such as "20 × " for a repeated event, or an empty string. */
    repeatPrefix(event) {
        return this.counts.has(event) ? `${this.counts.get(event)} × ` : "";
    }
}

const isRequest = (event) => event.word === ">";
const isReply = (event) => event.word === "<";
const isError = (event) => isReply(event) && event.text.includes(ERROR_REPLY);

/* Returns true if the event is the request or reply of a GETJOB that has not returned any jobs. */
function isPoll(event) {
    if (event.kind !== "client") {
        return false;
    }
    const request = isRequest(event) ? event : event.request;
    const reply = isRequest(event) ? event.reply : event;

    if (!request || !GETJOB_REQUEST.test(request.text)) {
        return false;
    }
    return reply === undefined || reply.text.endsWith(NULL_REPLY);
}

function isRepeat(earlier, event) {
    if (earlier.message === undefined || event.message === undefined) {
        return earlier.text === event.text;
    }

    /* The text of a message event includes a serial number, so compare its parts instead. */
    if (earlier.outcome !== event.outcome || earlier.cause !== event.cause) {
        return false;
    }
    return isEquivalentMessage(earlier.message, event.message);
}

function isEquivalentMessage(a, b) {
    const hasSameRoute = a.from === b.from && a.to === b.to;
    const hasSameFate = a.ends[0]?.outcome === b.ends[0]?.outcome;

    return a.text === b.text && hasSameRoute && hasSameFate;
}

/* A marker that refers to earlier events stays with them, above any idle period that follows. */
const followsEvent = (mark) => mark.events !== undefined;
const precedesEvent = (mark) => !followsEvent(mark);

/* The vertical positions of one log's events. `timesUs` (see alignTimes), `isRow` and `tops` are indexed by
 * event, and the extra entry in `tops` is the bottom of the diagram. */
class Placement {
    constructor(log, rows, timesUs, rowHeight) {
        this.log = log;
        this.timesUs = timesUs;
        this.rowHeight = rowHeight;
        this.rows = rows.events;
        this.folds = rows.folds;
        this.repeatPrefix = (event) => rows.repeatPrefix(event);
        this.isRow = new Uint8Array(log.events.length);
        this.tops = new Float64Array(log.events.length + 1);
        this.markTops = new Map();
        this.idlePeriods = []; // {top, us}
        this.next = 0; // index of the first event that has not been placed
        this.lastRow = undefined; // the last event that was placed in a row

        for (const event of this.rows) {
            this.isRow[event.index] = 1;
        }
    }

    nextUs() {
        return this.timesUs[this.next] ?? Infinity;
    }

    /* Returns the first event that placeInstant would give a row for this timestamp, if any. */
    findRowAt(us) {
        for (let i = this.next; this.timesUs[i] === us; i++) {
            if (this.isRow[i]) {
                return this.log.events[i];
            }
        }
        return undefined;
    }

    /* Records an idle period at `top` if one precedes the rows for this timestamp. Returns the space that
     * those rows need above them. */
    placePause(us, top) {
        const row = this.findRowAt(us);

        if (row === undefined || this.lastRow === undefined || row.us === this.lastRow.us) {
            return 0;
        }
        if (row.us - this.lastRow.us < IDLE_US) {
            return INSTANT_GAP;
        }
        this.idlePeriods.push({ top, us: row.us - this.lastRow.us });
        return IDLE_ROW;
    }

    /* Stacks the next events with timestamp `us` downward from `top`. Returns their bottom edge. */
    placeInstant(us, top) {
        let y = top;

        while (this.nextUs() === us) {
            y = this.placeMarks(y, precedesEvent);
            this.tops[this.next] = y;
            if (this.isRow[this.next]) {
                this.lastRow = this.log.events[this.next];
                y += this.rowHeight;
            }
            this.next++;
            y = this.placeMarks(y, followsEvent);
        }
        return y;
    }

    /* Gives a row to each chosen marker before the next event, from `top` down. Returns their bottom edge. */
    placeMarks(top, isChosen) {
        let y = top;

        for (const mark of this.log.marks) {
            if (mark.index === this.next && isChosen(mark)) {
                this.markTops.set(mark, y);
                y += ROW;
            }
        }
        return y;
    }

    /* Returns the index of the first row whose bottom edge is below `y`, using binary search. */
    rowAt(y) {
        let low = 0;
        let high = this.rows.length;

        while (low < high) {
            const middle = Math.floor((low + high) / 2);

            if (this.tops[this.rows[middle].index] + this.rowHeight > y) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        return low;
    }

    rowsBetween(top, bottom) {
        return this.rows.slice(this.rowAt(top), this.rowAt(bottom) + 1);
    }
}

/* Returns, for each log, the time by which each event is placed. The events at each pair of `levelIndices`
 * get a time of their own whatever their timestamps, and the others follow by the time since the last of
 * those. */
function alignTimes(logs, levelIndices) {
    const pauseBefore = ({ events }, i) => (i === 0 ? 0 : events[i].us - events[i - 1].us);
    const times = logs.map(() => []);

    function extend(side, end) {
        const timesUs = times[side];

        while (timesUs.length < Math.min(end, logs[side].events.length)) {
            timesUs.push((last(timesUs) ?? 0) + pauseBefore(logs[side], timesUs.length));
        }
        return last(timesUs) ?? 0;
    }

    for (const indices of levelIndices) {
        const us = Math.max(...indices.map((index, side) => extend(side, index + 1))) + 1;

        for (const [side, index] of indices.entries()) {
            if (index < times[side].length) {
                times[side][index] = us;
            }
        }
    }
    for (const side of logs.keys()) {
        extend(side, Infinity);
    }
    return times;
}

/* Computes the vertical position of every event in one log, or in the two of a comparison. Returns {height,
 * rowHeight, placements}. */
function layOut(logs, { isShown, isFolded }, pinned, levelIndices) {
    const rowHeight = logs.length > 1 ? COMPARED_ROW : ROW;
    const times = alignTimes(logs, levelIndices);
    const placements = logs.map((log, i) => {
        const events = log.events.filter((event) => pinned.has(event) || isShown(log, event));

        return new Placement(log, new Rows(events, pinned, isFolded), times[i], rowHeight);
    });
    const findNextUs = () => Math.min(...placements.map((placement) => placement.nextUs()));
    let height = 0;

    for (let us = findNextUs(); us !== Infinity; us = findNextUs()) {
        const top = height + Math.max(...placements.map((placement) => placement.placePause(us, height)));

        height = Math.max(...placements.map((placement) => placement.placeInstant(us, top)));
    }

    for (const { log, tops } of placements) {
        tops[log.events.length] = height;
    }
    height = Math.max(...placements.map((placement) => placement.placeMarks(height, precedesEvent)));
    return { height, rowHeight, placements };
}
