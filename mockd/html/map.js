/* SPDX-License-Identifier: MIT */
/* A map of many results: a table whose cells have a colour, a sign and a word, and link to what they are about. */

const FOLD_FROM = 24; // rows: from then on, neighbours that are clean are one, which opens
const COLUMNS_MANY = 10; // from then on, their names are upright unless there is much room

/* Fills the table.
 *
 *     columns    [{name, title}]
 *     rows       [{name, cells, note, isClean}]: a cell for each column, and a text after them
 *     notes      {name, title}: of the last column
 *     cell       undefined, or {result, sign, text, title, address, number}: the number of its failure in the list. All but `result`
 *                and `sign` may be missing
 *     onMove     is called with the link to which an arrow key has moved */
function drawMap(table, columns, rows, notes, onMove = () => {}) {
    const canFold = rows.length >= FOLD_FROM, groups = []; // of neighbours that are clean, or of a single row

    for (const row of rows) {
        if (canFold && row.isClean && groups.at(-1)?.[0].isClean)
            groups.at(-1).push(row);
        else
            groups.push([row]);
    }
    table.style = `--name: ${Math.max(...rows.map((row) => row.name.length))}ch; --columns: ${columns.length}`;
    table.classList.toggle('has-many', columns.length >= COLUMNS_MANY);
    table.replaceChildren(
        element('thead', {}, element('tr', {}, element('th', {}), ...columns.map(({name, title}) =>
            element('th', {scope: 'col', title}, element('span', {textContent: name}))),
            element('th', {className: 'note', title: notes.title, textContent: notes.name}))),
        element('tbody', {}, ...groups.flatMap((group) => group.length > 2 ? foldRows(group, columns.length) : group.map(drawRow))));
    table.onkeydown = (event) => moveInMap(event, onMove);
}

function drawRow({name, cells, note}) {
    return element('tr', {}, element('th', {scope: 'row', title: name, textContent: name}), ...cells.map(drawCell),
        element('td', {className: 'note', textContent: note}));
}

function drawCell(cell) {
    if (cell === undefined)
        return element('td', {});
    const {result, sign, text = '', title = '', address, number} = cell;

    return element('td', {}, element('a', {className: `cell ${classOf(result)}`, title, ...address ? {href: address} : {}},
        element('i', {textContent: sign}), element('span', {textContent: text}), ...number ? [element('b', {textContent: number})] : []));
}

/* "added twice" is two classes otherwise. */
const classOf = (result) => result.replaceAll(' ', '-');

function foldRows(group, width) {
    const rows = group.map(drawRow);
    const toggle = element('button', {type: 'button', ariaExpanded: 'false', onclick: () => {
        rows.forEach((row) => row.hidden = !row.hidden);
        toggle.ariaExpanded = String(!rows[0].hidden);
    }}, element('b', {textContent: `✓ ${rows.length} ok`}), ` ${group.map((row) => row.name).join(', ')}`);

    rows.forEach((row) => row.hidden = true);
    return [element('tr', {className: 'folded'}, element('td', {colSpan: width + 1}, toggle)), ...rows];
}

/* Arrow keys go from cell to cell. */
function moveInMap(event, onMove) {
    const [down, right] = {ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1]}[event.key] ?? [];
    const cell = event.target.closest('.cell')?.parentNode, rows = [...event.currentTarget.tBodies[0].rows].filter((row) => !row.hidden);

    if (cell === undefined || down === undefined)
        return;
    event.preventDefault();
    for (let y = rows.indexOf(cell.parentNode) + down, x = cell.cellIndex + right; rows[y]?.cells[x]; y += down, x += right) {
        const link = rows[y].cells[x].querySelector('.cell[href]');

        if (link !== null) {
            link.focus();
            onMove(link);
            return;
        }
    }
}
