/* SPDX-License-Identifier: MIT */
/* Tests running scenarios over TCP, against a cluster served by a background thread. */
#include "mockd/serve.h"
#include "scenarios/scn/runner/run.h"
#include "tests/support/test.h"

#include <fnmatch.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

struct fixture {
    struct mockd_server *server;
    char addresses[64];     /* comma-separated addresses of both nodes */
    const char *addr_b;     /* address of node B */
    struct buffer requests; /* request log, written by the server thread: "A PING|B DELJOB ID|" */
    struct buffer error;
};

/* Appends each client request to the request log, replacing job IDs with "ID". */
static void log_request(void *ctx, const char *line)
{
    struct buffer *requests = ctx;
    const char *node = strchr(line, ' ') + 1, *word = strstr(line, " > ");

    if (word == NULL || strchr("AB", *node) == NULL || node[1] != '.')
        return;
    buffer_add(requests, node, 1);
    for (word += 2; *word != '\0'; word++) {
        bool is_id = strncmp(word, "D-", 2) == 0;

        if (*word != '"')
            buffer_add_text(requests, is_id ? "ID" : (char[]){*word, '\0'});
        word += is_id ? 39 : 0;
    }
    buffer_add_char(requests, '|');
}

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    struct mockd_serve_options options = {
        .cluster = {.nodes = 2, .on_event = log_request, .event_ctx = &f->requests}};
    char error[200] = "";

    f->server = mockd_serve(&options, error, sizeof(error));
    if (f->server == NULL)
        fail_msg("%s", error);
    snprintf(f->addresses, sizeof(f->addresses), "127.0.0.1:%d,127.0.0.1:%d", mockd_server_port(f->server, 0),
             mockd_server_port(f->server, 1));
    f->addr_b = strchr(f->addresses, ',') + 1;
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    int rc = mockd_server_free(f->server); /* fails if a fault was never triggered */

    buffer_fini(&f->requests);
    buffer_fini(&f->error);
    free(f);
    return rc;
}

static void step(struct fixture *f, const char *line)
{
    struct mockd_outcome outcome;

    if (mockd_server_step(f->server, line, &outcome) != 0)
        fail_msg("%s: %s", line, outcome.message);
}

static void drain_requests(struct mockd *cluster, void *ctx)
{
    struct buffer *const *requests = ctx;

    buffer_add_bytes(requests[1], buffer_bytes(requests[0]));
    requests[0]->size = 0;
}

/* Asserts that the requests logged since the previous call match `expected`. */
static void assert_requests(struct fixture *f, const char *expected)
{
    struct buffer requests = {0};

    mockd_server_call(f->server, drain_requests, (struct buffer *[]){&f->requests, &requests});
    buffer_add_text(&requests, "");
    assert_string_equal(requests.data, expected);
    buffer_fini(&requests);
}

/* Runs `steps` as a two-node scenario, then frees the target, which undoes the scenario's changes. */
static void run_script(struct target *target, const char *steps)
{
    struct buffer text = {0};
    struct scenario *scenario;
    struct run run = {0};

    buffer_printf(&text, "cluster 2\n%s", steps);
    scenario = parse_scenario("x.scn", text.data, text.size);
    assert_string_equal(buffer_bytes(&scenario->error).data, "");
    if (!run_scenario(&run, scenario, target))
        fail_msg("line %d: %s%s, got %s", run.failure.step->line, run.failure.error, run.failure.expected,
                 run.failure.got);
    assert_in_range(run_now_us(&run) - run.start_us, 0, INT64_C(3600000000)); /* at most one hour */
    run_fini(&run);
    target_free(target);
    scenario_free(scenario);
    buffer_fini(&text);
}

static struct target *open_target(struct fixture *f)
{
    struct target *target = target_real_new(f->addresses, &f->error);

    if (target == NULL)
        fail_msg("%s", f->error.data);
    assert_requests(f, "A CLUSTER MYID|B CLUSTER MYID|");
    return target;
}

