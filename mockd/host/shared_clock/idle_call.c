/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/idle_call.h"

#include "mockd/base/bytes.h"
#include "mockd/host/os/process_tree.h"

#include <fcntl.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { PATH_SIZE = 64, POLLED_MAX = 64, SELECT_SETS = 3 };

/* ---- Unix sockets ---- */

/* Finds the inode of a Unix socket's peer, which is 0 until the connection has been accepted. Returns false
 * if the socket is not connected, or the kernel does not say. */
static bool find_peer(ino_t inode, ino_t *peer)
{
    const struct {
        struct nlmsghdr header;
        struct unix_diag_req query;
    } request = {
        .header = {.nlmsg_len = sizeof(request),
                   .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                   .nlmsg_flags = NLM_F_REQUEST},
        .query =
            {
                .sdiag_family = AF_UNIX,
                .udiag_ino = (uint32_t)inode,
                .udiag_show = UDIAG_SHOW_PEER,
                .udiag_cookie = {UINT32_MAX, UINT32_MAX}, /* matches any socket */
            },
    };
    struct {
        struct nlmsghdr header;
        struct unix_diag_msg socket;
        struct nlattr attribute;
        uint32_t peer;
    } reply = {0};
    int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);

    if (fd < 0)
        return false;
    if (send(fd, &request, sizeof(request), 0) > 0)
        recv(fd, &reply, sizeof(reply), MSG_DONTWAIT); /* the kernel replies inside send */
    close(fd);

    *peer = reply.peer;
    return reply.header.nlmsg_type == SOCK_DIAG_BY_FAMILY && reply.attribute.nla_type == UNIX_DIAG_PEER;
}

static bool has_foreign_peer(const struct blocked_call *call, ino_t inode)
{
    ino_t peer = 0;

    if (!find_peer(inode, &peer) || process_tree_find_socket(getpid(), peer) >= 0)
        return false;

    for (size_t i = 0; i < call->children->count; i++) {
        if (process_tree_find_socket(call->children->ids[i], peer) >= 0)
            return false;
    }
    return true;
}

/* ---- Descriptors ---- */

static enum proc_state classify_wait(bool is_idle)
{
    return is_idle ? PROC_IDLE : PROC_WAITING;
}

static enum proc_state classify_descriptor(const struct blocked_call *call, int fd)
{
    char path[PATH_SIZE];
    char name[32] = "";
    struct stat status;

    snprintf(path, sizeof(path), "/proc/%d/fd/%d", call->tid, fd);
    if (stat(path, &status) != 0)
        return PROC_WAITING;
    if (S_ISREG(status.st_mode))
        return PROC_WORKING;
    if (S_ISFIFO(status.st_mode))
        return PROC_IDLE;

    if (S_ISSOCK(status.st_mode)) {
        getxattr(path, "system.sockprotoname", name, sizeof(name) - 1);
        return classify_wait(bytes_has_prefix(bytes_of(name), "UNIX") &&
                             !has_foreign_peer(call, status.st_ino));
    }

    /* Event loops use these to wake themselves. */
    if (readlink(path, name, sizeof(name) - 1) < 0)
        return PROC_WAITING;
    return classify_wait(strcmp(name, "anon_inode:[eventfd]") == 0 ||
                         strcmp(name, "anon_inode:[signalfd]") == 0);
}

static bool is_idle_descriptor(const struct blocked_call *call, int fd)
{
    return classify_descriptor(call, fd) == PROC_IDLE;
}

static bool read_memory(const struct blocked_call *call, unsigned long address, void *buffer, size_t size)
{
    char path[PATH_SIZE];

    snprintf(path, sizeof(path), "/proc/%d/mem", call->tid);

    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return false;

    ssize_t read_size = pread(fd, buffer, size, (off_t)address);

    close(fd);
    return read_size == (ssize_t)size;
}

