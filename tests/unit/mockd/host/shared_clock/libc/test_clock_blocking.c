/* SPDX-License-Identifier: MIT */
/* Tests that the cluster runs in virtual time while the program is in a blocking call. test_watchdog.c covers
 * the calls that would never return. */
#include "disq/disq.h"
#include "mockd/clock.h"
#include "tests/support/durations.h"
#include "tests/support/protocol.h"
#include "tests/support/served.h"

#include <event2/event.h>
#include <hiredis/hiredis.h>

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/select.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <threads.h>
#include <time.h>

enum {
    LINK_DELAY_US = 1000,
    LARGE_BYTES = 2 << 20, /* several times as much as a connection buffers */
};

struct fixture {
    struct event_base *base;
    struct mockd_server *server;
    redisContext *redis; /* starts connected to A */
    struct disq *client; /* connects to A on its first call */

    int (*blocking_call)(int fd); /* called by block_in_on_event */
    int on_event_errno;           /* set if that call fails */
};

static int64_t elapsed_us(void)
{
    struct timespec now;

    assert_int_equal(clock_gettime(CLOCK_REALTIME, &now), 0);
    return now.tv_sec * SECONDS + now.tv_nsec / 1000 - MOCKD_EPOCH_US;
}

/* Replaces f->redis with a new connection. Returns false if the node refuses it. */
static bool dial(struct fixture *f, int node)
{
    redisFree(f->redis);
    f->redis = redisConnect("127.0.0.1", mockd_server_port(f->server, node));
    return f->redis->err == 0;
}

static void block_in_on_event(void *ctx, const char *line)
{
    struct fixture *f = ctx;

    if (strstr(line, "C refuses") != NULL && f->blocking_call(f->redis->fd) < 0)
        f->on_event_errno = errno;
}

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));
    const struct mockd_options cluster = {.nodes = 3,
                                          .link_delay_us = LINK_DELAY_US,
                                          .no_jitter = true,
                                          .on_event = block_in_on_event,
                                          .event_ctx = f};

    f->base = event_base_new();
    f->server = mockd_serve(
        &(struct mockd_serve_options){.cluster = cluster, .base = f->base, .set_clock = mockd_set_clock},
        NULL, 0);
    assert_true(dial(f, NODE_A));

    const char *address = formatted("127.0.0.1:%d", mockd_server_port(f->server, NODE_A));

    f->client = disq_new(&(struct disq_options){.nodes = address});
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    disq_free(f->client);
    redisFree(f->redis);

    int rc = mockd_server_free(f->server);

    event_base_free(f->base);
    assert_int_equal(rc, 0);
}

/* Asserts that hiredis has returned a reply, and frees it after the test. */
static const redisReply *keep_reply(void *reply)
{
    assert_non_null(reply);
    call_after_test(freeReplyObject, reply);
    return reply;
}

static const redisReply *call(const struct fixture *f, const char *command)
{
    return keep_reply(redisCommand(f->redis, command));
}

/* Returns the body of the only job in a reply to GETJOB. */
static const redisReply *get_body(const redisReply *jobs)
{
    assert_int_equal(jobs->elements, 1);
    return jobs->element[0]->element[2];
}

/* ---- Synchronous hiredis ---- */

TEST(immediate_reply_takes_no_time, struct fixture *f)
{
    assert_string_equal(call(f, "PING")->str, "PONG");
    assert_int_equal(elapsed_us(), 0);
}

TEST(addjob_takes_one_round_trip_between_nodes, struct fixture *f)
{
    assert_starts_with(call(f, "ADDJOB mail hello 0 REPLICATE 3")->str, "D-");
    assert_int_equal(elapsed_us(), 2 * LINK_DELAY_US);
}

TEST(getjob_returns_when_delay_ends, struct fixture *f)
{
    call(f, "ADDJOB mail hello 0 REPLICATE 1 DELAY 10");
    assert_string_equal(get_body(call(f, "GETJOB FROM mail"))->str, "hello");
    assert_int_equal(elapsed_us(), 10 * SECONDS);
}