#define UNDO_JOB "A DELJOB ID|B DELJOB ID|"

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(scenario_changes_are_undone_on_every_node, struct fixture *f)
{
    run_script(open_target(f),
               "B> CLUSTER MYID\n  $B.id\nA> ADDJOB q b 0 REPLICATE 1\n  $job\n"
               "B> pause r in\n  _\nB> PAUSE r\n  _\nA> GETJOB FROM q\n  [[\"q\", $job, \"b\"]]\n");
    assert_requests(f, "B CLUSTER MYID|A ADDJOB q b 0 REPLICATE 1|B pause r in|B PAUSE r|A GETJOB FROM q|"
                       "A DELJOB ID|A PAUSE r none|B DELJOB ID|B PAUSE r none|");

    run_script(open_target(f), "A> PING D-01234567-0123456789abcdefghijklmn-0123\nB> GETJOB NOHANG FROM q\n");
    assert_requests(f, "A PING ID|B GETJOB NOHANG FROM q|");
}

/* Cleanup must also cover requests and replies that are fragmented, pipelined or delayed. */
TEST(cleanup_covers_fragmented_and_pipelined_requests, struct fixture *f)
{
    static const struct {
        const char *fault, *steps, *requests;
    } rows[] = {
        {"fault A on ADDJOB : dribble 1 every 1ms", "A> ADDJOB q b 0\n  _\n", "A ADDJOB q b 0|" UNDO_JOB},
        {"freeze A for 50ms", "A> ADDJOB q b 0 REPLICATE 1\n  later\nA close\n",
         "A ADDJOB q b 0 REPLICATE 1|" UNDO_JOB},
        {"fault A on PING : truncate 3", "A> PING\n  closed\nA> ADDJOB q b 0\n",
         "A PING|A ADDJOB q b 0|" UNDO_JOB},
        {"heal", "A>> \"*3\\r\\n$5\\r\\nPAU\"\nA close\nA> PAUSE q in\n",
         "A PAUSE q in|A PAUSE q none|B PAUSE q none|"},
        {"heal",
         "A>> \"*3\\r\\n$5\\r\\nPAU\"\nA>> \"SE\\r\\n$1\\r\\nq\\r\\n$2\\r\\nin\\r\\nPING\\r\\n\"\nA<\n  "
         "_\nA<\n  +PONG\n",
         "A PAUSE q in|A PING|A PAUSE q none|B PAUSE q none|"},
        {"heal", "A>> \"ADDJOB q b 0\\r\\nADDJOB r b 0\\r\\n\"\nA<\n  _\nA<\n  _\n",
         "A ADDJOB q b 0|A ADDJOB r b 0|A DELJOB ID|" UNDO_JOB "B DELJOB ID|"},
        {"heal", "A>> \"PAUSE q in\\r\\nPAUSE r out\\r\\n\"\nA<\n  _\nA<\n  _\n",
         "A PAUSE q in|A PAUSE r out|A PAUSE q none|A PAUSE r none|B PAUSE q none|B PAUSE r none|"},
        {"heal", "A> PAUSE q in bcast\n", "A PAUSE q in bcast|A PAUSE q none|B PAUSE q none|"},
        {"fault A on PING : reply +D-1", "A> PING\n", "A PING|"},
    };

    FOR_EACH_ROW (i, rows) {
        struct target *target = open_target(f);

        step(f, rows[i].fault);
        run_script(target, rows[i].steps);
        assert_requests(f, rows[i].requests);
    }
}

TEST(library_clients_resolve_node_names, struct fixture *f)
{
    struct buffer steps = {0};

    run_script(open_target(f), "client w nodes=A password=B\nw: ping\n  _\n");
    assert_requests(f, "A AUTH B|A HELLO|A PING|");
    buffer_printf(&steps,
                  "client v nodes=A\nv: ping\nv? reading\n  \"A\"\nclient w nodes=B,A\nw: ping\nw? reading\n "
                  " /^[AB]$/\n"
                  "client x nodes=%s\nx: ping\nx? reading\n  \"B\"\n"
                  "client y nodes=127.0.0.1:1,B\ny: ping\ny? reading\n  \"B\"\n",
                  f->addr_b);
    run_script(open_target(f), steps.data);
    buffer_fini(&steps);
}

