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
static bool is_script_flag(struct bytes word)
{
    return word.size > 0 && word.data[0] == '-' && word.data[word.size - 1] == 'c';
}

/* Marks an argument that is a known password, and likewise each word of a script. */
static void mark_known_passwords(struct redaction *redaction, struct bytes previous,
                                 struct plain_word argument)
{
    /* A password such as "disque" may equal a path by chance. */
    if (vars_find(&redaction->passwords, argument.value) != NULL && access(argument.value.data, F_OK) != 0)
        redaction_mark(redaction, argument.source, argument.value);
    if (!is_script_flag(previous))
        return;

    struct plain_word word = {0};

    for (struct bytes script = argument.source; script.size > 0;) {
        struct bytes word_before = word.value;

        word = plain_word_next(&script, &redaction->arena);

        /* The shell also ends a word at an operator, as in "PASSWORD; next". */
        size_t size = strcspn(word.source.data, ";&|<>)`");

        if (!word.is_quoted && size < word.source.size) {
            word.source.size = size;
            word.value = arena_copy(&redaction->arena, word.source);
        }
        mark_known_passwords(redaction, word_before, word);
    }
}

void sweep_find_passwords(struct sweep *sweep)
{
    static const char *const variables[] = {"DISQUE_PASSWORD", "REDISCLI_AUTH"};
    struct redaction *redaction = &sweep->redaction;
    struct bytes previous = bytes_of("");
    bool is_redis_cli = false;

    /* The cluster's password comes first, so that it has the same placeholder as in the transcripts. */
    redaction_init(redaction, &(struct vars){0});
    redaction_mark_options(redaction, bytes_of(sweep->options.cluster));
    struct bytes program = bytes_of(sweep->argv[0]);

    for (char *const *arg = sweep->argv; *arg != NULL; arg++) {
        struct bytes word = bytes_of(*arg);

        /* In the argument of `sh -c`, a space ends the value of a variable. */
        if (is_password_flag(previous, &is_redis_cli))
            redaction_mark(redaction, word, word);
        else if (is_script_flag(previous) || !redaction_mark_option(redaction, word, word))
            redaction_mark_options(redaction, word);
        previous = word;
    }

    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        const char *password = getenv(variables[i]);

        if (password != NULL)
            password_add(&redaction->passwords, bytes_of(password));
    }

    /* The program may equal a password by chance. */
    for (char *const *arg = sweep->argv + 1; *arg != NULL; arg++) {
        struct bytes word = bytes_of(*arg);

        mark_known_passwords(redaction, bytes_of(arg[-1]),
                             (struct plain_word){.source = word, .value = word});
    }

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

void sweep_add_shell_word(const struct sweep *sweep, const char *word, struct buffer *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer literal = {0}; /* the text since the last variable */

    for (struct bytes rest = bytes_of(word); rest.size > 0;) {
        const char *placeholder = redaction_consume_mark(&sweep->redaction, &rest);

        if (placeholder == NULL) {
            buffer_add_char(&literal, rest.data[0]);
            rest = bytes_skip_prefix(rest, 1);
            continue;
        }

        struct bytes variable = find_variable(&sweep->redaction.passwords, bytes_of(placeholder));

        if (variable.size == 0) {
            buffer_add_text(&literal, placeholder);
            continue;
        }
        if (literal.size > 0)
            buffer_add_shell_word(out, literal.data);
        literal.size = 0;

        /* With :? the shell names the variable if it is not set where the command is pasted. */
        buffer_printf(out, "\"${%.*s:?}\"", BYTES_ARG(variable));
    }

    if (literal.size > 0 || word[0] == '\0')
        buffer_add_shell_word(out, buffer_bytes(&literal).data);
}

void sweep_add_test_command(const struct sweep *sweep, struct buffer *out)
{
    for (size_t i = 0; sweep->argv[i] != NULL; i++) {
        if (i > 0)
            buffer_add_char(out, ' ');
        sweep_add_shell_word(sweep, sweep->argv[i], out);
    }
}
