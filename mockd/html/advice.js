/* SPDX-License-Identifier: MIT */
/* Looks up the advice for a diagnosis. ADVICE contains the text of docs/troubleshooting.md, where an "advice: TOPIC" comment assigns the
 * next paragraph to a topic. The event log gives the topic of each diagnosis (see history_set_advice). */

const plainText = (markdown) =>
    markdown
        .replace(/\[([^\]]*)\]\([^)]*\)/g, "$1")
        .replace(/[`*]/g, "")
        .replace(/\n/g, " ")
        .trim();

/* Returns the paragraphs for `topic` as plain text, or an empty array if the topic is unknown or undefined. */
function adviceFor(topic) {
    return [...ADVICE.matchAll(/^<!-{2} advice: (\S+) -{2}>\n((?:.+\n)+)/gm)]
        .filter(([, name]) => name === topic)
        .map(([, , text]) => plainText(text));
}
