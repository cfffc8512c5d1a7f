/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/vars.h"

#include <assert.h>
#include <stdlib.h>

static struct bytes get_name(const void *entry)
{
    const struct var *var = entry;

    return var->name;
}

static struct bytes get_value(const void *entry)
{
    const struct var *var = entry;

    return var->value;
}

void vars_fini(struct vars *vars)
{
    for (size_t i = 0; i < vars->count; i++)
        free(vars->entries[i]);
    free(vars->entries);
    map_fini(&vars->by_name);
    map_fini(&vars->by_value);
    *vars = (struct vars){0};
}

const struct var *vars_find(const struct vars *vars, struct bytes name)
{
    return map_get(&vars->by_name, name);
}

const struct var *vars_find_by_value(const struct vars *vars, struct bytes value)
{
    return map_get(&vars->by_value, value);
}

bool vars_get(const struct vars *vars, struct bytes name, struct bytes *value)
{
    const struct var *var = vars_find(vars, name);

    if (var != NULL && value != NULL)
        *value = var->value;
    return var != NULL;
}

/* Copies `text` to `storage`, which must be zeroed and have room for a terminator. */
static struct bytes store_text(char *storage, struct bytes text)
{
    if (text.size > 0)
        memcpy(storage, text.data, text.size);
    return (struct bytes){storage, text.size};
}

void vars_bind(struct vars *vars, struct bytes name, struct bytes value)
{
    struct var *var = xcalloc(1, sizeof(*var) + name.size + 1 + value.size + 1);

    if (vars->entries == NULL) {
        map_init(&vars->by_name, get_name, offsetof(struct var, by_name));
        map_init(&vars->by_value, get_value, offsetof(struct var, by_value));
    }
    vars->entries = array_grow(vars->entries, vars->count, sizeof(struct var *));

    var->name = store_text(var->storage, name);
    var->value = store_text(var->storage + name.size + 1, value);
    var->index = vars->count;
    vars->entries[vars->count++] = var;

    map_add(&vars->by_name, var);
    if (vars_find_by_value(vars, value) == NULL)
        map_add(&vars->by_value, var);
}

size_t vars_checkpoint(const struct vars *vars)
{
    return vars->count;
}

void vars_rollback(struct vars *vars, size_t mark)
{
    assert(mark <= vars->count);
    while (vars->count > mark) {
        struct var *var = vars->entries[--vars->count];

        map_remove(&vars->by_name, var);
        if (vars_find_by_value(vars, var->value) == var)
            map_remove(&vars->by_value, var);
        free(var);
    }
}
