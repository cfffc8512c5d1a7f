/* SPDX-License-Identifier: MIT */
#include "mockd/base/words.h"

#include "mockd/base/duration.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

bool cursor_fail(struct cursor *cursor, const char *at, const char *format, ...)
{
    va_list args;

    if (cursor->error_at != NULL)
        return false;
    cursor->error_at = at;
    va_start(args, format);
    vsnprintf(cursor->error, sizeof(cursor->error), format, args);
    va_end(args);
    return false;
}

void error_add_suggestion(char *error, size_t size, struct bytes word, const char *(*usage)(int index))
{
    size_t used = strlen(error);
    const char *line;

    for (int i = 0; (line = usage(i)) != NULL; i++) {
        struct bytes name = {line, strcspn(line, " =")};

        if (bytes_differ_by_typo(word, name))
            snprintf(error + used, size - used, "; did you mean %.*s?", BYTES_ARG(name));
    }
}

void cursor_skip_spaces(struct cursor *cursor)
{
    while (cursor->at < cursor->end && is_space(*cursor->at))
        cursor->at++;
    if (cursor->allow_comments && cursor_peek(cursor) == '#')
        cursor->at = cursor->end;
}

bool cursor_consume(struct cursor *cursor, const char *text)
{
    size_t size = strlen(text);

    if ((size_t)(cursor->end - cursor->at) < size || memcmp(cursor->at, text, size) != 0)
        return false;
    cursor->at += size;
    return true;
}

struct bytes cursor_next_word(struct cursor *cursor)
{
    const char *begin;

    cursor_skip_spaces(cursor);
    begin = cursor->at;
    while (cursor->at < cursor->end && !is_space(*cursor->at))
        cursor->at++;
    return (struct bytes){begin, (size_t)(cursor->at - begin)};
}

static bool is_name_start(char c)
{
    return isalpha((unsigned char)c) || c == '_';
}

/* Variable names are C identifiers with an optional lowercase suffix after a dot, as in $A.port. */
struct bytes scan_variable_name(const char *at, const char *end)
{
    const char *dot, *p = at;

    if (p == end || !is_name_start(*p))
        return (struct bytes){at, 0};
    while (p < end && (is_name_start(*p) || is_digit(*p)))
        p++;
    dot = p;
    if (p < end && *p == '.')
        for (p++; p < end && islower((unsigned char)*p);)
            p++;
    if (p == dot + 1)
        p = dot;
    return (struct bytes){at, (size_t)(p - at)};
}

size_t scan_lowercase_name(const char *text)
{
    return islower((unsigned char)text[0]) ? strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_-") : 0;
}

bool cursor_check_variable_defined(struct cursor *cursor, const char *at, struct bytes name)
{
    assert(cursor->names != NULL);
    return vars_get(cursor->names, name, NULL) ||
           cursor_fail(cursor, at, "undefined variable $%.*s", BYTES_ARG(name));
}

bool cursor_parse_integer(struct cursor *cursor, int64_t *integer)
{
    const char *begin = cursor->at, *digits;

    cursor_consume(cursor, "-");
    digits = cursor->at;
    while (is_digit(cursor_peek(cursor)))
        cursor->at++;
    return cursor->at > digits &&
           bytes_to_integer((struct bytes){begin, (size_t)(cursor->at - begin)}, integer);
}

bool cursor_parse_bounded_integer(struct cursor *cursor, struct bytes word, const char *what, int64_t low,
                                  int64_t high, int64_t *number)
{
    if (word.size > 0 && word.data[0] != '+' && bytes_to_integer(word, number) && *number >= low &&
        *number <= high)
        return true;
    return cursor_fail(cursor, word.data, "%s must be a number from %" PRId64 " to %" PRId64 ", got \"%.*s\"",
                       what, low, high, BYTES_ARG(word));
}

bool cursor_parse_duration(struct cursor *cursor, struct bytes word, int64_t *duration_us)
{
    return duration_parse(word, duration_us) ||
           cursor_fail(cursor, word.data,
                       "expected a duration with a unit, such as 50ms, 10s, 5m, 2h or 1d, got \"%.*s\"",
                       BYTES_ARG(word));
}

static void add_word_part(struct word *word, struct cursor *cursor, struct word_part part)
{
    word->parts = arena_grow(cursor->arena, word->parts, word->count, sizeof(part));
    word->parts[word->count++] = part;
}

void word_add(struct word *word, struct cursor *cursor, struct bytes bytes)
{
    struct word_part *last = word->count > 0 ? &word->parts[word->count - 1] : NULL;

    /* Merge literal text into the previous part if the two are contiguous in the source. */
    if (last != NULL && !last->is_name && last->text.data + last->text.size == bytes.data)
        last->text.size += bytes.size;
    else
        add_word_part(word, cursor, (struct word_part){.text = bytes});
}

