/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_MAP_H
#define MOCKD_BASE_MAP_H

#include "mockd/base/bytes.h"

/* An intrusive hash table. Each entry holds its own key and a struct map_link, and is owned by the caller. */
struct map {
    struct bytes (*key_of)(const void *entry);
    size_t link_offset; /* offset of the struct map_link within an entry */
    struct map_link **buckets;
    size_t count;  /* number of entries */
    size_t size;   /* number of buckets: 0 or a power of two */
    uint64_t seed; /* selects the order of map_scan; may be set while the map is empty */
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

/* Shrinks the map if it has fewer entries than a tenth of its buckets. Returns true if it did. */
bool map_shrink_if_sparse(struct map *map);

/* Called for an entry. Must not add or remove any. */
typedef void map_visit_fn(void *ctx, void *entry);

/* Visits the entries of one bucket, and returns the next cursor. A scan starts and ends with the cursor 0. It
 * visits every entry that is present throughout, but may repeat some if the map shrinks. The order is the
 * same on every platform, provided that the keys are. */
uint64_t map_scan(const struct map *map, uint64_t cursor, map_visit_fn *visit, void *ctx);

#endif
