/* SPDX-License-Identifier: MIT */
#include "mockd/cluster/queue_loads.h"

static struct bytes get_name(const void *entry)
{
    return ((const struct queue_load *)entry)->name;
}

void queue_loads_init(struct queue_loads *loads)
{
    *loads = (struct queue_loads){0};
    list_init(&loads->list);
    map_init(&loads->by_name, get_name, offsetof(struct queue_load, by_name));
}

void queue_loads_fini(struct queue_loads *loads)
{
    map_fini(&loads->by_name);
    arena_fini(&loads->arena);
}

struct queue_load *queue_loads_get(struct queue_loads *loads, struct bytes name)
{
    struct queue_load *load = map_get(&loads->by_name, name);

    if (load != NULL)
        return load;

    load = arena_new(&loads->arena, 1, sizeof(*load));
    load->name = arena_copy(&loads->arena, name);
    map_add(&loads->by_name, load);
    list_append(&loads->list, &load->in_list);
    return load;
}
