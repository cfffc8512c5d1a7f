/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_VARS_H
#define MOCKD_BASE_VARS_H

#include "mockd/base/bytes.h"

/* A table of scenario variables. Each variable holds a string and cannot be reassigned. The parser also uses
 * such a table to track which variables are in scope. A zero-initialized table is empty. */
struct vars {
    struct var {
        struct buffer name;
        struct buffer value;
    } * entries; /* bindings, oldest first */
    size_t count;
    size_t capacity;
};

void vars_fini(struct vars *vars);

/* Returns true if `name` is bound, and stores its value in *value unless `value` is NULL. The value remains
 * valid until the next call to vars_bind or vars_rollback. */
bool vars_get(const struct vars *vars, struct bytes name, struct bytes *value);

/* Binds `name` to `value`, copying both. The name must not already be bound. */
void vars_bind(struct vars *vars, struct bytes name, struct bytes value);

/* vars_checkpoint returns a checkpoint, and vars_rollback removes all bindings added since that checkpoint.
 */
size_t vars_checkpoint(const struct vars *vars);
void vars_rollback(struct vars *vars, size_t mark);

#endif
