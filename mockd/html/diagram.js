/* SPDX-License-Identifier: MIT */
/* Draws a log as a space-time diagram in SVG: a column for each node and client, and a row for each event, so time goes
 * down. Rows are as high as text, whatever time is between them: long quiet stretches are one band that says how long.
 *
 * A log may have a hundred thousand rows. layOut places them all; Diagram.draw draws those between two heights. */

const ROW = 20; // pixels, as are all that follow
const IDLE_ROW = 26;
const TIME_WIDTH = 94;
const CHUNK = 2000; // what is drawn is found by the chunks of the page that it touches
const IDLE_US = 100000;
const NUMBER_SPACING = 120; // how far the numbers on a bar are from each other
const FOLDED_MIN = 5;
const REPEATED_MAX = 50; // different messages that repeat together
const LANES = [7, 4, 2]; // how many copies of jobs a node's column can show beside each other
const STUB = 62; // how far the line of a message goes that is held back: below its name
const SIDE_COLORS = 4; // .side-0 to .side-3 in page.css
const CHAR_WIDTH = 7; // the widest of a label

/* The events that have a row. A message that is sent, or lost, again and again is one row. So is GETJOB of a client that
 * gets no job, again and again. Events that are folded have one row together, that of the first; a few have none. */
class Rows {
    constructor(events, isFolded = () => false) {
        this.events = [];
        this.folds = new Map(); // by the event of a row: those that are folded there
        this.counts = new Map(); // how often the event of a row happened, if more than once
        this.candidates = []; // the messages since anything else happened
        this.isRepeating = false;
        for (const event of events)
            this[isFolded(event) ? 'fold' : 'add'](event);
        this.events = this.events.filter((event) => !(this.folds.get(event)?.length < FOLDED_MIN));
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
        const canRepeat = event.message !== undefined || isPoll(event);
        const first = canRepeat && this.candidates.find((each) => isRepeat(each, event));

        if (first) {
            this.counts.set(first, (this.counts.get(first) ?? 1) + 1);
            this.isRepeating = true;
            return;
        }
        if (!canRepeat || this.isRepeating || this.candidates.length === REPEATED_MAX)
            this.candidates = [];
        if (canRepeat)
            this.candidates.push(event);
        this.isRepeating = false;
        this.events.push(event);
    }

    /* "20 × " */
    repeatPrefix(event) {
        return this.counts.has(event) ? `${this.counts.get(event)} × ` : '';
    }
}

/* GETJOB without a job, and its reply. */
function isPoll(event) {
    const {request = event, reply = event} = event;

    return event.kind === 'client' && / > "getjob"/i.test(request?.text) && (reply === request || reply.text.endsWith(' < *-1'));
}

function isRepeat({text, message, outcome, cause}, event) {
    if (message === undefined || event.message === undefined)
        return text === event.text;
    return message.text === event.message.text && message.from === event.message.from && message.to === event.message.to &&
        outcome === event.outcome && cause === event.cause && message.ends[0]?.outcome === event.message.ends[0]?.outcome;
}

/* Places the events of one log, or of two that are compared: the same time is at the same height in both. Returns
 * {height, quiets: [{top, us}], logs: [{rows, times, folds, isRow: by event, tops: the height of each event}]}. */
function layOut(logs, isShown, isFolded) {
    const placements = logs.map((log) => createPlacement(log, new Rows(log.events.filter(isShown), isFolded)));
    const next = logs.map(() => 0);
    const idlePeriods = [];
    let height = 0, shownUs = null;

    for (;;) {
        const us = Math.min(...logs.map((log, i) => log.events[next[i]]?.us ?? Infinity));

        if (us === Infinity)
            break;
        const starts = [...next], isAnyShown = logs.map((log, i) => skipInstant(log, placements[i], next, i, us)).includes(true);

        if (isAnyShown && shownUs !== null && us - shownUs >= IDLE_US) {
            idlePeriods.push({top: height, us: us - shownUs});
            height += IDLE_ROW;
        } else if (isAnyShown && shownUs !== null) {
            height += 4;
        }
        shownUs = isAnyShown ? us : shownUs;
        height = Math.max(...logs.map((log, i) => placeInstant(log, placements[i], starts[i], next[i], height)));
    }
    placements.forEach((placement, i) => placement.tops[logs[i].events.length] = height);
    return {height, idlePeriods, logs: placements};
}

