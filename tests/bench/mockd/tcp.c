/* SPDX-License-Identifier: MIT */
/* Measures the CPU time that the mockd daemon needs to serve one TCP client. Both processes are pinned to the
 * same CPU, because waking another CPU would cost more than the request itself.
 *
 * Most of the time is spent in the kernel and varies between machines, so redis-server is used for
 * calibration if it is installed. LPUSH at pipeline depth 16 took REDIS_LPUSH_US on the machine where real
 * Disque was measured. The Disque timings are scaled by the ratio of the local LPUSH time to that value. */
#include "tests/bench/mockd/measurements.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <math.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define REDIS_LPUSH_US 0.64

enum { JOBS = 32768, REPEATS = 6, PIPELINED_MAX = 128, STARTS = 20, REDIS_PORT = 17399 };

struct server {
    pid_t pid;
    int fd;       /* client socket, or -1 if not connected */
    FILE *output; /* the server's standard output */
};

static void pin_to_one_cpu(void)
{
    cpu_set_t cpus;

    CPU_ZERO(&cpus);
    CPU_SET(0, &cpus);
    require(sched_setaffinity(0, sizeof(cpus), &cpus) == 0, "cannot pin the process to CPU 0");
}

static struct server spawn_server(char *const argv[])
{
    struct server server = {.fd = -1};
    int fds[2];

    require(pipe(fds) == 0, "cannot create pipe");
    server.pid = fork();
    require(server.pid >= 0, "cannot fork");
    if (server.pid == 0) {
        dup2(fds[1], STDOUT_FILENO);
        close(fds[0]);
        close(fds[1]);
        execvp(argv[0], argv);
        _exit(127);
    }
    close(fds[1]);
    server.output = fdopen(fds[0], "r");
    require(server.output != NULL, "out of memory");
    return server;
}

static void stop_server(struct server *server)
{
    if (server->fd >= 0)
        close(server->fd);
    kill(server->pid, SIGTERM);
    waitpid(server->pid, NULL, 0);
    fclose(server->output);
}

/* Connects to a port on localhost. Returns false if the connection fails. */
static bool try_connect(struct server *server, int port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};

    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    server->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(server->fd, (struct sockaddr *)&address, sizeof(address)) == 0)
        return true;
    close(server->fd);
    server->fd = -1;
    return false;
}

/* Waits for mockd to print its startup line, and returns the port of the first node. */
static int read_port(struct server *server)
{
    char line[4096];
    const char *port = NULL;

    if (fgets(line, sizeof(line), server->output) != NULL)
        port = strstr(line, "\"port\":");
    require(port != NULL, "mockd did not print its port");
    return atoi(port + strlen("\"port\":"));
}

static struct server start_mockd(const char *path, const char *nodes)
{
    char *const argv[] = {(char *)(uintptr_t)path, "--nodes", (char *)(uintptr_t)nodes, "--port", "0", NULL};
    struct server server = spawn_server(argv);

    require(try_connect(&server, read_port(&server)), "cannot connect to mockd");
    return server;
}

static bool is_in_path(const char *program)
{
    char *path = strdup(getenv("PATH") != NULL ? getenv("PATH") : "");
    char *rest = path, file[4096];
    bool found = false;

    for (char *dir; !found && (dir = strsep(&rest, ":")) != NULL;) {
        snprintf(file, sizeof(file), "%s/%s", dir, program);
        found = access(file, X_OK) == 0;
    }
    free(path);
    return found;
}

static struct server start_redis(void)
{
    char port[8];
    char *const argv[] = {"redis-server", "--port", port, "--save", "", "--bind", "127.0.0.1", NULL};
    struct server server;

    snprintf(port, sizeof(port), "%d", REDIS_PORT);
    server = spawn_server(argv);
    while (!try_connect(&server, REDIS_PORT))
        require(waitpid(server.pid, NULL, WNOHANG) == 0, "redis-server failed to start");
    return server;
}

static double server_cpu_us(const struct server *server)
{
    char path[64];
    int64_t ns = 0;
    FILE *file;

    snprintf(path, sizeof(path), "/proc/%d/schedstat", (int)server->pid);
    file = fopen(path, "r");
    require(file != NULL && fscanf(file, "%" SCNd64, &ns) == 1,
            "cannot read CPU time from /proc/PID/schedstat");
    fclose(file);
    return (double)ns / 1e3;
}

