/* SPDX-License-Identifier: MIT */
#include "mockd/base/utf8.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#define ZERO_WIDTH_JOINER "\xe2\x80\x8d"
#define KEYCAP            "\xef\xb8\x8f\xe2\x83\xa3" /* U+FE0F U+20E3, which turn a digit into an emoji */

enum {
    CHAR_SIZE_MAX = 4,
    BLACK_FLAG = 0x1f3f4, /* the only emoji that takes tags, which name a region such as Scotland */
};

/* A set of code points is an array of inclusive ranges in ascending order, followed by an empty entry. */
struct code_range {
    uint32_t first;
    uint32_t last;
};

/* Unicode's controls, separators, surrogates, private use and default ignorable code points. */
static const struct code_range invisible[] = {
    {0x007f, 0x00a0},      /* controls and the non-breaking space */
    {0x00ad, 0x00ad},      /* soft hyphen */
    {0x034f, 0x034f},      /* combining grapheme joiner */
    {0x061c, 0x061c},      /* Arabic letter mark */
    {0x115f, 0x1160},      /* Hangul fillers */
    {0x1680, 0x1680},      /* Ogham space */
    {0x17b4, 0x17b5},      /* Khmer inherent vowels */
    {0x180b, 0x180f},      /* Mongolian variation selectors */
    {0x2000, 0x200f},      /* spaces, joiners and direction marks */
    {0x2028, 0x202f},      /* line separators, bidirectional controls and the narrow non-breaking space */
    {0x205f, 0x206f},      /* invisible operators and bidirectional isolates */
    {0x3000, 0x3000},      /* ideographic space */
    {0x3164, 0x3164},      /* Hangul filler */
    {0xd800, 0xf8ff},      /* surrogates and private use */
    {0xfdd0, 0xfdef},      /* noncharacters */
    {0xfe00, 0xfe0f},      /* variation selectors */
    {0xfeff, 0xfeff},      /* byte order mark */
    {0xffa0, 0xffa0},      /* Hangul filler */
    {0xfff0, 0xfffb},      /* annotation controls */
    {0x1bca0, 0x1bca3},    /* shorthand controls */
    {0x1d173, 0x1d17a},    /* musical controls */
    {0xe0000, UINT32_MAX}, /* tags, variation selectors, private use, and numbers beyond Unicode */
    {0},
};

static const struct code_range selectors[] = {
    {0x180b, 0x180d}, {0x180f, 0x180f}, {0xfe00, 0xfe0f}, {0xe0100, 0xe01ef}, {0},
};
static const struct code_range joiners[] = {{0x200c, 0x200d}, {0}};
static const struct code_range tags[] = {{0xe0020, 0xe007f}, {0}};

/* After a Latin, Greek or Cyrillic letter, a selector or a joiner would only hide a difference. */
static const struct code_range takes_selector[] = {
    {0x00a9, 0x00a9},  /* the copyright sign */
    {0x00ae, 0x00ae},  /* the registered sign */
    {0x1000, 0x18af},  /* Myanmar to Mongolian */
    {0x203c, 0x3ffff}, /* symbols, emoji and ideographs */
    {0},
};
static const struct code_range takes_joiner[] = {
    {0x0590, 0x1cff},   /* Hebrew, Arabic and the scripts of South Asia */
    {0x2190, 0x2bff},   /* symbols */
    {0x10000, 0x1faff}, /* further scripts, and emoji */
    {0},
};

/* The common characters that modify the previous one: accents, selectors, skin tones and tags. */
static const struct code_range modifiers[] = {
    {0x0300, 0x036f}, {0x200c, 0x200d},   {0x20d0, 0x20ff},   {0x3099, 0x309a},
    {0xfe00, 0xfe0f}, {0x1f3fb, 0x1f3ff}, {0xe0020, 0xe01ef}, {0},
};

static bool contains(const struct code_range *set, uint32_t code)
{
    for (; set->last != 0 && set->first <= code; set++) {
        if (code <= set->last)
            return true;
    }
    return false;
}

/* Returns true for a byte of the form 10xxxxxx. */
static bool is_continuation(char byte)
{
    return (byte & 0xc0) == 0x80;
}

/* Decodes the UTF-8 sequence at the start of `text` into `code`. Returns its size in bytes, or 0 if it is
 * missing, truncated, malformed or overlong. */
static size_t decode(struct bytes text, uint32_t *code)
{
    /* The smallest code point that needs a sequence of each size. */
    static const uint32_t min_code[] = {[1] = 0, [2] = 0x80, [3] = 0x800, [4] = 0x10000};
    const unsigned char *bytes = (const unsigned char *)text.data;
    size_t size;

    if (text.size == 0)
        return 0;

    if (bytes[0] < 0x80) { /* 0xxxxxxx */
        size = 1;
        *code = bytes[0];
    } else if ((bytes[0] & 0xe0) == 0xc0) { /* 110xxxxx */
        size = 2;
        *code = bytes[0] & 0x1f;
    } else if ((bytes[0] & 0xf0) == 0xe0) { /* 1110xxxx */
        size = 3;
        *code = bytes[0] & 0x0f;
    } else if ((bytes[0] & 0xf8) == 0xf0) { /* 11110xxx */
        size = 4;
        *code = bytes[0] & 0x07;
    } else {
        return 0;
    }
    if (size > text.size)
        return 0;

    for (size_t i = 1; i < size; i++) {
        if (!is_continuation(text.data[i]))
            return 0;
        *code = *code << 6 | (bytes[i] & 0x3f);
    }
    return *code >= min_code[size] ? size : 0;
}

