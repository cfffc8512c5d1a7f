/* SPDX-License-Identifier: MIT */
#include "scn/sweep/redaction.h"

#include "mockd/lang/password_text.h"
#include "mockd/lang/passwords.h"
#include "mockd/lang/words.h"

#include <ctype.h>
#include <stdlib.h>
#include <unistd.h>

static struct bytes quote_command(char *const *argv, struct arena *arena)
{
    struct buffer command = {0};

    for (size_t i = 0; argv[i] != NULL; i++) {
        if (i > 0)
            buffer_add_char(&command, ' ');
        buffer_add_shell_word(&command, argv[i]);
    }
    return arena_move_buffer(arena, &command);
}

/* The cluster's password comes first, so that it has the same placeholder as in the transcripts. */
static struct vars find_passwords(const struct sweep *sweep, struct arena *arena)
{
    static const char *const variables[] = {"DISQUE_PASSWORD", "REDISCLI_AUTH"};
    struct vars names = {0};

    password_text_redact_marked(&names, bytes_of(sweep->options.cluster), arena);
    password_text_redact_marked(&names, quote_command(sweep->argv, arena), arena);

    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        const char *password = getenv(variables[i]);

        if (password != NULL)
            password_add(&names, bytes_of(password));
    }
    return names;
}

static void replace_contents(struct buffer *buffer, struct bytes contents)
{
    buffer->size = 0;
    buffer_add_bytes(buffer, contents);
}

void sweep_add_redacted_command(const struct sweep *sweep, struct buffer *out)
{
    struct arena arena = {0};
    struct vars names = find_passwords(sweep, &arena);

    buffer_add_bytes(out, password_text_redact(&names, quote_command(sweep->argv, &arena), &arena));
    vars_fini(&names);
    arena_fini(&arena);
}

void sweep_redact_text(const struct sweep *sweep, struct buffer *text)
{
    struct arena arena = {0};
    struct vars names = find_passwords(sweep, &arena);

    replace_contents(text, password_text_redact(&names, buffer_bytes(text), &arena));
    vars_fini(&names);
    arena_fini(&arena);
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

/* Returns the shell quote that is still open after the first `size` bytes of `command`: ', $' or "". */
static const char *find_open_quote(struct bytes command, size_t size)
{
    const char *quote = "";

    for (size_t i = 0; i < size; i++) {
        if (command.data[i] == '\\' && quote[0] != '\'')
            i++;
        else if (command.data[i] == '\'' && quote[0] != '\0')
            quote = "";
        else if (command.data[i] == '\'')
            quote = i > 0 && command.data[i - 1] == '$' ? "$'" : "'";
    }
    return quote;
}

void sweep_add_runnable_command(const struct sweep *sweep, struct bytes command, struct buffer *out)
{
    struct arena arena = {0};
    struct vars names = find_passwords(sweep, &arena);

    for (size_t i = 0; i < command.size;) {
        struct bytes word = {command.data + i, 1};

        while (isalnum((unsigned char)word.data[0]) && isalnum((unsigned char)word.data[word.size]))
            word.size++;
        i += word.size;

        struct bytes variable = find_variable(&names, word);

        if (variable.size == 0) {
            buffer_add_bytes(out, word);
            continue;
        }

        /* The shell expands a variable only outside single quotes. */
        const char *quote = find_open_quote(command, i);
        bool is_quoted = quote[0] != '\0';

        /* With :? the shell names the variable if it is not set where the command is pasted. */
        buffer_printf(out, "%s\"${%.*s:?}\"", is_quoted ? "'" : "", (int)variable.size, variable.data);
        if (is_quoted && command.data[i] == '\'')
            i++;
        else
            buffer_add_text(out, quote);
    }

    vars_fini(&names);
    arena_fini(&arena);
}

void sweep_redact_error(struct sweep *sweep)
{
    struct bytes text = buffer_bytes(&sweep->error);
    size_t first_line_size = strcspn(text.data, "\n");
    struct buffer error = {0};

    /* Any further lines are the test's output, which is already redacted. */
    buffer_add(&error, text.data, first_line_size);
    sweep_redact_text(sweep, &error);
    buffer_add_bytes(&error, bytes_skip_prefix(text, first_line_size));

    buffer_fini(&sweep->error);
    sweep->error = error;
}

void sweep_redact_output(const struct sweep *sweep, struct buffer *output)
{
    struct arena arena = {0};
    struct vars names = find_passwords(sweep, &arena);

    replace_contents(output, password_text_redact_known(&names, buffer_bytes(output), &arena));
    vars_fini(&names);
    arena_fini(&arena);
}
