/* SPDX-License-Identifier: MIT */
/* Draws a log as an SVG space-time diagram with a column for each node or client and a row for each event. Time runs
 * downward but is not to scale. All rows have the same height, and a long idle period is drawn as one labeled band.
 *
 * Because a log can have 100,000 rows, layOut positions every row but Diagram.draw renders only a vertical range. */

const ROW = 20; // row height in pixels (all lengths in this file are in pixels)
const IDLE_ROW = 26;
const TIME_WIDTH = 94;
const CHUNK = 2000; // shapes are indexed in horizontal bands of this height, for fast lookup of the visible ones
const IDLE_US = 100000;
const NUMBER_SPACING = 120; // vertical distance between repeated job numbers on a bar
const FOLDED_MIN = 5;
const REPEATED_MAX = 50; // maximum number of distinct events in a repeating sequence
const LANES = [7, 4, 2]; // maximum number of replica bars per node; each value is tried in turn until the diagram fits
const STUB = 62; // length of the shortened arrow for a held message
const SIDE_COLORS = 4; // number of .side-N classes in page.css
const CHAR_WIDTH = 7; // maximum width of a character in a label

/* Assigns events to rows. Repeated messages and repeated empty GETJOB polls are merged into one row with a count.
 * Consecutive folded events share one row, which is omitted if there are fewer than FOLDED_MIN of them. */
class Rows {
    constructor(events, isFolded = () => false) {
        this.events = [];
        this.folds = new Map(); // maps the first event of a folded row to all events in that row
        this.counts = new Map(); // maps a row's event to its number of occurrences, if greater than one
        this.candidates = []; // recent messages and polls that the next event might repeat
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

    /* Returns a prefix such as "20 × " for a repeated event, or an empty string. */
    repeatPrefix(event) {
        return this.counts.has(event) ? `${this.counts.get(event)} × ` : '';
    }
}

/* Returns true if the event is the request or reply of a GETJOB that has not returned any jobs. */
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

/* Computes the vertical position of every event in one or two logs. When two logs are compared, equal timestamps are
 * aligned. Returns {height, idlePeriods: [{top, us}], logs: [placement]}; see createPlacement. */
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

/* Creates the row layout for one log. `isRow` and `tops` are indexed by event, and placeInstant fills in `tops`. */
function createPlacement(log, rows) {
    const isRow = new Uint8Array(log.events.length);

    for (const event of rows.events)
        isRow[event.index] = 1;
    return {rows: rows.events, repeatPrefix: (event) => rows.repeatPrefix(event), folds: rows.folds, isRow, tops: new Float64Array(log.events.length + 1)};
}

/* Advances next[i] past all events with timestamp `us`. Returns true if any of those events has a row. */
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

/* Returns the index of the first row whose bottom edge is below `height`, using binary search. */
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

/* Groups clients into columns. Unnamed clients share a column if their lifetimes do not overlap, because some client
 * libraries open a new connection for every command. */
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
    /* `placement` is this log's entry in the result of layOut. `isShown` selects the replicas to draw, and `isNeeded` selects nodes that
     * get a column even without events. Columns are narrowed as far as possible to fit `widthMax`. */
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

    /* Spaces the columns to fit `widthMax`. Returns false if that leaves too little room for most labels. */
    fitColumns(participants, widthMax) {
        this.placeColumns(participants, 0);
        const narrow = this.width;

        this.placeColumns(participants, 1);
        const space = Math.min(1, (widthMax - narrow) / (this.width - narrow));

        this.placeColumns(participants, Math.max(0, space));
        return space > 0.6;
    }

    /* Returns the set of nodes and clients that need a column. */
    findParticipants(isNeeded) {
        const participants = new Set(this.log.nodes.filter(isNeeded));

        for (const {node, client, message} of this.placement.rows.filter((event) => !this.placement.folds.has(event)))
            for (const participant of [node, client, message?.from, message?.to])
                participants.add(participant);
        return participants;
    }

