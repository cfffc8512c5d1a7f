/* SPDX-License-Identifier: MIT */
/* The scrollable chart, which shows one pane (two when comparing runs) and tracks the selected event. Only
 * the rows near the viewport are added to the DOM, so that scrolling stays fast for long logs. */

const PRINTED_ROWS_MAX = 2000; // limits the height of a printed diagram
const PAGE_OVERLAP_ROWS = 2; // Page Up and Page Down move this much less than a full screen

class Chart {
    constructor(root, onSelect) {
        this.root = root;
        this.onSelect = onSelect; // called with the log and the event whenever an event is selected
        this.onClearSelection = () => {};
        this.onFollow = () => {};
        this.onUnfold = () => {}; // called with the events of a folded row when the user expands it
        this.onLayoutChange = () => {}; // must call show() again

        this.layout = undefined;
        this.panes = [];
        this.width = 0; // the width that the panes were fitted to
        this.height = 0; // the viewport's height when it was last drawn
        this.strip = new Strip(root, (pane, event) => this.select(pane, event));

        this.followed = undefined; // the job to highlight
        this.decisive = undefined; // the event that the current diagnosis blames
        this.selected = undefined;
        this.selectedLog = undefined;
        this.isSelectionPinned = false; // gives the selected event a row, although the filter would not

        this.isAtEnd = true; // keeps the chart at the bottom until the user scrolls or selects an event
        this.expectedTop = 0; // the position that scrollTo set or onScroll saw last
        this.drawn = { top: 0, bottom: 0 }; // the range that is in the DOM
        this.frame = undefined; // the animation frame of a scheduled redraw

        root.after(this.strip.root);
        root.addEventListener("scroll", () => this.onScroll());
        root.addEventListener("keydown", (press) => this.onKey(press));
        root.addEventListener("click", (click) => this.onClick(click));
        new ResizeObserver(() => this.onResize()).observe(root);
    }

    /* ---- Drawing ---- */

    /* Shows one log, or the two of a `comparison` side by side, filtered by the given predicates. Preserves
     * the scroll position. */
    show(logs, filter, comparison) {
        const { isReplicaShown, isNodeNeeded, decisive } = filter;
        const anchor = this.findAnchor();
        const widthMax = this.root.clientWidth / logs.length - this.descriptionWidth();

        this.layout = layOut(
            logs,
            filter,
            this.findPinnedEvents(logs, filter, comparison),
            comparison?.levelIndices ?? [],
        );
        this.width = this.root.clientWidth;
        this.decisive = decisive;
        this.panes = logs.map((log, index) => {
            const options = { isReplicaShown, isNodeNeeded, followed: this.followedIn(log) };

            return new Pane(index, this.layout, options, widthMax, comparison?.names[index]);
        });

        this.root.setAttribute("aria-rowcount", this.panes[0].placement.rows.length);
        this.root.replaceChildren(...this.panes.map((pane) => pane.root));
        this.root.classList.toggle("compares", logs.length > 1);

        this.restoreScroll(anchor);
        this.strip.draw(this.panes[0]);
        this.draw();
    }

    /* The events at which two runs differ may be hidden or merged, leaving their mark unexplained. */
    findPinnedEvents(logs, { isSearching, isShown }, comparison) {
        const pinned = new Set(isSearching ? [] : comparison?.listMarkedEvents());

        /* A command that failed must not be counted as a repeat of one that succeeded. */
        for (const log of logs) {
            const marked = log.marks.flatMap((mark) => mark.events ?? []);

            for (const event of marked.filter((each) => isShown(log, each))) {
                pinned.add(event);
            }
        }

        if (this.isSelectionPinned) {
            pinned.add(this.selected);
            pinned.add(comparison?.findLevelEvent(this.selected)); // keeps the two panes level
        }
        return pinned;
    }

    /* Returns the width to reserve beside each diagram. A narrow screen scrolls sideways instead. */
    descriptionWidth() {
        if (!isWideScreen()) {
            return 0;
        }
        return parseInt(getComputedStyle(this.root).getPropertyValue("--sentence"), 10);
    }

    scheduleDraw() {
        this.frame ??= requestAnimationFrame(() => this.draw());
    }

    /* Draws the viewport plus one screen above and below it, so that small scrolls need no redraw. */
    draw() {
        const { scrollTop, clientHeight } = this.root;
        const top = Math.max(0, scrollTop - clientHeight);
        const bottom = Math.min(scrollTop + 2 * clientHeight, this.layout.height);

        this.frame = undefined;
        this.height = clientHeight;
        this.drawn = { top, bottom };
        this.drawRange(top, bottom);

        const selectedRow = this.activePane().drawnRows.get(this.selected);

        this.root.setAttribute("aria-activedescendant", selectedRow?.id ?? "");
    }

