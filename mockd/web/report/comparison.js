/* SPDX-License-Identifier: MIT */
/* Compares the logs of two runs, and marks the first difference that a client could see.
 *
 * Each request or reply is paired with the one at the same position on the same connection in the other log.
 * The order of different connections is therefore a matter of timing, and none at all within an instant. A
 * "pair" is an array with an entry for each log, the left one first. */

const SIDE_NAMES = ["left", "right"];

/* Keyed by the event's word. If two runs have different words, the earlier entry explains the difference. */
const CLIENT_ACTIONS = new Map([
    ["refused", "fails to connect"],
    ["reset", "has its connection reset"],
    ["closed", "is disconnected"],
    [">", "sends a request"],
    ["<", "receives a reply"],
]);

class Comparison {
    constructor(run, log, otherRun) {
        this.runs = [run, otherRun];
        this.otherRun = otherRun;
        this.logs = [log, parseLog(otherRun)];
        this.update();
    }

    update() {
        this.names = this.runs.map((run, i) => describeOrigin(run, this.logs[i]));
        this.sides = this.logs.map((log) => new ComparedLog(log));
        this.pairs = []; // the requests and replies that match, up to the divergence
        this.matches = new Map(); // maps each event of those pairs to the other
        this.jobIds = [new Map(), new Map()]; // for each log, maps a job's ID to its ID in the other log
        this.divergence = this.findDivergence();

        /* After omitted events, a connection's remaining ones would be paired with the wrong ones. */
        this.endsAtGap =
            this.divergence !== undefined &&
            this.sides.some((side) => side.omitsEventsBefore(this.divergence.position));
        this.marks = this.createMarks();
        this.levelIndices = this.listLevelIndices();

        this.removeMarks();
        for (const [i, mark] of this.marks.entries()) {
            this.logs[i].marks.push(mark);
        }
    }

    /* ---- Finding the difference ---- */

    /* Pairs the events of both logs in order, and returns the first that has no equal in the other log:
     *
     *     position    the number of requests and replies before it
     *     pair        the event and its counterpart, which may be undefined */
    findDivergence() {
        const length = Math.max(...this.sides.map((side) => side.visibleEvents.length));

        for (let position = 0; position < length; position++) {
            for (const side of this.sides) {
                const event = side.visibleEvents[position];

                if (event === undefined || this.matches.has(event)) {
                    continue;
                }
                const pair = this.sides.map((each) => each.eventsByKey.get(side.keys.get(event)));

                if (pair.includes(undefined) || !this.isSame(pair) || !this.matchJobs(pair)) {
                    return { position, pair };
                }
                this.pairs.push(pair);
                this.matches.set(pair[0], pair[1]).set(pair[1], pair[0]);
            }
        }
        return undefined;
    }

    getTexts(pair) {
        return pair.map((event, i) => this.sides[i].getText(event));
    }

    getDigests(pair) {
        return pair.map((event, i) => this.sides[i].findDigests(event));
    }

    isSame(pair) {
        const [event, other] = pair;
        const texts = this.getTexts(pair);

        if (event.word !== other.word || this.hasDifferentDigests(pair)) {
            return false;
        }
        if (getRole(event) === "request") {
            return isSameRequest(texts);
        }

        /* Timing is no excuse if it failed a run, and the log may have truncated the value that did. */
        if (this.findFailedSide(pair) !== undefined) {
            return !this.differsInTiming(pair) && !pair.some(isTruncated);
        }
        return isSameReply(texts, event.request);
    }

    /* Returns the index of the only run that this pair of replies failed, if any. */
    findFailedSide(pair) {
        const [left, right] = pair.map((event, i) => last(listFailedEvents(this.logs[i])) === event);

        /* A bare log has no verdict, so it cannot be said to have passed. */
        if (left === right || this.runs.some((run) => run.result === undefined)) {
            return undefined;
        }
        return left ? 0 : 1;
    }

    hasDifferentDigests(pair) {
        const [a, b] = this.getDigests(pair);

        return pair.every(isTruncated) && a !== b && ![a, b].includes(undefined);
    }

    /* Records which jobs the two events name in the same places, and returns false if that contradicts an
     * earlier pair. A job's number would not do, because it depends on the order within an instant. */
    matchJobs(pair) {
        const [leftIds, rightIds] = pair.map((event) => event.text.match(JOB_ID) ?? []);
        const [toRight, toLeft] = this.jobIds;

        for (const [i, left] of leftIds.slice(0, rightIds.length).entries()) {
            const right = rightIds[i];
            const areNew = !toRight.has(left) && !toLeft.has(right);

            if (!areNew && toRight.get(left) !== right) {
                return false;
            }
            toRight.set(left, right);
            toLeft.set(right, left);
        }
        return true;
    }

    /* Returns true if the events happen at different times after the start, or report different times. */
    differsInTiming(pair) {
        const [leftUs, rightUs] = pair.map((event, i) => event.us - this.logs[i].startUs);
        const [leftText, rightText] = this.getTexts(pair);

        return leftUs !== rightUs || (isReply(pair[0]) && leftText !== rightText);
    }

