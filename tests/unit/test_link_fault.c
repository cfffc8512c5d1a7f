/* SPDX-License-Identifier: MIT */
#include "mockd/sim/link_fault.h"

#include "mockd/base/bytes.h"
#include "mockd/sim/log.h"
#include "mockd/sim/rng.h"
#include "tests/support/test.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { A, B, C, NODES, DELAY_US = 1000, SETACK = 1, GOTACK = 2, PER_CENT = PROBABILITY_ONE / 100 };

/* Three nodes, each with a channel to each. `story` has the lines of the event log, and what arrives. */
struct net {
    struct log log;
    struct activity_list active;
    struct clock *clock;
    struct bus *bus;
    struct link_faults *faults;
    struct channel channels[NODES][NODES];
    struct buffer story;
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

    buffer_printf(&net->story, "%s\n", line + strlen("0.00"));
}

static void on_message(void *receiver, struct bus_message *message)
{
    struct net *net = receiver;

    log_event(&net->log, EVENT_ARRIVED, .node = bus_name(net->bus, message->to),
              .from = bus_name(net->bus, message->from), .word = "comes", .message = message->number);
    message->free(message);
}

/* ---- The way to a node of another process: messages arrive as soon as they leave the bus ---- */

static void open_link(void *ctx, struct connection *connection)
{
    connection->link = connection;
}

static void close_link(struct connection *connection)
{
}

static void pass_on(struct connection *connection, struct bus_message *message)
{
    on_message(container_of(message, struct item, base)->net, message);
}

static bool is_behind(const struct connection *connection)
{
    return connection->to == NODES; /* the first of them reads nothing */
}

static void end_links(void *ctx)
{
}

static const struct bus_transport carrier = {
    .open = open_link, .close = close_link, .send = pass_on, .is_behind = is_behind, .end = end_links};

static int set_up(void **state)
{
    struct net *net = xcalloc(1, sizeof(*net));

    net->clock = clock_new(0);
    net->log = (struct log){.clock = net->clock, .on_event = on_event, .ctx = net};
    net->active.log = &net->log;
    list_init(&net->active.entries);
    net->bus = bus_new(net->clock, NODES, DELAY_US, &carrier);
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
    buffer_fini(&net->story);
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

static void send(struct net *net, int from, int to, int kind)
{
    bus_send(net->channels[from][to].connection, new_message(net, kind), false);
}

static void advance(struct net *net, int64_t duration_us)
{
    int64_t until_us = clock_now_us(net->clock) + duration_us, next_us;

    while ((next_us = clock_next_us(net->clock)) <= until_us) {
        clock_move(net->clock, next_us);
        clock_fire(net->clock);
    }
    clock_move(net->clock, until_us);
}

static struct link_rule always(int from, int to, enum link_effect effect)
{
    return (struct link_rule){.from = from, .to = to, .effects = 1u << effect};
}

static struct link_rule delay(int from, int to, int64_t min_us, int64_t max_us)
{
    return (struct link_rule){.from = from,
                              .to = to,
                              .effects = LINK_EFFECT(DELAY),
                              .delay_min_us = min_us,
                              .delay_max_us = max_us};
}

/* Adds a fault, which the log calls "fault N begins NAME". */
static void add(struct net *net, const char *name, struct link_rule rule)
{
    rule.kinds = rule.kinds == 0 ? LINK_ALL_KINDS : rule.kinds;
    link_fault_add(net->faults, &rule, name, name);
}

/* Compares what has happened since the last call. Times are milliseconds and microseconds. */
static void assert_story(struct net *net, const char *expected)
{
    buffer_add_text(&net->story, "");
    assert_string_equal(net->story.data, expected);
    net->story.size = 0;
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(what_arrives_at_this_instant_is_not_held, struct net *net)
{
    send(net, A, B, SETACK);
    clock_move(net->clock, DELAY_US);
    add(net, "hold", always(A, B, LINK_HOLD));
    advance(net, 0);

    assert_story(net, "1000 fault 1 begins hold\n"
                      "1000 A=>B comes #1\n");
}

TEST(links_to_other_processes_have_no_faults_and_no_delay, struct net *net)
{
    struct channel channel = {0};
    int other = bus_find_or_add(net->bus, "10.0.0.1", 7711);

    assert_int_equal(bus_find_or_add(net->bus, "10.0.0.1", 7711), other);
    assert_int_equal(bus_find_or_add(net->bus, "10.0.0.1", 7712), other + 1);
    bus_open(net->bus, &channel, A, other);
    assert_true(bus_has_backlog(&channel));
    assert_false(bus_has_backlog(&net->channels[A][B]));
    bus_send(channel.connection, new_message(net, SETACK), false);
    bus_send(channel.connection, new_message(net, SETACK), true);
    advance(net, 0);
    add(net, "delay", delay(-1, -1, 500, 500));
    bus_send(channel.connection, new_message(net, SETACK), false);
    advance(net, 1000);
    assert_story(net, "0000 A=>10.0.0.1:7711 comes #1\n"
                      "0000 10.0.0.1:7711=>A comes #2\n"
                      "0000 fault 1 begins delay\n"
                      "0000 A=>10.0.0.1:7711 comes #3\n");

    bus_lose(channel.connection);
    assert_true(bus_is_dead(&channel));
    advance(net, 0);
    assert_false(bus_is_open(&channel));

    net->bus->remote_count = BUS_REMOTE_MAX - 1;
    assert_int_equal(bus_find_or_add(net->bus, "10.0.0.2", 7711), NODES + BUS_REMOTE_MAX - 1);
    assert_int_equal(bus_find_or_add(net->bus, "10.0.0.3", 7711), -1);
}

TEST(release_ends_what_holds_messages_of_a_link, struct net *net)
{
    struct link_rule some = always(A, B, LINK_HOLD), both = always(C, A, LINK_HOLD);

    some.kinds = 1u << SETACK;
    both.is_both_ways = true;
    add(net, "some", some);
    add(net, "all", always(-1, -1, LINK_HOLD));
    add(net, "both", both);
    add(net, "slow", delay(A, B, 9000, 9000));
    link_fault_release(net->faults, &(struct link_rule){.from = A, .to = B});
    assert_story(net, "0000 fault 1 begins some\n"
                      "0000 fault 2 begins all\n"
                      "0000 fault 3 begins both\n"
                      "0000 fault 4 begins slow\n"
                      "0000 fault 2 ends\n"
                      "0000 fault 1 ends\n");
    link_fault_release(net->faults, &(struct link_rule){.from = A, .to = C});
    assert_story(net, "0000 fault 3 ends\n");
}

TEST(what_is_sent_to_a_closed_connection_is_lost, struct net *net)
{
    struct bus_message *unlogged = new_message(net, SETACK);

    unlogged->number = 0;
    bus_send(net->channels[A][B].connection, unlogged, false);
    send(net, A, B, SETACK);
    bus_send(net->channels[A][C].connection, new_message(net, GOTACK), true);
    bus_close(&net->channels[A][C]);
    bus_close(&net->channels[B][B]);
    bus_close(&net->channels[B][A]);
    bus_close(&net->channels[B][C]);
    bus_detach(net->bus, B);

    assert_story(net, "0000 C->A lost #3 by closed\n"
                      "0000 A->B lost #2 by down\n");
    bus_reply(
        &(struct bus_message){.connection = &(struct connection){0}, .bus = net->bus, .from = A, .to = C},
        new_message(net, GOTACK));
    assert_story(net, "0000 C->A lost #4 by closed\n");
}

RUN_TESTS
