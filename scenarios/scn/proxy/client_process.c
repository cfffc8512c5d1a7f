/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/client_process.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PATH_SIZE = 300 };

/* ---- Children ---- */

/* Calls `visit` for each child of a process, until it returns true. Returns whether it did. */
static bool visit_children(pid_t parent, bool (*visit)(void *context, pid_t child), void *context)
{
    char path[PATH_SIZE];
    struct dirent *thread;
    bool is_over = false;
    DIR *threads;

    snprintf(path, sizeof(path), "/proc/%d/task", (int)parent);
    threads = opendir(path);
    while (threads != NULL && !is_over && (thread = readdir(threads)) != NULL) {
        FILE *children;
        int child;

        snprintf(path, sizeof(path), "/proc/%d/task/%s/children", (int)parent, thread->d_name);
        children = thread->d_name[0] != '.' ? fopen(path, "re") : NULL;
        while (children != NULL && !is_over && fscanf(children, "%d", &child) == 1)
            is_over = visit(context, child);
        if (children != NULL)
            fclose(children);
    }
    if (threads != NULL)
        closedir(threads);
    return is_over;
}

bool client_processes_are_known(void)
{
    return access("/proc/net/tcp", R_OK) == 0 && access("/proc/self/task", R_OK) == 0;
}

/* ---- Who is at the other end of a connection? ---- */

/* Returns the number of the socket that is connected to this one; or 0. Java uses IPv6 for IPv4 too. */
static unsigned long find_socket(int fd)
{
    static const char *const tables[] = {"/proc/net/tcp", "/proc/net/tcp6"};
    struct sockaddr_in client, own;
    unsigned long found = 0;
    char line[256];

    if (getpeername(fd, (struct sockaddr *)&client, &(socklen_t){sizeof(client)}) != 0 ||
        getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof(own)}) != 0)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(tables) && found == 0; i++) {
        FILE *table = fopen(tables[i], "re");
        unsigned long number;
        unsigned from, to;

        while (table != NULL && found == 0 && fgets(line, sizeof(line), table) != NULL)
            if (sscanf(line, " %*d: %*[0-9A-F]:%x %*[0-9A-F]:%x %*x %*s %*s %*x %*d %*d %lu", &from, &to,
                       &number) == 3 &&
                from == ntohs(client.sin_port) && to == ntohs(own.sin_port))
                found = number;
        if (table != NULL)
            fclose(table);
    }
    return found;
}

static bool has_socket(pid_t pid, unsigned long number)
{
    char path[PATH_SIZE], wanted[48], target[48];
    struct dirent *entry;
    bool has = false;
    DIR *files;

    snprintf(path, sizeof(path), "/proc/%d/fd", (int)pid);
    snprintf(wanted, sizeof(wanted), "socket:[%lu]", number);
    files = opendir(path);
    while (files != NULL && !has && (entry = readdir(files)) != NULL) {
        ssize_t size;

        snprintf(path, sizeof(path), "/proc/%d/fd/%s", (int)pid, entry->d_name);
        size = readlink(path, target, sizeof(target));
        has = size > 0 && bytes_is((struct bytes){target, (size_t)size}, wanted);
    }
    if (files != NULL)
        closedir(files);
    return has;
}

/* A search for the process that has a socket: parents before their children. */
struct search {
    unsigned long socket;
    pid_t found;
    pid_t path[PARENTS_MAX]; /* those that have started it, the oldest first */
    size_t depth;
};

static bool search_child(void *context, pid_t child)
{
    struct search *search = context;

    if (has_socket(child, search->socket)) {
        search->found = child;
        return true;
    }
    if (search->depth == PARENTS_MAX)
        return false;
    search->path[search->depth++] = child;
    if (visit_children(child, search_child, search))
        return true;
    search->depth--;
    return false;
}

int client_processes_find(struct client_processes *processes, int fd, pid_t root)
{
    struct search search = {.socket = find_socket(fd)};
    struct client_process process = {0};

    for (size_t i = 0; i < processes->count && search.socket > 0; i++) /* most have connected before */
        if (has_socket(processes->list[i].pid, search.socket))
            return (int)i;
    if (search.socket == 0 || !visit_children(root, search_child, &search))
        return -1;
    process.pid = search.found;
    process.handle = (int)syscall(SYS_pidfd_open, process.pid, 0);
    if (!has_socket(process.pid, search.socket)) { /* it has ended, and the PID may be another process */
        if (process.handle >= 0)
            close(process.handle);
        return -1;
    }
    for (size_t i = 0; i < search.depth; i++)
        process.parents[i] = search.path[search.depth - 1 - i];
    processes->list = xrealloc(processes->list, (processes->count + 1) * sizeof(process));
    processes->list[processes->count] = process;
    return (int)processes->count++;
}

int client_processes_depth(const struct client_processes *processes, int index)
{
    int depth = 0;

    for (size_t i = 0; index >= 0 && i < PARENTS_MAX && processes->list[index].parents[i] > 0; i++)
        for (size_t k = 0; k < processes->count; k++)
            depth += processes->list[k].pid == processes->list[index].parents[i];
    return depth;
}

/* ---- Killing ---- */

/* A process that is stopped starts nothing more, and waits for none of its children, so that their PIDs stay
 * theirs. */
static bool kill_with_children(void *context, pid_t pid)
{
    kill(pid, SIGSTOP);
    visit_children(pid, kill_with_children, NULL);
    kill(pid, SIGKILL);
    return false;
}

static int send_signal(const struct client_process *process, int number)
{
    return (int)syscall(SYS_pidfd_send_signal, process->handle, number, NULL, 0);
}

void client_process_kill(const struct client_process *process)
{
    if (process->handle < 0 || send_signal(process, SIGSTOP) != 0)
        return; /* it has ended */
    visit_children(process->pid, kill_with_children, NULL);
    send_signal(process, SIGKILL);
}

void client_processes_fini(struct client_processes *processes)
{
    for (size_t i = 0; i < processes->count; i++)
        if (processes->list[i].handle >= 0)
            close(processes->list[i].handle);
    free(processes->list);
    *processes = (struct client_processes){0};
}
