/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_SIM_LOG_H
#define MOCKD_MODEL_SIM_LOG_H

#include "mockd/base/arena.h"
#include "mockd/base/lang/vars.h"
#include "mockd/model/sim/log_format.h"
#include "mockd/model/sim/log_names.h"
#include "mockd/model/sim/log_store.h"

/* The event log, which records what happens in a cluster and why. Most logs are never read, so logging an
 * event only packs its raw bytes (log_store.h). Reading the log expands the events into structs for code to
 * inspect, and formats them as text for users and external tools (log_format.h). */

struct clock;

enum log_event_kind {
    EVENT_NOTE,  /* an annotation, such as an executed step */
    EVENT_FAULT, /* a fault started or ended */
    EVENT_NODE,  /* a node changed state, e.g. to up, down or frozen */
    EVENT_PEER,  /* a node's view of a peer changed */
    EVENT_LINK,  /* a node lost its connection to a peer */
    EVENT_QUEUE,
    EVENT_PAUSE,   /* a queue's pause state changed on a node */
    EVENT_JOB,     /* a job changed state on a node */
    EVENT_CLIENT,  /* a client connected or disconnected, or its ADDJOB got too few replicas */
    EVENT_UNREAD,  /* a request arrived that the node will read later or never */
    EVENT_REQUEST, /* a node read a request */
    EVENT_HIT,     /* a request triggered a fault */
    EVENT_REPLY,
    EVENT_CONTINUED, /* a reply delayed by a fault was released */
    EVENT_ABANDONED, /* the automatic clock stopped waiting for a job in progress */
    EVENT_WARNING,   /* a node did something that Disque also does, but that programs rarely expect */
    EVENT_SENT,      /* a bus message was sent; the remaining kinds are message outcomes */
    EVENT_ARRIVED,
    EVENT_LOST,
    EVENT_HELD, /* a fault held or delayed a message */
    EVENT_RELEASED,
};

/* What a node did with a request that it read. */
enum request_result {
    REQUEST_EXECUTED,    /* includes a command that is still blocked */
    REQUEST_INTERCEPTED, /* a fault kept the command from running, or canceled it while it was blocked */
    REQUEST_REJECTED,    /* the command failed with an error */
};

/* Whether a reply brought a job or its ID to the client. */
enum reply_delivery {
    DELIVERY_NONE, /* it contained neither, or a fault or a closed connection destroyed it */
    DELIVERY_PENDING,
    DELIVERY_DONE,
};

enum {
    EVENT_JOB_SIZE = 40,
    EVENT_NAME_SIZE = 128, /* limit for `node`, `from`, `word` and `by`, including the NUL */
    EVENT_WORD_SIZE = 1024,
};

/* A single log event. Fields that do not apply to the event are "" or 0. */
struct log_event {
    enum log_event_kind kind;
    int nth;         /* 0-based index among the events with the same timestamp */
    uint64_t number; /* 1-based position among all events that were logged; set by log_events */
    int64_t at_us;
    const char *node; /* node where the event occurred, or the receiver of a message */
    const char *from; /* message sender, originating client, peer node or fault (e.g. "fault 1") */
    const char *word; /* state, message type, fault action, event keyword or argv[0] */
    const char *by;   /* cause of the event: a command, message type, fault or keyword */
    const char *job;  /* job ID of EVENT_JOB_SIZE bytes, not necessarily NUL-terminated */
    const char *text; /* rest of the line, such as a fault's step; generated when the event is read if
                         `queue`, `reply` or `argv` is set */

    struct bytes queue;       /* name of the affected queue; `data` is NULL if there is none */
    struct bytes reply;       /* raw reply, of which only the start is kept */
    const struct bytes *argv; /* request arguments, each truncated to EVENT_WORD_SIZE bytes */
    size_t argc;

    uint64_t message; /* number of the message that the event describes or was caused by */
    uint32_t retry_s; /* RETRY value of a new job */
    uint32_t delay_s;
    uint32_t etime_s; /* expiration time of a new job */
    bool is_crash;    /* for "down": true if the node crashed, false if it shut down cleanly */
    bool is_refused;  /* for EVENT_UNREAD: true if the connection was refused, false if the node is frozen */
    bool is_injected; /* for EVENT_REPLY: true if a fault sent it in place of the node's own reply */

    /* Facts that become known only after the event has been logged. They are not part of its line. */
    enum request_result result;   /* for EVENT_REQUEST; set by the session */
    enum reply_delivery delivery; /* for EVENT_REPLY; set by the receipts that also inform the ledger */
    int64_t delivered_at_us;      /* for DELIVERY_DONE */
};

/* The cause recorded for subsequent job events, such as a client command or a bus message. */
struct log_cause {
    const char *from; /* client label, or "" if there is none */
    const char *by;
    uint64_t message;
};

enum { LOG_CAUSES_MAX = 8, LOG_HALF_SIZE_MAX = 1 << 24 };

/* The log discards old events half at a time. */
struct log_half {
    struct log_store events;
    struct buffer updates;  /* facts about this half's events and earlier ones, as struct log_update */
    size_t poll_count;      /* number of replies and messages that may belong to idle polls */
    uint64_t earlier_count; /* number of events that precede the period that it covers */
    struct buffer places;   /* a struct log_place for each event if their numbers have gaps, or else empty */
};

/* How much of a half has been read. */
struct log_progress {
    struct log_cursor cursor;
    size_t event_count;
    size_t updates_size;
};

