/* SPDX-License-Identifier: MIT */
#include "mockd/base/map.h"

#include <assert.h>
#include <stdlib.h>

#define FNV_OFFSET_BASIS UINT64_C(0xcbf29ce484222325)
#define FNV_PRIME        UINT64_C(0x100000001b3)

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

/* Returns the bucket for `key`. The hash is a variant of FNV-1a that processes eight bytes at a time, because
 * most keys are 40-byte job IDs. */
static struct map_link **find_bucket(const struct map *map, struct bytes key)
{
    uint64_t hash = FNV_OFFSET_BASIS ^ key.size;
    uint64_t word;

    for (; key.size >= sizeof(word); key.data += sizeof(word), key.size -= sizeof(word)) {
        memcpy(&word, key.data, sizeof(word));
        hash = (hash ^ word) * FNV_PRIME;
        hash ^= hash >> 32;
    }
    for (; key.size > 0; key.data++, key.size--)
        hash = (hash ^ (unsigned char)*key.data) * FNV_PRIME;

    /* Only the low bits select the bucket, so mix the high bits into them. */
    hash = (hash ^ (hash >> 29)) * UINT64_C(0xbf58476d1ce4e5b9);
    hash ^= hash >> 32;
    return &map->buckets[hash & (map->size - 1)];
}

static struct map_link *entry_to_link(const struct map *map, void *entry)
{
    return (struct map_link *)(void *)((char *)entry + map->link_offset);
}

static void *link_to_entry(const struct map *map, struct map_link *link)
{
    return (char *)link - map->link_offset;
}

void *map_get(const struct map *map, struct bytes key)
{
    if (map->count == 0)
        return NULL;
    for (struct map_link *link = *find_bucket(map, key); link != NULL; link = link->next)
        if (bytes_equal(map->key_of(link_to_entry(map, link)), key))
            return link_to_entry(map, link);
    return NULL;
}

static void insert_link(struct map *map, struct map_link *link)
{
    struct map_link **head = find_bucket(map, map->key_of(link_to_entry(map, link)));

    link->next = *head;
    *head = link;
}

/* Doubles the number of buckets and rehashes every entry. */
static void grow_map(struct map *map)
{
    struct map_link **old_buckets = map->buckets;
    size_t old_size = map->size;

    map->size = old_size == 0 ? 8 : old_size * 2;
    map->buckets = xcalloc(map->size, sizeof(struct map_link *));

    for (size_t i = 0; i < old_size; i++) {
        struct map_link *link = old_buckets[i];

        while (link != NULL) {
            struct map_link *next = link->next;

            insert_link(map, link);
            link = next;
        }
    }
    free(old_buckets);
}

void map_add(struct map *map, void *entry)
{
    assert(map_get(map, map->key_of(entry)) == NULL);
    if (map->count == map->size)
        grow_map(map);
    insert_link(map, entry_to_link(map, entry));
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
