/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/words.h"

#include "mockd/base/duration.h"
#include "mockd/base/lang/typed_text.h"
#include "mockd/base/table.h"
#include "mockd/base/utf8.h"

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
    utf8_vformat(cursor->error, sizeof(cursor->error), format, args);
    va_end(args);
    return false;
}

void error_add_suggestion(char *error, size_t size, struct bytes word, const char *(*usage)(int index))
{
    size_t used = strlen(error);

    for (int i = 0; usage(i) != NULL; i++) {
        const char *line = usage(i);
        struct bytes name = {line, strcspn(line, " =")};

        if (bytes_differ_by_typo(word, name))
            snprintf(error + used, size - used, "; did you mean %.*s?", BYTES_ARG(name));
    }
}

struct bytes word_omit_value(struct bytes word)
{
    for (size_t i = 0; i < word.size; i++) {
        if (word.data[i] == '=' || bytes_has_prefix(bytes_skip_prefix(word, i), "://"))
            return (struct bytes){word.data, i + 1};
    }
    return word;
}

void error_omit_value(char *error, struct bytes word)
{
    size_t kept = word_omit_value(word).size;
    char *quoted = memmem(error, strlen(error), word.data, kept);
    size_t end = kept;

    if (quoted == NULL)
        return;

    /* The message may have only the start of a long word. */
    while (end < word.size && quoted[end] != '\0' && quoted[end] == word.data[end])
        end++;
    memmove(quoted + kept, quoted + end, strlen(quoted + end) + 1);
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
    return is_letter(c) || c == '_';
}

/* Variable names are C identifiers with an optional lowercase suffix after a dot, as in $A.port. */
struct bytes scan_variable_name(const char *at, const char *end)
{
    const char *next = at;

    if (next == end || !is_name_start(*next))
        return (struct bytes){at, 0};
    while (next < end && (is_name_start(*next) || is_digit(*next)))
        next++;

    /* A dot is part of the name only if a suffix follows it. */
    if (end - next >= 2 && next[0] == '.' && islower((unsigned char)next[1])) {
        next++;
        while (next < end && islower((unsigned char)*next))
            next++;
    }
    return (struct bytes){at, (size_t)(next - at)};
}

size_t scan_lowercase_name(const char *text)
{
    return islower((unsigned char)text[0]) ? strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_-") : 0;
}

bool cursor_check_variable_defined(struct cursor *cursor, const char *at, struct bytes name)
{
    assert(cursor->names != NULL);
    if (vars_get(cursor->names, name, NULL))
        return true;
    return cursor_fail(cursor, at, "undefined variable $%.*s", BYTES_ARG(name));
}

bool cursor_parse_integer(struct cursor *cursor, int64_t *integer)
{
    const char *begin = cursor->at;

    cursor_consume(cursor, "-");
    if (!is_digit(cursor_peek(cursor)))
        return false;
    while (is_digit(cursor_peek(cursor)))
        cursor->at++;
    return bytes_to_integer((struct bytes){begin, (size_t)(cursor->at - begin)}, integer);
}

bool cursor_parse_bounded_integer(struct cursor *cursor, struct bytes word, const char *what, int64_t low,
                                  int64_t high, int64_t *number)
{
    /* bytes_to_integer follows Disque in accepting an empty string and a plus sign, but scenarios do not. */
    bool is_integer = word.size > 0 && word.data[0] != '+' && bytes_to_integer(word, number);

    if (is_integer && *number >= low && *number <= high)
        return true;
    return cursor_fail(cursor, word.data, "%s must be a number from %" PRId64 " to %" PRId64 ", got \"%.*s\"",
                       what, low, high, BYTES_ARG(word_omit_value(word)));
}

