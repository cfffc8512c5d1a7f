/* SPDX-License-Identifier: MIT */
/* A node takes the part of one that was recorded: it gets the messages that real nodes have sent to that one,
 * and must send the same bytes as that one has. Only ports differ. */
#include "tests/support/daemon.h"
#include "tests/support/recording.h"

#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

enum { BUS_PORT_OFFSET = 10000, HEADER_SIZE = 144, TYPE_AT = 13, PORT_AT = 136, MESSAGE_MAX = 1024 };
enum { GOSSIP_SIZE = 104, GOSSIP_HOST_AT = 48, GOSSIP_PORT_AT = 94 };
enum { PING, PONG, MEET };

/* A, B and C of the recordings. One of them is the node under test, the others are this test. */
enum { NODES = 3 };

static const char *const ids[NODES] = {
    "c3d82b69f58b1baf50eea45f0b932ed1d1cace1d",
    "dc968d8c326aecd5e79a28c4f68cb16e0ce4e12d",
    "02e67dd09ff29c800098185b0c0fb63c70cbfcad",
};

struct play {
    struct daemon_fixture *world;
    int node;       /* under test */
    bool is_member; /* it knows the others from the start */
    struct {
        int port;
        int listener;
        int its_link; /* that the node under test has opened to this one; 0: not accepted yet */
        int own_link; /* that this one has opened; 0: none */
    } peers[NODES];
};

/* Any socket that the world closes. */
static int keep(struct daemon_fixture *world, int fd)
{
    assert_true(fd >= 0 && world->client_count < CLIENTS_MAX);
    return world->clients[world->client_count++] = fd;
}

static int listen_at(struct daemon_fixture *world, int port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = keep(world, socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)), yes = 1;

    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes)), 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(listen(fd, 8), 0);
    return fd;
}

/* Starts the node under test, with the ID that it has in the recording. */
static void start_node(struct play *f)
{
    struct daemon_fixture *world = f->world;
    char path[100], port[16];
    FILE *nodes_conf = fopen(path_in(world, "nodes.conf", path, sizeof(path)), "w");
    int first = free_ports(NODES);

    assert_non_null(nodes_conf);
    for (int i = 0; i < NODES; i++) {
        f->peers[i].port = first + i;
        if (i != f->node)
            f->peers[i].listener = listen_at(world, first + i + BUS_PORT_OFFSET);
        if (i == f->node || f->is_member)
            fprintf(nodes_conf, "%s 127.0.0.1:%d %s 0 0 connected\n", ids[i], first + i,
                    i == f->node ? "myself" : "noflags");
    }
    fclose(nodes_conf);
    snprintf(port, sizeof(port), "%d", first + f->node);
    START(world, "--bind", "127.0.0.1", "--port", port, "--dir", world->dir);
}

/* The link between the node under test and this peer. */
static int link_of(struct play *f, int peer, bool is_opened_by_node)
{
    int *link = is_opened_by_node ? &f->peers[peer].its_link : &f->peers[peer].own_link;

    if (*link == 0 && is_opened_by_node) {
        wait_for(f->peers[peer].listener, POLLIN);
        *link = keep(f->world, accept(f->peers[peer].listener, NULL, NULL));
    } else if (*link == 0) {
        *link = connect_port(f->world, f->peers[f->node].port + BUS_PORT_OFFSET);
    }
    return *link;
}

static void send_all(int fd, const char *bytes, size_t size)
{
    assert_int_equal(send(fd, bytes, size, MSG_NOSIGNAL), size);
}

static size_t read_message(int fd, char message[MESSAGE_MAX])
{
    size_t size;

    read_bytes(fd, message, HEADER_SIZE);
    size = (size_t)(unsigned char)message[6] << 8 | (unsigned char)message[7];
    assert_in_range(size, HEADER_SIZE, MESSAGE_MAX);
    read_bytes(fd, message + HEADER_SIZE, size - HEADER_SIZE);
    return size;
}

/* A member sends heartbeats at any time. */
static void expect(const struct play *f, int link, const struct recorded *recorded)
{
    char message[MESSAGE_MAX];
    size_t size;

    do
        size = read_message(link, message);
    while (f->is_member && message[TYPE_AT] <= MEET);
    if (size != recorded->bytes.size || memcmp(message, recorded->bytes.data, size) != 0)
        fail_msg("another message than %s", recorded->title);
}

static void write_port(char *at, int port)
{
    at[0] = (char)(port >> 8);
    at[1] = (char)port;
}

