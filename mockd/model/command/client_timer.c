/* SPDX-License-Identifier: MIT */
#include "mockd/model/command/client_timer.h"

#include "mockd/base/reply.h"

#include <sys/param.h>

enum { VISITS_MIN = 5 };

/* Each tick visits five clients, or as many as it takes to visit all of them once a second. Idle connections
 * count too, so they delay the timeouts and retries of the others (§9.1). */
static size_t count_visits_per_tick(const struct node *node, size_t clients)
{
    size_t share = clients / (size_t)config_get_number(&node->config, CONFIG_HZ);

    return MIN(MAX(share, VISITS_MIN), clients);
}

/* Disconnects an unblocked client once it exceeds the idle timeout (§1.2). */
static void check_idle_client(struct client *client)
{
    int64_t timeout_s = config_get_number(&client->node->config, CONFIG_TIMEOUT);
    int64_t idle_s = node_now_s(client->node) - client->active_at_ms / 1000;

    if (timeout_s != 0 && idle_s > timeout_s)
        client_kill(client);
}

bool clients_take_turns(const struct node *node)
{
    return count_visits_per_tick(node, node->connected_count) < node->connected_count;
}

bool client_is_overdue(const struct client *client)
{
    const struct node *node = client->node;

    if (!client_is_blocked(client) || client->deadline_ms <= 0 || node == NULL)
        return false;
    if (!clients_take_turns(node) || node->inbox.is_behind)
        return false;
    return node_now_ms(node) - client->deadline_ms > node_cron_period_us(node) / 1000;
}

static void warn_if_overdue(const struct client *client)
{
    if (client_is_overdue(client))
        log_warning(client->node->log, client->node->name, .word = "TIMEOUT",
                    .text = "a timeout was late, " LATE_TIMEOUT_CAUSE);
}

/* Fails a client's blocked request if it has timed out or the node is leaving, and otherwise retries it. */
static void check_blocked_client(struct client *client)
{
    struct node *node = client->node;
    bool timed_out = client->deadline_ms != 0 && client->deadline_ms < node_now_ms(node);

    if (!timed_out && !node->self->is_leaving) {
        client->wait->retry(client);
        return;
    }

    warn_if_overdue(client);
    log_begin_cause(node->log, client->label, timed_out ? "timeout" : "leaving", 0);
    if (timed_out)
        buffer_add_text(&client->out, client->wait->timeout_reply);
    else
        reply_error(&client->out, ERROR_LEAVING);
    client_cancel_wait(client);
    log_end_cause(node->log);
}

static void check_client(struct client *client)
{
    if (client->is_killed || client->is_queued)
        return;
    if (client_is_blocked(client))
        check_blocked_client(client);
    else
        check_idle_client(client);
}

/* Returns the client whose turn it is, and moves it to the other end of the rotation. */
static struct client *rotate_clients(struct node *node)
{
    struct list_node *last = node->client_rotation.prev;

    list_remove(last);
    list_prepend(&node->client_rotation, last);
    return container_of(last, struct client, in_rotation);
}

/* Makes up for the ticks up to `until_us` that were skipped because no client needed them. */
static void catch_up_rotation(struct node *node, int64_t until_us)
{
    int64_t period_us = node_cron_period_us(node);
    int64_t ticks =
        (until_us - node->start_at_us) / period_us - (node->rotated_at_us - node->start_at_us) / period_us;

    if (ticks <= 0)
        return;
    node->rotated_at_us = until_us;
    if (node->rotation_size == 0)
        return;

    uint64_t visits = (uint64_t)ticks * count_visits_per_tick(node, node->rotation_size);

    for (uint64_t i = 0; i < visits % node->rotation_size; i++)
        rotate_clients(node);
}

/* Brings the rotation up to date, except for a tick that is due, whose clients would otherwise miss a turn.
 */
static void update_rotation(struct node *node)
{
    int64_t until_us = clock_now_us(node->clock);

    if (timer_is_armed(&node->client_tick.timer))
        until_us = MIN(until_us, node->client_tick.timer.at_us - 1);
    catch_up_rotation(node, until_us);
}

