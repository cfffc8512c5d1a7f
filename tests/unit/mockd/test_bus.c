/* SPDX-License-Identifier: MIT */
#include "mockd/base/bytes.h"
#include "mockd/sim/bus.h"
#include "tests/support/test.h"

#include <stdlib.h>

enum { NODES = 3, DELAY_US = 1000, MAILBOX_MAX = 8 };

struct mailbox {
    int count;
    int kinds[MAILBOX_MAX]; /* kind of each received message, in arrival order */
};

/* A bus with three nodes and an open channel from node 0 to node 1. */
struct net {
    struct clock *clock;
    struct bus *bus;
    struct mailbox mailboxes[NODES];
    struct channel channel;
    int lost;                       /* number of calls to on_lost */
    bool auto_reply;                /* if true, receivers reply with a message of kind * 10 */
    struct message_verdict verdict; /* verdict applied to every message */
    bool is_held;                   /* if true, all messages are held */
    int freed;
};

struct item {
    struct bus_message base;
    struct net *net;
};

static void free_item(struct bus_message *base)
{
    struct item *item = container_of(base, struct item, base);

    item->net->freed++;
    free(item);
}

static struct bus_message *item_new(struct net *net, int kind)
{
    struct item *item = xcalloc(1, sizeof(*item));

    item->net = net;
    item->base.kind = kind;
    item->base.free = free_item;
    return &item->base;
}

static void on_message(void *receiver, struct bus_message *base)
{
    struct mailbox *mailbox = receiver;
    struct net *net = container_of(base, struct item, base)->net;

    mailbox->kinds[mailbox->count++] = base->kind;
    if (net->auto_reply && !base->is_reverse)
        bus_reply(base, item_new(net, base->kind * 10));
    base->free(base);
}

