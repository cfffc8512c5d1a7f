/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/socket_swap.h"

#include "mockd/host/os/descriptors.h"

#include <event2/event.h>
#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

/* The buffer size decides where a large write is split, and therefore the order of events, so it must be the
 * same on every host. This is the largest size that a default Linux configuration allows. */
enum { SEND_BUFFER_BYTES = 212992 };

struct swap {
    struct event_base *base;
    ino_t old_inode;
    int new_fd;
};

/* ---- Events ---- */

/* What libevent has registered with epoll for a descriptor. */
struct registration {
    int fd;
    uint32_t events;
    int epoll_fd; /* -1 until it has been found */
};

static int add_event(const struct event_base *base, const struct event *event, void *ctx)
{
    static const struct {
        short what;
        uint32_t epoll_events;
    } kinds[] = {{EV_READ, EPOLLIN}, {EV_WRITE, EPOLLOUT}, {EV_CLOSED, EPOLLRDHUP}, {EV_ET, EPOLLET}};
    struct registration *registration = ctx;

    if (event_get_fd(event) != registration->fd || (event_get_events(event) & EV_SIGNAL) != 0)
        return 0;

    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if ((event_get_events(event) & kinds[i].what) != 0)
            registration->events |= kinds[i].epoll_events;
    }
    return 0;
}

/* libevent does not reveal its epoll descriptor, but this call fails on any other. */
static void try_unregistering(void *ctx, int epoll_fd)
{
    struct registration *registration = ctx;

    if (registration->epoll_fd < 0 && epoll_ctl(epoll_fd, EPOLL_CTL_DEL, registration->fd, NULL) == 0)
        registration->epoll_fd = epoll_fd;
}

/* ---- Descriptors ---- */

/* epoll watches a socket and not its descriptor, so the events that the program has added must move too. */
static void replace_descriptor(const struct swap *swap, int fd)
{
    struct registration registration = {.fd = fd, .epoll_fd = -1};
    bool is_close_on_exec = (fcntl(fd, F_GETFD) & FD_CLOEXEC) != 0;

    event_base_foreach_event(swap->base, add_event, &registration);
    if (registration.events != 0)
        descriptors_visit(try_unregistering, &registration);

    dup3(swap->new_fd, fd, is_close_on_exec ? O_CLOEXEC : 0);

    if (registration.epoll_fd >= 0)
        epoll_ctl(registration.epoll_fd, EPOLL_CTL_ADD, fd,
                  &(struct epoll_event){.events = registration.events, .data.fd = fd});
}

static void replace_if_duplicate(void *ctx, int fd)
{
    const struct swap *swap = ctx;

    if (descriptor_get_socket_inode(fd) == swap->old_inode)
        replace_descriptor(swap, fd);
}

/* Searching all descriptors is slow, so first ask epoll whether the old socket has outlived `fd`. It reports
 * a hangup for an unconnected socket, and forgets one that has no descriptor left. */
static void replace_all_descriptors(struct swap *swap, int fd)
{
    struct epoll_event event = {0};
    int epoll_fd = epoll_create1(EPOLL_CLOEXEC);

    /* `fd` itself must not be in this set, where try_unregistering would find it. */
    int copy_fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);

    epoll_ctl(epoll_fd, EPOLL_CTL_ADD, copy_fd, &event);
    if (copy_fd >= 0)
        close(copy_fd);
    replace_descriptor(swap, fd);
    if (epoll_fd < 0)
        return;

    bool has_duplicate = epoll_wait(epoll_fd, &event, 1, 0) > 0;

    close(epoll_fd);
    if (has_duplicate)
        descriptors_visit(replace_if_duplicate, swap);
}

int socket_swap_for_pair(struct event_base *base, int fd)
{
    const int buffer_bytes = SEND_BUFFER_BYTES;
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
        return -1;
    for (int i = 0; i < 2; i++)
        setsockopt(ends[i], SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof(buffer_bytes));
    fcntl(ends[0], F_SETFL, fcntl(fd, F_GETFL));

    struct swap swap = {.base = base, .old_inode = descriptor_get_socket_inode(fd), .new_fd = ends[0]};

    replace_all_descriptors(&swap, fd);
    close(ends[0]);
    return ends[1];
}
