/* SPDX-License-Identifier: MIT */
/* The scrollable chart, which shows one diagram (two when comparing runs) with a description next to each row. Only the
 * rows near the viewport are added to the DOM, so that scrolling stays fast for long logs. */

const PRINTED_MAX = 40000; // maximum height in pixels of a printed or exported diagram (2000 rows)
const DESCRIPTION_WIDTH = 570; // width in pixels of the description column in an exported SVG

const clamp = (value, low, high) => Math.max(low, Math.min(high, value));

/* Formats the time since the start of the log as seconds ("10.001"), adding minutes and hours when needed. */
function formatClock(us) {
    const seconds = (us % 60e6) / 1e6;
    const digits = us % 1000 === 0 ? 3 : 6;

    if (us < 60e6) {
        return seconds.toFixed(digits);
    }
    const minutes = Math.floor(us / 60e6);
    const two = (number) => String(number).padStart(2, "0");

    return (
        (minutes < 60 ? `${minutes}` : `${Math.floor(minutes / 60)}:${two(minutes % 60)}`) +
        `:${seconds.toFixed(3).padStart(6, "0")}`
    );
}

class Chart {
    /* Calls onSelect(log, event) whenever an event is selected. */
    constructor(root, onSelect) {
        this.root = root;
        this.onSelect = onSelect;
        this.onFollow = () => {}; // called when the followed job changes, so that the owner can redraw the chart
        this.onUnfold = () => {}; // called with the events of a folded row when the user expands it
        this.onWidthChange = () => {}; // called when the width of the chart changes
        this.panes = [];
        this.isAtEnd = true; // keeps the chart scrolled to the bottom, even after a resize, until the user scrolls or selects an event
        this.strip = svg("svg", { class: "diagram strip" });
        this.strip.onclick = ({ clientY }) =>
            this.selectNearest(clientY - this.strip.getBoundingClientRect().top);
        root.after(this.strip);
        root.addEventListener("scroll", () => this.onScroll());
        root.addEventListener("keydown", (event) => this.onKey(event));
        root.addEventListener("click", (event) => this.onClick(event));
        this.resizes = new ResizeObserver(() => {
            if (root.isConnected && root.clientWidth !== this.width) {
                this.onWidthChange();
            }
            if (this.isAtEnd) {
                this.scrollTo(this.layout.height);
            }
            this.drawStrip();
            this.scheduleDraw();
        });
        this.resizes.observe(root);
    }

    /* Shows one log, or two side by side, filtered by the given predicates. Preserves the scroll position. */
    show(logs, { isShown, isFolded, isReplicaShown, isNodeNeeded, decisive }) {
        const layout = layOut(logs, isShown, isFolded);
        const anchor = this.findAnchor();

        this.layout = layout;
        this.width = this.root.clientWidth;
        this.decisive = decisive;
        this.panes = logs.map((log, i) => {
            const makeDiagram = (widthMax) =>
                new Diagram(log, layout.logs[i], isReplicaShown, isNodeNeeded, widthMax);
            const pane = {
                log,
                placement: layout.logs[i],
                makeDiagram,
                diagram: makeDiagram(this.widthMax(logs.length)),
            };

            pane.keyEvents = pane.placement.rows.filter((event) => keyEventType(event) !== undefined);
            pane.drawing = svg("svg", { class: "diagram", "aria-hidden": "true", width: pane.diagram.width });
            pane.heads = element("div", { className: "heads" }, ...drawHeaders(pane.diagram));
            pane.rows = element("div", { className: "rows" });
            pane.body = element("div", { className: "body" }, pane.drawing, pane.rows);
            pane.root = element("div", { className: "pane" }, pane.heads, pane.body);
            pane.body.style.height = `${layout.height + ROW}px`;
            pane.root.style.setProperty("--diagram", `${pane.diagram.width}px`);
            pane.root.style.minWidth = `calc(${pane.diagram.width}px + var(--sentence))`;
            return pane;
        });
        this.root.setAttribute("aria-rowcount", this.panes[0].placement.rows.length);
        this.root.replaceChildren(...this.panes.map((pane) => pane.root));
        this.root.classList.toggle("compares", logs.length > 1);
        this.scrollTo(
            this.isAtEnd
                ? layout.height
                : anchor === undefined
                  ? 0
                  : this.panes[0].placement.tops[Math.max(0, anchor.event.index)] - anchor.below,
        );
        this.drawStrip();
        for (const pane of this.panes) {
            pane.diagram.followed = pane.log.jobs.includes(this.followed) ? this.followed : undefined;
        }
        this.draw();
    }