static void on_lost(struct channel *channel)
{
    assert_false(bus_is_open(channel));
    container_of(channel, struct net, channel)->lost++;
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

static int set_up(void **state)
{
    struct net *net = xcalloc(1, sizeof(*net));

    net->clock = clock_new(0);
    net->bus = bus_new(net->clock, NODES, DELAY_US, NULL);
    net->channel.on_lost = on_lost;
    for (int i = 0; i < NODES; i++)
        bus_attach(net->bus, i, on_message, &net->mailboxes[i]);
    net->bus->faults = (struct bus_faults){.ctx = net, .find_holder = find_holder, .apply = apply_faults};
    bus_open(net->bus, &net->channel, 0, 1);
    *state = net;
    return 0;
}

static int tear_down(void **state)
{
    struct net *net = *state;

    bus_close(&net->channel);
    if (net->bus != NULL)
        bus_free(net->bus);
    clock_free(net->clock);
    free(net);
    return 0;
}

static void send(struct net *net, int kind)
{
    bus_send(net->channel.connection, item_new(net, kind), false);
}

static void advance(struct net *net, int64_t duration_us)
{
    int64_t until_us = clock_now_us(net->clock) + duration_us;
    int64_t next_us;

    clock_fire_due_timers(net->clock);
    while ((next_us = clock_next_deadline_us(net->clock)) <= until_us) {
        clock_jump_to(net->clock, next_us);
        clock_fire_due_timers(net->clock);
    }
    clock_jump_to(net->clock, until_us);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(node_crash_drops_messages_and_channels, struct net *net)
{
    send(net, 1);
    bus_detach(net->bus, 1);
    assert_int_equal(net->freed, 1);
    assert_true(bus_is_open(&net->channel));
    advance(net, DELAY_US);

    assert_int_equal(net->lost, 1);
    assert_false(bus_is_open(&net->channel));
}

TEST(restart_discards_unread_messages, struct net *net)
{
    struct inbox inbox;

    inbox_init(&inbox);
    inbox_stop(&inbox);
    net->bus->nodes[1].inbox = &inbox;
    send(net, 1);
    advance(net, DELAY_US);
    bus_detach(net->bus, 1);
    advance(net, DELAY_US);
    bus_attach(net->bus, 1, on_message, &net->mailboxes[1]);
    bus_open(net->bus, &net->channel, 0, 1);
    send(net, 2);
    advance(net, DELAY_US);

    assert_int_equal(net->mailboxes[1].count, 1);
    assert_int_equal(net->mailboxes[1].kinds[0], 2);
    inbox_fini(&inbox);
}

TEST(next_send_detects_unnoticed_disconnect, struct net *net)
{
    net->verdict = (struct message_verdict){.is_lost = true};
    bus_detach(net->bus, 1);
    bus_attach(net->bus, 1, on_message, &net->mailboxes[1]);
    net->verdict = (struct message_verdict){0};
    advance(net, 10 * DELAY_US);
    assert_int_equal(net->lost, 0);
    send(net, 1);
    advance(net, 2 * DELAY_US);

    assert_int_equal(net->mailboxes[1].count, 0);
    assert_int_equal(net->lost, 1);
}

TEST(delayed_connection_succeeds_if_node_has_started, struct net *net)
{
    bus_close(&net->channel);
    bus_detach(net->bus, 1);
    net->is_held = true;
    bus_open(net->bus, &net->channel, 0, 1);
    send(net, 1);
    advance(net, 1000000);
    assert_int_equal(net->lost, 0);
    bus_attach(net->bus, 1, on_message, &net->mailboxes[1]);
    net->is_held = false;
    bus_update_held_messages(net->bus);
    advance(net, DELAY_US);

    assert_int_equal(net->lost, 0);
    assert_int_equal(net->mailboxes[1].count, 1);
}

TEST(delayed_connection_is_refused_if_node_is_down, struct net *net)
{
    bus_close(&net->channel);
    net->is_held = true;
    bus_open(net->bus, &net->channel, 0, 1);
    bus_detach(net->bus, 1);
    advance(net, 1000000);
    assert_int_equal(net->lost, 0);
    net->is_held = false;
    bus_update_held_messages(net->bus);
    advance(net, 0);

    assert_int_equal(net->lost, 1);
}

static bool is_gateway(void *ctx, const char *host)
{
    return strcmp(host, "10.0.0.1") == 0;
}

TEST(finds_node_by_address_or_alias)
{
    struct bus *bus = ((struct net *)*state)->bus;

    for (int i = 0; i < NODES; i++) {
        bus->nodes[i].host = i < 2 ? "127.0.0.1" : "127.0.0.2";
        bus->nodes[i].port = 7711 + i % 2;
    }
    assert_int_equal(bus_find_or_add_node(bus, "127.0.0.1", 7712), 1);
    assert_int_equal(bus_find_or_add_node(bus, "127.0.0.2", 7711), 2);
    assert_int_equal(bus_find_or_add_node(bus, "127.0.0.2", 7712), -1);
    assert_int_equal(bus_find_or_add_node(bus, "10.0.0.1", 7712), -1);
    bus->is_alias = is_gateway;
    assert_int_equal(bus_find_or_add_node(bus, "10.0.0.1", 7712), 1);
    assert_int_equal(bus_find_or_add_node(bus, "10.0.0.2", 7712), -1);
}

TEST(pending_messages_survive_receiver_restart, struct net *net)
{
    bus_close(&net->channel);
    net->is_held = true;
    bus_open(net->bus, &net->channel, 0, 1);
    send(net, 1);
    bus_detach(net->bus, 1);
    bus_attach(net->bus, 1, on_message, &net->mailboxes[1]);
    net->is_held = false;
    bus_update_held_messages(net->bus);
    advance(net, DELAY_US);

    assert_int_equal(net->mailboxes[1].count, 1);
    assert_int_equal(net->lost, 0);
}

TEST(close_discards_pending_messages, struct net *net)
{
    bus_close(&net->channel);
    net->is_held = true;
    bus_open(net->bus, &net->channel, 0, 1);
    send(net, 1);
    bus_close(&net->channel);
    assert_int_equal(net->freed, 1);
    net->is_held = false;
    bus_update_held_messages(net->bus);
    advance(net, DELAY_US);

    assert_int_equal(net->mailboxes[1].count, 0);
}

TEST(resumed_node_reads_connections_in_order, struct net *net)
{
    struct channel others[2] = {{0}};
    struct inbox inbox;

    inbox_init(&inbox);
    net->bus->nodes[1].inbox = &inbox;
    bus_open(net->bus, &others[0], 2, 1);
    inbox_stop(&inbox);
    bus_open(net->bus, &others[1], 2, 1); /* new connections are read last */
    bus_send(others[1].connection, item_new(net, 5), false);
    send(net, 1);
    send(net, 2);
    advance(net, 2 * DELAY_US);
    bus_send(others[0].connection, item_new(net, 4), false);
    advance(net, 2 * DELAY_US);
    send(net, 3);
    advance(net, 2 * DELAY_US);
    bus_update_held_messages(net->bus);
    bus_cancel_delay(net->bus, NULL);
    advance(net, 10 * DELAY_US);
    assert_int_equal(net->mailboxes[1].count, 0);
    while (inbox_read(&inbox))
        ;

    assert_int_equal(net->mailboxes[1].count, 5);
    for (int i = 0; i < 5; i++)
        assert_int_equal(net->mailboxes[1].kinds[i], i + 1);
    send(net, 6);
    advance(net, DELAY_US);
    assert_int_equal(net->mailboxes[1].count, 6);
    bus_close(&others[0]);
    bus_close(&others[1]);
    inbox_fini(&inbox);
}

/* ---- Inbox read order ---- */

struct reader {
    struct input input;
    struct inbox *inbox;
    char name;
    int reads_left;     /* number of additional reads needed to drain the input */
    bool stops_process; /* if true, reading this input stops the process */
};

static char read_order[16];

static void read_some(struct input *input)
{
    struct reader *reader = container_of(input, struct reader, input);

    read_order[strlen(read_order)] = reader->name;
    if (reader->stops_process)
        inbox_stop(reader->inbox);
    if (reader->reads_left-- > 0)
        inbox_add(reader->inbox, input);
}

TEST_NO_FIXTURE(inbox_reads_connections_round_robin)
{
    struct inbox inbox;
    struct reader readers[] = {{.name = 'a', .reads_left = 2},
                               {.name = 'b', .stops_process = true},
                               {.name = 'c', .reads_left = 1},
                               {.name = 'd'},
                               {.name = 'e'}};

    inbox_init(&inbox);
    for (size_t i = 0; i < ARRAY_LEN(readers); i++) {
        input_init(&readers[i].input, read_some);
        readers[i].inbox = &inbox;
    }
    inbox_open(&inbox, &readers[4].input); /* the process is running, so the connection is not queued */
    assert_true(list_is_empty(&readers[4].input.in_inbox));
    inbox_stop(&inbox);
    inbox_open(&inbox, &readers[3].input);
    for (int i = 0; i < 3; i++)
        inbox_add(&inbox, &readers[i].input);
    inbox_add(&inbox, &readers[0].input);

    assert_false(inbox_read(&inbox)); /* reader b stops the process mid-pass */
    assert_string_equal(read_order, "ab");
    assert_true(inbox.is_behind);
    inbox_add(&inbox, &readers[4].input);
    assert_true(inbox_read(&inbox));
    assert_string_equal(read_order, "abc");
    assert_true(inbox_read(&inbox));
    assert_string_equal(read_order, "abcaecd");
    assert_true(inbox_read(&inbox));
    assert_string_equal(read_order, "abcaecda");
    assert_false(inbox_read(&inbox)); /* the last pass has nothing to read */
    assert_false(inbox.is_behind);
    inbox_stop(&inbox);
    inbox_open(&inbox, &readers[0].input);
    inbox_add(&inbox, &readers[1].input);
    inbox_fini(&inbox);
    assert_true(list_is_empty(&readers[0].input.in_inbox) && list_is_empty(&readers[1].input.in_inbox));
}

RUN_TESTS
