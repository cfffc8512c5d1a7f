/* SPDX-License-Identifier: MIT */
/* Tests HELLO reply handling. For the rest of connection setup, see tests/client_scripts/connecting.txt. */
#include "tests/support/client_fixture.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SET_UP    fixture_setup
#define TEAR_DOWN fixture_teardown

TEST(empty_hello_address_defaults_to_connected_address, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){0});
    struct disq_hello_result hello;

    scripted_set_node_list(f->a, "a - 1 1,b b 1 1,c - 1 1");

    assert_int_equal(disq_hello(client, &hello), 0);
    assert_int_equal(hello.node_count, 3);
    assert_string_equal(hello.nodes[2].address, ""); /* only the replying node has a default address */
    assert_string_equal(hello.nodes[0].address, "a:1");
    assert_string_equal(hello.nodes[1].address, "b:1");
    assert_int_equal(hello.version, 1);
}

TEST(rejects_malformed_hello_replies, struct client_fixture *f)
{
    static const char *const tables[] = {
        "+OK\r\n",
        "*0\r\n",
        "*1\r\n:1\r\n",
        "*2\r\n:-1\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n",
        "*2\r\n$1\r\nx\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n",
        "*2\r\n:1\r\n$3\r\nabc\r\n",
        "*2\r\n:1\r\n:40\r\n",
        "*3\r\n:1\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n:7\r\n",
        "*3\r\n:1\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n*1\r\n$1\r\na\r\n",
        "*3\r\n:1\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n*4\r\n"
        "$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n:1\r\n$1\r\n1\r\n$1\r\n1\r\n",
        "*3\r\n:1\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n*4\r\n"
        "$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n$1\r\na\r\n$5\r\n65536\r\n$1\r\n1\r\n",
        "*3\r\n:1\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n*4\r\n"
        "$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n$1\r\na\r\n$1\r\n1\r\n$0\r\n\r\n",
        "*3\r\n:1\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n*4\r\n"
        "$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n$1\r\na\r\n$1\r\n1\r\n$"
        "19\r\n1111111111111111111\r\n",
    };

    FOR_EACH_ROW (i, tables) {
        struct disq *client = fixture_client(f, (struct disq_options){.connect_attempts = 1});

        scripted_set_hello(f->a, tables[i]);
        fixture_clear_events(f);
        assert_int_equal(disq_ping(client), DISQ_CANNOT_CONNECT);
        assert_string_equal(f->events, "unreachable a:1 protocol|");
        assert_int_equal(scripted_open_count(f->net), 0);
    }
}

TEST(rejects_overlong_address, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){.connect_attempts = 1});
    char table[600] = "*3\r\n:1\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n*4\r\n"
                      "$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n$255\r\n";

    memset(table + strlen(table), 'x', 255);
    strcat(table, "\r\n$1\r\n1\r\n$1\r\n1\r\n");
    scripted_set_hello(f->a, table);

    assert_int_equal(disq_ping(client), DISQ_CANNOT_CONNECT);
}

TEST(ipv6_address_is_bracketed, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){0});
    struct disq_hello_result hello;

    scripted_set_node_list(f->a, "a ::1 65535 32767");

    assert_int_equal(disq_hello(client, &hello), 0);
    assert_string_equal(hello.nodes[0].address, "[::1]:65535");
    assert_int_equal(hello.nodes[0].priority, 32767);
}

/* A future version of Disque may add fields to each node entry. */
TEST(ignores_unknown_hello_fields, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){0});
    struct disq_hello_result hello;

    scripted_set_hello(f->a,
                       "*3\r\n:2\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n*5\r\n"
                       "$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n$1\r\na\r\n:1\r\n:7\r\n*0\r\n");

    assert_int_equal(disq_hello(client, &hello), 0);
    assert_int_equal(hello.version, 2);
    assert_int_equal(hello.node_count, 1);
    assert_string_equal(hello.nodes[0].address, "a:1");
    assert_int_equal(hello.nodes[0].priority, 7);
}

