/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/value.h"

#include "mockd/base/reply.h"

#include <assert.h>
#include <inttypes.h>

#define DEPTH_MAX 32 /* maximum array nesting depth */

struct value value_make_integer(int64_t integer)
{
    return (struct value){.kind = VALUE_INTEGER, .integer = integer};
}

struct value value_make_string(struct arena *arena, enum value_kind kind, struct bytes text)
{
    return (struct value){.kind = kind, .text = arena_copy(arena, text)};
}

struct value value_make_array(struct arena *arena, size_t count)
{
    return (struct value){
        .kind = VALUE_ARRAY, .items = arena_new(arena, count, sizeof(struct value)), .count = count};
}

/* Converts any token other than the header of a non-null array to a value. */
static struct value make_scalar(struct arena *arena, const struct token *token)
{
    switch (token->type) {
    case ':':
        return value_make_integer(token->number);
    case '+':
        return value_make_string(arena, VALUE_STATUS, token->text);
    case '-':
        return value_make_string(arena, VALUE_ERROR, token->text);
    case '$':
        if (token->number < 0)
            return (struct value){.kind = VALUE_NIL};
        return value_make_string(arena, VALUE_BULK, token->text);
    default:
        assert(token->type == '*' && token->number < 0);
        return (struct value){.kind = VALUE_NIL_ARRAY};
    }
}

/* Consumes one reply, which is nested in `depth` arrays. Returns 1 on success, 0 on incomplete input or -1 on
 * invalid input. */
static int parse_reply(struct bytes *bytes, struct arena *arena, struct value *value, int depth)
{
    struct token token;
    int rc = token_parse(bytes, &token);

    if (rc <= 0)
        return rc;
    if (token.type != '*' || token.number < 0) {
        *value = make_scalar(arena, &token);
        return 1;
    }

    *value = (struct value){.kind = VALUE_ARRAY};
    if (depth >= DEPTH_MAX)
        return -1;

    /* Grow the array as elements are parsed, so that a huge declared length cannot exhaust memory. */
    while ((int64_t)value->count < token.number) {
        value->items = arena_grow(arena, value->items, value->count, sizeof(*value->items));
        rc = parse_reply(bytes, arena, &value->items[value->count++], depth + 1);
        if (rc <= 0)
            return rc;
    }
    return 1;
}

ssize_t value_parse(struct bytes bytes, struct arena *arena, struct value *value)
{
    struct bytes rest = bytes;
    int rc = parse_reply(&rest, arena, value, 0);

    return rc == 1 ? (ssize_t)(bytes.size - rest.size) : rc;
}

const struct value *value_get_field(const struct value *map, const char *key)
{
    static const struct value nil = {.kind = VALUE_NIL};

    assert(map->kind == VALUE_ARRAY);
    for (size_t i = 0; i + 1 < map->count; i += 2)
        if (bytes_equal_text(map->items[i].text, key))
            return &map->items[i + 1];
    return &nil;
}

/* ---- Printing ---- */

/* Returns true if `line` can be written verbatim as a status or error in a scenario. */
static bool is_plain_line(struct bytes line, bool is_in_array)
{
    if (line.size == 0)
        return false;

    /* The pattern parser would trim a trailing space, and could take a leading $ for a variable. */
    if (line.data[line.size - 1] == ' ' || line.data[0] == '$')
        return false;

    for (size_t i = 0; i < line.size; i++) {
        if ((unsigned char)line.data[i] < ' ')
            return false;
        if (is_in_array && is_char_in_set(line.data[i], ",]}"))
            return false;
    }
    return true;
}

struct style {
    bool as_pattern;
    bool is_in_array;
    const char *const *wildcard_keys; /* keys whose values are printed as wildcards; see reply_print */
};

/* Prints a status, error or failure, escaping control characters to make them visible. */
static void print_line(char type, struct bytes line, struct style style, struct buffer *out)
{
    /* If a pattern cannot express the line, match an error by its code and anything else by a wildcard. */
    if (style.as_pattern && !is_plain_line(line, style.is_in_array)) {
        if (type != '-') {
            buffer_add_char(out, '_');
            return;
        }
        line = bytes_next_token(&line, ' ');
    }

    buffer_add_char(out, type);
    for (size_t i = 0; i < line.size; i++) {
        unsigned char c = (unsigned char)line.data[i];

        if (c < ' ' || c == 0x7f)
            buffer_printf(out, "\\x%02x", c);
        else
            buffer_add_char(out, (char)c);
    }
}

static bool is_wildcard_key(const struct value *key, const char *const *wildcard_keys)
{
    if (wildcard_keys == NULL || key->kind != VALUE_BULK)
        return false;
    for (size_t i = 0; wildcard_keys[i] != NULL; i++)
        if (bytes_equal_text(key->text, wildcard_keys[i]))
            return true;
    return false;
}

/* Appends `value` in scenario syntax, such as [+OK, 42, "text", nil]. */
static void print_value_with_style(const struct value *value, struct style style, struct buffer *out)
{
    switch (value->kind) {
    case VALUE_NIL:
        buffer_add_text(out, "nil");
        break;
    case VALUE_NIL_ARRAY:
        buffer_add_text(out, "nil[]");
        break;
    case VALUE_STATUS:
        print_line('+', value->text, style, out);
        break;
    case VALUE_ERROR:
        print_line('-', value->text, style, out);
        break;
    case VALUE_FAILURE:
        print_line('!', value->text, style, out);
        break;
    case VALUE_INTEGER:
        buffer_printf(out, "%" PRId64, value->integer);
        break;
    case VALUE_BULK:
        string_print(value->text, out);
        break;
    case VALUE_ARRAY:
        style.is_in_array = true;
        buffer_add_char(out, '[');
        for (size_t i = 0; i < value->count; i++) {
            if (i > 0)
                buffer_add_text(out, ", ");
            if (i > 0 && is_wildcard_key(&value->items[i - 1], style.wildcard_keys))
                buffer_add_char(out, '_');
            else
                print_value_with_style(&value->items[i], style, out);
        }
        buffer_add_char(out, ']');
        break;
    }
}

void value_print(const struct value *value, struct buffer *out)
{
    print_value_with_style(value, (struct style){0}, out);
}

void reply_print(struct bytes bytes, const char *const *wildcard_keys, struct buffer *out)
{
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    struct style style = {.as_pattern = true, .wildcard_keys = wildcard_keys};
    struct value value;

    if (value_parse(bytes, &arena, &value) > 0)
        print_value_with_style(&value, style, out);
    else
        string_print(bytes, out);
}
