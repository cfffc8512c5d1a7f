/* SPDX-License-Identifier: MIT */
/* Real clusters: one that is running already, or one that a command starts for a single scenario. */
#include "mockd/base/reply.h"
#include "mockd/base/resp.h"
#include "scenarios/scn/runner/conn.h"
#include "scenarios/scn/runner/target.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROBE_US   150000
#define TIMEOUT_US 15000000
#define ASK_US     5000000  /* how long one reply may take while the cluster is prepared */
#define START_US   30000000 /* how long a new cluster may take to be ready */
#define STOP_US    5000000  /* how long it may take to end after SIGTERM, before SIGKILL */
#define POLL_US    20000
#define SCAN_US    30000000 /* how long it may take to list all jobs of a node */
#define SIGNAL_US  100000   /* how often a run that waits looks for a signal */

enum {
    SHOWN_MAX = 200, /* bytes of a wrong reply */
    PORT_MAX = 55535,
    BUS_PORT_OFFSET = 10000,
    PORT_TRIES_MAX = 1000,
};

/* ---- What is to be undone ---- */

/* What was sent and received on a connection. */
struct traffic {
    struct resp sent;
    struct buffer received; /* the beginning of a reply */
};

/* A real cluster: which jobs were added to it, and which queues are paused. */
struct real {
    pid_t pid;               /* the process of the command that has started it; 0: it was running already */
    struct disq_env env;     /* without the functions watched_... */
    struct traffic *traffic; /* the traffic of each handle of env */
    size_t traffic_count;
    struct buffer requests; /* the requests that undo everything, on each node */
    size_t request_count;
    sigset_t held_signals; /* they would end scn, and wait until everything is undone */
};

#define CLOSE_US 1000000
#define UNDO_US  30000000 /* how long all requests on one node may take */

static void add_request(struct real *real, const struct bytes *words, size_t count)
{
    reply_bulks(&real->requests, words, count);
    real->request_count++;
}

static struct traffic *traffic_of(struct real *real, int handle)
{
    while (real->traffic_count <= (size_t)handle) {
        real->traffic = xrealloc(real->traffic, (real->traffic_count + 1) * sizeof(*real->traffic));
        real->traffic[real->traffic_count++] = (struct traffic){0};
    }
    return &real->traffic[handle];
}

/* Notes which queues are paused. A request may come in several parts, or as a line. */
static ssize_t watched_send(void *ctx, int handle, const void *bytes, size_t size)
{
    struct real *real = ctx;
    ssize_t sent = real->env.send(real->env.ctx, handle, bytes, size);
    struct resp *requests = &traffic_of(real, handle)->sent;
    const struct bytes *argv;
    size_t argc;

    if (sent > 0)
        resp_feed(requests, bytes, (size_t)sent);
    while (resp_next(requests, &argv, &argc) == RESP_REQUEST)
        if (argc >= 3 && bytes_is_word(argv[0], "pause"))
            add_request(real, (struct bytes[]){bytes_of("PAUSE"), argv[1], bytes_of("none")}, 3);
    return sent;
}

/* Notes which jobs were added: only ADDJOB replies with a job ID as a status. Returns the size of the whole
 * replies; or of all bytes, if they are not in the Redis protocol. */
static size_t note_jobs(struct real *real, struct bytes replies)
{
    struct arena arena = {0};
    struct value value;
    size_t done = 0;
    ssize_t size;

    while ((size = value_parse((struct bytes){replies.data + done, replies.size - done}, &arena, &value)) >
           0) {
        done += (size_t)size;
        if (value.kind == VALUE_STATUS && value.text.size == DISQ_ID_SIZE &&
            bytes_has_prefix(value.text, "D-"))
            add_request(real, (struct bytes[]){bytes_of("DELJOB"), value.text}, 2);
    }
    arena_fini(&arena);
    return size < 0 ? replies.size : done;
}

static ssize_t watched_recv(void *ctx, int handle, void *bytes, size_t size)
{
    struct real *real = ctx;
    ssize_t got = real->env.recv(real->env.ctx, handle, bytes, size);
    struct buffer *received = &traffic_of(real, handle)->received;

    if (got > 0) {
        buffer_add_bytes(received, (struct bytes){bytes, (size_t)got});
        buffer_consume(received, note_jobs(real, buffer_bytes(received)));
    }
    return got;
}

