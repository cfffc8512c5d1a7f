/* SPDX-License-Identifier: MIT */
/* Draws a log as an SVG space-time diagram with a column for each node or client (columns.js) and a row for
 * each event (layout.js). Because a log can have 100,000 rows, Diagram.draw renders only a vertical range.
 * All lengths are in pixels. */

/* ---- Index of shapes that span multiple rows ---- */

const BAND_HEIGHT = 2000;
const MESSAGE_BANDS_MAX = 50;

/* Groups shapes into horizontal bands for fast lookup of the visible ones. A shape is stored as a function
 * that returns its SVG elements. */
class ShapeIndex {
    constructor() {
        this.bands = [];
    }

    /* Adds a shape to every band that it overlaps, or only at both ends if it spans more than `bandsMax`. */
    add(top, bottom, draw, bandsMax = Infinity) {
        const firstBand = Math.floor(top / BAND_HEIGHT);
        const lastBand = Math.floor(bottom / BAND_HEIGHT);
        const span = lastBand - firstBand;
        const stride = span > bandsMax ? span : 1;

        for (let band = firstBand; band <= lastBand; band += stride) {
            this.bands[band] ??= [];
            this.bands[band].push(draw);
        }
    }

    draw(top, bottom) {
        const firstBand = Math.floor(top / BAND_HEIGHT);
        const lastBand = Math.floor(bottom / BAND_HEIGHT);
        const shapes = new Set(this.bands.slice(firstBand, lastBand + 1).flat());

        return [...shapes].flatMap((draw) => draw());
    }
}

/* ---- The diagram ---- */

const SIDE_COLORS = 4; // number of .side-N classes in page.css
const JOB_NUMBER = { height: 8, padding: 3, baseline: 3, spacing: 120 };
const LABEL = { baseline: 4, raisedBaseline: -1, clientOverhangMax: 10 };
const ARROW = { tailGap: 1, tipGap: 2, undeliveredGap: 14 };
const STUB = { length: 62, drop: 3 }; // the shortened arrow of a held message
const STOP_BAR_PATH = "m0,-4v8";

class Diagram {
    /* `isNodeNeeded` selects nodes that get a column even without events, and `followed` is the job to
     * highlight, if any. */
    constructor(placement, { isReplicaShown, isNodeNeeded, followed }, widthMax) {
        const { log } = placement;
        const participants = findParticipants(placement, isNodeNeeded);
        const replicas = log.replicas.filter((each) => participants.has(each.node) && isReplicaShown(each));

        this.log = log;
        this.placement = placement;
        this.followed = followed;
        this.columns = fitColumns(log, participants, replicas, widthMax);
        this.width = this.columns.width;
        this.lanes = this.columns.lanes;
        this.overflows = this.lanes.overflows;
        this.visible = { top: 0, bottom: 0 }; // the range that is being drawn

        this.shapes = new ShapeIndex();
        this.indexIncidents();
        this.indexReplicas();
        this.indexMessages();
    }

    /* ---- Shapes that span multiple rows ---- */

    indexIncidents() {
        for (const incident of this.log.incidents) {
            const affected = incident.participants.flatMap((each) => [each, ...this.findNamings(each)]);
            const shown = affected.filter((each) => this.columns.has(each));
            const onePerColumn = new Map(shown.map((each) => [this.columns.get(each), each]));

            for (const participant of onePerColumn.values()) {
                this.indexShape(incident, () => this.drawIncident(incident, participant));
            }
        }
    }

    /* Returns the named connections that a fault on "A.2" or "A.alice" affects. A node has none. */
    findNamings({ name, node }) {
        const namings = node?.clients.flatMap((client) => this.log.names.of(client.name)) ?? [];

        return namings.filter((each) => each.label === name || `${node.name}.${each.name}` === name);
    }

    indexReplicas() {
        /* A search can leave thousands of replicas between two rows, where they have no height. */
        const spansRows = ({ begin, end }) => this.top(end) > this.top(begin);

        for (const replica of [...this.lanes.laneOf.keys()].filter(spansRows)) {
            for (const period of statePeriods(replica)) {
                this.indexShape(period, () => this.drawState(replica, period));
            }
        }
        for (const overflow of this.overflows) {
            this.indexShape(overflow, () => this.drawOverflow(overflow));
        }
    }

    indexMessages() {
        const { isRow, folds } = this.placement;

        for (const message of this.log.messages.values()) {
            if (!isRow[message.sent] || folds.has(this.log.events[message.sent])) {
                continue;
            }
            for (const end of this.findEnds(message)) {
                const span = { begin: message.sent, end: end.index };

                this.indexShape(span, () => this.drawMessage(message, end), MESSAGE_BANDS_MAX);
            }
        }
    }

