/* SPDX-License-Identifier: MIT */
/* The control port. */
#include "mockd/mockd.h"
#include "tests/support/daemon.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Starts a cluster of three, and gives a connection to its control port. */
static int start_three(struct daemon_fixture *world)
{
    START(world, "--nodes", "3", "--port", own_ports(), "--control", "0");
    return connect_port(world, world->control);
}

static void steps_act_on_the_cluster(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);
    int client = new_client(world, 0);

    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_roundtrip(control, "crash A", "+OK\r\n");
    assert_end(client);
    assert_refused(world->ports[0]);
    assert_roundtrip(control, "restart A", "+OK\r\n");

    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void commands_that_redis_clients_send_by_themselves_work(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);
    char hello[512];

    say(control, "HELLO 3 SETNAME me\r\n");
    read_until(control, "proto\r\n:3\r\n", hello, sizeof(hello));
    assert_memory_equal(hello, "%5\r\n$6\r\nserver\r\n$5\r\nmockd\r\n", 27);
    say(control, "hello\r\n");
    read_until(control, "proto\r\n:2\r\n", hello, sizeof(hello));
    assert_memory_equal(hello, "*10\r\n", 5);
    assert_roundtrip(control, "HELLO 4", "-NOPROTO unsupported protocol version\r\n");
    assert_roundtrip(control, "CLIENT SETINFO LIB-NAME x", "+OK\r\n");
    assert_error(control, "client w nodes=A", "ERR", "client");
    assert_roundtrip(control, "SELECT 0", "+OK\r\n");
    assert_roundtrip(control, "COMMAND DOCS", "*0\r\n");
    say(control, "INFO\r\n");
    read_until(control, "loading:0\r\n\r\n", hello, sizeof(hello));
    assert_roundtrip(control, "PING", "+PONG\r\n");
    assert_roundtrip(control, "ping x", "$1\r\nx\r\n");

    say(control, "QUIT\r\ncrash A\r\n");
    assert_reply(control, "+OK\r\n");
    assert_end(control);
    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void a_node_that_refuses_keeps_its_clients(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);
    int client = new_client(world, 0);

    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_roundtrip(control, "refuse A", "+OK\r\n");
    assert_refused(world->ports[0]);
    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_roundtrip(control, "accept A", "+OK\r\n");

    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* Linux tries to connect again after a second. */
static void clients_wait_for_a_node_that_ignores_them(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world), client = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)world->ports[0]),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct timeval timeout = {.tv_usec = 100000};

    assert_roundtrip(control, "ignore A", "+OK\r\n");
    assert_int_equal(setsockopt(client, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)), 0);
    assert_int_equal(connect(client, (struct sockaddr *)&address, sizeof(address)), -1);
    assert_int_equal(errno, EINPROGRESS);
    assert_roundtrip(control, "accept A", "+OK\r\n");
    wait_for(client, POLLOUT);
    assert_roundtrip(client, "PING", "+PONG\r\n");

    assert_roundtrip(control, "ignore A", "+OK\r\n");
    assert_roundtrip(control, "refuse A", "+OK\r\n");
    assert_refused(world->ports[0]);
    close(client);
    assert_clean_shutdown(world, SIGTERM);
}

