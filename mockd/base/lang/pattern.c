/* SPDX-License-Identifier: MIT */
/* Recursive descent parser for reply patterns. The first character of a pattern determines its kind. */
#include "mockd/base/lang/pattern.h"

#include "mockd/base/lang/regex_limits.h"
#include "mockd/base/reply.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>

#define DEPTH_MAX   32 /* maximum bracket nesting depth; same limit as in value_parse */
#define EXCERPT_MAX 40 /* maximum size of the input quoted in an error message, in bytes */

/* ---- POSIX regular expressions with ${name} substitution ---- */

#define METACHARACTERS "\\^$.[]|()*+?{}" /* extended regex metacharacters */

/* Appends `bytes` to a regex, escaped so that they match only themselves. */
static void add_literal(struct buffer *expression, struct bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        if (is_char_in_set(bytes.data[i], METACHARACTERS))
            buffer_add_char(expression, '\\');
        buffer_add_char(expression, bytes.data[i]);
    }
}

/* Parses a backslash and the character after it in a regex. */
static bool parse_escape(struct word *regex, struct cursor *cursor)
{
    const char *backslash = cursor->at;
    char escaped;

    if (backslash + 1 == cursor->end || backslash[1] == '\n')
        return cursor_fail(cursor, backslash, "missing closing /");
    escaped = backslash[1];

    /* POSIX leaves escapes such as \d undefined, and their behavior varies between C libraries. */
    if (is_letter(escaped))
        return cursor_fail(cursor, backslash,
                           "\\%c is not valid in a POSIX regex; use a class such as [[:digit:]]", escaped);

    /* Only a metacharacter keeps its backslash, so \/ becomes a plain slash. */
    if (strchr(METACHARACTERS, escaped) != NULL)
        word_add(regex, cursor, (struct bytes){backslash, 2});
    else
        word_add(regex, cursor, (struct bytes){backslash + 1, 1});
    cursor->at += 2;
    return true;
}

bool regex_matches(const struct word *regex, const struct vars *vars, struct bytes subject,
                   char error[REGEX_ERROR_SIZE])
{
    [[gnu::cleanup(buffer_fini)]] struct buffer expression = {0};
    bool is_match = false;

    for (size_t i = 0; i < regex->count; i++) {
        const struct word_part *part = &regex->parts[i];
        struct bytes value;

        if (!part->is_name)
            buffer_add_bytes(&expression, part->text);
        else if (vars == NULL)
            buffer_add_char(&expression, 'x'); /* dummy value, for checking the syntax */
        else if (vars_get(vars, part->text, &value))
            add_literal(&expression, value);
    }

    const char *exceeded_limit = regex_check_limits(buffer_bytes(&expression));

    /* regcomp and regexec stop at the first NUL, so a match would say nothing about the remaining bytes. */
    if (bytes_contain_nul(subject) || bytes_contain_nul(buffer_bytes(&expression)))
        snprintf(error, REGEX_ERROR_SIZE, "a regex cannot match a NUL byte");
    else if (exceeded_limit != NULL)
        snprintf(error, REGEX_ERROR_SIZE, "%s", exceeded_limit);
    else
        is_match = bytes_match(subject, buffer_bytes(&expression).data, error);
    return is_match;
}

/* Parses a /regex/, including both slashes. A regex cannot span multiple lines. */
static bool parse_regex(struct word *regex, struct cursor *cursor)
{
    const char *begin = cursor->at++;
    char error[REGEX_ERROR_SIZE];

    while (!cursor_consume(cursor, "/")) {
        bool ok;

        if (cursor_is_at_end(cursor) || *cursor->at == '\n')
            return cursor_fail(cursor, begin, "missing closing /");
        if (*cursor->at == '\\')
            ok = parse_escape(regex, cursor);
        else
            ok = word_parse_char(regex, cursor, NAME_PLAIN);
        if (!ok)
            return false;
    }

    /* Try the regex once, so that a syntax error is reported before the scenario runs. */
    regex_matches(regex, NULL, bytes_of(""), error);
    if (error[0] != '\0')
        return cursor_fail(cursor, begin, "invalid regex: %s", error);
    return true;
}

/* ---- Patterns ---- */

/* Parses a status or error and returns its text, without the leading + or - and any trailing whitespace. */
static struct bytes parse_status_or_error_text(struct cursor *cursor, bool is_in_array)
{
    const char *terminators = is_in_array ? "\n,]}" : "\n";
    struct bytes text;

    assert(cursor->at < cursor->end);
    cursor->at++;

    text.data = cursor->at;
    while (cursor->at < cursor->end && !is_char_in_set(*cursor->at, terminators))
        cursor->at++;
    text.size = (size_t)(cursor->at - text.data);

    while (text.size > 0 && is_space(text.data[text.size - 1]))
        text.size--;
    return text;
}