    /* Assigns each replica a lane in its node's column for the replica's lifetime. */
    assignLanes(isShown, lanesMax) {
        this.laneOf = new Map();
        this.overflows = []; // {node, begin, end, count} for each period with more replicas than lanes
        const ends = new Map(this.log.nodes.map((node) => [node, []])); // index of the event at which each lane becomes free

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

    /* Maps each node and client to its column: `x` is the center line, `half` is half the total width of the lanes, and
     * `pitch` is the width of one lane. `space` ranges from 0 (no room for labels) to 1 (room for all labels). */
    placeColumns(participants, space) {
        const clientWidth = 26 + 50 * space;
        let x = TIME_WIDTH;

        this.columns = new Map();
        for (const node of this.log.nodes.filter((each) => participants.has(each))) {
            const lanes = this.lanes.get(node), pitch = lanes > 3 ? 9 : 12;
            const overflow = this.overflows.some((each) => each.node === node) ? 3 : 0; // extra room for the 4-pixel overflow bar
            const half = lanes * pitch / 2 + 1 + overflow, nameHalf = node.name.length * 4.2; // remote nodes have long names
            const middle = Math.max(half + 8, nameHalf), clients = node.clients.filter((each) => participants.has(each));

            this.columns.set(node, {isNode: true, name: node.name, x: x + middle, half, pitch, left: x});
            x += middle + Math.max(half + 12 + (clients.length > 0 ? 46 : 68) * space, nameHalf + 8); // leave room for the "acknowledged" label
            for (const group of shareColumns(clients)) {
                const name = group.length > 1 ? `${group[0].name}–${last(group).name.split('.')[1]}` : group[0].name;
                const column = {isNode: false, name, x: x + 8, half: 2, left: x, width: clientWidth - 2};

                group.forEach((client) => this.columns.set(client, column));
                x += clientWidth;
            }
        }
        this.width = x + 10;
    }

    /* Draws a label at `left`, shifting it slightly if necessary to clear the next node's column. A label that does not
     * fit is left empty, since the row's description contains the same information. */
    drawLabel(className, left, y, label) {
        const next = Math.min(this.width, ...this.allColumns().filter(({isNode, x}) => isNode && x > left).map(({x, half}) => x - half));
        const x = Math.min(left, next - label.length * CHAR_WIDTH);

        return svg('text', {class: `label ${className}`, x, y: y + 4}, x > left - 16 ? label : '');
    }

    allColumns() {
        return [...new Set(this.columns.values())];
    }

    /* ---- Index of shapes that span multiple rows ---- */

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

    /* Returns a placeholder end event for a held or delayed message that never arrived. Its line extends to the next gap or the end of the log. */
    findOpenEnd({sent, delays}) {
        const gap = this.log.marks.find((mark) => mark.isGap && mark.index > sent);

        return delays.length === 0 ? [] : [{outcome: 'open', index: gap?.index ?? this.log.events.length}];
    }

    /* Registers a shape in every chunk that it overlaps, or only at both ends if it spans more than `chunksMax` chunks. */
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

    /* Returns the SVG elements between `top` and `bottom` in back-to-front order. */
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

    /* Draws any replicas of the followed job that were not assigned a lane, centering each in its node's column. */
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
            svg('title', {}, `${replica.job.name} on ${replica.node.name}: ${STATE_NAMES[state.state]}`))),
            ...this.drawNumbers(replica.job, left + pitch / 2, y, below, pitch - 1)];
    }

    /* Draws the job number at regular intervals along a bar, rotating the number if the bar is too narrow. */
    drawNumbers(job, x, top, bottom, width) {
        const number = String(job.number), numbers = [];
        const hidden = Math.max(0, Math.floor((this.drawn.top - top) / NUMBER_SPACING));

        const isRotated = number.length * 5.5 > width, height = isRotated ? number.length * 5.5 : 8;

        for (let y = top + hidden * NUMBER_SPACING; y + height + 6 < Math.min(bottom, this.drawn.bottom); y += NUMBER_SPACING)
            numbers.push(this.fadeUnrelated([job], svg('text', {class: 'number', x, y: y + 6 + height / 2,
                ...isRotated ? {transform: `rotate(90 ${x} ${y + 3 + height / 2})`} : {}}, number)));
        return numbers;
    }

    /* Draws a single bar that represents all replicas that do not fit in the node's column. */
    drawOverflow({node, begin, end, count: size}) {
        const {x, half} = this.columns.get(node), y = this.middle(begin);

        return this.fadeUnrelated([], svg('rect', {class: 'overflow', x: x + half - 5, y, width: 4, height: Math.max(1, this.top(end) - y)},
            svg('title', {}, `${count(size, 'more job')} on ${node.name} (not enough room to show)`)));
    }

    /* Draws a message as a line from sender to receiver. The line stops short if the message never arrived. A held
     * message gets only a stub at each end, because a partition can hold enough messages to obscure the diagram. */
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
            svg('text', {x: 8, y: y + 4}, `${formatRoundedDuration(us)} later`));
    }

    /* Draws the label for an event and, for a client request or reply, the arrow between the client and its node. */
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
            this.placement.repeatPrefix(event) + (event.outcome === 'sent' ? type : {late: 'delayed', held: 'blocked'}[event.outcome] ?? event.outcome)));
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

    /* Returns true if the event is relevant to the followed job. Steps and node events are relevant to every job. */
    isRelated(event) {
        return this.followed === undefined || ['step', 'node'].includes(event.kind) || event.jobs.includes(this.followed);
    }

    /* Fades `element` if a job is being followed and that job is not in `jobs`. Returns `element`. */
    fadeUnrelated(jobs, element) {
        if (this.followed !== undefined && !jobs.includes(this.followed))
            element.classList.add('faded');
        return element;
    }
}

Diagram.prototype.order = 0;

const STATE_NAMES = {__proto__: null, 'wait-repl': 'replicating', active: 'active', queued: 'queued', acked: 'acknowledged', gone: 'deleted'};

function arrowHead(x1, y1, x2, y2) {
    const angle = Math.atan2(y2 - y1, x2 - x1);
    const wing = (offset) => `${(x2 - 7 * Math.cos(angle + offset)).toFixed(1)},${(y2 - 7 * Math.sin(angle + offset)).toFixed(1)}`;

    return `M${wing(0.4)}L${x2},${y2}L${wing(-0.4)}`;
}

const truncate = (text, size) => text.length > size ? `${text.slice(0, size - 1)}…` : text;

function shortLabel(event) {
    const words = event.text.split(' ');

    return truncate(event.kind === 'queue' ? `${event.queue} ${last(words) === 'made' ? 'created' : 'deleted'}` : words.slice(1).join(' '), 12);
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
