/* SPDX-License-Identifier: MIT */
/* Advice for a diagnosis. ADVICE is the text of docs/troubleshooting.md, in which a comment "advice: TOPIC" on the first line of a paragraph assigns
 * that paragraph to a topic. The event log names the topic of each diagnosis; see life_advise in mockd/why/history.h. */

const plainText = (markdown) => markdown.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').replace(/[`*]/g, '').replace(/\n/g, ' ').trim();

/* Returns the paragraphs of a topic as plain text; none if the topic is unknown or undefined. */
function adviceFor(topic) {
    return [...ADVICE.matchAll(/^<!-{2} advice: (\S+) -{2}>\n((?:.+\n)+)/gm)].filter(([, name]) => name === topic).map(([, , text]) => plainText(text));
}
