/* SPDX-License-Identifier: MIT */
#include "mockd/base/multimap.h"

#include <assert.h>
#include <stdlib.h>

struct multimap_group {
    struct map_link by_key;
    struct list_node entries;
    size_t count;
    size_t key_size;
    char key[];
};

static struct bytes get_key(const void *entry)
{
    const struct multimap_group *group = entry;

    return (struct bytes){group->key, group->key_size};
}

static struct multimap_group *add_group(struct multimap *map, struct bytes key)
{
    struct multimap_group *group = xmalloc(sizeof(*group) + key.size);

    list_init(&group->entries);
    group->count = 0;
    group->key_size = key.size;
    if (key.size > 0)
        memcpy(group->key, key.data, key.size);

    if (map->groups.count == 0)
        map_init(&map->groups, get_key, offsetof(struct multimap_group, by_key));
    map_add(&map->groups, group);
    return group;
}

void multimap_add(struct multimap *map, struct bytes key, struct multimap_link *link)
{
    assert(link->group == NULL);
    link->group = map_get(&map->groups, key);
    if (link->group == NULL)
        link->group = add_group(map, key);
    list_append(&link->group->entries, &link->in_group);
    link->group->count++;
}

void multimap_remove(struct multimap *map, struct multimap_link *link)
{
    struct multimap_group *group = link->group;

    if (group == NULL)
        return;
    link->group = NULL;
    list_remove(&link->in_group);
    group->count--;
    if (group->count > 0)
        return;

    map_remove(&map->groups, group);
    free(group);
    if (map->groups.count == 0)
        map_fini(&map->groups);
}

struct list_node *multimap_find(const struct multimap *map, struct bytes key)
{
    struct multimap_group *group = map_get(&map->groups, key);

    return group != NULL ? &group->entries : NULL;
}

size_t multimap_count(const struct multimap *map, struct bytes key)
{
    const struct multimap_group *group = map_get(&map->groups, key);

    return group != NULL ? group->count : 0;
}