/* Asserts that the scenario fails and reports `got` as the actual result. */
static void assert_fails_with(const char *address, const char *steps, const char *got)
{
    struct scenario *scenario = parse_scenario("x.scn", steps, strlen(steps));
    struct buffer error = {0};
    struct target *target = target_real_new(address, &error);
    struct run run = {0};

    assert_non_null(target);
    target->probe_us = 60000000; /* allow for slow TIME replies on a busy machine */
    assert_false(run_scenario(&run, scenario, target));
    assert_string_equal(run.failure.got, got);
    run_fini(&run);
    target_free(target);
    scenario_free(scenario);
}

/* A manual clock advances only on request, so the failure message must mention the stalled clock. */
TEST(timeout_reports_stalled_clock)
{
    struct mockd_serve_options options = {.cluster.clock = MOCKD_CLOCK_MANUAL};
    struct mockd_server *server = mockd_serve(&options, NULL, 0);
    char address[32];

    snprintf(address, sizeof(address), "127.0.0.1:%d", mockd_server_port(server, 0));
    assert_fails_with(address, "cluster 1 reply_timeout=10ms\nA> GETJOB FROM q\n",
                      "no reply in 0.010 s: the node's clock is not advancing");
    mockd_server_free(server);
    assert_fails_with(((struct fixture *)*state)->addr_b, "cluster 1 reply_timeout=10ms\nA> GETJOB FROM q\n",
                      "no reply in 0.010 s");
}

/* TCP may report a normal close as a reset, so either expectation must match. */
TEST(close_and_reset_are_equivalent, struct fixture *f)
{
    run_script(open_target(f), "A> QUIT\n  +OK\nA<\n  reset\nA> QUIT\n  +OK\nA<\n  closed\n");
}

static const int signals[] = {SIGHUP, SIGINT, SIGPIPE, SIGQUIT, SIGTERM};
static struct sigaction saved_actions[ARRAY_LEN(signals)];
static sigset_t saved_mask;

static int setup_signals(void **state)
{
    sigset_t other;

    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        sigaction(signals[i], NULL, &saved_actions[i]);
    sigemptyset(&other);
    sigaddset(&other, SIGUSR1);
    sigprocmask(SIG_BLOCK, &other, &saved_mask);
    return setup(state);
}

/* Ignoring a signal discards it if it is pending. */
static int teardown_signals(void **state)
{
    for (size_t i = 0; i < ARRAY_LEN(signals); i++) {
        signal(signals[i], SIG_IGN);
        sigaction(signals[i], &saved_actions[i], NULL);
    }
    signal(SIGUSR1, SIG_IGN);
    signal(SIGUSR1, SIG_DFL);
    sigprocmask(SIG_SETMASK, &saved_mask, NULL);
    return teardown(state);
}

/* Unless ignored (as under nohup), a termination signal stays blocked until target_free is called. */
TEST_WITH(termination_signal_interrupts_run, setup_signals, teardown_signals, struct fixture *f)
{
    FOR_EACH_ROW (i, signals)
        for (int is_ignored = 0; is_ignored < 2; is_ignored++) {
            struct target *target;
            sigset_t blocked;

            signal(signals[i], is_ignored ? SIG_IGN : SIG_DFL);
            target = open_target(f);
            raise(SIGUSR1); /* blocked, but not a termination signal */
            assert_null(target->poll(target));
            raise(signals[i]);
            assert_int_equal(target->poll(target) == NULL, is_ignored);
            signal(signals[i], SIG_IGN); /* discard the pending signal, which would kill this test */
            target_free(target);
            sigprocmask(SIG_BLOCK, NULL, &blocked);
            assert_false(sigismember(&blocked, signals[i])); /* the signal is unblocked again */
        }
}

