/* SPDX-License-Identifier: MIT */
/* The horizontal layout of a diagram, in pixels. Each node's column is followed by those of its clients. */

const TIME_WIDTH = 94;
const RIGHT_MARGIN = 10;
const COLUMN_PADDING = 8;
const CHAR_WIDTH = { label: 7, nodeName: 8.4, clientName: 7, digit: 5.5 };
const HEADING_CHARS_MAX = 24;

/* A replica is a bar in one lane of its node's column. Each limit is tried in turn until the diagram fits. */
const LANE_LIMITS = [7, 4, 2];
const LANE = { widePitch: 12, narrowPitch: 9, wideCountMax: 3, gap: 1 };
const OVERFLOW = { width: 4, room: 3 };

/* Label room is scaled by `labelShare`, which ranges from 0 (no labels fit) to 1 (all labels fit). */
const NODE = { margin: 12, labelRoom: 68, labelRoomBeforeClient: 46, labelGap: 5 };
const CLIENT = { widthMin: 26, half: 2, nameGap: 2, labelRoom: 50, labelGap: 6, dotRadius: 2.5 };
const LABEL_SHARE_MIN = 0.6;

/* A connection that has set a name is represented by its Naming, because the next one with that label may be
 * someone else. */
const isNaming = (participant) => participant.label !== undefined;
const findClientParticipant = (log, { client, serial }) => log.names.find(client.name, serial) ?? client;
const estimateHeadingWidth = (name) =>
    estimateWidth(truncate(name, HEADING_CHARS_MAX)) * CHAR_WIDTH.clientName;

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
    constructor(groupsByNode, lanes, labelShare) {
        this.lanes = lanes;
        this.byParticipant = new Map();
        this.width = TIME_WIDTH;

        for (const [node, groups] of groupsByNode) {
            const labelRoom = groups.length > 0 ? NODE.labelRoomBeforeClient : NODE.labelRoom;

            this.appendNodeColumn(node, labelRoom * labelShare);
            for (const group of groups) {
                this.appendClientColumn(group, labelShare);
            }
        }
        this.width += RIGHT_MARGIN;
        this.ordered = unique(this.byParticipant.values());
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

    appendClientColumn(clients, labelShare) {
        const name = clientGroupName(clients);
        const nameRoom = isNaming(clients[0])
            ? estimateHeadingWidth(name) + CLIENT.labelGap - CLIENT.widthMin
            : 0;
        const width = CLIENT.widthMin + Math.max(CLIENT.labelRoom, nameRoom) * labelShare;
        const column = {
            isNode: false,
            name,
            isNamed: isNaming(clients[0]) || !UNNAMED_CLIENT.test(clients[0].name),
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
        return this.ordered;
    }
}

/* Returns columns that fit `widthMax` if possible, giving up lanes to make room for labels. */
function fitColumns({ nodes, names }, participants, replicas, widthMax) {
    const isParticipant = (each) => participants.has(each);
    const groupsByNode = new Map();

    for (const node of nodes.filter(isParticipant)) {
        const namings = node.clients.flatMap((client) => names.of(client.name)).filter(isParticipant);

        groupsByNode.set(node, [
            ...groupClients(node.clients.filter(isParticipant)),
            ...groupNamings(namings),
        ]);
    }

    for (const lanesMax of LANE_LIMITS) {
        const lanes = new Lanes(nodes, replicas, lanesMax);
        const narrowest = new Columns(groupsByNode, lanes, 0).width;
        const widest = new Columns(groupsByNode, lanes, 1).width;
        const labelShare = clamp((widthMax - narrowest) / (widest - narrowest), 0, 1);

        if (labelShare > LABEL_SHARE_MIN || lanesMax === LANE_LIMITS.at(-1)) {
            return new Columns(groupsByNode, lanes, labelShare);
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

/* Connections with the same name share a column if their lifetimes do not overlap. The columns are sorted by
 * name, so that they stay in place when a client reconnects. */
function groupNamings(namings) {
    const groupsByHeading = new Map();

    for (const naming of namings.toSorted((a, b) => a.begin - b.begin)) {
        const heading = clientGroupName([naming]);
        const groups = groupsByHeading.get(heading) ?? [];
        const group = groups.find((each) => last(each).end <= naming.begin);

        if (group === undefined) {
            groupsByHeading.set(heading, [...groups, [naming]]);
        } else {
            group.push(naming);
        }
    }
    return [...groupsByHeading.keys()].sort(compareNames).flatMap((heading) => groupsByHeading.get(heading));
}