    /* Returns the width available to each diagram. Narrow screens reserve no room for descriptions and scroll instead. */
    widthMax(paneCount) {
        const reserved =
            window.innerWidth > 900
                ? parseInt(getComputedStyle(this.root).getPropertyValue("--sentence"), 10)
                : 0;

        return this.root.clientWidth / paneCount - reserved;
    }

    /* Returns the selected event if it is visible, or else the first visible event, with its offset in the viewport. */
    findAnchor() {
        if (this.panes.length === 0) {
            return undefined;
        }
        const { scrollTop, clientHeight } = this.root;
        const rows = [...this.panes[0].rows.querySelectorAll(".row")]
            .map(({ event, offsetTop }) => ({ event, below: offsetTop - scrollTop }))
            .filter(({ below }) => below > -ROW && below < clientHeight);

        return rows.find(({ event }) => event === this.selected) ?? rows[0];
    }

    /* Scrolls to `top` and records the position, so that onScroll does not mistake the change for user input. */
    scrollTo(top) {
        this.root.scrollTop = top;
        this.expectedTop = this.root.scrollTop;
    }

    /* Restricts the chart to the events of `job`, or shows all events if `job` is undefined. */
    follow(job) {
        this.followed = job;
        this.onFollow();
    }

    scheduleDraw() {
        this.frame ??= requestAnimationFrame(() => this.draw());
    }

    /* Draws the viewport plus one screen above and below it, so that small scrolls do not require a redraw. */
    draw() {
        const top = this.root.scrollTop;
        const height = this.root.clientHeight;

        this.frame = undefined;
        this.drawn = {
            top: Math.max(0, top - height),
            bottom: Math.min(top + 2 * height, this.layout.height),
        };
        for (const pane of this.panes) {
            this.drawPane(pane, this.drawn.top, this.drawn.bottom);
        }
    }

    /* ---- Overview strip next to the scroll bar, marking lost messages, crashes and deliveries ---- */

    /* Returns the vertical position of an event on the overview strip. */
    stripTop(event) {
        return (
            Math.round(
                (this.panes[0].placement.tops[event.index] / (this.layout.height + ROW)) *
                    this.strip.clientHeight,
            ) + 2
        );
    }

    drawStrip() {
        const lines = { delivered: new Set(), lost: new Set(), down: new Set() };
        const share = this.strip.clientHeight / (this.layout.height + ROW);

        for (const event of this.panes[0].keyEvents) {
            lines[keyEventType(event)].add(this.stripTop(event));
        }
        this.strip.replaceChildren(
            svg("title", {}, "Deliveries, lost messages and crashes (press n for next, p for previous)"),
            svg("rect", {
                class: "seen",
                y: this.root.scrollTop * share,
                width: "100%",
                height: this.root.clientHeight * share,
            }),
            ...Object.entries(lines).map(([what, tops]) =>
                svg("path", { class: what, d: [...tops].map((y) => `M3,${y}h12`).join("") }),
            ),
        );
    }

    selectNearest(y) {
        const distance = (event) => Math.abs(this.stripTop(event) - y);
        const [pane] = this.panes;

        if (pane.keyEvents.length > 0) {
            this.select(
                pane,
                pane.keyEvents.reduce((best, event) => (distance(event) < distance(best) ? event : best)),
            );
        }
    }