    /* Returns the events at which a message's lines end. A held or delayed message that never arrived gets
     * a placeholder at the next gap or at the end of the log. */
    findEnds({ sent, ends, delays }) {
        if (ends.length > 0 || delays.length === 0) {
            return ends;
        }
        const gap = this.log.marks.find((mark) => mark.isGap && mark.index > sent);

        return [{ outcome: "open", index: gap?.index ?? this.log.events.length }];
    }

    indexShape({ begin, end }, draw, bandsMax) {
        this.shapes.add(this.top(begin), this.top(end), draw, bandsMax);
    }

    /* Returns the top of an event's row, or the bottom of the diagram if `index` is past the last event. */
    top(index) {
        return this.placement.tops[Math.min(index, this.log.events.length)];
    }

    middle(index) {
        return this.top(index) + ROW / 2;
    }

    /* ---- Drawing ---- */

    /* Returns the SVG elements between `top` and `bottom` in back-to-front order. */
    draw(top, bottom, idlePeriods) {
        const rows = this.placement.rowsBetween(top, bottom);
        const visibleIdle = idlePeriods.filter((idle) => idle.top < bottom && idle.top + IDLE_ROW > top);

        this.visible = { top, bottom };
        return [
            ...this.columns.all().map((column) => this.drawLifeline(column)),
            ...this.shapes.draw(top, bottom),
            ...this.drawFollowed(),
            ...rows.flatMap((event) => this.drawEvent(event)),
            ...visibleIdle.map((idle) => this.drawIdlePeriod(idle)),
        ];
    }

    drawLifeline({ isNode, x }) {
        const bottom = Math.min(this.visible.bottom, this.top(Infinity));

        return drawVerticalLine(isNode ? "node-line" : "client-line", x, this.visible.top, bottom);
    }

    /* Shades a column during a fault or outage. Each side of a partition has its own color. */
    drawIncident(incident, participant) {
        const { left } = this.columns.get(participant);
        const right = this.columns.all().find((column) => column.left > left)?.left ?? this.width;
        const top = this.top(incident.begin);
        const height = Math.max(ROW, this.top(incident.end) - top);
        const box = { x: left, y: top, width: right - left, height };
        const shade = svg("rect", { class: `incident ${incident.what}`, ...box }, svgTooltip(incident.text));
        const side = findSide(incident, participant);

        if (side >= 0) {
            shade.classList.add(`side-${side % SIDE_COLORS}`);
        }

        /* A dashed line separates neighbors on different sides. */
        const participants = [...this.columns.byParticipant.keys()];
        const partitioned = participants.filter((each) => findSide(incident, each) >= 0);
        const neighbor = partitioned.findLast((each) => this.columns.get(each).left < left);

        if (neighbor === undefined || findSide(incident, neighbor) === side) {
            return [shade];
        }
        return [shade, drawVerticalLine("partition", left, top, top + height)];
    }

    /* Draws any replicas of the followed job that were not assigned a lane. */
    drawFollowed() {
        if (this.followed === undefined) {
            return [];
        }
        return this.log.replicas
            .filter((replica) => replica.job === this.followed)
            .filter((replica) => this.columns.has(replica.node) && !this.lanes.laneOf.has(replica))
            .flatMap((replica) => statePeriods(replica).flatMap((period) => this.drawState(replica, period)));
    }

    /* Draws the part of a replica's bar that covers one state. */
    drawState(replica, { state, begin, end }) {
        const { job, node } = replica;
        const { x, half, pitch } = this.columns.get(node);
        const centerLane = (this.lanes.countOn(node) - 1) / 2;
        const lane = this.lanes.laneOf.get(replica) ?? centerLane;
        const left = x - half + LANE.gap + lane * pitch;
        const width = pitch - LANE.gap;
        const top = this.middle(begin);
        const bottom = end === Infinity ? this.top(end) : this.middle(end);

        const box = { x: left + LANE.gap / 2, y: top, width, height: Math.max(1, bottom - top) };
        const tooltip = svgTooltip(`${job.name} on ${node.name}: ${STATE_NAMES[state]}`);
        const bar = svg("rect", { class: `replica ${state}`, ...box, "data-job": job.id }, tooltip);
        const numbers = this.drawJobNumbers(job, { x: left + pitch / 2, top, bottom, width });

        return this.fadeUnrelated([job], [bar, ...numbers]);
    }

