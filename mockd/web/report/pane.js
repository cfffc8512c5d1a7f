/* SPDX-License-Identifier: MIT */
/* The part of the chart that shows one log: its column headings, its diagram, and the time and description of
 * each row. */

const CLIENT_NAME_OVERHANG = 4; // pixels by which a client's name starts to the left of its line
const SLANTED_NAME_OVERHANG = 60; // pixels by which a slanted name may extend past the last column
const DIAGRAM_SCALE_MIN = 0.3; // a diagram that needs more squeezing than this scrolls sideways
const FOLD_TYPES_MAX = 3; // number of message types that a folded row lists

const rowId = (paneIndex, event) => `row-${paneIndex}-${event.index}`;

class Pane {
    /* `index` is the pane's position in the chart. `options` and `widthMax` are passed to Diagram. Only a
     * pane in a comparison has a `name`. */
    constructor(index, layout, options, widthMax, name) {
        this.index = index;
        this.name = name;
        this.layout = layout;
        this.options = options;
        this.placement = layout.placements[index];
        this.log = this.placement.log;
        this.keyEvents = this.placement.rows.filter((event) => keyEventType(event) !== undefined);
        this.diagram = new Diagram(this.placement, options, widthMax);
        this.drawnRows = new Map(); // maps an event to its row's element

        /* Scrolling sideways would hide one of two compared runs, so squeeze their diagrams instead. */
        const { width } = this.diagram;
        const scale = name !== undefined && isWideScreen() ? findDiagramScale(width, widthMax) : 1;

        this.hasSlantedHeads = name === undefined && this.diagram.columns.all().some(isNameTooWide);

        const shownWidth = scaleX(width, scale) + (this.hasSlantedHeads ? SLANTED_NAME_OVERHANG : 0);

        this.heads = this.drawHeads(scale);
        this.drawing = svg("svg", { class: "diagram", "aria-hidden": "true", width });
        this.rows = element("div", { className: "rows" });
        this.body = element("div", { className: "body" }, this.drawing, this.rows);
        this.root = element("div", { className: "pane" }, this.heads, this.body);

        this.height = layout.height + ROW; // leaves a margin below the last row
        this.body.style.height = `${this.height}px`;
        this.drawing.style.transformOrigin = `${TIME_WIDTH}px 0`;
        this.drawing.style.scale = `${scale} 1`;
        this.root.style.setProperty("--diagram", `${shownWidth}px`);
        this.root.style.setProperty("--row", `${layout.rowHeight}px`);
        this.root.style.minWidth = `calc(${shownWidth}px + var(--sentence))`;
    }

    drawHeads(scale) {
        const columns = this.diagram.columns
            .all()
            .map((column) => ({ ...column, x: scaleX(column.x, scale) }));

        if (this.name === undefined) {
            const className = this.hasSlantedHeads ? "heads slanted" : "heads";

            return element("div", { className }, ...columns.map(drawColumnHead));
        }

        /* The clients' names have a line of their own, on which each may extend to the next. */
        const clients = columns.filter((column) => !column.isNode);

        for (const [i, client] of clients.entries()) {
            client.width = (clients[i + 1]?.x ?? Infinity) - client.x - CLIENT.nameGap;
        }
        const title = element("div", { className: "run-name", title: this.name, textContent: this.name });

        return element("div", { className: "heads" }, title, ...columns.map(drawColumnHead));
    }

    rowTop(event) {
        return this.placement.tops[event.index];
    }

    /* Returns the event that a click refers to, if any. A message's line refers to the event that sent it. */
    findClickedEvent({ target, clientY }) {
        if (target.dataset.event !== undefined) {
            return this.log.events[target.dataset.event];
        }
        const y = clientY - this.body.getBoundingClientRect().top;

        return this.placement.rows[this.placement.rowAt(y)];
    }

    /* Replaces the contents with the range from `top` to `bottom`, and highlights the two given events. */
    draw(top, bottom, { selected, decisive }) {
        const height = bottom - top + ROW; // the last row may start at `bottom`

        this.drawing.style.top = `${top}px`;
        this.drawing.setAttribute("height", height);
        this.drawing.setAttribute("viewBox", `0 ${top} ${this.diagram.width} ${height}`);
        this.drawing.replaceChildren(...this.diagram.draw(top, bottom, this.placement.idlePeriods));

        this.drawnRows.clear();
        for (const event of this.placement.rowsBetween(top, bottom)) {
            const row = this.drawRow(event);

            row.classList.toggle("selected", event === selected);
            row.classList.toggle("decisive", event === decisive);
            row.classList.toggle("faded", !this.isFold(event) && !this.diagram.isRelated(event));
            this.drawnRows.set(event, row);
        }

        const marks = this.listMarks().map((mark) => this.drawMark(mark));

        this.rows.replaceChildren(...this.drawnRows.values(), ...marks);
    }

