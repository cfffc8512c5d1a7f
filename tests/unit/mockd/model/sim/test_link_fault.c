/* SPDX-License-Identifier: MIT */
#include "mockd/model/sim/link_fault.h"

#include "mockd/base/bytes.h"
#include "mockd/model/node/message.h"
#include "mockd/model/sim/log.h"
#include "tests/support/cluster_output.h"
#include "tests/support/nodes.h"

enum { ANY_NODE = -1, A, B, C, NODES };
enum { DELAY_US = 1000 };

/* A fully connected three-node network. `events` collects the event log, including message arrivals. */
struct net {
    struct log log;
    struct activity_list active;
    struct clock *clock;
    struct bus *bus;
    struct link_faults *faults;
    struct channel channels[NODES][NODES];
    struct channel remote_channel;
    struct buffer events;
};

static void free_message(struct bus_message *message)
{
    free(message);
}

static void on_message(void *receiver, struct bus_message *message)
{
    struct bus *bus = receiver;

    log_event(bus->log, EVENT_ARRIVED, .node = bus_node_name(bus, message->to),
              .from = bus_node_name(bus, message->from), .word = "arrives", .message = message->number);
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
    on_message(connection->bus, message);
}

static bool has_backlog(const struct connection *connection)
{
    return connection->to == NODES; /* only the first remote node has a backlog */
}

static void end_links(void *ctx)
{
}

static const struct bus_transport transport = {
    .open = open_link,
    .close = close_link,
    .send = deliver,
    .has_backlog = has_backlog,
    .shutdown = end_links,
};

static void set_up(void **state)
{
    struct net *net = new_fixture(state, sizeof(*net));

    net->clock = clock_new(0);
    net->log = (struct log){.clock = net->clock,
                            .is_enabled = true,
                            .on_event = collect_event,
                            .ctx = &net->events,
                            .half_size_max = LOG_HALF_SIZE_MAX};
    net->active.log = &net->log;
    list_init(&net->active.entries);
    net->bus = bus_new(net->clock, NODES, DELAY_US, &transport);
    net->bus->log = &net->log;
    net->faults = link_faults_new(net->bus, 7, &net->active);
    for (int i = 0; i < NODES; i++)
        bus_attach(net->bus, i, on_message, net->bus);
    for (int from = 0; from < NODES; from++)
        for (int to = 0; to < NODES; to++)
            bus_open(net->bus, &net->channels[from][to], from, to);
}

static void tear_down(void **state)
{
    struct net *net = *state;

    link_faults_free(net->faults);
    for (int from = 0; from < NODES; from++)
        for (int to = 0; to < NODES; to++)
            bus_close(&net->channels[from][to]);
    bus_close(&net->remote_channel);
    bus_free(net->bus);
    activity_list_fini(&net->active);
    log_fini(&net->log);
    clock_free(net->clock);
    buffer_fini(&net->events);
}

static struct bus_message *new_message(struct net *net, int kind)
{
    struct bus_message message = {.kind = kind, .number = ++net->log.messages, .free = free_message};

    return xmemdup(&message, sizeof(message));
}

static void send_message(struct net *net, int from, int to, int kind)
{
    bus_send(net->channels[from][to].connection, new_message(net, kind), false);
}

static struct link_rule hold_rule(int from, int to)
{
    return (struct link_rule){.from = from, .to = to, .effects = LINK_EFFECT(HOLD)};
}

static struct link_rule delay_rule(int from, int to, int64_t us)
{
    return (struct link_rule){
        .from = from, .to = to, .effects = LINK_EFFECT(DELAY), .delay_min_us = us, .delay_max_us = us};
}

/* Adds a link fault, which is logged as "fault N begins NAME". */
static void add_fault(struct net *net, const char *name, struct link_rule rule)
{
    rule.kinds = rule.kinds == 0 ? LINK_ALL_KINDS : rule.kinds;
    link_faults_add_rule(net->faults, &rule, name, name);
}

/* Checks the events logged since the previous call. */
static void assert_events(struct net *net, const char *expected)
{
    assert_string_equal(buffer_bytes(&net->events).data, expected);
    buffer_fini(&net->events);
}

TEST(hold_fault_ignores_messages_already_due, struct net *net)
{
    send_message(net, A, B, MSG_SETACK);
    clock_jump_to(net->clock, DELAY_US);
    add_fault(net, "hold", hold_rule(A, B));
    run_clock_for(net->clock, 0);

    assert_events(net, "0.001000 fault 1 begins hold\n"
                       "0.001000 A=>B arrives #1\n");
}

