/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_VALUES_H
#define TESTS_SUPPORT_VALUES_H

#include "mockd/base/lang/value.h"

/* Splits `text` into an array value with one string per line. */
static inline struct value split_lines(struct arena *arena, const char *text)
{
    struct value list = {.kind = VALUE_ARRAY};

    for (struct bytes rest = bytes_of(text); rest.size > 0;) {
        list.items = arena_grow(arena, list.items, list.count, sizeof(*list.items));
        list.items[list.count++] = value_make_string(arena, VALUE_BULK, bytes_next_token(&rest, '\n'));
    }
    return list;
}

#endif
