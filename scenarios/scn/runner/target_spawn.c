/* SPDX-License-Identifier: MIT */
/* The target for a real cluster that is started for one scenario (--spawn). */
#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/target_tcp.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define START_US 30000000 /* timeout for a spawned cluster to become ready */
#define STOP_US  5000000  /* grace period between SIGTERM and SIGKILL */
#define POLL_US  20000

enum {
    /* Spawned nodes and their bus ports stay below Linux's ephemeral ports, which start at 32768. Otherwise,
     * any outgoing connection on the machine could take a port before the node binds it. */
    PORT_RANGE_START = 12000,
    PORT_RANGE_SIZE = 10000,
    BUS_PORT_OFFSET = 10000,
    PORT_TRIES_MAX = 1000,
};

struct spawned_cluster {
    pid_t pid; /* PID of the --spawn command */
};

/* ---- Choosing ports ---- */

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

/* ---- Starting and stopping the command ---- */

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

/* ---- Target lifecycle ---- */

static void free_target(struct target *target)
{
    struct spawned_cluster *spawned = target->impl;

    stop_command(&target->env, spawned->pid);
    free(spawned);
    target_tcp_free(target);
}

/* Returns true if the node is up, knows all the other nodes and can reach them. */
static bool has_joined(const struct target *target, int node)
{
    const char *address = target->nodes[node].address;
    int peer_count = target->node_count - 1;

    return target_tcp_query_info(&target->env, address, "cluster_known_nodes:", NULL) == target->node_count &&
           target_tcp_query_info(&target->env, address, "cluster_reachable_nodes:", NULL) == peer_count;
}

/* Waits until the nodes have formed a cluster. Sets `error` on timeout or if the command exits. */
static void wait_until_joined(const struct target *target, struct buffer *error)
{
    const struct spawned_cluster *spawned = target->impl;
    const struct disq_env *env = &target->env;
    int64_t deadline_us = env->now_us(env->ctx) + START_US;

    for (int node = 0; node < target->node_count; node++) {
        while (!has_joined(target, node)) {
            if (!is_running(spawned->pid)) {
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
    struct spawned_cluster *spawned;

    if (pid < 0) {
        buffer_add_text(error, "cannot start the --spawn command: no free ports, or fork failed");
        return NULL;
    }

    for (int i = 0; i < nodes; i++)
        buffer_printf(&addresses, "%s127.0.0.1:%d", i > 0 ? "," : "", port + i);
    target = target_tcp_new(addresses.data);
    buffer_fini(&addresses);

    spawned = xcalloc(1, sizeof(*spawned));
    spawned->pid = pid;
    target->impl = spawned;
    target->free = free_target; /* from now on, freeing the target stops the command */

    wait_until_joined(target, error);
    if (error->size == 0)
        target_tcp_fetch_node_ids(target, error);
    if (error->size > 0) {
        target_free(target);
        return NULL;
    }
    return target;
}