TEST(crash_ends_blocked_read, struct fixture *f)
{
    run_server_steps(f->server, "after 10s crash A");
    assert_null(redisCommand(f->redis, "GETJOB FROM mail"));
    assert_int_equal(f->redis->err, REDIS_ERR_EOF);
    assert_int_equal(elapsed_us(), 10 * SECONDS);
}

TEST(frozen_node_replies_when_it_thaws, struct fixture *f)
{
    run_server_steps(f->server, "freeze A for 10s");
    assert_string_equal(call(f, "PING")->str, "PONG");
    assert_int_equal(elapsed_us(), 10 * SECONDS);
}

TEST(reply_can_exceed_buffer, struct fixture *f)
{
    const char *body = repeated("x", LARGE_BYTES);

    keep_reply(redisCommand(f->redis, "ADDJOB mail %s 0 REPLICATE 1", body));
    assert_true(strcmp(get_body(call(f, "GETJOB FROM mail"))->str, body) == 0);
}

/* hiredis writes the whole pipeline before it reads, so the buffers fill in both directions. */
TEST(pipeline_can_exceed_both_buffers, struct fixture *f)
{
    enum { REQUESTS = 32 };
    const char *text = repeated("x", LARGE_BYTES / REQUESTS);

    for (int i = 0; i < REQUESTS; i++)
        redisAppendCommand(f->redis, "PING %s", text);

    for (int i = 0; i < REQUESTS; i++) {
        void *reply = NULL;

        redisGetReply(f->redis, &reply);
        assert_int_equal(keep_reply(reply)->len, strlen(text));
    }
}

TEST(redialing_without_delay_lets_node_restart, struct fixture *f)
{
    const int64_t attempt_us = 10; /* virtual time that each iteration of a busy loop takes */

    run_server_steps(f->server, "crash A for 1ms");
    assert_false(dial(f, NODE_A));

    /* The watchdog ends this loop if the clock does not advance. */
    while (!dial(f, NODE_A))
        continue;
    assert_int_equal(elapsed_us(), 1 * MILLISECONDS + attempt_us);
}

/* Closes a new connection to A while its GETJOB is blocked. */
static void abandon_getjob(const struct fixture *f)
{
    redisContext *worker = redisConnect("127.0.0.1", mockd_server_port(f->server, NODE_A));

    redisSetTimeout(worker, (struct timeval){.tv_sec = 1});
    assert_null(redisCommand(worker, "GETJOB FROM mail"));
    redisFree(worker);
}

TEST(close_precedes_request_on_older_connection, struct fixture *f)
{
    abandon_getjob(f);
    call(f, "ADDJOB mail hello 0 REPLICATE 1");
    assert_int_equal(call(f, "QLEN mail")->integer, 1);
}

TEST(close_precedes_next_step, struct fixture *f)
{
    abandon_getjob(f);
    run_server_steps(f->server, "produce A queue=mail replicate=1");
    assert_int_equal(call(f, "QLEN mail")->integer, 1);
}

/* Otherwise, a replay would give the job to the abandoned GETJOB. */
TEST(close_is_recorded_before_next_step, struct fixture *f)
{
    abandon_getjob(f);
    run_server_steps(f->server, "produce A queue=mail replicate=1");

    char *report = mockd_server_report(f->server);

    call_after_test(free, report);
    assert_contains(report, "A.2 close\nproduce A");
}

/* Sends GETJOB on a new connection to A, and closes that before the node has read the request. */
static void abandon_unread_getjob(const struct fixture *f)
{
    redisContext *worker = redisConnect("127.0.0.1", mockd_server_port(f->server, NODE_A));

    write_text(worker->fd, "GETJOB FROM mail\r\n");
    redisFree(worker);
}

TEST(close_after_unread_request_precedes_request_on_older_connection, struct fixture *f)
{
    abandon_unread_getjob(f);
    call(f, "ADDJOB mail hello 0 REPLICATE 1");
    assert_int_equal(call(f, "QLEN mail")->integer, 1);
}

TEST(close_after_unread_request_precedes_next_step, struct fixture *f)
{
    abandon_unread_getjob(f);
    run_server_steps(f->server, "produce A queue=mail replicate=1\nwait 1s");
    assert_int_equal(call(f, "QLEN mail")->integer, 1);
}

