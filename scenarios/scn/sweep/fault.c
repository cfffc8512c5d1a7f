/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/fault.h"

#include <inttypes.h>

#define ANYWHERE (CLUSTER | REAL_SERVER)
#define REFUSED  "1300ms"

/* clang-format off */
static const struct fault_kind kinds[] = {
    {"refused", "connections are refused for at least 1.3 seconds",
     BEFORE_CONNECTION, "refuse", ANYWHERE, .leaves = 0},
    {"all-refused", "all nodes refuse connections for at least 1.3 seconds",
     BEFORE_ANY, "refuse", CLUSTER, .leaves = 0},
    {"hang", "the connection stays open, but nothing more is answered, from " TARGET " on",
     AT_REQUEST, "hang", ANYWHERE, .is_open_ended = true},
    {"closed", "the connection closes before " TARGET " takes effect",
     AT_REQUEST, "close", ANYWHERE, .leaves = 0},
    {"reply-lost", TARGET " takes effect, but the connection breaks before the reply",
     AT_REQUEST, "execute-then reset", ANYWHERE, .leaves = EFFECT},
    {"reply-truncated", TARGET " takes effect, but only three bytes of the reply arrive",
     AT_REQUEST, "truncate 3", ANYWHERE, .leaves = EFFECT},
    {"reply-late", TARGET " takes effect, but the reply is late",
     AT_REQUEST, "late", ANYWHERE, .is_open_ended = true, .leaves = EFFECT | REPLY},
    {"leaving", "the node replies -LEAVING to " TARGET ": use another one",
     AT_REQUEST, "error \"-LEAVING this node leaves the cluster\"", CLUSTER, .commands = "ADDJOB,GETJOB", .leaves = REPLY},
    {"crash-restart", "the node crashes during " TARGET ", and is back after 1.3 seconds, without its jobs",
     AT_REQUEST, "crash here for 1300ms", CLUSTER, .leaves = EFFECT},
    {"partition", "the node is cut off from the others for 13 seconds, from " TARGET " on",
     AT_REQUEST, "hold here<->* for 13s", CLUSTER, .leaves = EFFECT | REPLY},
    {"restart", TARGET " takes effect, but the server restarts before the reply",
     AT_REQUEST, "restart", REAL_SERVER, .leaves = EFFECT},
    {"read-only", "from " TARGET " on, open connections can only read, as after a failover",
     AT_REQUEST, "read-only", REAL_SERVER | REDIS, .leaves = EFFECT | REPLY},
    {"oom", "from " TARGET " on, the server has no memory left for 1.3 seconds",
     AT_REQUEST, "oom", REAL_SERVER | REDIS, .leaves = EFFECT | REPLY},
    {"write-lost", TARGET " is answered, but the server forgets what it has changed, as after a failover",
     AT_REQUEST, "lose-write", REAL_SERVER | REDIS | WRITES, .leaves = REPLY},
    {"worker-killed", "the worker that has sent " TARGET " is killed when the reply comes",
     AT_REQUEST, "execute-then kill", REAL_SERVER | WORKERS, .leaves = EFFECT},
};
/* clang-format on */

const struct fault_kind *fault_kind(size_t index)
{
    return index < ARRAY_LEN(kinds) ? &kinds[index] : NULL;
}

void fault_print(const struct fault *fault, struct buffer *out)
{
    if (fault->connection > 0)
        buffer_printf(out, "fault any conn=%" PRIu64 " : ", fault->connection);
    else if (fault->command.size > 0)
        buffer_printf(out, "fault any on %.*s", BYTES_ARG(fault->command));
    if (fault->command.size > 0 && fault->after > 0)
        buffer_printf(out, " after %" PRIu64, fault->after);
    if (fault->command.size > 0)
        buffer_add_text(out, " : ");
    buffer_add_text(out, fault->kind->action);
    if (fault->kind->site >= BEFORE_CONNECTION)
        buffer_printf(out, " %.*s for " REFUSED, BYTES_ARG(fault->nodes));
}

const struct fault_kind *fault_find(const char *action)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (bytes_has_prefix(bytes_of(action), kinds[i].action))
            return &kinds[i];
    return NULL;
}
