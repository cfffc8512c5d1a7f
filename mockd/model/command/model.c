/* SPDX-License-Identifier: MIT */
#include "mockd/model/command/model.h"

#include "mockd/model/command/client_timer.h"
#include "mockd/model/command/command.h"
#include "mockd/model/node/node_invariants.h"
#include "mockd/model/node/nodes_conf.h"

static void model_stop(struct node *node, enum stop_reason reason)
{
    if (reason != STOP_WITH_CLUSTER) /* the log and the ledger have ended */
        aof_discard_postponed_writes(node);
    if (reason != STOP_BY_CRASH)
        aof_prepare_stop(node);

    /* An in-memory nodes.conf is written only here, whereas a real file is written on every change. */
    if (reason != STOP_WITH_CLUSTER)
        nodes_conf_save(node);
}

static void model_free(struct node *node)
{
    clock_disarm(node->clock, &node->client_tick.timer);
    clock_disarm(node->clock, &node->serve_timer);
    aof_fini(node);
}

static void model_connect(struct client *client)
{
    client_join_rotation(client);
    client_admit(client);
}

static void model_disconnect(struct client *client)
{
    client_leave_rotation(client);
    client_cancel_request(client);
}

static void model_leave(struct node *node)
{
    node->self->is_leaving = true;
    nodes_conf_save(node);
}

static void model_check_invariants(const struct node *node)
{
#ifndef NDEBUG
    node_check_invariants(node);
    clients_check_invariants(node);
#endif
}

const struct engine model_engine = {
    .start = node_load,
    .stop = model_stop,
    .free = model_free,
    .connect = model_connect,
    .disconnect = model_disconnect,
    .run_command = command_run,
    .deliver = message_dispatch,
    .leave = model_leave,
    .skew = node_skew_clock,
    .check_invariants = model_check_invariants,
};
