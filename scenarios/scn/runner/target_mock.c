/* SPDX-License-Identifier: MIT */
#include "mockd/lab.h"
#include "scenarios/scn/runner/target.h"

#include <stdio.h>
#include <stdlib.h>

#define TIMEOUT_US    60000000
#define LINK_DELAY_US 1000

static void free_target(struct target *target)
{
    (void)!mockd_lab_free(target->impl);
    free(target->nodes);
    free(target);
}

struct target *target_mock_new(const struct mockd_options *options, bool use_sockets, struct buffer *error)
{
    const char *invalid_reason = mockd_options_error(options);
    int64_t link_us = options->link_delay_us == 0 ? LINK_DELAY_US : options->link_delay_us;
    struct mockd_options cluster = *options;
    struct mockd_lab *lab = NULL;
    struct target *target;

    cluster.allow_unfinished =
        true; /* checked by mock_steps_check_finished, which can report a line number */
    if (invalid_reason == NULL)
        lab = use_sockets ? mockd_lab_new_socketpair(&cluster) : mockd_lab_new(&cluster);
    if (lab == NULL) {
        buffer_add_text(error, invalid_reason != NULL ? invalid_reason : "out of memory");
        return NULL;
    }
    lab->wait_budget_us = DISQ_NEVER; /* scenarios enforce their own timeouts */
    target = xcalloc(1, sizeof(*target));
    *target = (struct target){
        .env = lab->env,
        .mock = lab->cluster,
        .conflates_reset_and_close = use_sockets, /* a socket pair cannot be reset */
        .impl = lab,
        .free = free_target,
        .reply_timeout_us = TIMEOUT_US,
        /* Allow one round trip, so that a command that queries a peer is not considered blocked. */
        .probe_us = link_us > 0 ? 2 * link_us : 0,
        .node_count = mockd_node_count(lab->cluster),
    };
    target->nodes = xcalloc((size_t)target->node_count, sizeof(*target->nodes));
    for (int i = 0; i < target->node_count; i++) {
        struct target_node *node = &target->nodes[i];

        snprintf(node->id, sizeof(node->id), "%s", mockd_node_id(lab->cluster, i));
        snprintf(node->address, sizeof(node->address), "%s:%d", mockd_node_host(lab->cluster, i),
                 mockd_node_port(lab->cluster, i));
    }
    return target;
}

const struct disq_env *target_client_env(struct target *target, const char *client)
{
    return target->mock != NULL ? mockd_lab_env(target->impl, client) : &target->env;
}

void target_free(struct target *target)
{
    if (target != NULL)
        target->free(target);
}
