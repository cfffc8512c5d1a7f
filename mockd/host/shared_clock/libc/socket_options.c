/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/libc/socket_options.h"

#include "mockd/host/shared_clock/libc/libc.h"

#include <netinet/tcp.h>
#include <stdint.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The options that keep a value that was set before connect. */
static const struct {
    int level;
    int name;
} saved_options[] = {
    {SOL_SOCKET, SO_KEEPALIVE}, {SOL_SOCKET, SO_LINGER},         {SOL_SOCKET, SO_RCVTIMEO},
    {SOL_SOCKET, SO_SNDTIMEO},  {SOL_SOCKET, SO_REUSEADDR},      {SOL_SOCKET, SO_REUSEPORT},
    {SOL_SOCKET, SO_RCVLOWAT},  {SOL_SOCKET, SO_RCVBUF},         {IPPROTO_TCP, TCP_NODELAY},
    {IPPROTO_TCP, TCP_CORK},    {IPPROTO_TCP, TCP_KEEPIDLE},     {IPPROTO_TCP, TCP_KEEPINTVL},
    {IPPROTO_TCP, TCP_KEEPCNT}, {IPPROTO_TCP, TCP_USER_TIMEOUT}, {IPPROTO_IP, IP_TOS},
};

/* Few programs set SO_RCVLOWAT, and this spares the others a system call in each read and poll. */
static thread_local bool uses_low_water_mark;

static int get_in_kernel(int fd, int level, int name, void *value, socklen_t *size)
{
    return (int)LIBC(syscall)(SYS_getsockopt, fd, level, name, value, size);
}

static int set_in_kernel(int fd, int level, int name, const void *value, socklen_t size)
{
    int rc = (int)LIBC(syscall)(SYS_setsockopt, fd, level, name, value, size);

    if (rc == 0 && level == SOL_SOCKET && name == SO_RCVLOWAT) {
        int mark;

        memcpy(&mark, value, sizeof(mark));
        if (mark > 1)
            uses_low_water_mark = true;
    }
    return rc;
}

static bool is_emulated(int level, int name)
{
    if (level != SOL_SOCKET)
        return true;
    return name == SO_DOMAIN || name == SO_PROTOCOL || name == SO_REUSEPORT;
}

static struct socket_option *find_option(struct connection *connection, int level, int name)
{
    for (size_t i = 0; i < connection->option_count; i++) {
        if (connection->options[i].level == level && connection->options[i].name == name)
            return &connection->options[i];
    }
    return NULL;
}

/* Stores the value that an option has on `tcp_fd`, unless it cannot be read. */
static void store_option(struct connection *connection, int tcp_fd, int level, int name)
{
    struct socket_option option = {.level = level, .name = name, .size = sizeof(option.value)};
    struct socket_option *stored = find_option(connection, level, name);

    if (get_in_kernel(tcp_fd, level, name, option.value, &option.size) != 0)
        return;
    if (stored != NULL)
        *stored = option;
    else if (connection->option_count < CONNECTION_OPTIONS_MAX)
        connection->options[connection->option_count++] = option;
}

void socket_options_save(int fd, struct connection *connection)
{
    for (size_t i = 0; i < sizeof(saved_options) / sizeof(saved_options[0]); i++)
        store_option(connection, fd, saved_options[i].level, saved_options[i].name);
}

void socket_options_restore(int fd, const struct connection *connection)
{
    for (size_t i = 0; i < connection->option_count; i++) {
        struct socket_option option = connection->options[i];

        if (is_emulated(option.level, option.name))
            continue;

        /* The kernel doubles the size that it is given. */
        if (option.name == SO_RCVBUF) {
            int size_bytes;

            memcpy(&size_bytes, option.value, sizeof(size_bytes));
            size_bytes /= 2;
            memcpy(option.value, &size_bytes, sizeof(size_bytes));
        }
        set_in_kernel(fd, option.level, option.name, option.value, option.size);
    }
}

static int open_tcp_socket(const struct connection *connection)
{
    return socket(connection->peer.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
}

/* Programs read the first field of struct tcp_info to see whether a connection is still alive. */
static uint8_t get_tcp_state(int fd)
{
    static const uint8_t states[] = {[CONNECTION_ESTABLISHED] = TCP_ESTABLISHED,
                                     [CONNECTION_CLOSED_BY_NODE] = TCP_CLOSE_WAIT,
                                     [CONNECTION_ENDED] = TCP_CLOSE};

    return states[connection_get_state(fd)];
}

int socket_options_get(int fd, int level, int name, void *value, socklen_t *size)
{
    struct connection *connection = is_emulated(level, name) ? connection_find(fd) : NULL;

    if (connection == NULL)
        return get_in_kernel(fd, level, name, value, size);

    int tcp_fd = open_tcp_socket(connection);

    if (tcp_fd < 0)
        return -1;

    int rc = get_in_kernel(tcp_fd, level, name, value, size);
    const struct socket_option *stored = find_option(connection, level, name);

    close(tcp_fd);
    if (rc != 0 || *size == 0)
        return rc;

    if (stored != NULL)
        memcpy(value, stored->value, *size < stored->size ? *size : stored->size);
    if (level == IPPROTO_TCP && name == TCP_INFO)
        *(uint8_t *)value = get_tcp_state(fd);
    return 0;
}

int socket_options_set(int fd, int level, int name, const void *value, socklen_t size)
{
    struct connection *connection = is_emulated(level, name) ? connection_find(fd) : NULL;

    if (connection == NULL)
        return set_in_kernel(fd, level, name, value, size);

    int tcp_fd = open_tcp_socket(connection);

    if (tcp_fd < 0)
        return -1;

    int rc = set_in_kernel(tcp_fd, level, name, value, size);

    if (rc == 0)
        store_option(connection, tcp_fd, level, name);
    close(tcp_fd);
    return rc;
}

size_t socket_options_get_low_water_mark(int fd)
{
    int mark = 1;

    if (uses_low_water_mark && connection_find(fd) != NULL)
        get_in_kernel(fd, SOL_SOCKET, SO_RCVLOWAT, &mark, &(socklen_t){sizeof(mark)});
    return (size_t)mark;
}
