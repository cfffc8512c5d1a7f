/* SPDX-License-Identifier: MIT */
#include "mockd/real/host/selection.h"

#include "mockd/model/node/peer.h"
#include "mockd/real/engine/engine.h"
#include "mockd/real/engine/probe.h"

#include <pthread.h>
#include <stdlib.h>

struct selection {
    char *name; /* the value of the variable */
    struct buffer version;
    struct buffer error; /* empty if the executable is usable */
    struct process_host hosts[REAL_DETACHED + 1];
    struct selection *next;
};

/* A test program creates a cluster for each test, and a probe costs as much as two nodes. */
static struct selection *selections;
static pthread_mutex_t selections_mutex = PTHREAD_MUTEX_INITIALIZER;

static struct selection *selection_new(const char *name)
{
    struct selection *selection = xcalloc(1, sizeof(*selection));
    [[gnu::cleanup(buffer_fini)]] struct buffer reason = {0};

    selection->name = xmemdup(name, strlen(name) + 1);

    /* The program may change its directory before a node restarts. */
    const char *path = strchr(name, '/') != NULL ? realpath(name, NULL) : NULL;

    for (enum real_parentage parentage = REAL_CHILDREN; parentage <= REAL_DETACHED; parentage++)
        process_host_init(&selection->hosts[parentage], path != NULL ? path : selection->name, parentage);

    if (!probe_executable(&selection->hosts[REAL_CHILDREN].base, &selection->version, &reason))
        buffer_printf(&selection->error, "cannot use MOCKD_REAL=%s: %s", name, reason.data);

    for (enum real_parentage parentage = REAL_CHILDREN; parentage <= REAL_DETACHED; parentage++)
        selection->hosts[parentage].base.version = buffer_bytes(&selection->version).data;
    return selection;
}

static const struct selection *get_selection(const char *name)
{
    struct selection *selection;

    pthread_mutex_lock(&selections_mutex);
    for (selection = selections; selection != NULL; selection = selection->next) {
        if (strcmp(selection->name, name) == 0)
            break;
    }
    if (selection == NULL) {
        selection = selection_new(name);
        selection->next = selections;
        selections = selection;
    }
    pthread_mutex_unlock(&selections_mutex);
    return selection;
}

const char *real_select_host(const struct mockd_options *options, enum real_parentage parentage,
                             const struct real_host **host)
{
    const char *name = getenv("MOCKD_REAL");

    *host = NULL;
    if (name == NULL || name[0] == '\0')
        return NULL;

    static_assert(REAL_NODES_MAX == 100 && CLUSTER_PORT_MAX == 55535, "update the messages");
    if (options->nodes > REAL_NODES_MAX)
        return "a cluster of real Disque (MOCKD_REAL) can have at most 100 nodes";
    if (options->base_port + (options->nodes > 1 ? options->nodes - 1 : 0) > CLUSTER_PORT_MAX)
        return "real Disque (MOCKD_REAL) refuses ports above 55535";

    const struct selection *selection = get_selection(name);

    if (selection->error.size > 0)
        return selection->error.data;
    *host = &selection->hosts[parentage].base;
    return NULL;
}
