/* SPDX-License-Identifier: MIT */
/* What all pages use. */

/* Makes an HTML element. Children that are strings are text, never markup. */
function element(tag, properties, ...children) {
    const made = document.createElement(tag);

    Object.assign(made, properties);
    made.append(...children);
    return made;
}

/* "1 job", "2 jobs" */
const count = (number, what) => `${number} ${what}${number === 1 ? '' : 's'}`;
