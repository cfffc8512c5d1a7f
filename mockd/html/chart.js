/* SPDX-License-Identifier: MIT */
/* The part of the page that scrolls: one diagram, or two that are compared, with a sentence beside each row. Only what
 * can be seen is in the document, so a long log scrolls as a short one does. */

const PRINTED_MAX = 40000; // pixels of height that are printed or saved: 2000 rows
const DESCRIPTION_WIDTH = 570; // of those in saved pictures

const clamp = (value, low, high) => Math.max(low, Math.min(high, value));

/* "10.001": seconds since the log begins; with hours and minutes if there are any. */
function formatClock(us) {
    const seconds = us % 60e6 / 1e6, digits = us % 1000 === 0 ? 3 : 6;

    if (us < 60e6)
        return seconds.toFixed(digits);
    const minutes = Math.floor(us / 60e6), two = (number) => String(number).padStart(2, '0');

    return (minutes < 60 ? `${minutes}` : `${Math.floor(minutes / 60)}:${two(minutes % 60)}`) +
        `:${seconds.toFixed(3).padStart(6, '0')}`;
}

class Chart {
    /* onSelect(log, event) is called for each event that is chosen. */
    constructor(root, onSelect) {
        this.root = root;
        this.onSelect = onSelect;
        this.onFollow = () => {}; // called when another job is followed: shows the logs again
        this.onUnfold = () => {}; // called with events that are to be shown one by one
        this.onWidthChange = () => {}; // called when there is another width for the columns
        this.panes = [];
        this.isAtEnd = true; // until the reader scrolls or chooses an event; also after the chart got smaller, of which no event tells
        this.strip = svg('svg', {class: 'diagram strip'});
        this.strip.onclick = ({clientY}) => this.selectNearest(clientY - this.strip.getBoundingClientRect().top);
        root.after(this.strip);
        root.addEventListener('scroll', () => this.onScroll());
        root.addEventListener('keydown', (event) => this.onKey(event));
        root.addEventListener('click', (event) => this.onClick(event));
        this.resizes = new ResizeObserver(() => {
            if (root.isConnected && root.clientWidth !== this.width)
                this.onWidthChange();
            if (this.isAtEnd)
                this.scrollTo(this.layout.height);
            this.drawStrip();
            this.scheduleDraw();
        });
        this.resizes.observe(root);
    }

    /* Shows one log, or two beside each other; the functions say what of them. What could be seen stays where it was. */
    show(logs, {isShown, isFolded, isReplicaShown, isNodeNeeded, decisive}) {
        const layout = layOut(logs, isShown, isFolded), anchor = this.findAnchor();

        this.layout = layout;
        this.width = this.root.clientWidth;
        this.decisive = decisive;
        this.panes = logs.map((log, i) => {
            const makeDiagram = (widthMax) => new Diagram(log, layout.logs[i], isReplicaShown, isNodeNeeded, widthMax);
            const pane = {log, placement: layout.logs[i], makeDiagram, diagram: makeDiagram(this.widthMax(logs.length))};

            pane.keyEvents = pane.placement.rows.filter((event) => keyEventType(event) !== undefined);
            pane.drawing = svg('svg', {class: 'diagram', 'aria-hidden': 'true', width: pane.diagram.width});
            pane.heads = element('div', {className: 'heads'}, ...drawHeaders(pane.diagram));
            pane.rows = element('div', {className: 'rows'});
            pane.body = element('div', {className: 'body'}, pane.drawing, pane.rows);
            pane.root = element('div', {className: 'pane'}, pane.heads, pane.body);
            pane.body.style.height = `${layout.height + ROW}px`;
            pane.root.style.setProperty('--diagram', `${pane.diagram.width}px`);
            pane.root.style.minWidth = `calc(${pane.diagram.width}px + var(--sentence))`;
            return pane;
        });
        this.root.setAttribute('aria-rowcount', this.panes[0].placement.rows.length);
        this.root.replaceChildren(...this.panes.map((pane) => pane.root));
        this.root.classList.toggle('compares', logs.length > 1);
        this.scrollTo(this.isAtEnd ? layout.height : anchor === undefined ? 0 :
            this.panes[0].placement.tops[Math.max(0, anchor.event.index)] - anchor.below);
        this.drawStrip();
        for (const pane of this.panes)
            pane.diagram.followed = pane.log.jobs.includes(this.followed) ? this.followed : undefined;
        this.draw();
    }

