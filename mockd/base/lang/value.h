/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_LANG_VALUE_H
#define MOCKD_BASE_LANG_VALUE_H

/* A parsed reply from a node, or the result of a client library call. A value's strings and array elements
 * are owned by the arena that was used to create it. */

#include "mockd/base/lang/words.h"

#include <sys/types.h>

enum value_kind {
    VALUE_NIL,       /* null bulk string ($-1) */
    VALUE_NIL_ARRAY, /* null array (*-1) */
    VALUE_STATUS,
    VALUE_ERROR,
    VALUE_INTEGER,
    VALUE_BULK,
    VALUE_ARRAY,
    VALUE_FAILURE, /* client library error; `text` holds its name, such as "timeout" */
};

struct value {
    enum value_kind kind;
    struct bytes text;   /* contents of a status, error, bulk string or failure */
    int64_t integer;     /* valid only for VALUE_INTEGER */
    struct value *items; /* array elements */
    size_t count;        /* number of array elements */
};

struct value value_make_integer(int64_t integer);

/* Creates a status, error, bulk string or failure value. `text` is copied into the arena. */
struct value value_make_string(struct arena *arena, enum value_kind kind, struct bytes text);

/* Creates an array of `count` elements, each initialized to nil. */
struct value value_make_array(struct arena *arena, size_t count);

/* Parses the first reply in `bytes`. Returns its length, 0 if it is incomplete, or -1 if it is invalid. */
ssize_t value_parse(struct bytes bytes, struct arena *arena, struct value *value);

/* Looks up `key` in an array of alternating keys and values. Returns a nil value if the key is not found. */
const struct value *value_get_field(const struct value *map, const char *key);

void value_print(const struct value *value, struct buffer *out);

/* Appends a pattern that matches the first reply in `bytes`, or all of `bytes` as a quoted string if there is
 * no complete reply. A status that scenario syntax cannot express becomes a wildcard, and such an error is
 * reduced to its code. The values of the keys in `wildcard_keys` (a NULL-terminated list, or NULL) also
 * become wildcards. */
void reply_print(struct bytes bytes, const char *const *wildcard_keys, struct buffer *out);

/* Prefix of the transcript comment that names the fault injected into the next request. */
#define HIT_BY "# Hit by "

#endif
