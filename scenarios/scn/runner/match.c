/* SPDX-License-Identifier: MIT */
/* Compares values with patterns, and explains where they differ. */
#include "scenarios/scn/runner/match.h"

#include "client/disq.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* How many combinations are tried to match the items of one {…}, before it counts as no match. */
#define TRIES_MAX 100000

enum { SHOWN_MAX = 60 }; /* bytes of a long text */

struct matching {
    struct vars *vars;
    int tries;
};

static bool match_value(struct matching *m, const struct pattern *pattern, const struct value *value);

static bool match_bulk(const struct word *string, const struct vars *vars, struct bytes got)
{
    struct buffer text = {0};
    bool is_equal;

    word_expand(string, vars, &text);
    is_equal = bytes_equal(buffer_bytes(&text), got);
    buffer_fini(&text);
    return is_equal;
}

const char *job_find_name(const struct vars *vars, struct bytes id)
{
    for (size_t i = 0; i < vars->count && id.size == DISQ_ID_SIZE && bytes_has_prefix(id, "D-"); i++)
        if (bytes_equal(buffer_bytes(&vars->entries[i].value), id))
            return vars->entries[i].name.data;
    return NULL;
}

/* A name can be bound to a string, a status or an integer. A second name for a job is misspelt. */
static bool match_name(struct vars *vars, struct bytes name, const struct value *value)
{
    struct bytes text = value->text, bound;
    char digits[24];

    if (value->kind == VALUE_INTEGER) {
        snprintf(digits, sizeof(digits), "%" PRId64, value->integer);
        text = bytes_of(digits);
    } else if (value->kind != VALUE_BULK && value->kind != VALUE_STATUS) {
        return false;
    }
    if (vars_get(vars, name, &bound))
        return bytes_equal(bound, text);
    if (job_find_name(vars, text) != NULL)
        return false;
    vars_bind(vars, name, text);
    return true;
}

/* Finds an element of its own for each item from i on, by backtracking. */
static bool match_items(struct matching *m, const struct pattern *pattern, size_t i,
                        const struct value *value, bool *is_used)
{
    size_t mark = vars_mark(m->vars);

    if (i == pattern->count)
        return true;
    for (size_t j = 0; j < value->count && m->tries < TRIES_MAX; j++) {
        if (is_used[j])
            continue;
        if (match_value(m, &pattern->items[i], &value->items[j])) {
            is_used[j] = true;
            if (match_items(m, pattern, i + 1, value, is_used))
                return true;
            is_used[j] = false;
            m->tries++;
        }
        vars_rollback(m->vars, mark);
    }
    return false;
}

/* What the item i of an array or a map is compared with: the element in its place, or the value behind the
 * only key that matches. NULL if there is none. */
static const struct value *find_item(struct matching *m, const struct pattern *pattern, size_t i,
                                     const struct value *value)
{
    const struct value *found = NULL;

    if (pattern->kind != PATTERN_MAP)
        return i < value->count ? &value->items[i] : NULL;
    for (size_t j = 0; j + 1 < value->count; j += 2) {
        if (value->items[j].kind != VALUE_BULK || !match_value(m, &pattern->items[i], &value->items[j]))
            continue;
        if (found != NULL)
            return NULL;
        found = &value->items[j + 1];
    }
    return found;
}

/* Compares an array, a set or a map. */
static bool match_all(struct matching *m, const struct pattern *pattern, const struct value *value)
{
    size_t step = pattern->kind == PATTERN_MAP ? 2 : 1;
    bool is_match = value->count % step == 0 && (value->count == pattern->count || pattern->has_more);

    if (is_match && pattern->kind == PATTERN_SET) {
        bool *is_used = xcalloc(value->count, sizeof(*is_used));

        is_match = match_items(m, pattern, 0, value, is_used);
        free(is_used);
        return is_match;
    }
    for (size_t i = 0; i < pattern->count && is_match; i += step) {
        const struct value *item = find_item(m, pattern, i, value);

        is_match = item != NULL && match_value(m, &pattern->items[i + step - 1], item);
    }
    return is_match;
}

static bool match_value(struct matching *m, const struct pattern *pattern, const struct value *value)
{
    enum value_kind kind = value->kind;
    struct bytes line = value->text;
    char error[REGEX_ERROR_SIZE];

    switch (pattern->kind) {
    case PATTERN_ANY:
        return true;
    case PATTERN_NIL:
        return kind == VALUE_NIL;
    case PATTERN_NIL_ARRAY:
        return kind == VALUE_NIL_ARRAY;
    case PATTERN_INTEGER:
        return kind == VALUE_INTEGER && value->integer >= pattern->low && value->integer <= pattern->high;
    case PATTERN_BULK:
        return kind == VALUE_BULK && match_bulk(&pattern->string, m->vars, value->text);
    case PATTERN_REGEX:
        return (kind == VALUE_BULK || kind == VALUE_STATUS) &&
               regex_matches(&pattern->string, m->vars, value->text, error);
    case PATTERN_NAME:
        return match_name(m->vars, pattern->text, value);
    case PATTERN_STATUS:
        return kind == VALUE_STATUS && bytes_equal(pattern->text, value->text);
    case PATTERN_STATUS_NAME:
        return kind == VALUE_STATUS && match_name(m->vars, pattern->text, value);
    case PATTERN_ERROR:
        return kind == VALUE_ERROR && bytes_equal(pattern->text, value->text);
    case PATTERN_ERROR_CODE:
        return kind == VALUE_ERROR && bytes_equal(pattern->text, bytes_cut(&line, ' '));
    case PATTERN_FAILURE:
        return kind == VALUE_FAILURE && bytes_equal(pattern->text, value->text);
    case PATTERN_ARRAY:
    case PATTERN_SET:
    case PATTERN_MAP:
        return kind == VALUE_ARRAY && match_all(m, pattern, value);
    }
    return false;
}

