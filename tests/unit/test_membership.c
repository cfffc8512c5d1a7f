/* SPDX-License-Identifier: MIT */
/* What a node thinks of the others: whom it can ask, who is forgotten, and which addresses there are. */
#include "mockd/node/handshake.h"
#include "mockd/node/membership.h"
#include "mockd/node/message.h"
#include "mockd/node/node.h"
#include "tests/support/nodes.h"
#include "tests/support/test.h"

#include <stdlib.h>

enum { A, B, C, D, COUNT };

static int set_up(void **state)
{
    struct nodes *nodes = *state = nodes_new(COUNT, 1);

    nodes_join(nodes);
    nodes_advance(nodes, 110); /* after the first tick all are reachable */
    return 0;
}

static int tear_down(void **state)
{
    nodes_free(*state);
    return 0;
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST_NO_FIXTURE(an_ip_address_is_read_as_others_write_it)
{
    static const struct {
        const char *host;
        int64_t port;
        const char *read; /* NULL: it is invalid */
    } rows[] = {
        {"127.0.0.1", 1, "127.0.0.1"},
        {"127.0.0.1", 55535, "127.0.0.1"},
        {"127.0.0.1", 55536, NULL},
        {"127.0.0.1", 0, NULL},
        {"127.0.0.1", -1, NULL},
        {"::1", 7711, "::1"},
        {"0:0:0:0:0:0:0:1", 7711, "::1"},
        {"FE80::A", 7711, "fe80::a"},
        {"::ffff:10.0.0.1", 7711, "::ffff:10.0.0.1"},
        {"ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255", 7711, "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"},
        {"ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.2555", 7711, NULL},
        {"127.1", 7711, NULL},
        {"127.0.0.1:1", 7711, NULL},
        {"localhost", 7711, NULL},
        {"", 7711, NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct address address;

        assert_int_equal(address_parse(&address, bytes_of(rows[i].host), rows[i].port), rows[i].read != NULL);
        if (rows[i].read == NULL)
            continue;
        assert_string_equal(address.host, rows[i].read);
        assert_int_equal(address.port, rows[i].port);
        assert_int_equal(address.bus_index, -1);
    }
}

TEST_NO_FIXTURE(a_host_for_clients_has_no_port_and_no_blanks)
{
    static const struct {
        struct bytes host;
        bool is_valid;
    } rows[] = {
        {{"disque.example", 14}, true},
        {{"10.0.0.1", 8}, true},
        {{"::1", 3}, true},
        {{"1:2", 3}, false},
        {{"a b", 3}, false},
        {{"a,b", 3}, false},
        {{"a/b", 3}, false},
        {{"[::1]", 5}, false},
        {{"a\tb", 3}, false},
        {{"a\n", 2}, false},
        {{"a\0b", 3}, false},
        {{"", 0}, false},
        {{"a2345678901234567890123456789012345678901234567", 45}, true},
        {{"a2345678901234567890123456789012345678901234567", 46}, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(address_is_host(rows[i].host), rows[i].is_valid);
}

TEST(a_known_node_that_joins_has_its_new_address, struct nodes *nodes)
{
    struct peer *b = nodes_seen(nodes, A, B);

    peer_move(b, (struct address){.bus_index = -1, .port = 7799, .host = "127.0.0.1"});
    membership_join(nodes->at[A], nodes->at[B]);
    assert_int_equal(b->address.bus_index, B);
    assert_int_equal(nodes->at[A]->known_count, COUNT);
}

TEST(nodes_are_asked_in_each_order_equally_often, struct nodes *nodes)
{
    enum { TIMES = 6000, ORDERS = 6 };
    int counts[COUNT * COUNT * COUNT] = {0}, orders = 0;

    for (int i = 0; i < TIMES; i++) {
        size_t count;
        struct peer **peers = membership_shuffle(nodes->at[A], &count);
        int order = 0;

        assert_int_equal(count, COUNT - 1);
        for (size_t k = 0; k < count; k++)
            order = order * COUNT + peers[k]->address.bus_index;
        counts[order]++;
        free(peers);
    }
    for (size_t i = 0; i < ARRAY_LEN(counts); i++)
        if (counts[i] > 0) {
            assert_in_range(counts[i], TIMES / ORDERS - 150, TIMES / ORDERS + 150);
            orders++;
        }
    assert_int_equal(orders, ORDERS);
}

/* ---- The addresses of nodes that have not met ---- */

static int set_up_apart(void **state)
{
    *state = nodes_new(D, 1);
    return 0;
}

/* Adds a peer with an address where no node listens any more. */
static struct peer *add_at_old_address(struct nodes *nodes, int node, int other)
{
    struct address old = {.bus_index = -1, .port = 7799, .host = "127.0.0.1"};

    return peer_add(nodes->at[node], &nodes->at[other]->self->id, &old);
}

/* The option --announce of mockd gives all nodes such a host. */
TEST_WITH(gossip_about_a_node_with_a_host_name_is_followed, set_up_apart, tear_down, struct nodes *nodes)
{
    for (int i = 0; i < D; i++)
        nodes->bus->nodes[i].host = "disque.example";
    for (int i = A; i < C; i++) {
        membership_join(nodes->at[i], nodes->at[C]);
        membership_join(nodes->at[C], nodes->at[i]);
    }
    nodes_advance(nodes, 10000);

    assert_int_equal(membership_size(nodes->at[A]), 3);
    assert_int_equal(membership_size(nodes->at[B]), 3);
}

TEST_WITH(a_ping_from_another_address_updates_the_address, set_up_apart, tear_down, struct nodes *nodes)
{
    struct peer *peer = add_at_old_address(nodes, A, B);

    peer->has_no_address = true;
    membership_join(nodes->at[B], nodes->at[A]);
    nodes_advance(nodes, 5000);
    assert_false(peer->has_no_address);

    assert_int_equal(peer->address.bus_index, B);
    assert_int_equal(peer->address.port, 7712);
    assert_true(bus_is_open(&peer->channel));
}

/* B has its first tick, at which it would send a PING to A, only after the check. */
TEST_WITH(a_handshake_with_a_known_node_updates_its_address, set_up_apart, tear_down, struct nodes *nodes)
{
    struct peer *peer = add_at_old_address(nodes, A, B);

    peer->has_no_address = true;
    assert_true(handshake_with(nodes->at[A], bytes_of("127.0.0.1"), 7712));
    nodes_advance(nodes, 150);

    assert_int_equal(peer->address.bus_index, B);
    assert_false(peer->has_no_address);
    assert_int_equal(nodes->at[A]->known_count, 2);
}

TEST_WITH(gossip_updates_the_address_of_a_failing_node, set_up_apart, tear_down, struct nodes *nodes)
{
    struct peer *peer = add_at_old_address(nodes, A, C);

    membership_join(nodes->at[A], nodes->at[B]);
    membership_join(nodes->at[B], nodes->at[A]);
    membership_join(nodes->at[B], nodes->at[C]);
    nodes_advance(nodes, 15000);
    assert_int_equal(peer->address.bus_index, -1);
    nodes_advance(nodes, 20000);

    assert_int_equal(peer->address.bus_index, C);
    assert_false(peer->is_suspected);
    assert_int_equal(membership_size(nodes->at[A]), 3);
    assert_int_equal(nodes->at[A]->known_count, 3);
}

/* `reached` is where the sender has connected to. A stranger's heartbeats count too. */
TEST_WITH(a_node_learns_its_address_from_its_first_ping_and_each_meet, set_up_apart, tear_down,
          struct nodes *nodes)
{
    static const struct {
        enum message_type type;
        const char *reached;
        const char *host; /* what the node then thinks */
    } rows[] = {
        {MSG_PONG, "10.0.0.1", ""},         {MSG_PING, "10.0.0.1", "10.0.0.1"},
        {MSG_PING, "10.0.0.2", "10.0.0.1"}, {MSG_MEET, "10.0.0.2", "10.0.0.2"},
        {MSG_PONG, "10.0.0.3", "10.0.0.2"}, {MSG_MEET, "", "127.0.0.1"},
    };

    membership_join(nodes->at[B], nodes->at[A]);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct message *message = message_new(rows[i].type);

        strcpy(message->reached, rows[i].reached);
        message_send(nodes->at[B], nodes_seen(nodes, B, A), message);
        nodes_advance(nodes, 1);
        assert_string_equal(nodes->at[A]->self->address.host, rows[i].host);
        assert_int_equal(nodes->at[A]->messages_received, i + 1);
    }
}

RUN_TESTS
