/* SPDX-License-Identifier: MIT */
#include "mockd/sim/link_fault.h"

#include "mockd/base/bytes.h"
#include "mockd/sim/log.h"
#include "mockd/sim/rng.h"
#include "tests/support/test.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { A, B, C, NODES, DELAY_US = 1000, SETACK = 1, GOTACK = 2, PERCENT = PROBABILITY_ONE / 100 };

/* A fully connected three-node network. `events` collects the event log, including message arrivals. */
struct net {
    struct log log;
    struct activity_list active;
    struct clock *clock;
    struct bus *bus;
    struct link_faults *faults;
    struct channel channels[NODES][NODES];
    struct buffer events;
};

struct item {
    struct bus_message base;
    struct net *net;
};

static void free_item(struct bus_message *message)
{
    free(container_of(message, struct item, base));
}

static void on_event(void *ctx, const char *line)
{
    struct net *net = ctx;

    buffer_printf(&net->events, "%s\n", line + strlen("0.00"));
}

static void on_message(void *receiver, struct bus_message *message)
{
    struct net *net = receiver;

    log_event(&net->log, EVENT_ARRIVED, .node = bus_node_name(net->bus, message->to),
              .from = bus_node_name(net->bus, message->from), .word = "comes", .message = message->number);
    message->free(message);
}

/* ---- Stub transport that delivers messages to remote nodes immediately ---- */

static void open_link(void *ctx, struct connection *connection)
{
    connection->link = connection;
}

static void close_link(struct connection *connection)
{
}

static void deliver(struct connection *connection, struct bus_message *message)
{
    on_message(container_of(message, struct item, base)->net, message);
}

static bool has_backlog(const struct connection *connection)
{
    return connection->to == NODES; /* only the first remote node has a backlog */
}

static void end_links(void *ctx)
{
}

static const struct bus_transport transport = {.open = open_link,
                                               .close = close_link,
                                               .send = deliver,
                                               .has_backlog = has_backlog,
                                               .shutdown = end_links};

static int set_up(void **state)
{
    struct net *net = xcalloc(1, sizeof(*net));

    net->clock = clock_new(0);
    net->log = (struct log){
        .clock = net->clock, .on_event = on_event, .ctx = net, .half_size_max = LOG_HALF_SIZE_MAX};
    net->active.log = &net->log;
    list_init(&net->active.entries);
    net->bus = bus_new(net->clock, NODES, DELAY_US, &transport);
    net->bus->log = &net->log;
    net->faults = link_faults_new(net->bus, 7, &net->active);
    for (int i = 0; i < NODES; i++)
        bus_attach(net->bus, i, on_message, net);
    for (int i = 0; i < NODES * NODES; i++)
        bus_open(net->bus, &net->channels[i / NODES][i % NODES], i / NODES, i % NODES);
    *state = net;
    return 0;
}

static int tear_down(void **state)
{
    struct net *net = *state;

    link_faults_free(net->faults);
    for (int i = 0; i < NODES * NODES; i++)
        bus_close(&net->channels[i / NODES][i % NODES]);
    bus_free(net->bus);
    activity_list_fini(&net->active);
    log_fini(&net->log);
    clock_free(net->clock);
    buffer_fini(&net->events);
    free(net);
    return 0;
}

static struct bus_message *new_message(struct net *net, int kind)
{
    struct item *item = xcalloc(1, sizeof(*item));

    item->net = net;
    item->base = (struct bus_message){.kind = kind, .number = ++net->log.messages, .free = free_item};
    return &item->base;
}

static void send_message(struct net *net, int from, int to, int kind)
{
    bus_send(net->channels[from][to].connection, new_message(net, kind), false);
}

static void advance(struct net *net, int64_t duration_us)
{
    int64_t until_us = clock_now_us(net->clock) + duration_us, next_us;

    while ((next_us = clock_next_deadline_us(net->clock)) <= until_us) {
        clock_jump_to(net->clock, next_us);
        clock_fire_due_timers(net->clock);
    }
    clock_jump_to(net->clock, until_us);
}

static struct link_rule unconditional_rule(int from, int to, enum link_effect effect)
{
    return (struct link_rule){.from = from, .to = to, .effects = 1u << effect};
}

static struct link_rule delay_rule(int from, int to, int64_t min_us, int64_t max_us)
{
    return (struct link_rule){.from = from,
                              .to = to,
                              .effects = LINK_EFFECT(DELAY),
                              .delay_min_us = min_us,
                              .delay_max_us = max_us};
}