/* ---- Timeouts ---- */

TEST(read_timeout_expires_in_virtual_time, struct fixture *f)
{
    char byte;

    assert_int_equal(redisSetTimeout(f->redis, (struct timeval){.tv_sec = 2}), REDIS_OK);
    assert_int_equal(read(f->redis->fd, &byte, 1), -1);
    assert_int_equal(errno, EAGAIN);
    assert_int_equal(elapsed_us(), 2 * SECONDS);
}

TEST(reply_ends_read_before_its_timeout, struct fixture *f)
{
    assert_int_equal(redisSetTimeout(f->redis, (struct timeval){.tv_sec = 2}), REDIS_OK);
    run_server_steps(f->server, "fault any on PING : delay 1500ms");
    assert_string_equal(call(f, "PING")->str, "PONG");
    assert_int_equal(elapsed_us(), 1500 * MILLISECONDS);
}

TEST(write_timeout_expires_in_virtual_time, struct fixture *f)
{
    const struct timeval timeout = {.tv_sec = 2};

    assert_int_equal(setsockopt(f->redis->fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)), 0);
    run_server_steps(f->server, "freeze A");
    assert_in_range(write(f->redis->fd, repeated("x", LARGE_BYTES), LARGE_BYTES), 1, LARGE_BYTES - 1);
    assert_int_equal(elapsed_us(), 2 * SECONDS);
}

TEST(connect_timeout_expires_in_virtual_time, struct fixture *f)
{
    const struct timeval timeout = {.tv_sec = 2};

    run_server_steps(f->server, "ignore B");
    redisFree(f->redis);
    f->redis = redisConnectWithTimeout("127.0.0.1", mockd_server_port(f->server, NODE_B), timeout);
    assert_int_equal(f->redis->err, REDIS_ERR_IO);
    assert_int_equal(elapsed_us(), 2 * SECONDS);
}

TEST(send_timeout_ends_ignored_connect_in_virtual_time, struct fixture *f)
{
    const struct sockaddr_in address = loopback_address(mockd_server_port(f->server, NODE_B));
    const struct timeval timeout = {.tv_sec = 2};
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    run_server_steps(f->server, "ignore B");
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)), 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&address, sizeof(address)), -1);
    assert_int_equal(errno, EINPROGRESS);
    assert_int_equal(elapsed_us(), 2 * SECONDS);
    close(fd);
}

/* ---- Flags and signals ---- */

TEST(recv_with_dontwait_does_not_wait, struct fixture *f)
{
    char byte;

    write_text(f->redis->fd, "PING\r\n");
    assert_int_equal(recv(f->redis->fd, &byte, 1, MSG_DONTWAIT), -1);
    assert_int_equal(errno, EAGAIN);
}

TEST(recv_with_waitall_joins_split_reply, struct fixture *f)
{
    char reply[sizeof("+PONG\r\n")] = "";

    run_server_steps(f->server, "fault any on PING : dribble 3 every 10ms");
    write_text(f->redis->fd, "PING\r\n");
    assert_int_equal(recv(f->redis->fd, reply, sizeof(reply) - 1, MSG_WAITALL), sizeof(reply) - 1);
    assert_string_equal(reply, "+PONG\r\n");
}

TEST(recv_with_waitall_stops_at_eof, struct fixture *f)
{
    char reply[16] = "";

    write_text(f->redis->fd, "QUIT\r\n");
    assert_int_equal(recv(f->redis->fd, reply, sizeof(reply), MSG_WAITALL), strlen("+OK\r\n"));
    assert_string_equal(reply, "+OK\r\n");
}

static void ignore_signal(int number)
{
}

/* The wait takes long enough in real time for many signals to arrive. */
TEST(signals_do_not_interrupt_read, struct fixture *f)
{
    const struct itimerval often = {.it_interval.tv_usec = 500, .it_value.tv_usec = 500};
    const struct sigaction action = {.sa_handler = ignore_signal, .sa_flags = SA_RESTART};
    struct sigaction old_action;

    sigaction(SIGALRM, &action, &old_action);
    setitimer(ITIMER_REAL, &often, NULL);

    void *reply = redisCommand(f->redis, "GETJOB TIMEOUT 600000 FROM mail");

    setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL);
    sigaction(SIGALRM, &old_action, NULL);
    assert_int_equal(keep_reply(reply)->type, REDIS_REPLY_NIL);
}

