/* SPDX-License-Identifier: MIT */
/* Tests cluster membership: address validation, random peer selection and address updates. */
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
    nodes_advance(nodes, 110); /* all nodes are reachable after the first tick */
    return 0;
}

static int tear_down(void **state)
{
    nodes_free(*state);
    return 0;
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST_NO_FIXTURE(address_parse_validates_and_normalizes)
{
    static const struct {
        const char *host;
        int64_t port;
        const char *parsed; /* normalized host, or NULL if the address is invalid */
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

    FOR_EACH_ROW (i, rows) {
        struct address address;

        assert_int_equal(address_parse(&address, bytes_of(rows[i].host), rows[i].port),
                         rows[i].parsed != NULL);
        if (rows[i].parsed == NULL)
            continue;
        assert_string_equal(address.host, rows[i].parsed);
        assert_int_equal(address.port, rows[i].port);
        assert_int_equal(address.bus_index, -1);
    }
}

TEST_NO_FIXTURE(host_validation_rejects_ports_and_separators)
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

    FOR_EACH_ROW (i, rows)
        assert_int_equal(address_is_valid_host(rows[i].host), rows[i].is_valid);
}

TEST(join_updates_address_of_known_node, struct nodes *nodes)
{
    struct peer *b = nodes_find_peer(nodes, A, B);

    peer_set_address(b, (struct address){.bus_index = -1, .port = 7799, .host = "127.0.0.1"});
    membership_join(nodes->at[A], nodes->at[B]);
    assert_int_equal(b->address.bus_index, B);
    assert_int_equal(nodes->at[A]->known_count, COUNT);
}

TEST(shuffle_is_uniform, struct nodes *nodes)
{
    enum { TIMES = 6000, ORDERS = 6 };
    int counts[COUNT * COUNT * COUNT] = {0}, orders = 0;

    for (int i = 0; i < TIMES; i++) {
        size_t count;
        struct peer **peers = membership_get_shuffled_peers(nodes->at[A], &count);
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

/* ---- Address discovery between nodes that have not met ---- */

static int set_up_unjoined(void **state)
{
    *state = nodes_new(D, 1);
    return 0;
}

/* Adds `other` as a peer of `node`, using a stale address on which no node listens. */
static struct peer *add_stale_peer(struct nodes *nodes, int node, int other)
{
    struct address old = {.bus_index = -1, .port = 7799, .host = "127.0.0.1"};

    return peer_add(nodes->at[node], &nodes->at[other]->self->id, &old);
}

/* With `mockd --announce`, every node can have a host name instead of an IP address. */
TEST_WITH(gossip_discovers_node_with_host_name, set_up_unjoined, tear_down, struct nodes *nodes)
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

TEST_WITH(ping_from_new_address_updates_peer, set_up_unjoined, tear_down, struct nodes *nodes)
{
    struct peer *peer = add_stale_peer(nodes, A, B);

    peer->has_no_address = true;
    membership_join(nodes->at[B], nodes->at[A]);
    nodes_advance(nodes, 5000);
    assert_false(peer->has_no_address);

    assert_int_equal(peer->address.bus_index, B);
    assert_int_equal(peer->address.port, 7712);
    assert_true(bus_is_open(&peer->channel));
}

/* The assertions run before B's first tick, so only the handshake can have updated the address. */
TEST_WITH(handshake_updates_address_of_known_node, set_up_unjoined, tear_down, struct nodes *nodes)
{
    struct peer *peer = add_stale_peer(nodes, A, B);

    peer->has_no_address = true;
    assert_true(handshake_start_with_ip(nodes->at[A], bytes_of("127.0.0.1"), 7712));
    nodes_advance(nodes, 150);

    assert_int_equal(peer->address.bus_index, B);
    assert_false(peer->has_no_address);
    assert_int_equal(nodes->at[A]->known_count, 2);
}

TEST_WITH(gossip_updates_address_of_failing_node, set_up_unjoined, tear_down, struct nodes *nodes)
{
    struct peer *peer = add_stale_peer(nodes, A, C);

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

/* A node learns its own address from `reached`, the address that the sender (even an unknown one) used. */
TEST_WITH(first_ping_or_meet_sets_own_address, set_up_unjoined, tear_down, struct nodes *nodes)
{
    static const struct {
        enum message_type type;
        const char *reached;
        const char *host; /* the receiver's own address after the message */
    } rows[] = {
        {MSG_PONG, "10.0.0.1", ""},         {MSG_PING, "10.0.0.1", "10.0.0.1"},
        {MSG_PING, "10.0.0.2", "10.0.0.1"}, {MSG_MEET, "10.0.0.2", "10.0.0.2"},
        {MSG_PONG, "10.0.0.3", "10.0.0.2"}, {MSG_MEET, "", "127.0.0.1"},
    };

    membership_join(nodes->at[B], nodes->at[A]);
    FOR_EACH_ROW (i, rows) {
        struct message *message = message_new(rows[i].type);

        strcpy(message->local_host, rows[i].reached);
        message_send(nodes->at[B], nodes_find_peer(nodes, B, A), message);
        nodes_advance(nodes, 1);
        assert_string_equal(nodes->at[A]->self->address.host, rows[i].host);
        assert_int_equal(nodes->at[A]->messages_received, i + 1);
    }
}

RUN_TESTS
