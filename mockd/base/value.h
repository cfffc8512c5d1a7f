/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_VALUE_H
#define MOCKD_BASE_VALUE_H

/* The reply of a node, or the result of a client's call. The strings and items of a value are in the arena
 * that it was made with. */

#include "mockd/base/words.h"

#include <sys/types.h>

enum value_kind {
    VALUE_NIL,       /* $-1 */
    VALUE_NIL_ARRAY, /* *-1 */
    VALUE_STATUS,
    VALUE_ERROR,
    VALUE_INTEGER,
    VALUE_BULK,
    VALUE_ARRAY,
    VALUE_FAILURE, /* an error of the client library: text is its name, such as "timeout" */
};

struct value {
    enum value_kind kind;
    struct bytes text;   /* the text of a status, error, bulk string or failure */
    int64_t integer;     /* the value of an integer */
    struct value *items; /* the items of an array */
    size_t count;        /* how many items there are */
};

struct value value_integer(int64_t integer);

/* Copies the text of a status, error, bulk string or failure. */
struct value value_string(struct arena *arena, enum value_kind kind, struct bytes text);

/* An array of `count` nils, for the caller to set. */
struct value value_array(struct arena *arena, size_t count);

/* Reads the reply at the beginning of the bytes. Returns its size, 0 if it is not complete yet, or -1 if the
 * bytes are not a reply. */
ssize_t value_parse(struct bytes bytes, struct arena *arena, struct value *value);

/* Returns the value behind this key in an array of keys and values; or a nil if there is none. */
const struct value *value_field(const struct value *map, const char *key);

/* Appends the value as a scenario has it. */
void value_print(const struct value *value, struct buffer *out);

/* Appends the reply at the beginning of the bytes as an expected one, which it matches. Where a scenario
 * cannot have the text of a status or an error, any status is expected, or any error with the same code. Any
 * value is expected after a key in the list `changing`, which ends with a NULL; without a list it is NULL.
 * Appends all bytes as a string if they do not begin with a whole reply. */
void reply_print(struct bytes bytes, const char *const *changing, struct buffer *out);

/* Starts the transcript comment that precedes a faulted request; the fault's step follows. */
#define HIT_BY "# Hit by "

#endif
