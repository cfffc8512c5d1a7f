/* SPDX-License-Identifier: MIT */
#include "scn/sweep/redaction.h"

#include "mockd/base/password_text.h"
#include "mockd/base/passwords.h"

#include <stdlib.h>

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
