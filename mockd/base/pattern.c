/* SPDX-License-Identifier: MIT */
/* Recursive descent parser for reply patterns. The first character of a pattern determines its kind. */
#include "mockd/base/pattern.h"

#include "mockd/base/reply.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>

#define DEPTH_MAX 32 /* maximum bracket nesting depth; same limit as in value_parse */

/* ---- POSIX regular expressions with ${name} substitution ---- */

#define METACHARACTERS "\\^$.[]|()*+?{}" /* extended regex metacharacters */

static void add_literal(struct buffer *expression, struct bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] != '\0' && strchr(METACHARACTERS, bytes.data[i]) != NULL)
            buffer_add_char(expression, '\\');
        buffer_add_char(expression, bytes.data[i]);
    }
}

static bool parse_escape(struct word *regex, struct cursor *cursor)
{
    const char *at = cursor->at;
    char escaped = cursor->end - at > 1 ? at[1] : '\n';

    if (escaped == '\n')
        return cursor_fail(cursor, at, "missing closing /");
    if (isalpha((unsigned char)escaped)) /* undefined in POSIX, and behavior varies between C libraries */
        return cursor_fail(cursor, at, "\\%c is not valid in a POSIX regex; use a class such as [[:digit:]]",
                           escaped);
    word_add(regex, cursor,
             strchr(METACHARACTERS, escaped) != NULL ? (struct bytes){at, 2} : (struct bytes){at + 1, 1});
    cursor->at += 2;
    return true;
}

bool regex_matches(const struct word *regex, const struct vars *vars, struct bytes subject,
                   char error[REGEX_ERROR_SIZE])
{
    struct buffer expression = {0};
    bool is_match = false;

    for (size_t i = 0; i < regex->count; i++) {
        struct bytes part = regex->parts[i].text;

        if (!regex->parts[i].is_name)
            buffer_add_bytes(&expression, part);
        else if (vars == NULL)
            buffer_add_char(&expression, 'x');
        else if (vars_get(vars, part, &part))
            add_literal(&expression, part);
    }

    /* regcomp and regexec stop at the first NUL, so a match would say nothing about the remaining bytes. */
    if (bytes_contain_nul(subject) || bytes_contain_nul(buffer_bytes(&expression)))
        snprintf(error, REGEX_ERROR_SIZE, "a regex cannot match a NUL byte");
    else
        is_match = bytes_match(subject, buffer_bytes(&expression).data, error);
    buffer_fini(&expression);
    return is_match;
}

/* Parses a /regex/, including both slashes. A regex cannot span multiple lines. */
static bool parse_regex(struct word *regex, struct cursor *cursor)
{
    const char *begin = cursor->at++;
    char error[REGEX_ERROR_SIZE];

    while (cursor->at < cursor->end && *cursor->at != '/' && *cursor->at != '\n')
        if (!(*cursor->at == '\\' ? parse_escape(regex, cursor) : word_parse_char(regex, cursor, NAME_PLAIN)))
            return false;
    if (cursor_peek(cursor) != '/')
        return cursor_fail(cursor, begin, "missing closing /");
    cursor->at++;
    regex_matches(regex, NULL, bytes_of(""), error);
    return error[0] == '\0' || cursor_fail(cursor, begin, "invalid regex: %s", error);
}

/* ---- Patterns ---- */

/* Parses the text of a status or error. Inside an array, the text ends at a comma or closing bracket. */
static struct bytes parse_status_or_error_text(struct cursor *cursor, bool is_in_array)
{
    const char *begin = ++cursor->at, *end;

    assert(begin <= cursor->end);
    while (cursor->at < cursor->end && memchr("\n,]}", *cursor->at, is_in_array ? 4 : 1) == NULL)
        cursor->at++;
    for (end = cursor->at; end > begin && is_space(end[-1]);)
        end--;
    return (struct bytes){begin, (size_t)(end - begin)};
}

static bool is_at_value_end(const struct cursor *cursor)
{
    char c = cursor_peek(cursor);

    return cursor_is_at_end(cursor) || is_space(c) || c == ',' || c == ']' || c == '}' || c == ':';
}

/* Returns up to 40 bytes of the word starting at `at`, for use in an error message. */
static struct bytes error_excerpt(const struct cursor *cursor, const char *at)
{
    const char *end = at;

    while (end < cursor->end && end - at < 40 && !is_space(*end))
        end++;
    return (struct bytes){at, (size_t)(end - at)};
}

static bool report_missing_value(struct cursor *cursor, const char *at)
{
    struct bytes word = error_excerpt(cursor, at);

    return cursor_fail(cursor, at, "expected a value such as \"OK\", +OK, 42, nil or [...], got %.*s",
                       BYTES_ARG(word));
}

