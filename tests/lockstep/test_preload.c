/* SPDX-License-Identifier: MIT */
/* Tests the preloaded library and the host of its processes. Each test plays the engine for one process of
 * stand_in_server.c. */
#include "mockd/real/host/processes.h"
#include "mockd/real/protocol.h"
#include "tests/support/durations.h"
#include "tests/support/test.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define START_US INT64_C(1700000000000000)
#define START_MS (START_US / 1000)

enum { TICK_MS = 100, CLIENT_PORT = 40001 };

static const struct socket_id client = {SOCKET_CLIENT, 1};

struct fixture {
    struct process_host host;
    struct real_process *process; /* NULL if there is none */
    struct buffer input;          /* for the next turn */
    struct buffer output;         /* of the latest turn */
};

static bool try_turn(struct fixture *f)
{
    f->output.size = 0;

    bool has_answered = f->host.base.exchange(f->process, buffer_bytes(&f->input), &f->output);

    f->input.size = 0;
    return has_answered;
}

static void run_turn(struct fixture *f, struct record input)
{
    record_write(&f->input, input);
    assert_true(try_turn(f));
}

static void set_time(struct fixture *f, int64_t at_us)
{
    run_turn(f, (struct record){INPUT_TIME, .value = at_us});
}

static void open_connection(struct fixture *f, struct socket_id socket, const char *host)
{
    run_turn(f, (struct record){INPUT_OPEN, socket, CLIENT_PORT, bytes_of(host)});
}

/* Returns the first record of a type in the latest turn's output. */
static struct record get_output(const struct fixture *f, enum record_type type)
{
    struct record record = {0};

    for (struct bytes rest = buffer_bytes(&f->output); record_read(&rest, &record);) {
        if (record.type == type)
            return record;
    }
    fail_msg("the turn produced no record of type %d", type);
    return record;
}

/* Returns what the server wrote to `socket` in the latest turn. */
static const char *get_written(const struct fixture *f, struct socket_id socket)
{
    struct buffer text = {0};
    struct record record;

    for (struct bytes rest = buffer_bytes(&f->output); record_read(&rest, &record);) {
        if (record.type == OUTPUT_DATA && memcmp(&record.socket, &socket, sizeof(socket)) == 0)
            buffer_add_bytes(&text, record.data);
    }
    buffer_add_text(&text, "");
    return free_after_test(text.data);
}

static const char *ask_on(struct fixture *f, struct socket_id socket, const char *request)
{
    run_turn(f, (struct record){INPUT_DATA, socket, .data = bytes_of(request)});
    return get_written(f, socket);
}

static const char *ask(struct fixture *f, const char *request)
{
    return ask_on(f, client, request);
}

static void end_server(struct fixture *f)
{
    if (f->process != NULL)
        f->host.base.end(f->process);
    f->process = NULL;
}

/* Replaces the server by a new one, and connects `client` to it. */
static void start_server(struct fixture *f, enum real_parentage parentage, uint64_t seed)
{
    const struct real_boot boot = {.seed = seed, .entropy_seed = seed, .process_id = 1};
    const struct real_launch launch = {.files = {{"given.txt", bytes_of("given contents")}}};
    struct buffer error = {0};

    end_server(f);
    process_host_init(&f->host, STAND_IN_SERVER, parentage);
    f->process = f->host.base.spawn(&f->host.base, &launch, &error);
    if (f->process == NULL)
        fail_msg("cannot start the stand-in server: %s", error.data);

    record_write(&f->input, (struct record){INPUT_BOOT, .data = {(const char *)&boot, sizeof(boot)}});
    set_time(f, START_US);
    open_connection(f, client, REAL_NODE_HOST);
}

static void set_up(void **state)
{
    start_server(new_fixture(state, sizeof(struct fixture)), REAL_CHILDREN, 1);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    end_server(f);
    buffer_fini(&f->input);
    buffer_fini(&f->output);
}

/* ---- Time ---- */

TEST(time_stands_still_between_turns, struct fixture *f)
{
    assert_string_equal(ask(f, "TIME"), "1700000000000000 us, 1700000000 s");
    assert_string_equal(ask(f, "TIME"), "1700000000000000 us, 1700000000 s");
}

TEST(time_is_that_of_engine, struct fixture *f)
{
    set_time(f, START_US + 2 * SECONDS + 1);
    assert_string_equal(ask(f, "TIME"), "1700000002000001 us, 1700000002 s");
}

TEST(time_can_go_back, struct fixture *f)
{
    set_time(f, START_US - 1);
    assert_string_equal(ask(f, "TIME"), "1699999999999999 us, 1699999999 s");
}

/* The job timer is due every millisecond, but has nothing to do. */
TEST(idle_server_asks_for_turn_at_next_tick, struct fixture *f)
{
    assert_int_equal(get_output(f, YIELD_IDLE).value, START_MS + TICK_MS);

    set_time(f, (START_MS + TICK_MS) * 1000);
    assert_int_equal(get_output(f, YIELD_IDLE).value, START_MS + TICK_MS + TICK_MS);
}