/* Sends `request` to the node `count` times and asserts that the reply is not an error. */
static void send_n(const char *address, const char *request, size_t count)
{
    struct buffer requests = {0};
    struct arena arena = {0};
    struct value reply;
    struct disq_env env;

    disq_env_default(&env);
    for (size_t i = 0; i < count; i++)
        buffer_add_text(&requests, request);
    assert_true(conn_query(&env, address, buffer_bytes(&requests), count, 60000000, &arena, &reply));
    assert_int_not_equal(reply.kind, VALUE_ERROR);
    arena_fini(&arena);
    buffer_fini(&requests);
}

/* Calls target_prepare_real_cluster and checks the result. `pattern` is a glob for the expected error
 * message, in which % is replaced with the address of node B. */
static void assert_prepare(struct fixture *f, bool delete_jobs, int64_t deleted, const char *pattern)
{
    struct buffer expected = {0};

    for (; *pattern != '\0'; pattern++)
        buffer_add_text(&expected, *pattern == '%' ? f->addr_b : (char[]){*pattern, '\0'});
    buffer_fini(&f->error);
    assert_int_equal(target_prepare_real_cluster(f->addresses, delete_jobs, &f->error), deleted);
    if (fnmatch(buffer_bytes(&expected).data, buffer_bytes(&f->error).data, 0) != 0)
        fail_msg("expected %s, got %s", buffer_bytes(&expected).data, buffer_bytes(&f->error).data);
    buffer_fini(&expected);
}

#define SCANS(node)                                                                                          \
    node " CLUSTER INFO|" node " QSCAN BUSYLOOP|" node                                                       \
         " JSCAN 0 COUNT 1000 STATE wait-repl STATE active STATE queued|"

TEST(target_setup_reports_or_deletes_existing_jobs, struct fixture *f)
{
    assert_prepare(f, false, 0, "");
    assert_requests(f, SCANS("A") SCANS("B"));
    send_n(f->addr_b, "ADDJOB q b 0 REPLICATE 2\r\n", 1);
    assert_prepare(f, false, -1, "* 1 job;*--delete-jobs*");
    send_n(f->addr_b, "ADDJOB q b 0 REPLICATE 1\r\n", 1); /* stored only on B */
    send_n(f->addr_b, "GETJOB COUNT 2 FROM q\r\n", 1);
    assert_prepare(f, false, -1, "* 2 jobs*--delete-jobs*");
    assert_prepare(f, true, 2, "");
    assert_prepare(f, false, 0, "");

    send_n(f->addr_b, "ADDJOB q b 0 REPLICATE 1\r\n", 1001); /* multiple JSCAN pages */
    assert_prepare(f, false, -1, "* 1001 jobs*--delete-jobs*");
    assert_prepare(f, true, 1001, "");
    assert_prepare(f, false, 0, "");
}

TEST(target_setup_rejects_paused_queue, struct fixture *f)
{
    static const char *const requests[] = {"PAUSE q in\r\n", "PAUSE q out\r\n", "PAUSE q all\r\n"};

    FOR_EACH_ROW (i, requests) {
        send_n(f->addr_b, requests[i], 1);
        assert_prepare(f, true, -1, "*paused on %*PAUSE q none*");
    }
    send_n(f->addr_b, "PAUSE r in\r\n", 1);
    step(f, "fault f = B on QSTAT queue=q always : reply nil[]"); /* simulate a deleted queue */
    assert_prepare(f, true, -1, "*paused on %*PAUSE r none*");
    step(f, "cancel f");
    send_n(f->addr_b, "PAUSE r none\r\n", 1);
    send_n(f->addr_b, "PAUSE q none\r\n", 1);
    assert_prepare(f, true, 0, "");
    send_n(f->addr_b, "ADDJOB q b 0\r\n", 1);
    step(f, "fault B on DELJOB : close");
    assert_prepare(f, true, -1, "*delete*%");
}

#define D10  "0123456789"
#define D190 D10 D10 D10 D10 D10 D10 D10 D10 D10 D10 D10 D10 D10 D10 D10 D10 D10 D10 D10