static bool parse_value(struct pattern *pattern, struct cursor *cursor, int depth);

/* The parsers below may return false on malformed input without recording an error, in which case parse_value
 * reports a generic "expected a value" error. */

static bool parse_constant(struct pattern *pattern, struct cursor *cursor)
{
    static const struct {
        const char *text;
        enum pattern_kind kind;
    } constants[] = {{"_", PATTERN_ANY}, {"nil[]", PATTERN_NIL_ARRAY}, {"nil", PATTERN_NIL}};

    for (size_t i = 0; i < ARRAY_LEN(constants); i++) {
        pattern->kind = constants[i].kind;
        if (cursor_consume(cursor, constants[i].text))
            return is_at_value_end(cursor);
    }
    return false;
}

/* Declares a variable that will capture its value from the reply. Dotted names such as $A.id are predefined,
 * so they must already be bound. */
static bool bind_capture_variable(struct pattern *pattern, struct cursor *cursor, const char *at)
{
    if (memchr(pattern->text.data, '.', pattern->text.size) != NULL)
        return cursor_check_variable_defined(cursor, at, pattern->text);
    if (!vars_get(cursor->names, pattern->text, NULL))
        vars_bind(cursor->names, pattern->text, bytes_of(""));
    return true;
}

static bool parse_variable(struct pattern *pattern, struct cursor *cursor)
{
    const char *at = cursor->at++;

    pattern->kind = PATTERN_NAME;
    pattern->text = scan_variable_name(cursor->at, cursor->end);
    cursor->at += pattern->text.size;
    return pattern->text.size > 0 && is_at_value_end(cursor) && bind_capture_variable(pattern, cursor, at);
}

static bool parse_status(struct pattern *pattern, struct cursor *cursor, int depth)
{
    const char *at = cursor->at;
    struct bytes text = parse_status_or_error_text(cursor, depth > 0), name = {0};

    if (cursor->names != NULL && text.size > 1 && text.data[0] == '$')
        name = scan_variable_name(text.data + 1, text.data + text.size);
    if (name.size == 0 || name.size != text.size - 1) {
        pattern->kind = PATTERN_STATUS;
        pattern->text = text;
        return true;
    }
    pattern->kind = PATTERN_STATUS_NAME;
    pattern->text = name;
    return bind_capture_variable(pattern, cursor, at);
}

static bool parse_failure_pattern(struct pattern *pattern, struct cursor *cursor, int depth)
{
    const char *at = cursor->at++;

    while (islower((unsigned char)cursor_peek(cursor)) || cursor_peek(cursor) == '-' ||
           cursor_peek(cursor) == '_')
        cursor->at++;
    pattern->kind = PATTERN_FAILURE;
    pattern->text = (struct bytes){at + 1, (size_t)(cursor->at - at) - 1};
    return pattern->text.size > 0 && is_at_value_end(cursor) &&
           (depth == 0 ||
            cursor_fail(cursor, at, "!%.*s is not allowed inside an array", BYTES_ARG(pattern->text)));
}

static bool parse_range(struct pattern *pattern, struct cursor *cursor)
{
    const char *at = cursor->at;

    pattern->kind = PATTERN_INTEGER;
    if (!cursor_parse_integer(cursor, &pattern->low))
        return false;
    pattern->high = pattern->low;
    if ((cursor_consume(cursor, "..") && !cursor_parse_integer(cursor, &pattern->high)) ||
        !is_at_value_end(cursor))
        return false;
    return pattern->low <= pattern->high ||
           cursor_fail(cursor, at, "invalid range: lower bound is greater than upper bound");
}

static struct pattern *add_item(struct pattern *pattern, struct cursor *cursor)
{
    struct pattern *item;

    pattern->items = arena_grow(cursor->arena, pattern->items, pattern->count, sizeof(*pattern->items));
    item = &pattern->items[pattern->count++];
    *item = (struct pattern){0};
    return item;
}

/* Parses one array or set element, or one key-value pair. A pattern in braces is a map if its first element
 * is followed by a colon. */
static bool parse_item(struct pattern *pattern, struct cursor *cursor, int depth)
{
    bool is_first = pattern->count == 0;
    struct pattern *key = add_item(pattern, cursor);
    size_t mark = cursor->names != NULL ? vars_checkpoint(cursor->names) : 0;
    const char *at = cursor->at, *end;

    if (!parse_value(key, cursor, depth))
        return false;
    end = cursor->at;
    cursor_skip_spaces(cursor);
    if (is_first && pattern->kind == PATTERN_SET && cursor_peek(cursor) == ':')
        pattern->kind = PATTERN_MAP;
    if (pattern->kind != PATTERN_MAP)
        return true;
    if (key->kind == PATTERN_NAME && vars_checkpoint(cursor->names) > mark) { /* keys cannot bind variables */
        vars_rollback(cursor->names, mark);
        return cursor_check_variable_defined(cursor, at, key->text);
    }
    if (!cursor_consume(cursor, ":"))
        return cursor_fail(cursor, end, "expected \":\" and a value after the map key");
    if (key->kind != PATTERN_BULK && key->kind != PATTERN_NAME && cursor->names != NULL)
        return cursor_fail(cursor, at, "a map key must be \"text\" or $name");
    return parse_value(add_item(pattern, cursor), cursor, depth);
}

