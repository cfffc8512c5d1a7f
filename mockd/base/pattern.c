/* SPDX-License-Identifier: MIT */
/* Parses replies as scenarios have them. The first character determines the kind. */
#include "mockd/base/pattern.h"

#include "mockd/base/reply.h"

#include <assert.h>
#include <ctype.h>

#define DEPTH_MAX 32 /* how deep brackets may be nested, as in value_parse */

/* ---- Regular expressions of POSIX, in which ${name} stands for the text of a variable ---- */

#define OPERATORS "\\^$.[]|()*+?{}" /* what has a meaning in extended regular expressions */

/* Adds text that matches itself. */
static void add_literal(struct buffer *expression, struct bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] != '\0' && strchr(OPERATORS, bytes.data[i]) != NULL)
            buffer_add_char(expression, '\\');
        buffer_add_char(expression, bytes.data[i]);
    }
}

/* Takes a backslash and the character after it, which then stands for itself. */
static bool take_escape(struct word *regex, struct cursor *cursor)
{
    const char *at = cursor->at;
    char escaped = cursor->end - at > 1 ? at[1] : '\n';

    if (escaped == '\n')
        return cursor_fail(cursor, at, "no closing /");
    if (isalpha((unsigned char)escaped)) /* POSIX does not define it, and C libraries differ */
        return cursor_fail(cursor, at, "\\%c is not a POSIX regular expression: use [[:digit:]] and the like",
                           escaped);
    word_add(regex, cursor,
             strchr(OPERATORS, escaped) != NULL ? (struct bytes){at, 2} : (struct bytes){at + 1, 1});
    cursor->at += 2;
    return true;
}

bool regex_matches(const struct word *regex, const struct vars *vars, struct bytes subject,
                   char error[REGEX_ERROR_SIZE])
{
    struct buffer expression = {0};
    bool is_match;

    for (size_t i = 0; i < regex->count; i++) {
        struct bytes part = regex->parts[i].text;

        if (!regex->parts[i].is_name)
            buffer_add_bytes(&expression, part);
        else if (vars == NULL)
            buffer_add_char(&expression, 'x');
        else if (vars_get(vars, part, &part))
            add_literal(&expression, part);
    }
    is_match = bytes_match(subject, buffer_bytes(&expression).data, error);
    buffer_fini(&expression);
    return is_match;
}

/* Takes a regex from its first slash to its last. It must end on the same line. */
static bool regex_take(struct word *regex, struct cursor *cursor)
{
    const char *begin = cursor->at++;
    char error[REGEX_ERROR_SIZE];

    while (cursor->at < cursor->end && *cursor->at != '/' && *cursor->at != '\n')
        if (!(*cursor->at == '\\' ? take_escape(regex, cursor) : word_take_char(regex, cursor, NAME_PLAIN)))
            return false;
    if (cursor_peek(cursor) != '/')
        return cursor_fail(cursor, begin, "no closing /");
    cursor->at++;
    regex_matches(regex, NULL, bytes_of(""), error);
    return error[0] == '\0' || cursor_fail(cursor, begin, "invalid regex: %s", error);
}

/* ---- Patterns ---- */

/* Takes the text of a status or an error, behind its sign. In an array it ends with the element. */
static struct bytes take_line(struct cursor *cursor, bool is_in_array)
{
    const char *begin = ++cursor->at, *end;

    assert(begin <= cursor->end);
    while (cursor->at < cursor->end && memchr("\n,]}", *cursor->at, is_in_array ? 4 : 1) == NULL)
        cursor->at++;
    for (end = cursor->at; end > begin && is_space(end[-1]);)
        end--;
    return (struct bytes){begin, (size_t)(end - begin)};
}

/* True if no character of a value comes next. */
static bool is_over(const struct cursor *cursor)
{
    char c = cursor_peek(cursor);

    return cursor_is_at_end(cursor) || is_space(c) || c == ',' || c == ']' || c == '}' || c == ':';
}

/* What an error shows of the text at `at`. */
static struct bytes word_at(const struct cursor *cursor, const char *at)
{
    const char *end = at;

    while (end < cursor->end && end - at < 40 && !is_space(*end))
        end++;
    return (struct bytes){at, (size_t)(end - at)};
}

/* Stores the error that there is no value at `at`. Returns false. */
static bool fail(struct cursor *cursor, const char *at)
{
    struct bytes word = word_at(cursor, at);

    return cursor_fail(cursor, at, "expected a value such as \"OK\", +OK, 42, nil or [...], got %.*s",
                       BYTES_ARG(word));
}

static bool take_value(struct pattern *pattern, struct cursor *cursor, int depth);

/* The next functions return false without an error if there is no value. */

