/* SPDX-License-Identifier: MIT */
/* Helpers shared by all HTML pages. */

/* Creates an HTML element. String children are inserted as text and are never parsed as markup.
 * Their words keep their order in any script (see bidi.js). */
function element(tag, properties, ...children) {
    const node = document.createElement(tag);

    Object.assign(node, properties);
    node.append(...children.flatMap((child) => (typeof child === "string" ? isolateWords(child) : child)));
    return node;
}

const button = (text, onclick) => element("button", { type: "button", textContent: text, onclick });
const option = (value, text) => element("option", { value, textContent: text });

/* Creates a link that calls onClick() instead of navigating. With `href`, it can also be opened in a new tab. */
function link(text, onClick, href = "") {
    const anchor = element("a", { href }, text);

    anchor.onclick = (event) => {
        if (href !== "" && (isBrowserShortcut(event) || event.shiftKey)) {
            return;
        }
        event.preventDefault();
        onClick();
    };
    return anchor;
}

/* Formats a number followed by a singular or plural noun, e.g. "1 job" or "2 jobs". */
const count = (number, noun) => `${number} ${noun}${number === 1 ? "" : "s"}`;

/* Sorts "q2" before "q10". */
const compareNames = new Intl.Collator("en", { numeric: true }).compare;

const unique = (list) => [...new Set(list)];

/* Joins up to `max` items with commas, adding an ellipsis if there are more. */
function listFirst(items, max) {
    const listed = items.slice(0, max).join(", ");

    return items.length > max ? `${listed} …` : listed;
}

const isBrowserShortcut = ({ ctrlKey, metaKey, altKey }) => ctrlKey || metaKey || altKey;
const isWideScreen = () => window.innerWidth > 900; // the breakpoint in page.css

const MILLISECOND_US = 1000;
const SECOND_US = 1000 * MILLISECOND_US;
const MINUTE_US = 60 * SECOND_US;
const HOUR_US = 60 * MINUTE_US;