/* Returns early, as if a signal had interrupted it: the run then asks is_interrupted. */
static int watched_wait(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us)
{
    const struct disq_env *env = &((const struct real *)ctx)->env;
    int64_t look_at_us = env->now_us(env->ctx) + SIGNAL_US;

    return env->wait(env->ctx, ready, count, deadline_us < look_at_us ? deadline_us : look_at_us);
}

static void forget_traffic(struct traffic *traffic)
{
    resp_fini(&traffic->sent);
    buffer_fini(&traffic->received);
    *traffic = (struct traffic){0};
}

/* Reads until the node has closed its end: a reply that is on its way may say that a job was added. */
static void watched_close(void *ctx, int handle)
{
    struct real *real = ctx;
    const struct disq_env *env = &real->env;
    struct disq_ready ready = {.handle = handle, .events = DISQ_READABLE};
    int64_t deadline_us = env->now_us(env->ctx) + CLOSE_US;
    char bytes[4096];
    ssize_t got;

    shutdown(handle, SHUT_WR);
    do {
        got = watched_recv(ctx, handle, bytes, sizeof(bytes));
    } while (got > 0 || (got == DISQ_AGAIN && env->wait(env->ctx, &ready, 1, deadline_us) > 0));
    forget_traffic(traffic_of(real, handle));
    env->close(env->ctx, handle);
}

