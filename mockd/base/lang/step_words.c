/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/step_words.h"

#include "mockd/base/duration.h"

enum lex_state {
    AT_VALUE, /* at the start of a value */
    IN_STRING,
    IN_LINE, /* inside a status or error */
    IN_REGEX,
    IN_OTHER, /* after a string, or inside or after any other value */
};

/* Returns the state that follows the character `c` of a pattern, and updates the bracket nesting depth. */
static enum lex_state next_lexer_state(enum lex_state state, char c, int *depth)
{
    bool ends_line = *depth > 0 && is_char_in_set(c, ",]}");

    /* Punctuation has no structural meaning inside a regex, status, error or string. */
    if (state == IN_REGEX || is_space(c))
        return state;
    if (state == IN_LINE && !ends_line)
        return IN_LINE;
    if (state == IN_STRING)
        return c == '"' ? IN_OTHER : IN_STRING;

    switch (c) {
    case '[':
    case '{':
        (*depth)++;
        return AT_VALUE;
    case ']':
    case '}':
        (*depth)--;
        return IN_OTHER;
    case ',':
    case ':':
        return AT_VALUE;
    case '"':
        return state == AT_VALUE ? IN_STRING : IN_OTHER;
    case '/':
        return state == AT_VALUE ? IN_REGEX : IN_OTHER;
    case '+':
    case '-':
        return state == AT_VALUE ? IN_LINE : IN_OTHER;
    default:
        return IN_OTHER;
    }
}

/* Returns true if the rest of the line is whitespace followed by `for DURATION`. */
static bool is_at_for_clause(const struct cursor *cursor)
{
    struct cursor ahead = *cursor;
    int64_t duration_us;

    if (!is_space(cursor_peek(&ahead)) || !bytes_equal_text(cursor_next_word(&ahead), "for"))
        return false;
    if (!duration_parse(cursor_next_word(&ahead), &duration_us))
        return false;
    return cursor_next_word(&ahead).size == 0;
}

/* Returns the end of a status or error, which extends to a trailing `for DURATION` or the end of the line. */
static const char *find_status_end(const struct cursor *cursor)
{
    struct cursor ahead = *cursor;

    while (!cursor_is_at_end(&ahead) && !is_at_for_clause(&ahead))
        ahead.at++;
    return ahead.at;
}

/* Parses a variable in a pattern. $name stands for a whole string or status, and ${name} for a substring. */
static bool parse_pattern_variable(struct word *word, struct cursor *cursor, enum lex_state state)
{
    const char *dollar = cursor->at;
    bool starts_status = state == IN_LINE && dollar[-1] == '+';
    struct bytes name = {0};

    if (cursor->names != NULL && (state == AT_VALUE || starts_status))
        name = scan_variable_name(dollar + 1, cursor->end);
    if (name.size == 0)
        return word_parse_char(word, cursor, state == IN_STRING ? NAME_ESCAPED : NAME_PLAIN);

    cursor->at = name.data + name.size;
    return word_add_variable(word, cursor, dollar, name, starts_status ? NAME_PLAIN : NAME_QUOTED);
}

/* Parses a pattern as a single word. Its text is kept verbatim for pattern_parse, except for variables. */
static bool parse_pattern_word(struct words *words, struct cursor *cursor)
{
    struct word *word = words_add(words, cursor);
    bool is_status_or_error = is_char_in_set(*cursor->at, "+-");
    const char *end = is_status_or_error ? find_status_end(cursor) : cursor->end;
    enum lex_state state = AT_VALUE;
    int depth = 0;

    while (cursor->at < end) {
        const char *at = cursor->at;
        bool allows_spaces = is_status_or_error || state == IN_STRING || depth > 0;

        if (is_space(*at) && !allows_spaces)
            break;

        /* An escaped character does not affect the state. Statuses and errors have no escapes. */
        if (*at == '\\' && state != IN_LINE && end - at > 1) {
            word_add(word, cursor, (struct bytes){at, 2});
            cursor->at += 2;
            continue;
        }

        if (*at == '$') {
            if (!parse_pattern_variable(word, cursor, state))
                return false;
        } else {
            word_add(word, cursor, (struct bytes){at, 1});
            cursor->at++;
        }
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
static bool is_pattern_expected(const struct words *words, bool has_colon, char next)
{
    if (next == '\'') /* a single-quoted pattern is parsed as an ordinary word */
        return false;

    /* In an `expect` step, only a string, regex or variable is a pattern. */
    if (words->count > 0 && word_equals_nocase(&words->list[0], "expect"))
        return is_char_in_set(next, "\"/$");

    /* In a fault, a pattern follows `reply`, but only after the colon that introduces the action. */
    return has_colon && word_equals_nocase(&words->list[words->count - 1], "reply");
}

/* Parses an ordinary word. An option stays one word, but its value must not have typographic quotes either.
 */
static bool parse_plain_word(struct words *words, struct cursor *cursor)
{
    struct cursor ahead = *cursor;
    struct bytes value = cursor_next_word(&ahead);
    struct bytes key;
    bool is_option = bytes_split(&value, '=', &key) && scan_lowercase_name(key.data) == key.size;
    bool is_quoted = value.size > 0 && is_char_in_set(value.data[0], "\"'");

    if (is_option && !is_quoted && !cursor_check_no_lookalike(cursor, value))
        return false;
    return words_parse_next(words, cursor, false);
}

bool step_words_parse(struct words *words, struct cursor *cursor)
{
    bool has_colon = false;

    cursor_skip_spaces(cursor);
    while (!cursor_is_at_end(cursor)) {
        bool ok;

        if (is_pattern_expected(words, has_colon, *cursor->at))
            ok = parse_pattern_word(words, cursor);
        else
            ok = parse_plain_word(words, cursor);
        if (!ok)
            return false;

        if (word_equals(&words->list[words->count - 1], ":"))
            has_colon = true;
    }
    return true;
}
