/* SPDX-License-Identifier: MIT */
#include "mockd/base/bytes.h"
#include "mockd/model/sim/bus.h"
#include "tests/support/durations.h"
#include "tests/support/nodes.h"
#include "tests/support/test.h"

enum { A, B, C, NODES };
enum { DELAY_US = 1000 };

/* A bus with three nodes and an open channel from A to B. A message's kind is the index of its letter. */
struct net {
    struct clock *clock;
    struct bus *bus;
    struct channel channel;
    struct inbox inbox;             /* not attached to a node unless a test does so */
    char received[NODES][16];       /* the letters that each node has received, in order */
    struct message_verdict verdict; /* verdict applied to every message */
    bool is_held;                   /* if true, all messages are held */
    int lost_channels;
    int freed_messages;
};

struct item {
    struct bus_message base;
    struct net *net;
};

static void free_item(struct bus_message *base)
{
    struct item *item = container_of(base, struct item, base);

    item->net->freed_messages++;
    free(item);
}

static void send_letter(struct net *net, struct channel *channel, char letter)
{
    struct item *item = xcalloc(1, sizeof(*item));

    item->net = net;
    item->base = (struct bus_message){.kind = letter - 'a', .free = free_item};
    bus_send(channel->connection, &item->base, false);
}

static void on_message(void *receiver, struct bus_message *message)
{
    char *letters = receiver;

    letters[strlen(letters)] = (char)('a' + message->kind);
    message->free(message);
}

static void on_lost(struct channel *channel)
{
    assert_false(bus_is_open(channel));
    container_of(channel, struct net, channel)->lost_channels++;
}

static struct message_verdict apply_faults(void *ctx, const struct bus_message *message, int64_t delay_us)
{
    const struct net *net = ctx;

    return net->verdict;
}

static const void *find_holder(void *ctx, const struct bus_message *message)
{
    const struct net *net = ctx;

    return net->is_held ? net : NULL;
}

static void set_up(void **state)
{
    struct net *net = new_fixture(state, sizeof(*net));

    net->clock = clock_new(0);
    net->bus = bus_new(net->clock, NODES, DELAY_US, NULL);
    net->channel.on_lost = on_lost;
    inbox_init(&net->inbox);
    for (int i = 0; i < NODES; i++)
        bus_attach(net->bus, i, on_message, net->received[i]);
    net->bus->faults = (struct bus_faults){.ctx = net, .find_holder = find_holder, .apply = apply_faults};
    bus_open(net->bus, &net->channel, A, B);
}

static void tear_down(void **state)
{
    struct net *net = *state;

    bus_close(&net->channel);
    inbox_fini(&net->inbox);
    bus_free(net->bus);
    clock_free(net->clock);
}

/* Reopens the channel while a fault holds all traffic, so that it cannot connect yet. */
static void reopen_channel_during_hold(struct net *net)
{
    bus_close(&net->channel);
    net->is_held = true;
    bus_open(net->bus, &net->channel, A, B);
}

static void end_hold(struct net *net)
{
    net->is_held = false;
    bus_update_held_messages(net->bus);
}

TEST(node_crash_drops_messages_and_channels, struct net *net)
{
    send_letter(net, &net->channel, 'a');
    bus_detach(net->bus, B);
    assert_int_equal(net->freed_messages, 1);
    assert_true(bus_is_open(&net->channel));
    run_clock_for(net->clock, DELAY_US);

    assert_int_equal(net->lost_channels, 1);
    assert_false(bus_is_open(&net->channel));
}

TEST(restart_discards_unread_messages, struct net *net)
{
    inbox_stop(&net->inbox);
    net->bus->nodes[B].inbox = &net->inbox;
    send_letter(net, &net->channel, 'a');
    run_clock_for(net->clock, DELAY_US);
    assert_int_equal(net->freed_messages, 0);

    bus_detach(net->bus, B);
    assert_int_equal(net->freed_messages, 1);

    run_clock_for(net->clock, DELAY_US);
    bus_attach(net->bus, B, on_message, net->received[B]);
    bus_open(net->bus, &net->channel, A, B);
    send_letter(net, &net->channel, 'b');
    run_clock_for(net->clock, DELAY_US);

    assert_string_equal(net->received[B], "b");
}

