/* SPDX-License-Identifier: MIT */
/* Scenarios on a real cluster, which a thread of this process serves at real ports. */
#include "mockd/serve.h"
#include "scenarios/scn/runner/files.h"
#include "scenarios/scn/runner/run.h"
#include "tests/support/test.h"

#include <fnmatch.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

struct fixture {
    struct mockd_server *server;
    char addresses[64]; /* of both nodes */
    const char *second; /* the address of the second */
    struct buffer said; /* "A PING|B DELJOB ID|": the requests so far, for the serving thread */
    struct buffer why;
};

/* Notes a request, with ID in place of that of a job. */
static void note(void *ctx, const char *line)
{
    struct buffer *said = ctx;
    const char *node = strchr(line, ' ') + 1, *word = strstr(line, " > ");

    if (word == NULL || strchr("AB", *node) == NULL || node[1] != '.')
        return;
    buffer_add(said, node, 1);
    for (word += 2; *word != '\0'; word++) {
        bool is_id = strncmp(word, "D-", 2) == 0;

        if (*word != '"')
            buffer_add_text(said, is_id ? "ID" : (char[]){*word, '\0'});
        word += is_id ? 39 : 0;
    }
    buffer_add_char(said, '|');
}

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    struct mockd_serve_options options = {.cluster = {.nodes = 2, .on_event = note, .event_ctx = &f->said}};
    char error[200] = "";

    f->server = mockd_serve(&options, error, sizeof(error));
    if (f->server == NULL)
        fail_msg("%s", error);
    snprintf(f->addresses, sizeof(f->addresses), "127.0.0.1:%d,127.0.0.1:%d", mockd_server_port(f->server, 0),
             mockd_server_port(f->server, 1));
    f->second = strchr(f->addresses, ',') + 1;
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    mockd_server_free(f->server);
    buffer_fini(&f->said);
    buffer_fini(&f->why);
    free(f);
    return 0;
}

static void step(struct fixture *f, const char *line)
{
    struct mockd_outcome outcome;

    if (mockd_server_step(f->server, line, &outcome) != 0)
        fail_msg("%s: %s", line, outcome.text);
}

static void take_said(struct mockd *cluster, void *ctx)
{
    struct buffer *const *said = ctx;

    buffer_add_bytes(said[1], buffer_bytes(said[0]));
    said[0]->size = 0;
}

/* Compares all requests since the last call. */
static void assert_said(struct fixture *f, const char *expected)
{
    struct buffer said = {0};

    mockd_server_call(f->server, take_said, (struct buffer *[]){&f->said, &said});
    buffer_add_text(&said, "");
    assert_string_equal(said.data, expected);
    buffer_fini(&said);
}

/* Runs the steps, whose lines are those after "cluster 2", and undoes what they have done. */
static void run_steps_of(struct target *target, const char *steps)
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
    assert_in_range(run_now_us(&run) - run.start_us, 0, INT64_C(3600000000)); /* since it began */
    run_fini(&run);
    target_free(target);
    scenario_free(scenario);
    buffer_fini(&text);
}

static struct target *open_target(struct fixture *f)
{
    struct target *target = target_real_new(f->addresses, &f->why);

    if (target == NULL)
        fail_msg("%s", f->why.data);
    assert_said(f, "A CLUSTER MYID|B CLUSTER MYID|");
    return target;
}

#define UNDO_JOB "A DELJOB ID|B DELJOB ID|"

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(what_a_scenario_does_is_undone_on_each_node, struct fixture *f)
{
    run_steps_of(open_target(f),
                 "B> CLUSTER MYID\n  $B.id\nA> ADDJOB q b 0 REPLICATE 1\n  $job\n"
                 "B> pause r in\n  _\nB> PAUSE r\n  _\nA> GETJOB FROM q\n  [[\"q\", $job, \"b\"]]\n");
    assert_said(f, "B CLUSTER MYID|A ADDJOB q b 0 REPLICATE 1|B pause r in|B PAUSE r|A GETJOB FROM q|"
                   "A DELJOB ID|A PAUSE r none|B DELJOB ID|B PAUSE r none|");

    run_steps_of(open_target(f),
                 "A> PING D-01234567-0123456789abcdefghijklmn-0123\nB> GETJOB NOHANG FROM q\n");
    assert_said(f, "A PING ID|B GETJOB NOHANG FROM q|");
}

