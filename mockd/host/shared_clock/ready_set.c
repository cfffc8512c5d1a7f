/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/ready_set.h"

#include "mockd/base/bytes.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

bool ready_set_init(struct ready_set *set)
{
    *set = (struct ready_set){.epoll_fd = epoll_create1(EPOLL_CLOEXEC)};
    return set->epoll_fd >= 0;
}

void ready_set_fini(struct ready_set *set)
{
    assert(set->count == 0);
    close(set->epoll_fd);
    free(set->events);
}

/* `operation` is EPOLL_CTL_ADD or EPOLL_CTL_MOD. */
static void watch_member(const struct ready_set *set, struct ready_member *member, int operation)
{
    struct epoll_event event = {.events = member->awaits_room ? EPOLLIN | EPOLLOUT : EPOLLIN,
                                .data.ptr = member};

    /* This fails only if the kernel is out of memory, or the program has closed one of our descriptors. */
    if (epoll_ctl(set->epoll_fd, operation, member->fd, &event) != 0) {
        perror("mockd: cannot watch a connection");
        abort();
    }
}

void ready_set_add(struct ready_set *set, struct ready_member *member, int fd)
{
    if (set->count == set->capacity)
        set->events = array_grow(set->events, set->capacity++, sizeof(*set->events));
    set->count++;

    *member = (struct ready_member){.fd = fd, .number = set->added++};
    watch_member(set, member, EPOLL_CTL_ADD);
}

void ready_set_remove(struct ready_set *set, struct ready_member *member)
{
    /* Closing the descriptor would not remove it while a forked child has a copy. */
    epoll_ctl(set->epoll_fd, EPOLL_CTL_DEL, member->fd, NULL);
    set->count--;
}

void ready_set_await_room(struct ready_set *set, struct ready_member *member)
{
    if (member->awaits_room)
        return;
    member->awaits_room = true;
    watch_member(set, member, EPOLL_CTL_MOD);
}

static int compare_events(const void *one, const void *other)
{
    const struct ready_member *a = ((const struct epoll_event *)one)->data.ptr;
    const struct ready_member *b = ((const struct epoll_event *)other)->data.ptr;

    if (a->number == b->number)
        return 0;
    return a->number < b->number ? -1 : 1;
}

/* Stores the events of the ready sockets in set->events, and returns their number. */
static size_t collect_events(struct ready_set *set)
{
    if (set->count == 0)
        return 0;

    /* Without a timeout, a signal cannot interrupt this. */
    int count = epoll_wait(set->epoll_fd, set->events, (int)set->count, 0);

    if (count <= 0)
        return 0;
    qsort(set->events, (size_t)count, sizeof(*set->events), compare_events);
    return (size_t)count;
}

bool ready_set_visit(struct ready_set *set, ready_fn *visit)
{
    size_t count = collect_events(set);
    bool has_io = false;

    for (size_t i = 0; i < count; i++) {
        struct ready_member *member = set->events[i].data.ptr;

        if ((set->events[i].events & EPOLLOUT) != 0) {
            member->awaits_room = false;
            watch_member(set, member, EPOLL_CTL_MOD);
        }
        has_io |= visit(member);
    }
    return has_io;
}

bool ready_set_visit_closed(struct ready_set *set, ready_fn *visit)
{
    size_t count = collect_events(set);
    bool has_io = false;

    for (size_t i = 0; i < count; i++) {
        if ((set->events[i].events & (EPOLLHUP | EPOLLERR)) != 0)
            has_io |= visit(set->events[i].data.ptr);
    }
    return has_io;
}