    /* Repeats the job number along the visible part of a bar, rotating it if the bar is too narrow. */
    drawJobNumbers(job, bar) {
        const { padding, baseline, spacing } = JOB_NUMBER;
        const text = String(job.number);
        const textWidth = text.length * CHAR_WIDTH.digit;
        const isRotated = textWidth > bar.width;
        const height = (isRotated ? textWidth : JOB_NUMBER.height) + 2 * padding;

        const hiddenCount = Math.max(0, Math.floor((this.visible.top - bar.top) / spacing));
        const bottom = Math.min(bar.bottom, this.visible.bottom);
        const numbers = [];

        for (let top = bar.top + hiddenCount * spacing; top + height < bottom; top += spacing) {
            const middle = top + height / 2;
            const number = svg("text", { class: "number", x: bar.x, y: middle + baseline }, text);

            if (isRotated) {
                number.setAttribute("transform", `rotate(90 ${bar.x} ${middle})`);
            }
            numbers.push(number);
        }
        return numbers;
    }

    /* Draws a single bar that represents all replicas that do not fit in the node's column. */
    drawOverflow(overflow) {
        const column = this.columns.get(overflow.node);
        const x = column.x + column.half - (OVERFLOW.width + LANE.gap);
        const y = this.middle(overflow.begin);
        const height = Math.max(1, this.top(overflow.end) - y);

        const jobs = count(overflow.count, "more job");
        const tooltip = svgTooltip(`${jobs} on ${overflow.node.name} (not enough room to show)`);
        const bar = svg("rect", { class: "overflow", x, y, width: OVERFLOW.width, height }, tooltip);

        return this.fadeUnrelated([], [bar]);
    }

    drawMessage(message, end) {
        const route = this.findRoute(message, end);
        const wasHeld = message.delays.some((event) => event.outcome === "held");
        const paths = wasHeld ? this.drawStubs(route, end) : this.drawMessageLine(route, end, message.delays);

        for (const path of paths) {
            path.dataset.event = message.sent;
        }
        return this.fadeUnrelated(this.log.events[message.sent].jobs, paths);
    }

    /* Returns the line from sender to receiver, which stops short if the message never arrived. */
    findRoute(message, end) {
        const from = this.columns.get(message.from);
        const to = this.columns.get(message.to);
        const direction = to.x > from.x ? 1 : -1;
        const tipGap = end.outcome === "arrived" ? ARROW.tipGap : ARROW.undeliveredGap;

        return {
            direction,
            tail: { x: from.x + direction * (from.half + ARROW.tailGap), y: this.middle(message.sent) },
            tip: { x: to.x - direction * (to.half + tipGap), y: this.middle(end.index) },
        };
    }

    /* Draws only the ends of a held message, because a partition can hold enough to obscure the diagram. */
    drawStubs({ direction, tail, tip }, end) {
        const dx = direction * STUB.length;
        const stubs = [drawPath("message held", `M${tail.x},${tail.y + STUB.drop}h${dx}${STOP_BAR_PATH}`)];

        if (end.outcome === "arrived" && this.placement.isRow[end.index]) {
            stubs.push(drawPath("message held", arrowPath({ x: tip.x - dx, y: tip.y }, tip)));
        }
        return stubs;
    }

    drawMessageLine({ tail, tip }, end, delays) {
        const delay = delays.find((event) => event.outcome !== "released");
        const className = `message ${end.outcome} ${delay?.outcome ?? ""}`;

        if (end.outcome === "arrived") {
            return [drawPath(className, arrowPath(tail, tip))];
        }
        const line = drawPath(className, linePath(tail, tip));

        return end.outcome === "lost" ? [line, drawCross(tip)] : [line];
    }

    drawIdlePeriod({ top, us }) {
        const y = top + IDLE_ROW / 2;
        const text = `${formatRoundedDuration(us)} later`;
        const line = svg("line", { x1: TIME_WIDTH, x2: this.width, y1: y, y2: y });
        const label = svg("text", { x: COLUMN_PADDING, y: y + LABEL.baseline }, text);

        return svg("g", { class: "idle" }, line, label);
    }

    /* Returns the elements that lie within the event's own row. */
    drawEvent(event) {
        const y = this.middle(event.index);

        if (this.placement.folds.has(event)) {
            return [];
        }
        if (event.kind === "step") {
            const right = this.width - COLUMN_PADDING;

            return [svg("line", { class: "step", x1: TIME_WIDTH, x2: right, y1: y, y2: y })];
        }
        if (event.message !== undefined) {
            return this.drawMessageEvent(event, y);
        }
        if (event.client !== undefined) {
            return this.drawClientEvent(event, y);
        }
        if (event.node !== undefined) {
            return this.drawNodeEvent(event, y);
        }
        return [];
    }