bool cursor_parse_duration(struct cursor *cursor, struct bytes word, int64_t *duration_us)
{
    if (duration_parse(word, duration_us))
        return true;
    return cursor_fail(cursor, word.data, "expected " DURATION_FORM ", got \"%.*s\"",
                       BYTES_ARG(word_omit_value(word)));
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

bool word_add_variable(struct word *word, struct cursor *cursor, const char *at, struct bytes name,
                       enum name_form form)
{
    add_word_part(word, cursor, (struct word_part){.text = name, .is_name = true, .form = form});
    return cursor_check_variable_defined(cursor, at, name);
}

/* Returns the name in a ${name} reference at the cursor, or an empty string if there is no reference. */
static struct bytes peek_braced_name(const struct cursor *cursor)
{
    struct bytes rest = {cursor->at, (size_t)(cursor->end - cursor->at)};
    struct bytes name;
    const char *name_end;

    if (cursor->names == NULL || !bytes_has_prefix(rest, "${"))
        return bytes_of("");

    name = scan_variable_name(cursor->at + strlen("${"), cursor->end);
    name_end = name.data + name.size;
    if (name_end == cursor->end || *name_end != '}')
        return bytes_of("");
    return name;
}

bool word_parse_char(struct word *word, struct cursor *cursor, enum name_form form)
{
    struct bytes name = peek_braced_name(cursor);
    const char *at = cursor->at;

    assert(!cursor_is_at_end(cursor));
    if (name.size > 0) {
        cursor->at = name.data + name.size + 1; /* skip the closing brace */
        return word_add_variable(word, cursor, at, name, form);
    }

    /* \$ is a literal dollar sign, so skip the backslash. */
    if (at[0] == '\\' && cursor->end - at > 1 && at[1] == '$')
        cursor->at++;
    word_add(word, cursor, (struct bytes){cursor->at, 1});
    cursor->at++;
    return true;
}

/* Parses a backslash escape in double quotes. An unknown escape yields the character itself. */
static char parse_escape(struct cursor *cursor)
{
    char byte = *cursor->at;
    size_t size = bytes_decode_escape((struct bytes){cursor->at, (size_t)(cursor->end - cursor->at)}, &byte);

    cursor->at += size > 0 ? size : 1;
    return byte;
}

/* Moves any text in `decoded` to the end of the word. */
static void flush_decoded_text(struct word *word, struct cursor *cursor, struct buffer *decoded)
{
    if (decoded->size > 0)
        word_add(word, cursor, arena_move_buffer(cursor->arena, decoded));
}

bool word_parse_quoted(struct word *word, struct cursor *cursor)
{
    const char *begin = cursor->at++;
    char quote = *begin;
    /* The text from an escape to the next variable, which becomes one part. */
    [[gnu::cleanup(buffer_fini)]] struct buffer decoded = {0};

    assert(quote == '"' || quote == '\'');

    /* Start with an empty part, so that even "" produces a word with one part. */
    add_word_part(word, cursor, (struct word_part){.text = {cursor->at, 0}});

    while (cursor->at < cursor->end && *cursor->at != '\n') {
        const char *at = cursor->at;
        bool is_escape = *at == '\\' && cursor->end - at > 1 && at[1] != '\n';
        bool is_variable = *at == '$' && peek_braced_name(cursor).size > 0;

        if (*at == quote) {
            flush_decoded_text(word, cursor, &decoded);
            cursor->at++;
            return true;
        }

        if (is_escape && quote == '"') {
            cursor->at++;
            buffer_add_char(&decoded, parse_escape(cursor));
        } else if (is_escape && is_char_in_set(at[1], "'$")) {
            buffer_add_char(&decoded, at[1]);
            cursor->at += 2;
        } else if (decoded.size > 0 && !is_variable) {
            buffer_add_char(&decoded, *cursor->at++);
        } else {
            flush_decoded_text(word, cursor, &decoded);
            if (!word_parse_char(word, cursor, NAME_PLAIN))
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
    struct bytes part;

    while (bytes_split(&string, '$', &part)) {
        buffer_add_escaped(out, part);
        buffer_add_text(out, bytes_has_prefix(string, "{") ? "\\$" : "$"); /* prevent variable expansion */
    }
    buffer_add_escaped(out, part);
}

void string_print(struct bytes string, struct buffer *out)
{
    buffer_add_char(out, '"');
    print_escaped(string, out);
    buffer_add_char(out, '"');
}

/* Returns true if the parser would take part of an unquoted word, or of its value if it is KEY=VALUE, for a
 * typing mistake, such as a typographic quote. */
static bool resembles_mistake(struct bytes word)
{
    struct bytes value = word;

    bytes_next_token(&value, '=');
    if (typed_text_find_lookalike(word).at != NULL || typed_text_find_lookalike(value).at != NULL)
        return true;
    return typed_text_find_unusual(word).at != NULL;
}

/* Returns true if `word` is empty, looks like a comment or contains a special or invisible character. */
static bool needs_quotes(struct bytes word)
{
    if (word.size == 0 || word.data[0] == '#' || !utf8_is_visible(word))
        return true;
    for (size_t i = 0; i < word.size; i++)
        if (is_char_in_set(word.data[i], " \"'\\$"))
            return true;
    return resembles_mistake(word);
}

void word_print(struct bytes word, struct buffer *out)
{
    if (needs_quotes(word))
        string_print(word, out);
    else
        buffer_add_bytes(out, word);
}

void word_expand(const struct word *word, const struct vars *vars, struct buffer *out)
{
    for (size_t i = 0; i < word->count; i++) {
        const struct word_part *part = &word->parts[i];
        struct bytes text = part->text;

        /* An unbound variable expands to nothing. */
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
    struct bytes name;
    const char *name_end;

    if (cursor->names == NULL || cursor_peek(cursor) != '$')
        return bytes_of("");

    name = scan_variable_name(cursor->at + 1, cursor->end);
    name_end = name.data + name.size;
    if (name_end < cursor->end && !is_space(*name_end))
        return bytes_of("");
    return name;
}

static bool is_key_char(char c)
{
    return islower((unsigned char)c) || is_digit(c) || is_char_in_set(c, "_-.");
}

/* Returns the key if the cursor is at a KEY=VALUE option, or an empty string otherwise. */
static struct bytes peek_option_key(const struct cursor *cursor)
{
    const char *key_end = cursor->at;

    while (key_end < cursor->end && is_key_char(*key_end))
        key_end++;
    if (key_end == cursor->end || *key_end != '=')
        return (struct bytes){cursor->at, 0};
    return (struct bytes){cursor->at, (size_t)(key_end - cursor->at)};
}

static bool is_at_word_end(const struct cursor *cursor)
{
    return cursor_is_at_end(cursor) || is_space(*cursor->at);
}

static bool is_at_quote(const struct cursor *cursor)
{
    return cursor_peek(cursor) == '"' || cursor_peek(cursor) == '\'';
}

bool cursor_check_no_lookalike(struct cursor *cursor, struct bytes word)
{
    struct lookalike lookalike = typed_text_find_lookalike(word);

    return lookalike.at == NULL || cursor_fail(cursor, lookalike.at, "%s", lookalike.error);
}

static bool fail_after_quote(struct cursor *cursor)
{
    struct bytes rest = cursor_next_word(cursor);

    if (!cursor_check_no_lookalike(cursor, rest))
        return false;
    return cursor_fail(cursor, rest.data, "expected a space after the closing quote");
}

bool words_parse_next(struct words *words, struct cursor *cursor, bool allow_key)
{
    struct word *word = words_add(words, cursor);
    struct bytes name;

    assert(!is_at_word_end(cursor));
    word->is_quoted = is_at_quote(cursor);
    word->key = allow_key ? peek_option_key(cursor) : bytes_of("");
    if (word->key.size > 0)
        cursor->at += word->key.size + 1; /* skip the key and the = */

    const char *value_at = cursor->at;

    /* A variable needs no braces if it is the whole value. */
    name = peek_bare_name(cursor);
    if (name.size > 0) {
        if (!word_add_variable(word, cursor, cursor->at, name, NAME_PLAIN))
            return false;
        cursor->at = name.data + name.size;
    }

    while (!is_at_word_end(cursor) && !is_at_quote(cursor))
        if (!word_parse_char(word, cursor, NAME_PLAIN))
            return false;
    if (!cursor_check_no_lookalike(cursor, (struct bytes){value_at, (size_t)(cursor->at - value_at)}))
        return false;

    /* A quote can open in the middle of a word, but the closing quote must end the word. */
    if (is_at_quote(cursor)) {
        if (!word_parse_quoted(word, cursor))
            return false;
        if (!is_at_word_end(cursor))
            return fail_after_quote(cursor);
    }

    cursor_skip_spaces(cursor);
    return true;
}

struct plain_word plain_word_next(struct bytes *line, struct arena *arena)
{
    struct bytes text = bytes_trim(*line);
    struct cursor cursor = {.at = text.data, .end = text.data + text.size, .arena = arena};
    struct words words = {0};
    struct plain_word word = {.is_quoted = is_at_quote(&cursor)};

    if (word.is_quoted) {
        word.is_quoted = word_parse_quoted(words_add(&words, &cursor), &cursor);
    } else if (text.size > 0 && !words_parse_next(&words, &cursor, false)) {
        struct bytes bare = bytes_next_word(line);

        /* Outside an option's value, a quote that does not parse is an apostrophe, as in "don't". */
        if (memchr(bare.data, '\'', bare.size) != NULL && memchr(bare.data, '=', bare.size) == NULL)
            return (struct plain_word){.source = bare, .value = arena_copy(arena, bare)};
    }

    word.source = bytes_trim((struct bytes){text.data, (size_t)(cursor.at - text.data)});
    word.value = words.count > 0 ? word_to_string(words.list, NULL, arena) : bytes_of("");
    if (word.is_quoted)
        word.source = (struct bytes){word.source.data + 1, word.source.size - 2};

    const char *end = word.source.data + word.source.size;

    if (bytes_has_prefix(word.source, "$"))
        word.is_variable = bytes_has_prefix(word.source, "${") ||
                           scan_variable_name(word.source.data + 1, end).size == word.source.size - 1;
    *line = (struct bytes){cursor.at, (size_t)(cursor.end - cursor.at)};
    return word;
}

/* Adds the word's key, if any, to `keys`. Rejects a repeated key, because one value would be ignored. */
static bool add_key(struct table *keys, const struct word *word, struct cursor *cursor)
{
    if (word->key.size == 0 || table_add_key(keys, word->key))
        return true;
    return cursor_fail(cursor, word->at, "%.*s= is given twice", BYTES_ARG(word->key));
}

bool words_parse(struct words *words, struct cursor *cursor, bool allow_keys)
{
    [[gnu::cleanup(table_fini)]] struct table keys = {0};

    cursor_skip_spaces(cursor);
    while (!cursor_is_at_end(cursor)) {
        if (!words_parse_next(words, cursor, allow_keys))
            return false;
        if (!add_key(&keys, &words->list[words->count - 1], cursor))
            return false;
    }
    return true;
}

bool words_contain_nul(const struct words *words, const struct vars *vars)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    for (size_t i = 0; i < words->count; i++)
        word_expand(&words->list[i], vars, &text);
    return bytes_contain_nul(buffer_bytes(&text));
}

const bool *words_list_quoted(const struct words *words, struct arena *arena)
{
    bool *is_quoted = arena_new(arena, words->count + 1, sizeof(*is_quoted));

    for (size_t i = 0; i < words->count; i++)
        is_quoted[i] = words->list[i].is_quoted;
    return is_quoted;
}

const char *const *words_to_strings(const struct words *words, const struct vars *vars, struct arena *arena)
{
    const char **texts = arena_new(arena, words->count + 1, sizeof(*texts));

    for (size_t i = 0; i < words->count; i++)
        texts[i] = word_to_string(&words->list[i], vars, arena).data;
    return texts;
}