/* Without heights. */
function createPlacement(log, rows) {
    const isRow = new Uint8Array(log.events.length);

    for (const event of rows.events)
        isRow[event.index] = 1;
    return {rows: rows.events, repeatPrefix: (event) => rows.repeatPrefix(event), folds: rows.folds, isRow, tops: new Float64Array(log.events.length + 1)};
}

/* Moves next[i] behind the events of this time. Returns whether any is shown. */
function skipInstant(log, placement, next, i, us) {
    let isAnyShown = false;

    for (; log.events[next[i]]?.us === us; next[i]++)
        isAnyShown ||= placement.isRow[next[i]] === 1;
    return isAnyShown;
}

function placeInstant(log, placement, begin, end, top) {
    for (let i = begin; i < end; i++) {
        if (log.marks.some((mark) => mark.index === i))
            top += ROW;
        placement.tops[i] = top;
        top += placement.isRow[i] * ROW;
    }
    return top;
}

/* The first of the sorted rows that ends below a height. */
function rowAt(placement, height) {
    let low = 0, high = placement.rows.length;

    while (low < high) {
        const middle = (low + high) >> 1;

        if (placement.tops[placement.rows[middle].index] + ROW > height)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

function svg(tag, attributes, ...children) {
    const element = document.createElementNS('http://www.w3.org/2000/svg', tag);

    for (const [name, value] of Object.entries(attributes))
        element.setAttribute(name, value);
    element.append(...children);
    return element;
}

/* Some clients connect anew for each command. Those that have no name, and speak one after the other, share a column.
 * Returns the clients of each. */
function shareColumns(clients) {
    const columns = [];
    const isUnnamed = (client) => /\.\d+$/.test(client.name);

    for (const client of clients) {
        const free = columns.find((others) => isUnnamed(client) && isUnnamed(others[0]) && last(others).end < client.begin);

        if (free === undefined)
            columns.push([client]);
        else
            free.push(client);
    }
    return columns;
}

class Diagram {
    /* place is what layOut said of this log; isShown says of a copy of a job whether it is, and isNeeded of a node whether
     * it has a column even if no row is about it. Columns are as close together as they must be for widthMax, if that is enough. */
    constructor(log, placement, isShown, isNeeded, widthMax) {
        this.log = log;
        this.placement = placement;
        this.chunks = new Map();
        const participants = this.findParticipants(isNeeded);

        LANES.find((lanesMax) => {
            this.assignLanes((replica) => participants.has(replica.node) && isShown(replica), lanesMax);
            return this.fitColumns(participants, widthMax);
        });
        this.fillChunks();
    }

    /* Returns false if there is too little room for most labels. */
    fitColumns(participants, widthMax) {
        this.placeColumns(participants, 0);
        const narrow = this.width;

        this.placeColumns(participants, 1);
        const space = Math.min(1, (widthMax - narrow) / (this.width - narrow));

        this.placeColumns(participants, Math.max(0, space));
        return space > 0.6;
    }

    /* The nodes and clients that have a column. */
    findParticipants(isNeeded) {
        const participants = new Set(this.log.nodes.filter(isNeeded));

        for (const {node, client, message} of this.placement.rows.filter((event) => !this.placement.folds.has(event)))
            for (const participant of [node, client, message?.from, message?.to])
                participants.add(participant);
        return participants;
    }

    /* Gives each copy a lane of its node's column for as long as it is there. */
    assignLanes(isShown, lanesMax) {
        this.laneOf = new Map();
        this.overflows = []; // {node, begin, end, count}: while there are more copies than lanes
        const ends = new Map(this.log.nodes.map((node) => [node, []])); // when each lane is free again

        for (const replica of this.log.replicas.filter(isShown)) {
            const lanes = ends.get(replica.node);
            const free = lanes.findIndex((end) => end <= replica.begin);
            const lane = free >= 0 ? free : lanes.length;

            if (lane < lanesMax) {
                lanes[lane] = replica.end;
                this.laneOf.set(replica, lane);
            } else {
                this.addToOverflow(replica);
            }
        }
        this.lanes = new Map([...ends].map(([node, lanes]) => [node, Math.max(1, lanes.length)]));
    }

    addToOverflow({node, begin, end}) {
        const overflow = this.overflows.findLast((each) => each.node === node);

        if (overflow === undefined || overflow.end < begin) {
            this.overflows.push({node, begin, end, count: 1});
            return;
        }
        overflow.end = Math.max(overflow.end, end);
        overflow.count++;
    }

    /* columns: of each node and client, {isNode, name, left, x: of its line, half: how wide its copies are beside that, pitch: of each}.
     * With `space` 1 there is room for all labels, with 0 for none. */
    placeColumns(participants, space) {
        const clientWidth = 26 + 50 * space;
        let x = TIME_WIDTH;

        this.columns = new Map();
        for (const node of this.log.nodes.filter((each) => participants.has(each))) {
            const lanes = this.lanes.get(node), pitch = lanes > 3 ? 9 : 12;
            const overflow = this.overflows.some((each) => each.node === node) ? 3 : 0; // its bar is 4 pixels wide
            const half = lanes * pitch / 2 + 1 + overflow, nameHalf = node.name.length * 4.2; // nodes of other processes have long names
            const middle = Math.max(half + 8, nameHalf), clients = node.clients.filter((each) => participants.has(each));

            this.columns.set(node, {isNode: true, name: node.name, x: x + middle, half, pitch, left: x});
            x += middle + Math.max(half + 12 + (clients.length > 0 ? 46 : 68) * space, nameHalf + 8); // "acknowledged" has room
            for (const group of shareColumns(clients)) {
                const name = group.length > 1 ? `${group[0].name}–${last(group).name.split('.')[1]}` : group[0].name;
                const column = {isNode: false, name, x: x + 8, half: 2, left: x, width: clientWidth - 2};

                group.forEach((client) => this.columns.set(client, column));
                x += clientWidth;
            }
        }
        this.width = x + 10;
    }

    /* A label that begins here, or a little before, and ends before the next node. Without room for it there is none: the sentence
     * beside it says the same. */
    drawLabel(className, left, y, label) {
        const next = Math.min(this.width, ...this.allColumns().filter(({isNode, x}) => isNode && x > left).map(({x, half}) => x - half));
        const x = Math.min(left, next - label.length * CHAR_WIDTH);

        return svg('text', {class: `label ${className}`, x, y: y + 4}, x > left - 16 ? label : '');
    }

    allColumns() {
        return [...new Set(this.columns.values())];
    }

    /* ---- What lasts, by chunks ---- */

    fillChunks() {
        for (const incident of this.log.incidents)
            for (const participant of incident.participants.filter((each) => this.columns.has(each)))
                this.addToChunks(incident.begin, incident.end, () => this.drawIncident(incident, participant));
        for (const replica of this.laneOf.keys())
            replica.states.forEach((state, i) => {
                const end = replica.states[i + 1]?.begin ?? replica.end;

                this.addToChunks(state.begin, end, () => this.drawState(replica, state, end));
            });
        for (const overflow of this.overflows)
            this.addToChunks(overflow.begin, overflow.end, () => this.drawOverflow(overflow));
        for (const message of this.log.messages.values())
            for (const end of message.ends.length > 0 ? message.ends : this.findOpenEnd(message))
                if (this.placement.isRow[message.sent] && !this.placement.folds.has(this.log.events[message.sent]))
                    this.addToChunks(message.sent, end.index, () => this.drawMessage(message, end), 50);
    }

    /* A message that a fault holds back is on its way as long as the log tells: until its end, or until events are missing. */
    findOpenEnd({sent, delays}) {
        const gap = this.log.marks.find((mark) => mark.isGap && mark.index > sent);

        return delays.length === 0 ? [] : [{outcome: 'open', index: gap?.index ?? this.log.events.length}];
    }

    /* What is longer than the most chunks is kept at both ends only. */
    addToChunks(begin, end, draw, chunksMax = Infinity) {
        const first = Math.floor(this.top(begin) / CHUNK), final = Math.floor(this.top(end) / CHUNK);
        const item = {order: this.order++, draw};

        for (let i = first; i <= final; i++) {
            if (final - first > chunksMax && i > first && i < final)
                continue;
            if (!this.chunks.has(i))
                this.chunks.set(i, []);
            this.chunks.get(i).push(item);
        }
    }

    top(index) {
        return this.placement.tops[Math.min(index, this.log.events.length)];
    }

    middle(index) {
        return this.top(index) + ROW / 2;
    }

    /* ---- Drawing ---- */

    /* The elements of all that is between two heights, the lowest first. */
    draw(top, bottom, idlePeriods) {
        const items = new Set();

        this.drawn = {top, bottom};
        for (let i = Math.floor(top / CHUNK); i <= Math.floor(bottom / CHUNK); i++)
            for (const item of this.chunks.get(i) ?? [])
                items.add(item);
        const rows = this.placement.rows.slice(rowAt(this.placement, top), rowAt(this.placement, bottom) + 1);

        return [
            ...this.allColumns().map((column) => this.drawLine(column, top, bottom)),
            ...[...items].flatMap((item) => item.draw()),
            ...this.drawFollowed(),
            ...rows.flatMap((event) => this.drawEvent(event)),
            ...idlePeriods.filter((idle) => idle.top < bottom && idle.top + IDLE_ROW > top).map((idle) => this.drawIdlePeriod(idle)),
        ].filter((element) => element !== null);
    }

    drawLine({isNode, x}, top, bottom) {
        return svg('line', {class: isNode ? 'node-line' : 'client-line', x1: x, x2: x, y1: top,
            y2: Math.min(bottom, this.placement.tops[this.log.events.length])});
    }

    drawIncident(incident, participant) {
        const {left} = this.columns.get(participant);
        const right = Math.min(...this.allColumns().map((each) => each.left).filter((each) => each > left), this.width);
        const top = this.top(incident.begin), height = Math.max(ROW, this.top(incident.end) - top);
        const sideOf = (node) => incident.sides?.findIndex((nodes) => nodes.includes(node)) ?? -1, side = sideOf(participant);
        const previous = [...this.columns.keys()].findLast((node) => sideOf(node) >= 0 && this.columns.get(node).left < left);

        /* Each side of a partition has its own color, and a dashed line separates neighbors on different sides. */
        return [svg('rect', {class: `incident ${incident.what}${side < 0 ? '' : ` side-${side % SIDE_COLORS}`}`, x: left, y: top,
            width: right - left, height}, svg('title', {}, incident.text)),
            previous === undefined || sideOf(previous) === side ? null :
                svg('line', {class: 'partition', x1: left, x2: left, y1: top, y2: top + height})];
    }

    /* Where there are too many jobs for all to have a lane, the one that is followed stands in the middle. */
    drawFollowed() {
        const replicas = this.followed === undefined ? [] :
            this.log.replicas.filter((replica) => replica.job === this.followed && !this.laneOf.has(replica) && this.columns.has(replica.node));

        return replicas.flatMap((replica) => replica.states.flatMap((state, i) => this.drawState(replica, state, replica.states[i + 1]?.begin ?? replica.end)));
    }

    drawState(replica, state, end) {
        const {x, half, pitch} = this.columns.get(replica.node);
        const lane = this.laneOf.get(replica) ?? (this.lanes.get(replica.node) - 1) / 2, left = x - half + 1 + lane * pitch;
        const y = this.middle(state.begin), below = end === Infinity ? this.top(end) : this.middle(end);

        return [this.fadeUnrelated([replica.job], svg('rect', {class: `replica ${state.state}`, x: left + 0.5, y,
            width: pitch - 1, height: Math.max(1, below - y), 'data-job': replica.job.id},
            svg('title', {}, `${replica.job.name} at ${replica.node.name}: ${STATE_NAMES[state.state]}`))),
            ...this.drawNumbers(replica.job, left + pitch / 2, y, below, pitch - 1)];
    }

    /* The job's number, again and again where its bar is long. It lies on its side if the bar is too narrow for it. */
    drawNumbers(job, x, top, bottom, width) {
        const number = String(job.number), numbers = [];
        const hidden = Math.max(0, Math.floor((this.drawn.top - top) / NUMBER_SPACING));

        const isRotated = number.length * 5.5 > width, height = isRotated ? number.length * 5.5 : 8;

        for (let y = top + hidden * NUMBER_SPACING; y + height + 6 < Math.min(bottom, this.drawn.bottom); y += NUMBER_SPACING)
            numbers.push(this.fadeUnrelated([job], svg('text', {class: 'number', x, y: y + 6 + height / 2,
                ...isRotated ? {transform: `rotate(90 ${x} ${y + 3 + height / 2})`} : {}}, number)));
        return numbers;
    }

    /* In place of the bars that have no lane. */
    drawOverflow({node, begin, end, count: size}) {
        const {x, half} = this.columns.get(node), y = this.middle(begin);

        return this.fadeUnrelated([], svg('rect', {class: 'overflow', x: x + half - 5, y, width: 4, height: Math.max(1, this.top(end) - y)},
            svg('title', {}, `${size} more jobs were at ${node.name}: there is no room for their bars`)));
    }

    /* From its column when it was sent to the other when it arrived; if it did not, its line ends before that. What is held back
     * has a short line at both: a partition holds back dozens of messages, whose whole lines would hide the rest. */
    drawMessage(message, end) {
        const from = this.columns.get(message.from), to = this.columns.get(message.to);
        const direction = to.x > from.x ? 1 : -1, hasArrived = end.outcome === 'arrived';
        const x1 = from.x + direction * (from.half + 1), y1 = this.middle(message.sent), y2 = this.middle(end.index);
        const x2 = to.x - direction * (to.half + (hasArrived ? 2 : 14));
        const delay = message.delays.find((event) => event.outcome !== 'released')?.outcome ?? '';

        const path = (name, d) => this.fadeUnrelated(this.log.events[message.sent].jobs, svg('path', {class: name, d, 'data-event': message.sent}));

        if (message.delays.some((event) => event.outcome === 'held'))
            return [path('message held', `M${x1},${y1 + 3}h${direction * STUB}m0,-4v8`),
                ...hasArrived && this.placement.isRow[end.index] ? [path('message held', `M${x2 - direction * STUB},${y2}L${x2},${y2}${arrowHead(x2 - direction * STUB, y2, x2, y2)}`)] : []];
        return [path(`message ${end.outcome} ${delay}`, `M${x1},${y1}L${x2},${y2}${hasArrived ? arrowHead(x1, y1, x2, y2) : ''}`),
            ...end.outcome === 'lost' ? [path('cross', `M${x2 - 4},${y2 - 4}l8,8m0,-8l-8,8`)] : []];
    }

    drawIdlePeriod({top, us}) {
        const y = top + IDLE_ROW / 2;

        return svg('g', {class: 'idle'}, svg('line', {x1: TIME_WIDTH, x2: this.width, y1: y, y2: y}),
            svg('text', {x: 8, y: y + 4}, `${formatDuration(us)} pass`));
    }

    /* What stands at a row: a label, and for clients the arrow to their node or back. */
    drawEvent(event) {
        const y = this.middle(event.index);

        if (this.placement.folds.has(event))
            return [];
        if (event.kind === 'step')
            return [svg('line', {class: 'step', x1: TIME_WIDTH, x2: this.width - 8, y1: y, y2: y})];
        if (event.message !== undefined)
            return [this.drawMessageLabel(event, y)];
        if (event.client !== undefined)
            return this.drawClient(event, y);
        if (event.node === undefined)
            return [];
        const {x, half} = this.columns.get(event.node);
        const label = event.kind === 'job' ? STATE_NAMES[event.state] : shortLabel(event);

        return [this.fadeUnrelated(event.kind === 'node' ? [this.followed] : event.jobs,
            this.drawLabel(event.kind, x + half + 5, y, label))];
    }

    drawMessageLabel(event, y) {
        const {from, to, type} = event.message;
        const isToRight = this.columns.get(to).x > this.columns.get(from).x;
        const {x, half} = this.columns.get(from);

        if (event.outcome === 'arrived')
            return null;
        return this.fadeUnrelated(event.jobs, svg('text', {class: `label message ${event.outcome}`, y: y + (event.outcome === 'sent' ? -1 : 4),
            x: x + (isToRight ? half + 5 : -half - 5), 'text-anchor': isToRight ? 'start' : 'end'},
            this.placement.repeatPrefix(event) + (event.outcome === 'sent' ? type : event.outcome === 'held' ? 'held back' : event.outcome)));
    }

    drawClient(event, y) {
        const {x} = this.columns.get(event.client);
        const node = this.columns.get(event.node);
        const edge = node.x + node.half + 2;
        const label = this.drawLabel(`client ${isError(event) ? 'error' : ''}`, x + 6, y, clientLabel(this.log, event));

        if (event.word !== '>' && event.word !== '<')
            return [svg('circle', {class: 'client-dot', cx: x, cy: y, r: 2.5}), label];
        const [x1, x2] = event.word === '>' ? [x - 2, edge] : [edge, x - 2];

        return [this.fadeUnrelated(event.jobs, svg('path', {class: `client ${event.word === '>' ? 'request' : 'reply'}`,
            d: `M${x1},${y}L${x2},${y}${arrowHead(x1, y, x2, y)}`})), this.fadeUnrelated(event.jobs, label)];
    }

    /* Steps and what happens to nodes concern every job. */
    isRelated(event) {
        return this.followed === undefined || ['step', 'node'].includes(event.kind) || event.jobs.includes(this.followed);
    }

    /* The job that is followed stands out by this. */
    fadeUnrelated(jobs, element) {
        if (this.followed !== undefined && !jobs.includes(this.followed))
            element.classList.add('faded');
        return element;
    }
}

Diagram.prototype.order = 0;

const STATE_NAMES = {__proto__: null, 'wait-repl': 'waits for copies', active: 'kept', queued: 'queued', acked: 'acknowledged', gone: 'gone'};

function arrowHead(x1, y1, x2, y2) {
    const angle = Math.atan2(y2 - y1, x2 - x1);
    const wing = (offset) => `${(x2 - 7 * Math.cos(angle + offset)).toFixed(1)},${(y2 - 7 * Math.sin(angle + offset)).toFixed(1)}`;

    return `M${wing(0.4)}L${x2},${y2}L${wing(-0.4)}`;
}

const truncate = (text, size) => text.length > size ? `${text.slice(0, size - 1)}…` : text;

function shortLabel(event) {
    const words = event.text.split(' ');

    return truncate(event.kind === 'queue' ? `${event.queue} ${last(words)}` : words.slice(1).join(' '), 12);
}

const isError = (event) => event.word === '<' && / < -/.test(event.text);

function clientLabel(log, event) {
    if (event.word === '>')
        return truncate(formatRequest(log, event).split(' ', 1)[0].toUpperCase(), 11);
    if (event.word !== '<')
        return event.word.replace(':', '');
    const jobs = log.jobsIn(event.text);

    return jobs.length > 1 ? `${jobs.length} jobs` : jobs[0]?.name ?? truncate(formatReply(log, event), 11);
}