    /* Labels a message beside its sender, on the side that faces the receiver. */
    drawMessageEvent(event, y) {
        if (event.outcome === "arrived") {
            return [];
        }
        const from = this.columns.get(event.message.from);
        const isRightward = this.columns.get(event.message.to).x > from.x;
        const offset = from.half + NODE.labelGap;
        const baseline = event.outcome === "sent" ? LABEL.raisedBaseline : LABEL.baseline;
        const attributes = {
            class: `label message ${event.outcome}`,
            y: y + baseline,
            x: isRightward ? from.x + offset : from.x - offset,
            "text-anchor": isRightward ? "start" : "end",
        };
        const text = this.placement.repeatPrefix(event) + messageLabel(event);

        return this.fadeUnrelated(event.jobs, [svg("text", attributes, text)]);
    }

    /* Draws a request or reply as an arrow between the client and its node, and any other event as a dot. */
    drawClientEvent(event, y) {
        const client = this.columns.get(findClientParticipant(this.log, event));
        const className = `client ${isError(event) ? "error" : ""}`;
        const place = { left: client.x + CLIENT.labelGap, leftMin: client.x - LABEL.clientOverhangMax, y };
        const label = this.drawLabel(className, place, clientLabel(this.log, event));

        if (!isRequest(event) && !isReply(event)) {
            return [svg("circle", { class: "client-dot", cx: client.x, cy: y, r: CLIENT.dotRadius }), label];
        }

        const node = this.columns.get(event.node);
        const nodeEdge = { x: node.x + node.half + ARROW.tipGap, y };
        const clientEdge = { x: client.x - client.half, y };
        const arrow = isRequest(event)
            ? drawPath("client request", arrowPath(clientEdge, nodeEdge))
            : drawPath("client reply", arrowPath(nodeEdge, clientEdge));

        return this.fadeUnrelated(event.jobs, [arrow, label]);
    }

    drawNodeEvent(event, y) {
        const { x, half } = this.columns.get(event.node);
        const place = { left: x + half + NODE.labelGap, leftMin: x + half, y };
        const label = this.drawLabel(event.kind, place, nodeLabel(event));

        label.classList.toggle("faded", !this.isRelated(event));
        return [label];
    }

    /* Draws a label at `left`, shifting it as far as `leftMin` to clear the next node's column. A label
     * that does not fit is left empty, since the row's description contains the same information. */
    drawLabel(className, { left, leftMin, y }, text) {
        const nextNode = this.columns.all().find((column) => column.isNode && column.x > left);
        const right = nextNode === undefined ? this.width : nextNode.x - nextNode.half;
        const x = Math.min(left, right - estimateWidth(text) * CHAR_WIDTH.label);
        const words = x > leftMin ? svgWords(text) : [];

        return svg("text", { class: `label ${className}`, x, y: y + LABEL.baseline }, ...words);
    }

    /* Returns true if the event is relevant to the followed job. */
    isRelated(event) {
        const affectsEveryJob = event.kind === "step" || event.kind === "node";

        return this.followed === undefined || affectsEveryJob || event.jobs.includes(this.followed);
    }

    /* Fades `shapes` if a job is being followed and that job is not in `jobs`. Returns `shapes`. */
    fadeUnrelated(jobs, shapes) {
        if (this.followed !== undefined && !jobs.includes(this.followed)) {
            for (const shape of shapes) {
                shape.classList.add("faded");
            }
        }
        return shapes;
    }
}

/* Returns the set of nodes and clients that need a column. */
function findParticipants({ log, rows, folds }, isNeeded) {
    const participants = new Set(log.nodes.filter(isNeeded));
    const unfolded = rows.filter((event) => !folds.has(event));

    for (const event of unfolded) {
        participants.add(event.node).add(event.message?.from).add(event.message?.to);
        if (event.client !== undefined) {
            participants.add(findClientParticipant(log, event));
        }
    }
    return participants;
}

/* Returns {state, begin, end} for each state that a replica went through. */
function statePeriods({ states, end }) {
    return states.map(({ state, begin }, i) => ({ state, begin, end: states[i + 1]?.begin ?? end }));
}

/* Returns the index of the participant's side of a partition, or -1 if it has none. */
function findSide({ sides = [] }, participant) {
    return sides.findIndex((side) => side.includes(participant));
}