static void send_all(int fd, const char *bytes, size_t size)
{
    while (size > 0) {
        ssize_t sent = send(fd, bytes, size, MSG_NOSIGNAL);

        require(sent > 0, "cannot send to the server");
        bytes += sent;
        size -= (size_t)sent;
    }
}

/* Reads `lines` lines of replies and returns their size in bytes. Exits if the first reply is an error. */
static size_t receive(int fd, int lines, char *replies, size_t capacity)
{
    size_t size = 0;
    int seen = 0;

    while (seen < lines) {
        ssize_t received = recv(fd, replies + size, capacity - size - 1, 0);

        require(received > 0, "connection closed or reply too large");
        for (ssize_t i = 0; i < received; i++)
            seen += replies[size + (size_t)i] == '\n';
        size += (size_t)received;
    }
    replies[size] = '\0';
    require(replies[0] != '-', "request failed");
    return size;
}

/* Sends `request` JOBS times, in batches of `pipelined`. `lines` is the number of lines in each reply. */
static void send_pipelined(int fd, const char *request, int pipelined, int lines)
{
    static char requests[PIPELINED_MAX * 200], replies[PIPELINED_MAX * 400];
    size_t size = strlen(request);

    for (int i = 0; i < pipelined; i++)
        memcpy(requests + (size_t)i * size, request, size);
    for (int i = 0; i < JOBS; i += pipelined) {
        send_all(fd, requests, size * (size_t)pipelined);
        receive(fd, lines * pipelined, replies, sizeof(replies));
    }
}

#define BULK(size, text) "$" #size "\r\n" text "\r\n"
#define BODY                                                                                                 \
    "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"

static const char addjob[] = "*4\r\n" BULK(6, "ADDJOB") BULK(1, "q") BULK(100, BODY) BULK(1, "0");
static const char getjob[] = "*3\r\n" BULK(6, "GETJOB") BULK(4, "FROM") BULK(1, "q");
static const char lpush[] = "*3\r\n" BULK(5, "LPUSH") BULK(1, "q") BULK(100, BODY);
enum { ADDJOB_LINES = 1, GETJOB_LINES = 8, ACKJOB_LINES = 1, ID_SIZE = 40 };

/* Fetches and acknowledges JOBS jobs, in batches of `pipelined`. */
static void consume_jobs(int fd, int pipelined)
{
    static char requests[PIPELINED_MAX * 200], replies[PIPELINED_MAX * 400];

    for (int i = 0; i < JOBS; i += pipelined) {
        const char *reply = replies;
        size_t size = 0;

        for (int k = 0; k < pipelined; k++)
            size += (size_t)snprintf(requests + size, sizeof(requests) - size, "%s", getjob);
        send_all(fd, requests, size);
        receive(fd, GETJOB_LINES * pipelined, replies, sizeof(replies));
        size = 0;
        for (int k = 0; k < pipelined; k++) {
            reply = strstr(reply, "D-");
            require(reply != NULL, "GETJOB returned no job");
            size += (size_t)snprintf(requests + size, sizeof(requests) - size,
                                     "*2\r\n" BULK(6, "ACKJOB") "$40\r\n%.*s\r\n", ID_SIZE, reply);
            reply += ID_SIZE;
        }
        send_all(fd, requests, size);
        receive(fd, ACKJOB_LINES * pipelined, replies, sizeof(replies));
    }
}

/* Runs the Redis equivalent of GETJOB and ACKJOB: RPOPLPUSH to a processing list, followed by LREM. */
static void consume_redis_jobs(int fd, int pipelined)
{
    send_pipelined(fd, "*3\r\n" BULK(9, "RPOPLPUSH") BULK(1, "q") BULK(4, "busy"), pipelined, 2);
    send_pipelined(fd, "*4\r\n" BULK(4, "LREM") BULK(4, "busy") BULK(2, "-1") BULK(100, BODY), pipelined, 1);
}

/* Returns the server's CPU time per job in microseconds, using the fastest of REPEATS runs to reduce
 * noise. */
