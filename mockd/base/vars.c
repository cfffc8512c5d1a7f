/* SPDX-License-Identifier: MIT */
#include "mockd/base/vars.h"

#include <assert.h>
#include <stdlib.h>

void vars_fini(struct vars *vars)
{
    vars_rollback(vars, 0);
    free(vars->entries);
    *vars = (struct vars){0};
}

/* A linear search is fast enough because a scenario typically has only about a dozen variables. */
bool vars_get(const struct vars *vars, struct bytes name, struct bytes *value)
{
    for (size_t i = vars->count; i > 0; i--) {
        if (!bytes_equal(buffer_bytes(&vars->entries[i - 1].name), name))
            continue;
        if (value != NULL)
            *value = buffer_bytes(&vars->entries[i - 1].value);
        return true;
    }
    return false;
}

void vars_bind(struct vars *vars, struct bytes name, struct bytes value)
{
    struct var *entry;

    assert(!vars_get(vars, name, NULL));
    if (vars->count == vars->capacity) {
        vars->capacity = vars->capacity == 0 ? 16 : vars->capacity * 2;
        vars->entries = xrealloc(vars->entries, vars->capacity * sizeof(*vars->entries));
    }
    entry = &vars->entries[vars->count++];
    *entry = (struct var){0};
    buffer_add_bytes(&entry->name, name);
    buffer_add_bytes(&entry->value, value);
}

size_t vars_checkpoint(const struct vars *vars)
{
    return vars->count;
}

void vars_rollback(struct vars *vars, size_t mark)
{
    assert(mark <= vars->count);
    while (vars->count > mark) {
        struct var *entry = &vars->entries[--vars->count];

        buffer_fini(&entry->name);
        buffer_fini(&entry->value);
    }
}