/* ---- Blocking disq calls ---- */

TEST(disq_getjob_returns_when_delay_ends, struct fixture *f)
{
    struct disq_job *job = NULL;

    call(f, "ADDJOB mail hello 0 REPLICATE 1 DELAY 10");
    assert_int_equal(disq_getjob(f->client, "mail", NULL, &job), 0);
    assert_string_equal(job->body, "hello");
    assert_int_equal(elapsed_us(), 10 * SECONDS);
    disq_job_list_free(f->client, job);
}

TEST(disq_call_times_out_on_frozen_node, struct fixture *f)
{
    const int64_t reply_margin_us = 1500 * MILLISECONDS; /* see disq_addjob_options.timeout_ms */
    const struct disq_addjob_options options = {.replicate = 1, .timeout_ms = 1000};

    assert_int_equal(disq_addjob(f->client, "mail", "1", 1, &options, NULL), 0);
    run_server_steps(f->server, "freeze A");
    assert_int_equal(disq_addjob(f->client, "mail", "2", 1, &options, NULL), DISQ_MAYBE_SENT);
    assert_int_equal(elapsed_us(), options.timeout_ms * MILLISECONDS + reply_margin_us);
}

TEST(disq_flush_completes_pending_call, struct fixture *f)
{
    disq_addjob_start(f->client, "mail", "hello", strlen("hello"), NULL);
    assert_int_equal(disq_flush(f->client, 1000), 0);
    assert_int_equal(mockd_server_count_outstanding(f->server, "mail", "hello"), 1);
}

static enum disq_outcome sleep_and_stop(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    sleep(5);
    disq_worker_stop(worker);
    return DISQ_JOB_DONE;
}

TEST(disq_worker_run_completes_slow_job, struct fixture *f)
{
    const struct disq_worker_options options = {.queue = "mail", .handler = sleep_and_stop};
    struct disq_worker *worker = disq_worker_new(f->client, &options);

    call(f, "ADDJOB mail hello 0 REPLICATE 1 DELAY 10");
    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(elapsed_us(), (10 + 5) * SECONDS);
    assert_int_equal(mockd_server_count_outstanding(f->server, "mail", NULL), 0);
    disq_worker_free(worker);
}

/* ---- Sleeping ---- */

TEST(sleep_advances_clock)
{
    assert_int_equal(sleep(90), 0);
    assert_int_equal(elapsed_us(), 90 * SECONDS);
}

TEST(usleep_advances_clock)
{
    assert_int_equal(usleep(1500 * MILLISECONDS), 0);
    assert_int_equal(elapsed_us(), 1500 * MILLISECONDS);
}

TEST(nanosleep_rounds_up_to_microsecond)
{
    assert_int_equal(nanosleep(&(struct timespec){.tv_sec = 1, .tv_nsec = 1}, NULL), 0);
    assert_int_equal(elapsed_us(), 1 * SECONDS + 1);
}

TEST(nanosleep_rejects_invalid_duration)
{
    assert_int_equal(nanosleep(&(struct timespec){.tv_nsec = -1}, NULL), -1);
    assert_int_equal(errno, EINVAL);
    assert_int_equal(elapsed_us(), 0);
}

TEST(thrd_sleep_advances_clock)
{
    assert_int_equal(thrd_sleep(&(struct timespec){.tv_sec = 2}, NULL), 0);
    assert_int_equal(elapsed_us(), 2 * SECONDS);
}

TEST(clock_nanosleep_advances_clock)
{
    assert_int_equal(clock_nanosleep(CLOCK_MONOTONIC, 0, &(struct timespec){.tv_sec = 2}, NULL), 0);
    assert_int_equal(elapsed_us(), 2 * SECONDS);
}

/* Sleeps until `at_us` after the start of the test, and returns like clock_nanosleep. */
static int sleep_until(int64_t at_us)
{
    const struct timespec deadline = {.tv_sec = (time_t)((MOCKD_EPOCH_US + at_us) / SECONDS),
                                      .tv_nsec = (long)(at_us % SECONDS) * 1000};

    return clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &deadline, NULL);
}