TEST(target_setup_rejects_unexpected_replies, struct fixture *f)
{
    static const struct {
        const char *fault, *error;
    } rows[] = {
        {"CLUSTER : reply nil", "% *Disque node: nil"},
        {"CLUSTER : reply \"cluster_known_nodes:3\"", "*3 nodes*--target* 2"},
        {"CLUSTER : close", "% *Disque node: the connection was closed"},
        {"CLUSTER : error \"-NOAUTH Who?\"", "% *Disque node: -NOAUTH Who?"},
        {"QSCAN : reply [\"0\"]", "% *Disque node: ?\"0\"]"},
        {"QSCAN : reply [\"0\", [], 1]", "% *Disque node: ?\"0\", ?], 1]"},
        {"QSCAN : reply [\"x\", []]", "% *Disque node: ?\"x\", ?]]"},
        {"QSCAN : reply [\"0\", [1]]", "% *Disque node: ?\"0\", ?1]]"},
        {"QSCAN : reply [\"0\", [nil]]", "% *Disque node: ?\"0\", ?nil]]"},
        {"JSCAN : reply [0, []]", "% *Disque node: ?0, ?]]"},
        {"JSCAN : reply [\"0\", [\"D-1\"]]", "% *job ID*D-1*"},
        {"JSCAN x2 : reply [\"7\", []]", "% *JSCAN*\"7\"*"},
    };

    FOR_EACH_ROW (i, rows) {
        char fault[100];

        snprintf(fault, sizeof(fault), "fault B on %s", rows[i].fault);
        step(f, fault);
        assert_prepare(f, true, -1, rows[i].error);
    }
    assert_prepare(f, true, 0, "");
}

/* The error message quotes the invalid reply, truncated to 200 bytes. */
TEST(rejects_invalid_node_id, struct fixture *f)
{
    static const char *const replies[][2] = {{D10, "\"" D10 "\""},
                                             {D190 "012345678", "\"" D190 "012345678..."},
                                             {D190 "01234567", "\"" D190 "01234567\""}};

    FOR_EACH_ROW (i, replies) {
        struct buffer text = {0};

        buffer_printf(&text, "fault B on CLUSTER : reply \"%s\"", replies[i][0]);
        step(f, text.data);
        buffer_fini(&f->error);
        assert_null(target_real_new(f->addresses, &f->error));
        assert_contains(f->error.data, f->addr_b);
        assert_contains(f->error.data, "CLUSTER MYID");
        assert_string_equal(strchr(f->error.data, '"'), replies[i][1]);
        buffer_fini(&text);
    }
}

TEST(target_setup_rejects_incomplete_node_list, struct fixture *f)
{
    assert_int_equal(target_prepare_real_cluster(f->addr_b, true, &f->error), -1);
    assert_int_equal(fnmatch("*2 nodes*--target* 1", f->error.data, 0), 0);
}

TEST_NO_FIXTURE(addresses_require_host_and_port)
{
    static const struct {
        const char *addresses;
        int count;
    } rows[] = {
        {"h:1", 1},   {"h:65535", 1}, {"h:65536", 0}, {"h:0", 0},  {"h:-1", 0},        {"h:", 0},
        {"h", 0},     {":1", 0},      {"", 0},        {"h:1,", 0}, {",h:1", 0},        {"h:1,,h:2", 0},
        {"x,h:1", 0}, {"h:1,x", 0},   {"h:x", 0},     {"h:1 ", 0}, {"h:1,i:2,j:3", 3}, {"[::1]:7711,h:1", 2},
    };
    char longest[DISQ_ADDRESS_SIZE + 1];

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (target_count_addresses(rows[i].addresses) != rows[i].count)
            fail_msg("%s: %d", rows[i].addresses, target_count_addresses(rows[i].addresses));
    snprintf(longest, sizeof(longest), "%0*d:1", DISQ_ADDRESS_SIZE - 3, 0);
    assert_int_equal(target_count_addresses(longest), 1);
    snprintf(longest, sizeof(longest), "%0*d:1", DISQ_ADDRESS_SIZE - 2, 0);
    assert_int_equal(target_count_addresses(longest), 0);
}

RUN_TESTS
