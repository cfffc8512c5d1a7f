/* SPDX-License-Identifier: MIT */
#include "mockd/base/value.h"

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

/* Parses one reply. Returns 1 on success, 0 on incomplete input or -1 on invalid input. */
static int parse_reply(struct bytes *bytes, struct arena *arena, struct value *value, int depth)
{
    static const enum value_kind kinds[] = {['+'] = VALUE_STATUS, ['-'] = VALUE_ERROR, ['$'] = VALUE_BULK};
    struct token token;
    int rc = token_parse(bytes, &token);

    if (rc <= 0)
        return rc;
    if (token.type == ':') {
        *value = value_make_integer(token.number);
    } else if (token.type != '*' && (token.type != '$' || token.number >= 0)) {
        *value = value_make_string(arena, kinds[(int)token.type], token.text);
    } else if (token.number < 0) {
        *value = (struct value){.kind = token.type == '$' ? VALUE_NIL : VALUE_NIL_ARRAY};
    } else {
        *value = (struct value){.kind = VALUE_ARRAY};
        rc = depth < DEPTH_MAX ? 1 : -1;
        /* Grow the array as elements are parsed, so that a huge declared length cannot exhaust memory. */
        while (rc == 1 && (int64_t)value->count < token.number) {
            value->items = arena_grow(arena, value->items, value->count, sizeof(*value->items));
            rc = parse_reply(bytes, arena, &value->items[value->count++], depth + 1);
        }
    }
    return rc;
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
    bool is_plain = line.size > 0 && line.data[line.size - 1] != ' ' && line.data[0] != '$';

    for (size_t i = 0; i < line.size; i++)
        is_plain &=
            (unsigned char)line.data[i] >= ' ' && (!is_in_array || strchr(",]}", line.data[i]) == NULL);
    return is_plain;
}

struct style {
    bool as_pattern;
    bool is_in_array;
    const char *const *wildcard_keys; /* keys whose values are printed as wildcards; see reply_print */
};

/* Prints a status, error or failure, escaping control characters to make them visible. */
static void print_line(char type, struct bytes line, struct style style, struct buffer *out)
{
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
    for (; wildcard_keys != NULL && *wildcard_keys != NULL; wildcard_keys++)
        if (key->kind == VALUE_BULK && bytes_equal_text(key->text, *wildcard_keys))
            return true;
    return false;
}

static void print_value_with_style(const struct value *value, struct style style, struct buffer *out)
{
    static const char types[] = {[VALUE_STATUS] = '+', [VALUE_ERROR] = '-', [VALUE_FAILURE] = '!'};

    switch (value->kind) {
    case VALUE_NIL:
    case VALUE_NIL_ARRAY:
        buffer_add_text(out, value->kind == VALUE_NIL ? "nil" : "nil[]");
        break;
    case VALUE_STATUS:
    case VALUE_ERROR:
    case VALUE_FAILURE:
        print_line(types[value->kind], value->text, style, out);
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
            buffer_add_text(out, i > 0 ? ", " : "");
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
    struct arena arena = {0};
    struct value value;

    if (value_parse(bytes, &arena, &value) > 0)
        print_value_with_style(&value, (struct style){.as_pattern = true, .wildcard_keys = wildcard_keys},
                               out);
    else
        string_print(bytes, out);
    arena_fini(&arena);
}