    /* What the sentences leave of the width. On a phone one scrolls to them. */
    widthMax(paneCount) {
        const reserved = window.innerWidth > 900 ? parseInt(getComputedStyle(this.root).getPropertyValue('--sentence'), 10) : 0;

        return this.root.clientWidth / paneCount - reserved;
    }

    /* The event that was chosen if it can be seen, else the first that can, and how far below the top it is. */
    findAnchor() {
        if (this.panes.length === 0)
            return undefined;
        const {scrollTop, clientHeight} = this.root;
        const rows = [...this.panes[0].rows.querySelectorAll('.row')].map(({event, offsetTop}) => ({event, below: offsetTop - scrollTop}))
            .filter(({below}) => below > -ROW && below < clientHeight);

        return rows.find(({event}) => event === this.selected) ?? rows[0];
    }

    /* The scroll event that this causes says nothing of the reader. */
    scrollTo(top) {
        this.root.scrollTop = top;
        this.expectedTop = this.root.scrollTop;
    }

    /* Only what is of this job is shown; undefined: everything. */
    follow(job) {
        this.followed = job;
        this.onFollow();
    }

    scheduleDraw() {
        this.frame ??= requestAnimationFrame(() => this.draw());
    }

    /* Draws what can be seen, and as much above and below it, so that most scrolling needs no more. */
    draw() {
        const top = this.root.scrollTop, height = this.root.clientHeight;

        this.frame = undefined;
        this.drawn = {top: Math.max(0, top - height), bottom: Math.min(top + 2 * height, this.layout.height)};
        for (const pane of this.panes)
            this.drawPane(pane, this.drawn.top, this.drawn.bottom);
    }

    /* ---- The whole run: a line for each loss, crash and delivery, beside the scroll bar ---- */

    /* Where an event stands on the strip. */
    stripTop(event) {
        return Math.round(this.panes[0].placement.tops[event.index] / (this.layout.height + ROW) * this.strip.clientHeight) + 2;
    }

    drawStrip() {
        const lines = {delivered: new Set(), lost: new Set(), down: new Set()};
        const share = this.strip.clientHeight / (this.layout.height + ROW);

        for (const event of this.panes[0].keyEvents)
            lines[keyEventType(event)].add(this.stripTop(event));
        this.strip.replaceChildren(svg('title', {}, 'Deliveries, losses and crashes of the whole run. Keys: n and p'),
            svg('rect', {class: 'seen', y: this.root.scrollTop * share, width: '100%', height: this.root.clientHeight * share}),
            ...Object.entries(lines).map(([what, tops]) => svg('path', {class: what, d: [...tops].map((y) => `M3,${y}h12`).join('')})));
    }

    selectNearest(y) {
        const distance = (event) => Math.abs(this.stripTop(event) - y);
        const [pane] = this.panes;

        if (pane.keyEvents.length > 0)
            this.select(pane, pane.keyEvents.reduce((best, event) => distance(event) < distance(best) ? event : best));
    }

    /* The next or previous loss, crash or delivery: after the event that was chosen, or after what can be seen. */
    stepToKeyEvent(direction) {
        const pane = this.activePane(), from = this.selected?.index ?? this.edgeOfView(pane, direction);
        const target = direction > 0 ? pane.keyEvents.find((event) => event.index > from) : pane.keyEvents.findLast((event) => event.index < from);

        if (target !== undefined)
            this.select(pane, target);
    }

    onScroll() {
        const top = this.root.scrollTop, bottom = Math.min(top + this.root.clientHeight, this.layout.height);

        if (top !== this.expectedTop)
            this.isAtEnd = top + this.root.clientHeight >= this.root.scrollHeight - ROW;
        this.strip.querySelector('.seen').setAttribute('y', top / (this.layout.height + ROW) * this.strip.clientHeight);
        if (top < this.drawn.top || bottom > this.drawn.bottom)
            this.scheduleDraw();
    }

    drawPane(pane, top, bottom) {
        const rows = pane.placement.rows.slice(rowAt(pane.placement, top), rowAt(pane.placement, bottom) + 1);

        pane.drawing.style.top = `${top}px`;
        pane.drawing.setAttribute('height', bottom - top + ROW);
        pane.drawing.setAttribute('viewBox', `0 ${top} ${pane.diagram.width} ${bottom - top + ROW}`);
        pane.drawing.replaceChildren(...pane.diagram.draw(top, bottom, this.layout.idlePeriods));
        pane.rows.replaceChildren(...rows.map((event) => this.drawRow(pane, event)), ...this.drawMarks(pane));
    }