TEST(next_send_detects_unnoticed_disconnect, struct net *net)
{
    net->verdict = (struct message_verdict){.is_lost = true}; /* A misses the notification of B's crash */
    bus_detach(net->bus, B);
    bus_attach(net->bus, B, on_message, net->received[B]);
    net->verdict = (struct message_verdict){0};
    run_clock_for(net->clock, 10 * DELAY_US);
    assert_int_equal(net->lost_channels, 0);

    send_letter(net, &net->channel, 'a');
    run_clock_for(net->clock, 2 * DELAY_US);

    assert_string_equal(net->received[B], "");
    assert_int_equal(net->lost_channels, 1);
}

TEST(delayed_connection_succeeds_if_node_has_started, struct net *net)
{
    bus_close(&net->channel);
    bus_detach(net->bus, B);
    reopen_channel_during_hold(net);
    send_letter(net, &net->channel, 'a');
    run_clock_for(net->clock, 1 * SECONDS);
    assert_int_equal(net->lost_channels, 0);
    bus_attach(net->bus, B, on_message, net->received[B]);

    end_hold(net);
    run_clock_for(net->clock, DELAY_US);
    assert_int_equal(net->lost_channels, 0);
    assert_string_equal(net->received[B], "a");
}

TEST(delayed_connection_is_refused_if_node_is_down, struct net *net)
{
    reopen_channel_during_hold(net);
    bus_detach(net->bus, B);
    run_clock_for(net->clock, 1 * SECONDS);
    assert_int_equal(net->lost_channels, 0);

    end_hold(net);
    run_clock_for(net->clock, 0);
    assert_int_equal(net->lost_channels, 1);
}

static bool is_gateway(void *ctx, const char *host)
{
    return strcmp(host, "10.0.0.1") == 0;
}

static void set_address(struct net *net, int node, const char *host, int port)
{
    net->bus->nodes[node].host = host;
    net->bus->nodes[node].port = port;
}

TEST(finds_node_by_address_or_alias, struct net *net)
{
    set_address(net, A, "127.0.0.1", 7711);
    set_address(net, B, "127.0.0.1", 7712);
    set_address(net, C, "127.0.0.2", 7711);

    assert_int_equal(bus_find_or_add_node(net->bus, "127.0.0.1", 7712), B);
    assert_int_equal(bus_find_or_add_node(net->bus, "127.0.0.2", 7711), C);
    assert_int_equal(bus_find_or_add_node(net->bus, "127.0.0.2", 7712), -1);
    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.1", 7712), -1);

    net->bus->is_alias = is_gateway;
    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.1", 7712), B);
    assert_int_equal(bus_find_or_add_node(net->bus, "10.0.0.2", 7712), -1);
}

TEST(pending_messages_survive_receiver_restart, struct net *net)
{
    reopen_channel_during_hold(net);
    send_letter(net, &net->channel, 'a');
    bus_detach(net->bus, B);
    bus_attach(net->bus, B, on_message, net->received[B]);

    end_hold(net);
    run_clock_for(net->clock, DELAY_US);
    assert_string_equal(net->received[B], "a");
    assert_int_equal(net->lost_channels, 0);
}

TEST(close_discards_pending_messages, struct net *net)
{
    reopen_channel_during_hold(net);
    send_letter(net, &net->channel, 'a');
    bus_close(&net->channel);
    assert_int_equal(net->freed_messages, 1);

    end_hold(net);
    run_clock_for(net->clock, DELAY_US);
    assert_string_equal(net->received[B], "");
}

