/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SIM_LOG_H
#define MOCKD_SIM_LOG_H

#include "mockd/base/arena.h"

/* The event log: what happens in a cluster, and why. An event is a struct, which code reads; log_print alone
 * writes it as a line, for people and other programs. mockd.h describes the lines. */

struct clock;

enum event_kind {
    EVENT_NOTE,  /* a step that was run, or the like */
    EVENT_FAULT, /* a fault begins or ends */
    EVENT_NODE,  /* a node is up, down, frozen or the like */
    EVENT_PEER,  /* what a node thinks of another one */
    EVENT_LINK,  /* a node has lost its connection to another one */
    EVENT_QUEUE,
    EVENT_JOB,     /* a node has a job in a new state */
    EVENT_CLIENT,  /* a client's connection begins or ends, or its ADDJOB got too few copies */
    EVENT_UNREAD,  /* a request that the node reads later or never */
    EVENT_REQUEST, /* the node reads it */
    EVENT_HIT,     /* a fault took the request */
    EVENT_REPLY,
    EVENT_CONTINUED, /* a reply goes on that a fault has delayed */
    EVENT_SENT,      /* a message between nodes; the next ones are what became of it */
    EVENT_ARRIVED,
    EVENT_LOST,
    EVENT_HELD, /* a fault holds the message back, or delays it */
    EVENT_RELEASED,
};

enum { EVENT_JOB_SIZE = 40, EVENT_WORD_SIZE = 1024 };

/* What an event does not have is "" or 0. */
struct event {
    enum event_kind kind;
    int nth; /* its number among the events of this time, from 0 */
    int64_t at_us;
    const char *node; /* where it happened; the receiver of a message */
    const char *from; /* the sender of a message; the client that asked, or caused it; the other node; the
                         fault that begins or ends, "fault 1" */
    const char *word; /* the state, type of message, action of the fault, what happened, or argv[0] */
    const char *by;   /* the command, type of message, "fault 1" or word that caused it */
    const char *job;  /* the ID, with or without a NUL */
    const char *text; /* the rest of the line, such as the reply or the step of a fault. log_event writes it
                         if there is a queue or a request */

    struct bytes queue;       /* of a new job, or what the event is about; `data` is NULL if there is none */
    const struct bytes *argv; /* the request; of each word the first EVENT_WORD_SIZE bytes */
    size_t argc;

    uint64_t message; /* the number of the message, also of one that caused the event */
    uint32_t retry_s; /* the RETRY of a new job, in seconds */
    uint32_t delay_s;
    int64_t ttl_s;
    int64_t skew_us; /* how far the node's clock jumps ahead */
    bool is_crash;   /* for "down": true if the node crashed, false if it shut down cleanly */
};

/* What causes the next events of jobs: a client's command, a message, or a word. */
struct event_cause {
    const char *from; /* the client, or "" */
    char by[32];
    uint64_t message;
};

enum { LOG_CAUSES_MAX = 8 };

struct log {
    const struct clock *clock;
    void (*on_event)(void *ctx, const char *line); /* NULL: the log is off */
    void *ctx;
    const int *ports; /* the ports of the nodes, if the system has chosen them; else NULL */
    int port_count;
    bool is_telling;                           /* on_event runs: nothing may change the cluster */
    uint64_t messages;                         /* the number of the last message that was logged */
    uint64_t count;                            /* how many events there were so far */
    char *first;                               /* the line of the first event */
    struct buffer events;                      /* the last events: an array of struct event */
    struct arena strings[2];                   /* the texts of the older events, and of the newer ones */
    size_t newer_at;                           /* where the newer events begin in `events`, in bytes */
    size_t newer_size;                         /* how many bytes their lines and requests have */
    struct buffer line;                        /* the line of the last event */
    struct event_cause causes[LOG_CAUSES_MAX]; /* a stack: see log_begin_cause */
    int cause_count;
};

void log_fini(struct log *log);

static inline bool log_is_on(const struct log *log)
{
    return log->on_event != NULL;
}

/* The events that the log still has: at least those of the last 16 MB of lines. Valid until the next one. */
const struct event *log_events(const struct log *log, size_t *count);

/* Appends the lines of the last events, at most `count`, with `end` behind each. */
void log_print(const struct log *log, size_t count, char end, struct buffer *out);

/* The same, but begins with the first event of all, which has the number of nodes, and with how many are
 * missing behind it. */
void log_print_whole(const struct log *log, size_t count, char end, struct buffer *out);

/* Use the macros below. A port that the system has chosen differs from run to run: it is logged as $A.port.
 */
void log_add(struct log *log, const struct event *event);
void log_push_cause(struct log *log, const char *from, struct bytes by, uint64_t message);
void log_pop_cause(struct log *log);

/* Logs an event: log_event(log, KIND, .node = NAME, ...). Copies its strings; NULL is "". The arguments are
 * evaluated only if the log is on. */
#define log_event(log, ...) (log_is_on(log) ? log_add(log, &(struct event){__VA_ARGS__}) : (void)0)

/* Between these two, events of jobs have this cause. `from` is borrowed. Pairs can be nested. */
#define log_begin_cause(log, from, by, message)                                                              \
    (log_is_on(log) ? log_push_cause(log, from, by, message) : (void)0)
#define log_end_cause(log) (log_is_on(log) ? log_pop_cause(log) : (void)0)

#endif
