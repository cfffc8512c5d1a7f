/* SPDX-License-Identifier: MIT */
/* The overview strip next to the chart's scroll bar. It shows the whole log at a small scale, with a tick for
 * each key event: a delivery, a lost message or a crash. */

const STRIP_TICK = { left: 3, length: 12, topMargin: 2 }; // in pixels
const STRIP_TOOLTIP = "Deliveries, lost messages and crashes (press n for next, p for previous)";
const NODE_DOWN_EVENT = /^\S+ down\b/;
const ARRAY_REPLY = / < \*\d/;

/* Classifies a key event as "lost", "down" or "delivered". Returns undefined for other events. */
function keyEventType(event) {
    if (event.kind === "message" && event.outcome === "lost") {
        return "lost";
    }
    if (event.kind === "node" && NODE_DOWN_EVENT.test(event.text)) {
        return "down";
    }
    const returnsJobs = isReply(event) && event.jobs.length > 0 && ARRAY_REPLY.test(event.text);

    if (returnsJobs && event.request && GETJOB_REQUEST.test(event.request.text)) {
        return "delivered";
    }
    return undefined;
}

class Strip {
    /* `viewport` is the element that scrolls. A click calls onSelect(pane, event) for the nearest tick. */
    constructor(viewport, onSelect) {
        this.viewport = viewport;
        this.onSelect = onSelect;
        this.pane = undefined; // the pane that was drawn last
        this.thumb = svg("rect", { class: "seen", y: 0, width: "100%" }); // shades the visible range
        this.root = svg("svg", { class: "diagram strip" });
        this.root.onclick = (click) => this.onClick(click);
    }

    draw(pane) {
        /* In a long log, many events fall on the same pixel, so the sets keep the paths short. */
        const topsByType = { delivered: new Set(), lost: new Set(), down: new Set() };

        this.pane = pane;
        for (const event of pane.keyEvents) {
            topsByType[keyEventType(event)].add(this.tickTop(event));
        }
        const ticks = Object.entries(topsByType).map(([type, tops]) => drawTicks(type, tops));

        this.updateThumb();
        this.root.replaceChildren(svgTooltip(STRIP_TOOLTIP), this.thumb, ...ticks);
    }

    updateThumb() {
        const { scrollTop, clientHeight } = this.viewport;
        const scale = this.root.clientHeight / this.pane.height;

        this.thumb.setAttribute("y", scrollTop * scale);
        this.thumb.setAttribute("height", clientHeight * scale);
    }

    tickTop(event) {
        const fraction = this.pane.rowTop(event) / this.pane.height;

        return STRIP_TICK.topMargin + Math.round(fraction * this.root.clientHeight);
    }

    onClick({ clientY }) {
        const y = clientY - this.root.getBoundingClientRect().top;
        const distance = (event) => Math.abs(this.tickTop(event) - y);
        const nearer = (best, event) => (distance(event) < distance(best) ? event : best);

        if (this.pane.keyEvents.length > 0) {
            this.onSelect(this.pane, this.pane.keyEvents.reduce(nearer));
        }
    }
}

function drawTicks(className, tops) {
    const segments = [...tops].map((y) => `M${STRIP_TICK.left},${y}h${STRIP_TICK.length}`);

    return drawPath(className, segments.join(""));
}