    /* ---- Showing it ---- */

    /* Returns a mark for each log, or none. Timing is secondary, because no two runs on the wall clock have
     * the same. */
    createMarks() {
        const className = "difference";

        if (this.endsAtGap) {
            return [];
        }
        if (this.divergence === undefined) {
            const pair = this.pairs.find((each) => this.differsInTiming(each)) ?? [];

            return pair.map(({ index }) => ({ index, text: "The timing differs here", className }));
        }

        /* A log that lacks the event is marked at what its clients saw instead, or else at its end. */
        return this.sides.map(({ log, visibleEvents }, i) => {
            const event = this.divergence.pair[i] ?? visibleEvents.find((each) => !this.matches.has(each));

            return { index: event?.index ?? log.events.length, text: "The runs diverge here", className };
        });
    }

    /* Returns the pairs of event indices to draw side by side, which increase in both logs. */
    listLevelIndices() {
        const isDiverging = this.divergence !== undefined && !this.endsAtGap;
        const end = this.logs.map(({ events }, i) => (isDiverging ? this.marks[i].index : events.length));
        const isBefore = (a, b) => a[0] < b[0] && a[1] < b[1];
        const candidates = this.pairs.map((pair) => pair.map(({ index }) => index));
        const level = [];

        for (const indices of [...candidates.filter((each) => isBefore(each, end)), end]) {
            const previous = last(level) ?? [-1, -1];

            if (!isBefore(previous, indices)) {
                continue;
            }

            /* The nodes' events in between are level too, if they are equally many. */
            const [distance, otherDistance] = indices.map((index, i) => index - previous[i]);

            for (let step = 1; distance === otherDistance && step < distance; step++) {
                level.push(previous.map((index) => index + step));
            }
            level.push(indices);
        }
        return level;
    }

    /* Returns the other log's event that is drawn beside this one, if any. */
    findLevelEvent(event) {
        const side = this.logs.findIndex(({ events }) => events[event.index] === event);
        const indices = this.levelIndices.find((each) => each[side] === event.index);

        return indices && this.logs[1 - side].events[indices[1 - side]];
    }

    listMarkedEvents() {
        return this.marks.map(({ index }, i) => this.logs[i].events[index]).filter(Boolean);
    }

    removeMarks() {
        for (const log of this.logs) {
            log.marks = log.marks.filter((mark) => mark.className !== "difference");
        }
    }

    describe() {
        if (this.endsAtGap) {
            return "The runs cannot be compared, because a log omits some of its events.";
        }
        if (this.divergence !== undefined) {
            return `The runs diverge where ${this.describeDivergence()}.`;
        }
        if (this.logs.some((log) => log.omittedCount > 0)) {
            return "The logs match, but the runs may differ in the events that they omit.";
        }
        if (this.pairs.length === 0) {
            return "Neither run has a request or reply to compare.";
        }
        const isUnchecked = (pair) => pair.some(isTruncated) && this.getDigests(pair).includes(undefined);
        const uncheckedCount = this.pairs.filter(isUnchecked).length;

        if (uncheckedCount > 0) {
            return `The logs match, but the runs may differ in the truncated end of ${count(uncheckedCount, "event")}.`;
        }
        if (this.marks.length > 0) {
            return "The requests and replies differ only in timing.";
        }
        return "The requests and replies are identical.";
    }

    describeDivergence() {
        const { pair } = this.divergence;
        const words = pair.map((each) => each?.word);
        const word = [...CLIENT_ACTIONS.keys()].find((each) => words.includes(each));
        const side = words.indexOf(word);
        const event = pair[side];
        const client = this.logs[side].names.describe(event.client.name, event.serial);

        if (words[0] !== words[1]) {
            return `${client} ${CLIENT_ACTIONS.get(word)} only in the ${SIDE_NAMES[side]} run`;
        }
        if (this.hasDifferentDigests(pair)) {
            return "a job's body or queue differs";
        }
        if (getRole(event) === "request") {
            return `${client} sends a different request`;
        }
        return `${client} receives ${this.describeDifferentReply(pair)}`;
    }

    describeDifferentReply(pair) {
        const side = this.findFailedSide(pair);

        if (side === undefined) {
            return "a different reply";
        }
        const { difference } = this.runs[side]; // as scn describes it, having seen the whole reply
        const detail = difference === undefined ? "" : ` (${this.logs[side].shorten(difference)})`;

        return `a reply that fails only the ${SIDE_NAMES[side]} run${detail}`;
    }
}

/* Returns the heading of a run's pane, e.g. "jobs/crash.scn, seed 2" or "run.log: jobs/crash.scn". The server
 * comes first, because a narrow pane cuts off the end. */
function describeOrigin(run, log) {
    const { fileName, path, seed } = run;
    const server = log.realServer === undefined ? "" : "Real Disque · ";
    const file = fileName === undefined || fileName === path ? "" : `${fileName}: `;

    return server + file + (seed === undefined ? runName(run) : `${path}, seed ${seed}`);
}