/* Appends a variable reference to the word. Records an error at `at` if the variable is not bound. */
static bool add_variable_reference(struct word *word, struct cursor *cursor, const char *at,
                                   struct bytes name, enum name_form form)
{
    add_word_part(word, cursor, (struct word_part){.text = name, .is_name = true, .form = form});
    return cursor_check_variable_defined(cursor, at, name);
}

/* Returns the name in a ${name} reference at the cursor, or an empty string if there is no reference. */
static struct bytes peek_braced_name(const struct cursor *cursor)
{
    struct bytes name = {0};

    if (cursor->names != NULL && cursor->end - cursor->at >= 4 && cursor->at[0] == '$' &&
        cursor->at[1] == '{')
        name = scan_variable_name(cursor->at + 2, cursor->end);
    if (name.size > 0 && (name.data + name.size == cursor->end || name.data[name.size] != '}'))
        name.size = 0;
    return name;
}

bool word_parse_char(struct word *word, struct cursor *cursor, enum name_form form)
{
    struct bytes name = peek_braced_name(cursor);
    const char *at = cursor->at;

    assert(!cursor_is_at_end(cursor));
    if (name.size > 0) {
        cursor->at = name.data + name.size + 1;
        return add_variable_reference(word, cursor, at, name, form);
    }
    if (at[0] == '\\' && cursor->end - at > 1 && at[1] == '$')
        cursor->at++;
    word_add(word, cursor, (struct bytes){cursor->at++, 1});
    return true;
}

/* Parses a backslash escape in double quotes. An unknown escape yields the character itself. */
static void parse_escape(struct word *word, struct cursor *cursor)
{
    char byte = *cursor->at;
    size_t size = bytes_decode_escape((struct bytes){cursor->at, (size_t)(cursor->end - cursor->at)}, &byte);

    cursor->at += size > 0 ? size : 1;
    word_add(word, cursor, arena_copy(cursor->arena, (struct bytes){&byte, 1}));
}

bool word_parse_quoted(struct word *word, struct cursor *cursor)
{
    const char *begin = cursor->at++;

    assert(*begin == '"' || *begin == '\'');
    /* Start with an empty part, so that even "" produces a word with one part. */
    add_word_part(word, cursor, (struct word_part){.text = {cursor->at, 0}});
    while (cursor->at < cursor->end && *cursor->at != '\n') {
        const char *at = cursor->at;
        bool is_escape = *at == '\\' && cursor->end - at > 1 && at[1] != '\n';

        if (*at == *begin) {
            cursor->at++;
            return true;
        }
        if (is_escape && *begin == '"') {
            cursor->at++;
            parse_escape(word, cursor);
        } else if (is_escape && at[1] == '\'') {
            word_add(word, cursor, (struct bytes){at + 1, 1});
            cursor->at += 2;
        } else if (!word_parse_char(word, cursor, NAME_PLAIN)) {
            return false;
        }
    }
    return cursor_fail(cursor, begin, "missing closing quote");
}

bool string_parse(const char *quoted, struct arena *arena, struct bytes *text)
{
    struct cursor cursor = {.at = quoted, .end = quoted + strlen(quoted), .arena = arena};
    struct word string = {0};

    if (!word_parse_quoted(&string, &cursor) || !cursor_is_at_end(&cursor))
        return false;
    *text = word_to_string(&string, NULL, arena);
    return true;
}

/* Appends `string` with scenario escape sequences, without surrounding quotes. */
static void print_escaped(struct bytes string, struct buffer *out)
{
    for (size_t i = 0; i < string.size; i++) {
        if (string.data[i] == '$' && i + 1 < string.size && string.data[i + 1] == '{')
            buffer_add_char(out, '\\'); /* prevent variable expansion */
        buffer_add_escaped(out, (struct bytes){string.data + i, 1});
    }
}

void string_print(struct bytes string, struct buffer *out)
{
    buffer_add_char(out, '"');
    print_escaped(string, out);
    buffer_add_char(out, '"');
}

void word_print(struct bytes word, struct buffer *out)
{
    size_t plain = 0;

    while (plain < word.size && isgraph((unsigned char)word.data[plain]) &&
           strchr("\"'\\$", word.data[plain]) == NULL)
        plain++;
    if (plain == word.size && plain > 0 && word.data[0] != '#')
        buffer_add_bytes(out, word);
    else
        string_print(word, out);
}

void word_expand(const struct word *word, const struct vars *vars, struct buffer *out)
{
    for (size_t i = 0; i < word->count; i++) {
        const struct word_part *part = &word->parts[i];
        struct bytes text = part->text;

        if (part->is_name && !vars_get(vars, part->text, &text))
            continue;
        if (part->form == NAME_PLAIN)
            buffer_add_bytes(out, text);
        else if (part->form == NAME_ESCAPED)
            print_escaped(text, out);
        else
            string_print(text, out);
    }
}