static bool parse_collection(struct pattern *pattern, struct cursor *cursor, int depth)
{
    const char *begin = cursor->at++;
    char close = *begin == '[' ? ']' : '}';

    pattern->kind = *begin == '[' ? PATTERN_ARRAY : PATTERN_SET;
    if (depth == DEPTH_MAX)
        return cursor_fail(cursor, begin, "brackets are nested more than %d levels deep", DEPTH_MAX);
    for (;;) {
        cursor_skip_spaces(cursor);
        if (cursor_peek(cursor) == close) {
            cursor->at++;
            return true;
        }
        if (!cursor_is_at_end(cursor) && (pattern->has_more || (pattern->count > 0 && *cursor->at != ','))) {
            struct bytes next = error_excerpt(cursor, cursor->at);

            return cursor_fail(cursor, cursor->at, "expected %s%c before %.*s",
                               pattern->has_more ? "" : ", or ", close, BYTES_ARG(next));
        }
        if (!cursor_is_at_end(cursor) && pattern->count > 0)
            cursor->at++;
        cursor_skip_spaces(cursor);
        if (cursor_is_at_end(cursor))
            return cursor_fail(cursor, begin, "missing closing %c", close);
        if (cursor->names != NULL && cursor_consume(cursor, "..."))
            pattern->has_more = true;
        else if (!parse_item(pattern, cursor, depth + 1))
            return false;
    }
}

static bool parse_value_by_prefix(struct pattern *pattern, struct cursor *cursor, int depth)
{
    bool is_error = cursor->end - cursor->at > 1 && isupper((unsigned char)cursor->at[1]);

    if (cursor->names == NULL && strchr("/$!", *cursor->at) != NULL)
        return false;
    switch (*cursor->at) {
    case '"':
        pattern->kind = PATTERN_BULK;
        return word_parse_quoted(&pattern->string, cursor);
    case '/':
        pattern->kind = PATTERN_REGEX;
        return parse_regex(&pattern->string, cursor);
    case '$':
        return parse_variable(pattern, cursor);
    case '+':
        return parse_status(pattern, cursor, depth);
    case '-':
        if (!is_error)
            return parse_range(pattern, cursor);
        pattern->text = parse_status_or_error_text(cursor, depth > 0);
        pattern->kind =
            memchr(pattern->text.data, ' ', pattern->text.size) != NULL ? PATTERN_ERROR : PATTERN_ERROR_CODE;
        return true;
    case '!':
        return parse_failure_pattern(pattern, cursor, depth);
    case '[':
    case '{':
        return parse_collection(pattern, cursor, depth);
    default:
        return is_digit(*cursor->at) ? parse_range(pattern, cursor) : parse_constant(pattern, cursor);
    }
}

static bool parse_value(struct pattern *pattern, struct cursor *cursor, int depth)
{
    cursor_skip_spaces(cursor);
    if (cursor_is_at_end(cursor))
        return cursor_fail(cursor, cursor->at, "expected a value");
    pattern->source.data = cursor->at;
    if (!parse_value_by_prefix(pattern, cursor, depth))
        return report_missing_value(cursor, pattern->source.data); /* does not overwrite an earlier error */
    pattern->source.size = (size_t)(cursor->at - pattern->source.data);
    return true;
}

bool pattern_parse(struct pattern *pattern, struct cursor *cursor)
{
    *pattern = (struct pattern){0};
    if (!parse_value(pattern, cursor, 0))
        return false;
    cursor_skip_spaces(cursor);
    return cursor_is_at_end(cursor) || cursor_fail(cursor, cursor->at, "unexpected text after the value");
}

bool pattern_to_reply(const struct pattern *pattern, struct cursor *cursor, struct buffer *out)
{
    bool is_literal = pattern->low == pattern->high;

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
        reply_bulk(out, word_to_string(&pattern->string, NULL, cursor->arena));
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
            if (!pattern_to_reply(&pattern->items[i], cursor, out))
                return false;
        break;
    default:
        is_literal = false;
    }
    return is_literal || report_missing_value(cursor, pattern->source.data);
}
