/* SPDX-License-Identifier: MIT */
/* Exports the chart as a standalone SVG document. On the page, the headings, times, descriptions and markers
 * are HTML, so they are redrawn here as SVG. All lengths are in pixels. */

const EXPORT_MARGIN = { top: 32, bottom: 16 }; // the column headings are in the top margin
const DESCRIPTION = { width: 570, charsMax: 84 };
const HEADING_BASELINE = -12;
const PANE_NAME = { height: 22, baseline: -34 }; // above the column headings, in a comparison
const TIME_PADDING = 12;

/* Returns the markup of the panes side by side. */
function exportSvg(panes, height) {
    const groups = [];
    let width = 0;

    for (const pane of panes) {
        /* The pane's own diagram may have been narrowed to fit the window. */
        const diagram = new Diagram(pane.placement, pane.options, Infinity);
        const group = svg("g", { transform: `translate(${width})` });

        /* A long run has too many shapes to pass as arguments. */
        for (const shape of exportPane(pane, diagram, height)) {
            group.append(shape);
        }
        groups.push(group);
        width += diagram.width + DESCRIPTION.width;
    }

    const topMargin = EXPORT_MARGIN.top + (panes.length > 1 ? PANE_NAME.height : 0);
    const top = -topMargin;
    const fullHeight = topMargin + height + EXPORT_MARGIN.bottom;
    const viewBox = `0 ${top} ${width} ${fullHeight}`;
    const root = svg("svg", { class: "diagram", width, height: fullHeight, viewBox });
    const paper = svg("rect", { class: "paper", x: 0, y: top, width, height: fullHeight });

    root.append(svg("style", {}, exportStyle()), paper, ...groups);

    /* One element per line keeps diffs of the file readable. */
    return new XMLSerializer().serializeToString(root).replaceAll("><", ">\n<");
}

function exportPane(pane, diagram, height) {
    const times = [];
    const descriptions = [];
    let previousUs;

    for (const event of pane.placement.rowsBetween(0, height)) {
        const y = diagram.middle(event.index) + LABEL.baseline;
        const description = truncate(pane.describe(event), DESCRIPTION.charsMax);

        if (event.us !== previousUs) {
            times.push(drawText("time", TIME_WIDTH - TIME_PADDING, y, pane.timeOf(event), "end"));
        }
        descriptions.push(drawText("what", diagram.width, y, description));
        previousUs = event.us;
    }

    const marks = pane.listMarks();
    const headings = diagram.columns.all().map(exportColumnHead);

    if (pane.name !== undefined) {
        headings.push(drawText("node-name", COLUMN_PADDING, PANE_NAME.baseline, pane.name));
    }
    return [
        ...headings,
        ...diagram.draw(0, height, pane.placement.idlePeriods),
        ...times,
        ...descriptions,
        ...marks.flatMap((mark) => exportMark(diagram, mark)),
    ];
}

function exportColumnHead({ isNode, name, x }) {
    if (isNode) {
        return drawText("node-name", x, HEADING_BASELINE, name, "middle");
    }
    return drawText(
        "client-name",
        x - CLIENT_NAME_OVERHANG,
        HEADING_BASELINE,
        truncate(name, HEADING_CHARS_MAX),
    );
}

function exportMark({ placement, width }, mark) {
    const top = placement.markTops.get(mark);
    const line = drawPath(mark.className, `M0,${top}H${width + DESCRIPTION.width}`);
    const label = drawText(`label ${mark.className}`, width, top + ROW / 2 + LABEL.baseline, mark.text);

    return [line, label];
}

function drawText(className, x, y, text, anchor = "start") {
    return svg("text", { class: className, x, y, "text-anchor": anchor }, ...svgWords(text));
}

/* The rules are copied from the text of page.css, because each browser serializes parsed rules in its own
 * way. That file has each `.diagram` rule on one line, and a `:root` block for each theme, light first. */
const CSS_DIAGRAM_RULE = /^\.diagram .*$/gm;
const CSS_THEME = /:root \{.*?\}/gs;
const CSS_VARIABLE = /(?<name>--[\w-]+): (?<value>.*?);/g;

function exportStyle() {
    const stylesheet = document.querySelector("style").textContent;
    const rules = stylesheet.match(CSS_DIAGRAM_RULE).join("\n");
    const [light, dark] = stylesheet.match(CSS_THEME).map((theme) => expandCssVariables(rules, theme));

    return `${light}\n@media (prefers-color-scheme: dark) {\n${dark}\n}`;
}

/* Substitutes the values that `theme` defines, because some SVG viewers do not support variables. */
function expandCssVariables(rules, theme) {
    let expanded = rules;

    for (const { groups } of theme.matchAll(CSS_VARIABLE)) {
        expanded = expanded.replaceAll(`var(${groups.name})`, groups.value);
    }
    return expanded;
}
