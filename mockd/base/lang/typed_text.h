/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_LANG_TYPED_TEXT_H
#define MOCKD_BASE_LANG_TYPED_TEXT_H

/* Text as editors save it and word processors change it. No encoding is converted. */

#include "mockd/base/bytes.h"

#define UTF8_BYTE_ORDER_MARK "\xef\xbb\xbf"
#define UTF16_ERROR          "the file is encoded in UTF-16; save it as UTF-8"
#define LONE_CR_ERROR        "a line ends with CR alone; save the file with LF or CRLF"

/* Returns true if `file` starts with one of the byte order marks of UTF-16. */
bool typed_text_is_utf16(struct bytes file);

/* Reads the lines of a file, which may start with a UTF-8 byte order mark. A line ends with LF or CRLF. */
struct line_reader {
    struct bytes rest; /* the unread part of the file */
    int number;        /* number of the current line, starting at 1 */
    struct bytes raw;  /* the current line, up to its LF */
    struct bytes text; /* the current line without surrounding whitespace */
};

struct line_reader line_reader_start(struct bytes file);

/* Advances to the next line. Returns false at the end of the file. */
bool line_reader_next(struct line_reader *reader);

/* Returns true if the current line appears to be several lines separated by a lone CR. */
bool line_reader_has_lone_cr(const struct line_reader *reader);

/* A character that looks like a quote or a space, but does not act as one. */
struct lookalike {
    const char *at;  /* NULL if none was found */
    char error[100]; /* names the character and the correction */
};

/* Finds a typographic quote at the start of an unquoted word, or a non-breaking space anywhere in it. */
struct lookalike typed_text_find_lookalike(struct bytes word);

/* Finds any invisible character, or punctuation that word processors insert. These are valid in data, so
 * check for them only where a mistake would go unnoticed. */
struct lookalike typed_text_find_unusual(struct bytes word);

#endif
