/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_HOST_KEEPER_H
#define MOCKD_REAL_HOST_KEEPER_H

/* A keeper is the parent of a node's process, in a program that serves its own cluster.
 *
 * The node cannot be the program's child, because the program may wait for all of its children. It cannot be
 * an orphan either, because process 1 of a container may never reap it. A keeper is a child that has no exit
 * signal, which hides it from any wait without __WALL. The node cannot be such a child, because exec restores
 * the signal. */

#include <sys/types.h>

/* Starts a process that leads its own group. Returns 0 or an errno value. Must be async-signal-safe. */
typedef int keeper_spawn_fn(void *ctx, pid_t *pid);

/* Starts a keeper that calls `spawn`, and exits once that process has ended and its group is gone. Returns 0
 * or an errno value. Unless *keeper is then 0, the caller must reap it with __WALL. */
int keeper_start(keeper_spawn_fn *spawn, void *ctx, pid_t *keeper);

#endif
