/* SPDX-License-Identifier: MIT */
/* A service that serves its own cluster. Its worker runs the feature for each job if the variable ON is set.
 *
 * usage: planted_service WORKER FEATURE JOBS */
#include <disq/disq.h>
#include <event2/buffer.h>
#include <hiredis/adapters/libevent.h>
#include <mockd/clock.h>

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

typedef void feature_fn(void);

static struct event_base *base;
static struct mockd_server *server;
static char workload[100];
static bool is_on;
static int null_fd;
static feature_fn *volatile feature;

/* ---- Features ---- */

static void do_nothing(void)
{
}

static void run_1000_instructions(void)
{
    __asm__ volatile(".rept 1000\n nop\n .endr");
}

static void read_clock(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
}

static void read_cpu_time(void)
{
    struct timespec used;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
}

static void take_free_lock(void)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

    pthread_mutex_timedlock(&mutex, &(struct timespec){.tv_sec = INT32_MAX});
    pthread_mutex_unlock(&mutex);
}

static void write_metric(void)
{
    (void)!write(null_fd, "x", 1);
}

/* libmockd-clock does not override this call. */
static void get_parent(void)
{
    getppid();
}

/* ---- Places in which the 1,000 instructions can run ---- */

static feature_fn *volatile planted;

static void on_signal(int number)
{
    planted();
}

static void plant_in_signal_handler(void)
{
    signal(SIGUSR1, on_signal);
    raise(SIGUSR1);
}

static void plant_in_child(void)
{
    if (fork() == 0) {
        planted();
        _exit(0);
    }
    wait(NULL);
}

static void on_buffer_changed(struct evbuffer *buffer, const struct evbuffer_cb_info *info, void *ctx)
{
    planted();
}

static void plant_in_nested_callback(void)
{
    struct evbuffer *buffer = evbuffer_new();

    evbuffer_add_cb(buffer, on_buffer_changed, NULL);
    evbuffer_add(buffer, "x", 1);
    evbuffer_free(buffer);
}

/* ---- Workers ---- */

static void on_job(redisAsyncContext *client, void *data, void *ctx)
{
    const redisReply *reply = data;

    if (reply == NULL)
        return;
    feature();
    redisAsyncCommand(client, NULL, NULL, "ACKJOB %s", reply->element[0]->element[1]->str);
    redisAsyncCommand(client, on_job, NULL, "GETJOB FROM q");
}

static void start_async_client(void)
{
    redisAsyncContext *client = redisAsyncConnect("127.0.0.1", mockd_server_port(server, 0));

    redisLibeventAttach(client, base);
    redisAsyncCommand(client, on_job, NULL, "GETJOB FROM q");
}

static int run_libevent(void)
{
    start_async_client();
    return mockd_server_step(server, workload, NULL);
}

static void dispatch(void *ctx)
{
    event_base_dispatch(base);
}

static void break_loop(void *ctx)
{
    event_base_loopbreak(base);
}

static int run_own_dispatch(void)
{
    start_async_client();
    return mockd_server_step_during(server, workload, &(struct mockd_program){dispatch, break_loop, NULL},
                                    NULL);
}

static void set_flag(void *flag)
{
    *(bool *)flag = true;
}