/* Adds a link fault, which is logged as "fault N begins NAME". */
static void add_fault(struct net *net, const char *name, struct link_rule rule)
{
    rule.kinds = rule.kinds == 0 ? LINK_ALL_KINDS : rule.kinds;
    link_faults_add_rule(net->faults, &rule, name, name);
}

/* Checks the events logged since the previous call. Timestamps are in microseconds. */
static void assert_events(struct net *net, const char *expected)
{
    buffer_add_text(&net->events, "");
    assert_string_equal(net->events.data, expected);
    net->events.size = 0;
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(hold_fault_ignores_messages_already_due, struct net *net)
{
    send_message(net, A, B, SETACK);
    clock_jump_to(net->clock, DELAY_US);
    add_fault(net, "hold", unconditional_rule(A, B, LINK_HOLD));
    advance(net, 0);

    assert_events(net, "1000 fault 1 begins hold\n"
                       "1000 A=>B comes #1\n");
}

TEST(remote_links_bypass_faults_and_delay, struct net *net)
{
    struct channel channel = {0};
    int other = bus_find_or_add_node(net->bus, "10.0.0.1", 7711);

    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.1", 7711), other);
    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.1", 7712), other + 1);
    bus_open(net->bus, &channel, A, other);
    assert_true(bus_has_backlog(&channel));
    assert_false(bus_has_backlog(&net->channels[A][B]));
    bus_send(channel.connection, new_message(net, SETACK), false);
    bus_send(channel.connection, new_message(net, SETACK), true);
    advance(net, 0);
    add_fault(net, "delay", delay_rule(-1, -1, 500, 500));
    bus_send(channel.connection, new_message(net, SETACK), false);
    advance(net, 1000);
    assert_events(net, "0000 A=>10.0.0.1:7711 comes #1\n"
                       "0000 10.0.0.1:7711=>A comes #2\n"
                       "0000 fault 1 begins delay\n"
                       "0000 A=>10.0.0.1:7711 comes #3\n");

    bus_report_connection_lost(channel.connection);
    assert_true(bus_is_peer_down(&channel));
    advance(net, 0);
    assert_false(bus_is_open(&channel));

    net->bus->remote_count = BUS_REMOTE_MAX - 1;
    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.2", 7711), NODES + BUS_REMOTE_MAX - 1);
    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.3", 7711), -1);
}

TEST(releasing_link_ends_matching_hold_faults, struct net *net)
{
    struct link_rule some = unconditional_rule(A, B, LINK_HOLD), both = unconditional_rule(C, A, LINK_HOLD);

    some.kinds = 1u << SETACK;
    both.is_both_ways = true;
    add_fault(net, "some", some);
    add_fault(net, "all", unconditional_rule(-1, -1, LINK_HOLD));
    add_fault(net, "both", both);
    add_fault(net, "slow", delay_rule(A, B, 9000, 9000));
    link_faults_release_holds(net->faults, &(struct link_rule){.from = A, .to = B});
    assert_events(net, "0000 fault 1 begins some\n"
                       "0000 fault 2 begins all\n"
                       "0000 fault 3 begins both\n"
                       "0000 fault 4 begins slow\n"
                       "0000 fault 2 ends\n"
                       "0000 fault 1 ends\n");
    link_faults_release_holds(net->faults, &(struct link_rule){.from = A, .to = C});
    assert_events(net, "0000 fault 3 ends\n");
}

TEST(messages_to_closed_connection_are_lost, struct net *net)
{
    struct bus_message *unlogged = new_message(net, SETACK);

    unlogged->number = 0;
    bus_send(net->channels[A][B].connection, unlogged, false);
    send_message(net, A, B, SETACK);
    bus_send(net->channels[A][C].connection, new_message(net, GOTACK), true);
    bus_close(&net->channels[A][C]);
    bus_close(&net->channels[B][B]);
    bus_close(&net->channels[B][A]);
    bus_close(&net->channels[B][C]);
    bus_detach(net->bus, B);

    assert_events(net, "0000 C->A lost #3 by closed\n"
                       "0000 A->B lost #2 by down\n");
    bus_reply(
        &(struct bus_message){.connection = &(struct connection){0}, .bus = net->bus, .from = A, .to = C},
        new_message(net, GOTACK));
    assert_events(net, "0000 C->A lost #4 by closed\n");
}

RUN_TESTS