static double cpu_us_per_job(const struct server *server, void (*workload)(int fd, int pipelined),
                             int pipelined)
{
    double best_us = 0;

    for (int i = 0; i < REPEATS; i++) {
        double before_us = server_cpu_us(server);
        double elapsed_us;

        workload(server->fd, pipelined);
        elapsed_us = (server_cpu_us(server) - before_us) / JOBS;
        if (i == 0 || elapsed_us < best_us)
            best_us = elapsed_us;
    }
    return best_us;
}

static void add_jobs(int fd, int pipelined)
{
    send_pipelined(fd, addjob, pipelined, ADDJOB_LINES);
}

static void push_redis_jobs(int fd, int pipelined)
{
    send_pipelined(fd, lpush, pipelined, 1);
}

static void measure_consumers(const struct server *mockd, const struct server *redis, double scale)
{
    static const struct {
        int pipelined;
        double disque_us;
        const char *label;
    } rows[] = {
        {1, 9.1, "GETJOB and ACKJOB"},
        {16, 5.7, "  16 pipelined"},
        {128, 4.0, "  128 pipelined"},
    };

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        measurements_row(rows[i].label, cpu_us_per_job(mockd, consume_jobs, rows[i].pipelined), "us",
                         rows[i].disque_us * scale);
        if (redis != NULL)
            measurements_row("  redis-server: RPOPLPUSH and LREM",
                             cpu_us_per_job(redis, consume_redis_jobs, rows[i].pipelined), "us", 0);
    }
}

/* Returns the microseconds from starting a process to its first line of output, as the best of STARTS
 * runs. */
static double time_startup(char *const argv[])
{
    double best_us = HUGE_VAL;

    for (int i = 0; i < STARTS; i++) {
        double start_us = wall_us(), elapsed_us;
        struct server server = spawn_server(argv);
        char line[4096];

        require(fgets(line, sizeof(line), server.output) != NULL, "mockd produced no output");
        elapsed_us = wall_us() - start_us;
        best_us = elapsed_us < best_us ? elapsed_us : best_us;
        stop_server(&server);
    }
    return best_us;
}

/* Measures cluster startup time. Process creation is timed separately with --version and subtracted. */
static void measure_startup(const char *path)
{
    char *mockd = (char *)(uintptr_t)path;
    double system_us = time_startup((char *const[]){mockd, "--version", NULL});
    double total_us = time_startup((char *const[]){mockd, "--nodes", "3", "--port", "0", NULL});

    measurements_row("start 3 nodes, excluding process creation", total_us - system_us, "us", 914000);
    measurements_row("  process creation", system_us, "us", 0);
}

/* Tops up the server with the jobs that measure_consumers() needs. The producer benchmark has already added
 * one third of them. */
static void add_remaining_jobs(const struct server *server, void (*workload)(int fd, int pipelined))
{
    for (int i = 0; i < 2 * REPEATS; i++)
        workload(server->fd, PIPELINED_MAX);
}

static void measure_requests(const struct server *mockd, const struct server *redis)
{
    double lpush_us = redis != NULL ? cpu_us_per_job(redis, push_redis_jobs, 16) : REDIS_LPUSH_US;
    double scale = lpush_us / REDIS_LPUSH_US;

    if (redis != NULL) {
        measurements_row("redis-server: LPUSH, 16 pipelined", lpush_us, "us", 0);
        measurements_row("  relative to the Disque reference machine", scale, "times", 0);
        add_remaining_jobs(redis, push_redis_jobs);
    }
    measurements_row("ADDJOB, 16 pipelined", cpu_us_per_job(mockd, add_jobs, 16), "us", 2.2 * scale);
    add_remaining_jobs(mockd, add_jobs);
    measure_consumers(mockd, redis, scale);
}

void measure_tcp(const char *path)
{
    struct server mockd, redis;

    pin_to_one_cpu();
    measurements_group("Daemon over TCP (CPU time, 100-byte bodies)");
    measure_startup(path);
    mockd = start_mockd(path, "1");
    if (is_in_path("redis-server")) {
        redis = start_redis();
        measure_requests(&mockd, &redis);
        stop_server(&redis);
    } else {
        measure_requests(&mockd, NULL);
        puts("redis-server not found, so the Disque timings are not scaled to this machine");
    }
    stop_server(&mockd);
}