/* The events that have been read, so that another read has to expand only newer ones. */
struct log_cache {
    struct buffer events; /* array of struct log_event */
    struct arena arena;   /* their texts and argument arrays; the other strings are in the halves */
    struct log_progress archive;
    struct log_progress older;
    struct log_progress newer;

    /* A reader may keep an index of the events here. The log frees it before any of them moves or changes. */
    void *index;
    void (*free_index)(void *index);
};

/* Storage for the parts of one event that its record lacks. */
struct log_scratch {
    struct buffer arguments;
    struct buffer text;
};

struct log {
    const struct clock *clock;
    bool is_enabled;
    void (*on_event)(void *ctx, const char *line); /* receives each event's line; may be NULL */
    void *ctx;
    const int *ports; /* node ports if assigned by the OS, otherwise NULL */
    int port_count;
    bool in_callback;  /* true during on_event, which must not modify the cluster */
    uint64_t messages; /* number of the most recently logged message */
    uint64_t count;    /* total number of events logged */
    char *first;       /* formatted line of the first event */

    /* The history that the log would have discarded to make room for idle polls. It precedes the two halves,
     * is no larger than one, and lacks the events that log_polls.h selects. */
    struct log_half archive;

    struct log_half older;
    struct log_half newer;
    size_t half_size_max;                    /* limit for a half's estimated size; see log_events */
    struct log_cache cache;                  /* see log_get_cache */
    struct log_progress formatted;           /* how much of `newer` has been formatted for on_event */
    struct log_scratch scratch;              /* for the event that is passed to on_event */
    struct buffer line;                      /* its line */
    struct log_cause causes[LOG_CAUSES_MAX]; /* stack of causes (see log_begin_cause) */
    int cause_count;
    struct vars passwords;  /* placeholders of the passwords that were redacted from events */
    struct list_node names; /* see log_names.h */
};

void log_fini(struct log *log);

static inline bool log_is_enabled(const struct log *log)
{
    return log->is_enabled;
}

/* Filling the cache does not change the log's contents, so a reader may do that through a const pointer. */
static inline struct log_cache *log_get_cache(const struct log *log)
{
    return (struct log_cache *)&log->cache;
}

/* Returns the number of latest events of which none is missing. They take at least 16 MB; see log_events. */
static inline size_t log_count_recent(const struct log *log)
{
    return log->older.events.count + log->newer.events.count;
}

/* Returns the number of events that are gone from the start of the log. Of the later ones, only idle polls
 * can be missing. */
static inline uint64_t log_count_discarded(const struct log *log)
{
    return log->archive.earlier_count;
}

/* Returns true if the oldest events have been discarded. */
static inline bool log_is_truncated(const struct log *log)
{
    return log_count_discarded(log) > 0;
}

/* Returns the retained events, valid until the next event is logged: at least the last 16 MB, preceded by the
 * archive. The size is an estimate and includes request arguments, so the events' lines may add up to less.
 */
const struct log_event *log_events(const struct log *log, size_t *count);

/* These functions add a fact to the event that brought log->count to `number`. They do nothing if that event
 * has been discarded or logging has ended. */
void log_set_request_result(struct log *log, uint64_t number, enum request_result result);
void log_set_reply_delivery(struct log *log, uint64_t number, enum reply_delivery delivery);

/* Appends up to `count` of the last retained events as lines, each terminated by `end`. An #idle line (see
 * cluster/log_facts.h) stands in for the idle polls that are missing between two of them. */
void log_print(const struct log *log, size_t count, char end, struct buffer *out);

/* Appends what stands in for the events that log_print omits: the log's first event, which records the number
 * of nodes, and a comment line that counts any others. Returns the number of omitted events. */
uint64_t log_print_header(const struct log *log, size_t count, char end, struct buffer *out);

/* Faster equivalents of log_event for an EVENT_JOB without details, and for an EVENT_SENT or EVENT_ARRIVED
 * about a job. Logging must be enabled. */
void log_add_job_state(struct log *log, const struct log_word *node, const struct log_word *state,
                       const char *job);
void log_add_job_message(struct log *log, struct log_job_event event);

/* Internal functions behind the macros below. log_add modifies the event. */
void log_add(struct log *log, struct log_event *event);
void log_push_cause(struct log *log, const char *from, const char *by, uint64_t message);
void log_pop_cause(struct log *log);

/* Logs an event, as in log_event(log, KIND, .node = NAME, ...). Strings are copied, and NULL is treated as
 * "". The event arguments are evaluated only if logging is enabled. */
#define log_event(log, ...) (log_is_enabled(log) ? log_add(log, &(struct log_event){__VA_ARGS__}) : (void)0)

/* Marks a function that logs an event for every job. With link-time optimization, it gets its own copy of
 * the code that stores the event, without the parts for the fields that it leaves empty. */
#define LOG_HOT_PATH [[gnu::flatten]]

/* Logs an EVENT_WARNING, which `why` repeats as a note. The text gives the cause and then the remedy. */
#define log_warning(log, name, ...) log_event(log, EVENT_WARNING, .node = name, .from = name, __VA_ARGS__)

/* Attributes job events to the given cause until log_end_cause. The strings are borrowed. Calls can be
 * nested. */
#define log_begin_cause(log, from, by, message)                                                              \
    (log_is_enabled(log) ? log_push_cause(log, from, by, message) : (void)0)
#define log_end_cause(log) (log_is_enabled(log) ? log_pop_cause(log) : (void)0)

#endif
