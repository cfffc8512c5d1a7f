/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/variable_uses.h"

struct variable {
    const char *first_use; /* position of the first $, or NULL */
    size_t use_count;
    struct group *group; /* NULL until the variable has been bound */
    struct variable *next_in_group;
};

/* The variables whose names contain the same sequence of digits. */
struct group {
    struct variable *first;
};

static struct variable *find_or_add_variable(struct variable_uses *uses, struct bytes name)
{
    return table_find_or_add(&uses->by_name, name, sizeof(struct variable));
}

void variable_uses_add(struct variable_uses *uses, struct bytes text)
{
    struct bytes rest = text;
    struct bytes skipped;

    while (bytes_split(&rest, '$', &skipped)) {
        const char *name_at = bytes_has_prefix(rest, "{") ? rest.data + 1 : rest.data;
        struct variable *variable =
            find_or_add_variable(uses, scan_variable_name(name_at, rest.data + rest.size));

        if (variable->use_count == 0)
            variable->first_use = rest.data - 1;
        variable->use_count++;
    }
}

void variable_uses_fini(struct variable_uses *uses)
{
    table_fini(&uses->by_name);
    table_fini(&uses->by_digits);
}

bool variable_uses_contain(const struct variable_uses *uses, struct bytes name)
{
    const struct variable *variable = table_find(&uses->by_name, name);

    return variable != NULL && variable->use_count > 0;
}

static void add_to_group(struct variable_uses *uses, struct variable *variable)
{
    struct bytes name = table_get_key(variable);
    [[gnu::cleanup(buffer_fini)]] struct buffer digits = {0};

    for (size_t i = 0; i < name.size; i++) {
        if (is_digit(name.data[i]))
            buffer_add_char(&digits, name.data[i]);
    }

    struct group *group = table_find_or_add(&uses->by_digits, buffer_bytes(&digits), sizeof(*group));

    variable->group = group;
    variable->next_in_group = group->first;
    group->first = variable;
}

/* Returns the oldest of the first `known` variables in `names` that differs from `variable` by a typo, or
 * NULL. A typo never changes a digit, so the search can skip the thousands of other jobs in a recording. */
static const struct var *find_resembling_variable(const struct variable *variable, const struct vars *names,
                                                  size_t known)
{
    const struct var *oldest = NULL;

    for (const struct variable *other = variable->group->first; other != NULL; other = other->next_in_group) {
        if (!bytes_differ_by_typo(table_get_key(variable), table_get_key(other)))
            continue;

        const struct var *bound = vars_find(names, table_get_key(other));

        if (bound == NULL || bound->index >= known)
            continue;
        if (oldest == NULL || bound->index < oldest->index)
            oldest = bound;
    }
    return oldest;
}

bool variable_uses_check_spelling(struct variable_uses *uses, struct cursor *cursor, size_t known)
{
    const struct vars *names = cursor->names;

    for (size_t i = uses->grouped_count; i < names->count; i++) {
        struct variable *variable = find_or_add_variable(uses, names->entries[i]->name);

        if (variable->group == NULL)
            add_to_group(uses, variable);
    }
    uses->grouped_count = names->count; /* decreases at the end of a `repeat` */

    for (size_t i = known; i < names->count; i++) {
        const struct variable *variable = table_find(&uses->by_name, names->entries[i]->name);

        if (variable->use_count != 1)
            continue;

        const struct var *existing = find_resembling_variable(variable, names, known);

        if (existing != NULL) {
            return cursor_fail(cursor, variable->first_use,
                               "$%s is used only once; did you mean $%s? Use _ to match any value",
                               table_get_key(variable).data, existing->name.data);
        }
    }
    return true;
}
