/* SPDX-License-Identifier: MIT */
/* SVG primitives. A point is {x, y}, in pixels. */

const ARROW_WING = { length: 7, radians: 0.4 };
const CROSS_SIZE = 8;

function svg(tag, attributes, ...children) {
    const element = document.createElementNS("http://www.w3.org/2000/svg", tag);

    for (const [name, value] of Object.entries(attributes)) {
        element.setAttribute(name, value);
    }
    element.append(...children);
    return element;
}

const svgTooltip = (text) => svg("title", {}, isolateTooltipWords(text));
const svgIsolatedRun = (run) => svg("tspan", { "unicode-bidi": "isolate" }, run);
const svgWords = (text) => isolateRuns(text, COMMAND_UNIT, svgIsolatedRun);
const drawPath = (className, d) => svg("path", { class: className, d });
const drawVerticalLine = (className, x, y1, y2) => svg("line", { class: className, x1: x, x2: x, y1, y2 });
const linePath = (from, to) => `M${from.x},${from.y}L${to.x},${to.y}`;

function arrowPath(tail, tip) {
    const angle = Math.atan2(tip.y - tail.y, tip.x - tail.x);
    const wingEnd = (turn) => {
        const x = tip.x - ARROW_WING.length * Math.cos(angle + turn);
        const y = tip.y - ARROW_WING.length * Math.sin(angle + turn);

        return `${x.toFixed(1)},${y.toFixed(1)}`;
    };
    const head = `M${wingEnd(ARROW_WING.radians)}L${tip.x},${tip.y}L${wingEnd(-ARROW_WING.radians)}`;

    return linePath(tail, tip) + head;
}

function drawCross({ x, y }) {
    const fromTopLeft = `M${x - CROSS_SIZE / 2},${y - CROSS_SIZE / 2}l${CROSS_SIZE},${CROSS_SIZE}`;
    const fromTopRight = `m0,-${CROSS_SIZE}l-${CROSS_SIZE},${CROSS_SIZE}`;

    return drawPath("cross", fromTopLeft + fromTopRight);
}