static bool is_poll_set_idle(const struct blocked_call *call)
{
    struct pollfd polled[POLLED_MAX];
    size_t count = call->args[1];

    if (count > POLLED_MAX || !read_memory(call, call->args[0], polled, count * sizeof(polled[0])))
        return false;

    for (size_t i = 0; i < count; i++) {
        if (polled[i].fd >= 0 && !is_idle_descriptor(call, polled[i].fd))
            return false;
    }
    return true;
}

static bool are_select_sets_idle(const struct blocked_call *call)
{
    uint16_t count = call->args[0] < FD_SETSIZE ? (uint16_t)call->args[0] : FD_SETSIZE;

    /* A set need only have as many words as its descriptors take. */
    size_t word_bits = 8 * sizeof(long);
    size_t size = ((size_t)count + word_bits - 1) / word_bits * sizeof(long);

    for (int i = 1; i <= SELECT_SETS; i++) {
        fd_set set;

        FD_ZERO(&set);
        if (call->args[i] != 0 && !read_memory(call, call->args[i], &set, size))
            return false;

        /* This type suits FD_ISSET in both glibc and musl. */
        for (uint16_t fd = 0; fd < count; fd++) {
            if (FD_ISSET(fd, &set) && !is_idle_descriptor(call, fd))
                return false;
        }
    }
    return true;
}

/* The fdinfo of an epoll instance has a line "tfd: NUMBER ..." for each descriptor that it watches. */
static bool is_epoll_set_idle(const struct blocked_call *call)
{
    char path[PATH_SIZE];
    char line[256];
    bool is_idle = true;

    snprintf(path, sizeof(path), "/proc/%d/fdinfo/%d", call->tid, (int)call->args[0]);

    FILE *file = fopen(path, "re");

    if (file == NULL)
        return false;

    while (is_idle && fgets(line, sizeof(line), file) != NULL) {
        if (bytes_has_prefix(bytes_of(line), "tfd:"))
            is_idle = is_idle_descriptor(call, (int)strtol(line + strlen("tfd:"), NULL, 10));
    }
    fclose(file);
    return is_idle;
}

/* ---- System calls ---- */

enum proc_state idle_call_classify(const struct blocked_call *call)
{
    switch (call->number) {
    case SYS_read:
    case SYS_readv:
    case SYS_write:
    case SYS_writev:
    case SYS_recvfrom:
    case SYS_recvmsg:
    case SYS_sendto:
    case SYS_sendmsg:
#ifdef SYS_accept
    case SYS_accept:
#endif
    case SYS_accept4:
        return classify_descriptor(call, (int)call->args[0]);
#ifdef SYS_poll /* newer architectures have none of these */
    case SYS_poll:
        return classify_wait((int)call->args[2] < 0 && is_poll_set_idle(call));
    case SYS_pause:
        return PROC_IDLE;
    case SYS_epoll_wait:
#endif
    case SYS_epoll_pwait:
        return classify_wait((int)call->args[3] < 0 && is_epoll_set_idle(call));
#ifdef SYS_epoll_pwait2
    case SYS_epoll_pwait2:
        return classify_wait(call->args[3] == 0 && is_epoll_set_idle(call));
#endif
    case SYS_ppoll:
        return classify_wait(call->args[2] == 0 && is_poll_set_idle(call));
#ifdef SYS_select
    case SYS_select:
#endif
    case SYS_pselect6:
        return classify_wait(call->args[4] == 0 && are_select_sets_idle(call));
#ifdef SYS_futex /* 32-bit musl has other names for these */
    case SYS_futex:
        return classify_wait(call->args[3] == 0);
    case SYS_rt_sigtimedwait:
        return classify_wait(call->args[2] == 0);
    case SYS_clock_nanosleep:
#endif
    case SYS_nanosleep:
    case SYS_restart_syscall: /* resumes a sleep or a timed wait */
    case SYS_connect:
        return PROC_WAITING;
    case SYS_rt_sigsuspend:
    case SYS_wait4:
    case SYS_waitid:
        return PROC_IDLE;
    default:
        /* Almost any call can block briefly, for example on a file lock or a FUSE mount. The caller's limit
         * on work covers those that never return. */
        return PROC_WORKING;
    }
}
