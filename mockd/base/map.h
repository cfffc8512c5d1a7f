/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_MAP_H
#define MOCKD_BASE_MAP_H

#include "mockd/base/bytes.h"

/* An intrusive hash table. Each entry holds its own key and a struct map_link, and is owned by the caller.
 * Iteration is deliberately unsupported, because the order would differ between platforms. */
struct map {
    struct bytes (*key_of)(const void *entry);
    size_t link_offset; /* offset of the struct map_link within an entry */
    struct map_link **buckets;
    size_t count; /* number of entries */
    size_t size;  /* number of buckets: 0 or a power of two */
};

struct map_link {
    struct map_link *next;
};

void map_init(struct map *map, struct bytes (*key_of)(const void *entry), size_t link_offset);
void map_fini(struct map *map);

/* Returns the entry for `key`, or NULL if there is none. */
void *map_get(const struct map *map, struct bytes key);

/* Inserts an entry. Its key must not already be in the map. */
void map_add(struct map *map, void *entry);

/* Removes an entry, which must be in the map. */
void map_remove(struct map *map, void *entry);

#endif
