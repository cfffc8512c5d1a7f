/* SPDX-License-Identifier: MIT */
/* Shows users' text in any script: which characters are escaped, how wide they are and where to cut them. */

const ASCII_TEXT = /^[ -~]*$/;

/** @param {string} text */
const toUtf8 = (text) => new TextEncoder().encode(text);

/* ---- Escapes ---- */

/* mockd applies this rule when it writes a log, and mockd/base/utf8.c explains it. Logs from older versions
 * escape every non-ASCII byte, so the page has to apply it too. A test compares the two lists of ranges.
 * Unicode's categories would depend on the browser's version. */
const INVISIBLE_RANGES = [
    "7f-a0 ad-ad 34f-34f 61c-61c 115f-1160 1680-1680 17b4-17b5 180b-180f 2000-200f 2028-202f 205f-206f",
    "3000-3000 3164-3164 d800-f8ff fdd0-fdef fe00-fe0f feff-feff ffa0-ffa0 fff0-fffb 1bca0-1bca3",
    "1d173-1d17a e0000-10ffff",
].join(" ");
const INVISIBLE_CHAR = new RegExp(
    `[\\p{Cc}\\p{NChar}${INVISIBLE_RANGES.replace(/(\w+)-(\w+) ?/g, "\\u{$1}-\\u{$2}")}]`,
    "u",
);
const FLAG = /\u{1f3f4}[\u{e0020}-\u{e007f}]{1,7}/u;
const KEYCAP = /\ufe0f\u20e3/u;
const SELECTOR = /(?<=[©®\u1000-\u18af\u203c-\u{3ffff}])\p{Variation_Selector}/u;
const JOINER = /(?<=[\u0590-\u1cff\u2190-\u2bff\u{10000}-\u{1faff}]\p{Variation_Selector}?)[\u200c\u200d]/u;
const NON_ASCII_CHAR = new RegExp(
    [
        FLAG.source,
        KEYCAP.source,
        `(?!${INVISIBLE_CHAR.source})[^ -~](?:${SELECTOR.source})?(?:${JOINER.source})?`,
        "(?<invisible>[^ -~])",
    ].join("|"),
    "gu",
);

/* Also matches an escaped backslash, which must not be taken for the start of an escape. */
const ESCAPED_CHAR = /\\\\|\\x[cd].\\x[89ab].|\\xe.(?:\\x[89ab].){2}|\\xf.(?:\\x[89ab].){3}/g;

/**
 * Returns a line of a log with its visible characters as text, and all others as \xHH.
 * @param {string} line
 */
function normalizeEscapes(line) {
    const decoded = line.replace(ESCAPED_CHAR, decodeChar);

    if (ASCII_TEXT.test(decoded)) {
        return decoded;
    }
    return decoded.replace(NON_ASCII_CHAR, (char, invisible) => (invisible ? escapeBytes(char) : char));
}

/** @param {string} escapes */
function decodeChar(escapes) {
    try {
        return decodeURIComponent(escapes.replaceAll("\\x", "%"));
    } catch {
        return escapes; // not valid UTF-8
    }
}

/** @param {string} char */
function escapeBytes(char) {
    return Array.from(toUtf8(char), (byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
}

/* ---- Widths ---- */

/* Widths are estimates, in Latin letters, because a saved diagram is drawn with its reader's fonts. */
const GLYPH_WIDTHS = [
    { pattern: /\p{Emoji_Presentation}|\ufe0f/u, width: 2.5 },
    { pattern: /^[\p{Script=Latin} -\u00ff\u2010-\u2027]/u, width: 1 },
    { pattern: /^[\u0100-\u08ff]/, width: 1.25 }, // Greek, Cyrillic, Hebrew and Arabic
];
const OTHER_GLYPH_WIDTH = 2; // such as an ideograph or a syllable

/* A glyph is what a reader sees as one character, such as a letter with its accents or a joined emoji. */
const GLYPH_SEGMENTER = new Intl.Segmenter();

/** @param {string} glyph */
function glyphWidth(glyph) {
    const width = GLYPH_WIDTHS.find(({ pattern }) => pattern.test(glyph))?.width ?? OTHER_GLYPH_WIDTH;

    /* A font that lacks a joined emoji draws its parts side by side. */
    return width * glyph.split("\u200d").length;
}

/** @param {string} text */
function estimateWidth(text) {
    let width = 0;

    for (const { segment } of GLYPH_SEGMENTER.segment(text)) {
        width += glyphWidth(segment);
    }
    return width;
}

/**
 * Shortens text to the width of `widthMax` Latin letters, ending it with an ellipsis if any is left out.
 * @param {string} text
 * @param {number} widthMax
 */
function truncate(text, widthMax) {
    const headWidthMax = widthMax - 1; // leaves room for the ellipsis
    let head = "";
    let width = 0;

    /* A search needs the label of every event, and segmenting is slow. */
    if (ASCII_TEXT.test(text)) {
        return text.length > widthMax ? `${text.slice(0, headWidthMax)}…` : text;
    }

    for (const { segment } of GLYPH_SEGMENTER.segment(text)) {
        width += glyphWidth(segment);
        if (width > widthMax) {
            return `${head}…`;
        }
        if (width <= headWidthMax) {
            head += segment;
        }
    }
    return text;
}