static void names_may_be_in_any_case(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);

    assert_roundtrip(control, "FREEZE b", "+OK\r\n");
    assert_roundtrip(control, "Thaw B", "+OK\r\n");
    assert_roundtrip(control, "partition a | B c", "+OK\r\n");
    assert_roundtrip(control, "HEAL", "+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void an_error_names_what_is_wrong(void **state)
{
    static const struct {
        const char *line;
        const char *code;
        const char *text;
    } rows[] = {
        {"frob A", "ERR", "frob"},
        {"crash D", "ERR", "D"},
        {"crash C", "FAILED", "C is down"},
        {"hits nobody 1", "ERR", "nobody"},
        {"crash A C", "FAILED", "C is down"},
        {"expect A GETJOB x2 within 1ms", "FAILED", "expected getjob x2 on A, got x0"},
        {"crash A A", "ERR", "A"},
        {"nodes now", "ERR", "now"},
        {"announce A", "ERR", "127.0.0.1:32768"},
        {"announce A 127.0.0.1", "ERR", "127.0.0.1:32768"},
        {"announce A a:b:1", "ERR", "127.0.0.1:32768, got \"a:b:1\""},
        {"announce A localhost:65536", "ERR", "127.0.0.1:32768"},
        {"log some", "ERR", "some"},
        {"new some", "ERR", "some"},
        {"new 1 then crash B", "ERR", "B"},
        {"new 1 then", "ERR", "step"},
        {"crash A then frob", "ERR", "frob"},
        {"faults now", "ERR", "now"},
        {"new 0", "ERR", "1 to 1000 nodes"},
        {"new 1001", "ERR", "1 to 1000 nodes"},
        {"new 3 port=1", "ERR", "port=1"},
        {"new 3 seed=0", "ERR", "seed"},
        {"new 3 jitter=some", "ERR", "some"},
        {"new 3 link_delay=1", "ERR", "duration"},
        {"new 3 config.maxmemory=lots", "ERR", "maxmemory lots"},
    };
    struct daemon_fixture *world = *state;
    int control = start_three(world);
    int client = new_client(world, 0);

    assert_roundtrip(control, "crash C", "+OK\r\n");
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        assert_error(control, rows[i].line, rows[i].code, rows[i].text);

    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void help_lists_all_commands_and_steps(void **state)
{
    static const char *const usages[] = {"help",        "steps",      "nodes",    "faults",
                                         "log [COUNT]", "transcript", "requests", "new [fresh-ports]",
                                         "advance D",   "save FILE",  "jobs",     "why [JOB | events]"};
    struct daemon_fixture *world = *state;
    int control = start_three(world), size;
    static char manual[1 << 16];
    char help[16384], word[32];

    say(control, "help\r\nfrob\r\n");
    read_until(control, "-ERR", help, sizeof(help));

    for (size_t i = 0; i < sizeof(usages) / sizeof(usages[0]); i++)
        assert_non_null(strstr(help, usages[i]));
    for (size = 0; mockd_step_usage(size) != NULL; size++)
        assert_non_null(strstr(help, mockd_step_usage(size)));
    assert_int_equal(atoi(help + 1), size + 12);
    assert_true(read_file("mockd/mockd.1", manual, sizeof(manual)));
    for (size_t i = 0; i < sizeof(usages) / sizeof(usages[0]); i++) {
        snprintf(word, sizeof(word), " %.*s", (int)strcspn(usages[i], " "), usages[i]);
        assert_non_null(strstr(manual, word));
    }
    assert_clean_shutdown(world, SIGTERM);
}

static void nodes_shows_their_states(void **state)
{
    static const char *const states[] = {"$2\r\nup\r\n", "$4\r\ndown\r\n", "$6\r\nfrozen\r\n",
                                         "$8\r\nrefusing\r\n"};
    struct daemon_fixture *world = *state;
    char nodes[4096], port[32], *at = nodes;
    int control, client;

    START(world, "--nodes", "4", "--port", "0", "--control", "0");
    control = connect_port(world, world->control);
    client = new_client(world, 0);
    say(client, "ADDJOB q x 0 REPLICATE 1\r\nADDJOB q y 0 REPLICATE 1\r\nPING\r\n");
    read_until(client, "+PONG", nodes, sizeof(nodes));
    assert_roundtrip(control, "crash B", "+OK\r\n");
    assert_roundtrip(control, "freeze C", "+OK\r\n");
    assert_roundtrip(control, "refuse D", "+OK\r\n");
    say(control, "nodes\r\nfrob\r\n");
    read_until(control, "-ERR", nodes, sizeof(nodes));

    for (int i = 0; i < 4; i++) {
        snprintf(port, sizeof(port), ":%d\r\n", world->ports[i]);
        at = strstr(at, port);
        assert_non_null(at);
        at = strstr(at, "$5\r\nstate\r\n") + strlen("$5\r\nstate\r\n");
        assert_memory_equal(at, states[i], strlen(states[i]));
    }
    assert_non_null(strstr(nodes, "$7\r\nclients\r\n:1\r\n$4\r\njobs\r\n:2\r\n$6\r\nqueues\r\n:1\r\n"));
    assert_clean_shutdown(world, SIGTERM);
}

static void log_shows_the_last_events(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);
    char log[4096];

    assert_roundtrip(control, "crash A", "+OK\r\n");
    assert_roundtrip(control, "restart A", "+OK\r\n");
    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    say(control, "log 2\r\n");
    read_until(control, " A.1 < +PONG\r\n", log, sizeof(log));

    assert_memory_equal(log, "*2\r\n", 4);
    assert_non_null(strstr(log, " A.1 > \"PING\"\r\n"));
    assert_clean_shutdown(world, SIGTERM);
}

/* Time stands still, so that a transcript has no waits. */
static int start_three_at_rest(struct daemon_fixture *world)
{
    START(world, "--nodes", "3", "--port", "0", "--control", "0", "--clock", "manual");
    return connect_port(world, world->control);
}

static void a_transcript_reads_like_a_scenario(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three_at_rest(world);
    int client = new_client(world, 0);
    char text[4096];

    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_roundtrip(client, "client SETNAME worker", "+OK\r\n");
    assert_roundtrip(client, "CONFIG GET timeout", "*2\r\n$7\r\ntimeout\r\n$1\r\n0\r\n");
    assert_roundtrip(client, "CLUSTER LEAVING", "+no\r\n");
    assert_roundtrip(control, "fault A on SHOW : error '-NO ${b} $'", "+OK\r\n");
    assert_roundtrip(client, "SHOW \"$ \\x00\"", "-NO ${b} $\r\n");
    assert_roundtrip(control, "crash B", "+OK\r\n");
    say(control, "transcript\r\nfrob\r\n");
    read_until(control, "-ERR", text, sizeof(text));

    assert_memory_equal(text, "*15\r\n", 5);
    assert_non_null(strstr(text, "\r\nA.worker> PING\r\n"));
    assert_non_null(strstr(text, "\r\n  +PONG\r\n"));
    assert_non_null(strstr(text, "\r\n  [\"timeout\", \"0\"]\r\n"));
    assert_non_null(strstr(text, "\r\n  +no\r\n"));
    assert_non_null(strstr(text, "\r\nfault A on SHOW : error \"-NO \\${b} $\"\r\n"));
    assert_non_null(strstr(text, "\r\n# Hit by fault A on SHOW : error \"-NO \\${b} $\"\r\n"));
    assert_non_null(strstr(text, "\r\nA.worker> SHOW \"$ \\x00\"\r\n"));
    assert_non_null(strstr(text, "\r\ncrash B\r\n"));
    assert_clean_shutdown(world, SIGTERM);
}

static void requests_are_listed_by_connection(void **state)
{
    static const char expected[] = "*3\r\n"
                                   "*10\r\n$4\r\nconn\r\n:2\r\n$12\r\nopened-after\r\n:0\r\n"
                                   "$4\r\nnode\r\n$1\r\nA\r\n$7\r\ncommand\r\n$4\r\nPING\r\n"
                                   "$5\r\nfault\r\n$0\r\n\r\n"
                                   "*10\r\n$4\r\nconn\r\n:3\r\n$12\r\nopened-after\r\n:1\r\n"
                                   "$4\r\nnode\r\n$1\r\nB\r\n$7\r\ncommand\r\n$4\r\nQLEN\r\n"
                                   "$5\r\nfault\r\n$27\r\nfault any on QLEN : reply 7\r\n"
                                   "*10\r\n$4\r\nconn\r\n:2\r\n$12\r\nopened-after\r\n:0\r\n"
                                   "$4\r\nnode\r\n$1\r\nA\r\n$7\r\ncommand\r\n$0\r\n\r\n"
                                   "$5\r\nfault\r\n$0\r\n\r\n";
    struct daemon_fixture *world = *state;
    int control = start_three(world), client;

    /* The first connection is that of the producer, who is a part of the cluster. */
    assert_roundtrip(control, "produce A queue=q count=1 every=1ms then expect A ADDJOB within 10s",
                     "+OK\r\n");
    client = new_client(world, 0);
    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_roundtrip(control, "fault any on QLEN : reply 7", "+OK\r\n");
    assert_roundtrip(new_client(world, 1), "QLEN none", ":7\r\n");
    assert_roundtrip(client, "FROB", "-ERR unknown command 'FROB'\r\n");

    assert_roundtrip(control, "requests", expected);
    assert_roundtrip(control, "new", "+OK\r\n");
    assert_roundtrip(control, "requests", "*0\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* Returns the record of a job, from its queue on. */
static const char *find_record(int control, const char *body, char *reply, size_t size)
{
    char *at;

    say(control, "jobs\r\nfrob\r\n");
    read_until(control, "-ERR", reply, size);
    at = strstr(reply, body);
    assert_non_null(at);
    return at;
}

static void jobs_are_listed_with_what_became_of_them(void **state)
{
    static const char *const queued = "one\r\n$5\r\nstate\r\n$6\r\nqueued\r\n$4\r\nnode\r\n$1\r\nB\r\n"
                                      "$10\r\ndeliveries\r\n:0\r\n$5\r\nnacks\r\n:0\r\n",
                             *const nacked = "one\r\n$5\r\nstate\r\n$6\r\nqueued\r\n$4\r\nnode\r\n$1\r\nB\r\n"
                                             "$10\r\ndeliveries\r\n:1\r\n$5\r\nnacks\r\n:1\r\n",
                             *const acked =
                                 "one\r\n$5\r\nstate\r\n$12\r\nacknowledged\r\n$4\r\nnode\r\n$1\r\nB\r\n",
                             *const lost = "two\r\n$5\r\nstate\r\n$4\r\nlost\r\n";
    struct daemon_fixture *world = *state;
    int control = start_three_at_rest(world), client = new_client(world, 1);
    char jobs[1024], id[41] = "", line[64];

    say(client, "ADDJOB mail one 0 REPLICATE 1\r\n");
    read_until(client, "\r\n", jobs, sizeof(jobs));
    memcpy(id, jobs + 1, 40);
    assert_memory_equal(find_record(control, "one\r\n", jobs, sizeof(jobs)), queued, strlen(queued));
    assert_memory_equal(jobs, "*1\r\n*14\r\n$2\r\nid\r\n$40\r\nD-", 24);

    say(client, "GETJOB FROM mail\r\n");
    read_until(client, "one\r\n", jobs, sizeof(jobs));
    snprintf(line, sizeof(line), "NACK %s", id);
    assert_roundtrip(client, line, ":1\r\n");
    assert_memory_equal(find_record(control, "one\r\n", jobs, sizeof(jobs)), nacked, strlen(nacked));

    snprintf(line, sizeof(line), "ACKJOB %s", id);
    assert_roundtrip(client, line, ":1\r\n");
    say(client, "ADDJOB mail two 0 REPLICATE 1\r\n");
    read_until(client, "\r\n", jobs, sizeof(jobs));
    assert_roundtrip(control, "crash B", "+OK\r\n");
    assert_memory_equal(find_record(control, "one\r\n", jobs, sizeof(jobs)), acked, strlen(acked));
    assert_non_null(strstr(jobs, lost));
    assert_error(control, "drain within 1h", "FAILED", " lost"); /* at once, though B is down */
    assert_clean_shutdown(world, SIGTERM);
}

static void why_names_the_cause_for_all_jobs_or_one(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three_at_rest(world), client = new_client(world, 1);
    char text[1024], question[64];

    say(client, "ADDJOB mail one 0 REPLICATE 1\r\nADDJOB mail two 0 REPLICATE 1\r\nGETJOB FROM mail\r\n");
    read_until(client, "one\r\n", text, sizeof(text));
    snprintf(question, sizeof(question), "why\r\nwhy %.40s\r\nwhy D-1\r\n", strchr(text, '\n') + 2);
    say(control, question);
    read_until(control, "-ERR", text, sizeof(text));

    assert_memory_equal(text, "*1\r\n", 4);
    assert_non_null(strstr(text, "queued on B"));
    assert_clean_shutdown(world, SIGTERM);
}

static void why_tells_clients_what_to_send_instead(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three_at_rest(world), client = new_client(world, 1);
    char text[2048];

    assert_error(client, "HELLO 3", "ERR", "hello");
    assert_roundtrip(control, "crash A", "+OK\r\n");
    say(client, "ADDJOB mail one 0\r\n");
    assert_roundtrip(control, "expect B ADDJOB within 10s", "+OK\r\n");
    say(control, "why\r\nfrob\r\n");
    read_until(control, "-ERR", text, sizeof(text));

    assert_non_null(strstr(text, "note B.1: Disque does not support RESP3"));
    assert_non_null(
        strstr(text, "note B.1: ADDJOB needs 3 replicas, but A is down: lower REPLICATE to 2\r\n"));
    assert_clean_shutdown(world, SIGTERM);
}

static void a_transcript_has_no_errors_that_clients_do_not_mind(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three_at_rest(world), client = new_client(world, 1);
    char text[2048];

    say(client, "CLIENT SETINFO LIB-NAME x\r\nCLIENT SETINFO LIB-VER 1\r\nQLEN q\r\n");
    read_until(client, ":0\r\n", text, sizeof(text));
    say(control, "transcript\r\nfrob\r\n");
    read_until(control, "\r\n-ERR", text, sizeof(text));

    assert_null(strstr(text, "SETINFO"));
    assert_non_null(strstr(text, "B.1> QLEN q\r\n$3\r\n  0\r\n"));
    assert_clean_shutdown(world, SIGTERM);
}

/* Writes the lines of a reply, which are bulk strings, to a file. */
static void write_lines(const char *reply, const char *path)
{
    FILE *file = fopen(path, "w");
    int count = atoi(reply + 1);

    assert_non_null(file);
    for (reply = strchr(reply, '\n') + 1; count > 0; count--) {
        size_t size = strtoul(reply + 1, NULL, 10);

        reply = strchr(reply, '\n') + 1;
        fwrite(reply, 1, size, file);
        fputc('\n', file);
        reply += size + 2;
    }
    fclose(file);
}

static void a_transcript_can_be_played_as_it_is(void **state)
{
    struct daemon_fixture *world = *state;
    char text[8192], path[96], command[256];
    int control, consumer, producer, other;

    START(world, "--nodes", "2", "--port", "0", "--control", "0", "--clock", "manual");
    control = connect_port(world, world->control);
    assert_roundtrip(control, "new 2 seed=5 link_delay=2ms config.maxmemory=1gb", "+OK\r\n");
    consumer = new_client(world, 0);
    producer = new_client(world, 0);
    other = new_client(world, 0);
    assert_roundtrip(consumer, "CLIENT SETNAME worker", "+OK\r\n");
    assert_roundtrip(other, "CLIENT SETNAME worker", "+OK\r\n");
    say(consumer, "GETJOB FROM q\r\n");
    assert_roundtrip(producer, "CONFIG GET maxmemory", "*2\r\n$9\r\nmaxmemory\r\n$10\r\n1073741824\r\n");
    say(producer, "ADDJOB q \"costs $1\" 0 REPLICATE 1\r\n");
    read_until(producer, "\r\n", text, sizeof(text));
    text[0] = ' ';
    say(consumer, "PING\r\n");
    read_until(consumer, "+PONG\r\n", command, sizeof(command));
    say(other, "ACKJOB");
    say(other, text);
    assert_reply(other, ":1\r\n");
    say(other, "GETJOB FROM q\r\n");
    assert_roundtrip(producer, "FROB", "-ERR unknown command 'FROB'\r\n");
    say(control, "transcript\r\nfrob\r\n");
    read_until(control, "-ERR expected a step", text, sizeof(text));

    write_lines(text, path_in(world, "transcript.scn", path, sizeof(path)));
    snprintf(command, sizeof(command), SCN " run %s >&2", path);
    assert_int_equal(system(command), 0);
    assert_clean_shutdown(world, SIGTERM);
}

static void new_makes_an_empty_cluster_at_the_same_ports(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);
    int client = new_client(world, 0);
    char before[128], after[128], answer[128];

    say(client, "CLUSTER MYID\r\n");
    read_until(client, "\n", before, sizeof(before));
    say(client, "ADDJOB q body 0\r\n");
    read_until(client, "\r\n", answer, sizeof(answer));
    assert_roundtrip(control, "crash B", "+OK\r\n");
    assert_roundtrip(control, "new 3", "+OK\r\n");
    assert_end(client);

    client = new_client(world, 0);
    say(client, "CLUSTER MYID\r\n");
    read_until(client, "\n", after, sizeof(after));
    assert_string_equal(before, after);
    assert_roundtrip(client, "QLEN q", ":0\r\n");
    assert_roundtrip(new_client(world, 1), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void new_takes_the_options_of_a_cluster(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);

    assert_roundtrip(
        control, "new 2 seed=18446744073709551615 joined=no jitter=off link_delay=0ms config.maxmemory=1mb",
        "+OK\r\n");

    assert_roundtrip(new_client(world, 0), "CONFIG GET maxmemory",
                     "*2\r\n$9\r\nmaxmemory\r\n$7\r\n1048576\r\n");
    say(new_client(world, 1), "ADDJOB q body 0 REPLICATE 2\r\n");
    assert_reply(world->clients[2],
                 "-NOREPL Not enough reachable nodes for the requested replication level\r\n");
    assert_refused(world->ports[2]);
    assert_clean_shutdown(world, SIGTERM);
}

static void what_is_announced_stays_in_new_clusters(void **state)
{
    static const char *const expected = "$9\r\nlocalhost\r\n$5\r\n32768\r\n";
    struct daemon_fixture *world = *state;
    int control = start_three(world), client = new_client(world, 0);
    char reply[1024];

    assert_roundtrip(control, "announce C localhost:32768", "+OK\r\n");
    say(client, "HELLO\r\n");
    read_until(client, expected, reply, sizeof(reply));
    assert_roundtrip(control, "new 1", "+OK\r\n");
    assert_roundtrip(control, "new 4", "+OK\r\n");

    client = new_client(world, 0);
    say(client, "HELLO\r\n");
    read_until(client, expected, reply, sizeof(reply));
    say(control, "nodes\r\n");
    read_until(control, "host\r\n$9\r\nlocalhost\r\n$4\r\nport\r\n:32768\r\n", reply, sizeof(reply));
    assert_roundtrip(new_client(world, 2), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void a_cluster_elsewhere_leaves_the_ports_and_announcements_of_the_last(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);
    char reply[4096], *port;

    assert_error(control, "new fresh-ports", "ERR", "--port 0");
    assert_clean_shutdown(world, SIGTERM);

    START(world, "--nodes", "3", "--port", "0", "--control", "0");
    control = connect_port(world, world->control);
    assert_roundtrip(control, "announce A localhost:1", "+OK\r\n");
    assert_error(control, "new fresh-ports 0", "ERR", "1 to 1000");
    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_roundtrip(control, "new fresh-ports 2 seed=5", "+OK\r\n");
    for (int i = 0; i < 3; i++)
        assert_refused(world->ports[i]);

    say(control, "nodes\r\nfrob\r\n");
    read_until(control, "-ERR", reply, sizeof(reply));
    assert_null(strstr(reply, "localhost"));
    port = strstr(reply, "port\r\n:");
    assert_non_null(port);
    assert_roundtrip(connect_port(world, atoi(port + strlen("port\r\n:"))), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void new_alone_repeats_the_newest(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world), client;
    char before[128], after[128];

    assert_roundtrip(control, "new 2 seed=77 config.maxmemory=1mb", "+OK\r\n");
    client = new_client(world, 1);
    say(client, "CLUSTER MYID\r\n");
    read_until(client, "\n", before, sizeof(before));
    assert_error(control, "new 0", "ERR", "1 to 1000");
    assert_roundtrip(control, "new", "+OK\r\n");
    assert_roundtrip(control, "NEW", "+OK\r\n");

    client = new_client(world, 1);
    say(client, "CLUSTER MYID\r\n");
    read_until(client, "\n", after, sizeof(after));
    assert_string_equal(before, after);
    assert_roundtrip(client, "CONFIG GET maxmemory", "*2\r\n$9\r\nmaxmemory\r\n$7\r\n1048576\r\n");
    assert_refused(world->ports[2]);
    assert_clean_shutdown(world, SIGTERM);
}

/* Clients that connect before the reply to `new` are served by the new cluster, with its faults. */
static void no_request_comes_between_new_and_its_faults(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world), early[8];

    say(control, "new 4 then fault one = any on PING x8 : error -LATE then refuse D then hits one\r\n");
    for (int i = 0; i < 8; i++) {
        early[i] = new_client(world, i % 3);
        send(early[i], "PING\r\n", 6, MSG_NOSIGNAL);
    }
    assert_reply(control, ":0\r\n");

    for (int i = 0; i < 8; i++) {
        char answer[64];

        read_until(early[i], "\n", answer, sizeof(answer));
        assert_string_not_equal(answer, "+PONG\r\n");
    }
    assert_clean_shutdown(world, SIGTERM);
}

static void new_ends_the_steps_that_wait(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world), other = connect_port(world, world->control);

    say(other, "faults\r\nexpect A PING within 1h\r\n");
    assert_reply(other, "*0\r\n");
    assert_roundtrip(control, "new", "+OK\r\n");
    assert_reply(other, "-FAILED the cluster was replaced\r\n");
    assert_roundtrip(other, "faults", "*0\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* A single node has no timer that would remind the step. */
static void a_step_is_answered_when_clients_have_done_what_it_waits_for(void **state)
{
    struct daemon_fixture *world = *state;
    int control, client;

    START(world, "--port", "0", "--control", "0");
    control = connect_port(world, world->control);
    client = new_client(world, 0);
    assert_roundtrip(control, "fault f = A on QLEN : reply 7", "+OK\r\n");
    say(control, "expect A PING within 1h\r\n");
    assert_roundtrip(connect_port(world, world->control), "expect A PING x0", "+OK\r\n");
    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_reply(control, "+OK\r\n");
    say(control, "hits f 1 within 1h\r\n");
    assert_roundtrip(connect_port(world, world->control), "hits f", ":0\r\n");
    assert_roundtrip(client, "QLEN q", ":7\r\n");
    assert_reply(control, "+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void steps_with_then_between_are_done_in_order(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);

    assert_error(control, "fault once = A on PING : error -ONCE then hits once 1 within 1ms then crash B",
                 "FAILED", "once");
    assert_roundtrip(new_client(world, 1), "PING", "+PONG\r\n");
    say(control, "hits once 1 within 30s then crash B then hits once\r\n");
    assert_roundtrip(new_client(world, 0), "PING", "-ONCE\r\n");

    assert_reply(control, ":1\r\n");
    assert_refused(world->ports[1]);
    assert_clean_shutdown(world, SIGTERM);
}

static void a_step_may_be_one_argument(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);

    assert_roundtrip(control, "\"fault late = A on PING : error '-LATE again'\"", "+OK\r\n");
    assert_roundtrip(control, "*1\r\n$17\r\npartition A | B C", "+OK\r\n");
    assert_error(control, "\"new 3 'x\"", "ERR", "quote");
    assert_roundtrip(new_client(world, 0), "PING", "-LATE again\r\n");
    assert_roundtrip(control, "\"hits late\"", ":1\r\n");
    assert_roundtrip(control, "*1\r\n$48\r\nfault A on PING : reply [1, \"a b\"] then refuse B", "+OK\r\n");
    assert_roundtrip(new_client(world, 0), "PING", "*2\r\n:1\r\n$3\r\na b\r\n");
    assert_refused(world->ports[1]);
    assert_clean_shutdown(world, SIGTERM);
}

static void faults_lists_what_is_active(void **state)
{
    struct daemon_fixture *world = *state;
    int control;

    START(world, "--nodes", "3", "--port", "0", "--control", "0", "--clock", "manual");
    control = connect_port(world, world->control);
    assert_roundtrip(control, "faults", "*0\r\n");
    assert_roundtrip(control, "fault over = A on PING : close", "+OK\r\n");
    assert_roundtrip(control, "fault late = A on PING x2 : error -LATE", "+OK\r\n");
    assert_roundtrip(control, "partition A | B C", "+OK\r\n");
    assert_roundtrip(control, "release B->C", "+OK\r\n");
    assert_roundtrip(control, "cancel over", "+OK\r\n");
    assert_roundtrip(new_client(world, 0), "PING", "-LATE\r\n");

    say(control, "cancel late\r\nfaults\r\n");
    assert_reply(control, "+OK\r\n*1\r\n*6\r\n$4\r\nname\r\n$0\r\n\r\n$4\r\nstep\r\n"
                          "$17\r\npartition A | B C\r\n$4\r\nhits\r\n:0\r\n");
    assert_roundtrip(control, "heal", "+OK\r\n");
    assert_roundtrip(control, "faults", "*0\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void new_leaves_no_port_open_if_one_is_in_use(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world), d = world->ports[2] + 1, other = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in of_e = {.sin_family = AF_INET,
                               .sin_port = htons((uint16_t)(d + 1)),
                               .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

    setsockopt(other, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    assert_int_equal(bind(other, (struct sockaddr *)&of_e, sizeof(of_e)), 0);
    assert_int_equal(listen(other, 1), 0);
    assert_error(control, "new 5", "ERR", "in use");
    assert_refused(d);

    close(other);
    assert_roundtrip(control, "new 5", "+OK\r\n");
    assert_roundtrip(connect_port(world, d), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void a_client_that_ends_its_input_is_closed_though_its_step_waits(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);

    assert_roundtrip(control, "fault f = any optional : close", "+OK\r\n");
    say(control, "hits f 1 within 1d\r\n");
    shutdown(control, SHUT_WR);

    assert_end(control);
    assert_clean_shutdown(world, SIGTERM);
}

static void a_protocol_error_is_reported_and_closes_the_connection(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_three(world);

    say(control, "*1\r\n:1\r\n");
    assert_reply(control, "-ERR Protocol error: expected '$', got ':'\r\n");
    assert_end(control);
    assert_clean_shutdown(world, SIGTERM);
}

static void a_web_page_cannot_run_a_step_or_a_command(void **state)
{
    static const char *const requests[] = {
        "POST / HTTP/1.1\r\nHost: localhost\r\n\r\ncrash A\r\nSHUTDOWN\r\n",
        "post / HTTP/1.1\r\n\r\ncrash A\r\nSHUTDOWN\r\n",
        "Host: localhost\r\n\r\ncrash A\r\nSHUTDOWN\r\n",
    };
    struct daemon_fixture *world = *state;
    int control = start_three(world);
    char reply[256];

    for (size_t i = 0; i < 2 * sizeof(requests) / sizeof(requests[0]); i++) {
        int browser = connect_port(world, i % 2 == 0 ? world->control : world->ports[0]);

        say(browser, requests[i / 2]);
        assert_end(browser);
    }
    say(control, "PUT / HTTP/1.1\r\nhost: localhost\r\n\r\ncrash A\r\n");
    read_until(control, "got \"PUT\"\r\n", reply, sizeof(reply));
    assert_end(control);

    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static size_t read_to_end(int fd)
{
    static char got[1 << 16];
    size_t total = 0;
    ssize_t size;

    while ((size = recv(fd, got, sizeof(got), 0)) > 0)
        total += (size_t)size;
    assert_int_equal(size, 0);
    return total;
}

/* Other clients are served meanwhile. */
static void a_client_that_reads_late_gets_all_replies(void **state)
{
    enum { REQUESTS = 2000 };
    struct daemon_fixture *world = *state;
    int control = start_three(world), late;
    size_t reply_size;

    say(control, "help\r\n");
    shutdown(control, SHUT_WR);
    reply_size = read_to_end(control);
    late = connect_port(world, world->control);
    for (int i = 0; i < REQUESTS; i++)
        say(late, "help\r\n");
    shutdown(late, SHUT_WR);
    assert_roundtrip(connect_port(world, world->control), "heal", "+OK\r\n");

    assert_int_equal(read_to_end(late), REQUESTS * reply_size);
    assert_clean_shutdown(world, SIGTERM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAEMON_TEST(steps_act_on_the_cluster),
        DAEMON_TEST(commands_that_redis_clients_send_by_themselves_work),
        DAEMON_TEST(a_node_that_refuses_keeps_its_clients),
        DAEMON_TEST(clients_wait_for_a_node_that_ignores_them),
        DAEMON_TEST(names_may_be_in_any_case),
        DAEMON_TEST(an_error_names_what_is_wrong),
        DAEMON_TEST(help_lists_all_commands_and_steps),
        DAEMON_TEST(nodes_shows_their_states),
        DAEMON_TEST(log_shows_the_last_events),
        DAEMON_TEST(a_transcript_reads_like_a_scenario),
        DAEMON_TEST(requests_are_listed_by_connection),
        DAEMON_TEST(jobs_are_listed_with_what_became_of_them),
        DAEMON_TEST(why_names_the_cause_for_all_jobs_or_one),
        DAEMON_TEST(why_tells_clients_what_to_send_instead),
        DAEMON_TEST(a_transcript_has_no_errors_that_clients_do_not_mind),
        DAEMON_TEST(a_transcript_can_be_played_as_it_is),
        DAEMON_TEST(new_makes_an_empty_cluster_at_the_same_ports),
        DAEMON_TEST(new_takes_the_options_of_a_cluster),
        DAEMON_TEST(what_is_announced_stays_in_new_clusters),
        DAEMON_TEST(a_cluster_elsewhere_leaves_the_ports_and_announcements_of_the_last),
        DAEMON_TEST(new_alone_repeats_the_newest),
        DAEMON_TEST(no_request_comes_between_new_and_its_faults),
        DAEMON_TEST(new_ends_the_steps_that_wait),
        DAEMON_TEST(a_step_is_answered_when_clients_have_done_what_it_waits_for),
        DAEMON_TEST(steps_with_then_between_are_done_in_order),
        DAEMON_TEST(a_step_may_be_one_argument),
        DAEMON_TEST(faults_lists_what_is_active),
        DAEMON_TEST(new_leaves_no_port_open_if_one_is_in_use),
        DAEMON_TEST(a_client_that_ends_its_input_is_closed_though_its_step_waits),
        DAEMON_TEST(a_protocol_error_is_reported_and_closes_the_connection),
        DAEMON_TEST(a_web_page_cannot_run_a_step_or_a_command),
        DAEMON_TEST(a_client_that_reads_late_gets_all_replies),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