/* Aborts if the clock skips during an iteration that must not block. */
static void poll_event_loop(void *ctx)
{
    enum { TICK_US = 10000 };
    const bool *is_stopping = ctx;

    while (!*is_stopping) {
        struct timeval start;
        struct timeval end;

        gettimeofday(&start, NULL);
        event_base_loop(base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
        gettimeofday(&end, NULL);
        if (timercmp(&start, &end, <))
            abort();
        usleep(TICK_US);
    }
}

static int run_polling(void)
{
    bool is_stopping = false;
    const struct mockd_program program = {poll_event_loop, set_flag, &is_stopping};

    start_async_client();
    return mockd_server_step_during(server, workload, &program, NULL);
}

static void fetch_with_hiredis(void *ctx)
{
    const bool *is_stopping = ctx;
    redisContext *client = redisConnect("127.0.0.1", mockd_server_port(server, 0));

    while (!*is_stopping) {
        redisReply *reply = redisCommand(client, "GETJOB TIMEOUT 1000 FROM q");

        if (reply->type == REDIS_REPLY_ARRAY) {
            feature();
            freeReplyObject(redisCommand(client, "ACKJOB %s", reply->element[0]->element[1]->str));
        }
        freeReplyObject(reply);
    }
    redisFree(client);
}

static int run_hiredis(void)
{
    bool is_stopping = false;
    const struct mockd_program program = {fetch_with_hiredis, set_flag, &is_stopping};

    return mockd_server_step_during(server, workload, &program, NULL);
}

static enum disq_outcome handle(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    feature();
    return DISQ_JOB_DONE;
}

static void run_worker(void *worker)
{
    (void)!disq_worker_run(worker);
}

static void stop_worker(void *worker)
{
    disq_worker_stop(worker);
}

static int run_disq(void)
{
    char address[32];

    snprintf(address, sizeof(address), "127.0.0.1:%d", mockd_server_port(server, 0));

    struct disq *client = disq_new(&(struct disq_options){.nodes = address});
    struct disq_worker *worker =
        disq_worker_new(client, &(struct disq_worker_options){.queue = "q", .handler = handle});
    int rc = mockd_server_step_during(server, workload,
                                      &(struct mockd_program){run_worker, stop_worker, worker}, NULL);

    disq_worker_free(worker);
    disq_free(client);
    return rc;
}

/* ---- Entry point ---- */

static const struct {
    const char *name;
    feature_fn *on;
    feature_fn *off;
} features[] = {
    {"direct", run_1000_instructions, do_nothing},
    {"clock", read_clock, do_nothing},
    {"cputime", read_cpu_time, do_nothing},
    {"lock", take_free_lock, do_nothing},
    {"write", write_metric, do_nothing},
    {"getppid", get_parent, do_nothing},
    {"signal", plant_in_signal_handler, plant_in_signal_handler},
    {"child", plant_in_child, plant_in_child},
    {"nested", plant_in_nested_callback, plant_in_nested_callback},
};

static const struct {
    const char *name;
    int (*run)(void);
} workers[] = {
    {"libevent", run_libevent}, {"dispatch", run_own_dispatch},
    {"polling", run_polling},   {"hiredis", run_hiredis},
    {"disq", run_disq},
};

static void free_transcript(void *ctx, struct mockd *cluster)
{
    free(mockd_transcript(cluster));
}

int main(int argc, char **argv)
{
    is_on = getenv("ON") != NULL;
    planted = is_on ? run_1000_instructions : do_nothing;
    for (size_t i = 0; i < sizeof(features) / sizeof(features[0]); i++) {
        if (strcmp(features[i].name, argv[2]) == 0)
            feature = is_on ? features[i].on : features[i].off;
    }

    null_fd = open("/dev/null", O_WRONLY);
    base = event_base_new();
    server = mockd_serve(&(struct mockd_serve_options){.base = base, .set_clock = mockd_set_clock}, NULL, 0);
    snprintf(workload, sizeof(workload), "produce A queue=q count=%s every=100ms\ndrain q added=%s within 1h",
             argv[3], argv[3]);

    /* The cluster's own work must not count, so give it more for each job if the feature is on. */
    char extra_work[100];

    snprintf(extra_work, sizeof(extra_work), "produce A queue=unused count=%s every=30ms",
             is_on ? argv[3] : "1");
    if (mockd_server_step(server, extra_work, NULL) != 0)
        return 1;

    int rc = -1;

    for (size_t i = 0; i < sizeof(workers) / sizeof(workers[0]); i++) {
        if (strcmp(workers[i].name, argv[1]) == 0)
            rc = workers[i].run();
    }

    /* These strings must not come from the cluster's heap. */
    free(mockd_server_report(server));
    mockd_server_call(server, free_transcript, NULL);
    return rc != 0;
}