TEST(absolute_sleep_ends_at_deadline)
{
    sleep(1);
    assert_int_equal(sleep_until(2500 * MILLISECONDS), 0);
    assert_int_equal(elapsed_us(), 2500 * MILLISECONDS);
}

TEST(absolute_sleep_ends_at_once_after_deadline)
{
    sleep(2);
    assert_int_equal(sleep_until(1 * SECONDS), 0);
    assert_int_equal(elapsed_us(), 2 * SECONDS);
}

TEST(clock_nanosleep_rejects_unsupported_clocks)
{
    const struct timespec duration = {.tv_sec = 1};

    assert_int_equal(clock_nanosleep(CLOCK_MONOTONIC_RAW, 0, &duration, NULL), ENOTSUP);
    assert_int_equal(clock_nanosleep(CLOCK_THREAD_CPUTIME_ID, 0, &duration, NULL), EINVAL);
}

TEST(sleep_preserves_errno, struct fixture *f)
{
    run_server_steps(f->server, "crash A"); /* leaves a connection on which the cluster gets EAGAIN */
    errno = ECONNREFUSED;
    sleep(1);
    assert_int_equal(errno, ECONNREFUSED);
}

TEST(job_is_redelivered_during_sleep, struct fixture *f)
{
    call(f, "ADDJOB mail hello 0 REPLICATE 1 RETRY 30");
    call(f, "GETJOB FROM mail");
    run_server_steps(f->server, "consume idle = A queue=mail");

    sleep(29);
    assert_int_equal(mockd_server_count_outstanding(f->server, "mail", NULL), 1);
    sleep(2);
    assert_int_equal(mockd_server_count_outstanding(f->server, "mail", NULL), 0);
    run_server_steps(f->server, "cancel idle");
}

static void *measure_sleep(void *slept_us)
{
    int64_t start_us = elapsed_us();

    usleep(2 * MILLISECONDS);
    *(int64_t *)slept_us = elapsed_us() - start_us;
    return NULL;
}

TEST(other_thread_sleeps_in_real_time)
{
    int64_t slept_us = 0;
    pthread_t thread;

    assert_int_equal(pthread_create(&thread, NULL, measure_sleep, &slept_us), 0);
    pthread_join(thread, NULL);
    assert_true(slept_us >= 2 * MILLISECONDS);
    assert_int_equal(elapsed_us(), 0);
}

/* ---- select ---- */

static fd_set make_set(int fd)
{
    fd_set set;

    FD_ZERO(&set);
    FD_SET(fd, &set);
    return set;
}

TEST(select_without_descriptors_sleeps)
{
    assert_int_equal(select(0, NULL, NULL, NULL, &(struct timeval){.tv_sec = 2, .tv_usec = 1}), 0);
    assert_int_equal(elapsed_us(), 2 * SECONDS + 1);
}

TEST(select_returns_at_reply_with_time_left, struct fixture *f)
{
    struct timeval timeout = {.tv_sec = 30};
    fd_set reads = make_set(f->redis->fd);

    run_server_steps(f->server, "freeze A for 10s");
    write_text(f->redis->fd, "PING\r\n");
    assert_int_equal(select(FD_SETSIZE, &reads, NULL, NULL, &timeout), 1);
    assert_true(FD_ISSET(f->redis->fd, &reads));
#ifdef __GLIBC__
    assert_int_equal(timeout.tv_sec, 30 - 10);
#endif
}

TEST(select_without_timeout_waits_for_reply, struct fixture *f)
{
    fd_set reads = make_set(f->redis->fd);

    write_text(f->redis->fd, "PING\r\n");
    assert_int_equal(select(FD_SETSIZE, &reads, NULL, NULL, NULL), 1);
}

TEST(select_clears_set_at_timeout, struct fixture *f)
{
    fd_set reads = make_set(f->redis->fd);

    assert_int_equal(select(FD_SETSIZE, &reads, NULL, NULL, &(struct timeval){.tv_sec = 3}), 0);
    assert_false(FD_ISSET(f->redis->fd, &reads));
    assert_int_equal(elapsed_us(), 3 * SECONDS);
}