static bool take_constant(struct pattern *pattern, struct cursor *cursor)
{
    static const struct {
        const char *text;
        enum pattern_kind kind;
    } constants[] = {{"_", PATTERN_ANY}, {"nil[]", PATTERN_NIL_ARRAY}, {"nil", PATTERN_NIL}};

    for (size_t i = 0; i < ARRAY_LEN(constants); i++) {
        pattern->kind = constants[i].kind;
        if (cursor_take(cursor, constants[i].text))
            return is_over(cursor);
    }
    return false;
}

/* Binds a new name. The reply gives its value. Names such as $A.id are bound from the start. */
static bool bind_name(struct pattern *pattern, struct cursor *cursor, const char *at)
{
    if (memchr(pattern->text.data, '.', pattern->text.size) != NULL)
        return cursor_check_name(cursor, at, pattern->text);
    if (!vars_get(cursor->names, pattern->text, NULL))
        vars_bind(cursor->names, pattern->text, bytes_of(""));
    return true;
}

static bool take_name(struct pattern *pattern, struct cursor *cursor)
{
    const char *at = cursor->at++;

    pattern->kind = PATTERN_NAME;
    pattern->text = name_at(cursor->at, cursor->end);
    cursor->at += pattern->text.size;
    return pattern->text.size > 0 && is_over(cursor) && bind_name(pattern, cursor, at);
}

static bool take_status(struct pattern *pattern, struct cursor *cursor, int depth)
{
    const char *at = cursor->at;
    struct bytes text = take_line(cursor, depth > 0), name = {0};

    if (cursor->names != NULL && text.size > 1 && text.data[0] == '$')
        name = name_at(text.data + 1, text.data + text.size);
    if (name.size == 0 || name.size != text.size - 1) {
        pattern->kind = PATTERN_STATUS;
        pattern->text = text;
        return true;
    }
    pattern->kind = PATTERN_STATUS_NAME;
    pattern->text = name;
    return bind_name(pattern, cursor, at);
}

static bool take_failure(struct pattern *pattern, struct cursor *cursor, int depth)
{
    const char *at = cursor->at++;

    while (islower((unsigned char)cursor_peek(cursor)) || cursor_peek(cursor) == '-' ||
           cursor_peek(cursor) == '_')
        cursor->at++;
    pattern->kind = PATTERN_FAILURE;
    pattern->text = (struct bytes){at + 1, (size_t)(cursor->at - at) - 1};
    return pattern->text.size > 0 && is_over(cursor) &&
           (depth == 0 ||
            cursor_fail(cursor, at, "!%.*s cannot be part of an array", BYTES_ARG(pattern->text)));
}

static bool take_range(struct pattern *pattern, struct cursor *cursor)
{
    const char *at = cursor->at;

    pattern->kind = PATTERN_INTEGER;
    if (!cursor_take_integer(cursor, &pattern->low))
        return false;
    pattern->high = pattern->low;
    if ((cursor_take(cursor, "..") && !cursor_take_integer(cursor, &pattern->high)) || !is_over(cursor))
        return false;
    return pattern->low <= pattern->high ||
           cursor_fail(cursor, at, "a range goes from the smaller to the larger number");
}

static struct pattern *add_item(struct pattern *pattern, struct cursor *cursor)
{
    struct pattern *item;

    pattern->items = arena_grow(cursor->arena, pattern->items, pattern->count, sizeof(*pattern->items));
    item = &pattern->items[pattern->count++];
    *item = (struct pattern){0};
    return item;
}

/* Takes one item of an array or a set, or a key and its value. The first item of {…} determines if it is a
 * map. */
static bool take_item(struct pattern *pattern, struct cursor *cursor, int depth)
{
    bool is_first = pattern->count == 0;
    struct pattern *key = add_item(pattern, cursor);
    size_t mark = cursor->names != NULL ? vars_mark(cursor->names) : 0;
    const char *at = cursor->at, *end;

    if (!take_value(key, cursor, depth))
        return false;
    end = cursor->at;
    cursor_skip_spaces(cursor);
    if (is_first && pattern->kind == PATTERN_SET && cursor_peek(cursor) == ':')
        pattern->kind = PATTERN_MAP;
    if (pattern->kind != PATTERN_MAP)
        return true;
    if (key->kind == PATTERN_NAME && vars_mark(cursor->names) > mark) { /* a key cannot bind a new name */
        vars_rollback(cursor->names, mark);
        return cursor_check_name(cursor, at, key->text);
    }
    if (!cursor_take(cursor, ":"))
        return cursor_fail(cursor, end, "expected : and a value after this key");
    if (key->kind != PATTERN_BULK && key->kind != PATTERN_NAME && cursor->names != NULL)
        return cursor_fail(cursor, at, "a key must be \"text\" or $name");
    return take_value(add_item(pattern, cursor), cursor, depth);
}