    /* Selects the next or previous lost message, crash or delivery. The search starts at the selected event, or else at the edge of the viewport. */
    stepToKeyEvent(direction) {
        const pane = this.activePane();
        const from = this.selected?.index ?? this.edgeOfView(pane, direction);
        const target =
            direction > 0
                ? pane.keyEvents.find((event) => event.index > from)
                : pane.keyEvents.findLast((event) => event.index < from);

        if (target !== undefined) {
            this.select(pane, target);
        }
    }

    onScroll() {
        const top = this.root.scrollTop;
        const bottom = Math.min(top + this.root.clientHeight, this.layout.height);

        if (top !== this.expectedTop) {
            this.isAtEnd = top + this.root.clientHeight >= this.root.scrollHeight - ROW;
        }
        this.strip
            .querySelector(".seen")
            .setAttribute("y", (top / (this.layout.height + ROW)) * this.strip.clientHeight);
        if (top < this.drawn.top || bottom > this.drawn.bottom) {
            this.scheduleDraw();
        }
    }

    drawPane(pane, top, bottom) {
        const rows = pane.placement.rows.slice(rowAt(pane.placement, top), rowAt(pane.placement, bottom) + 1);

        pane.drawing.style.top = `${top}px`;
        pane.drawing.setAttribute("height", bottom - top + ROW);
        pane.drawing.setAttribute("viewBox", `0 ${top} ${pane.diagram.width} ${bottom - top + ROW}`);
        pane.drawing.replaceChildren(...pane.diagram.draw(top, bottom, this.layout.idlePeriods));
        pane.rows.replaceChildren(...rows.map((event) => this.drawRow(pane, event)), ...this.drawMarks(pane));
    }

    drawRow(pane, event) {
        const number = rowAt(pane.placement, pane.placement.tops[event.index]);
        const isSameTime = pane.placement.rows[number - 1]?.us === event.us;
        const fold = pane.placement.folds.get(event);
        const description = describeRow(pane, event);
        const row = element(
            "div",
            {
                className: `row ${fold ? "fold" : `${event.kind} ${event.outcome ?? ""}`}`,
                id: `row-${this.panes.indexOf(pane)}-${event.index}`,
            },
            element("span", {
                className: `time ${isSameTime ? "same" : ""}`,
                textContent: formatClock(event.us - pane.log.startUs),
            }),
            element(fold ? "button" : "span", {
                className: "what",
                textContent: description,
                title: description,
            }),
        );

        row.style.top = `${pane.placement.tops[event.index]}px`;
        row.event = event;
        row.pane = pane;
        row.setAttribute("role", "row");
        row.setAttribute("aria-rowindex", number + 1);
        for (const cell of row.children) {
            cell.setAttribute("role", "gridcell");
        }
        row.classList.toggle("selected", event === this.selected);
        row.classList.toggle("decisive", event === this.decisive);
        row.classList.toggle("faded", !fold && !pane.diagram.isRelated(event));
        return row;
    }

    drawMarks(pane) {
        return pane.log.marks.map((each) => {
            const mark = element(
                "div",
                { className: `mark ${each.className}` },
                element("span", { textContent: each.text }),
            );

            mark.style.top = `${markTop(pane, each)}px`;
            return mark;
        });
    }

    select(pane, event) {
        this.selected = event;
        this.selectedLog = pane.log;
        this.isAtEnd = false;
        this.reveal(pane, event);
        this.draw();
        this.root.setAttribute("aria-activedescendant", `row-${this.panes.indexOf(pane)}-${event.index}`);
        this.onSelect(pane.log, event);
    }

    isVisible(pane, event) {
        const top = pane.placement.tops[event.index];
        const head = pane.heads.offsetHeight;

        return top >= this.root.scrollTop && top + ROW <= this.root.scrollTop + this.root.clientHeight - head;
    }

    /* Scrolls the event's row into view if it is not already visible. */
    reveal(pane, event) {
        if (!this.isVisible(pane, event)) {
            this.scrollTo(Math.max(0, pane.placement.tops[event.index] - this.root.clientHeight / 3));
        }
    }

    /* Returns the pane that responds to keyboard navigation. */
    activePane() {
        return this.panes.find((pane) => pane.log === this.selectedLog) ?? this.panes[0];
    }