/* Replaces the recorded addresses. */
static void move(const struct play *f, struct buffer *message, int sender)
{
    write_port(message->data + PORT_AT, f->peers[sender].port);
    if (message->data[TYPE_AT] > MEET)
        return;
    for (char *entry = message->data + HEADER_SIZE; entry < message->data + message->size;
         entry += GOSSIP_SIZE)
        for (int i = 0; i < NODES; i++)
            if (memcmp(entry, ids[i], strlen(ids[i])) == 0) {
                strcpy(entry + GOSSIP_HOST_AT, "127.0.0.1");
                write_port(entry + GOSSIP_PORT_AT, f->peers[i].port);
            }
}

/* The recordings leave out how members answer a PING. */
static void tell(const struct play *f, int link, const struct buffer *message)
{
    char pong[MESSAGE_MAX];

    send_all(link, message->data, message->size);
    if (f->is_member && message->data[TYPE_AT] == PING)
        read_message(link, pong);
}

static void replay_message(struct play *f, struct recorded *recorded)
{
    struct buffer *message = &recorded->bytes;
    char from, to, opener;
    int peer;

    assert_int_equal(
        sscanf(recorded->title, "+%*d ms  %c -> %c on the link that %c opened", &from, &to, &opener), 3);
    move(f, message, from - 'A');
    peer = (from - 'A' == f->node ? to : from) - 'A';
    if (to - 'A' == f->node)
        tell(f, link_of(f, peer, opener == to), message);
    else if (from - 'A' == f->node && !(f->is_member && message->data[TYPE_AT] <= MEET))
        expect(f, link_of(f, peer, opener == from), recorded);
}

static void replay(struct play *f, const char *name)
{
    struct recording recording = recording_read(name);

    for (size_t i = 0; i < recording.count; i++)
        replay_message(f, &recording.messages[i]);
    recording_fini(&recording);
}

/* Once the node answers a PING, it has handled all that came before. */
static void settle(struct play *f)
{
    char ping[HEADER_SIZE] = "DbuZ", pong[MESSAGE_MAX];

    ping[7] = (char)HEADER_SIZE;
    ping[9] = 1; /* the version */
    for (int i = 0; i < NODES; i++) {
        if (f->peers[i].own_link == 0)
            continue;
        send_all(f->peers[i].own_link, ping, sizeof(ping));
        read_message(f->peers[i].own_link, pong);
    }
}

static void a_node_answers_a_handshake_as_a_real_one(void **state)
{
    struct play f = {.world = *state, .node = 1};

    start_node(&f);
    replay(&f, "handshake");
    assert_clean_shutdown(f.world, SIGTERM);
}

static void a_node_answers_members_as_a_real_one(void **state)
{
    static const struct {
        const char *recording;
        char node;
        const char *question;
        const char *text; /* in the reply after the last message */
    } rows[] = {
        {"addjob-ackjob", 'B', "INFO jobs", "registered_jobs:0\r\n"},
        {"addjob-ackjob", 'C', "INFO jobs", "registered_jobs:0\r\n"},
        {"async-fastack", 'B', "INFO jobs", "registered_jobs:0\r\n"},
        {"fail", 'B', "CLUSTER NODES", " fail "},
        {"late-replica", 'B', "INFO jobs", "registered_jobs:1\r\n"},
        {"late-replica", 'C', "INFO jobs", "registered_jobs:1\r\n"},
        {"leaving-enqueue", 'B', "QLEN ext", ":1\r\n"},
        {"leaving-enqueue", 'B', "CLUSTER NODES", " leaving "},
        {"leaving-enqueue", 'C', "INFO jobs", "registered_jobs:1\r\n"},
        {"pause", 'B', "PAUSE mail state", "+none\r\n"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct play f = {.world = *state, .node = rows[i].node - 'A', .is_member = true};
        char reply[4096];
        int client;

        start_node(&f);
        for (int peer = 0; peer < NODES; peer++)
            if (peer != f.node)
                link_of(&f, peer, true);
        replay(&f, rows[i].recording);
        settle(&f);
        client = new_client(f.world, 0);
        say(client, rows[i].question);
        say(client, "\r\nPING\r\n");
        read_until(client, "+PONG\r\n", reply, sizeof(reply));
        if (strstr(reply, rows[i].text) == NULL)
            fail_msg("%s: expected \"%s\" in %s", rows[i].recording, rows[i].text, reply);
        assert_clean_shutdown(f.world, SIGTERM);
        close_clients(f.world);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAEMON_TEST(a_node_answers_a_handshake_as_a_real_one),
        DAEMON_TEST(a_node_answers_members_as_a_real_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
