/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_TABLE_H
#define MOCKD_BASE_TABLE_H

#include "mockd/base/arena.h"
#include "mockd/base/map.h"

/* A hash table that owns its keys and values, and only grows. Values never move. A zero-initialized table is
 * empty. */
struct table {
    void **values; /* oldest first; the caller may sort them */
    size_t count;
    struct map entries;
    struct arena arena;
};

/* Frees all keys and values, and leaves the table ready for reuse. */
void table_fini(struct table *table);

/* Returns the value for `key`, or NULL if there is none. */
void *table_find(const struct table *table, struct bytes key);

/* Returns the value for `key`. If there is none, adds a zero-filled one of `size` bytes. */
void *table_find_or_add(struct table *table, struct bytes key, size_t size);

/* For a table that serves as a set: adds `key`, and returns false if it was already there. */
bool table_add_key(struct table *table, struct bytes key);

/* Returns the NUL-terminated key of one of a table's values. */
struct bytes table_get_key(const void *value);

#endif