/* Returns the size of the character at offset `at` if it is in `set`, and otherwise 0. */
static size_t match_char(struct bytes text, size_t at, const struct code_range *set)
{
    uint32_t code;
    size_t size = decode(bytes_skip_prefix(text, at), &code);

    return size > 0 && contains(set, code) ? size : 0;
}

struct bytes utf8_first(struct bytes text)
{
    uint32_t code;

    return (struct bytes){text.data, decode(text, &code)};
}

/* ---- Visible characters ---- */

/* The last two code points of each plane are noncharacters, and XML forbids those of the first. */
static bool is_end_of_plane(uint32_t code)
{
    return (code & 0xffff) >= 0xfffe;
}

size_t utf8_visible_size(struct bytes text)
{
    uint32_t code;
    size_t size;

    assert(text.size > 0);
    if (text.data[0] >= ' ' && text.data[0] <= '~')
        return 1;
    if (bytes_has_prefix(text, KEYCAP))
        return strlen(KEYCAP);

    size = decode(text, &code);
    if (size <= 1) /* invalid, or an ASCII control character */
        return 0;
    if (contains(invisible, code) || is_end_of_plane(code))
        return 0;

    if (code == BLACK_FLAG && match_char(text, size, tags) > 0) {
        while (size < UTF8_VISIBLE_SIZE_MAX && match_char(text, size, tags) > 0)
            size += CHAR_SIZE_MAX;
        return size;
    }

    if (contains(takes_selector, code))
        size += match_char(text, size, selectors);
    if (contains(takes_joiner, code))
        size += match_char(text, size, joiners);
    return size;
}

bool utf8_is_visible(struct bytes text)
{
    while (text.size > 0) {
        size_t size = utf8_visible_size(text);

        if (size == 0)
            return false;
        text = bytes_skip_prefix(text, size);
    }
    return true;
}

struct bytes utf8_find_invisible(struct bytes text)
{
    while (text.size > 0) {
        size_t visible_size = utf8_visible_size(text);

        if (visible_size == 0 && utf8_first(text).size > 0)
            return utf8_first(text);
        text = bytes_skip_prefix(text, visible_size > 0 ? visible_size : 1);
    }
    return text;
}

/* ---- Measuring and cutting ---- */

size_t utf8_count(struct bytes text)
{
    size_t count = 0;

    for (size_t i = 0; i < text.size; i++) {
        if (!is_continuation(text.data[i]))
            count++;
    }
    return count;
}

/* Returns true if the byte at offset `at` belongs with the one before it. */
static bool continues_character(struct bytes text, size_t at)
{
    size_t joiner_size = strlen(ZERO_WIDTH_JOINER);
    uint32_t code;

    if (match_char(text, at, modifiers) > 0)
        return true;
    if (at >= joiner_size && bytes_has_prefix(bytes_skip_prefix(text, at - joiner_size), ZERO_WIDTH_JOINER))
        return true;

    /* Binary data has continuation bytes too, so look for a valid sequence that covers this byte. */
    for (size_t back = 1; back < CHAR_SIZE_MAX && back <= at; back++) {
        if (decode(bytes_skip_prefix(text, at - back), &code) > back)
            return true;
    }
    return false;
}

struct bytes utf8_head(struct bytes text, size_t limit)
{
    size_t end = limit;

    if (text.size <= limit)
        return text;

    while (end > 0 && continues_character(text, end))
        end--;
    return (struct bytes){text.data, end};
}

struct bytes utf8_tail(struct bytes text, size_t limit)
{
    if (text.size <= limit)
        return text;

    size_t start = text.size - limit;

    while (start < text.size && continues_character(text, start))
        start++;
    return bytes_skip_prefix(text, start);
}

struct bytes utf8_head_escaped(struct bytes text, size_t limit)
{
    struct bytes head = utf8_head(text, limit);

    if (head.size == text.size)
        return head;

    /* Only a scan from the start can tell whether a backslash is itself escaped. */
    for (size_t at = 0; at < head.size;) {
        size_t size = 1;

        if (text.data[at] == '\\')
            size = text.data[at + 1] == 'x' ? strlen("\\xHH") : strlen("\\n");
        if (at + size > head.size)
            return (struct bytes){text.data, at};
        at += size;
    }
    return head;
}

void utf8_print_code_points(struct bytes text, struct buffer *out)
{
    for (size_t at = 0; at < text.size;) {
        uint32_t code;
        size_t size = decode(bytes_skip_prefix(text, at), &code);

        if (size == 0)
            return;
        buffer_printf(out, "%sU+%04" PRIX32, at > 0 ? " " : "", code);
        at += size;
    }
}

void utf8_vformat(char *text, size_t size, const char *format, va_list args)
{
    struct buffer whole = {0};
    va_list args_copy;

    assert(size > 0);
    va_copy(args_copy, args);

    /* Where to cut depends on the bytes that did not fit. */
    if ((size_t)vsnprintf(text, size, format, args) >= size) {
        buffer_vprintf(&whole, format, args_copy);
        text[utf8_head(buffer_bytes(&whole), size - 1).size] = '\0';
        buffer_fini(&whole);
    }
    va_end(args_copy);
}
