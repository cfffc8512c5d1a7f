/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_PRELOAD_SOCKETS_H
#define MOCKD_REAL_PRELOAD_SOCKETS_H

/* Gives Disque sockets whose other end is the engine. None of them exists in the kernel, so Disque opens no
 * port. A write always succeeds in full. */

#include "mockd/real/protocol.h"

#include <sys/epoll.h>

void sockets_init(void);

/* Applies an INPUT_OPEN, INPUT_DATA, INPUT_CLOSE or INPUT_CANCEL. Ignores a socket that Disque has closed. */
void sockets_apply_record(const struct record *record);

/* Sets the epoll events that Disque awaits on a descriptor. Returns false if it is not a socket. */
bool sockets_watch(int fd, uint32_t events);

/* Stores the events of the sockets that are ready, in the order in which they became so, and returns their
 * number. */
int sockets_get_events(struct epoll_event *events, int capacity);

/* Remembers Disque's struct for the client that it last read from. Returns false if there is no such client.
 */
bool sockets_set_current_client(void *client);

#endif
