/* SPDX-License-Identifier: MIT */
#include "scn/sweep/redaction.h"

#include <stdlib.h>
#include <unistd.h>

static bool has_marked_password(const struct redaction *redaction, struct bytes word)
{
    for (; word.size > 0; word = bytes_skip_prefix(word, 1)) {
        if (redaction_consume_mark(redaction, &word) != NULL)
            return true;
    }
    return false;
}

/* Keeps `word` if it names a file, or else its directory, as for "tests/disque/test_a.py::test_b". */
static void keep_existing_path(struct redaction *redaction, const char *word)
{
    const char *slash = strrchr(word, '/');
    struct bytes path = bytes_of(word);

    if (slash != NULL && access(word, F_OK) != 0)
        path = arena_copy(&redaction->arena, (struct bytes){word, (size_t)(slash + 1 - word)});
    if (access(path.data, F_OK) == 0)
        redaction_keep(redaction, path);
}

/* Returns true for an option such as the -c of `sh -c`. */
static bool is_script_flag(const char *word)
{
    return word != NULL && word[0] == '-' && word[strlen(word) - 1] == 'c';
}

static bool is_at_separator(struct bytes script)
{
    return is_char_in_set(script.data[0], " \t\n;&|<>()`") || bytes_has_prefix(script, "\\\n");
}

/* Consumes the next word of a script, which ends at a separator or at its closing quote. */
static struct plain_word next_script_word(struct bytes *script, struct arena *arena)
{
    while (script->size > 0 && is_at_separator(*script))
        *script = bytes_skip_prefix(*script, 1);

    struct bytes rest = *script;

    while (rest.size > 0 && !is_at_separator(rest)) {
        if (is_char_in_set(rest.data[0], "\"'"))
            return plain_word_next(script, arena);
        rest = bytes_skip_prefix(rest, rest.data[0] == '\\' && rest.size > 1 ? 2 : 1);
    }
    struct bytes word = {script->data, script->size - rest.size};

    *script = rest;
    return plain_word_next(&word, arena);
}

/* Marks the passwords in a word of a command or script. Only the program has no `previous` word. */
static void mark_word(struct redaction *redaction, const char *previous, struct plain_word word,
                      bool *is_redis_cli)
{
    bool follows_flag = previous != NULL && is_password_flag(bytes_of(previous), is_redis_cli);
    bool is_known = vars_find(&redaction->passwords, word.value) != NULL;

    /* A password such as "disque" may equal the program or a path by chance. */
    if (is_known && previous != NULL && access(word.value.data, F_OK) != 0)
        redaction_mark(redaction, word.source, word.value);

    if (follows_flag && !word.is_variable) {
        redaction_mark(redaction, word.source, word.value);
    } else if (is_script_flag(previous)) {
        for (const char *before = NULL; word.source.size > 0;) {
            struct plain_word next = next_script_word(&word.source, &redaction->arena);

            mark_word(redaction, before, next, is_redis_cli);
            before = next.value.data;
        }
    } else if (!word.is_quoted || !redaction_mark_option(redaction, word.source, word.value)) {
        redaction_mark_options(redaction, word.source);
    }
}

static void mark_command(struct redaction *redaction, char *const *argv)
{
    bool is_redis_cli = false;

    for (size_t i = 0; argv[i] != NULL; i++) {
        struct plain_word word = {.source = bytes_of(argv[i]), .value = bytes_of(argv[i]), .is_quoted = true};

        mark_word(redaction, i > 0 ? argv[i - 1] : NULL, word, &is_redis_cli);
    }
}