TEST(select_of_writable_socket_takes_no_time, struct fixture *f)
{
    fd_set writes = make_set(f->redis->fd);

    assert_int_equal(select(FD_SETSIZE, NULL, &writes, NULL, &(struct timeval){.tv_sec = 3}), 1);
    assert_int_equal(elapsed_us(), 0);
}

/* ---- Cancellation ---- */

/* Each of these would return after a minute. */
static void *wait_in_sleep(void *ctx)
{
    sleep(60);
    return NULL;
}

static void *wait_in_poll(void *ctx)
{
    poll(NULL, 0, 60 * 1000);
    return NULL;
}

static void *wait_in_select(void *ctx)
{
    select(0, NULL, NULL, NULL, &(struct timeval){.tv_sec = 60});
    return NULL;
}

static void assert_can_cancel(void *(*run)(void *ctx))
{
    pthread_t thread;
    void *result = NULL;

    assert_int_equal(pthread_create(&thread, NULL, run, NULL), 0);
    pthread_cancel(thread);
    pthread_join(thread, &result);
    assert_ptr_equal(result, PTHREAD_CANCELED);
}

TEST(waits_of_other_threads_are_cancellation_points)
{
    assert_can_cancel(wait_in_sleep);
    assert_can_cancel(wait_in_poll);
    assert_can_cancel(wait_in_select);
}

/* ---- Callbacks ---- */

TEST(timer_does_not_fire_until_blocking_call_returns, struct fixture *f)
{
    bool has_fired = false;

    event_base_once(f->base, -1, EV_TIMEOUT, set_flag, &has_fired, &(struct timeval){.tv_sec = 1});
    run_server_steps(f->server, "fault any on PING : delay 3s");
    call(f, "PING");
    assert_false(has_fired);

    event_base_loop(f->base, EVLOOP_ONCE);
    assert_true(has_fired);
}

static void ping_and_break(evutil_socket_t fd, short what, void *ctx)
{
    struct fixture *f = ctx;

    assert_string_equal(call(f, "PING")->str, "PONG");
    assert_int_equal(elapsed_us(), (1 + 3) * SECONDS);
    event_base_loopbreak(f->base);
}

TEST(callback_can_block, struct fixture *f)
{
    event_base_once(f->base, -1, EV_TIMEOUT, ping_and_break, f, &(struct timeval){.tv_sec = 1});
    run_server_steps(f->server, "fault any on PING : delay 3s");
    event_base_dispatch(f->base);
    assert_true(event_base_got_break(f->base));
}

static void sleep_five_seconds(evutil_socket_t fd, short what, void *ctx)
{
    sleep(5);
}

TEST(wait_step_includes_time_that_callback_blocks, struct fixture *f)
{
    event_base_once(f->base, -1, EV_TIMEOUT, sleep_five_seconds, NULL, &(struct timeval){.tv_sec = 1});
    run_server_steps(f->server, "wait 10s");
    assert_int_equal(elapsed_us(), 10 * SECONDS);
}

static void sleep_and_set_flag(evutil_socket_t fd, short what, void *flag)
{
    sleep(5);
    *(bool *)flag = true;
}

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

/* Returns like mockd_server_run, which waits for a callback that blocks for five seconds. */
static int run_until_callback_returns(struct fixture *f, int64_t limit_us)
{
    bool has_returned = false;

    event_base_once(f->base, -1, EV_TIMEOUT, sleep_and_set_flag, &has_returned, NULL);
    return mockd_server_run(f->server, limit_us, is_set, &has_returned);
}

TEST(run_succeeds_if_callback_blocks_until_limit, struct fixture *f)
{
    assert_int_equal(run_until_callback_returns(f, 5 * SECONDS), 0);
}

TEST(run_times_out_if_callback_blocks_past_limit, struct fixture *f)
{
    assert_int_equal(run_until_callback_returns(f, 5 * SECONDS - 1), MOCKD_TIMEOUT);
}

/* libevent refuses this while any event is active. */
TEST(priorities_can_be_set_after_blocking_call, struct fixture *f)
{
    call(f, "PING");
    assert_int_equal(event_base_priority_init(f->base, 2), 0);
}

