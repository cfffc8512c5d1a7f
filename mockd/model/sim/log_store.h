/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_SIM_LOG_STORE_H
#define MOCKD_MODEL_SIM_LOG_STORE_H

#include "mockd/base/bytes.h"

/* Append-only storage for log events. An event is packed into a record that has only the fields in use, and
 * omits its time and job ID if the previous event implies them. Records can therefore be read only in order.
 * They never move, so the strings of an event that has been read stay valid until the store is freed. */

struct log_event;

/* A short name, padded so that it can be stored without looking at its characters. */
struct log_word {
    char text[15];
    uint8_t size; /* including the NUL */
};

#define LOG_WORD(literal) {literal, sizeof(literal)}

/* The few fields of the events that make up most of a log: a message about a job, or a job's change of state.
 * They mean the same as in struct log_event, and give the same record. */
struct log_job_event {
    int kind;
    int64_t at_us;
    const struct log_word *node;
    const struct log_word *sender; /* `from` of a message, or NULL */
    const char *client;            /* `from` of any other event */
    const struct log_word *word;
    const char *by;
    const char *job;
    uint64_t message;
};

/* What the records up to some point imply about the next one. */
struct log_context {
    int64_t at_us;
    int nth;
    const char *job; /* the most recent job ID, or NULL */
};

/* A position between two records. A zero-initialized cursor is at the start of a store. */
struct log_cursor {
    const struct log_chunk *chunk;
    const char *at;
    struct log_context context;
};

/* A zero-initialized store is empty. */
struct log_store {
    struct log_chunk *first;
    struct log_chunk *last;
    size_t room; /* unused bytes in the last chunk */
    struct log_context start;
    struct log_context end;
    size_t count;       /* number of events */
    size_t string_size; /* total size of their strings, including the job IDs that were omitted */
};

/* Initializes an empty store whose events follow those of `previous`, so that their `nth` continues. */
void log_store_init_after(struct log_store *store, const struct log_store *previous);

void log_store_fini(struct log_store *store);

/* Appends a copy of the event, without `nth`, which is implied, or the facts that become known later. NULL
 * strings are stored as "", and long names and arguments are truncated. */
void log_store_append(struct log_store *store, const struct log_event *event);

/* Returns how much an event that has been read adds to the string_size of a store. */
size_t log_store_measure(const struct log_event *event);

/* Like log_store_append, but more than twice as fast. */
void log_store_append_job_event(struct log_store *store, const struct log_job_event *event);

/* Reads the event at the cursor, which must not be at the end, and advances the cursor. event->argv points
 * into `arguments`, whose contents are replaced. */
void log_store_read(const struct log_store *store, struct log_cursor *cursor, struct log_event *event,
                    struct buffer *arguments);

#endif