static bool take_items(struct pattern *pattern, struct cursor *cursor, int depth)
{
    const char *begin = cursor->at++;
    char close = *begin == '[' ? ']' : '}';

    pattern->kind = *begin == '[' ? PATTERN_ARRAY : PATTERN_SET;
    if (depth == DEPTH_MAX)
        return cursor_fail(cursor, begin, "more than %d brackets inside each other", DEPTH_MAX);
    for (;;) {
        cursor_skip_spaces(cursor);
        if (cursor_peek(cursor) == close) {
            cursor->at++;
            return true;
        }
        if (!cursor_is_at_end(cursor) && (pattern->has_more || (pattern->count > 0 && *cursor->at != ','))) {
            struct bytes next = word_at(cursor, cursor->at);

            return cursor_fail(cursor, cursor->at, "expected %s%c before %.*s",
                               pattern->has_more ? "" : ", or ", close, BYTES_ARG(next));
        }
        if (!cursor_is_at_end(cursor) && pattern->count > 0)
            cursor->at++;
        cursor_skip_spaces(cursor);
        if (cursor_is_at_end(cursor))
            return cursor_fail(cursor, begin, "no closing %c", close);
        if (cursor->names != NULL && cursor_take(cursor, "..."))
            pattern->has_more = true;
        else if (!take_item(pattern, cursor, depth + 1))
            return false;
    }
}

static bool take_by_first_character(struct pattern *pattern, struct cursor *cursor, int depth)
{
    bool is_error = cursor->end - cursor->at > 1 && isupper((unsigned char)cursor->at[1]);

    if (cursor->names == NULL && strchr("/$!", *cursor->at) != NULL)
        return false;
    switch (*cursor->at) {
    case '"':
        pattern->kind = PATTERN_BULK;
        return word_take_quoted(&pattern->string, cursor);
    case '/':
        pattern->kind = PATTERN_REGEX;
        return regex_take(&pattern->string, cursor);
    case '$':
        return take_name(pattern, cursor);
    case '+':
        return take_status(pattern, cursor, depth);
    case '-':
        if (!is_error)
            return take_range(pattern, cursor);
        pattern->text = take_line(cursor, depth > 0);
        pattern->kind =
            memchr(pattern->text.data, ' ', pattern->text.size) != NULL ? PATTERN_ERROR : PATTERN_ERROR_CODE;
        return true;
    case '!':
        return take_failure(pattern, cursor, depth);
    case '[':
    case '{':
        return take_items(pattern, cursor, depth);
    default:
        return is_digit(*cursor->at) ? take_range(pattern, cursor) : take_constant(pattern, cursor);
    }
}

static bool take_value(struct pattern *pattern, struct cursor *cursor, int depth)
{
    cursor_skip_spaces(cursor);
    if (cursor_is_at_end(cursor))
        return cursor_fail(cursor, cursor->at, "expected a value");
    pattern->source.data = cursor->at;
    if (!take_by_first_character(pattern, cursor, depth))
        return fail(cursor, pattern->source.data); /* unless there is an error already */
    pattern->source.size = (size_t)(cursor->at - pattern->source.data);
    return true;
}

bool pattern_take(struct pattern *pattern, struct cursor *cursor)
{
    *pattern = (struct pattern){0};
    if (!take_value(pattern, cursor, 0))
        return false;
    cursor_skip_spaces(cursor);
    return cursor_is_at_end(cursor) || cursor_fail(cursor, cursor->at, "unexpected text after the value");
}

bool pattern_reply(const struct pattern *pattern, struct cursor *cursor, struct buffer *out)
{
    bool matches_one = pattern->low == pattern->high;

    switch (pattern->kind) {
    case PATTERN_NIL:
        reply_nil(out);
        break;
    case PATTERN_NIL_ARRAY:
        reply_nil_array(out);
        break;
    case PATTERN_INTEGER:
        reply_integer(out, pattern->low);
        break;
    case PATTERN_BULK:
        reply_bulk(out, word_text(&pattern->string, NULL, cursor->arena));
        break;
    case PATTERN_STATUS:
        reply_status_bytes(out, pattern->text);
        break;
    case PATTERN_ERROR:
    case PATTERN_ERROR_CODE:
        reply_error_bytes(out, pattern->text);
        break;
    case PATTERN_ARRAY:
    case PATTERN_SET:
    case PATTERN_MAP:
        reply_array(out, pattern->count);
        for (size_t i = 0; i < pattern->count; i++)
            if (!pattern_reply(&pattern->items[i], cursor, out))
                return false;
        break;
    default:
        matches_one = false;
    }
    return matches_one || fail(cursor, pattern->source.data);
}
