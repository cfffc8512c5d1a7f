/* SPDX-License-Identifier: MIT */
/* Targets for real clusters, either already running (--target) or started for one scenario (--spawn). */
#include "mockd/base/reply.h"
#include "mockd/base/resp.h"
#include "scenarios/scn/runner/conn.h"
#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/target.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROBE_US   150000
#define TIMEOUT_US 15000000
#define QUERY_US   5000000  /* timeout for each reply during setup */
#define START_US   30000000 /* timeout for a spawned cluster to become ready */
#define STOP_US    5000000  /* grace period between SIGTERM and SIGKILL */
#define POLL_US    20000
#define SCAN_US    30000000 /* timeout for listing all jobs on one node */
#define SIGNAL_US  100000   /* interval between checks for pending signals */
#define CLOSE_US   1000000  /* timeout for the replies in flight on a connection that is being closed */
#define CLEANUP_US 30000000 /* timeout for all cleanup requests on one node */

enum {
    SHOWN_MAX = 200, /* maximum bytes shown of an unexpected reply */
    /* Spawned nodes and their bus ports stay below Linux's ephemeral ports, which start at 32768. Otherwise,
     * any outgoing connection on the machine could take a port before the node binds it. */
    PORT_RANGE_START = 12000,
    PORT_RANGE_SIZE = 10000,
    BUS_PORT_OFFSET = 10000,
    PORT_TRIES_MAX = 1000,
};

/* ---- Tracking changes for cleanup ---- */

/* Parser state for both directions of a connection. */
struct traffic {
    struct resp sent;
    struct buffer received; /* incomplete reply received so far */
};

/* State of a real cluster, including the requests that will undo the scenario's changes. */
struct real_cluster {
    pid_t pid;               /* PID of the --spawn command, or 0 if the cluster was already running */
    struct disq_env env;     /* underlying environment, without the wrappers that track changes */
    struct traffic *traffic; /* indexed by connection handle */
    size_t traffic_count;
    struct buffer requests; /* cleanup requests to send to every node */
    size_t request_count;
    sigset_t held_signals; /* termination signals, blocked until cleanup is complete */
};

static void add_cleanup(struct real_cluster *real, const struct bytes *words, size_t count)
{
    reply_bulk_array(&real->requests, words, count);
    real->request_count++;
}

static void add_delete_request(struct real_cluster *real, struct bytes id)
{
    struct bytes words[] = {bytes_of("DELJOB"), id};

    add_cleanup(real, words, ARRAY_LEN(words));
}

static struct traffic *get_traffic(struct real_cluster *real, int handle)
{
    while (real->traffic_count <= (size_t)handle) {
        real->traffic = xrealloc(real->traffic, (real->traffic_count + 1) * sizeof(*real->traffic));
        real->traffic[real->traffic_count++] = (struct traffic){0};
    }
    return &real->traffic[handle];
}

/* Sends data, and queues a cleanup request for each PAUSE command in it, even if inline or fragmented. */
static ssize_t send_and_track_pauses(void *ctx, int handle, const void *bytes, size_t size)
{
    struct real_cluster *real = ctx;
    ssize_t sent = real->env.send(real->env.ctx, handle, bytes, size);
    struct resp *requests = &get_traffic(real, handle)->sent;
    const struct bytes *argv;
    size_t argc;

    if (sent > 0)
        resp_feed(requests, bytes, (size_t)sent);

    while (resp_next_request(requests, &argv, &argc) == RESP_REQUEST) {
        if (argc >= 3 && bytes_equal_text_nocase(argv[0], "pause")) { /* PAUSE QUEUE OPTION ... */
            struct bytes resume[] = {bytes_of("PAUSE"), argv[1], bytes_of("none")};

            add_cleanup(real, resume, ARRAY_LEN(resume));
        }
    }
    return sent;
}

/* Adds a cleanup request for each ADDJOB reply, which is the only status reply that contains a job ID.
 * Returns the number of bytes consumed: all complete replies, or the entire input if it is not valid RESP. */
static size_t track_added_jobs(struct real_cluster *real, struct bytes replies)
{
    struct arena arena = {0};
    size_t consumed = 0;

    for (;;) {
        struct value reply;
        ssize_t size = value_parse(bytes_skip_prefix(replies, consumed), &arena, &reply);

        if (size == 0) /* the next reply is incomplete */
            break;
        if (size < 0) {
            consumed = replies.size;
            break;
        }

        consumed += (size_t)size;
        if (reply.kind == VALUE_STATUS && reply.text.size == DISQ_ID_LEN &&
            bytes_has_prefix(reply.text, "D-"))
            add_delete_request(real, reply.text);
    }

    arena_fini(&arena);
    return consumed;
}

