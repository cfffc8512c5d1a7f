/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_LANG_WORDS_H
#define MOCKD_BASE_LANG_WORDS_H

#include "mockd/base/arena.h"
#include "mockd/base/lang/vars.h"

/* Tokenizer for scenario lines. Words are split and quoted as in redis-cli, and may refer to variables as
 * $name or ${name}. */

/* A parsing position in a scenario. Parsing functions advance the cursor past the text they consume. On
 * failure, they record an error in the cursor and return false. */
struct cursor {
    const char *at;
    const char *end;      /* end of the line or of the expected reply */
    struct arena *arena;  /* owns all parsed data */
    struct vars *names;   /* variables in scope, or NULL to treat $ as a literal character */
    bool allow_comments;  /* true if a word starting with # begins a comment */
    const char *error_at; /* position of the first error, or NULL */
    char error[300];
};

/* Records an error at `at` unless an error was already recorded. Always returns false. */
[[gnu::format(printf, 3, 4)]]
bool cursor_fail(struct cursor *cursor, const char *at, const char *format, ...);

static inline bool cursor_is_at_end(const struct cursor *cursor)
{
    return cursor->at == cursor->end;
}

/* Returns the next character without consuming it, or NUL at the end of the input. */
static inline char cursor_peek(const struct cursor *cursor)
{
    return cursor->at < cursor->end ? *cursor->at : '\0';
}

/* Appends "; did you mean NAME?" to `error` if `word` looks like a typo of the first word of a usage line.
 * `usage` must return the line with the given 0-based index, or NULL past the last line. */
void error_add_suggestion(char *error, size_t size, struct bytes word, const char *(*usage)(int index));

/* Returns what an error may quote of an unexpected word. What follows NAME= or SCHEME: may be a password. */
struct bytes word_omit_value(struct bytes word);

/* Applies word_omit_value where `error` quotes `word`. */
void error_omit_value(char *error, struct bytes word);

/* Skips whitespace, and also skips a trailing comment if comments are allowed. */
void cursor_skip_spaces(struct cursor *cursor);

/* Consumes `text` and returns true if the input at the cursor starts with `text`. */
bool cursor_consume(struct cursor *cursor, const char *text);

/* Consumes and returns the next whitespace-delimited word, or an empty string at the end of the line. */
struct bytes cursor_next_word(struct cursor *cursor);

/* Returns the variable name starting at `at` (just after the $), or an empty string if there is none. */
struct bytes scan_variable_name(const char *at, const char *end);

/* Returns the length of the client or fault name at the start of `text`, or 0 if there is none. Such names
 * match [a-z][a-z0-9_-]*. */
size_t scan_lowercase_name(const char *text);

/* Records an error and returns false if an unquoted word has a typographic quote or a non-breaking space. */
bool cursor_check_no_lookalike(struct cursor *cursor, struct bytes word);

/* Returns true if `name` is bound. Otherwise, records an error at `at` and returns false. */
bool cursor_check_variable_defined(struct cursor *cursor, const char *at, struct bytes name);

/* Parses an optionally negative decimal integer. Returns false if there are no digits or on overflow. */
bool cursor_parse_integer(struct cursor *cursor, int64_t *integer);

/* Parses `word` as an integer from `low` to `high` inclusive. `what` names the value in error messages. */
bool cursor_parse_bounded_integer(struct cursor *cursor, struct bytes word, const char *what, int64_t low,
                                  int64_t high, int64_t *number);

/* Parses `word` as a duration, such as "50ms". Records an error if the duration is invalid. */
bool cursor_parse_duration(struct cursor *cursor, struct bytes word, int64_t *duration_us);

/* An argument, string or regex, stored as a sequence of literal text and variable references. */
struct word {
    struct word_part {
        struct bytes text; /* literal text or a variable name */
        bool is_name;
        enum name_form {
            NAME_PLAIN,
            NAME_ESCAPED, /* escape the value for use inside a quoted string */
            NAME_QUOTED,  /* escape the value and enclose it in double quotes */
        } form;
    } *parts;
    size_t count;     /* number of parts */
    const char *at;   /* start of the word in the scenario source */
    struct bytes key; /* key of a KEY=VALUE option, or empty; `parts` holds only the value */
    bool is_quoted;   /* true if the word starts with a quote */
};

/* Appends literal text to the word. The bytes are not copied, so they must outlive the word. */
void word_add(struct word *word, struct cursor *cursor, struct bytes bytes);

/* Appends a variable reference to the word. Records an error at `at` if the variable is not bound. */
bool word_add_variable(struct word *word, struct cursor *cursor, const char *at, struct bytes name,
                       enum name_form form);

/* Consumes one character, \$ escape or ${name} reference and appends it to the word. `form` controls how a
 * reference is expanded. The cursor must not be at the end of the input. */
bool word_parse_char(struct word *word, struct cursor *cursor, enum name_form form);

/* Parses a quoted string. Double quotes support all escape sequences, while single quotes support only \'. */
bool word_parse_quoted(struct word *word, struct cursor *cursor);

/* Appends the word to `out`, replacing each variable with its value. */
void word_expand(const struct word *word, const struct vars *vars, struct buffer *out);

/* Like word_expand, but returns a NUL-terminated string allocated in `arena`. */
struct bytes word_to_string(const struct word *word, const struct vars *vars, struct arena *arena);

bool word_is_literal(const struct word *word);

/* Returns the word's literal prefix, which ends at the first variable or escape sequence. */
struct bytes word_get_literal_prefix(const struct word *word);

/* Returns true if the word is unquoted and equal to `text`. */
bool word_equals(const struct word *word, const char *text);

struct words {
    struct word *list;
    size_t count;
};

struct word *words_add(struct words *words, struct cursor *cursor);

/* Parses one word and skips any trailing whitespace. The cursor must be at the start of the word. If
 * `allow_key` is true, a KEY= prefix is stored in word->key. */
bool words_parse_next(struct words *words, struct cursor *cursor, bool allow_key);

/* Splits the rest of the line into words. If `allow_keys` is true, also recognizes KEY=VALUE options. */
bool words_parse(struct words *words, struct cursor *cursor, bool allow_keys);

/* Returns true if any word contains a NUL after expansion, which words_to_strings would silently cut off. */
bool words_contain_nul(const struct words *words, const struct vars *vars);

#define WORDS_NUL_ERROR                                                                                      \
    "an argument of this step contains a NUL byte, which only commands and replies can hold"

/* Returns an array, allocated in `arena`, that tells for each word whether it starts with a quote. */
const bool *words_list_quoted(const struct words *words, struct arena *arena);

/* Expands all words and returns a NULL-terminated array of strings allocated in `arena`. */
const char *const *words_to_strings(const struct words *words, const struct vars *vars, struct arena *arena);

/* A word in which variables are not expanded. */
struct plain_word {
    struct bytes source; /* without any quotes that enclose it */
    struct bytes value;  /* NUL-terminated */
    bool is_quoted;
    bool is_variable; /* the source is $name, or starts with ${ */
};

/* Consumes the next word of a line, which may be malformed. The value is allocated in `arena`. */
struct plain_word plain_word_next(struct bytes *line, struct arena *arena);

/* Parses a quoted string into `arena`. Returns false if the input is not exactly one quoted string. */
bool string_parse(const char *quoted, struct arena *arena, struct bytes *string);

/* Appends `string` in double quotes, with special characters escaped. */
void string_print(struct bytes string, struct buffer *out);

void word_print(struct bytes word, struct buffer *out);

#endif