TEST(each_remote_address_gets_one_index_up_to_limit, struct net *net)
{
    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.1", 7711), NODES);
    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.1", 7711), NODES);
    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.1", 7712), NODES + 1);

    net->bus->remote_count = BUS_REMOTE_MAX - 1;
    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.2", 7711), NODES + BUS_REMOTE_MAX - 1);
    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.3", 7711), -1);
}

static struct connection *open_remote_channel(struct net *net)
{
    int remote_node = bus_find_or_add_node(net->bus, "10.0.0.1", 7711);

    bus_open(net->bus, &net->remote_channel, A, remote_node);
    return net->remote_channel.connection;
}

TEST(remote_links_bypass_faults_and_delay, struct net *net)
{
    struct connection *remote = open_remote_channel(net);

    bus_send(remote, new_message(net, MSG_SETACK), false);
    bus_send(remote, new_message(net, MSG_SETACK), /* is_reverse */ true);
    run_clock_for(net->clock, 0);
    add_fault(net, "delay", delay_rule(ANY_NODE, ANY_NODE, DELAY_US / 2));
    bus_send(remote, new_message(net, MSG_SETACK), false);
    run_clock_for(net->clock, DELAY_US);

    assert_events(net, "0.000000 A=>10.0.0.1:7711 arrives #1\n"
                       "0.000000 10.0.0.1:7711=>A arrives #2\n"
                       "0.000000 fault 1 begins delay\n"
                       "0.000000 A=>10.0.0.1:7711 arrives #3\n");
}

TEST(only_remote_channel_has_backlog, struct net *net)
{
    open_remote_channel(net);
    assert_true(bus_has_backlog(&net->remote_channel));
    assert_false(bus_has_backlog(&net->channels[A][B]));
}

TEST(loss_of_remote_connection_is_not_delayed_by_fault, struct net *net)
{
    struct connection *remote = open_remote_channel(net);

    add_fault(net, "delay", delay_rule(ANY_NODE, ANY_NODE, DELAY_US / 2));
    bus_report_connection_lost(remote);
    assert_true(bus_is_peer_down(&net->remote_channel));

    run_clock_for(net->clock, 0);
    assert_false(bus_is_open(&net->remote_channel));
}

TEST(releasing_link_ends_matching_hold_faults, struct net *net)
{
    struct link_rule some = hold_rule(A, B);
    struct link_rule both = hold_rule(C, A);

    some.kinds = 1u << MSG_SETACK;
    both.is_both_ways = true;
    add_fault(net, "some", some);
    add_fault(net, "all", hold_rule(ANY_NODE, ANY_NODE));
    add_fault(net, "both", both);
    add_fault(net, "slow", delay_rule(A, B, 9 * DELAY_US));

    link_faults_release_holds(net->faults, &(struct link_rule){.from = A, .to = B});
    assert_events(net, "0.000000 fault 1 begins some\n"
                       "0.000000 fault 2 begins all\n"
                       "0.000000 fault 3 begins both\n"
                       "0.000000 fault 4 begins slow\n"
                       "0.000000 fault 2 ends\n"
                       "0.000000 fault 1 ends\n");

    link_faults_release_holds(net->faults, &(struct link_rule){.from = A, .to = C});
    assert_events(net, "0.000000 fault 3 ends\n");
}

TEST(only_numbered_message_to_downed_node_is_logged_as_lost, struct net *net)
{
    struct bus_message *unnumbered = new_message(net, MSG_SETACK);

    unnumbered->number = 0;
    bus_send(net->channels[A][B].connection, unnumbered, false);
    send_message(net, A, B, MSG_SETACK);

    /* A node must close its own channels before it goes down. */
    for (int to = 0; to < NODES; to++)
        bus_close(&net->channels[B][to]);
    bus_detach(net->bus, B);
    assert_events(net, "0.000000 A->B lost #2 by down\n");
}

TEST(closing_channel_loses_only_its_own_incoming_message, struct net *net)
{
    send_message(net, A, B, MSG_SETACK);
    bus_send(net->channels[A][C].connection, new_message(net, MSG_GOTACK), /* is_reverse */ true);
    bus_close(&net->channels[A][C]);
    assert_events(net, "0.000000 C->A lost #2 by closed\n");

    run_clock_for(net->clock, DELAY_US);
    assert_events(net, "0.001000 A=>B arrives #1\n");
}

TEST(reply_on_closed_connection_is_lost, struct net *net)
{
    struct connection closed = {.channel = NULL};
    struct bus_message request = {.connection = &closed, .bus = net->bus, .from = A, .to = C};

    bus_reply(&request, new_message(net, MSG_GOTACK));
    assert_events(net, "0.000000 C->A lost #1 by closed\n");
}

RUN_TESTS