/* Each reply or request is noted whole, however it comes. */
TEST(what_comes_in_parts_is_undone_too, struct fixture *f)
{
    static const struct {
        const char *fault, *steps, *said;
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

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct target *target = open_target(f);

        step(f, rows[i].fault);
        run_steps_of(target, rows[i].steps);
        assert_said(f, rows[i].said);
    }
}

TEST(clients_of_the_library_know_the_names_of_nodes, struct fixture *f)
{
    struct buffer steps = {0};

    run_steps_of(open_target(f), "client w nodes=A password=B\nw: ping\n  _\n");
    assert_said(f, "A AUTH B|A HELLO|A PING|");
    buffer_printf(
        &steps,
        "client v nodes=A\nv: ping\nv? node\n  \"A\"\nclient w nodes=B,A\nw: ping\nw? node\n  /^[AB]$/\n"
        "client x nodes=%s\nx: ping\nx? node\n  \"B\"\n"
        "client y nodes=127.0.0.1:1,B\ny: ping\ny? node\n  \"B\"\n",
        f->second);
    run_steps_of(open_target(f), steps.data);
    buffer_fini(&steps);
}

/* Runs a scenario that fails with this reply. */
static void assert_got(const char *address, const char *steps, const char *got)
{
    struct scenario *scenario = parse_scenario("x.scn", steps, strlen(steps));
    struct buffer why = {0};
    struct target *target = target_real_new(address, &why);
    struct run run = {0};

    assert_non_null(target);
    target->probe_us = 60000000; /* for the replies to TIME, on a busy machine */
    assert_false(run_scenario(&run, scenario, target));
    assert_string_equal(run.failure.got, got);
    run_fini(&run);
    target_free(target);
    scenario_free(scenario);
}

/* Time passes only when the control port says so. */
TEST(a_clock_that_stands_still_is_blamed)
{
    struct mockd_serve_options options = {.cluster.clock = MOCKD_MANUAL};
    struct mockd_server *server = mockd_serve(&options, NULL, 0);
    char address[32];

    snprintf(address, sizeof(address), "127.0.0.1:%d", mockd_server_port(server, 0));
    assert_got(address, "cluster 1 reply_timeout=10ms\nA> GETJOB FROM q\n",
               "no reply in 0.010 s: the node's clock is not advancing");
    mockd_server_free(server);
    assert_got(((struct fixture *)*state)->second, "cluster 1 reply_timeout=10ms\nA> GETJOB FROM q\n",
               "no reply in 0.010 s");
}

/* TCP may reset what the node has closed. */
TEST(closed_and_reset_are_the_same, struct fixture *f)
{
    run_steps_of(open_target(f), "A> QUIT\n  +OK\nA<\n  reset\nA> QUIT\n  +OK\nA<\n  closed\n");
}

/* Signals that would end scn wait for target_free, except those that are ignored, as with nohup. */
TEST(a_signal_interrupts_a_run, struct fixture *f)
{
    static const int ending[] = {SIGHUP, SIGINT, SIGPIPE, SIGQUIT, SIGTERM};
    sigset_t other;

    sigemptyset(&other);
    sigaddset(&other, SIGUSR1);
    sigprocmask(SIG_BLOCK, &other, NULL);
    for (size_t i = 0; i < ARRAY_LEN(ending); i++)
        for (int is_ignored = 0; is_ignored < 2; is_ignored++) {
            void (*before)(int) = signal(ending[i], is_ignored ? SIG_IGN : SIG_DFL);
            struct target *target = open_target(f);
            sigset_t held;

            raise(SIGUSR1); /* which is held, but would not end scn */
            assert_false(target->is_interrupted(target));
            raise(ending[i]);
            assert_int_equal(target->is_interrupted(target), !is_ignored);
            signal(ending[i], SIG_IGN); /* or this test would end */
            target_free(target);
            signal(ending[i], before);
            sigprocmask(SIG_BLOCK, NULL, &held);
            assert_false(sigismember(&held, ending[i])); /* the next one ends scn */
        }
    signal(SIGUSR1, SIG_IGN);
    sigprocmask(SIG_UNBLOCK, &other, NULL);
}