struct bytes word_to_string(const struct word *word, const struct vars *vars, struct arena *arena)
{
    struct buffer text = {0};

    word_expand(word, vars, &text);
    return arena_move_buffer(arena, &text);
}

bool word_is_literal(const struct word *word)
{
    for (size_t i = 0; i < word->count; i++)
        if (word->parts[i].is_name)
            return false;
    return true;
}

struct bytes word_get_literal_prefix(const struct word *word)
{
    return word->count == 0 || word->parts[0].is_name ? bytes_of("") : word->parts[0].text;
}

bool word_equals(const struct word *word, const char *text)
{
    return !word->is_quoted && word->count == 1 && bytes_equal_text(word_get_literal_prefix(word), text);
}

struct word *words_add(struct words *words, struct cursor *cursor)
{
    struct word *word;

    words->list = arena_grow(cursor->arena, words->list, words->count, sizeof(*words->list));
    word = &words->list[words->count++];
    *word = (struct word){.at = cursor->at};
    return word;
}

/* Returns the variable name if the word at the cursor is exactly $name, or an empty string otherwise. */
static struct bytes peek_bare_name(const struct cursor *cursor)
{
    struct bytes name = {0};

    if (cursor->names != NULL && cursor_peek(cursor) == '$')
        name = scan_variable_name(cursor->at + 1, cursor->end);
    if (name.size > 0 && name.data + name.size < cursor->end && !is_space(name.data[name.size]))
        name.size = 0;
    return name;
}

/* Returns the key if the cursor is at a KEY=VALUE option, or an empty string otherwise. */
static struct bytes peek_option_key(const struct cursor *cursor)
{
    const char *p = cursor->at;

    while (p < cursor->end &&
           (islower((unsigned char)*p) || is_digit(*p) || *p == '_' || *p == '-' || *p == '.'))
        p++;
    return (struct bytes){cursor->at, p < cursor->end && *p == '=' ? (size_t)(p - cursor->at) : 0};
}

/* Parses one word and skips any trailing whitespace. The cursor must be at the start of the word. */
static bool parse_word(struct words *words, struct cursor *cursor, bool allow_key)
{
    struct word *word = words_add(words, cursor);
    struct bytes name;

    assert(!cursor_is_at_end(cursor) && !is_space(*cursor->at));
    word->is_quoted = *cursor->at == '"' || *cursor->at == '\'';
    word->key = allow_key ? peek_option_key(cursor) : bytes_of("");
    if (word->key.size > 0)
        cursor->at += word->key.size + 1;
    name = peek_bare_name(cursor);
    if (name.size > 0) {
        cursor->at = name.data + name.size;
        if (!add_variable_reference(word, cursor, name.data - 1, name, NAME_PLAIN))
            return false;
    }
    while (cursor->at < cursor->end && !is_space(*cursor->at)) {
        bool is_quoted = *cursor->at == '"' || *cursor->at == '\'';

        if (!(is_quoted ? word_parse_quoted(word, cursor) : word_parse_char(word, cursor, NAME_PLAIN)))
            return false;
        if (is_quoted && cursor->at < cursor->end && !is_space(*cursor->at))
            return cursor_fail(cursor, cursor->at, "expected a space after the closing quote");
    }
    cursor_skip_spaces(cursor);
    return true;
}

/* Rejects a repeated KEY=VALUE option, because one of the values would be ignored. */
static bool check_last_key_is_new(const struct words *words, struct cursor *cursor)
{
    const struct word *last = &words->list[words->count - 1];

    if (last->key.size == 0)
        return true;
    for (const struct word *word = words->list; word < last; word++)
        if (bytes_equal(word->key, last->key))
            return cursor_fail(cursor, last->at, "%.*s= is given twice", BYTES_ARG(last->key));
    return true;
}

bool words_parse(struct words *words, struct cursor *cursor, bool allow_keys)
{
    cursor_skip_spaces(cursor);
    while (!cursor_is_at_end(cursor))
        if (!parse_word(words, cursor, allow_keys) || !check_last_key_is_new(words, cursor))
            return false;
    return true;
}

/* ---- Tokenizing mockd steps ---- */

enum lex_state {
    AT_VALUE, /* at the start of a value */
    IN_STRING,
    IN_LINE, /* inside a status or error */
    IN_REGEX,
    IN_OTHER, /* after a string, or inside or after any other value */
};

static bool is_char_in_set(char c, const char *characters)
{
    return c != '\0' && strchr(characters, c) != NULL;
}

