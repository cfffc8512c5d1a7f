/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/match.h"

#include "disq/disq.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Backtracking limit for set patterns ({...}). The match fails once this many attempts have been made. */
#define TRIES_MAX 100000

enum { SHOWN_MAX = 60 }; /* maximum number of bytes of a value to show in a message */

struct match_state {
    struct vars *vars;
    int tries;
};

static bool match_value(struct match_state *m, const struct pattern *pattern, const struct value *value);

static bool match_bulk(const struct word *string, const struct vars *vars, struct bytes got)
{
    struct buffer text = {0};
    bool is_equal;

    word_expand(string, vars, &text);
    is_equal = bytes_equal(buffer_bytes(&text), got);
    buffer_fini(&text);
    return is_equal;
}

const char *vars_find_job_name(const struct vars *vars, struct bytes id)
{
    for (size_t i = 0; i < vars->count && id.size == DISQ_ID_LEN && bytes_has_prefix(id, "D-"); i++)
        if (bytes_equal(buffer_bytes(&vars->entries[i].value), id))
            return vars->entries[i].name.data;
    return NULL;
}

/* Matches a string, status or integer against a variable, binding the variable if it is unbound. Refuses to
 * bind a job ID to a second variable, because the second name is probably a typo. */
static bool match_variable(struct vars *vars, struct bytes name, const struct value *value)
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
    if (vars_find_job_name(vars, text) != NULL)
        return false;
    vars_bind(vars, name, text);
    return true;
}

/* Matches each pattern item, starting at index `i`, to a distinct array element, using backtracking. */
static bool match_items_in_any_order(struct match_state *m, const struct pattern *pattern, size_t i,
                                     const struct value *value, bool *is_used)
{
    size_t mark = vars_checkpoint(m->vars);

    if (i == pattern->count)
        return true;
    for (size_t j = 0; j < value->count && m->tries < TRIES_MAX; j++) {
        if (is_used[j])
            continue;
        if (match_value(m, &pattern->items[i], &value->items[j])) {
            is_used[j] = true;
            if (match_items_in_any_order(m, pattern, i + 1, value, is_used))
                return true;
            is_used[j] = false;
            m->tries++;
        }
        vars_rollback(m->vars, mark);
    }
    return false;
}

/* Returns the value to compare with pattern item `i`. For an array, this is element `i`. For a map, it is the
 * value of the matching key. Returns NULL if the value is missing or multiple keys match. */
static const struct value *find_item(struct match_state *m, const struct pattern *pattern, size_t i,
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

static bool match_collection(struct match_state *m, const struct pattern *pattern, const struct value *value)
{
    size_t step = pattern->kind == PATTERN_MAP ? 2 : 1;
    bool is_match = value->count % step == 0 && (value->count == pattern->count || pattern->has_more);

    if (is_match && pattern->kind == PATTERN_SET) {
        bool *is_used = xcalloc(value->count, sizeof(*is_used));

        is_match = match_items_in_any_order(m, pattern, 0, value, is_used);
        free(is_used);
        return is_match;
    }
    for (size_t i = 0; i < pattern->count && is_match; i += step) {
        const struct value *item = find_item(m, pattern, i, value);

        is_match = item != NULL && match_value(m, &pattern->items[i + step - 1], item);
    }
    return is_match;
}

static bool match_value(struct match_state *m, const struct pattern *pattern, const struct value *value)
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
        return match_variable(m->vars, pattern->text, value);
    case PATTERN_STATUS:
        return kind == VALUE_STATUS && bytes_equal(pattern->text, value->text);
    case PATTERN_STATUS_NAME:
        return kind == VALUE_STATUS && match_variable(m->vars, pattern->text, value);
    case PATTERN_ERROR:
        return kind == VALUE_ERROR && bytes_equal(pattern->text, value->text);
    case PATTERN_ERROR_CODE:
        return kind == VALUE_ERROR && bytes_equal(pattern->text, bytes_next_token(&line, ' '));
    case PATTERN_FAILURE:
        return kind == VALUE_FAILURE && bytes_equal(pattern->text, value->text);
    case PATTERN_ARRAY:
    case PATTERN_SET:
    case PATTERN_MAP:
        return kind == VALUE_ARRAY && match_collection(m, pattern, value);
    }
    return false;
}

bool pattern_matches(const struct pattern *pattern, const struct value *value, struct vars *vars)
{
    struct match_state m = {.vars = vars};
    size_t mark = vars_checkpoint(vars);
    bool is_match = match_value(&m, pattern, value);

    if (!is_match)
        vars_rollback(vars, mark);
    return is_match;
}

