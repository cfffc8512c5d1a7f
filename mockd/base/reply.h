/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_REPLY_H
#define MOCKD_BASE_REPLY_H

#include "mockd/base/bytes.h"

#include <sys/types.h>

/* RESP reply encoding. These functions append a reply to a client's output buffer. */

void reply_status(struct buffer *out, const char *text);
void reply_status_bytes(struct buffer *out, struct bytes text);

/* Appends an error reply, such as "ERR syntax error". Any CR or LF in the text is replaced with a space. */
[[gnu::format(printf, 2, 3)]]
void reply_error(struct buffer *out, const char *format, ...);

/* Like reply_error, but accepts client-supplied text that may contain NULs. */
void reply_error_bytes(struct buffer *out, struct bytes line);

void reply_integer(struct buffer *out, int64_t value);
void reply_bulk(struct buffer *out, struct bytes bytes);
void reply_text(struct buffer *out, const char *text);       /* encoded as a bulk string */
void reply_bulk_integer(struct buffer *out, int64_t number); /* encoded as a bulk string */
void reply_nil(struct buffer *out);
void reply_nil_array(struct buffer *out);

/* Appends an array header. The caller must then append `count` elements. */
void reply_array(struct buffer *out, size_t count);

/* These functions insert an array header at offset `at`, before elements that were already appended.
 * reply_wrap_in_array counts the elements itself. */
void reply_insert_array_header(struct buffer *out, size_t at, size_t count);
void reply_wrap_in_array(struct buffer *out, size_t at);

/* These functions append an array of bulk strings, one per list element or line of text. */
void reply_bulk_array(struct buffer *out, const struct bytes *list, size_t count);
void reply_lines(struct buffer *out, struct bytes text);

/* These functions append a name and a value as two consecutive array elements. */
void reply_add_bytes_field(struct buffer *out, const char *name, struct bytes value);
void reply_add_text_field(struct buffer *out, const char *name, const char *value);
void reply_add_integer_field(struct buffer *out, const char *name, int64_t value);

/* Error replies shared by multiple commands (§1.4). */
#define ERROR_SYNTAX         "ERR syntax error"
#define ERROR_NOT_AN_INTEGER "ERR value is not an integer or out of range"
#define ERROR_BAD_ID         "BADID Invalid Job ID format."
#define ERROR_LEAVING        "LEAVING This node is leaving the cluster, please connect to a different one"

/* ---- Reply parsing ---- */

/* A single RESP token. An array consists of a header token followed by the tokens of its elements. */
struct token {
    char type;         /* RESP type byte: '+', '-', ':', '$' or '*' */
    int64_t number;    /* integer value for ':'; length for '$' and '*' (-1 if null) */
    struct bytes text; /* payload for '$'; the rest of the line for other types */
};

/* Consumes one token from *bytes. Returns 1 on success, 0 if it is incomplete, or -1 if it is invalid. */
int token_parse(struct bytes *bytes, struct token *token);

/* Returns the length in bytes of the first reply, 0 if it is incomplete, or -1 if it is invalid. */
ssize_t reply_size(struct bytes bytes);

#endif