    drawRange(top, bottom) {
        for (const pane of this.panes) {
            pane.draw(top, bottom, { selected: this.selected, decisive: this.decisive });
        }
    }

    printedHeight() {
        return Math.min(this.layout.height, PRINTED_ROWS_MAX * this.layout.rowHeight);
    }

    drawForPrint() {
        this.drawRange(0, this.printedHeight());
    }

    toSvg() {
        return exportSvg(this.panes, this.layout.height);
    }

    /* ---- Scrolling ---- */

    /* Returns the event that should stay in place when the layout changes, and its offset in the viewport.
     * This is the selected event if it is visible, or else the first visible event, if any. */
    findAnchor() {
        if (this.panes.length === 0) {
            return undefined;
        }
        const { scrollTop, clientHeight } = this.root;
        const visible = [...this.panes[0].drawnRows]
            .map(([event, row]) => ({ event, offset: row.offsetTop - scrollTop }))
            .filter(({ offset }) => offset > -ROW && offset < clientHeight);

        return visible.find(({ event }) => event === this.selected) ?? visible[0];
    }

    restoreScroll(anchor) {
        if (this.isAtEnd) {
            this.scrollTo(this.layout.height);
        } else if (anchor === undefined) {
            this.scrollTo(0);
        } else {
            /* If a live log has dropped the event, its index is negative, so use the oldest one left. */
            const index = Math.max(0, anchor.event.index);

            this.scrollTo(this.panes[0].placement.tops[index] - anchor.offset);
        }
    }

    /* Scrolls to `top` and records the position, so that onScroll does not mistake it for user input. */
    scrollTo(top) {
        this.root.scrollTop = top;
        this.expectedTop = this.root.scrollTop;
    }

    onScroll() {
        const { scrollTop, scrollHeight, clientHeight } = this.root;
        const bottom = Math.min(scrollTop + clientHeight, this.layout.height);
        const showsEnd = scrollTop + clientHeight >= scrollHeight - ROW;

        /* The browser also scrolls by itself: up when the viewport grows, and down when it shrinks again. */
        if (scrollTop > this.expectedTop) {
            this.isAtEnd ||= showsEnd;
        } else if (scrollTop < this.expectedTop) {
            this.isAtEnd &&= showsEnd;
        }
        this.expectedTop = scrollTop;
        this.strip.updateThumb();
        if (scrollTop < this.drawn.top || bottom > this.drawn.bottom) {
            this.scheduleDraw();
        }
    }

    onResize() {
        const wasSelectionVisible =
            this.selected && this.isVisible(this.activePane(), this.selected, this.height);

        if (this.root.isConnected && this.root.clientWidth !== this.width) {
            this.onLayoutChange();
        }
        if (this.isAtEnd) {
            this.scrollTo(this.layout.height);
        } else if (wasSelectionVisible) {
            this.scrollToSelection();
        }
        this.strip.draw(this.panes[0]);
        this.scheduleDraw();
    }

    /* Returns the range of a pane that is on screen. The sticky headings take up part of the viewport. */
    visibleRange(pane, viewportHeight = this.root.clientHeight) {
        const { scrollTop } = this.root;

        return { top: scrollTop, bottom: scrollTop + viewportHeight - pane.heads.offsetHeight };
    }

    isVisible(pane, event, viewportHeight = this.root.clientHeight) {
        const { top, bottom } = this.visibleRange(pane, viewportHeight);

        return pane.rowTop(event) >= top && pane.rowTop(event) + this.layout.rowHeight <= bottom;
    }

    /* If the selected event is off screen, scrolls it to a third of the way down the viewport. */
    scrollToSelection() {
        const pane = this.activePane();

        if (!this.isVisible(pane, this.selected)) {
            this.scrollTo(Math.max(0, pane.rowTop(this.selected) - this.root.clientHeight / 3));
        }
    }

    /* ---- Selection ---- */

    /* Restricts the chart to the events of `job`, or shows all events if `job` is undefined. */
    follow(job) {
        this.followed = job;
        this.onFollow();
    }

    /* Returns the followed job, unless it belongs to the other log in a comparison. */
    followedIn(log) {
        return log.jobs.includes(this.followed) ? this.followed : undefined;
    }

    /* Selects an event and brings it into view, even if it was folded or filtered out. */
    select(pane, event) {
        const needsRow = !pane.hasOwnRow(event);

        this.isSelectionPinned = needsRow || (this.isSelectionPinned && event === this.selected);
        this.selected = event;
        this.selectedLog = pane.log;
        this.isAtEnd = false;

        if (needsRow) {
            this.onLayoutChange();
        }
        this.scrollToSelection();
        this.draw();
        this.onSelect(pane.log, event);
    }

