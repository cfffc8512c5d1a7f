/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_MULTIMAP_H
#define MOCKD_BASE_MULTIMAP_H

#include "mockd/base/list.h"
#include "mockd/base/map.h"

/* An intrusive hash table in which several entries can have the same key. A zero-initialized table is empty,
 * and an empty one owns no memory. */
struct multimap {
    struct map groups;
};

/* The part of an entry that the table uses. A zero-initialized link is in no table. */
struct multimap_link {
    struct multimap_group *group; /* the entries with the same key, or NULL */
    struct list_node in_group;
};

/* Inserts an entry, which must not be in a table. The key is copied. */
void multimap_add(struct multimap *map, struct bytes key, struct multimap_link *link);

/* Removes an entry. Does nothing if it is in no table. */
void multimap_remove(struct multimap *map, struct multimap_link *link);

/* Returns the list of the entries that have `key`, oldest first, or NULL if there are none. */
struct list_node *multimap_find(const struct multimap *map, struct bytes key);

/* Returns the number of entries that have `key`. */
size_t multimap_count(const struct multimap *map, struct bytes key);

#endif
