/* SPDX-License-Identifier: MIT */
#ifndef LAB_H
#define LAB_H

/* Connects libdisq to a simulated cluster in the same process. Tests are then single-threaded, run in virtual
 * time and need no network:
 *
 *     struct lab *lab = lab_new(&(struct mockd_options){.nodes = 3, .seed = 7});
 *     struct disq *client = disq_new(&(struct disq_options){.nodes = "A,B", .env = &lab->env});
 *
 * Time passes only while a client waits, or in mockd_advance. Only if clients make hundreds of calls without
 * waiting, it passes by itself: so a loop that asks again and again does not stop it. The address of a node
 * is its name, or its host and port as in the reply to HELLO. */

#include "client/disq.h"
#include "mockd/serve.h"

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default) /* everything else in the library is hidden */

struct lab {
    struct mockd *cluster;
    struct disq_env env; /* may be copied. Valid until lab_free and until its connections are closed */

    /* How much time clients may wait, all together. Then their calls fail with DISQ_TIMEOUT, and the reason
     * is written to stderr: a test whose job was lost does not run for ever. A program that goes on asking
     * without waiting is ended by abort(). Default: a day, after which Disque forgets a job. DISQ_NEVER: no
     * limit, and time passes only while somebody waits.
     *
     * The event log is kept for that reason, also without options.on_event. It takes 10 us for each job; if
     * you have millions of them, end it by mockd_end_log. */
    int64_t wait_budget_us;
};

/* Creates a cluster and an environment that connects to it. Returns NULL if the options are invalid:
 * mockd_options_check tells why. */
struct lab *lab_new(const struct mockd_options *options);

/* The same, but each connection is a pair of sockets (mockd_connect_fd), and its handle is a file descriptor.
 * A node that resets such a connection only closes it. */
struct lab *lab_new_libevent(const struct mockd_options *options);

/* Returns an environment whose connections have this name: a fault on A.worker meets those of "worker". The
 * lab owns it. */
const struct disq_env *lab_env(struct lab *lab, const char *name);

/* Frees the lab and its cluster. Free the clients first, or call only disq_free and disq_worker_free on them
 * afterwards. `lab` may be NULL. Returns what mockd_free does: MOCKD_FAILED if a step is unfinished. */
MOCKD_CHECK_RESULT int lab_free(struct lab *lab);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
