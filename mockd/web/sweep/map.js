/* SPDX-License-Identifier: MIT */
/* The result map: a table in which each cell shows a result as a color, a symbol and a label, and links to
 * the corresponding run. */

const COLLAPSE_MIN_ROWS = 24; // in a map of this size, consecutive passing rows are collapsed
const COLLAPSE_MIN_GROUP = 3; // fewer consecutive rows are not worth replacing with a button
const ROTATE_MIN_COLUMNS = 10; // in a map of this size, headers are rotated on narrow screens
const ARROW_KEYS = {
    ArrowUp: { dx: 0, dy: -1 },
    ArrowDown: { dx: 0, dy: 1 },
    ArrowLeft: { dx: -1, dy: 0 },
    ArrowRight: { dx: 1, dy: 0 },
};

/* Converts a result name to a single CSS class name, e.g. "added twice" to "added-twice". */
const resultClass = (result) => result.replaceAll(" ", "-");

/* Renders the result map into `table`.
 *
 *     columns    [{name, description}]
 *     rows       [{name, cells, note, isClean}], with one cell per column; isClean is true if the row has no
 *                failures, and the note appears in the last column
 *     onMove     called with the newly focused link when the user presses an arrow key
 *
 * A cell is undefined or {result, sign, text, title, address, failureNumber}. The last field is optional. */
function drawMap(table, columns, rows, onMove) {
    const nameChars = Math.max(...rows.map((row) => row.name.length));
    const body = element("tbody", {});

    for (const group of groupCleanRows(rows)) {
        if (rows.length >= COLLAPSE_MIN_ROWS && group.length >= COLLAPSE_MIN_GROUP) {
            body.append(...drawCollapsedRows(group, columns.length));
        } else {
            body.append(...group.map(drawRow));
        }
    }

    table.style = `--name: ${nameChars}ch; --columns: ${columns.length}`;
    table.classList.toggle("many-columns", columns.length >= ROTATE_MIN_COLUMNS);
    table.replaceChildren(drawMapHead(columns), body);
    table.onkeydown = (event) => handleMapKey(event, onMove);
}

/* Groups consecutive clean rows. Every other row forms a group by itself. */
function groupCleanRows(rows) {
    const groups = [];
    let wasClean = false;

    for (const row of rows) {
        if (row.isClean && wasClean) {
            groups.at(-1).push(row);
        } else {
            groups.push([row]);
        }
        wasClean = row.isClean;
    }
    return groups;
}

function drawMapHead(columns) {
    const corner = element("th", {});
    const headings = columns.map(({ name, description }) =>
        element("th", { scope: "col", title: description }, element("span", {}, name)),
    );
    const title = "Number of requests that had a fault injected";
    const note = element("th", { className: "note", title }, "tested");

    return element("thead", {}, element("tr", {}, corner, ...headings, note));
}

function drawRow({ name, cells, note }) {
    const heading = element("th", { scope: "row", title: name }, name);

    return element("tr", {}, heading, ...cells.map(drawCell), element("td", { className: "note" }, note));
}

function drawCell(cell) {
    if (cell === undefined) {
        return element("td", {});
    }
    const { result, sign, text, title, address, failureNumber } = cell;
    const link = element("a", { className: `cell ${resultClass(result)}`, title, href: address });

    link.append(element("i", {}, sign), element("span", {}, text));
    if (failureNumber !== undefined) {
        link.append(element("b", {}, failureNumber));
    }
    return element("td", {}, link);
}

/* Returns a row with a button, followed by the hidden rows that the button reveals. */
function drawCollapsedRows(group, columnCount) {
    const rows = group.map(drawRow);
    const names = group.map((row) => row.name).join(", ");
    const total = element("b", {}, `✓ ${rows.length} ok`);
    const toggle = element("button", { type: "button" }, total, ` ${names}`);
    const cell = element("td", { colSpan: columnCount + 1 }, toggle); // also spans the row headings

    function setExpanded(isExpanded) {
        toggle.ariaExpanded = String(isExpanded);
        for (const row of rows) {
            row.hidden = !isExpanded;
        }
    }

    setExpanded(false);
    for (const row of rows) {
        row.addEventListener("reveal", () => setExpanded(true));
    }
    toggle.onclick = () => setExpanded(toggle.ariaExpanded === "false");
    return [element("tr", { className: "folded" }, cell), ...rows];
}

/* Expands the collapsed rows that include a cell's link, if any. */
function revealCell(link) {
    link.closest("tr").dispatchEvent(new Event("reveal"));
}

/* Moves the focus to the nearest nonempty cell in the direction of the arrow key. */
function handleMapKey(event, onMove) {
    const direction = ARROW_KEYS[event.key];
    const cell = event.target.closest(".cell")?.parentNode;

    if (direction === undefined || cell === undefined) {
        return;
    }
    const link = findNextLink(cell, direction);

    event.preventDefault();
    if (link !== null) {
        link.focus();
        onMove(link);
    }
}

function findNextLink(cell, { dx, dy }) {
    const rows = [...cell.closest("tbody").querySelectorAll("tr:not([hidden], .folded)")];
    let x = cell.cellIndex + dx;
    let y = rows.indexOf(cell.parentNode) + dy;

    while (rows[y]?.cells[x] !== undefined) {
        const link = rows[y].cells[x].querySelector(".cell");

        if (link !== null) {
            return link;
        }
        x += dx;
        y += dy;
    }
    return null;
}