/* Makes sure that no tick is skipped once the client's blocked request needs attention. */
static void schedule_check(struct client *client)
{
    struct node *node = client->node;
    int64_t until_ms =
        client->wait->get_quiet_until_ms != NULL ? client->wait->get_quiet_until_ms(client) : 0;

    if (client->deadline_ms != 0 && client->deadline_ms < until_ms)
        until_ms = client->deadline_ms;
    if (until_ms < node->clients_quiet_until_ms)
        node->clients_quiet_until_ms = until_ms;
}

/* Returns the time before which a visit would change nothing, so that a tick need not touch thousands of idle
 * workers. */
static int64_t get_quiet_until_us(const struct tick *tick)
{
    const struct node *node = container_of(tick, const struct node, client_tick);

    if (node->self->is_leaving || config_get_number(&node->config, CONFIG_TIMEOUT) != 0)
        return 0;
    if (node->clients_quiet_until_ms == INT64_MAX)
        return CLOCK_NEVER;

    /* A timeout that has overflowed gives a negative time, which would overflow again in microseconds. */
    return node_clock_us(node, MAX(node->clients_quiet_until_ms + 1, 0));
}

static void visit_next_clients(struct node *node)
{
    size_t count = count_visits_per_tick(node, node->rotation_size);

    catch_up_rotation(node, clock_now_us(node->clock) - node_cron_period_us(node));
    node->rotated_at_us = clock_now_us(node->clock);
    for (size_t i = 0; i < count; i++)
        check_client(rotate_clients(node));

    /* Looking ahead only once per round keeps its cost in proportion to the visits. */
    node->client_visits += count;
    if (node->client_visits < node->rotation_size)
        return;
    node->client_visits = 0;
    node->clients_quiet_until_ms = INT64_MAX;
    AGE_LIST_FOR_EACH (struct client, client, &node->clients, by_age) {
        if (client_is_blocked(client))
            schedule_check(client);
    }
}

static bool needs_ticks(const struct node *node)
{
    AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
        if (client_is_blocked(client) || config_get_number(&node->config, CONFIG_TIMEOUT) != 0)
            return true;
    }
    return false;
}

static int64_t get_idle_until_us(const struct tick *tick)
{
    const struct node *node = container_of(tick, const struct node, client_tick);

    /* CONFIG SET hz leaves the next tick where it was. */
    bool is_regular =
        node_cron_period_us(node) == TICK_US && tick->timer.at_us == node_next_tick_time_us(node, TICK_US, 0);

    if (!is_regular || node_has_postponed_work(node))
        return 0;
    return needs_ticks(node) ? get_quiet_until_us(tick) : 0;
}

/* catch_up_rotation makes up for these ticks, as it does for the quiet ones that fire. */
static enum tick_rank repeat_tick(struct tick *tick, int64_t count)
{
    return TICK_EARLY;
}

/* Handles the client timer (§9.1), which enforces timeouts and retries blocked requests. */
static void on_tick(struct timer *timer)
{
    struct node *node = container_of(timer, struct node, client_tick.timer);

    if (clock_now_us(node->clock) >= get_quiet_until_us(&node->client_tick))
        visit_next_clients(node);

    /* Keep ticking only while a client needs it, so that virtual time can skip ahead. */
    if (needs_ticks(node))
        clients_arm_timer(node);

    node_serve_and_flush(node);
}

void clients_arm_timer(struct node *node)
{
    static const struct tick_kind kind = {.get_quiet_until_us = get_quiet_until_us,
                                          .get_idle_until_us = get_idle_until_us,
                                          .repeat = repeat_tick};

    if (timer_is_armed(&node->client_tick.timer))
        return;
    node->client_tick =
        (struct tick){.timer = {.fire = on_tick, .group = &node->group, .is_tick = true}, .kind = &kind};
    clock_arm(node->clock, &node->client_tick.timer,
              node_next_tick_time_us(node, node_cron_period_us(node), clock_now_us(node->clock)));
}

void client_schedule_visit(struct client *client)
{
    schedule_check(client);
    clients_arm_timer(client->node);
}

void client_join_rotation(struct client *client)
{
    struct node *node = client->node;

    update_rotation(node);
    list_append(&node->client_rotation, &client->in_rotation);
    node->rotation_size++;
}

void client_leave_rotation(struct client *client)
{
    struct node *node = client->node;

    warn_if_overdue(client);
    update_rotation(node);
    list_remove(&client->in_rotation);
    node->rotation_size--;
}