    drawRow(pane, event) {
        const number = rowAt(pane.placement, pane.placement.tops[event.index]);
        const isSameTime = pane.placement.rows[number - 1]?.us === event.us, fold = pane.placement.folds.get(event), description = describeRow(pane, event);
        const row = element('div', {className: `row ${fold ? 'fold' : `${event.kind} ${event.outcome ?? ''}`}`, id: `row-${this.panes.indexOf(pane)}-${event.index}`},
            element('span', {className: `time ${isSameTime ? 'same' : ''}`, textContent: formatClock(event.us - pane.log.startUs)}),
            element(fold ? 'button' : 'span', {className: 'what', textContent: description, title: description}));

        row.style.top = `${pane.placement.tops[event.index]}px`;
        row.event = event;
        row.pane = pane;
        row.setAttribute('role', 'row');
        row.setAttribute('aria-rowindex', number + 1);
        for (const cell of row.children)
            cell.setAttribute('role', 'gridcell');
        row.classList.toggle('selected', event === this.selected);
        row.classList.toggle('decisive', event === this.decisive);
        row.classList.toggle('faded', !fold && !pane.diagram.isRelated(event));
        return row;
    }

    drawMarks(pane) {
        return pane.log.marks.map((each) => {
            const mark = element('div', {className: `mark ${each.className}`}, element('span', {textContent: each.text}));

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
        this.root.setAttribute('aria-activedescendant', `row-${this.panes.indexOf(pane)}-${event.index}`);
        this.onSelect(pane.log, event);
    }

    isVisible(pane, event) {
        const top = pane.placement.tops[event.index], head = pane.heads.offsetHeight;

        return top >= this.root.scrollTop && top + ROW <= this.root.scrollTop + this.root.clientHeight - head;
    }

    /* Scrolls only if the row cannot be seen. */
    reveal(pane, event) {
        if (!this.isVisible(pane, event))
            this.scrollTo(Math.max(0, pane.placement.tops[event.index] - this.root.clientHeight / 3));
    }

    /* The one that keys are about. */
    activePane() {
        return this.panes.find((pane) => pane.log === this.selectedLog) ?? this.panes[0];
    }

    /* Where steps begin if no event was chosen: before what can be seen, or after it if they go up. */
    edgeOfView({placement, heads}, direction) {
        const {scrollTop, clientHeight} = this.root;
        const row = placement.rows[rowAt(placement, scrollTop + (direction > 0 ? ROW - 1 : clientHeight - heads.offsetHeight))];

        return (row?.index ?? Infinity) - 0.5;
    }

    /* The shown event so many rows further; with a job, its next or previous one. If no event was chosen, the first step down
     * is to the row at the top. */
    step(count, job) {
        const pane = this.activePane(), from = this.selected?.index ?? this.edgeOfView(pane, count);
        const rows = pane.placement.rows.filter((event) => !pane.placement.folds.has(event) && (job === undefined || event.jobs.includes(job)));
        const before = rows.filter((event) => event.index < from).length, isSelected = rows[before] === this.selected;

        if (rows.length > 0)
            this.select(pane, rows[clamp(before + count - (count > 0 && !isSelected ? 1 : 0), 0, rows.length - 1)]);
    }

    /* A log that grows is followed from then on. */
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

        if (event.ctrlKey || event.metaKey || event.altKey || !(event.key in keys))
            return;
        event.preventDefault();
        keys[event.key]();
    }

    onClick({target, clientY}) {
        const pane = this.panes.find((each) => each.body.contains(target));

        if (pane === undefined)
            return;
        const number = target.dataset.event ?? rowAt(pane.placement, clientY - pane.body.getBoundingClientRect().top);
        const event = target.dataset.event ? pane.log.events[number] : pane.placement.rows[number];

        if (pane.placement.folds.has(event)) {
            this.onUnfold(pane.placement.folds.get(event));
            return;
        }
        if (target.dataset.job !== undefined)
            this.follow(pane.log.jobsById.get(target.dataset.job));
        if (event !== undefined)
            this.select(pane, event);
    }

    /* All rows are in the document while it is printed. */
    drawForPrint() {
        for (const pane of this.panes)
            this.drawPane(pane, 0, Math.min(this.layout.height, PRINTED_MAX));
    }

    /* What is shown as a file of its own: a diagram with its sentences, or two that are compared. */
    toSvg() {
        const height = Math.min(this.layout.height, PRINTED_MAX);
        const panes = this.panes.map((pane) => ({...pane, diagram: Object.assign(pane.makeDiagram(Infinity), {followed: pane.diagram.followed})}));
        const groups = panes.map((pane) => this.drawForExport(pane, height));
        const widths = panes.map((pane) => pane.diagram.width + DESCRIPTION_WIDTH);
        const width = widths.reduce((sum, each) => sum + each), box = {x: 0, y: -32, width, height: height + 48};

        groups.forEach((group, i) => group.setAttribute('transform', `translate(${i * widths[0]})`));
        return new XMLSerializer().serializeToString(svg('svg', {class: 'diagram', width, height: box.height,
            viewBox: Object.values(box).join(' ')}, svg('style', {}, diagramStyle()), svg('rect', {class: 'paper', ...box}), ...groups))
            .replaceAll('><', '>\n<');
    }

    drawForExport({log, placement, diagram}, height) {
        const rows = placement.rows.slice(0, rowAt(placement, height) + 1);
        const write = (className, x, y, text, anchor = 'start') => svg('text', {class: className, x, y, 'text-anchor': anchor}, text);
        const descriptions = rows.map((event) =>
            write('what', diagram.width, diagram.middle(event.index) + 4, truncate(describeRow({log, placement}, event), 84)));
        const repeatPrefix = rows.filter((event, i) => rows[i - 1]?.us !== event.us).map((event) =>
            write('time', TIME_WIDTH - 12, diagram.middle(event.index) + 4, formatClock(event.us - log.startUs), 'end'));
        const heads = diagram.allColumns().map(({isNode, name, x}) => isNode ?
            write('node-name', x, -12, name, 'middle') : write('client-name', x - 4, -12, name));

        const marks = log.marks.map((mark) => ({...mark, y: markTop({log, placement}, mark)})).filter(({y}) => y <= height).flatMap(({y, text, className}) =>
            [svg('path', {class: className, d: `M0,${y}H${diagram.width + DESCRIPTION_WIDTH}`}), write(`label ${className}`, diagram.width, y + 14, text)]);

        return svg('g', {}, ...heads, ...diagram.draw(0, height, this.layout.idlePeriods), ...repeatPrefix, ...descriptions, ...marks);
    }
}

/* What stands beside a row. */
function describeRow({log, placement}, event) {
    const fold = placement.folds.get(event), types = [...new Set(fold?.flatMap(({message}) => message?.type ?? []))];

    if (fold === undefined)
        return placement.repeatPrefix(event) + explain(log, event);
    return count(fold.length, 'more event') + (types.length > 0 ? `: ${types.slice(0, 3).join(', ')}${types.length > 3 ? ' …' : ''}` : '');
}

/* What the strip shows: "lost", "down", "delivered", or undefined. A client that got jobs has a reply with them. */
function keyEventType(event) {
    if (event.kind === 'message' && event.outcome === 'lost')
        return 'lost';
    if (event.kind === 'node' && event.text.endsWith(' down'))
        return 'down';
    const hasJobs = event.word === '<' && event.jobs.length > 0 && / < \*\d/.test(event.text);

    return hasJobs && / > "getjob"/i.test(event.request?.text) ? 'delivered' : undefined;
}

/* layOut has left room for marks; the last may be below all events. */
function markTop({log, placement}, {index}) {
    return placement.tops[index] - (index < log.events.length ? ROW : 0);
}

function drawHeaders(diagram) {
    return diagram.allColumns().map(({isNode, name, x, width}) => {
        const head = element('span', {className: isNode ? 'node-name' : 'client-name', textContent: name, title: name});

        head.style.left = `${isNode ? x : x - 4}px`;
        head.style.maxWidth = isNode ? '' : `${width}px`;
        return head;
    });
}

/* The page's rules for diagrams, which are a line each, with their colours, light and dark, in place: other
 * programs know no variables. */
function diagramStyle() {
    const style = document.querySelector('style').textContent;
    const rules = style.match(/^\.diagram .*$/gm).join('\n');
    const [light, dark] = [...style.matchAll(/:root \{(.*?)\}/gs)].map(([, colors]) =>
        rules.replace(/var\((.*?)\)/g, (all, name) => new RegExp(`${name}: (.*?);`).exec(colors)[1]));

    return `${light}\n@media (prefers-color-scheme: dark) {\n${dark}\n}`;
}
