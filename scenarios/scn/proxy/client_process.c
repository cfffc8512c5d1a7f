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

/* ---- Child processes ---- */

static bool visit_children(pid_t parent, bool (*visit)(void *context, pid_t child), void *context)
{
    char path[PATH_SIZE];
    struct dirent *thread;
    bool done = false;
    DIR *threads;

    snprintf(path, sizeof(path), "/proc/%d/task", (int)parent);
    threads = opendir(path);
    while (threads != NULL && !done && (thread = readdir(threads)) != NULL) {
        FILE *children;
        int child;

        snprintf(path, sizeof(path), "/proc/%d/task/%s/children", (int)parent, thread->d_name);
        children = thread->d_name[0] != '.' ? fopen(path, "re") : NULL;
        while (children != NULL && !done && fscanf(children, "%d", &child) == 1)
            done = visit(context, child);
        if (children != NULL)
            fclose(children);
    }
    if (threads != NULL)
        closedir(threads);
    return done;
}

bool can_identify_client_processes(void)
{
    return access("/proc/net/tcp", R_OK) == 0 && access("/proc/self/task", R_OK) == 0;
}

/* ---- Finding the process that owns a connection ---- */

/* Returns the inode of the socket at the other end of `fd`, or 0 if not found. Also searches the IPv6 table,
 * because Java uses IPv6 sockets for IPv4 connections. */
static unsigned long find_socket(int fd)
{
    static const char *const tables[] = {"/proc/net/tcp", "/proc/net/tcp6"};
    struct sockaddr_in client, local;
    unsigned long found = 0;
    char line[256];

    if (getpeername(fd, (struct sockaddr *)&client, &(socklen_t){sizeof(client)}) != 0 ||
        getsockname(fd, (struct sockaddr *)&local, &(socklen_t){sizeof(local)}) != 0)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(tables) && found == 0; i++) {
        FILE *table = fopen(tables[i], "re");
        unsigned long inode;
        unsigned from, to;

        while (table != NULL && found == 0 && fgets(line, sizeof(line), table) != NULL)
            if (sscanf(line, " %*d: %*[0-9A-F]:%x %*[0-9A-F]:%x %*x %*s %*s %*x %*d %*d %lu", &from, &to,
                       &inode) == 3 &&
                from == ntohs(client.sin_port) && to == ntohs(local.sin_port))
                found = inode;
        if (table != NULL)
            fclose(table);
    }
    return found;
}

static bool process_owns_socket(pid_t pid, unsigned long inode)
{
    char path[PATH_SIZE], expected[48], target[48];
    struct dirent *entry;
    bool found = false;
    DIR *files;

    snprintf(path, sizeof(path), "/proc/%d/fd", (int)pid);
    snprintf(expected, sizeof(expected), "socket:[%lu]", inode);
    files = opendir(path);
    while (files != NULL && !found && (entry = readdir(files)) != NULL) {
        ssize_t size;

        snprintf(path, sizeof(path), "/proc/%d/fd/%s", (int)pid, entry->d_name);
        size = readlink(path, target, sizeof(target));
        found = size > 0 && bytes_equal_text((struct bytes){target, (size_t)size}, expected);
    }
    if (files != NULL)
        closedir(files);
    return found;
}

/* State of a depth-first search for the process that owns a socket. Parents are checked first. */
struct search {
    unsigned long socket;
    pid_t found;
    pid_t path[PARENTS_MAX]; /* ancestors of the current process, outermost first */
    size_t depth;
};

static bool search_process_subtree(void *context, pid_t child)
{
    struct search *search = context;

    if (process_owns_socket(child, search->socket)) {
        search->found = child;
        return true;
    }
    if (search->depth == PARENTS_MAX)
        return false;
    search->path[search->depth++] = child;
    if (visit_children(child, search_process_subtree, search))
        return true;
    search->depth--;
    return false;
}

int client_processes_find(struct client_processes *processes, int fd, pid_t root)
{
    struct search search = {.socket = find_socket(fd)};
    struct client_process process = {0};

    for (size_t i = 0; i < processes->count && search.socket > 0; i++) /* try known clients first */
        if (process_owns_socket(processes->list[i].pid, search.socket))
            return (int)i;
    if (search.socket == 0 || !visit_children(root, search_process_subtree, &search))
        return -1;
    process.pid = search.found;
    process.handle = (int)syscall(SYS_pidfd_open, process.pid, 0);
    if (!process_owns_socket(process.pid,
                             search.socket)) { /* the process exited; its PID may have been reused */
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

/* ---- Killing processes ---- */

/* Kills a process and its descendants. The process is stopped first so that it can neither fork new children
 * nor reap existing ones, whose PIDs could then be reused. */
static bool kill_with_children(void *context, pid_t pid)
{
    kill(pid, SIGSTOP);
    visit_children(pid, kill_with_children, NULL);
    kill(pid, SIGKILL);
    return false;
}

static int send_signal(const struct client_process *process, int signo)
{
    return (int)syscall(SYS_pidfd_send_signal, process->handle, signo, NULL, 0);
}

void client_process_kill(const struct client_process *process)
{
    if (process->handle < 0 || send_signal(process, SIGSTOP) != 0)
        return; /* the process has already exited */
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
