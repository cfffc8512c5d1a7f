/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_PRELOAD_REWRITE_H
#define MOCKD_REAL_PRELOAD_REWRITE_H

/* Disque's background work: the child process that rewrites the append-only file, and the threads that sync
 * and close files. It runs in real time, so it has to finish within the turn that started it. */

#include <stdint.h>
#include <sys/epoll.h>
#include <sys/types.h>

bool rewrite_is_child(void);

/* Sets the epoll events that Disque awaits on one of its pipes to the child. */
void rewrite_watch_pipe(int fd, uint32_t events);

/* Waits until a pipe is ready, stores its event and returns true. Returns false once no background work is
 * left. */
bool rewrite_await_event(struct epoll_event *event);

#endif