TEST(timer_fires_only_when_due, struct fixture *f)
{
    set_time(f, (START_MS + TICK_MS) * 1000 - 1);
    assert_string_equal(ask(f, "TICKS"), "1");

    set_time(f, (START_MS + TICK_MS) * 1000);
    assert_string_equal(ask(f, "TICKS"), "2");
}

TEST(sleep_yields_to_engine, struct fixture *f)
{
    assert_string_equal(ask(f, "SLEEP"), "");
    assert_int_equal(get_output(f, YIELD_SLEEP).value, 60 * MINUTES);

    set_time(f, START_US + 60 * MINUTES);
    assert_string_equal(get_written(f, client), "1700003600000000 us, 1700003600 s");
}

TEST(seed_determines_random_numbers, struct fixture *f)
{
    static const char *const sources[] = {"RAND", "RANDOM", "URANDOM"};

    FOR_EACH_ROW (i, sources) {
        start_server(f, REAL_CHILDREN, 1);

        const char *number = ask(f, sources[i]);

        start_server(f, REAL_CHILDREN, 1);
        assert_string_equal(ask(f, sources[i]), number);
        start_server(f, REAL_CHILDREN, 2);
        assert_string_not_equal(ask(f, sources[i]), number);
    }
}

/* ---- Sockets ---- */

TEST(connections_keep_their_data_apart, struct fixture *f)
{
    const struct socket_id peer = {SOCKET_INBOUND, client.number};

    open_connection(f, peer, REAL_NODE_HOST);
    record_write(&f->input, (struct record){INPUT_DATA, peer, .data = bytes_of("from the peer")});
    assert_string_equal(ask(f, "from the client"), "from the client");
    assert_string_equal(get_written(f, peer), "from the peer");
}

TEST(data_larger_than_socket_buffers_passes_in_one_turn, struct fixture *f)
{
    const char *text = repeated("0123456789", 200000);

    assert_true(strcmp(ask(f, text), text) == 0);
}

TEST(connection_has_given_source_address, struct fixture *f)
{
    const struct socket_id other = {SOCKET_CLIENT, 2};

    open_connection(f, other, "192.0.2.7");
    assert_string_equal(ask_on(f, other, "ADDRESS"), formatted("192.0.2.7:%d", CLIENT_PORT));
}

TEST(server_reads_data_before_end_of_input, struct fixture *f)
{
    record_write(&f->input, (struct record){INPUT_DATA, client, .data = bytes_of("last words")});
    run_turn(f, (struct record){INPUT_CLOSE, .socket = client});
    assert_string_equal(get_written(f, client), "last words");
    assert_int_equal(get_output(f, OUTPUT_CLOSE).socket.number, client.number);
}

TEST(closed_connection_ignores_data, struct fixture *f)
{
    ask(f, "QUIT");
    assert_int_equal(get_output(f, OUTPUT_CLOSE).socket.number, client.number);
    assert_string_equal(ask(f, "too late"), "");
}

TEST(outbound_connection_reaches_engine, struct fixture *f)
{
    ask(f, "CONNECT");

    struct record open = get_output(f, OUTPUT_OPEN);

    assert_int_equal(open.socket.kind, SOCKET_OUTBOUND);
    assert_true(bytes_equal_text(open.data, "127.0.0.1"));
    assert_int_equal(open.value, 17712);
    assert_string_equal(get_written(f, open.socket), "hello");
    assert_string_equal(ask_on(f, open.socket, "answer"), "answer");
}

/* ---- The process and its files ---- */

static const char *read_server_file(struct fixture *f, const char *name)
{
    struct buffer contents = {0};

    assert_true(f->host.base.read_file(f->process, name, &contents));
    buffer_add_text(&contents, "");
    return free_after_test(contents.data);
}

TEST(directory_has_given_files, struct fixture *f)
{
    assert_string_equal(read_server_file(f, "given.txt"), "given contents");
}

TEST(exit_is_reported_with_complete_log, struct fixture *f)
{
    ask(f, "EXIT");
    assert_int_equal(get_output(f, YIELD_EXIT).value, 3);
    assert_string_equal(read_server_file(f, REAL_LOG_FILE), "exiting on request\n");
}

TEST(death_ends_turn, struct fixture *f)
{
    record_write(&f->input, (struct record){INPUT_DATA, client, .data = bytes_of("DIE")});
    assert_false(try_turn(f));
}

/* What a server would leave behind. */
struct remains {
    pid_t pid;
    char directory[PATH_MAX];
};

static struct remains locate_server(struct fixture *f)
{
    struct remains remains = {.pid = (pid_t)strtol(ask(f, "PID"), NULL, 10)};

    assert_non_null(realpath(formatted("/proc/%d/cwd", remains.pid), remains.directory));
    return remains;
}

