/* SPDX-License-Identifier: MIT */
/* The horizontal layout of a diagram, in pixels. Each node's column is followed by those of its clients. */

const TIME_WIDTH = 94;
const RIGHT_MARGIN = 10;
const COLUMN_PADDING = 8;
const CHAR_WIDTH = { label: 7, nodeName: 8.4, digit: 5.5 };
const UNNAMED_CLIENT = /\.\d+$/; // "A.3", as opposed to "A.worker"

/* A replica is a bar in one lane of its node's column. Each limit is tried in turn until the diagram fits. */
const LANE_LIMITS = [7, 4, 2];
const LANE = { widePitch: 12, narrowPitch: 9, wideCountMax: 3, gap: 1 };
const OVERFLOW = { width: 4, room: 3 };

/* Label room is scaled by `labelShare`, which ranges from 0 (no labels fit) to 1 (all labels fit). */
const NODE = { margin: 12, labelRoom: 68, labelRoomBeforeClient: 46, labelGap: 5 };
const CLIENT = { widthMin: 26, half: 2, nameGap: 2, labelRoom: 50, labelGap: 6, dotRadius: 2.5 };
const LABEL_SHARE_MIN = 0.6;

const clamp = (value, low, high) => Math.max(low, Math.min(high, value));

/* Assigns each replica a lane in its node's column for the replica's lifetime. */
class Lanes {
    constructor(nodes, replicas, lanesMax) {
        this.laneOf = new Map();
        this.laneEnds = new Map(nodes.map((node) => [node, []])); // when each lane becomes free
        this.overflows = []; // {node, begin, end, count} for each period with more replicas than lanes

        for (const replica of replicas) {
            const ends = this.laneEnds.get(replica.node);
            const free = ends.findIndex((end) => end <= replica.begin);
            const lane = free >= 0 ? free : ends.length;

            if (lane < lanesMax) {
                ends[lane] = replica.end;
                this.laneOf.set(replica, lane);
            } else {
                this.addToOverflow(replica);
            }
        }
    }

    countOn(node) {
        return Math.max(1, this.laneEnds.get(node).length);
    }

    addToOverflow({ node, begin, end }) {
        const overflow = this.overflows.findLast((each) => each.node === node);

        if (overflow === undefined || overflow.end < begin) {
            this.overflows.push({ node, begin, end, count: 1 });
            return;
        }
        overflow.end = Math.max(overflow.end, end);
        overflow.count++;
    }
}

/* Maps each node and client to its column: `left` is the left edge, `x` is the center line, `half` is half
 * the total width of the lanes, and `pitch` is the width of one lane. */
class Columns {
    constructor(nodes, participants, lanes, labelShare) {
        const isParticipant = (each) => participants.has(each);

        this.lanes = lanes;
        this.byParticipant = new Map();
        this.width = TIME_WIDTH;

        for (const node of nodes.filter(isParticipant)) {
            const clients = node.clients.filter(isParticipant);
            const labelRoom = clients.length > 0 ? NODE.labelRoomBeforeClient : NODE.labelRoom;

            this.appendNodeColumn(node, labelRoom * labelShare);
            for (const group of groupClients(clients)) {
                this.appendClientColumn(group, CLIENT.labelRoom * labelShare);
            }
        }
        this.width += RIGHT_MARGIN;
    }

    appendNodeColumn(node, labelRoom) {
        const laneCount = this.lanes.countOn(node);
        const pitch = laneCount > LANE.wideCountMax ? LANE.narrowPitch : LANE.widePitch;
        const overflowRoom = this.lanes.overflows.some((each) => each.node === node) ? OVERFLOW.room : 0;
        const half = (laneCount * pitch) / 2 + LANE.gap + overflowRoom;

        /* The name of a remote node can be wider than its lanes. */
        const nameHalf = (node.name.length * CHAR_WIDTH.nodeName) / 2;
        const leftWidth = Math.max(half + COLUMN_PADDING, nameHalf);
        const rightWidth = Math.max(half + NODE.margin + labelRoom, nameHalf + COLUMN_PADDING);
        const left = this.width;
        const x = left + leftWidth;

        this.byParticipant.set(node, { isNode: true, name: node.name, x, half, pitch, left });
        this.width += leftWidth + rightWidth;
    }

    appendClientColumn(clients, labelRoom) {
        const width = CLIENT.widthMin + labelRoom;
        const column = {
            isNode: false,
            name: clientGroupName(clients),
            x: this.width + COLUMN_PADDING,
            half: CLIENT.half,
            left: this.width,
            width: width - CLIENT.nameGap,
        };

        for (const client of clients) {
            this.byParticipant.set(client, column);
        }
        this.width += width;
    }

    has(participant) {
        return this.byParticipant.has(participant);
    }

    get(participant) {
        return this.byParticipant.get(participant);
    }

    /* Returns the columns from left to right. */
    all() {
        return unique(this.byParticipant.values());
    }
}

/* Returns columns that fit `widthMax` if possible, giving up lanes to make room for labels. */
function fitColumns(nodes, participants, replicas, widthMax) {
    for (const lanesMax of LANE_LIMITS) {
        const lanes = new Lanes(nodes, replicas, lanesMax);
        const narrowest = new Columns(nodes, participants, lanes, 0).width;
        const widest = new Columns(nodes, participants, lanes, 1).width;
        const labelShare = clamp((widthMax - narrowest) / (widest - narrowest), 0, 1);

        if (labelShare > LABEL_SHARE_MIN || lanesMax === LANE_LIMITS.at(-1)) {
            return new Columns(nodes, participants, lanes, labelShare);
        }
    }
}

/* Groups clients into columns. Unnamed clients share a column if their lifetimes do not overlap, because
 * some client libraries open a new connection for every command. */
function groupClients(clients) {
    const isUnnamed = (client) => UNNAMED_CLIENT.test(client.name);
    const canShare = (earlier, later) => isUnnamed(earlier) && isUnnamed(later) && earlier.end < later.begin;
    const groups = [];

    for (const client of clients) {
        const group = groups.find((each) => canShare(last(each), client));

        if (group === undefined) {
            groups.push([client]);
        } else {
            group.push(client);
        }
    }
    return groups;
}