    clearSelection() {
        this.selected = undefined;
        this.selectedLog = undefined;
        this.unpinSelection();
        this.root.focus({ preventScroll: true }); // the panel of details may have had the focus
        this.onClearSelection();
    }

    /* Lets the filter hide the selected event again. */
    unpinSelection() {
        this.isSelectionPinned = false;
    }

    /* Forgets the selected event and the followed job, unless they belong to `log`. */
    forgetOtherLogs(log) {
        this.followed = this.followedIn(log);
        if (this.selectedLog !== log) {
            this.selected = undefined;
            this.selectedLog = undefined;
        }
    }

    activePane() {
        return this.panes.find((pane) => pane.log === this.selectedLog) ?? this.panes[0];
    }

    /* Returns the event index from which the selection moves. If nothing is selected, it enters the viewport
     * from the top if `direction` is positive, and otherwise from the bottom. */
    findOrigin(pane, direction) {
        if (this.selected !== undefined) {
            return this.selected.index;
        }
        const { top, bottom } = this.visibleRange(pane);
        const firstFullRow = pane.placement.rowAt(top + this.layout.rowHeight - 1);
        const firstRowBelow = pane.placement.rowAt(bottom);
        const next = pane.placement.rows[direction > 0 ? firstFullRow : firstRowBelow];

        /* Start between `next` and its predecessor, so that a step in either direction skips neither. */
        return next === undefined ? Infinity : next.index - 0.5;
    }

    /* Moves the selection down by `distance` rows, or up if negative. With `job`, counts only its rows. */
    step(distance, job) {
        const pane = this.activePane();
        const matchesJob = (event) => job === undefined || event.jobs.includes(job);
        const rows = pane.placement.rows.filter((event) => !pane.isFold(event) && matchesJob(event));

        if (rows.length === 0) {
            return;
        }
        const origin = this.findOrigin(pane, distance);
        const position = rows.filter((event) => event.index < origin).length;
        let target = position + distance;

        /* If the origin lies between two rows, `position` is the lower one, which is already a step down. */
        if (distance > 0 && rows[position] !== this.selected) {
            target--;
        }
        this.select(pane, rows[clamp(target, 0, rows.length - 1)]);
    }

    stepWithinJob(direction) {
        const job = this.followedIn(this.activePane().log) ?? this.selected?.jobs[0];

        if (job !== undefined) {
            this.step(direction, job);
        }
    }

    stepToKeyEvent(direction) {
        const pane = this.activePane();
        const origin = this.findOrigin(pane, direction);
        const target =
            direction > 0
                ? pane.keyEvents.find((event) => event.index > origin)
                : pane.keyEvents.findLast((event) => event.index < origin);

        if (target !== undefined) {
            this.select(pane, target);
        }
    }

    /* Selects the last event and keeps the chart scrolled to the bottom as the log grows. */
    goToEnd() {
        this.step(Infinity);
        this.isAtEnd = true;
    }

    /* Undoes one choice at a time, so that the user can see a followed job's event among all the others. */
    onEscape() {
        if (this.followed !== undefined || this.decisive !== undefined) {
            this.follow(undefined);
        } else if (this.selected !== undefined) {
            this.clearSelection();
        }
    }

    onKey(press) {
        const pageRows = Math.floor(this.root.clientHeight / this.layout.rowHeight) - PAGE_OVERLAP_ROWS;
        const actions = {
            ArrowDown: () => this.step(1),
            ArrowUp: () => this.step(-1),
            ArrowRight: () => this.stepWithinJob(1),
            ArrowLeft: () => this.stepWithinJob(-1),
            PageDown: () => this.step(pageRows),
            PageUp: () => this.step(-pageRows),
            Home: () => this.step(-Infinity),
            End: () => this.goToEnd(),
            n: () => this.stepToKeyEvent(1),
            p: () => this.stepToKeyEvent(-1),
        };

        if (Object.hasOwn(actions, press.key) && !isBrowserShortcut(press)) {
            press.preventDefault();
            actions[press.key]();
        }
    }

    onClick(click) {
        const pane = this.panes.find((each) => each.body.contains(click.target));

        if (pane === undefined) {
            return;
        }
        const event = pane.findClickedEvent(click);
        const jobId = click.target.dataset.job; // set on the bar of a replica

        if (pane.isFold(event)) {
            this.onUnfold(pane.placement.folds.get(event));
            this.root.focus({ preventScroll: true }); // the button that had the focus is gone
            return;
        }

        /* Select first, because following a job replaces the pane. */
        if (event !== undefined) {
            this.select(pane, event);
        }
        if (jobId !== undefined) {
            this.follow(pane.log.jobsById.get(jobId));
        }
    }
}
