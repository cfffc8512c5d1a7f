/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_LANG_VARS_H
#define MOCKD_BASE_LANG_VARS_H

#include "mockd/base/map.h"

struct var {
    struct bytes name;  /* NUL-terminated */
    struct bytes value; /* NUL-terminated */
    size_t index;       /* position in `entries` */
    struct map_link by_name;
    struct map_link by_value;
    char storage[]; /* holds the name and the value */
};

/* A table of scenario variables. Each variable holds a string and cannot be reassigned. The parser also uses
 * such a table to track which variables are in scope. A zero-initialized table is empty. */
struct vars {
    struct var **entries; /* bindings, oldest first */
    size_t count;
    struct map by_name;
    struct map by_value; /* the oldest binding of each value */
};

void vars_fini(struct vars *vars);

/* Returns the binding of `name`, or NULL. */
const struct var *vars_find(const struct vars *vars, struct bytes name);

/* Returns the oldest binding that has `value`, or NULL. */
const struct var *vars_find_by_value(const struct vars *vars, struct bytes value);

/* Returns true if `name` is bound, and stores its value in *value unless `value` is NULL. The value remains
 * valid until its binding is removed. */
bool vars_get(const struct vars *vars, struct bytes name, struct bytes *value);

/* Binds `name` to `value`, copying both. The name must not already be bound. */
void vars_bind(struct vars *vars, struct bytes name, struct bytes value);

/* vars_checkpoint returns a checkpoint, and vars_rollback removes all bindings added since that checkpoint.
 */
size_t vars_checkpoint(const struct vars *vars);
void vars_rollback(struct vars *vars, size_t mark);

#endif
