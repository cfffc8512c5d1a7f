/* SPDX-License-Identifier: MIT */
/* Runs programs that share the cluster's virtual clock several times with one seed, and checks that the event
 * log and everything that the clients observe are identical. Each program does something whose timing would
 * depend on the kernel or on another thread if it used TCP.
 *
 * Usage: test_same_seed [--slow] */
#include "disq/libevent.h"
#include "mockd/base/bytes.h"
#include "mockd/clock.h"
#include "tests/support/cluster_output.h"
#include "tests/support/served.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <hiredis/adapters/libevent.h>

#include <poll.h>
#include <signal.h>

enum { SEND_INTERVAL_US = 100 * MILLISECONDS, CLIENTS_MAX = 32 };

enum client_kind {
    CLIENT_WORKER,      /* a disq worker */
    CLIENT_HIREDIS,     /* an asynchronous hiredis client that reconnects when necessary */
    CLIENT_BUFFEREVENT, /* a bufferevent without TCP_NODELAY that sends a request in several writes */
    CLIENT_KINDS,
};

struct program {
    const char *name;
    bool is_slow;
    int clients[CLIENT_KINDS]; /* number of clients of each kind */
    const char *host;          /* host name that the workers connect to; NULL for 127.0.0.1 */
    const char *command;       /* hiredis format string for a request; %b stands for the body */
    size_t body_bytes;
    int rounds;         /* number of times that each client other than a worker sends requests */
    int pipeline;       /* number of requests that a hiredis client sends in each round */
    const char *before; /* script to run before the clients start, or NULL */
    const char *script;
    int pause_at_s;       /* virtual time at which the second run pauses like a busy machine; 0 for never */
    const char *evidence; /* text that appears in the log if the program did what it is meant to */
};

static const struct program programs[] = {
    {.name = "client_list",
     .clients = {[CLIENT_HIREDIS] = 1},
     .command = "CLIENT LIST",
     .rounds = 1,
     .pipeline = 1,
     .script = "wait 1s",
     .evidence = "addr=127.0.0.1:"},
    {.name = "reconnect_after_crash",
     .clients = {[CLIENT_WORKER] = 25},
     .script = "wait 3500ms\ncrash A for 1m\nwait 65s",
     .evidence = "cannot-connect"},
    {.name = "large_bodies",
     .clients = {[CLIENT_WORKER] = 4, [CLIENT_HIREDIS] = 4},
     .command = "ADDJOB q %b 0",
     .body_bytes = 1 << 20,
     .rounds = 3,
     .pipeline = 1,
     .script = "wait 1s",
     .evidence = "received 1048576 bytes"},
    {.name = "host_name",
     .clients = {[CLIENT_WORKER] = 3, [CLIENT_HIREDIS] = 1},
     .host = "localhost",
     .command = "ADDJOB q %b 0",
     .body_bytes = 10,
     .rounds = 3,
     .pipeline = 1,
     .script = "wait 1s",
     .evidence = "received 10 bytes"},
    {.name = "nagle_with_frozen_node",
     .is_slow = true,
     .clients = {[CLIENT_BUFFEREVENT] = 5},
     .rounds = 20,
     .script = "wait 500ms\nfreeze A for 1s\nwait 2s",
     .pause_at_s = 1,
     .evidence = "+PONG"},
    {.name = "random_resets",
     .is_slow = true,
     .clients = {[CLIENT_WORKER] = 10, [CLIENT_HIREDIS] = 3},
     .command = "ADDJOB q %b 0",
     .body_bytes = 10,
     .rounds = 30,
     .pipeline = 1,
     .script = "fault any always 20% : reset\nwait 5s",
     .evidence = "reset by peer"},
    {.name = "deep_pipelines",
     .is_slow = true,
     .clients = {[CLIENT_HIREDIS] = 3},
     .command = "ADDJOB q %b 0",
     .body_bytes = 200,
     .rounds = 1,
     .pipeline = 2000,
     .script = "wait 1s",
     .evidence = "reply D-"},
    {.name = "write_to_frozen_node",
     .is_slow = true,
     .clients = {[CLIENT_WORKER] = 1, [CLIENT_HIREDIS] = 2},
     .command = "ADDJOB q %b 0",
     .body_bytes = 6000000,
     .rounds = 1,
     .pipeline = 1,
     .script = "freeze A for 2s\nwait 3s",
     .pause_at_s = 1,
     .evidence = "received 6000000 bytes"},
    {.name = "ignored_attempts",
     .is_slow = true,
     .clients = {[CLIENT_HIREDIS] = 2, [CLIENT_WORKER] = 2},
     .command = "ADDJOB q %b 0",
     .body_bytes = 10,
     .rounds = 1,
     .pipeline = 1,
     .before = "ignore A for 2s",
     .script = "wait 10s",
     .pause_at_s = 3,
     .evidence = "cannot-connect"},
};

