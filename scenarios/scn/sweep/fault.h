/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_FAULT_H
#define SCN_SWEEP_FAULT_H

/* The faults that a sweep tries: their names, what each does, and the step that causes it. mockd takes
 * the steps of faults for clusters, and the proxy those for real servers: see
 * scenarios/scn/proxy/proxy_step.h. */

#include "mockd/base/bytes.h"

enum fault_site {
    AT_REQUEST,
    AT_CONNECTION,     /* it strikes at all requests on a connection */
    BEFORE_CONNECTION, /* at the last request before it was opened; on the node to which it goes */
    BEFORE_ANY,        /* likewise, on all nodes: some clients choose one at random */
};

/* Where a fault can be tried: CLUSTER, REAL_SERVER or both. Each other flag narrows that. */
enum {
    CLUSTER = 1,     /* it can strike in a simulated cluster */
    REAL_SERVER = 2, /* it can strike in the proxy of a real server */
    REDIS = 4,       /* only if that is not Disque */
    WRITES = 8,      /* only at commands that change data */
    WORKERS = 16,    /* it strikes only commands of a worker: a process that another client has started */
};

/* What a fault leaves of the command that it hits. */
enum {
    EFFECT = 1, /* the server runs it, unless it refuses it */
    REPLY = 2,  /* the client gets a whole reply */
};

/* Refers to the faulted command in a fault's description. The HTML report substitutes the command's name. */
#define TARGET "the command"

struct fault_kind {
    const char *name; /* "reply-lost"; never that of a command, as --only takes both */
    const char *what; /* what happens, as docs and reports say it. See TARGET */
    enum fault_site site;
    const char *action; /* what stands behind the colon in `fault any on LPUSH : truncate 3`; with BEFORE_...
                         * the first word of the step: "refuse" */
    unsigned where;     /* CLUSTER | REAL_SERVER | ... */
    const char *commands; /* the only ones that can meet it, with commas between them; or NULL */
    unsigned leaves;      /* EFFECT | REPLY */
    bool is_open_ended;   /* it lasts as long as the client waits for the reply */
};

/* A fault and the place where it strikes, once. */
struct fault {
    const struct fault_kind *kind; /* NULL: none */
    struct bytes command; /* at which it strikes; empty: it strikes at a connection, or at the begin */
    uint64_t after; /* so many of these commands come before; with WORKERS, only those of workers count */
    uint64_t connection; /* AT_CONNECTION: the number of the connection, from 1 */
    struct bytes nodes;  /* the nodes that refuse connections, such as "A B C" */
};

/* Returns the kind by its index, from 0 on; NULL after the last. */
const struct fault_kind *fault_kind(size_t index);

/* Appends the fault as a step: "fault any on ADDJOB after 1 : execute-then reset". */
void fault_print(const struct fault *fault, struct buffer *out);

/* Returns the kind with this action, such as "refuse A for 1300ms"; or NULL. */
const struct fault_kind *fault_find(const char *action);

#endif