bool pattern_matches(const struct pattern *pattern, const struct value *value, struct vars *vars)
{
    struct matching m = {.vars = vars};
    size_t mark = vars_mark(vars);
    bool is_match = match_value(&m, pattern, value);

    if (!is_match)
        vars_rollback(vars, mark);
    return is_match;
}

/* A pattern, the value at the same place, and the path to that place, such as [1][2]. */
struct place {
    const struct pattern *pattern;
    const struct value *value;
    struct buffer path;
};

/* Adds the beginning of a long text, without cutting a UTF-8 character. */
static void add_beginning(struct buffer *out, struct bytes text)
{
    size_t size = text.size;

    if (size > SHOWN_MAX)
        for (size = SHOWN_MAX; size > 0 && ((unsigned char)text.data[size] & 0xc0) == 0x80;)
            size--;
    buffer_add_bytes(out, (struct bytes){text.data, size});
    buffer_add_text(out, size < text.size ? "…" : "");
}

/* Explains the difference between two values that are not both arrays. Without a path, they are the whole
 * reply and what was expected of it, which the report has anyway. */
static void explain_value(const struct place *place, const struct vars *vars, struct buffer *out)
{
    const char *name = job_find_name(vars, place->value->text);
    struct buffer got = {0};

    if (place->path.size == 0)
        return;
    value_print(place->value, &got);
    buffer_printf(out, "at %s: expected ", place->path.data);
    add_beginning(out, place->pattern->source);
    buffer_add_text(out, ", got ");
    add_beginning(out, buffer_bytes(&got));
    if (name != NULL)
        buffer_printf(out, ", which is $%s", name);
    buffer_fini(&got);
}

/* Goes to the first element of an array, or value of a map, that does not match. False if there is none. */
static bool enter(struct place *place, struct vars *vars)
{
    const struct pattern *pattern = place->pattern;
    const struct value *value = place->value;
    bool is_map = pattern->kind == PATTERN_MAP;

    if (value->kind != VALUE_ARRAY || (!is_map && pattern->kind != PATTERN_ARRAY))
        return false;
    for (size_t i = 0; i < pattern->count; i += is_map ? 2 : 1) {
        const struct pattern *expected = &pattern->items[is_map ? i + 1 : i];
        const struct value *got = find_item(&(struct matching){.vars = vars}, pattern, i, value);

        if (got == NULL || pattern_matches(expected, got, vars))
            continue;
        if (is_map) {
            buffer_add_char(&place->path, '[');
            add_beginning(&place->path, pattern->items[i].source);
            buffer_add_char(&place->path, ']');
        } else {
            buffer_printf(&place->path, "[%zu]", i);
        }
        place->pattern = expected;
        place->value = got;
        return true;
    }
    return false;
}

/* The first item of a set, or key of a map, that no element matches; or NULL. */
static const struct pattern *find_missing(const struct pattern *pattern, const struct value *value,
                                          struct vars *vars)
{
    size_t step = pattern->kind == PATTERN_MAP ? 2 : 1;

    for (size_t i = 0; pattern->kind != PATTERN_ARRAY && i < pattern->count; i += step) {
        size_t mark = vars_mark(vars), j = 0;

        while (j < value->count && !pattern_matches(&pattern->items[i], &value->items[j], vars))
            j += step;
        vars_rollback(vars, mark);
        if (j >= value->count)
            return &pattern->items[i];
    }
    return NULL;
}

/* Explains the difference between arrays if no element differs, but one is missing or too many. */
static void explain_array(const struct place *place, struct vars *vars, struct buffer *out)
{
    const struct pattern *pattern = place->pattern;
    const struct pattern *missing = find_missing(pattern, place->value, vars);

    if (place->path.size > 0)
        buffer_printf(out, "at %s: ", place->path.data);
    if (missing != NULL) {
        buffer_add_text(out, "there is no ");
        add_beginning(out, missing->source);
    } else {
        buffer_printf(out, "expected %zu element%s%s, got %zu", pattern->count,
                      pattern->count == 1 ? "" : "s", pattern->has_more ? " or more" : "",
                      place->value->count);
    }
}

void pattern_explain(const struct pattern *pattern, const struct value *value, struct vars *vars,
                     struct buffer *out)
{
    struct place place = {.pattern = pattern, .value = value};
    size_t mark = vars_mark(vars);

    while (enter(&place, vars))
        continue;
    if (place.value->kind == VALUE_ARRAY && place.pattern->kind >= PATTERN_ARRAY)
        explain_array(&place, vars, out);
    else
        explain_value(&place, vars, out);
    vars_rollback(vars, mark);
    buffer_fini(&place.path);
}