/* A run that waits for long looks for signals meanwhile. */
TEST(a_wait_is_short)
{
    struct target *target = open_target(*state);
    const struct disq_env *env = &target->env;
    int64_t begun_us = env->now_us(env->ctx);

    assert_int_equal(env->wait(env->ctx, NULL, 0, begun_us + 60000000), 0);
    assert_in_range(env->now_us(env->ctx) - begun_us, 50000, 59999999);
    target_free(target);
}

/* Sends this request so many times. */
static void ask(const char *address, const char *request, size_t count)
{
    struct buffer requests = {0};
    struct arena arena = {0};
    struct value reply;
    struct disq_env env;

    disq_env_default(&env);
    for (size_t i = 0; i < count; i++)
        buffer_add_text(&requests, request);
    assert_true(conn_ask(&env, address, buffer_bytes(&requests), count, 60000000, &arena, &reply));
    assert_int_not_equal(reply.kind, VALUE_ERROR);
    arena_fini(&arena);
    buffer_fini(&requests);
}

/* Prepares the cluster. `why` is a glob for the error, with % for the second node's address. */
static void assert_prepares(struct fixture *f, bool deletes_jobs, int64_t deleted, const char *why)
{
    struct buffer expected = {0};

    for (; *why != '\0'; why++)
        buffer_add_text(&expected, *why == '%' ? f->second : (char[]){*why, '\0'});
    buffer_fini(&f->why);
    assert_int_equal(target_real_prepare(f->addresses, deletes_jobs, &f->why), deleted);
    if (fnmatch(buffer_bytes(&expected).data, buffer_bytes(&f->why).data, 0) != 0)
        fail_msg("expected %s, got %s", buffer_bytes(&expected).data, buffer_bytes(&f->why).data);
    buffer_fini(&expected);
}

#define LOOK(node)                                                                                           \
    node " CLUSTER INFO|" node " QSCAN BUSYLOOP|" node                                                       \
         " JSCAN 0 COUNT 1000 STATE wait-repl STATE active STATE queued|"

TEST(jobs_of_others_are_found_and_perhaps_deleted, struct fixture *f)
{
    assert_prepares(f, false, 0, "");
    assert_said(f, LOOK("A") LOOK("B"));
    ask(f->second, "ADDJOB q b 0 REPLICATE 2\r\n", 1);
    assert_prepares(f, false, -1, "* 1 job;*--delete-jobs*");
    ask(f->second, "ADDJOB q b 0 REPLICATE 1\r\n", 1); /* A does not have this one */
    ask(f->second, "GETJOB COUNT 2 FROM q\r\n", 1);
    assert_prepares(f, false, -1, "* 2 jobs*--delete-jobs*");
    assert_prepares(f, true, 2, "");
    assert_prepares(f, false, 0, "");

    ask(f->second, "ADDJOB q b 0 REPLICATE 1\r\n", 1001); /* more than a page of JSCAN */
    assert_prepares(f, false, -1, "* 1001 jobs*--delete-jobs*");
    assert_prepares(f, true, 1001, "");
    assert_prepares(f, false, 0, "");
}

TEST(a_paused_queue_is_found, struct fixture *f)
{
    static const char *const requests[] = {"PAUSE q in\r\n", "PAUSE q out\r\n", "PAUSE q all\r\n"};

    for (size_t i = 0; i < ARRAY_LEN(requests); i++) {
        ask(f->second, requests[i], 1);
        assert_prepares(f, true, -1, "*paused on %*PAUSE q none*");
    }
    ask(f->second, "PAUSE r in\r\n", 1);
    step(f, "fault f = B on QSTAT queue=r always : reply nil[]"); /* it is gone */
    assert_prepares(f, true, -1, "*paused on %*PAUSE q none*");
    step(f, "cancel f");
    step(f, "fault f = B on QSTAT queue=q always : reply nil[]");
    assert_prepares(f, true, -1, "*paused on %*PAUSE r none*");
    step(f, "cancel f");
    ask(f->second, "PAUSE r none\r\n", 1);
    ask(f->second, "PAUSE q none\r\n", 1);
    assert_prepares(f, true, 0, "");
    ask(f->second, "ADDJOB q b 0\r\n", 1);
    step(f, "fault B on DELJOB : close");
    assert_prepares(f, true, -1, "*delete*%");
}