/* Returns the errno with which `blocking_call` fails in on_event, or 0. */
static int get_errno_in_on_event(struct fixture *f, int (*blocking_call)(int fd))
{
    f->blocking_call = blocking_call;
    run_server_steps(f->server, "refuse C"); /* triggers block_in_on_event */
    return f->on_event_errno;
}

static int read_byte(int fd)
{
    char byte;

    return (int)read(fd, &byte, 1);
}

static int poll_forever(int fd)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, -1);
}

static int poll_for_second(int fd)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 1000);
}

static int sleep_until_first_millisecond(int fd)
{
    errno = sleep_until(1 * MILLISECONDS);
    return errno == 0 ? 0 : -1;
}

TEST(blocking_read_fails_in_on_event, struct fixture *f)
{
    assert_int_equal(get_errno_in_on_event(f, read_byte), EDEADLK);
}

TEST(poll_without_timeout_fails_in_on_event, struct fixture *f)
{
    assert_int_equal(get_errno_in_on_event(f, poll_forever), EDEADLK);
}

TEST(poll_timeout_advances_clock_in_on_event, struct fixture *f)
{
    assert_int_equal(get_errno_in_on_event(f, poll_for_second), 0);
    assert_int_equal(elapsed_us(), 1 * SECONDS);
}

static void *close_after_delay(void *fd)
{
    usleep(20 * MILLISECONDS);
    close(*(int *)fd);
    return NULL;
}

static int poll_for_other_thread(int fd)
{
    pthread_t thread;
    int ends[2];

    assert_int_equal(pipe(ends), 0);
    assert_int_equal(pthread_create(&thread, NULL, close_after_delay, &ends[1]), 0);
    assert_int_equal(poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, 5000), 1);
    pthread_join(thread, NULL);
    return close(ends[0]);
}

/* Otherwise, the event log would depend on real time. */
TEST(poll_that_ends_early_takes_no_time_in_on_event, struct fixture *f)
{
    assert_int_equal(get_errno_in_on_event(f, poll_for_other_thread), 0);
    assert_int_equal(elapsed_us(), 0);
}

/* On the kernel's monotonic clock, that deadline is decades away. */
TEST(absolute_sleep_returns_in_on_event, struct fixture *f)
{
    assert_int_equal(get_errno_in_on_event(f, sleep_until_first_millisecond), 0);
}

/* ---- _FORTIFY_SOURCE ---- */

/* What read and recv become with _FORTIFY_SOURCE, which has no effect on the unoptimized code of a test. */
ssize_t __read_chk(int fd, void *bytes, size_t size, size_t capacity);
ssize_t __recv_chk(int fd, void *bytes, size_t size, size_t capacity, int flags);

TEST(fortified_read_gets_reply, struct fixture *f)
{
    char reply[16] = "";

    write_text(f->redis->fd, "PING\r\n");
    assert_true(__read_chk(f->redis->fd, reply, sizeof(reply), sizeof(reply)) > 0);
    assert_string_equal(reply, "+PONG\r\n");
}

TEST(fortified_recv_gets_reply, struct fixture *f)
{
    char reply[16] = "";

    write_text(f->redis->fd, "PING\r\n");
    assert_true(__recv_chk(f->redis->fd, reply, sizeof(reply), sizeof(reply), 0) > 0);
    assert_string_equal(reply, "+PONG\r\n");
}

static void assert_aborts(pid_t child)
{
    int status = 0;

    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(WTERMSIG(status), SIGABRT);
}

TEST_NO_FIXTURE(fortified_read_aborts_on_overflow)
{
    char bytes[2];
    pid_t child = fork();

    if (child == 0)
        _exit((int)__read_chk(-1, bytes, sizeof(bytes), sizeof(bytes) - 1));
    assert_aborts(child);
}

TEST_NO_FIXTURE(fortified_recv_aborts_on_overflow)
{
    char bytes[2];
    pid_t child = fork();

    if (child == 0)
        _exit((int)__recv_chk(-1, bytes, sizeof(bytes), sizeof(bytes) - 1, 0));
    assert_aborts(child);
}

RUN_TESTS
