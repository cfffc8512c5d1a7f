/* SPDX-License-Identifier: MIT */
#ifndef TESTS_TORTURE_CLIENT_PROGRAMS_H
#define TESTS_TORTURE_CLIENT_PROGRAMS_H

/* Programs in C for what scenarios cannot do with a client: pipelines, scans, a worker's outcomes. Each makes
 * all its calls, also after one that fails. */

#include "client/disq.h"

struct client_program {
    const char *name;
    /* Returns false if it does not come to its end. */
    bool (*play)(struct disq *client, const struct disq_env *env);
    struct disq_options options; /* of the client */
};

/* Ends with an act that has no name. */
extern const struct client_program acts[];

#endif