/* Connections are read in the order of their first unread message, except that new ones are read last. */
TEST(resumed_node_reads_connections_in_order, struct net *net)
{
    struct channel opened_before_stop = {0};
    struct channel opened_after_stop = {0};

    net->bus->nodes[B].inbox = &net->inbox;
    bus_open(net->bus, &opened_before_stop, C, B);
    inbox_stop(&net->inbox);
    bus_open(net->bus, &opened_after_stop, C, B);

    send_letter(net, &opened_after_stop, 'e');
    send_letter(net, &net->channel, 'a');
    send_letter(net, &net->channel, 'b');
    run_clock_for(net->clock, 2 * DELAY_US);
    send_letter(net, &opened_before_stop, 'd');
    run_clock_for(net->clock, 2 * DELAY_US);
    send_letter(net, &net->channel, 'c');
    run_clock_for(net->clock, 2 * DELAY_US);

    /* Ending faults reschedules messages, but must not disturb those that are waiting in the inbox. */
    bus_update_held_messages(net->bus);
    bus_cancel_delay(net->bus, NULL);
    run_clock_for(net->clock, 10 * DELAY_US);
    assert_string_equal(net->received[B], "");

    while (inbox_read(&net->inbox))
        continue;
    assert_string_equal(net->received[B], "abcde");

    /* Now that the node has caught up, messages bypass the inbox. */
    send_letter(net, &net->channel, 'f');
    run_clock_for(net->clock, DELAY_US);
    assert_string_equal(net->received[B], "abcdef");
    bus_close(&opened_before_stop);
    bus_close(&opened_after_stop);
}

/* ---- Inbox read order ---- */

struct reader {
    struct input input;
    struct inbox *inbox;
    char name;
    int extra_reads;    /* number of additional reads needed to drain the input */
    bool stops_process; /* if true, reading this input stops the process */
};

static char read_order[16];

static void read_some(struct input *input)
{
    struct reader *reader = container_of(input, struct reader, input);

    read_order[strlen(read_order)] = reader->name;
    if (reader->stops_process)
        inbox_stop(reader->inbox);
    if (reader->extra_reads > 0) {
        reader->extra_reads--;
        inbox_add(reader->inbox, input);
    }
}

/* Returns an input that behaves as `settings` specifies, and is valid until the test ends. */
static struct input *new_input(struct inbox *inbox, struct reader settings)
{
    struct reader *reader = free_after_test(xmemdup(&settings, sizeof(settings)));

    reader->inbox = inbox;
    input_init(&reader->input, read_some);
    return &reader->input;
}

/* Asserts that one pass reads the named inputs in order. Returns true if the inbox asks for another pass. */
static bool run_pass(struct inbox *inbox, const char *expected_order)
{
    memset(read_order, 0, sizeof(read_order));
    bool needs_another_pass = inbox_read(inbox);

    assert_string_equal(read_order, expected_order);
    return needs_another_pass;
}

TEST(inbox_reads_connections_round_robin, struct net *net)
{
    struct input *a = new_input(&net->inbox, (struct reader){.name = 'a', .extra_reads = 2});

    inbox_stop(&net->inbox);
    inbox_open(&net->inbox, new_input(&net->inbox, (struct reader){.name = 'd'}));
    inbox_add(&net->inbox, a);
    inbox_add(&net->inbox, new_input(&net->inbox, (struct reader){.name = 'b', .stops_process = true}));
    inbox_add(&net->inbox, new_input(&net->inbox, (struct reader){.name = 'c', .extra_reads = 1}));
    inbox_add(&net->inbox, a); /* keeps its place */

    /* b interrupts the first pass. Input that arrives before the pass resumes must wait for the next one. */
    assert_false(run_pass(&net->inbox, "ab"));
    assert_true(net->inbox.is_behind);
    inbox_add(&net->inbox, new_input(&net->inbox, (struct reader){.name = 'e'}));
    assert_true(run_pass(&net->inbox, "c"));

    /* The new connection, d, was accepted at the end of the first pass. */
    assert_true(run_pass(&net->inbox, "aecd"));
    assert_true(run_pass(&net->inbox, "a"));
    assert_false(run_pass(&net->inbox, ""));
    assert_false(net->inbox.is_behind);
}

TEST(running_process_does_not_queue_new_connection, struct net *net)
{
    struct input *opened = new_input(&net->inbox, (struct reader){0});

    inbox_open(&net->inbox, opened);
    assert_true(list_is_empty(&opened->in_inbox));
}

TEST(inbox_fini_unlinks_new_and_unread_inputs, struct net *net)
{
    struct input *opened = new_input(&net->inbox, (struct reader){0});
    struct input *unread = new_input(&net->inbox, (struct reader){0});

    inbox_stop(&net->inbox);
    inbox_open(&net->inbox, opened);
    inbox_add(&net->inbox, unread);
    inbox_fini(&net->inbox);
    assert_true(list_is_empty(&opened->in_inbox));
    assert_true(list_is_empty(&unread->in_inbox));
}

RUN_TESTS
