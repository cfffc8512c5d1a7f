/* SPDX-License-Identifier: MIT */
/* Tests cluster membership: address validation, random peer selection and address updates. */
#include "mockd/model/node/handshake.h"
#include "mockd/model/node/membership.h"
#include "mockd/model/node/message.h"
#include "mockd/model/node/node.h"
#include "tests/support/byte_strings.h"
#include "tests/support/nodes.h"

enum { A, B, C, D, NODE_COUNT };
enum { PING_INTERVAL_MS = 1000, NODE_TIMEOUT_MS = 15000 };

/* An address on which no node listens. */
static const struct address stale_address = {.bus_index = -1, .port = 7799, .host = "127.0.0.1"};

static void set_up(void **state)
{
    struct nodes *nodes = nodes_new(NODE_COUNT, 1);

    nodes_join(nodes);
    nodes_advance(nodes, NODES_TICK_MS + 10 * NODES_LINK_DELAY_MS); /* the first tick makes them reachable */
    *state = nodes;
}

static void tear_down(void **state)
{
    nodes_free(*state);
}

TEST_NO_FIXTURE(address_parse_validates_and_normalizes)
{
    static const struct {
        const char *host;
        int64_t port;
        const char *parsed; /* normalized host, or NULL if the address is invalid */
    } rows[] = {
        {"127.0.0.1", 1, "127.0.0.1"},
        {"127.0.0.1", 55535, "127.0.0.1"},
        {"127.0.0.1", 55536, NULL}, /* the bus port, which is 10000 higher, would be out of range */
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
    static const char *const valid[] = {"disque.example", "10.0.0.1", "::1"};
    static const char *const invalid[] = {"1:2", "a b", "a,b", "a/b", "[::1]", "a\tb", "a\n", ""};

    FOR_EACH_ROW (i, valid)
        assert_true(address_is_valid_host(bytes_of(valid[i])));
    FOR_EACH_ROW (i, invalid)
        assert_false(address_is_valid_host(bytes_of(invalid[i])));
    assert_false(address_is_valid_host(LITERAL_BYTES("a\0b")));
}

TEST_NO_FIXTURE(host_is_limited_to_45_bytes)
{
    const char *long_name = "a2345678901234567890123456789012345678901234567";

    assert_true(address_is_valid_host((struct bytes){long_name, 45}));
    assert_false(address_is_valid_host((struct bytes){long_name, 46}));
}

TEST(join_updates_address_of_known_node, struct nodes *nodes)
{
    struct peer *b = nodes_find_peer(nodes, A, B);

    peer_set_address(b, stale_address);
    membership_join(nodes->at[A], nodes->at[B]);
    assert_int_equal(b->address.bus_index, B);
    assert_int_equal(nodes->at[A]->known_count, NODE_COUNT);
}

TEST(shuffle_is_uniform, struct nodes *nodes)
{
    enum { PEERS = 3, DRAWS_PER_ORDER = 1000, TOLERANCE = 150 }; /* about five standard deviations */
    static const int orders[][PEERS] = {{B, C, D}, {B, D, C}, {C, B, D}, {C, D, B}, {D, B, C}, {D, C, B}};
    const size_t total_draws = ARRAY_LEN(orders) * DRAWS_PER_ORDER;
    size_t histogram[NODE_COUNT][NODE_COUNT][NODE_COUNT] = {0};
    size_t valid_draws = 0;

    for (size_t i = 0; i < total_draws; i++) {
        size_t peer_count;
        struct peer **peers = membership_get_shuffled_peers(nodes->at[A], &peer_count);

        assert_int_equal(peer_count, PEERS);
        histogram[peers[0]->address.bus_index][peers[1]->address.bus_index][peers[2]->address.bus_index]++;
        free(peers);
    }

    FOR_EACH_ROW (i, orders) {
        size_t draws = histogram[orders[i][0]][orders[i][1]][orders[i][2]];

        assert_in_range(draws, DRAWS_PER_ORDER - TOLERANCE, DRAWS_PER_ORDER + TOLERANCE);
        valid_draws += draws;
    }
    assert_int_equal(valid_draws, total_draws);
}

/* ---- Address discovery between nodes that have not met ---- */

static void set_up_unjoined(void **state)
{
    *state = nodes_new(3, 1);
}

static struct peer *add_stale_peer(struct nodes *nodes, int node, int other)
{
    return peer_add(nodes->at[node], &nodes->at[other]->self->id, &stale_address);
}

/* With `mockd --announce`, every node can have a host name instead of an IP address. */
TEST_WITH(gossip_discovers_node_with_host_name, set_up_unjoined, tear_down, struct nodes *nodes)
{
    for (int i = A; i <= C; i++)
        nodes->bus->nodes[i].host = "disque.example";

    /* A and B know only C, so they can learn about each other only from its gossip. */
    for (int i = A; i <= B; i++) {
        membership_join(nodes->at[i], nodes->at[C]);
        membership_join(nodes->at[C], nodes->at[i]);
    }
    nodes_advance(nodes, 10 * PING_INTERVAL_MS);

    assert_int_equal(membership_size(nodes->at[A]), 3);
    assert_int_equal(membership_size(nodes->at[B]), 3);
}

TEST_WITH(ping_from_new_address_updates_peer, set_up_unjoined, tear_down, struct nodes *nodes)
{
    struct peer *peer = add_stale_peer(nodes, A, B);

    peer->has_no_address = true;
    membership_join(nodes->at[B], nodes->at[A]);
    nodes_advance(nodes, 5 * PING_INTERVAL_MS);

    assert_false(peer->has_no_address);
    assert_int_equal(peer->address.bus_index, B);
    assert_int_equal(peer->address.port, NODES_BASE_PORT + B);
    assert_true(bus_is_open(&peer->channel));
}

/* B has not pinged A when the assertions run, so only the handshake can have updated the address. */
TEST_WITH(handshake_updates_address_of_known_node, set_up_unjoined, tear_down, struct nodes *nodes)
{
    struct peer *peer = add_stale_peer(nodes, A, B);

    peer->has_no_address = true;
    assert_true(handshake_start_with_ip(nodes->at[A], bytes_of("127.0.0.1"), NODES_BASE_PORT + B));
    nodes_advance(nodes, NODES_TICK_MS * 3 / 2);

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

    /* A ignores the address in B's gossip until it suspects that C has failed. */
    nodes_advance(nodes, NODE_TIMEOUT_MS);
    assert_int_equal(peer->address.bus_index, -1);

    nodes_advance(nodes, 20 * PING_INTERVAL_MS);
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
        {MSG_PONG, .reached = "10.0.0.1", .host = ""},
        {MSG_PING, .reached = "10.0.0.1", .host = "10.0.0.1"},
        {MSG_PING, .reached = "10.0.0.2", .host = "10.0.0.1"}, /* only the first PING counts */
        {MSG_MEET, .reached = "10.0.0.2", .host = "10.0.0.2"}, /* but every MEET does */
        {MSG_PONG, .reached = "10.0.0.3", .host = "10.0.0.2"},
        {MSG_MEET, .reached = "", .host = "127.0.0.1"}, /* a local sender uses the bus address */
    };

    membership_join(nodes->at[B], nodes->at[A]);
    FOR_EACH_ROW (i, rows) {
        struct message *message = message_new(rows[i].type);

        strcpy(message->local_host, rows[i].reached);
        message_send(nodes->at[B], nodes_find_peer(nodes, B, A), message);
        nodes_advance(nodes, NODES_LINK_DELAY_MS);
        assert_string_equal(nodes->at[A]->self->address.host, rows[i].host);
        assert_int_equal(nodes->at[A]->messages_received, i + 1);
    }
}

RUN_TESTS
