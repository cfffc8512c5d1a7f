/* SPDX-License-Identifier: MIT */
/* A stand-in for disque-server, so that the preloaded library can be tested without Disque. It has an event
 * loop with two timers, and exports the symbols that the library looks up, but it stores no jobs.
 *
 * Each read from a connection is one request. The table `requests` lists those that make it call an
 * overridden function. It echoes any other request.
 *
 * Defining MISPLACES_LOOP or FAILS_TO_START builds a variant that is refused for that reason. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#ifndef MISPLACES_LOOP
#define MISPLACES_LOOP 0
#endif
#ifndef FAILS_TO_START
#define FAILS_TO_START 0
#endif

#define ARRAY_LEN(array) (sizeof(array) / sizeof((array)[0]))

enum { TICK_MS = 100, LOOP_WORD = 7, PEER_BUS_PORT = 17712, EXIT_STATUS = 3, CRASH_REPORT_LINES = 100 };

typedef int timer_fn(void *loop, long long id, void *ctx);

static struct loop {
    int epoll_fd;
    int client_listener;
    int bus_listener;
    int tick_count;
    size_t timer_count;
    struct timer {
        timer_fn *fire;
        long long at_ms;
    } timers[2];
} loop;

static long long now_us(void)
{
    struct timeval now;

    gettimeofday(&now, NULL);
    return now.tv_sec * 1000000LL + now.tv_usec;
}

/* ---- The symbols that the library uses; see mockd/real/preload/disque.h ---- */

#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC visibility push(default)
/* NOLINTBEGIN(readability-identifier-naming): Disque chose these names */

/* No test makes the library use these, so they only have to exist. */
char myself, beforeSleep, flushAppendOnlyFile, handleClientsWithPendingWrites, dictJobHash, dictObjHash,
    lookupJob, serializeJob, lookupQueue, queueLength, incrRefCount, decrRefCount,
    catAppendOnlyGenericCommand, sdsempty, unblockClient, clusterSaveConfig, ackjobCommand, addjobCommand,
    clusterCommand, debugCommand, deljobCommand, dequeueCommand, enqueueCommand, fastackCommand,
    getjobCommand, nackCommand, pauseCommand, workingCommand;

void *server[LOOP_WORD + 2];
void *jobsDictType = &dictJobHash;
void *queuesDictType = &dictObjHash;

void *lookupCommandByCString(const char *name)
{
    static struct {
        const char *name;
        void *function;
    } commands[] = {
        {"ackjob", &ackjobCommand},   {"addjob", &addjobCommand},   {"cluster", &clusterCommand},
        {"debug", &debugCommand},     {"deljob", &deljobCommand},   {"dequeue", &dequeueCommand},
        {"enqueue", &enqueueCommand}, {"fastack", &fastackCommand}, {"getjob", &getjobCommand},
        {"nack", &nackCommand},       {"pause", &pauseCommand},     {"working", &workingCommand},
    };

    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        if (strcmp(commands[i].name, name) == 0)
            return &commands[i];
    }
    return NULL;
}

int aeGetFileEvents(void *unused_loop, int fd)
{
    return fd == loop.client_listener ? EPOLLIN : 0;
}

long long aeCreateTimeEvent(void *unused_loop, long long delay_ms, timer_fn *fire, void *ctx, void *finalize)
{
    loop.timers[loop.timer_count++] = (struct timer){fire, now_us() / 1000 + delay_ms};
    return 0;
}

int aeDeleteTimeEvent(void *unused_loop, long long id)
{
    return 0;
}

void aeSetBeforeSleepProc(void *unused_loop, void *before_sleep)
{
}

int serverCron(void *unused_loop, long long id, void *ctx)
{
    loop.tick_count++;
    return TICK_MS;
}

int processJobs(void *unused_loop, long long id, void *ctx)
{
    return 1;
}

void dictSetHashFunctionSeed(unsigned seed)
{
}

char *clusterGenNodesDescription(int excluded_flags)
{
    return strdup("no peers\n");
}

void sdsfree(char *string)
{
    free(string);
}

int getMemoryWarningLevel(void)
{
    return 0;
}

const char *aofGetStateString(void)
{
    return "off";
}

unsigned long long bioPendingJobsOfType(int type)
{
    return 0;
}

/* NOLINTEND(readability-identifier-naming) */
#pragma GCC visibility pop

/* ---- Requests ---- */

static void watch_socket(int fd)
{
    epoll_ctl(loop.epoll_fd, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = EPOLLIN, .data.fd = fd});
}

