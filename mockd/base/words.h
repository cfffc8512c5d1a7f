/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_WORDS_H
#define MOCKD_BASE_WORDS_H

#include "mockd/base/arena.h"
#include "mockd/base/vars.h"

/* What the lines of a scenario are made of: words, split and quoted as in redis-cli, in which $name and
 * ${name} stand for variables. */

/* A position in the text of a scenario. Functions that take text move it forward. If they find an error, they
 * store it here and return false. */
struct cursor {
    const char *at;
    const char *end;      /* the end of the line, or of the expected reply */
    struct arena *arena;  /* keeps everything that is parsed */
    struct vars *names;   /* the variables that are bound here; NULL: $ is a character like others */
    bool has_comment;     /* a word that begins with # begins a comment */
    const char *error_at; /* NULL: no error so far */
    char error[300];
};

/* Stores the error, unless there is one already. Returns false. */
bool cursor_fail(struct cursor *cursor, const char *at, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static inline bool cursor_is_at_end(const struct cursor *cursor)
{
    return cursor->at == cursor->end;
}

/* The next character, or NUL at the end. */
static inline char cursor_peek(const struct cursor *cursor)
{
    return cursor->at < cursor->end ? *cursor->at : '\0';
}

/* Adds `; is it NAME?` to an error if `word` may be a misspelling of a name with which a line of help begins.
 * `usage` returns line 0, 1 ...; NULL after the last. */
void error_add_similar(char *error, size_t size, struct bytes word, const char *(*usage)(int index));

/* Skips blanks, and then a comment if the line can have one. */
void cursor_skip_spaces(struct cursor *cursor);

/* Takes `text` if it comes next; returns whether it does. */
bool cursor_take(struct cursor *cursor, const char *text);

/* Skips blanks, then takes everything up to the next blank. It is empty at the end of the line. */
struct bytes cursor_take_word(struct cursor *cursor);

/* The variable's name that begins at `at`, without its $. It is empty if there is none. */
struct bytes name_at(const char *at, const char *end);

/* The length of the name of a client or a fault that the text begins with: a small letter, and then a-z, 0-9,
 * _ or -. 0 if there is none. */
size_t lowercase_name_size(const char *text);

/* An error at `at` if the name is not bound. */
bool cursor_check_name(struct cursor *cursor, const char *at, struct bytes name);

/* Takes a decimal integer, perhaps negative. False if there is none, or it does not fit. */
bool cursor_take_integer(struct cursor *cursor, int64_t *integer);

/* Reads a whole word as a number from low to high. `what` names it in the error. */
bool cursor_number(struct cursor *cursor, struct bytes word, const char *what, int64_t low, int64_t high,
                   int64_t *number);

/* Reads a word such as "50ms" as a duration. */
bool cursor_duration(struct cursor *cursor, struct bytes word, int64_t *duration_us);

/* An argument, a string or a regex, in which variables may occur. */
struct word {
    struct word_part {
        struct bytes text; /* literal bytes, or a variable's name */
        bool is_name;
        enum name_form {
            NAME_PLAIN,
            NAME_ESCAPED, /* the value is in a string that is read later */
            NAME_QUOTED,  /* the value is such a string */
        } form;
    } * parts;
    size_t count;     /* how many parts there are */
    const char *at;   /* where it begins in the scenario */
    struct bytes key; /* the KEY of an option KEY=VALUE, whose parts are only the value; otherwise empty */
    bool is_quoted;   /* it begins with a quote */
};

/* Adds literal bytes, which must last as long as the word. */
void word_add(struct word *word, struct cursor *cursor, struct bytes bytes);

/* Takes one character, a ${name} in this form or a \$. The cursor must not be at its end. */
bool word_take_char(struct word *word, struct cursor *cursor, enum name_form form);

/* Takes a string from its opening to its closing quote: "…" with all escapes, or '…' with \' alone. */
bool word_take_quoted(struct word *word, struct cursor *cursor);

/* Adds the word's text to `out`, with the values of its variables. */
void word_expand(const struct word *word, const struct vars *vars, struct buffer *out);

/* The same as a copy in the arena, with a NUL after its last byte. */
struct bytes word_text(const struct word *word, const struct vars *vars, struct arena *arena);

/* True if the word contains no variable. */
bool word_is_literal(const struct word *word);

/* The literal text at the beginning of the word, up to the first variable or escape. */
struct bytes word_literal(const struct word *word);

/* True if the word is this text, without quotes. */
bool word_is(const struct word *word, const char *text);

struct words {
    struct word *list;
    size_t count;
};

/* Adds an empty word that begins at the cursor. */
struct word *words_add(struct words *words, struct cursor *cursor);

/* Takes all words up to the end of the line. If they may have keys, key=value is split into both. */
bool words_take(struct words *words, struct cursor *cursor, bool may_have_keys);

/* Takes all words of a step that mockd runs. A value after `reply`, and a string or a regex after `expect`,
 * is one word, which keeps its quotes and blanks for pattern_take. */
bool words_take_step(struct words *words, struct cursor *cursor);

/* Returns the texts of all words, in the arena. */
const char *const *words_text(const struct words *words, const struct vars *vars, struct arena *arena);

/* Reads a string in double quotes, into the arena. Returns false if the text is anything else. */
bool string_parse(const char *quoted, struct arena *arena, struct bytes *string);

/* Appends bytes as a string in double quotes. */
void string_print(struct bytes string, struct buffer *out);

/* Appends a word, in quotes if it needs them. */
void word_print(struct bytes word, struct buffer *out);

#endif
