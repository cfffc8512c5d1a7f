/* SPDX-License-Identifier: MIT */
#include "mockd/base/polling.h"

bool is_polling_command(struct bytes name)
{
    static const char *const commands[] = {"GETJOB", "QSTAT", "HELLO", "PING", "INFO", "CLUSTER"};

    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        if (bytes_equal_text_nocase(name, commands[i]))
            return true;
    }
    return false;
}

bool is_idle_reply(struct bytes reply)
{
    /* The CLUSTER subcommands that change something reply with a status. */
    if (!bytes_has_prefix(reply, "*"))
        return bytes_has_prefix(reply, "$") || bytes_has_prefix(reply, "+PONG");

    size_t at = 1;

    while (at < reply.size && reply.data[at] != '\n')
        at++;

    /* Only a list of jobs has an array as its first element. */
    return at + 1 >= reply.size || reply.data[at + 1] != '*';
}
