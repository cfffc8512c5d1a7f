/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_POLLING_H
#define MOCKD_BASE_POLLING_H

#include "mockd/base/bytes.h"

/* Returns true if `name`, in any case, is a command that an idle or stuck client sends repeatedly, so that
 * sending it is no sign of progress. */
bool is_polling_command(struct bytes name);

/* Returns true if a polling command with this reply is an idle poll, which got no job and no error, and
 * changed nothing. The start of the reply is enough. */
static inline bool is_idle_reply(struct bytes reply)
{
    /* The CLUSTER subcommands that change something reply with a status. */
    if (reply.size == 0 || reply.data[0] != '*')
        return bytes_has_prefix(reply, "$") || bytes_has_prefix(reply, "+PONG");

    /* Only a list of jobs has an array as its first element. */
    for (size_t at = strlen("*1\r\n"); at < reply.size; at++) {
        if (reply.data[at - 1] == '\n')
            return reply.data[at] != '*';
    }
    return true;
}

#endif
