/* SPDX-License-Identifier: MIT */
/* The DEBUG command (§2.4). */
#include "mockd/base/reply.h"
#include "mockd/base/time_units.h"
#include "mockd/model/command/handlers.h"

#include <stdio.h>
#include <stdlib.h>

#define SLEEP_MIN_S 1e-6
#define SLEEP_MAX_S 1e12 /* longer sleeps would overflow the clock and are treated as 0 */

static void debug_flushall(struct client *client, const struct bytes *argv, size_t argc)
{
    node_flush(client->node);
    reply_status(&client->out, "OK");
}

static void on_sleep_expired(struct timer *timer)
{
    node_resume(container_of(timer, struct node, sleep_timer));
}

/* Implements DEBUG SLEEP by suspending the node for the given number of seconds. */
static void debug_sleep(struct client *client, const struct bytes *argv, size_t argc)
{
    struct node *node = client->node;
    char number[64];
    double seconds;
    bool is_in_range;

    /* A suspended node sends no output, so the client receives this reply only after the sleep. */
    reply_status(&client->out, "OK");

    /* Non-numeric input parses as 0. Like NaN, that is out of range, so the node does not sleep. */
    snprintf(number, sizeof(number), "%.*s", BYTES_ARG(argv[2]));
    seconds = strtod(number, NULL);
    is_in_range = seconds >= SLEEP_MIN_S && seconds <= SLEEP_MAX_S;
    if (!is_in_range)
        return;

    /* The timer is not in the node's group, so it keeps running while the node is suspended. */
    node_stop(node);
    node->sleep_timer = (struct timer){.fire = on_sleep_expired};
    node->wake_at_us = clock_now_us(node->clock) + (int64_t)(seconds * SECOND_US);
    clock_arm(node->clock, &node->sleep_timer, node->wake_at_us);
}

void cmd_debug(struct client *client, const struct bytes *argv, size_t argc)
{
    static const struct subcommand subcommands[] = {
        {"flushall", 2, SIZE_MAX, debug_flushall},
        {"sleep", 3, 3, debug_sleep},
    };

    if (!command_run_subcommand(subcommands, ARRAY_LEN(subcommands), client, argv, argc))
        reply_error(&client->out, "ERR Unknown DEBUG subcommand or wrong number of arguments for '%.*s'",
                    BYTES_ARG(argv[1]));
}