static ssize_t recv_and_track_jobs(void *ctx, int handle, void *bytes, size_t size)
{
    struct real_cluster *real = ctx;
    ssize_t got = real->env.recv(real->env.ctx, handle, bytes, size);
    struct buffer *received = &get_traffic(real, handle)->received;

    if (got > 0) {
        buffer_add_bytes(received, (struct bytes){bytes, (size_t)got});
        buffer_consume(received, track_added_jobs(real, buffer_bytes(received)));
    }
    return got;
}

/* Waits for at most SIGNAL_US, so that the runner can check for pending signals regularly. */
static int wait_with_capped_deadline(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us)
{
    const struct real_cluster *real = ctx;
    const struct disq_env *env = &real->env;
    int64_t check_at_us = env->now_us(env->ctx) + SIGNAL_US;

    return env->wait(env->ctx, ready, count, min_time_us(deadline_us, check_at_us));
}

static void reset_traffic(struct traffic *traffic)
{
    resp_fini(&traffic->sent);
    buffer_fini(&traffic->received);
}

/* Reads until EOF before closing, because an in-flight reply may contain the ID of a job to delete. */
static void close_and_track_jobs(void *ctx, int handle)
{
    struct real_cluster *real = ctx;
    const struct disq_env *env = &real->env;
    struct disq_ready ready = {.handle = handle, .events = DISQ_READABLE};
    int64_t deadline_us = env->now_us(env->ctx) + CLOSE_US;

    shutdown(handle, SHUT_WR); /* the node closes its end once it sees EOF */
    for (;;) {
        char bytes[4096];
        ssize_t got = recv_and_track_jobs(ctx, handle, bytes, sizeof(bytes));

        if (got > 0)
            continue;
        if (got != DISQ_AGAIN) /* EOF or an error */
            break;
        if (env->wait(env->ctx, &ready, 1, deadline_us) <= 0)
            break;
    }

    reset_traffic(get_traffic(real, handle));
    env->close(env->ctx, handle);
}

