/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/typed_text.h"

#include "mockd/base/utf8.h"

#include <stdio.h>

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

/* Characters that an error describes as "NAME (U+XXXX); CORRECTION". */
struct character_set {
    const char *characters; /* in UTF-8, separated by spaces */
    const char *name;
    const char *correction;
};

#define APOSTROPHE       "’"
#define QUOTE_CORRECTION "use a straight quote, \" or '"

static const struct character_set opening_quotes = {"“ ” „ ‘ ’ ‚ « » ‹ ›", "typographic quote",
                                                    QUOTE_CORRECTION};

/* Editors put these between words. Other invisible characters may be data. */
static const struct character_set separators[] = {
    {"\u00a0 \u2007 \u202f", "non-breaking space", "use an ordinary space, or put the word in quotes"},
    {"\u200b", "invisible zero-width space", "delete it"},
    {UTF8_BYTE_ORDER_MARK, "invisible byte order mark", "delete it"},
};

static const struct character_set punctuation[] = {
    {"…", "ellipsis", "write three dots, or put the word in quotes"},
    {"\u2011", "non-breaking hyphen", "write -, or put the word in quotes"},
    {"＂ ”", "typographic quote", QUOTE_CORRECTION},
};

static struct lookalike describe(struct bytes character, const char *name, const char *correction)
{
    struct lookalike found = {.at = character.data};
    [[gnu::cleanup(buffer_fini)]] struct buffer code = {0};

    utf8_print_code_points(character, &code);
    snprintf(found.error, sizeof(found.error), "%s (%s); %s", name, code.data, correction);
    return found;
}

static struct lookalike find_any(struct bytes word, const struct character_set *sets, size_t count)
{
    for (const struct character_set *set = sets; set < sets + count; set++) {
        for (struct bytes rest = bytes_of(set->characters); rest.size > 0;) {
            struct bytes character = bytes_next_token(&rest, ' ');

            character.data = memmem(word.data, word.size, character.data, character.size);
            if (character.data != NULL)
                return describe(character, set->name, set->correction);
        }
    }
    return (struct lookalike){0};
}

static struct lookalike find_opening_quote(struct bytes word)
{
    struct bytes first = utf8_first(word);
    struct bytes rest = bytes_skip_prefix(word, first.size);

    /* U+2019 is also the apostrophe, which can start a word, as in '90s. */
    if (bytes_equal_text(first, APOSTROPHE) && memmem(rest.data, rest.size, first.data, first.size) == NULL)
        return (struct lookalike){0};
    return find_any(first, &opening_quotes, 1);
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
        found = find_any(word, separators, ARRAY_LEN(separators));
    if (found.at == NULL)
        found = find_stray_byte(word);
    return found;
}

struct lookalike typed_text_find_unusual(struct bytes word)
{
    struct bytes invisible = utf8_find_invisible(word);

    if (invisible.size > 0)
        return describe(invisible, "invisible character or unusual space",
                        "delete it, or put the word in quotes");
    return find_any(word, punctuation, ARRAY_LEN(punctuation));
}
