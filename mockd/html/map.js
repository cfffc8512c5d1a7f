/* SPDX-License-Identifier: MIT */
/* The result map: a table in which each cell shows a result as a color, a symbol and a label, and links to the corresponding run. */

const COLLAPSE_MIN_ROWS = 24; // minimum number of rows at which consecutive passing rows are collapsed
const ROTATE_MIN_COLUMNS = 10; // minimum number of columns at which headers are rotated on narrow screens

/* Renders the result map into `table`.
 *
 *     columns    [{name, title}]
 *     rows       [{name, cells, note, isClean}], with one cell per column; isClean is true if the row has no failures,
 *                and the note appears in the last column
 *     onMove     called with the newly focused link when the user presses an arrow key
 *
 * A cell is undefined or {result, sign, text, title, address, number}, where `number` is its failure number. `number` is optional. */
function drawMap(table, columns, rows, onMove) {
    const canCollapse = rows.length >= COLLAPSE_MIN_ROWS;
    const groups = []; // each group is a single row or a sequence of passing rows

    for (const row of rows) {
        if (canCollapse && row.isClean && groups.at(-1)?.[0].isClean) {
            groups.at(-1).push(row);
        } else {
            groups.push([row]);
        }
    }
    table.style = `--name: ${Math.max(...rows.map((row) => row.name.length))}ch; --columns: ${columns.length}`;
    table.classList.toggle("many-columns", columns.length >= ROTATE_MIN_COLUMNS);
    table.replaceChildren(
        element(
            "thead",
            {},
            element(
                "tr",
                {},
                element("th", {}),
                ...columns.map(({ name, title }) =>
                    element("th", { scope: "col", title }, element("span", { textContent: name })),
                ),
                element("th", {
                    className: "note",
                    title: "Number of requests that had a fault injected",
                    textContent: "tested",
                }),
            ),
        ),
        element(
            "tbody",
            {},
            ...groups.flatMap((group) =>
                group.length > 2 ? collapseRows(group, columns.length) : group.map(drawRow),
            ),
        ),
    );
    table.onkeydown = (event) => handleMapKey(event, onMove);
}

function drawRow({ name, cells, note }) {
    return element(
        "tr",
        {},
        element("th", { scope: "row", title: name, textContent: name }),
        ...cells.map(drawCell),
        element("td", { className: "note", textContent: note }),
    );
}

function drawCell(cell) {
    if (cell === undefined) {
        return element("td", {});
    }
    const { result, sign, text, title, address, number } = cell;

    return element(
        "td",
        {},
        element(
            "a",
            { className: `cell ${resultClass(result)}`, title, href: address },
            element("i", { textContent: sign }),
            element("span", { textContent: text }),
            ...(number ? [element("b", { textContent: number })] : []),
        ),
    );
}

/* Converts a result name to a single CSS class name, e.g. "added twice" to "added-twice". */
const resultClass = (result) => result.replaceAll(" ", "-");

function collapseRows(group, width) {
    const rows = group.map(drawRow);
    const toggle = element(
        "button",
        {
            type: "button",
            ariaExpanded: "false",
            onclick: () => {
                rows.forEach((row) => (row.hidden = !row.hidden));
                toggle.ariaExpanded = String(!rows[0].hidden);
            },
        },
        element("b", { textContent: `✓ ${rows.length} ok` }),
        ` ${group.map((row) => row.name).join(", ")}`,
    );

    rows.forEach((row) => (row.hidden = true));
    return [element("tr", { className: "folded" }, element("td", { colSpan: width + 1 }, toggle)), ...rows];
}

/* Moves the focus to the nearest nonempty cell in the direction of the arrow key. */
function handleMapKey(event, onMove) {
    const [dy, dx] =
        { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1] }[event.key] ?? [];
    const cell = event.target.closest(".cell")?.parentNode;
    const rows = [...event.currentTarget.tBodies[0].rows].filter((row) => !row.hidden);

    if (cell === undefined || dy === undefined) {
        return;
    }
    event.preventDefault();
    for (
        let y = rows.indexOf(cell.parentNode) + dy, x = cell.cellIndex + dx;
        rows[y]?.cells[x];
        y += dy, x += dx
    ) {
        const link = rows[y].cells[x].querySelector(".cell");

        if (link !== null) {
            link.focus();
            onMove(link);
            return;
        }
    }
}