struct run {
    const struct program *program;
    struct event_base *base;
    int port;
    char *body;
    struct buffer log;
};

struct client {
    struct run *run;
    int index;
    int rounds_left;
    struct event *timer; /* starts the next round; NULL for a worker */

    /* Only the fields for the client's kind are set. */
    struct disq *disq;
    struct disq_worker *worker;
    struct disq_libevent *adapter;
    redisAsyncContext *hiredis; /* NULL while disconnected */
    struct bufferevent *bufferevent;
};

/* ---- The log ---- */

/* Starts a line about `client` with the current time, and returns the log. */
static struct buffer *start_line(const struct client *client)
{
    struct timeval now;

    event_base_gettimeofday_cached(client->run->base, &now);
    buffer_printf(&client->run->log, "%ld.%06ld client %d ", (long)now.tv_sec, (long)now.tv_usec,
                  client->index);
    return &client->run->log;
}

/* ---- Clients ---- */

static void log_disq_event(void *client, const struct disq_event *event)
{
    buffer_printf(start_line(client), "event %d %s\n", (int)event->kind, disq_error_name(event->error));
}

static enum disq_outcome log_job(void *client, struct disq_worker *worker, const struct disq_job *job)
{
    buffer_printf(start_line(client), "received %zu bytes as %s\n", job->body_size, job->id);
    return DISQ_JOB_DONE;
}

static void start_worker(struct client *client)
{
    const struct run *run = client->run;
    const char *host = run->program->host != NULL ? run->program->host : "127.0.0.1";
    const char *address = formatted("%s:%d", host, run->port);

    client->disq =
        disq_new(&(struct disq_options){.nodes = address, .on_event = log_disq_event, .event_ctx = client});
    client->worker = disq_worker_new(
        client->disq, &(struct disq_worker_options){.queue = "q", .handler = log_job, .ctx = client});
    client->adapter = disq_libevent_new_worker(run->base, client->disq, client->worker, NULL, NULL);
    assert_non_null(client->adapter);
}

static void log_hiredis_reply(redisAsyncContext *hiredis, void *reply, void *client)
{
    if (reply != NULL)
        buffer_printf(start_line(client), "reply %s\n", ((redisReply *)reply)->str);
    else
        buffer_printf(start_line(client), "error %s\n", hiredis->c.errstr);
}

static void forget_hiredis(const redisAsyncContext *hiredis, int status)
{
    ((struct client *)hiredis->data)->hiredis = NULL;
}

static void send_with_hiredis(struct client *client)
{
    const struct run *run = client->run;

    if (client->hiredis == NULL) {
        client->hiredis = redisAsyncConnect("127.0.0.1", run->port);
        assert_int_equal(client->hiredis->err, 0);
        assert_int_equal(redisEnableKeepAlive(&client->hiredis->c), REDIS_OK);
        client->hiredis->data = client;
        redisLibeventAttach(client->hiredis, run->base);
        redisAsyncSetDisconnectCallback(client->hiredis, forget_hiredis);
    }
    for (int i = 0; i < run->program->pipeline; i++)
        redisAsyncCommand(client->hiredis, log_hiredis_reply, client, run->program->command, run->body,
                          run->program->body_bytes);
}

static void log_bufferevent_input(struct bufferevent *bufferevent, void *client)
{
    struct evbuffer *input = bufferevent_get_input(bufferevent);
    size_t size = evbuffer_get_length(input);

    buffer_printf(start_line(client), "read %.*s", (int)size, (const char *)evbuffer_pullup(input, -1));
    evbuffer_drain(input, size);
}

static void connect_bufferevent(struct client *client)
{
    const struct sockaddr_in address = loopback_address(client->run->port);

    client->bufferevent = bufferevent_socket_new(client->run->base, -1, BEV_OPT_CLOSE_ON_FREE);
    bufferevent_setcb(client->bufferevent, log_bufferevent_input, NULL, NULL, client);
    assert_int_equal(
        bufferevent_socket_connect(client->bufferevent, (const struct sockaddr *)&address, sizeof(address)),
        0);
    bufferevent_enable(client->bufferevent, EV_READ);
}

/* Writes to the socket directly, because the bufferevent would merge the fragments. */
static void send_fragments(const struct client *client)
{
    int fd = bufferevent_getfd(client->bufferevent);

    write_text(fd, "PI");
    write_text(fd, "NG");
    write_text(fd, "\r\n");
}

static void send_round(evutil_socket_t fd, short what, void *ctx)
{
    struct client *client = ctx;

    if (client->bufferevent != NULL)
        send_fragments(client);
    else
        send_with_hiredis(client);

    client->rounds_left--;
    if (client->rounds_left == 0)
        event_del(client->timer);
}