    /* Returns a fractional event index at the top or bottom of the viewport. Keyboard navigation starts there if nothing is selected. */
    edgeOfView({ placement, heads }, direction) {
        const { scrollTop, clientHeight } = this.root;
        const row =
            placement.rows[
                rowAt(placement, scrollTop + (direction > 0 ? ROW - 1 : clientHeight - heads.offsetHeight))
            ];

        return (row?.index ?? Infinity) - 0.5;
    }

    /* Moves the selection by `count` rows. If `job` is given, only the rows for that job are counted. */
    step(count, job) {
        const pane = this.activePane();
        const from = this.selected?.index ?? this.edgeOfView(pane, count);
        const rows = pane.placement.rows.filter(
            (event) => !pane.placement.folds.has(event) && (job === undefined || event.jobs.includes(job)),
        );
        const before = rows.filter((event) => event.index < from).length;
        const isSelected = rows[before] === this.selected;

        if (rows.length > 0) {
            this.select(
                pane,
                rows[clamp(before + count - (count > 0 && !isSelected ? 1 : 0), 0, rows.length - 1)],
            );
        }
    }

    /* Selects the last event and keeps the chart scrolled to the bottom as the log grows. */
    goToEnd() {
        this.step(Infinity);
        this.isAtEnd = true;
    }

    onKey(event) {
        const page = Math.floor(this.root.clientHeight / ROW) - 2;
        const job = this.followed ?? this.selected?.jobs[0];
        const keys = {
            __proto__: null,
            ArrowDown: () => this.step(1),
            ArrowUp: () => this.step(-1),
            ArrowRight: () => job !== undefined && this.step(1, job),
            ArrowLeft: () => job !== undefined && this.step(-1, job),
            PageDown: () => this.step(page),
            PageUp: () => this.step(-page),
            Home: () => this.step(-Infinity),
            End: () => this.goToEnd(),
            n: () => this.stepToKeyEvent(1),
            p: () => this.stepToKeyEvent(-1),
            Escape: () => this.follow(undefined),
        };

        if (event.ctrlKey || event.metaKey || event.altKey || !(event.key in keys)) {
            return;
        }
        event.preventDefault();
        keys[event.key]();
    }

    onClick({ target, clientY }) {
        const pane = this.panes.find((each) => each.body.contains(target));

        if (pane === undefined) {
            return;
        }
        const number =
            target.dataset.event ?? rowAt(pane.placement, clientY - pane.body.getBoundingClientRect().top);
        const event = target.dataset.event ? pane.log.events[number] : pane.placement.rows[number];

        if (pane.placement.folds.has(event)) {
            this.onUnfold(pane.placement.folds.get(event));
            return;
        }
        if (target.dataset.job !== undefined) {
            this.follow(pane.log.jobsById.get(target.dataset.job));
        }
        if (event !== undefined) {
            this.select(pane, event);
        }
    }

    /* Adds all rows, up to PRINTED_MAX pixels, to the DOM for printing. */
    drawForPrint() {
        for (const pane of this.panes) {
            this.drawPane(pane, 0, Math.min(this.layout.height, PRINTED_MAX));
        }
    }

    /* Returns the current diagrams and their descriptions as a standalone SVG document. */
    toSvg() {
        const height = Math.min(this.layout.height, PRINTED_MAX);
        const panes = this.panes.map((pane) => ({
            ...pane,
            diagram: Object.assign(pane.makeDiagram(Infinity), { followed: pane.diagram.followed }),
        }));
        const groups = panes.map((pane) => this.drawForExport(pane, height));
        const widths = panes.map((pane) => pane.diagram.width + DESCRIPTION_WIDTH);
        const width = widths.reduce((sum, each) => sum + each);
        const box = { x: 0, y: -32, width, height: height + 48 };

        groups.forEach((group, i) => group.setAttribute("transform", `translate(${i * widths[0]})`));
        return new XMLSerializer()
            .serializeToString(
                svg(
                    "svg",
                    { class: "diagram", width, height: box.height, viewBox: Object.values(box).join(" ") },
                    svg("style", {}, diagramStyle()),
                    svg("rect", { class: "paper", ...box }),
                    ...groups,
                ),
            )
            .replaceAll("><", ">\n<");
    }