TEST(new_id_at_known_address_replaces_node, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_refuse(f->a, false);
    scripted_refuse(f->b, false);
    scripted_refuse(f->c, false);
    scripted_accept(f->a);
    scripted_set_node_list(f->a, "b a 1 1");
    scripted_reply(f->a, "+PONG\r\n");
    scripted_advance(f->net, 2 * SECONDS);

    assert_int_equal(disq_ping(client), 0);
    assert_string_equal(disq_home_node_id(client), "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb");
}

/* Node b's address now reaches node a, which replies with an oversized node list. */
TEST(failed_handshake_keeps_existing_connection, struct client_fixture *f)
{
    enum { ROWS = 5000, ROW_MAX = 100 };
    struct disq *client;
    const char *id = "D-bbbbbbbb-000000000000000000000007-05a1";
    char *table = malloc(ROWS * ROW_MAX);
    size_t used;

    scripted_set_host(f->net, "n:1", "a:1,a:1");
    client = fixture_connected_client(f, (struct disq_options){.nodes = "n:1"});
    used = (size_t)sprintf(table, "*%d\r\n:1\r\n$40\r\n%s\r\n", ROWS + 2, disq_home_node_id(client));
    for (int i = 0; i < ROWS; i++)
        used += (size_t)sprintf(table + used, "*4\r\n$40\r\n%040d\r\n$1\r\nx\r\n$1\r\n1\r\n$1\r\n1\r\n", i);
    scripted_set_hello(f->b, table);
    free(table);
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_nack(client, &id, 1, NULL), 0);
    assert_int_equal(scripted_open_count(f->net), 1);
    assert_string_equal(scripted_requests(f->a), "NACK D-bbbbbbbb-000000000000000000000007-05a1|");
}

/* Sets the server's HELLO reply to list node a and `count` other nodes, numbered from `first`. */
static void set_hello_nodes(struct scripted_server *server, int first, int count)
{
    static const char row[] = "*4\r\n$40\r\n%s\r\n$1\r\na\r\n$1\r\n1\r\n$1\r\n1\r\n";
    char id[DISQ_ID_LEN + 1] = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
    char *text = calloc((size_t)count + 2, 100);
    char *at = text + sprintf(text, "*%d\r\n:1\r\n$40\r\n%s\r\n", count + 3, id);

    at += sprintf(at, row, id);
    for (int i = first; i < first + count; i++) {
        snprintf(id, sizeof(id), "%040d", i);
        at += sprintf(at, row, id);
    }
    scripted_set_hello(server, text);
    free(text);
}

/* Nodes b and c have open connections but reject HELLO, so neither gives a verdict on node a. */
TEST(isolation_probe_asks_each_peer_once, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct scripted_server *peers[] = {f->b, f->c};

    for (int i = 0; i < 2; i++) {
        scripted_reply(peers[i], ":1\r\n");
        assert_int_equal(disq_working(client, scripted_job_id(f->net, (char)('b' + i), 1), NULL), 0);
        scripted_set_hello(peers[i], "-ERR not now\r\n");
        scripted_clear_requests(peers[i]);
    }

    for (int probe = 0; probe < 2; probe++) {
        scripted_reply(f->a, "-NOREPL Not enough reachable nodes\r\n");
        assert_int_equal(disq_addjob(client, "q", "x", 1, NULL, NULL), DISQ_NOREPL);

        scripted_reply(f->a, "+PONG\r\n");
        assert_int_equal(disq_ping_start(client), 0);
        for (int step = 0; step < 10; step++)
            disq_process(client);
        assert_int_equal(disq_finish(client), 0);
    }

    assert_string_equal(scripted_requests(f->b), "HELLO|HELLO|");
    assert_string_equal(scripted_requests(f->c), "HELLO|HELLO|");
}

TEST(removed_nodes_are_forgotten, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    for (int i = 0; i < 5; i++) {
        set_hello_nodes(f->a, 2000 * i, 2000);
        assert_int_equal(disq_hello(client, NULL), 0);
    }
    scripted_close_all(f->a);
    scripted_no_reply(f->a);
    scripted_reply(f->a, "+PONG\r\n");
    assert_int_equal(disq_ping(client), 0);
}

RUN_TESTS
