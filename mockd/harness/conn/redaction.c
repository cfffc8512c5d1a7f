/* SPDX-License-Identifier: MIT */
#include "mockd/harness/conn/redaction.h"

#include "mockd/base/lang/passwords.h"
#include "mockd/base/lang/words.h"
#include "mockd/base/reply.h"
#include "mockd/base/resp.h"
#include "mockd/model/command/command.h"
#include "mockd/model/command/handlers.h"

#define UNKNOWN_COMMAND "-ERR unknown command '"

static struct bytes get_placeholder(struct vars *names, struct bytes password, struct arena *arena)
{
    /* An empty password means that there is none, and a replay must preserve that. */
    return password.size > 0 ? arena_copy(arena, bytes_of(password_add(names, password))) : password;
}

/* Returns true if a client's framing error has put a password where the command's name belongs. */
static bool is_misplaced_password(const struct vars *names, struct bytes name)
{
    return names->count > 0 && vars_get(names, name, NULL) && command_find(name) == NULL;
}

const struct bytes *redact_request(struct vars *names, const struct bytes *argv, size_t argc,
                                   struct arena *arena)
{
    size_t first = is_misplaced_password(names, argv[0]) ? 0 : find_first_password(argv, argc);
    struct bytes *copy;

    if (first == argc)
        return argv;

    copy = arena_new(arena, argc, sizeof(*copy));
    for (size_t i = 0; i < argc; i++)
        copy[i] = i < first ? argv[i] : get_placeholder(names, argv[i], arena);
    return copy;
}

struct bytes redact_invalid_input(struct bytes input, struct arena *arena)
{
    [[gnu::cleanup(resp_fini)]] struct resp reader = {0};
    struct buffer substitute = {0};
    const struct bytes *argv;
    size_t argc;

    if (!mentions_password(input))
        return input;

    resp_feed(&reader, input.data, input.size);
    if (resp_next_request(&reader, &argv, &argc) == RESP_ERROR)
        resp_add_minimal_invalid_input(&reader, &substitute);
    return arena_move_buffer(arena, &substitute);
}

bool reply_needs_redaction(const struct client *client)
{
    /* The error for an unknown command quotes its name. */
    if (client->command == NULL)
        return true;
    return client->is_monitor || client->command->run == cmd_config;
}

static size_t find_quote(struct bytes bytes)
{
    const char *quote = memchr(bytes.data, '"', bytes.size);

    return quote != NULL ? (size_t)(quote - bytes.data) : bytes.size;
}

/* Appends a line of MONITOR's output, which is a time and an address, followed by a quoted request. */
static void add_monitor_line(struct vars *names, struct bytes line, struct arena *arena, struct buffer *out)
{
    size_t prefix_size = find_quote(line);
    struct bytes request = bytes_skip_prefix(line, prefix_size);
    struct bytes *argv = NULL;
    size_t argc = 0;
    const struct bytes *redacted;

    do {
        struct bytes quoted = arena_copy(arena, bytes_next_unquoted_token(&request, ' '));

        argv = arena_grow(arena, argv, argc, sizeof(*argv));
        if (!string_parse(quoted.data, arena, &argv[argc]))
            argv[argc] = quoted;
        argc++;
    } while (request.size > 0);
    redacted = redact_request(names, argv, argc, arena);

    buffer_add_char(out, '+');
    buffer_add(out, line.data, prefix_size);
    for (size_t i = 0; i < argc; i++) {
        if (i > 0)
            buffer_add_char(out, ' ');
        buffer_add_quoted_ascii(out, redacted[i]);
    }
    buffer_add_text(out, "\r\n");
}

/* Appends the error for an unknown command, which a fault may have truncated. */
static void add_unknown_command(struct vars *names, struct bytes error, struct arena *arena,
                                struct buffer *out)
{
    struct bytes name = bytes_skip_prefix(error, strlen(UNKNOWN_COMMAND));
    size_t suffix_size = strlen("'\r\n");

    if (reply_size(error) > 0 && name.size >= suffix_size)
        name.size -= suffix_size;

    buffer_add_text(out, UNKNOWN_COMMAND);
    buffer_add_bytes(out, *redact_request(names, &name, 1, arena));
    buffer_add_bytes(out, bytes_skip_prefix(error, strlen(UNKNOWN_COMMAND) + name.size));
}

struct bytes redact_reply(struct vars *names, struct bytes output, struct arena *arena)
{
    struct buffer out = {0};
    bool follows_requirepass = false; /* CONFIG GET lists each value after its name */

    while (output.size > 0) {
        struct bytes encoded = output;
        struct token token = {0};
        bool is_whole = token_parse(&output, &token) == 1;

        if (!is_whole)
            output = bytes_skip_prefix(encoded, encoded.size);
        encoded.size -= output.size;

        bool is_monitor_line = bytes_has_prefix(encoded, "+") && find_quote(encoded) < encoded.size;

        if (bytes_has_prefix(encoded, UNKNOWN_COMMAND))
            add_unknown_command(names, encoded, arena, &out);
        else if (!follows_requirepass && !is_monitor_line)
            buffer_add_bytes(&out, encoded);
        else if (!is_whole)
            buffer_add_text(&out, "...");
        else if (is_monitor_line)
            add_monitor_line(names, token.text, arena, &out);
        else
            reply_bulk(&out, get_placeholder(names, token.text, arena));

        follows_requirepass = token.type == '$' && bytes_equal_text(token.text, "requirepass");
    }
    return arena_move_buffer(arena, &out);
}