void signals_hold(sigset_t *held)
{
    static const int ending[] = {SIGHUP, SIGINT, SIGPIPE, SIGQUIT, SIGTERM};
    struct sigaction action;

    sigemptyset(held);
    for (size_t i = 0; i < ARRAY_LEN(ending); i++)
        if (sigaction(ending[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(held, ending[i]);
    sigprocmask(SIG_BLOCK, held, NULL);
}

bool signals_have_come(const sigset_t *held)
{
    sigset_t pending;

    sigpending(&pending);
    sigandset(&pending, &pending, held);
    return !sigisemptyset(&pending);
}

static bool is_interrupted(const struct target *target)
{
    return signals_have_come(&((const struct real *)target->impl)->held_signals);
}

/* Deletes the jobs on the node at this address, and ends the pauses. False if the node does not reply. */
static bool undo_all(const struct real *real, const char *address)
{
    struct arena arena = {0};
    struct value reply;
    bool ok = real->request_count == 0 || conn_ask(&real->env, address, buffer_bytes(&real->requests),
                                                   real->request_count, UNDO_US, &arena, &reply);

    arena_fini(&arena);
    return ok;
}

/* ---- Addresses ---- */

/* True for "host:port". */
static bool is_address(struct bytes text)
{
    const char *colon = text.size > 0 ? memrchr(text.data, ':', text.size) : NULL;
    int64_t port;

    return colon != NULL && colon > text.data && text.size < DISQ_ADDRESS_SIZE &&
           bytes_to_integer((struct bytes){colon + 1, (size_t)(text.data + text.size - colon - 1)}, &port) &&
           port >= 1 && port <= UINT16_MAX;
}

int target_count_addresses(const char *addresses)
{
    struct bytes rest = bytes_of(addresses), address;
    bool has_more, is_valid;
    int count = 0;

    do {
        has_more = bytes_split(&rest, ',', &address);
        is_valid = is_address(address);
        count++;
    } while (has_more && is_valid);
    return is_valid ? count : 0;
}

/* ---- The target ---- */

static bool is_running(pid_t pid)
{
    siginfo_t info = {0};

    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == 0;
}

static void end_command(const struct disq_env *env, pid_t pid)
{
    int64_t deadline_us = env->now_us(env->ctx) + STOP_US;

    kill(pid, SIGTERM);
    while (is_running(pid) && env->now_us(env->ctx) < deadline_us)
        env->wait(env->ctx, NULL, 0, env->now_us(env->ctx) + POLL_US);
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
}

static void free_target(struct target *target)
{
    struct real *real = target->impl;

    for (int i = 0; i < target->node_count; i++)
        undo_all(real, target->nodes[i].address);
    if (real->pid > 0)
        end_command(&real->env, real->pid);
    sigprocmask(SIG_UNBLOCK, &real->held_signals, NULL); /* may end scn */
    for (size_t i = 0; i < real->traffic_count; i++)
        forget_traffic(&real->traffic[i]);
    free(real->traffic);
    buffer_fini(&real->requests);
    free(real);
    free(target->nodes);
    free(target);
}

/* A target whose nodes have no ID yet. */
static struct target *new_target(const char *addresses)
{
    struct target *target = xcalloc(1, sizeof(*target));
    struct real *real = xcalloc(1, sizeof(*real));
    struct bytes rest = bytes_of(addresses);

    disq_env_default(&target->env);
    sigemptyset(&real->held_signals);
    target->impl = real;
    real->env = target->env;
    target->free = free_target;
    target->probe_us = PROBE_US;
    target->reply_timeout_us = TIMEOUT_US;
    target->confuses_resets = true; /* TCP sends a reset if a socket is closed before everything was read */
    target->node_count = target_count_addresses(addresses);
    target->nodes = xcalloc((size_t)target->node_count, sizeof(*target->nodes));
    for (int i = 0; i < target->node_count; i++) {
        struct bytes address = bytes_cut(&rest, ',');

        snprintf(target->nodes[i].address, sizeof(target->nodes[i].address), "%.*s", BYTES_ARG(address));
    }
    return target;
}

/* Writes what is wrong with a reply: "does not reply as a Disque node", for instance. */
static void blame(const char *address, const char *what, const struct value *reply, struct buffer *error)
{
    struct buffer shown = {0};

    if (reply->kind == VALUE_FAILURE)
        buffer_add_bytes(&shown, reply->text);
    else
        value_print(reply, &shown);
    buffer_printf(error, "%s %s: %.*s%s", address, what, SHOWN_MAX, shown.data,
                  shown.size > SHOWN_MAX ? "..." : "");
    buffer_fini(&shown);
}

/* True for the reply of JSCAN and QSCAN: a cursor, and an array of job IDs or queues. */
static bool is_page(const struct value *reply)
{
    int64_t cursor;

    if (reply->count != 2 || reply->items[0].kind != VALUE_BULK || reply->items[1].kind != VALUE_ARRAY ||
        !bytes_to_integer(reply->items[0].text, &cursor))
        return false;
    for (size_t i = 0; i < reply->items[1].count; i++)
        if (reply->items[1].items[i].kind != VALUE_BULK && reply->items[1].items[i].kind != VALUE_STATUS)
            return false;
    return true;
}

/* Sends a command. Returns false, and an error unless that is NULL, if the reply is of another kind. An array
 * must be a page. */
static bool ask(const struct disq_env *env, const char *address, const char *command, enum value_kind kind,
                struct arena *arena, struct value *reply, struct buffer *error)
{
    bool ok = conn_ask(env, address, bytes_of(command), 1, ASK_US, arena, reply) && reply->kind == kind &&
              (kind != VALUE_ARRAY || is_page(reply));

    if (!ok && error != NULL)
        blame(address, "does not reply as a Disque node", reply, error);
    return ok;
}

/* Returns a number of CLUSTER INFO; or -1, and an error unless that is NULL. */
static int ask_info(const struct disq_env *env, const char *address, const char *field, struct buffer *error)
{
    struct arena arena = {0};
    struct value reply;
    const char *at = NULL;
    int number;

    if (ask(env, address, "CLUSTER INFO\r\n", VALUE_BULK, &arena, &reply, error))
        at = strstr(reply.text.data, field);
    number = at != NULL ? atoi(at + strlen(field)) : -1;
    arena_fini(&arena);
    return number;
}

/* ---- Jobs and pauses that were there before ---- */

/* Adds the IDs of all jobs of a node that are not acknowledged. */
static void find_jobs(const struct disq_env *env, const char *address, struct buffer *ids,
                      struct buffer *error)
{
    int64_t deadline_us = env->now_us(env->ctx) + SCAN_US, cursor = 0, last_cursor;
    struct arena arena = {0};
    struct value reply;
    char request[100];

    do {
        last_cursor = cursor;
        snprintf(request, sizeof(request),
                 "JSCAN %" PRId64 " COUNT 1000 STATE wait-repl STATE active STATE queued\r\n", cursor);
        if (!ask(env, address, request, VALUE_ARRAY, &arena, &reply, error))
            break;
        for (size_t i = 0; i < reply.items[1].count && error->size == 0; i++)
            if (reply.items[1].items[i].text.size == DISQ_ID_SIZE)
                buffer_add_bytes(ids, reply.items[1].items[i].text);
            else
                blame(address, "replies to JSCAN with a job ID that is none", &reply, error);
        bytes_to_integer(reply.items[0].text, &cursor);
        if (error->size == 0 && cursor != 0 &&
            (cursor == last_cursor || env->now_us(env->ctx) >= deadline_us))
            blame(address, "does not end JSCAN", &reply, error);
        arena_fini(&arena);
    } while (error->size == 0 && cursor != 0);
    arena_fini(&arena);
}

/* Writes an error if the node has a paused queue: scenarios would wait for its jobs in vain. */
static void find_pause(const struct disq_env *env, const char *address, struct buffer *error)
{
    struct arena arena = {0};
    struct value queues, stat;

    ask(env, address, "QSCAN BUSYLOOP\r\n", VALUE_ARRAY, &arena, &queues, error);
    for (size_t i = 0; error->size == 0 && i < queues.items[1].count; i++) {
        struct bytes queue = queues.items[1].items[i].text, pause;
        struct buffer request = {0};

        reply_bulks(&request, (struct bytes[]){bytes_of("QSTAT"), queue}, 2);
        conn_ask(env, address, arena_take(&arena, &request), 1, ASK_US, &arena, &stat);
        if (stat.kind == VALUE_NIL_ARRAY) /* the queue is gone */
            continue;
        if (stat.kind != VALUE_ARRAY) {
            blame(address, "does not reply to QSTAT as a Disque node", &stat, error);
            break;
        }
        pause = value_field(&stat, "pause")->text;
        if (pause.size > 0 && !bytes_is(pause, "none"))
            buffer_printf(error, "queue %.*s is paused on %s; PAUSE %.*s none ends that", BYTES_ARG(queue),
                          address, BYTES_ARG(queue));
    }
    arena_fini(&arena);
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, DISQ_ID_SIZE);
}

/* Adds each ID once: several nodes have copies of a job. */
static void add_unique(struct real *real, struct buffer *ids)
{
    if (ids->size > 0)
        qsort(ids->data, ids->size / DISQ_ID_SIZE, DISQ_ID_SIZE, compare_ids);
    for (size_t at = 0; at < ids->size; at += DISQ_ID_SIZE)
        if (at == 0 || compare_ids(ids->data + at, ids->data + at - DISQ_ID_SIZE) != 0)
            add_request(real, (struct bytes[]){bytes_of("DELJOB"), {ids->data + at, DISQ_ID_SIZE}}, 2);
}

int64_t target_real_prepare(const char *addresses, bool deletes_jobs, struct buffer *error)
{
    struct target *target = new_target(addresses);
    struct real *real = target->impl;
    struct buffer ids = {0};
    size_t found;

    for (int i = 0; i < target->node_count && error->size == 0; i++) {
        const char *address = target->nodes[i].address;
        int known = ask_info(&target->env, address, "cluster_known_nodes:", error);

        if (known > target->node_count)
            buffer_printf(error, "the cluster has %d nodes, but --target names %d", known,
                          target->node_count);
        if (error->size == 0)
            find_pause(&target->env, address, error);
        if (error->size == 0)
            find_jobs(&target->env, address, &ids, error);
    }
    add_unique(real, &ids);
    found = real->request_count;
    if (error->size == 0 && found > 0 && !deletes_jobs)
        buffer_printf(error, "the cluster holds %zu job%s; --delete-jobs deletes %s first", found,
                      found == 1 ? "" : "s", found == 1 ? "it" : "them");
    for (int i = 0; i < target->node_count && error->size == 0; i++)
        if (!undo_all(real, target->nodes[i].address))
            buffer_printf(error, "%s does not delete its jobs", target->nodes[i].address);
    buffer_fini(&ids);
    real->request_count = 0;
    target_free(target);
    return error->size == 0 ? (int64_t)found : -1;
}

/* ---- A cluster that runs already ---- */

/* Returns the target, or frees it and returns NULL if there is an error. */
static struct target *learn_ids(struct target *target, struct buffer *error)
{
    struct arena arena = {0};
    struct value reply;

    for (int i = 0; i < target->node_count && error->size == 0; i++) {
        struct target_node *node = &target->nodes[i];

        if (!ask(&target->env, node->address, "CLUSTER MYID\r\n", VALUE_BULK, &arena, &reply, error))
            break;
        if (reply.text.size != DISQ_ID_SIZE)
            blame(node->address, "does not reply to CLUSTER MYID as a Disque node", &reply, error);
        snprintf(node->id, sizeof(node->id), "%.*s", BYTES_ARG(reply.text));
    }
    arena_fini(&arena);
    if (error->size == 0)
        return target;
    target_free(target);
    return NULL;
}

struct target *target_real_new(const char *addresses, struct buffer *error)
{
    struct target *target = learn_ids(new_target(addresses), error);

    if (target == NULL)
        return NULL;
    target->env.ctx = target->impl;
    target->env.send = watched_send;
    target->env.recv = watched_recv;
    target->env.close = watched_close;
    target->env.wait = watched_wait;
    target->is_interrupted = is_interrupted;
    signals_hold(&((struct real *)target->impl)->held_signals);
    return target;
}

/* ---- A cluster that a command starts ---- */

/* Binds the port, or any free port if it is 0, and releases it again. Returns its number, or -1. */
static int try_port(int port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    socklen_t size = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int got = -1;

    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(fd, (struct sockaddr *)&address, size) == 0 &&
        getsockname(fd, (struct sockaddr *)&address, &size) == 0)
        got = ntohs(address.sin_port);
    close(fd);
    return got;
}

/* Returns the first of `count` free ports in a row, whose bus ports are free too; or -1. */
static int find_ports(int count)
{
    for (int i = 0; i < PORT_TRIES_MAX; i++) {
        int port = try_port(0), end = port;

        while (port > 0 && end < port + count && end <= PORT_MAX && try_port(end) > 0 &&
               try_port(end + BUS_PORT_OFFSET) > 0)
            end++;
        if (end == port + count)
            return port;
    }
    return -1;
}

/* Returns the process, or -1. It has no input, no output except for errors, and ends with scn. "exec"
 * replaces the shell by the program, so that signals reach it. */
static pid_t start_command(const char *command, int nodes, int port)
{
    struct buffer line = {0};
    pid_t pid;
    int null;

    buffer_add_text(&line, "exec ");
    while (*command != '\0') {
        bool is_n = strncmp(command, "{n}", 3) == 0, is_port = strncmp(command, "{port}", 6) == 0;

        if (is_n || is_port)
            buffer_printf(&line, "%d", is_n ? nodes : port);
        else
            buffer_add_char(&line, *command);
        command += is_n ? 3 : is_port ? 6 : 1;
    }
    pid = fork();
    if (pid == 0) {
        null = open("/dev/null", O_RDWR | O_CLOEXEC);
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        dup2(null, STDIN_FILENO);
        dup2(null, STDOUT_FILENO);
        execl("/bin/sh", "sh", "-c", line.data, (char *)NULL);
        _exit(127);
    }
    buffer_fini(&line);
    return pid;
}

/* Writes an error if the nodes do not form a cluster in time. */
static void wait_until_joined(const struct target *target, struct buffer *error)
{
    const struct real *real = target->impl;
    const struct disq_env *env = &target->env;
    int64_t deadline_us = env->now_us(env->ctx) + START_US;
    int joined = 0, count = target->node_count;

    while (joined < count && error->size == 0) {
        const char *address = target->nodes[joined].address;

        if (ask_info(env, address, "cluster_known_nodes:", NULL) == count &&
            ask_info(env, address, "cluster_reachable_nodes:", NULL) == count - 1)
            joined++;
        else if (!is_running(real->pid))
            buffer_add_text(error, "the command of --spawn has ended");
        else if (env->now_us(env->ctx) >= deadline_us)
            buffer_printf(error, "the command of --spawn has not started a cluster of %d nodes at port %s",
                          count, strrchr(target->nodes[0].address, ':') + 1);
        else
            env->wait(env->ctx, NULL, 0, env->now_us(env->ctx) + POLL_US);
    }
}

struct target *target_spawn_new(const char *command, int nodes, struct buffer *error)
{
    int port = find_ports(nodes);
    pid_t pid = port > 0 ? start_command(command, nodes, port) : -1;
    struct buffer addresses = {0};
    struct target *target;

    if (pid < 0) {
        buffer_add_text(error, "cannot start the command of --spawn: no free ports, or no new process");
        return NULL;
    }
    for (int i = 0; i < nodes; i++)
        buffer_printf(&addresses, "%s127.0.0.1:%d", i > 0 ? "," : "", port + i);
    target = new_target(addresses.data);
    buffer_fini(&addresses);
    ((struct real *)target->impl)->pid = pid;
    wait_until_joined(target, error);
    return learn_ids(target, error);
}