static void client_start(struct client *client, enum client_kind kind)
{
    if (kind == CLIENT_WORKER) {
        start_worker(client);
        return;
    }

    if (kind == CLIENT_BUFFEREVENT)
        connect_bufferevent(client);
    client->rounds_left = client->run->program->rounds;
    client->timer = event_new(client->run->base, -1, EV_PERSIST, send_round, client);
    event_add(client->timer, &(struct timeval){.tv_usec = SEND_INTERVAL_US});
}

/* Starts all of the program's clients, and returns their number. */
static int start_clients(struct run *run, struct client clients[CLIENTS_MAX])
{
    int count = 0;

    for (enum client_kind kind = 0; kind < CLIENT_KINDS; kind++) {
        for (int i = 0; i < run->program->clients[kind]; i++) {
            assert_true(count < CLIENTS_MAX);
            clients[count] = (struct client){.run = run, .index = count};
            client_start(&clients[count], kind);
            count++;
        }
    }
    return count;
}

static void client_stop(struct client *client)
{
    if (client->timer != NULL)
        event_free(client->timer);
    if (client->hiredis != NULL)
        redisAsyncFree(client->hiredis);
    if (client->bufferevent != NULL)
        bufferevent_free(client->bufferevent);
    disq_libevent_free(client->adapter);
    disq_worker_free(client->worker);
    disq_free(client->disq);
}

/* ---- Running and comparing ---- */

/* Lets real time pass until TCP's timers have fired; the slowest retransmits a SYN after one second. This can
 * only reveal a difference between runs; no assertion depends on its duration. */
static void pause_in_real_time(evutil_socket_t fd, short what, void *may_pause)
{
    if (*(bool *)may_pause)
        ppoll(NULL, 0, &(struct timespec){.tv_sec = 1, .tv_nsec = 200000000}, NULL);
}

/* Every run adds the timer, because it affects the order in which libevent fires simultaneous timers. */
static void schedule_pause(const struct run *run, bool *may_pause)
{
    const struct timeval delay = {.tv_sec = run->program->pause_at_s};

    if (delay.tv_sec != 0)
        event_base_once(run->base, -1, EV_TIMEOUT, pause_in_real_time, may_pause, &delay);
}

/* Runs `program` once and returns its log. */
static const char *run_program(const struct program *program, bool may_pause)
{
    struct run run = {.program = program,
                      .base = event_base_new(),
                      .body = free_after_test(xcalloc(program->body_bytes + 1, 1))};
    const struct mockd_serve_options options = {
        .cluster = {.seed = 1, .on_event = collect_event, .event_ctx = &run.log},
        .base = run.base,
        .set_clock = mockd_set_clock};
    struct mockd_server *server = mockd_serve(&options, NULL, 0);
    struct client clients[CLIENTS_MAX];

    assert_non_null(server);
    run.port = mockd_server_port(server, 0);
    memset(run.body, 'x', program->body_bytes);
    if (program->before != NULL)
        run_server_steps(server, program->before);
    int client_count = start_clients(&run, clients);

    schedule_pause(&run, &may_pause);
    run_server_steps(server, program->script);
    const char *log = formatted("%s", run.log.data); /* excludes the events of the cleanup */

    for (int i = 0; i < client_count; i++)
        client_stop(&clients[i]);
    assert_int_equal(mockd_server_free(server), 0);
    event_base_free(run.base);
    buffer_fini(&run.log);
    return log;
}

/* Fails at the first line that differs, because the complete logs are too long to print. */
static void assert_same_log(const char *first, const char *other)
{
    while (*first != '\0' || *other != '\0') {
        int first_size = (int)strcspn(first, "\n");
        int other_size = (int)strcspn(other, "\n");

        if (strncmp(first, other, (size_t)first_size + 1) != 0)
            fail_msg("the logs differ:\n%.*s\n%.*s", first_size, first, other_size, other);
        first += first_size + 1;
        other += other_size + 1;
    }
}

static void runs_are_identical(void **state)
{
    const struct program *program = *state;
    const char *first = run_program(program, false /* may_pause */);

    assert_contains(first, program->evidence);
    assert_same_log(first, run_program(program, true /* may_pause */));
    assert_same_log(first, run_program(program, false /* may_pause */));
}

int main(int argc, char **argv)
{
    bool is_slow = argc > 1 && strcmp(argv[1], "--slow") == 0;

    signal(SIGPIPE, SIG_IGN); /* hiredis writes without MSG_NOSIGNAL */
    for (size_t i = 0; i < ARRAY_LEN(programs); i++)
        if (programs[i].is_slow == is_slow)
            test_list[test_count++] = (struct CMUnitTest){.name = programs[i].name,
                                                          .test_func = runs_are_identical,
                                                          .initial_state = (void *)&programs[i]};
    return run_test_list(test_list, test_count);
}
