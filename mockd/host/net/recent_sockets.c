/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/recent_sockets.h"

#include "mockd/host/os/process_tree.h"

#include <string.h>

enum { REACH_MIN = 4, REACH_DIVISOR = 16 };

/* Replaces the thread's previous place, or else the oldest one if there is no room. */
static void remember_place(struct recent_sockets *recent, struct socket_place place)
{
    size_t replaced = 0;

    while (replaced < recent->count && recent->places[replaced].thread != place.thread)
        replaced++;

    if (replaced == RECENT_SOCKETS_MAX)
        replaced--;
    else if (replaced == recent->count)
        recent->count++;

    memmove(&recent->places[1], &recent->places[0], replaced * sizeof(place));
    recent->places[0] = place;
}

static bool try_place(struct recent_sockets *recent, struct socket_place place, ino_t inode)
{
    if (place.fd < 0 || !process_tree_has_socket_at(place.thread, place.fd, inode))
        return false;
    remember_place(recent, place);
    return true;
}

/* Returns how far from a place to look. It is a fraction of the descriptors, so a miss adds little to the
 * full search that follows, and that search costs at most a fixed multiple of the distance to the socket. */
static int get_reach(struct socket_place place)
{
    return REACH_MIN + place.fd / REACH_DIVISOR;
}

pid_t recent_sockets_find_holder(struct recent_sockets *recent, ino_t inode)
{
    bool is_within_reach = true;

    /* All places widen together, or processes that take turns would each pay for the others' full reach. */
    for (int distance = 0; is_within_reach; distance++) {
        is_within_reach = false;
        for (size_t i = 0; i < recent->count; i++) {
            struct socket_place place = recent->places[i];
            struct socket_place above = {place.thread, place.fd + distance + 1};
            struct socket_place below = {place.thread, place.fd - distance};

            if (distance > get_reach(place))
                continue;
            is_within_reach = true;
            if (try_place(recent, above, inode) || try_place(recent, below, inode))
                return place.thread;
        }
    }
    return 0;
}

bool recent_sockets_search_thread(struct recent_sockets *recent, pid_t thread, ino_t inode)
{
    int fd = process_tree_find_socket(thread, inode);

    if (fd < 0)
        return false;
    remember_place(recent, (struct socket_place){thread, fd});
    return true;
}
