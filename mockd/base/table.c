/* SPDX-License-Identifier: MIT */
#include "mockd/base/table.h"

struct entry {
    struct map_link by_key;
    struct bytes key;
    alignas(max_align_t) char value[];
};

static struct bytes get_entry_key(const void *entry)
{
    return ((const struct entry *)entry)->key;
}

void table_fini(struct table *table)
{
    map_fini(&table->entries);
    arena_fini(&table->arena);
    *table = (struct table){0};
}

void *table_find(const struct table *table, struct bytes key)
{
    struct entry *entry = map_get(&table->entries, key);

    return entry != NULL ? entry->value : NULL;
}

void *table_find_or_add(struct table *table, struct bytes key, size_t size)
{
    struct entry *entry = map_get(&table->entries, key);

    if (entry != NULL)
        return entry->value;
    if (table->count == 0)
        map_init(&table->entries, get_entry_key, offsetof(struct entry, by_key));

    entry = arena_new(&table->arena, 1, sizeof(*entry) + size);
    entry->key = arena_copy(&table->arena, key);
    map_add(&table->entries, entry);

    table->values = arena_grow(&table->arena, table->values, table->count, sizeof(*table->values));
    table->values[table->count++] = entry->value;
    return entry->value;
}

bool table_add_key(struct table *table, struct bytes key)
{
    size_t count = table->count;

    table_find_or_add(table, key, 0);
    return table->count > count;
}

struct bytes table_get_key(const void *value)
{
    return get_entry_key((const char *)value - offsetof(struct entry, value));
}