void sweep_find_passwords(struct sweep *sweep)
{
    static const char *const variables[] = {"DISQUE_PASSWORD", "REDISCLI_AUTH"};
    struct redaction *redaction = &sweep->redaction;
    struct bytes program = bytes_of(sweep->argv[0]);

    /* The cluster's password comes first, so that it has the same placeholder as in the transcripts. */
    redaction_init(redaction, &(struct vars){0});
    redaction_mark_options(redaction, bytes_of(sweep->options.cluster));
    mark_command(redaction, sweep->argv);

    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        const char *password = getenv(variables[i]);

        if (password != NULL)
            password_add(&redaction->passwords, bytes_of(password));
    }
    mark_command(redaction, sweep->argv); /* again, now that every password is known */

    /* The test's output repeats the paths in its command line. Any other argument may hold a password. */
    for (char *const *arg = sweep->argv; *arg != NULL; arg++) {
        if (has_marked_password(redaction, bytes_of(*arg)))
            continue;

        if (arg == sweep->argv) /* the program may be found through PATH */
            redaction_keep(redaction, bytes_of(*arg));
        else
            keep_existing_path(redaction, *arg);
    }
    sweep->program = redaction_apply(redaction, program, &redaction->arena).data;
}

void sweep_redact(const struct sweep *sweep, struct buffer *text)
{
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    struct bytes redacted = redaction_apply(&sweep->redaction, buffer_bytes(text), &arena);

    text->size = 0;
    buffer_add_bytes(text, redacted);
}

/* Returns the name of an environment variable that holds the password behind `placeholder`, or "". */
static struct bytes find_variable(const struct vars *names, struct bytes placeholder)
{
    const struct var *password = vars_find_by_value(names, placeholder);

    if (password == NULL)
        return bytes_of("");

    for (char **variable = environ; *variable != NULL; variable++) {
        struct bytes value = bytes_of(*variable);
        struct bytes name = bytes_next_token(&value, '=');
        bool is_shell_name = scan_variable_name(name.data, name.data + name.size).size == name.size;

        /* Naming a variable such as USER would reveal a password that happens to equal it. */
        if (is_shell_name && mentions_password(name) && bytes_equal(value, password->name))
            return name;
    }
    return bytes_of("");
}

void sweep_add_shell_word(const struct sweep *sweep, const char *word, bool is_script, struct buffer *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer literal = {0}; /* the text since the last variable */

    for (struct bytes rest = bytes_of(word); rest.size > 0;) {
        const char *start = rest.data;
        const char *placeholder = redaction_consume_mark(&sweep->redaction, &rest);

        if (placeholder == NULL) {
            buffer_add_char(&literal, rest.data[0]);
            rest = bytes_skip_prefix(rest, 1);
            continue;
        }

        struct bytes variable = find_variable(&sweep->redaction.passwords, bytes_of(placeholder));
        struct bytes source = {start, (size_t)(rest.data - start)};
        bool is_escaped = memchr(start, '\\', source.size) && !vars_find(&sweep->redaction.passwords, source);

        if (variable.size == 0) {
            buffer_add_text(&literal, placeholder);
        } else if (is_script && is_escaped) {
            /* The script would parse the value again, so it must expand the variable itself. */
            const char *quote = bytes_has_prefix(rest, "\"") ? "" : "\"";

            buffer_printf(&literal, "%s${%.*s:?}%s", quote, BYTES_ARG(variable), quote);
        } else {
            if (literal.size > 0)
                buffer_add_shell_word(out, literal.data);
            literal.size = 0;

            /* With :? the shell names the variable if it is not set where the command is pasted. */
            buffer_printf(out, "\"${%.*s:?}\"", BYTES_ARG(variable));
        }
    }

    if (literal.size > 0 || word[0] == '\0')
        buffer_add_shell_word(out, buffer_bytes(&literal).data);
}

void sweep_add_test_command(const struct sweep *sweep, struct buffer *out)
{
    for (size_t i = 0; sweep->argv[i] != NULL; i++) {
        if (i > 0)
            buffer_add_char(out, ' ');
        sweep_add_shell_word(sweep, sweep->argv[i], i > 0 && is_script_flag(sweep->argv[i - 1]), out);
    }
}