static bool is_at_value_end(const struct cursor *cursor)
{
    char c = cursor_peek(cursor);

    return cursor_is_at_end(cursor) || is_space(c) || is_char_in_set(c, ",]}:");
}

/* Returns the beginning of the word at `at`, for use in an error message. */
static struct bytes error_excerpt(const struct cursor *cursor, const char *at)
{
    const char *end = at;

    while (end < cursor->end && end - at < EXCERPT_MAX && !is_space(*end))
        end++;
    return word_omit_value((struct bytes){at, (size_t)(end - at)});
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

/* Parses _, nil or nil[]. */
static bool parse_constant(struct pattern *pattern, struct cursor *cursor)
{
    static const struct {
        const char *text;
        enum pattern_kind kind;
    } constants[] = {{"_", PATTERN_ANY}, {"nil[]", PATTERN_NIL_ARRAY}, {"nil", PATTERN_NIL}};

    for (size_t i = 0; i < ARRAY_LEN(constants); i++) {
        if (cursor_consume(cursor, constants[i].text)) {
            pattern->kind = constants[i].kind;
            return is_at_value_end(cursor);
        }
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

/* Parses $name. */
static bool parse_variable(struct pattern *pattern, struct cursor *cursor)
{
    const char *at = cursor->at++;

    pattern->kind = PATTERN_NAME;
    pattern->text = scan_variable_name(cursor->at, cursor->end);
    cursor->at += pattern->text.size;
    if (pattern->text.size == 0 || !is_at_value_end(cursor))
        return false;
    return bind_capture_variable(pattern, cursor, at);
}

/* Parses +text or +$name. A $ is literal unless the variable makes up the whole status. */
static bool parse_status(struct pattern *pattern, struct cursor *cursor, int depth)
{
    const char *at = cursor->at;
    struct bytes text = parse_status_or_error_text(cursor, depth > 0);

    if (cursor->names != NULL && text.size > 1 && text.data[0] == '$') {
        struct bytes name = scan_variable_name(text.data + 1, text.data + text.size);

        if (name.size == text.size - 1) {
            pattern->kind = PATTERN_STATUS_NAME;
            pattern->text = name;
            return bind_capture_variable(pattern, cursor, at);
        }
    }

    pattern->kind = PATTERN_STATUS;
    pattern->text = text;
    return true;
}

/* Parses -CODE or -CODE text. */
static bool parse_error(struct pattern *pattern, struct cursor *cursor, int depth)
{
    struct bytes text = parse_status_or_error_text(cursor, depth > 0);
    bool has_message = memchr(text.data, ' ', text.size) != NULL;

    pattern->kind = has_message ? PATTERN_ERROR : PATTERN_ERROR_CODE;
    pattern->text = text;
    return true;
}

/* Parses !name, which stands for a client library error and therefore cannot be part of a reply. */
static bool parse_failure_pattern(struct pattern *pattern, struct cursor *cursor, int depth)
{
    const char *at = cursor->at++;
    const char *name = cursor->at;

    while (islower((unsigned char)cursor_peek(cursor)) || is_char_in_set(cursor_peek(cursor), "-_"))
        cursor->at++;
    pattern->kind = PATTERN_FAILURE;
    pattern->text = (struct bytes){name, (size_t)(cursor->at - name)};

    if (pattern->text.size == 0 || !is_at_value_end(cursor))
        return false;
    if (depth > 0)
        return cursor_fail(cursor, at, "!%.*s is not allowed inside an array", BYTES_ARG(pattern->text));
    return true;
}

/* Parses an integer or a range such as 3..5. */
static bool parse_range(struct pattern *pattern, struct cursor *cursor)
{
    const char *at = cursor->at;

    pattern->kind = PATTERN_INTEGER;
    if (!cursor_parse_integer(cursor, &pattern->low))
        return false;

    pattern->high = pattern->low;
    if (cursor_consume(cursor, "..") && !cursor_parse_integer(cursor, &pattern->high))
        return false;

    if (!is_at_value_end(cursor))
        return false;
    if (pattern->low > pattern->high)
        return cursor_fail(cursor, at, "invalid range: lower bound is greater than upper bound");
    return true;
}

static struct pattern *add_item(struct pattern *pattern, struct cursor *cursor)
{
    struct pattern *item;

    pattern->items = arena_grow(cursor->arena, pattern->items, pattern->count, sizeof(*pattern->items));
    item = &pattern->items[pattern->count++];
    *item = (struct pattern){0};
    return item;
}

/* Parses one element of an array or set, or one key-value pair of a map. */
static bool parse_item(struct pattern *pattern, struct cursor *cursor, int depth)
{
    bool is_first = pattern->count == 0;
    struct pattern *item = add_item(pattern, cursor);
    size_t checkpoint = cursor->names != NULL ? vars_checkpoint(cursor->names) : 0;
    const char *item_begin = cursor->at;
    const char *item_end;

    if (!parse_value(item, cursor, depth))
        return false;
    item_end = cursor->at;
    cursor_skip_spaces(cursor);

    /* A pattern in braces is a map if its first item is followed by a colon. */
    if (is_first && pattern->kind == PATTERN_SET && cursor_peek(cursor) == ':')
        pattern->kind = PATTERN_MAP;
    if (pattern->kind != PATTERN_MAP)
        return true;

    /* The item is a key, which cannot capture. If it declared a variable, report that as undefined. */
    if (item->kind == PATTERN_NAME && vars_checkpoint(cursor->names) > checkpoint) {
        vars_rollback(cursor->names, checkpoint);
        return cursor_check_variable_defined(cursor, item_begin, item->text);
    }
    if (!cursor_consume(cursor, ":"))
        return cursor_fail(cursor, item_end, "expected \":\" and a value after the map key");
    if (item->kind != PATTERN_BULK && item->kind != PATTERN_NAME && cursor->names != NULL)
        return cursor_fail(cursor, item_begin, "a map key must be \"text\" or $name");

    return parse_value(add_item(pattern, cursor), cursor, depth);
}

/* Consumes the comma that precedes every item but the first. Fails if the comma is missing, or if the
 * collection continues after `...`. `close` is the closing bracket, for the error message. */
static bool parse_separator(const struct pattern *pattern, struct cursor *cursor, char close)
{
    struct bytes next = error_excerpt(cursor, cursor->at);

    if (pattern->has_more)
        return cursor_fail(cursor, cursor->at, "expected %c before %.*s", close, BYTES_ARG(next));
    if (pattern->count > 0 && !cursor_consume(cursor, ","))
        return cursor_fail(cursor, cursor->at, "expected , or %c before %.*s", close, BYTES_ARG(next));
    cursor_skip_spaces(cursor);
    return true;
}

/* Parses an array, set or map, including its brackets. */
static bool parse_collection(struct pattern *pattern, struct cursor *cursor, int depth)
{
    const char *begin = cursor->at++;
    bool is_array = *begin == '[';
    char close = is_array ? ']' : '}';

    if (depth == DEPTH_MAX)
        return cursor_fail(cursor, begin, "brackets are nested more than %d levels deep", DEPTH_MAX);
    pattern->kind = is_array ? PATTERN_ARRAY : PATTERN_SET; /* parse_item may turn a set into a map */

    cursor_skip_spaces(cursor);
    while (cursor_peek(cursor) != close) {
        if (!cursor_is_at_end(cursor) && !parse_separator(pattern, cursor, close))
            return false;
        if (cursor_is_at_end(cursor))
            return cursor_fail(cursor, begin, "missing closing %c", close);

        if (cursor->names != NULL && cursor_consume(cursor, "..."))
            pattern->has_more = true;
        else if (!parse_item(pattern, cursor, depth + 1))
            return false;
        cursor_skip_spaces(cursor);
    }

    cursor->at++;
    return true;
}

/* Calls the parser that the first character selects. The cursor must not be at the end of the input. */
static bool parse_value_by_prefix(struct pattern *pattern, struct cursor *cursor, int depth)
{
    char prefix = *cursor->at;

    /* Without variables, the pattern is a reply to inject, which cannot be a regex, variable or failure. */
    if (cursor->names == NULL && is_char_in_set(prefix, "/$!"))
        return false;

    switch (prefix) {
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
        /* An uppercase letter distinguishes an error code from a negative number. */
        if (cursor->end - cursor->at > 1 && isupper((unsigned char)cursor->at[1]))
            return parse_error(pattern, cursor, depth);
        return parse_range(pattern, cursor);
    case '!':
        return parse_failure_pattern(pattern, cursor, depth);
    case '[':
    case '{':
        return parse_collection(pattern, cursor, depth);
    default:
        if (is_digit(prefix))
            return parse_range(pattern, cursor);
        return parse_constant(pattern, cursor);
    }
}

/* Parses any pattern and records its source text. `depth` is the number of enclosing brackets. */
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
    if (!cursor_is_at_end(cursor))
        return cursor_fail(cursor, cursor->at, "unexpected text after the value");
    return true;
}

bool pattern_to_reply(const struct pattern *pattern, struct cursor *cursor, struct buffer *out)
{
    switch (pattern->kind) {
    case PATTERN_NIL:
        reply_nil(out);
        break;
    case PATTERN_NIL_ARRAY:
        reply_nil_array(out);
        break;
    case PATTERN_INTEGER:
        if (pattern->low != pattern->high)
            return report_missing_value(cursor, pattern->source.data);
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
        return report_missing_value(cursor, pattern->source.data);
    }
    return true;
}