    drawForExport({ log, placement, diagram }, height) {
        const rows = placement.rows.slice(0, rowAt(placement, height) + 1);
        const write = (className, x, y, text, anchor = "start") =>
            svg("text", { class: className, x, y, "text-anchor": anchor }, text);
        const descriptions = rows.map((event) =>
            write(
                "what",
                diagram.width,
                diagram.middle(event.index) + 4,
                truncate(describeRow({ log, placement }, event), 84),
            ),
        );
        const times = rows
            .filter((event, i) => rows[i - 1]?.us !== event.us)
            .map((event) =>
                write(
                    "time",
                    TIME_WIDTH - 12,
                    diagram.middle(event.index) + 4,
                    formatClock(event.us - log.startUs),
                    "end",
                ),
            );
        const heads = diagram
            .allColumns()
            .map(({ isNode, name, x }) =>
                isNode ? write("node-name", x, -12, name, "middle") : write("client-name", x - 4, -12, name),
            );

        const marks = log.marks
            .map((mark) => ({ ...mark, y: markTop({ log, placement }, mark) }))
            .filter(({ y }) => y <= height)
            .flatMap(({ y, text, className }) => [
                svg("path", { class: className, d: `M0,${y}H${diagram.width + DESCRIPTION_WIDTH}` }),
                write(`label ${className}`, diagram.width, y + 14, text),
            ]);

        return svg(
            "g",
            {},
            ...heads,
            ...diagram.draw(0, height, this.layout.idlePeriods),
            ...times,
            ...descriptions,
            ...marks,
        );
    }
}

/* Returns the description shown next to a row. */
function describeRow({ log, placement }, event) {
    const fold = placement.folds.get(event);
    const types = [...new Set(fold?.flatMap(({ message }) => message?.type ?? []))];

    if (fold === undefined) {
        return placement.repeatPrefix(event) + explain(log, event);
    }
    return (
        count(fold.length, "more event") +
        (types.length > 0 ? `: ${types.slice(0, 3).join(", ")}${types.length > 3 ? " …" : ""}` : "")
    );
}

/* Classifies an event for the overview strip as "lost", "down" or "delivered". Returns undefined for other events. */
function keyEventType(event) {
    if (event.kind === "message" && event.outcome === "lost") {
        return "lost";
    }
    if (event.kind === "node" && /^\S+ down\b/.test(event.text)) {
        return "down";
    }
    const hasJobs = event.word === "<" && event.jobs.length > 0 && / < \*\d/.test(event.text);

    return hasJobs && / > "getjob"/i.test(event.request?.text) ? "delivered" : undefined;
}

/* Returns the vertical position of a marker. layOut reserves a row for each marker unless it follows the last event. */
function markTop({ log, placement }, { index }) {
    return placement.tops[index] - (index < log.events.length ? ROW : 0);
}

function drawHeaders(diagram) {
    return diagram.allColumns().map(({ isNode, name, x, width }) => {
        const head = element("span", {
            className: isNode ? "node-name" : "client-name",
            textContent: name,
            title: name,
        });

        head.style.left = `${isNode ? x : x - 4}px`;
        head.style.maxWidth = isNode ? "" : `${width}px`;
        return head;
    });
}

/* Returns the diagram's CSS rules for the light and dark themes, with variables expanded because some SVG viewers do
 * not support them. Each `.diagram` rule in page.css must be on a single line. */
function diagramStyle() {
    const style = document.querySelector("style").textContent;
    const rules = style.match(/^\.diagram .*$/gm).join("\n");
    const [light, dark] = [...style.matchAll(/:root \{(.*?)\}/gs)].map(([, colors]) =>
        rules.replace(/var\((.*?)\)/g, (all, name) => new RegExp(`${name}: (.*?);`).exec(colors)[1]),
    );

    return `${light}\n@media (prefers-color-scheme: dark) {\n${dark}\n}`;
}
