/* SPDX-License-Identifier: MIT */
#include "mockd/base/map.h"

#include <assert.h>
#include <endian.h>
#include <stdlib.h>

#define HASH_MULTIPLIER UINT64_C(0x9e3779b97f4a7c15) /* 2^64 divided by the golden ratio */

enum { ID_KEY_SIZE = 40 }; /* most keys are job IDs */

enum { SIZE_MIN = 8, SPARSE_RATIO = 10 };

void map_init(struct map *map, struct bytes (*key_of)(const void *entry), size_t link_offset)
{
    *map = (struct map){.key_of = key_of, .link_offset = link_offset};
}

void map_fini(struct map *map)
{
    free(map->buckets);
    map->buckets = NULL;
    map->count = 0;
    map->size = 0;
}

/* A multiplication carries each bit only upward, so the shift brings the high bits back down. */
static uint64_t mix(uint64_t hash, uint64_t word)
{
    hash = (hash ^ word) * HASH_MULTIPLIER;
    return hash ^ (hash >> 32);
}

static uint64_t read_word(const char *bytes)
{
    uint64_t word;

    memcpy(&word, bytes, sizeof(word));
    return le64toh(word);
}

static inline uint64_t hash_key(uint64_t seed, struct bytes key)
{
    uint64_t hash = seed ^ key.size;
    size_t at = 0;

    /* With a constant size, the loop takes half as many instructions. */
    if (key.size == ID_KEY_SIZE) {
#pragma GCC unroll 5
        for (; at < ID_KEY_SIZE; at += sizeof(uint64_t))
            hash = mix(hash, read_word(key.data + at));
        return mix(hash, 0);
    }

    for (; key.size - at >= sizeof(uint64_t); at += sizeof(uint64_t))
        hash = mix(hash, read_word(key.data + at));
    for (; at < key.size; at++)
        hash = mix(hash, (unsigned char)key.data[at]);
    return mix(hash, 0);
}

static inline struct map_link **find_bucket(const struct map *map, struct bytes key)
{
    return &map->buckets[hash_key(map->seed, key) & (map->size - 1)];
}

static struct map_link *entry_to_link(const struct map *map, void *entry)
{
    return (struct map_link *)(void *)((char *)entry + map->link_offset);
}

static void *link_to_entry(const struct map *map, struct map_link *link)
{
    return (char *)link - map->link_offset;
}

static inline void *find_entry(const struct map *map, struct bytes key)
{
    for (struct map_link *link = *find_bucket(map, key); link != NULL; link = link->next)
        if (bytes_equal(map->key_of(link_to_entry(map, link)), key))
            return link_to_entry(map, link);
    return NULL;
}

[[gnu::flatten]] void *map_get(const struct map *map, struct bytes key)
{
    if (map->count == 0)
        return NULL;

    /* With a constant size, the keys are compared without a call to memcmp. */
    if (key.size == ID_KEY_SIZE)
        return find_entry(map, (struct bytes){key.data, ID_KEY_SIZE});
    return find_entry(map, key);
}

/* Changes the number of buckets and rehashes every entry. Recordings depend on the resulting order. */
static void resize_map(struct map *map, size_t size)
{
    struct map_link **old_buckets = map->buckets;
    size_t old_size = map->size;

    map->size = size;
    map->buckets = xcalloc(map->size, sizeof(struct map_link *));

    for (size_t i = old_size; i > 0; i--) {
        struct map_link *link = old_buckets[i - 1];

        while (link != NULL) {
            struct map_link *next = link->next;
            struct map_link **head = find_bucket(map, map->key_of(link_to_entry(map, link)));

            link->next = *head;
            *head = link;
            link = next;
        }
    }
    free(old_buckets);
}

void map_add(struct map *map, void *entry)
{
    assert(map_get(map, map->key_of(entry)) == NULL);
    if (map->count == map->size)
        resize_map(map, map->size == 0 ? SIZE_MIN : map->size * 2);

    /* Jobs mostly leave oldest first, so appending keeps their lookups away from other, uncached entries. */
    struct map_link **end = find_bucket(map, map->key_of(entry));

    while (*end != NULL)
        end = &(*end)->next;
    *end = entry_to_link(map, entry);
    (*end)->next = NULL;
    map->count++;
}

void map_remove(struct map *map, void *entry)
{
    struct map_link **at = find_bucket(map, map->key_of(entry));

    assert(map->count > 0);
    while (*at != entry_to_link(map, entry)) {
        assert(*at != NULL);
        at = &(*at)->next;
    }
    *at = (*at)->next;
    map->count--;
}

bool map_shrink_if_sparse(struct map *map)
{
    size_t size = SIZE_MIN;

    if (map->size <= SIZE_MIN || map->count * SPARSE_RATIO >= map->size)
        return false;

    while (size < map->count)
        size *= 2;
    resize_map(map, size);
    return true;
}

static void visit_newest_first(const struct map *map, struct map_link *link, map_visit_fn *visit, void *ctx)
{
    if (link == NULL)
        return;
    visit_newest_first(map, link->next, visit, ctx);
    visit(ctx, link_to_entry(map, link));
}

uint64_t map_scan(const struct map *map, uint64_t cursor, map_visit_fn *visit, void *ctx)
{
    if (map->count == 0)
        return 0;

    cursor &= map->size - 1;
    visit_newest_first(map, map->buckets[cursor], visit, ctx);

    /* Count with the bits reversed. The buckets that one splits into are then visited consecutively, so a
     * cursor stays valid when the map is resized. */
    for (uint64_t bit = map->size / 2; bit > 0; bit /= 2) {
        cursor ^= bit;
        if ((cursor & bit) != 0)
            break;
    }
    return cursor;
}