void signals_block_fatal(sigset_t *held)
{
    static const int fatal_signals[] = {SIGHUP, SIGINT, SIGPIPE, SIGQUIT, SIGTERM};

    sigemptyset(held);
    for (size_t i = 0; i < ARRAY_LEN(fatal_signals); i++) {
        struct sigaction action;

        /* Blocking an ignored signal would let it become pending. */
        if (sigaction(fatal_signals[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(held, fatal_signals[i]);
    }
    sigprocmask(SIG_BLOCK, held, NULL);
}

bool signals_are_pending(const sigset_t *held)
{
    sigset_t pending;

    sigpending(&pending);
    sigandset(&pending, &pending, held);
    return !sigisemptyset(&pending);
}

static bool is_interrupted(const struct target *target)
{
    const struct real_cluster *real = target->impl;

    return signals_are_pending(&real->held_signals);
}

/* Sends the cleanup requests to the node at `address`. Returns false if the node does not reply. */
static bool clean_up_node(const struct real_cluster *real, const char *address)
{
    struct arena arena = {0};
    struct value reply;
    bool has_replied;

    if (real->request_count == 0)
        return true;

    has_replied = conn_query(&real->env, address, buffer_bytes(&real->requests), real->request_count,
                             CLEANUP_US, &arena, &reply);
    arena_fini(&arena);
    return has_replied;
}

/* ---- Address parsing ---- */

/* Returns true if `text` has the form HOST:PORT and fits in DISQ_ADDRESS_SIZE. */
static bool is_host_port(struct bytes text)
{
    const char *colon;
    struct bytes port_text;
    int64_t port;

    if (text.size == 0 || text.size >= DISQ_ADDRESS_SIZE)
        return false;

    colon = memrchr(text.data, ':', text.size); /* the last one, because an IPv6 host contains colons too */
    if (colon == NULL || colon == text.data)
        return false;

    port_text = bytes_skip_prefix(text, (size_t)(colon - text.data) + 1);
    return bytes_to_integer(port_text, &port) && port >= 1 && port <= UINT16_MAX;
}

int target_count_addresses(const char *addresses)
{
    struct bytes rest = bytes_of(addresses);
    bool has_more = true;
    int count = 0;

    while (has_more) {
        struct bytes address;

        has_more = bytes_split(&rest, ',', &address);
        if (!is_host_port(address))
            return 0;
        count++;
    }
    return count;
}

/* ---- Target lifecycle and queries ---- */

/* Returns true if the child has not exited. Does not reap it, so its PID cannot be reused. */
static bool is_running(pid_t pid)
{
    siginfo_t info = {0};

    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == 0;
}

/* Stops and reaps the --spawn command, killing it if it has not exited STOP_US after SIGTERM. */
static void stop_command(const struct disq_env *env, pid_t pid)
{
    int64_t deadline_us = env->now_us(env->ctx) + STOP_US;

    kill(pid, SIGTERM);
    while (is_running(pid) && env->now_us(env->ctx) < deadline_us)
        env->wait(env->ctx, NULL, 0, env->now_us(env->ctx) + POLL_US);
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
}

/* Undoes the scenario's changes, stops the --spawn command if there is one, and frees the target. */
static void free_target(struct target *target)
{
    struct real_cluster *real = target->impl;

    for (int i = 0; i < target->node_count; i++)
        clean_up_node(real, target->nodes[i].address);
    if (real->pid > 0)
        stop_command(&real->env, real->pid);
    sigprocmask(SIG_UNBLOCK, &real->held_signals, NULL); /* a pending signal terminates scn here */

    for (size_t i = 0; i < real->traffic_count; i++)
        reset_traffic(&real->traffic[i]);
    free(real->traffic);
    buffer_fini(&real->requests);
    free(real);
    free(target->nodes);
    free(target);
}

/* Creates a target for the given addresses. The node IDs are filled in later by fetch_node_ids. */
static struct target *new_target(const char *addresses)
{
    struct target *target = xcalloc(1, sizeof(*target));
    struct real_cluster *real = xcalloc(1, sizeof(*real));
    struct bytes rest = bytes_of(addresses);

    disq_env_default(&real->env);
    sigemptyset(&real->held_signals);

    target->impl = real;
    target->env = real->env;
    target->free = free_target;
    target->probe_us = PROBE_US;
    target->reply_timeout_us = TIMEOUT_US;
    target->conflates_reset_and_close = true; /* TCP sends a reset when a socket is closed with unread data */

    target->node_count = target_count_addresses(addresses);
    target->nodes = xcalloc((size_t)target->node_count, sizeof(*target->nodes));
    for (int i = 0; i < target->node_count; i++) {
        struct bytes address = bytes_next_token(&rest, ',');

        snprintf(target->nodes[i].address, sizeof(target->nodes[i].address), "%.*s", BYTES_ARG(address));
    }
    return target;
}

/* Sets `error` to a message containing the node's address, `what` and the start of the reply. */
static void reject_reply(const char *address, const char *what, const struct value *reply,
                         struct buffer *error)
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

/* Returns true for a well-formed JSCAN or QSCAN reply: a cursor and an array of job IDs or queue names. */
static bool is_scan_reply(const struct value *reply)
{
    const struct value *cursor;
    const struct value *results;
    int64_t number;

    if (reply->count != 2)
        return false;
    cursor = &reply->items[0];
    results = &reply->items[1];

    if (cursor->kind != VALUE_BULK || !bytes_to_integer(cursor->text, &number))
        return false;
    if (results->kind != VALUE_ARRAY)
        return false;
    for (size_t i = 0; i < results->count; i++) {
        if (results->items[i].kind != VALUE_BULK && results->items[i].kind != VALUE_STATUS)
            return false;
    }
    return true;
}

/* Sends a command and checks that the reply has the given kind. An array must be a JSCAN or QSCAN reply. On
 * failure, returns false and sets `error` unless it is NULL. */
static bool query_node(const struct disq_env *env, const char *address, const char *command,
                       enum value_kind kind, struct arena *arena, struct value *reply, struct buffer *error)
{
    bool has_replied = conn_query(env, address, bytes_of(command), 1, QUERY_US, arena, reply);

    if (has_replied && reply->kind == kind) {
        if (kind != VALUE_ARRAY || is_scan_reply(reply))
            return true;
    }

    if (error != NULL)
        reject_reply(address, "did not reply like a Disque node", reply, error);
    return false;
}

/* Returns a numeric field of CLUSTER INFO, or -1. `field` includes the trailing colon. If the query fails,
 * sets `error` unless it is NULL. */
static int query_info(const struct disq_env *env, const char *address, const char *field,
                      struct buffer *error)
{
    struct arena arena = {0};
    struct value reply;
    int number = -1;

    if (query_node(env, address, "CLUSTER INFO\r\n", VALUE_BULK, &arena, &reply, error)) {
        const char *line = strstr(reply.text.data, field);

        if (line != NULL)
            number = atoi(line + strlen(field));
    }

    arena_fini(&arena);
    return number;
}

/* ---- Preexisting jobs and paused queues ---- */

/* Appends the job IDs in an array to `ids`, without separators. Returns false if one has the wrong length. */
static bool add_job_ids(struct buffer *ids, const struct value *array)
{
    for (size_t i = 0; i < array->count; i++) {
        if (array->items[i].text.size != DISQ_ID_LEN)
            return false;
        buffer_add_bytes(ids, array->items[i].text);
    }
    return true;
}

/* Appends the IDs of the node's unacknowledged jobs to `ids`. Sets `error` on failure. */
static void scan_jobs(const struct disq_env *env, const char *address, struct buffer *ids,
                      struct buffer *error)
{
    int64_t deadline_us = env->now_us(env->ctx) + SCAN_US;
    int64_t cursor = 0;
    struct arena arena = {0};

    for (;;) {
        char request[100];
        struct value reply; /* [cursor, [ID, ...]] */
        int64_t next_cursor = 0;

        snprintf(request, sizeof(request),
                 "JSCAN %" PRId64 " COUNT 1000 STATE wait-repl STATE active STATE queued\r\n", cursor);
        if (!query_node(env, address, request, VALUE_ARRAY, &arena, &reply, error))
            break;
        if (!add_job_ids(ids, &reply.items[1])) {
            reject_reply(address, "sent an invalid job ID in JSCAN", &reply, error);
            break;
        }

        bytes_to_integer(reply.items[0].text, &next_cursor); /* validated by query_node */
        if (next_cursor == 0)                                /* the iteration is complete */
            break;
        if (next_cursor == cursor || env->now_us(env->ctx) >= deadline_us) {
            reject_reply(address, "did not finish the JSCAN iteration", &reply, error);
            break;
        }
        cursor = next_cursor;
        arena_fini(&arena); /* hold only one reply at a time */
    }

    arena_fini(&arena);
}

/* Sets `error` if the queue is paused, because a scenario that uses it would block. */
static void check_queue_not_paused(const struct disq_env *env, const char *address, struct bytes queue,
                                   struct arena *arena, struct buffer *error)
{
    struct bytes words[] = {bytes_of("QSTAT"), queue};
    struct buffer request = {0};
    struct value reply;
    struct bytes pause;

    reply_bulk_array(&request, words, ARRAY_LEN(words));
    conn_query(env, address, arena_move_buffer(arena, &request), 1, QUERY_US, arena, &reply);
    if (reply.kind == VALUE_NIL_ARRAY) /* the queue was deleted after QSCAN */
        return;
    if (reply.kind != VALUE_ARRAY) { /* this includes a failed query */
        reject_reply(address, "sent an invalid reply to QSTAT", &reply, error);
        return;
    }

    pause = value_get_field(&reply, "pause")->text;
    if (pause.size > 0 && !bytes_equal_text(pause, "none")) {
        buffer_printf(error, "queue %.*s is paused on %s; resume it with PAUSE %.*s none", BYTES_ARG(queue),
                      address, BYTES_ARG(queue));
    }
}

/* Sets `error` if the node has a paused queue, or if its queues cannot be listed. */
static void check_paused_queues(const struct disq_env *env, const char *address, struct buffer *error)
{
    struct arena arena = {0};
    struct value reply; /* [cursor, [QUEUE, ...]] */

    if (query_node(env, address, "QSCAN BUSYLOOP\r\n", VALUE_ARRAY, &arena, &reply, error)) {
        const struct value *queues = &reply.items[1];

        for (size_t i = 0; i < queues->count && error->size == 0; i++)
            check_queue_not_paused(env, address, queues->items[i].text, &arena, error);
    }
    arena_fini(&arena);
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, DISQ_ID_LEN);
}

/* Adds one DELJOB request per distinct ID in `ids`, which lists a replicated job once for each replica. */
static void add_delete_requests(struct real_cluster *real, struct buffer *ids)
{
    size_t count = ids->size / DISQ_ID_LEN;
    const char *previous = NULL;

    if (count == 0)
        return;

    qsort(ids->data, count, DISQ_ID_LEN, compare_ids); /* makes the duplicates adjacent */
    for (size_t i = 0; i < count; i++) {
        const char *id = ids->data + i * DISQ_ID_LEN;

        if (previous == NULL || compare_ids(id, previous) != 0)
            add_delete_request(real, (struct bytes){id, DISQ_ID_LEN});
        previous = id;
    }
}

/* Checks that the node knows no more nodes than --target lists and has no paused queues, then appends the IDs
 * of its jobs to `ids`. Sets `error` on failure. */
static void inspect_node(const struct target *target, const char *address, struct buffer *ids,
                         struct buffer *error)
{
    int known = query_info(&target->env, address, "cluster_known_nodes:", error);

    if (error->size > 0)
        return;
    if (known > target->node_count) {
        buffer_printf(error, "the cluster has %d nodes, but --target names %d", known, target->node_count);
        return;
    }

    check_paused_queues(&target->env, address, error);
    if (error->size > 0)
        return;
    scan_jobs(&target->env, address, ids, error);
}

int64_t target_prepare_real_cluster(const char *addresses, bool delete_jobs, struct buffer *error)
{
    struct target *target = new_target(addresses);
    struct real_cluster *real = target->impl;
    struct buffer ids = {0};
    size_t job_count;

    for (int i = 0; i < target->node_count && error->size == 0; i++)
        inspect_node(target, target->nodes[i].address, &ids, error);
    add_delete_requests(real, &ids);
    job_count = real->request_count;
    buffer_fini(&ids);

    if (error->size == 0 && job_count > 0 && !delete_jobs) {
        buffer_printf(error, "the cluster already has %zu job%s; use --delete-jobs to delete %s", job_count,
                      job_count == 1 ? "" : "s", job_count == 1 ? "it" : "them");
    }

    for (int i = 0; i < target->node_count && error->size == 0; i++) {
        if (!clean_up_node(real, target->nodes[i].address))
            buffer_printf(error, "cannot delete the jobs on %s", target->nodes[i].address);
    }

    real->request_count = 0; /* otherwise, target_free would delete the jobs even without permission */
    target_free(target);
    return error->size == 0 ? (int64_t)job_count : -1;
}

/* ---- Existing cluster (--target) ---- */

/* Asks each node for its ID and stores it in the target. Sets `error` on failure. */
static void fetch_node_ids(struct target *target, struct buffer *error)
{
    struct arena arena = {0};

    for (int i = 0; i < target->node_count; i++) {
        struct target_node *node = &target->nodes[i];
        struct value reply;

        if (!query_node(&target->env, node->address, "CLUSTER MYID\r\n", VALUE_BULK, &arena, &reply, error))
            break;
        if (reply.text.size != sizeof(node->id) - 1) {
            reject_reply(node->address, "sent an invalid reply to CLUSTER MYID", &reply, error);
            break;
        }
        snprintf(node->id, sizeof(node->id), "%.*s", BYTES_ARG(reply.text));
    }
    arena_fini(&arena);
}

struct target *target_real_new(const char *addresses, struct buffer *error)
{
    struct target *target = new_target(addresses);
    struct real_cluster *real = target->impl;

    fetch_node_ids(target, error);
    if (error->size > 0) {
        target_free(target);
        return NULL;
    }

    /* The cluster outlives the scenario, so watch the traffic for changes that must be undone. */
    target->env.ctx = real;
    target->env.send = send_and_track_pauses;
    target->env.recv = recv_and_track_jobs;
    target->env.close = close_and_track_jobs;

    /* Defer termination signals until the cleanup is complete. */
    target->env.wait = wait_with_capped_deadline;
    target->is_interrupted = is_interrupted;
    signals_block_fatal(&real->held_signals);
    return target;
}

/* ---- Spawned cluster (--spawn) ---- */

static bool is_port_free(int port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is_free;

    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    is_free = bind(fd, (struct sockaddr *)&address, sizeof(address)) == 0;
    close(fd);
    return is_free;
}

/* Returns true if `count` ports starting at `first` are free, along with their cluster bus ports. */
static bool are_ports_free(int first, int count)
{
    for (int port = first; port < first + count; port++) {
        if (!is_port_free(port) || !is_port_free(port + BUS_PORT_OFFSET))
            return false;
    }
    return true;
}

/* Finds consecutive free ports for `count` nodes. Returns the first, or -1. */
static int find_ports(int count)
{
    /* The clock spreads concurrent scn processes over the range. */
    int64_t offset = real_now_us();

    for (int i = 0; i < PORT_TRIES_MAX; i++) {
        int first = PORT_RANGE_START + (int)((offset + i) % PORT_RANGE_SIZE);

        if (are_ports_free(first, count))
            return first;
    }
    return -1;
}

/* Appends the --spawn command to `line`, replacing {n} with `nodes` and {port} with `port`. */
static void expand_command(struct buffer *line, const char *command, int nodes, int port)
{
    struct bytes rest = bytes_of(command);

    while (rest.size > 0) {
        if (bytes_has_prefix(rest, "{n}")) {
            buffer_printf(line, "%d", nodes);
            rest = bytes_skip_prefix(rest, strlen("{n}"));
        } else if (bytes_has_prefix(rest, "{port}")) {
            buffer_printf(line, "%d", port);
            rest = bytes_skip_prefix(rest, strlen("{port}"));
        } else {
            buffer_add_char(line, rest.data[0]);
            rest = bytes_skip_prefix(rest, 1);
        }
    }
}

/* Starts the --spawn command and returns its PID, or -1. Its stdin and stdout are /dev/null, and it receives
 * SIGTERM when scn exits. */
static pid_t start_command(const char *command, int nodes, int port)
{
    struct buffer line = {0};
    pid_t pid;

    buffer_add_text(&line, "exec "); /* replace the shell, so that signals reach the program */
    expand_command(&line, command, nodes, port);

    pid = fork();
    if (pid == 0) {
        int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);

        prctl(PR_SET_PDEATHSIG, SIGTERM);
        dup2(null_fd, STDIN_FILENO);
        dup2(null_fd, STDOUT_FILENO);
        execl("/bin/sh", "sh", "-c", line.data, (char *)NULL);
        _exit(127); /* the shell's status for a command that was not found */
    }

    buffer_fini(&line);
    return pid;
}

/* Returns true if the node is up, knows all the other nodes and can reach them. */
static bool has_joined(const struct target *target, int node)
{
    const char *address = target->nodes[node].address;
    int peer_count = target->node_count - 1;

    return query_info(&target->env, address, "cluster_known_nodes:", NULL) == target->node_count &&
           query_info(&target->env, address, "cluster_reachable_nodes:", NULL) == peer_count;
}

/* Waits until the nodes have formed a cluster. Sets `error` on timeout or if the command exits. */
static void wait_until_joined(const struct target *target, struct buffer *error)
{
    const struct real_cluster *real = target->impl;
    const struct disq_env *env = &target->env;
    int64_t deadline_us = env->now_us(env->ctx) + START_US;

    for (int node = 0; node < target->node_count; node++) {
        while (!has_joined(target, node)) {
            if (!is_running(real->pid)) {
                buffer_add_text(error, "the --spawn command exited unexpectedly");
                return;
            }
            if (env->now_us(env->ctx) >= deadline_us) {
                const char *first_port = strrchr(target->nodes[0].address, ':') + 1;

                buffer_printf(error, "timed out waiting for the --spawn command to start %d nodes at port %s",
                              target->node_count, first_port);
                return;
            }
            env->wait(env->ctx, NULL, 0, env->now_us(env->ctx) + POLL_US);
        }
    }
}

struct target *target_spawn_cluster(const char *command, int nodes, struct buffer *error)
{
    int port = find_ports(nodes);
    pid_t pid = port > 0 ? start_command(command, nodes, port) : -1;
    struct buffer addresses = {0};
    struct target *target;
    struct real_cluster *real;

    if (pid < 0) {
        buffer_add_text(error, "cannot start the --spawn command: no free ports, or fork failed");
        return NULL;
    }

    for (int i = 0; i < nodes; i++)
        buffer_printf(&addresses, "%s127.0.0.1:%d", i > 0 ? "," : "", port + i);
    target = new_target(addresses.data);
    buffer_fini(&addresses);
    real = target->impl;
    real->pid = pid; /* from now on, freeing the target stops the command */

    wait_until_joined(target, error);
    if (error->size == 0)
        fetch_node_ids(target, error);
    if (error->size > 0) {
        target_free(target);
        return NULL;
    }
    return target;
}