static struct sockaddr_in loopback_address(uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static void send_bytes(int fd, const char *bytes, size_t size)
{
    if (write(fd, bytes, size) != (ssize_t)size)
        abort();
}

/* dprintf would bypass the library, because libc calls its own write. */
#define REPLY(fd, ...)                                                                                       \
    do {                                                                                                     \
        char text[200];                                                                                      \
        send_bytes(fd, text, (size_t)snprintf(text, sizeof(text), __VA_ARGS__));                             \
    } while (false)

static void reply_time(int fd)
{
    REPLY(fd, "%lld us, %lld s", now_us(), (long long)time(NULL));
}

static void reply_ticks(int fd)
{
    REPLY(fd, "%d", loop.tick_count);
}

static void sleep_for_an_hour(int fd)
{
    nanosleep(&(struct timespec){.tv_sec = 3600}, NULL);
    reply_time(fd);
}

/* The library takes a call of rand in any other function for jitter. */
#pragma GCC visibility push(default)
void clusterShuffleReachableNodes(int fd) /* NOLINT(readability-identifier-naming) */
{
    REPLY(fd, "%d", rand()); /* NOLINT(cert-msc30-c,cert-msc50-cpp) */
}
#pragma GCC visibility pop

static void reply_random(int fd)
{
    REPLY(fd, "%ld", random());
}

static void reply_urandom(int fd)
{
    FILE *file = fopen("/dev/urandom", "r");
    unsigned long long number;

    if (file == NULL || fread(&number, sizeof(number), 1, file) != 1)
        abort();
    fclose(file);
    REPLY(fd, "%llu", number);
}

static void reply_real_pid(int fd)
{
    REPLY(fd, "%ld", syscall(SYS_getpid));
}

static void reply_peer_address(int fd)
{
    struct sockaddr_in address = {0};
    socklen_t size = sizeof(address);

    getpeername(fd, (struct sockaddr *)&address, &size);
    REPLY(fd, "%s:%d", inet_ntoa(address.sin_addr), ntohs(address.sin_port));
}

static void greet_peer(int client_fd)
{
    struct sockaddr_in address = loopback_address(PEER_BUS_PORT);
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    if (fd < 0)
        exit(EXIT_FAILURE);
    if (connect(fd, (struct sockaddr *)&address, sizeof(address)) != 0 && errno != EINPROGRESS)
        exit(EXIT_FAILURE);

    watch_socket(fd);
    REPLY(fd, "hello");
}

static void close_connection(int fd)
{
    close(fd);
}

static void exit_with_log(int fd)
{
    puts("exiting on request");
    exit(EXIT_STATUS);
}

static void die(int fd)
{
    _exit(EXIT_FAILURE);
}

static void loop_forever(int fd)
{
    for (;;)
        pause();
}

static const struct {
    const char *name;
    void (*run)(int fd);
} requests[] = {
    {"TIME", reply_time},
    {"TICKS", reply_ticks},
    {"SLEEP", sleep_for_an_hour},
    {"RAND", clusterShuffleReachableNodes},
    {"RANDOM", reply_random},
    {"URANDOM", reply_urandom},
    {"PID", reply_real_pid},
    {"CONNECT", greet_peer},
    {"ADDRESS", reply_peer_address},
    {"QUIT", close_connection},
    {"EXIT", exit_with_log},
    {"DIE", die},
    {"HANG", loop_forever},
};

static void serve_connection(int fd)
{
    char request[4096];
    ssize_t size = read(fd, request, sizeof(request) - 1);

    if (size <= 0) {
        close(fd);
        return;
    }

    request[size] = '\0';
    for (size_t i = 0; i < ARRAY_LEN(requests); i++) {
        if (strcmp(request, requests[i].name) == 0) {
            requests[i].run(fd);
            return;
        }
    }
    send_bytes(fd, request, (size_t)size);
}

/* ---- The event loop ---- */

static int open_listener(void)
{
    struct sockaddr_in address = loopback_address(0);
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof(address)) != 0 || listen(fd, 1) != 0)
        abort();
    watch_socket(fd);
    return fd;
}

static void accept_connection(int listener)
{
    struct sockaddr_in address;
    socklen_t size = sizeof(address);

    watch_socket(accept(listener, (struct sockaddr *)&address, &size));
}

static void run_due_timers(void)
{
    for (size_t i = 0; i < loop.timer_count; i++) {
        struct timer *timer = &loop.timers[i];

        if (timer->at_ms <= now_us() / 1000)
            timer->at_ms = now_us() / 1000 + timer->fire(&loop, (long long)i, NULL);
    }
}

int main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "--version") == 0) {
        puts("Stand-in server");
        exit(EXIT_SUCCESS);
    }
    if (FAILS_TO_START) {
        puts("the stand-in cannot start");
        puts("--- STACK TRACE");
        for (int line = 1; line <= CRASH_REPORT_LINES; line++)
            printf("report line %d\n", line);
        exit(EXIT_FAILURE);
    }

    server[MISPLACES_LOOP ? LOOP_WORD + 1 : LOOP_WORD] = &loop;
    loop.epoll_fd = epoll_create1(0);
    loop.client_listener = open_listener();
    loop.bus_listener = open_listener();

    for (;;) {
        struct epoll_event event;

        run_due_timers();
        if (epoll_wait(loop.epoll_fd, &event, 1, TICK_MS) != 1)
            continue;

        if (event.data.fd == loop.client_listener || event.data.fd == loop.bus_listener)
            accept_connection(event.data.fd);
        else
            serve_connection(event.data.fd);
    }
}