/* A position within a reply: the subpattern, the corresponding value and their path, such as [1][2]. */
struct position {
    const struct pattern *pattern;
    const struct value *value;
    struct buffer path;
};

static void append_truncated_text(struct buffer *out, struct bytes text)
{
    size_t size = text.size;

    if (size > SHOWN_MAX)
        for (size = SHOWN_MAX; size > 0 && ((unsigned char)text.data[size] & 0xc0) == 0x80;)
            size--;
    buffer_add_bytes(out, (struct bytes){text.data, size});
    buffer_add_text(out, size < text.size ? "…" : "");
}

/* Describes a mismatch in which the pattern or the value is a scalar. Appends nothing for a top-level
 * mismatch, because the report already shows the expected and actual replies. */
static void explain_value(const struct position *position, const struct vars *vars, struct buffer *out)
{
    const char *name = vars_find_job_name(vars, position->value->text);
    struct buffer got = {0};

    if (position->pattern->kind == PATTERN_REGEX && bytes_contain_nul(position->value->text)) {
        buffer_add_text(out, "a regex cannot match a string that contains a NUL byte; use a quoted string");
        return;
    }
    if (position->path.size == 0)
        return;
    value_print(position->value, &got);
    buffer_printf(out, "at %s: expected ", position->path.data);
    append_truncated_text(out, position->pattern->source);
    buffer_add_text(out, ", got ");
    append_truncated_text(out, buffer_bytes(&got));
    if (name != NULL)
        buffer_printf(out, ", which is $%s", name);
    buffer_fini(&got);
}

/* Descends into the first array element or map value that does not match. Returns false if there is none. */
static bool find_mismatched_child(struct position *position, struct vars *vars)
{
    const struct pattern *pattern = position->pattern;
    const struct value *value = position->value;
    bool is_map = pattern->kind == PATTERN_MAP;

    if (value->kind != VALUE_ARRAY || (!is_map && pattern->kind != PATTERN_ARRAY))
        return false;
    for (size_t i = 0; i < pattern->count; i += is_map ? 2 : 1) {
        const struct pattern *expected = &pattern->items[is_map ? i + 1 : i];
        const struct value *got = find_item(&(struct match_state){.vars = vars}, pattern, i, value);

        if (got == NULL || pattern_matches(expected, got, vars))
            continue;
        if (is_map) {
            buffer_add_char(&position->path, '[');
            append_truncated_text(&position->path, pattern->items[i].source);
            buffer_add_char(&position->path, ']');
        } else {
            buffer_printf(&position->path, "[%zu]", i);
        }
        position->pattern = expected;
        position->value = got;
        return true;
    }
    return false;
}

/* Returns the first set item or map key in `pattern` that matches no element of `value`, or NULL. */
static const struct pattern *find_unmatched_item(const struct pattern *pattern, const struct value *value,
                                                 struct vars *vars)
{
    size_t step = pattern->kind == PATTERN_MAP ? 2 : 1;

    for (size_t i = 0; pattern->kind != PATTERN_ARRAY && i < pattern->count; i += step) {
        size_t mark = vars_checkpoint(vars), j = 0;

        while (j < value->count && !pattern_matches(&pattern->items[i], &value->items[j], vars))
            j += step;
        vars_rollback(vars, mark);
        if (j >= value->count)
            return &pattern->items[i];
    }
    return NULL;
}

static void explain_array(const struct position *position, struct vars *vars, struct buffer *out)
{
    const struct pattern *pattern = position->pattern;
    const struct pattern *missing = find_unmatched_item(pattern, position->value, vars);

    if (position->path.size > 0)
        buffer_printf(out, "at %s: ", position->path.data);
    if (missing != NULL) {
        buffer_add_text(out, "missing ");
        append_truncated_text(out, missing->source);
    } else {
        buffer_printf(out, "expected %zu element%s%s, got %zu", pattern->count,
                      pattern->count == 1 ? "" : "s", pattern->has_more ? " or more" : "",
                      position->value->count);
    }
}

void pattern_explain(const struct pattern *pattern, const struct value *value, struct vars *vars,
                     struct buffer *out)
{
    struct position position = {.pattern = pattern, .value = value};
    size_t mark = vars_checkpoint(vars);

    while (find_mismatched_child(&position, vars))
        continue;
    if (position.value->kind == VALUE_ARRAY && position.pattern->kind >= PATTERN_ARRAY)
        explain_array(&position, vars, out);
    else
        explain_value(&position, vars, out);
    vars_rollback(vars, mark);
    buffer_fini(&position.path);
}
