/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/libc/connection.h"

#include "mockd/host/os/descriptors.h"
#include "mockd/host/shared_clock/libc/libc.h"
#include "mockd/host/shared_clock/libc/syscalls.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { CAPACITY_MIN = 16 };

/* Per-thread state. It must be global because the libc functions take no context argument. */
static thread_local struct {
    struct connection *connections;
    size_t count;
    size_t capacity;
} table;

bool connection_any_exists(void)
{
    return table.count > 0;
}

struct connection *connection_find(int fd)
{
    if (table.count == 0)
        return NULL;

    ino_t inode = descriptor_get_socket_inode(fd);

    for (size_t i = 0; inode != 0 && i < table.count; i++) {
        if (table.connections[i].inode == inode)
            return &table.connections[i];
    }
    return NULL;
}

static void mark_open(void *ctx, int fd)
{
    struct connection *connection = connection_find(fd);

    if (connection != NULL)
        connection->is_open = true;
}

/* We do not intercept close or dup, so only the list of descriptors shows which connections remain. */
static void remove_closed(void)
{
    size_t kept = 0;

    for (size_t i = 0; i < table.count; i++)
        table.connections[i].is_open = false;
    if (table.count == 0 || !descriptors_visit(mark_open, NULL))
        return;

    for (size_t i = 0; i < table.count; i++) {
        if (table.connections[i].is_open)
            table.connections[kept++] = table.connections[i];
    }
    table.count = kept;
}

void connection_add(const struct connection *connection)
{
    if (table.count == table.capacity) {
        remove_closed();
        table.capacity = CAPACITY_MIN + 2 * table.count;

        struct connection *resized = realloc(table.connections, table.capacity * sizeof(*connection));

        if (resized == NULL) {
            fputs("mockd-clock: out of memory\n", stderr);
            abort();
        }
        table.connections = resized;
    }
    table.connections[table.count++] = *connection;
}

void connection_forget_all(void)
{
    struct connection *connections = table.connections;

    memset(&table, 0, sizeof(table));
    free(connections);
}

int connection_poll(int fd, short events, int timeout_s)
{
    struct pollfd entry = {.fd = fd, .events = events};
    struct timespec timeout = {.tv_sec = timeout_s};

    while (LIBC(syscall)(SYSCALL_PPOLL, &entry, 1, &timeout, NULL, 0) < 0 && errno == EINTR)
        continue;
    return entry.revents;
}

enum connection_state connection_get_state(int fd)
{
    int events = connection_poll(fd, POLLRDHUP, 0);

    if ((events & POLLHUP) != 0)
        return CONNECTION_ENDED;
    return (events & POLLRDHUP) != 0 ? CONNECTION_CLOSED_BY_NODE : CONNECTION_ESTABLISHED;
}