/* Waits for the orphans that this process has adopted. Kills the server and fails if one keeps running. */
static void assert_orphans_end(pid_t pid)
{
    enum { ATTEMPTS = 3000, PAUSE_US = 10000 };

    for (int i = 0; i < ATTEMPTS; i++) {
        if (waitpid(-1, NULL, WNOHANG) < 0)
            return;
        usleep(PAUSE_US);
    }
    kill(pid, SIGKILL);
    fail_msg("the server is still running");
}

TEST(death_shows_between_turns, struct fixture *f)
{
    pid_t pid = locate_server(f).pid;

    assert_false(f->host.base.has_died(f->process));
    kill(pid, SIGKILL);
    assert_int_equal(waitid(P_PID, (id_t)pid, &(siginfo_t){0}, WEXITED | WNOWAIT), 0);
    assert_true(f->host.base.has_died(f->process));
}

TEST(ending_server_leaves_nothing, struct fixture *f)
{
    /* Any orphan would stay a zombie of this process. */
    assert_int_equal(prctl(PR_SET_CHILD_SUBREAPER, 1), 0);

    for (enum real_parentage parentage = REAL_CHILDREN; parentage <= REAL_DETACHED; parentage++) {
        start_server(f, parentage, 1);

        struct remains remains = locate_server(f);

        end_server(f);
        assert_int_equal(kill(remains.pid, 0), -1);
        assert_int_equal(waitpid(-1, NULL, WNOHANG | __WALL), -1);
        assert_int_equal(access(remains.directory, F_OK), -1);
    }
}

TEST(program_cannot_wait_for_detached_server, struct fixture *f)
{
    start_server(f, REAL_DETACHED, 1);
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
}

TEST(detached_server_does_not_keep_descriptor_open, struct fixture *f)
{
    int ends[2];
    char byte;

    assert_int_equal(pipe2(ends, O_NONBLOCK), 0);
    start_server(f, REAL_DETACHED, 1);
    close(ends[1]);
    assert_int_equal(read(ends[0], &byte, 1), 0);
    close(ends[0]);
}

/* Plays a test that is killed, together with its process group, after it has sent `request`. */
static void run_doomed_test(struct fixture *f, enum real_parentage parentage, const char *request, int pipe)
{
    setenv("CMOCKA_TEST_ABORT", "1", true); /* a failed assertion must not run the remaining tests here */
    setpgid(0, 0);
    start_server(f, parentage, 1);

    struct remains remains = locate_server(f);

    assert_int_equal(write(pipe, &remains, sizeof(remains)), sizeof(remains));
    ualarm(200 * MILLISECONDS, 0); /* its signal is fatal, and ends a turn that hangs */
    ask(f, request);
    kill(0, SIGKILL);
}

TEST(nothing_outlives_killed_test, struct fixture *f)
{
    static const struct {
        enum real_parentage parentage;
        const char *last_request;
    } cases[] = {
        {REAL_CHILDREN, "TIME"}, {REAL_CHILDREN, "HANG"}, {REAL_CHILDREN, "EXIT"},
        {REAL_DETACHED, "TIME"}, {REAL_DETACHED, "HANG"}, {REAL_DETACHED, "EXIT"},
    };

    end_server(f);
    assert_int_equal(prctl(PR_SET_CHILD_SUBREAPER, 1), 0);

    FOR_EACH_ROW (i, cases) {
        struct remains remains;
        int ends[2];

        assert_int_equal(pipe(ends), 0);

        pid_t test = fork();

        if (test == 0)
            run_doomed_test(f, cases[i].parentage, cases[i].last_request, ends[1]);
        close(ends[1]);
        assert_int_equal(waitpid(test, NULL, 0), test);
        assert_int_equal(read(ends[0], &remains, sizeof(remains)), sizeof(remains));
        close(ends[0]);

        assert_orphans_end(remains.pid);
        assert_int_equal(access(remains.directory, F_OK), -1);
    }
}

TEST(kill_before_server_starts_leaves_no_directory, struct fixture *f)
{
    char parent[] = "/tmp/test_preload-XXXXXX";
    int status;

    end_server(f);
    assert_non_null(mkdtemp(parent));

    pid_t test = fork();

    /* With this limit, writing the library is fatal, which is the last step before the server starts. */
    if (test == 0) {
        const struct rlimit limit = {.rlim_cur = 1024, .rlim_max = 1024};

        setenv("CMOCKA_TEST_ABORT", "1", true);
        setenv("TMPDIR", parent, true);
        signal(SIGXFSZ, SIG_DFL);
        setrlimit(RLIMIT_CORE, &(struct rlimit){0});
        setrlimit(RLIMIT_FSIZE, &limit);
        start_server(f, REAL_CHILDREN, 1);
        _exit(EXIT_FAILURE);
    }

    assert_int_equal(waitpid(test, &status, 0), test);
    assert_int_equal(WTERMSIG(status), SIGXFSZ);
    assert_int_equal(rmdir(parent), 0);
}

RUN_TESTS