static enum lex_state next_lexer_state(enum lex_state state, char c, int *depth)
{
    bool ends_line = *depth > 0 && is_char_in_set(c, ",]}");

    if (state == IN_REGEX || is_space(c) || (state == IN_LINE && !ends_line))
        return state;
    if (state == IN_STRING)
        return c == '"' ? IN_OTHER : IN_STRING;
    *depth += (c == '[' || c == '{') - (c == ']' || c == '}');
    if (is_char_in_set(c, "[{,:"))
        return AT_VALUE;
    if (state == AT_VALUE && is_char_in_set(c, "\"+-/"))
        return c == '"' ? IN_STRING : c == '/' ? IN_REGEX : IN_LINE;
    return IN_OTHER;
}

/* Returns the end of a status or error, which extends to a trailing `for DURATION` or the end of the line. */
static const char *find_status_end(const struct cursor *cursor)
{
    struct cursor at = *cursor;
    int64_t duration_us;

    for (; !cursor_is_at_end(&at); at.at++) {
        struct cursor end = at;

        if (is_space(*at.at) && bytes_equal_text(cursor_next_word(&end), "for") &&
            duration_parse(cursor_next_word(&end), &duration_us) && cursor_next_word(&end).size == 0)
            break;
    }
    return at.at;
}

/* Parses a variable in a pattern. $name stands for a whole string or status, and ${name} for a substring. */
static bool parse_pattern_variable(struct word *word, struct cursor *cursor, enum lex_state state)
{
    const char *at = cursor->at;
    struct bytes name = {0};

    if (cursor->names != NULL && (state == AT_VALUE || (state == IN_LINE && at[-1] == '+')))
        name = scan_variable_name(at + 1, cursor->end);
    if (name.size == 0)
        return word_parse_char(word, cursor, state == IN_STRING ? NAME_ESCAPED : NAME_PLAIN);
    cursor->at = name.data + name.size;
    return add_variable_reference(word, cursor, at, name, state == AT_VALUE ? NAME_QUOTED : NAME_PLAIN);
}

static bool parse_pattern_word(struct words *words, struct cursor *cursor)
{
    struct word *word = words_add(words, cursor);
    bool is_line = is_char_in_set(*cursor->at, "+-");
    const char *end = is_line ? find_status_end(cursor) : cursor->end;
    enum lex_state state = AT_VALUE;
    int depth = 0;

    while (cursor->at < end && (is_line || state == IN_STRING || depth > 0 || !is_space(*cursor->at))) {
        const char *at = cursor->at;
        size_t size = state != IN_LINE && *at == '\\' && end - at > 1 ? 2 : 1;

        if (*at != '$') {
            word_add(word, cursor, (struct bytes){at, size});
            cursor->at += size;
        } else if (!parse_pattern_variable(word, cursor, state)) {
            return false;
        }
        if (size == 1)
            state = next_lexer_state(state, *at, &depth);
    }
    cursor_skip_spaces(cursor);
    return true;
}

static bool word_equals_nocase(const struct word *word, const char *text)
{
    return !word->is_quoted && word->count == 1 &&
           bytes_equal_text_nocase(word_get_literal_prefix(word), text);
}

/* Returns true if the next word is a pattern, as in `fault A : reply VALUE` or `expect A ADDJOB "queue"`. */
static bool is_pattern_expected(const struct words *words, char next)
{
    if (next == '\'') /* a single-quoted pattern is parsed as an ordinary word */
        return false;
    if (words->count > 0 && word_equals_nocase(&words->list[0], "expect"))
        return is_char_in_set(next, "\"/$");
    for (size_t i = 0; i + 1 < words->count; i++)
        if (word_equals_nocase(&words->list[i], ":"))
            return word_equals_nocase(&words->list[words->count - 1], "reply");
    return false;
}

bool words_parse_step_args(struct words *words, struct cursor *cursor)
{
    bool ok = true;

    cursor_skip_spaces(cursor);
    while (ok && !cursor_is_at_end(cursor))
        ok = is_pattern_expected(words, *cursor->at) ? parse_pattern_word(words, cursor)
                                                     : parse_word(words, cursor, false);
    return ok;
}

bool words_contain_nul(const struct words *words, const struct vars *vars)
{
    struct buffer text = {0};
    bool has_nul;

    for (size_t i = 0; i < words->count; i++)
        word_expand(&words->list[i], vars, &text);
    has_nul = bytes_contain_nul(buffer_bytes(&text));
    buffer_fini(&text);
    return has_nul;
}

const char *const *words_to_strings(const struct words *words, const struct vars *vars, struct arena *arena)
{
    const char **texts = arena_new(arena, words->count + 1, sizeof(*texts));

    for (size_t i = 0; i < words->count; i++)
        texts[i] = word_to_string(&words->list[i], vars, arena).data;
    return texts;
}
