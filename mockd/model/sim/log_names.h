/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_SIM_LOG_NAMES_H
#define MOCKD_MODEL_SIM_LOG_NAMES_H

/* The names that clients have set with CLIENT SETNAME. The event log identifies a connection by a label such
 * as "A.2", which a later connection can reuse, so each name applies to a range of events. A name is kept for
 * as long as its connection is open or the log has any of those events. */

#include "mockd/base/list.h"

#include <stdint.h>

struct bytes;
struct log;

/* A position between two events. */
struct log_position {
    uint64_t count; /* number of events that precede it */
    int64_t at_us;
};

struct log_name {
    char *label;
    char *name; /* truncated if it is very long */
    struct log_position begin;
    struct log_position end; /* valid only if has_ended */
    bool has_ended;
    bool is_published;        /* set by the web UI, and cleared by every change */
    struct list_node in_list; /* entry in log->names */
};

/* What a connection needs in order to name itself. */
struct log_naming {
    struct log_position begin; /* where its next name would begin */
    struct log_name *current;  /* owned by the log; NULL while the connection has no name */
};

/* Call this before logging the connection's first event. The log may be disabled. */
void log_names_open(const struct log *log, struct log_naming *naming);

/* Ends the current name, and starts `name` unless it is empty. The first name also applies to the events that
 * precede it. */
void log_names_set(struct log *log, struct log_naming *naming, const char *label, struct bytes name);

/* Ends the current name, if there is one. */
void log_names_end(struct log *log, struct log_naming *naming);

/* Frees the names that ended within the first `event_count` events. */
void log_names_prune(struct log *log, uint64_t event_count);

void log_names_fini(struct log *log);

/* Returns the list of struct log_name, in order of their last change. */
struct list_node *log_names_get_list(const struct log *log);

#endif
