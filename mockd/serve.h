/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVE_H
#define MOCKD_SERVE_H

/* Clusters for clients that need descriptors or real ports, and for those that block. The functions of
 * mockd.h work on all clusters, unless this header says otherwise. */

#include "mockd/mockd.h"

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default) /* the library hides all other symbols */

/* Like mockd_connect, for code that needs a file descriptor. Returns one end of a socket pair, which the
 * caller closes, or -1. The node reads and writes the other end while the cluster runs. */
int mockd_connect_fd(struct mockd *cluster, const char *node);

/* Writes what has happened in the cluster so far to a file, as a scenario that `scn run` replays: requests,
 * replies, steps, and the time between them. Needs options.record. Passwords are replaced by password1,
 * password2 ... Replaces an older recording, but no other file, and none that is read-only. Returns 0 or
 * MOCKD_FAILED; mockd_last_message then says why. */
int mockd_save(struct mockd *cluster, const char *path);

/* ---- A cluster at real ports ----
 *
 * A client that blocks, such as plain hiredis, cannot share a thread with the cluster. mockd_serve starts a
 * thread that serves a cluster at real TCP ports:
 *
 *     struct mockd_serve_options options = {.cluster = {.nodes = 3}};
 *     struct mockd_server *server = mockd_serve(&options, NULL, 0);
 *     redisContext *context = redisConnect("127.0.0.1", mockd_server_port(server, 0));
 *     int rc = mockd_server_step(server, "partition A | B C", NULL);
 *     ...
 *     return mockd_server_free(server) != 0 || rc != 0;
 *
 * A client that runs in libevent's loop, such as hiredis' async API, needs no thread: set options.base, and
 * the cluster runs in that loop too.
 *
 * Such a run depends on the speed of the machine, unless the cluster shares the loop and the clock of the
 * program: see options.set_clock. After fork, the child must not use the server, as the thread exists only in
 * the parent. */
struct mockd_server;
struct event_base;

/* 0 means the default. */
struct mockd_serve_options {
    /* The cluster. If base_port is 0, the system chooses a free port for each node. on_event is called by the
     * serving thread, and during mockd_serve and mockd_server_free. With MOCKD_MANUAL and MOCKD_AUTO the
     * steps `hits` and `expect` first give clients real time: as much as `within` says, 10 s at most. */
    struct mockd_options cluster;

    double speed; /* 1; cluster time per real time, from 0.001 to 1000. Only with MOCKD_WALL */

    /* The cluster runs whenever the program runs this base, which must outlive the server. With MOCKD_AUTO,
     * time jumps as soon as the base has nothing else to do. NULL: the cluster runs on a thread of its own.
     */
    struct event_base *base;

    /* mockd_set_clock of mockd/clock.h: the cluster, libevent and all clients in `base` share one virtual
     * clock, which jumps when none of them has anything to do. Then the same program and the same seed give
     * the same event log. It starts at MOCKD_EPOCH_US, so start the cluster before any timer of `base`, and
     * run all clients in `base`: the clock does not wait for other threads or processes. Needs MOCKD_WALL.
     * The cluster is recorded. Ends with mockd_server_free. NULL: each has its own clock. */
    void (*set_clock)(int64_t now_us, uint64_t seed);
};

/* Starts to serve a new cluster. On failure, for instance because a port is in use or libev overrides
 * libevent's functions, returns NULL and writes the reason into `error` if error_size is not 0. */
struct mockd_server *mockd_serve(const struct mockd_serve_options *options, char *error, size_t error_size);

/* Closes all connections, ends the thread and frees the cluster. Returns what mockd_free does: MOCKD_FAILED
 * if a step is unfinished. Calls by other threads that still wait return MOCKD_RESET. Must not be called by
 * the serving thread. NULL is fine. */
MOCKD_CHECK_RESULT int mockd_server_free(struct mockd_server *server);

/* The port of a node at 127.0.0.1, or -1 if there is no such node. */
int mockd_server_port(const struct mockd_server *server, int node);

/* Any thread may call the functions below, except the serving thread itself: in on_event, or in the fn of
 * mockd_server_call, they do nothing and return MOCKD_INVALID, or -1. They return when the serving thread has
 * done the work.
 *
 * With options.base, call them on the thread that runs the base, also in its callbacks. A step that takes
 * time runs the base meanwhile. In a callback of the base, such a step returns MOCKD_INVALID. */

/* Runs a script like mockd_step, and stores the line number and result of the last step in *outcome. If
 * `outcome` is NULL, prints any failure to stderr instead. */
__attribute__((warn_unused_result)) int mockd_server_step(struct mockd_server *server, const char *script,
                                                          struct mockd_outcome *outcome);

/* Calls fn(cluster, ctx) on the serving thread, and returns 0. fn may use all functions above on the cluster,
 * except those that run or free it: mockd_run, mockd_advance, mockd_step and mockd_free.
 * fn must return: no longjmp, no exception. */
int mockd_server_call(struct mockd_server *server, void (*fn)(struct mockd *cluster, void *ctx), void *ctx);

/* With options.base: runs the base until done(ctx) returns true, which is called after each turn of the loop,
 * or until limit_us have passed. Returns 0, MOCKD_TIMEOUT, or MOCKD_INVALID in a callback of the base. If
 * `done` is NULL the base runs for that time, and the result is then 0. */
int mockd_server_run(struct mockd_server *server, int64_t limit_us, bool (*done)(void *ctx), void *ctx);

/* For a test that has failed. Returns a text that says why jobs were lost, came twice or are left over, and
 * why clients wait; then what clients and steps have done, as a scenario; then the last events. Free it with
 * free(). Complete only with options.set_clock, or with options.cluster.on_event and is_recorded. NULL if the
 * cluster cannot be asked now. */
char *mockd_server_report(struct mockd_server *server);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