#define TEN  "0123456789"
#define MANY TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN /* 190 */

TEST(a_node_that_replies_as_no_other_is_refused, struct fixture *f)
{
    static const struct {
        const char *fault, *why;
    } rows[] = {
        {"CLUSTER : reply nil", "% *Disque node: nil"},
        {"CLUSTER : reply \"cluster_known_nodes:3\"", "the cluster has 3 nodes, but --target names 2"},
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

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char fault[100];

        snprintf(fault, sizeof(fault), "fault B on %s", rows[i].fault);
        step(f, fault);
        assert_prepares(f, true, -1, rows[i].why);
    }
    assert_prepares(f, true, 0, "");
}

/* What it replies instead is shown, but no more than 200 bytes of it. */
TEST(a_node_must_have_an_id, struct fixture *f)
{
    static const char *const replies[][2] = {{TEN, "\"" TEN "\""},
                                             {MANY "012345678", "\"" MANY "012345678..."},
                                             {MANY "01234567", "\"" MANY "01234567\""}};

    for (size_t i = 0; i < ARRAY_LEN(replies); i++) {
        struct buffer text = {0};

        buffer_printf(&text, "fault B on CLUSTER : reply \"%s\"", replies[i][0]);
        step(f, text.data);
        text.size = 0;
        buffer_printf(&text, "%s sent an invalid reply to CLUSTER MYID: %s", f->second, replies[i][1]);
        buffer_fini(&f->why);
        assert_null(target_real_new(f->addresses, &f->why));
        assert_string_equal(f->why.data, text.data);
        buffer_fini(&text);
    }
}

TEST(all_nodes_must_be_named, struct fixture *f)
{
    assert_int_equal(target_real_prepare(f->second, true, &f->why), -1);
    assert_string_equal(f->why.data, "the cluster has 2 nodes, but --target names 1");
}

TEST_NO_FIXTURE(addresses_are_hosts_and_ports)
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

/* Runs the steps on a cluster of two nodes that this command has started. */
static void spawn(const char *command, const char *steps)
{
    struct buffer why = {0};
    struct target *target = target_spawn_new(command, 2, &why);

    if (target == NULL)
        fail_msg("%s", why.data);
    run_steps_of(target, steps);
    buffer_fini(&why);
}

TEST_NO_FIXTURE(a_command_starts_a_cluster_and_may_end_well)
{
    char dir[] = "/tmp/test-real-XXXXXX", path[64], expected[64];
    struct buffer command = {0}, content = {0};
    int out = dup(STDOUT_FILENO), port;
    FILE *said = tmpfile(), *in = tmpfile(); /* what scn reads is not for the command */

    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof(path), "%s/file", dir);
    buffer_printf(&command,
                  "sh -c 'echo {n} {port} {n}{port} >%s; cat >>%s; "
                  "trap \"kill \\$!; echo end >>%s; exit\" TERM; " MOCKD " --nodes {n} --port {port} & wait'",
                  path, path, path);
    fputs("input\n", in);
    rewind(in);
    dup2(fileno(in), STDIN_FILENO);
    dup2(fileno(said), STDOUT_FILENO);
    spawn(command.data, "A> CLUSTER MYID\n  $A.id\nA> HELLO\n  {1, $A.id, [$A.id, ...], [$B.id, ...]}\nA> "
                        "ADDJOB q b 1000 REPLICATE 2\n");
    dup2(out, STDOUT_FILENO);
    close(out);

    assert_int_equal(lseek(fileno(said), 0, SEEK_END), 0); /* what the command prints is no result */
    assert_int_equal(file_read(path, &content), 0);
    buffer_add_text(&content, ""); /* adds a NUL */
    port = atoi(content.data + 2);
    snprintf(expected, sizeof(expected), "2 %d 2%d\nend\n", port, port);
    assert_string_equal(content.data, expected);
    fclose(said);
    fclose(in);
    unlink(path);
    rmdir(dir);
    buffer_fini(&command);
    buffer_fini(&content);
}

TEST_NO_FIXTURE(a_command_that_starts_no_cluster_is_an_error)
{
    struct buffer why = {0};

    assert_null(target_spawn_new("false", 2, &why));
    assert_non_null(strstr(why.data, "exited"));
    buffer_fini(&why);
}

RUN_TESTS
