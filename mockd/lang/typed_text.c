/* SPDX-License-Identifier: MIT */
#include "mockd/lang/typed_text.h"

bool typed_text_is_utf16(struct bytes file)
{
    return bytes_has_prefix(file, "\xff\xfe") || bytes_has_prefix(file, "\xfe\xff");
}

struct line_reader line_reader_start(struct bytes file)
{
    if (bytes_has_prefix(file, UTF8_BYTE_ORDER_MARK))
        file = bytes_skip_prefix(file, strlen(UTF8_BYTE_ORDER_MARK));
    return (struct line_reader){.rest = file};
}

bool line_reader_has_lone_cr(const struct line_reader *reader)
{
    return reader->text.size > 0 && memchr(reader->text.data, '\r', reader->text.size) != NULL;
}

bool line_reader_next(struct line_reader *reader)
{
    if (reader->rest.size == 0)
        return false;

    reader->number++;
    reader->raw = bytes_next_token(&reader->rest, '\n');
    reader->text = bytes_trim(reader->raw);
    return true;
}

struct character {
    const char *utf8;
    const char *error;
};

#define QUOTE(code)       "typographic quote (U+" code "); use a straight quote, \" or '"
#define SPACE(name, code) name " (U+" code "); use an ordinary space, or put the word in quotes"
#define APOSTROPHE        "\xe2\x80\x99"

static const struct character quotes[] = {
    {"\xe2\x80\x9c", QUOTE("201C")}, {"\xe2\x80\x9d", QUOTE("201D")}, {"\xe2\x80\x9e", QUOTE("201E")},
    {"\xe2\x80\x98", QUOTE("2018")}, {APOSTROPHE, QUOTE("2019")},     {"\xe2\x80\x9a", QUOTE("201A")},
    {"\xc2\xab", QUOTE("00AB")},     {"\xc2\xbb", QUOTE("00BB")},     {"\xe2\x80\xb9", QUOTE("2039")},
    {"\xe2\x80\xba", QUOTE("203A")},
};

static const struct character spaces[] = {
    {"\xc2\xa0", SPACE("non-breaking space", "00A0")},
    {"\xe2\x80\x87", SPACE("non-breaking space", "2007")},
    {"\xe2\x80\xaf", SPACE("non-breaking space", "202F")},
    {"\xe2\x80\x8b", "invisible zero-width space (U+200B); delete it"},
    {UTF8_BYTE_ORDER_MARK, "invisible byte order mark (U+FEFF); delete it"},
};

#define INVISIBLE(code)                                                                                      \
    "invisible character or unusual space (U+" code "); delete it, or put the word in quotes"

static const struct character unusual_characters[] = {
    {"\xe2\x80\xa6", "ellipsis (U+2026); write three dots, or put the word in quotes"},
    {"\xe2\x80\x91", "non-breaking hyphen (U+2011); write -, or put the word in quotes"},
    {"\xef\xbc\x82", QUOTE("FF02")},
    {"\xe2\x80\x9d", QUOTE("201D")},
    {"\xc2\xad", INVISIBLE("00AD")},
    {"\xe2\x80\x82", INVISIBLE("2002")},
    {"\xe2\x80\x83", INVISIBLE("2003")},
    {"\xe2\x80\x89", INVISIBLE("2009")},
    {"\xe2\x80\x8e", INVISIBLE("200E")},
    {"\xe2\x80\x8f", INVISIBLE("200F")},
    {"\xe2\x81\xa0", INVISIBLE("2060")},
    {"\xe3\x80\x80", INVISIBLE("3000")},
};

static const char *find_text(struct bytes bytes, const char *text)
{
    return bytes.size > 0 ? memmem(bytes.data, bytes.size, text, strlen(text)) : NULL;
}

/* U+2019 is also the apostrophe, which can start a word, as in '90s. */
static bool starts_with_lone_apostrophe(struct bytes word)
{
    if (!bytes_has_prefix(word, APOSTROPHE))
        return false;
    return find_text(bytes_skip_prefix(word, strlen(APOSTROPHE)), APOSTROPHE) == NULL;
}

static struct lookalike find_opening_quote(struct bytes word)
{
    for (size_t i = 0; i < ARRAY_LEN(quotes); i++) {
        if (bytes_has_prefix(word, quotes[i].utf8) && !starts_with_lone_apostrophe(word))
            return (struct lookalike){word.data, quotes[i].error};
    }
    return (struct lookalike){0};
}

static struct lookalike find_any(struct bytes word, const struct character *characters, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const char *at = find_text(word, characters[i].utf8);

        if (at != NULL)
            return (struct lookalike){at, characters[i].error};
    }
    return (struct lookalike){0};
}

/* In the single-byte encodings, typographic quotes and the non-breaking space are bytes that UTF-8 allows
 * only within a character. Accented letters are not, so they stay valid. */
static struct lookalike find_stray_byte(struct bytes word)
{
    for (size_t i = 0; i < word.size; i++) {
        unsigned char c = (unsigned char)word.data[i];
        bool is_stray_start = i == 0 && (c & 0xc0) == 0x80;
        bool is_stray_space = i > 0 && c == 0xa0 && (unsigned char)word.data[i - 1] <= SCHAR_MAX;

        if (is_stray_start || is_stray_space)
            return (struct lookalike){word.data + i, "invalid UTF-8; save the file as UTF-8"};
    }
    return (struct lookalike){0};
}

struct lookalike typed_text_find_lookalike(struct bytes word)
{
    if (bytes_are_ascii(word))
        return (struct lookalike){0};

    struct lookalike found = find_opening_quote(word);

    if (found.at == NULL)
        found = find_any(word, spaces, ARRAY_LEN(spaces));
    if (found.at == NULL)
        found = find_stray_byte(word);
    return found;
}

struct lookalike typed_text_find_unusual(struct bytes word)
{
    return find_any(word, unusual_characters, ARRAY_LEN(unusual_characters));
}