    /* Omits a mark whose event is filtered out, because it would seem to refer to another. */
    listMarks() {
        return this.log.marks.filter(({ events }) => events === undefined || this.hasOwnRow(last(events)));
    }

    isFold(event) {
        return this.placement.folds.has(event);
    }

    /* Returns false if the event is filtered out, folded, or counted as a repeat of another. */
    hasOwnRow(event) {
        return this.placement.isRow[event.index] === 1 && !this.isFold(event);
    }

    drawRow(event) {
        const rowIndex = this.placement.rowAt(this.rowTop(event));
        const isSameTime = this.placement.rows[rowIndex - 1]?.us === event.us;
        const time = element("span", { className: `time ${isSameTime ? "same" : ""}` }, this.timeOf(event));

        const text = this.describe(event);
        const tag = this.isFold(event) ? "button" : "span";
        const description = element(tag, { className: "what", title: isolateTooltipWords(text) }, text);

        const className = this.isFold(event) ? "row fold" : `row ${event.kind} ${event.outcome ?? ""}`;
        const row = element("div", { className, id: rowId(this.index, event) }, time, description);

        description.dataset.event = event.index; // a click made with the keyboard has no position
        row.style.top = `${this.rowTop(event)}px`;
        row.setAttribute("role", "row");
        row.setAttribute("aria-rowindex", rowIndex + 1);
        for (const cell of row.children) {
            cell.setAttribute("role", "gridcell");
        }
        return row;
    }

    drawMark(mark) {
        const line = element("div", { className: `mark ${mark.className}` }, element("span", {}, mark.text));

        line.style.top = `${this.placement.markTops.get(mark)}px`;
        return line;
    }

    timeOf(event) {
        return formatClock(event.us - this.log.startUs);
    }

    describe(event) {
        if (this.isFold(event)) {
            return describeFold(this.placement.folds.get(event));
        }
        return this.placement.repeatPrefix(event) + explain(this.log, event);
    }
}

/* Returns where `x` ends up when the part of a diagram that is right of the times is scaled. */
const scaleX = (x, scale) => TIME_WIDTH + (x - TIME_WIDTH) * scale;

function findDiagramScale(width, widthMax) {
    return clamp((widthMax - TIME_WIDTH) / (width - TIME_WIDTH), DIAGRAM_SCALE_MIN, 1);
}

const isNameTooWide = ({ isNamed, name, width }) => isNamed && estimateHeadingWidth(name) > width;

function drawColumnHead({ isNode, name, x, width }) {
    const head = element("span", { className: isNode ? "node-name" : "client-name", title: name }, name);

    if (isNode) {
        head.style.left = `${x}px`;
    } else {
        head.style.left = `${x - CLIENT_NAME_OVERHANG}px`;
        head.style.maxWidth = `${width}px`;
    }
    return head;
}

/* Summarizes the events in a folded row, e.g. "8 more events: SETACK, GOTACK". */
function describeFold(events) {
    const total = count(events.length, "more event");
    const messageEvents = events.filter((event) => event.message !== undefined);
    const types = unique(messageEvents.map((event) => event.message.type));

    return types.length === 0 ? total : `${total}: ${listFirst(types, FOLD_TYPES_MAX)}`;
}

/* Formats the time since the start of the log, e.g. "10.001", "10.001500", "1:10.001" or "1:01:10.001". */
function formatClock(us) {
    if (us < MINUTE_US) {
        const isWholeMs = us % MILLISECOND_US === 0;

        return (us / SECOND_US).toFixed(isWholeMs ? 3 : 6);
    }

    /* Round before splitting, so that 59.9996 seconds carry into the minutes. */
    const roundedUs = Math.round(us / MILLISECOND_US) * MILLISECOND_US;
    const hours = Math.floor(roundedUs / HOUR_US);
    const minutes = Math.floor((roundedUs % HOUR_US) / MINUTE_US);
    const seconds = (roundedUs % MINUTE_US) / SECOND_US;
    const paddedSeconds = seconds.toFixed(3).padStart("00.000".length, "0");

    if (hours === 0) {
        return `${minutes}:${paddedSeconds}`;
    }
    return `${hours}:${String(minutes).padStart(2, "0")}:${paddedSeconds}`;
}
