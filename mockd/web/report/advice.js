/* SPDX-License-Identifier: MIT */
/* Looks up the advice for a diagnosis. ADVICE contains the text of docs/troubleshooting.md, where an
 * "advice: TOPIC" comment assigns the next paragraph to a topic. The event log gives the topic of each
 * diagnosis (see history_set_advice). */

/* The dashes are written as -{2} because an inline script must not contain an HTML comment. */
const ADVICE_PARAGRAPH = /^<!-{2} advice: (?<topic>\S+) -{2}>\n(?<markdown>(?:.+\n)+)/gm;
const MARKDOWN_LINK = /\[(?<label>[^\]]*)\]\([^)]*\)/g;

function plainText(markdown) {
    return markdown.replace(MARKDOWN_LINK, "$<label>").replace(/[`*]/g, "").replace(/\n/g, " ").trim();
}

/* Returns the paragraphs for `topic` as plain text, or none if the topic is unknown or undefined. */
function adviceFor(topic) {
    return [...ADVICE.matchAll(ADVICE_PARAGRAPH)]
        .filter(({ groups }) => groups.topic === topic)
        .map(({ groups }) => plainText(groups.markdown));
}
