/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_RECORDING_RECORDING_H
#define MOCKD_HARNESS_CLUSTER_RECORDING_RECORDING_H

#include "mockd/base/pool.h"
#include "mockd/base/table.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/recording/request_index.h"
#include "mockd/harness/conn/session.h"

/* What the `requests` query reports about a request. It omits the helper's requests. */
struct request_summary {
    uint64_t connection;   /* see struct recorded_conn */
    uint64_t opened_after; /* see struct recorded_conn */
    int64_t probed_after;  /* see struct recorded_conn */
    int node;
    char command[16];        /* name as the client sent it, or "" for an unknown command */
    const char *service;     /* name of the service that sent it, or "" */
    const char *fault;       /* the fault that hit the request, or "" */
    struct bytes queue;      /* the queue of its first job, or else the first that it names, or empty */
    uint64_t digest;         /* hash of the whole request; valid if changes_job */
    bool changes_job;        /* true for ADDJOB, ACKJOB, NACK and the like */
    bool has_found_job;      /* see struct recorded_event */
    bool follows_redelivery; /* see struct recorded_event */
};

/* What `expect` steps need to know about the requests with one command that went to one node. */
struct expect_state {
    /* A step without arguments has consumed every request with a lower sequence number. Marking each of them
     * instead would take a scan of the whole recording. */
    uint64_t consumed_before;

    /* Number of requests that were evicted before a step consumed them. While it is nonzero, the recording
     * cannot tell how many requests had particular arguments. */
    uint64_t dropped_unconsumed;
    uint64_t dropped; /* number of evicted requests, whether or not a step had consumed them */
};

/* A record of a cluster's client requests, replies and steps, which report/save.c can save as a scenario. The
 * oldest events are evicted when the recording exceeds its size limit. Idle polls (base/polling.h) have a
 * limit of their own, so that they never evict other events, and the latest always remain. */
struct recording {
    struct observer observer; /* installed as loop->observer */
    const struct clock *clock;
    const struct ledger *ledger;
    int64_t start_us;             /* time when the cluster started */
    struct mockd_options options; /* copy of the cluster's options */
    struct buffer config;         /* storage for options.config */
    struct node_id *node_ids;     /* initial ID of each node */
    struct list_node events;      /* recorded events, oldest first */
    struct list_node conns;       /* recorded connections, oldest first */
    struct pool pool;             /* memory for requests and replies */
    uint64_t count;               /* total number of events, including evicted ones */
    size_t size;                  /* memory used by the events, in bytes */
    size_t polls_size;            /* the part of `size` that idle polls use */
    size_t size_max;              /* limit for the rest; only tests change it */
    int64_t probed_after;  /* highest opened_after of a connection that ended without requests, or -1 */
    bool has_crowded_node; /* true once even an idle connection could delay the timeouts of others (§9.1) */
    bool has_test_failed;  /* true once a fixture has reported that its test failed */
    uint64_t dropped_requests;          /* number of requests that were evicted from the start */
    uint64_t dropped_polls;             /* number of idle polls that were evicted ahead of older events */
    int64_t dropped_until_us;           /* time of the last event that was evicted from the start */
    struct expect_state *expect_states; /* see recording_get_expect_state */
    struct request_index request_index; /* empty until recording_index_requests is called */
    bool indexes_requests;
    struct table checked_counts; /* by `expect ... x0` step, how many events it has found free of matches */
    uint64_t consumption_count;  /* number of `expect` steps that have consumed requests */
    uint64_t first_waiting_at;   /* sequence number of the first RECORDED_WAITING event, or UINT64_MAX */

    /* Summaries of the requests up to the last evicted one, which let `scn sweep` handle long tests. */
    bool keeps_summaries;       /* set by `keep-requests`; also enables job_queue and follows_redelivery */
    bool lacks_summaries;       /* true if a request other than the helper's was evicted without a summary */
    uint64_t redeliveries_seen; /* value of ledger->redeliveries at the program's latest request */
    struct table job_queues;    /* maps a queue's name to its 1-based position, a uint32_t */
    struct request_summary *summaries;
    size_t summary_count;
    struct arena summary_arena; /* owns `summaries` and their strings */
};

enum recorded_kind {
    RECORDED_STEP,
    RECORDED_PLACEHOLDER, /* insertion point for input sent to a suspended node; never saved */
    RECORDED_WAITING,     /* a request that arrived but had not run, for `expect`; never saved */
    RECORDED_OPEN,        /* a client connected but has not sent anything yet */
    RECORDED_REQUEST,     /* a request, encoded as a RESP array */
    RECORDED_UNREAD,      /* a request that a replay must send, although it never ran */
    RECORDED_INPUT,       /* input that is not a valid request */
    RECORDED_CLOSE,       /* the client closed the connection */
    RECORDED_REFUSED,     /* a request that was not sent because the connection was refused */

    /* The remaining kinds are events that a client receives. */
    RECORDED_REPLY, /* one complete reply */
    RECORDED_END,   /* the server ended the connection; the data is "closed" or "reset" */
};

struct recorded_conn {
    struct list_node in_list;
    struct session *session; /* NULL once the connection has closed */
    int node;
    uint64_t number;                          /* client ID, as shown by CLIENT LIST */
    uint64_t connection;                      /* the session's program_connection */
    uint64_t opened_after;                    /* number of requests seen before the connection opened */
    int64_t probed_after;                     /* the recording's probed_after when the first request ran */
    bool is_helper;                           /* see struct session */
    bool is_logged_by_number;                 /* true if its label in the event log has the form "A.2" */
    char *name;                               /* most recent client name, or NULL */
    const struct supervised_service *service; /* see struct session */
    uint64_t opened_at;                       /* sequence number of the connection's first event */
    uint64_t ended_at;                        /* event count at close, or UINT64_MAX while open */
    size_t event_count;                       /* number of retained events for this connection */
    struct buffer pending_output;             /* delayed output or an incomplete reply */
    size_t pending_reply_size;                /* size of the first reply in pending_output, or 0 if unknown */
    struct recorded_event *opening;           /* its RECORDED_OPEN event, or NULL if that was evicted */
    struct recorded_event *placeholder;       /* the connection's RECORDED_PLACEHOLDER event, or NULL */
    struct recorded_event *last_request;      /* its most recent request, or NULL if that was evicted */
    bool needs_explicit_open;                 /* true if a replay must connect at the recorded time */
    bool has_requests;                        /* true once the node has run a request */
    bool needs_stand_in;   /* true if input waited for a suspended node, and none has run */
    bool has_backlog;      /* true if its unread requests are in a suspended node's backlog */
    bool was_faulted;      /* true if a fault has hit any of its requests */
    bool has_closed_early; /* true if it closed before its request ran or was replicated */
    bool can_pipeline;     /* true if a replay may send the next request early; see on_output */

    size_t waiting_requests; /* number of its next requests that are already recorded as RECORDED_WAITING */
    size_t waiting_size; /* size of the unread input in which they were found, or 0 if a request has run */

    size_t pending_idle_size; /* number of bytes at the start of pending_output that answer idle polls */
    size_t evicted_unanswered_polls;  /* number of its next idle replies whose requests have been evicted */
    struct recorded_event *last_kept; /* its latest request that evict_idle_polls has spared, or NULL */

    /* Activity since the session last sent its output, which a reset would discard. */
    bool has_new_output;
    size_t unsent_replies;     /* replies that have already been recorded */
    size_t pipelined_requests; /* requests that ran while an earlier reply was unsent */

    /* Scratch fields for report/save.c. Those declared after by_label are zero between saves. */
    char label[SESSION_NAME_SIZE + 16]; /* client name in the scenario, such as "A.worker" */
    struct recorded_event *oldest;      /* oldest unanswered request, or NULL */
    int64_t first_request_at;           /* position of its first request; see keep_connection_order */
    struct recorded_event *request;     /* most recent request */
    unsigned replies_to_omit;           /* number of upcoming replies to omit */
    unsigned replies_to_keep;           /* number of upcoming replies after those to omit */
    bool is_waiting;                    /* true if the client is waiting for a reply */
    bool is_monitor;                    /* true after MONITOR; later events are omitted */
    bool is_open;                       /* true if the scenario has opened the connection */
};

struct recorded_event {
    struct list_node in_list;
    int64_t at_us;
    uint64_t sequence_number;   /* number of events that were recorded earlier */
    struct recorded_conn *conn; /* the client connection, or NULL for a step */
    uint32_t job_queue;         /* in job_queues, for the first job that it names or fetches; or 0 */
    enum recorded_kind kind : 8;
    bool is_omitted : 1;     /* true if report/save.c omits this event */
    bool is_expected : 1;    /* true if `expect` has consumed the request, or counts another event for it */
    bool is_running : 1;     /* true for an unfinished step or a placeholder still in use */
    bool is_provisional : 1; /* see recording_add_pending_input */
    bool is_pipelined : 1;   /* true if a replay must send the connection's next request with this one */
    bool is_sent_with_close : 1; /* true if a replay must close the connection before this request runs */
    bool is_written_early : 1;   /* true if report/save.c has written this request with the previous one */
    bool is_matched : 1;         /* true for a request that matched a fault, even without triggering it */
    bool has_found_job : 1;      /* true for a GETJOB that found a job to fetch */
    bool follows_redelivery : 1; /* true if a job was redelivered since the program's previous request */
    bool is_idle_poll : 1;       /* true for the request and the reply of a poll that found nothing */
    bool has_summary : 1;        /* true if the request already has its place in `summaries` */
    char *failure;               /* a step's failure message, the fault that hit a request, or NULL */
    struct bytes *words;         /* arguments, pointing into `data`; see recording_parse_requests */
    struct bytes *outline; /* the words that the consuming `expect` described (request_pattern.h), or NULL */
    uint32_t word_count;
    uint32_t outline_count;
    size_t size;
    char data[]; /* NUL-terminated payload */
};

/* Starts recording a cluster whose nodes are already running. `config` is the configuration text from the
 * cluster's options, or NULL. Jobs loaded from an earlier process's files are not recorded. */
struct recording *recording_new(struct mockd *cluster, const char *config);

/* Frees the recording. Must be called after the cluster's sessions are freed. Does nothing if passed NULL. */
void recording_free(struct recording *recording);

/* Appends an event. Eviction happens first, so the new event is kept even if it exceeds the size limit. */
struct recorded_event *recording_add_event(struct recording *recording, struct recorded_conn *conn,
                                           enum recorded_kind kind, struct bytes data);

/* Records the start of a step. The returned event remains valid until the caller clears is_running. */
struct recorded_event *recording_add_step(struct recording *recording, const char *text);

/* Splits all recorded requests into arguments. Call this before reading event->words. Parsing is deferred to
 * save time and memory, because most recordings are never read. */
void recording_parse_requests(struct recording *recording);

/* Adds all RECORDED_REQUEST and RECORDED_WAITING events to request_index, and keeps it up to date from then
 * on. This also parses their words. */
void recording_index_requests(struct recording *recording);

/* Returns the command name of a request, without parsing its other words. */
struct bytes recording_get_command_name(const struct recorded_event *request);

/* Moves the event from the recording's size limit to that of idle polls. */
void recording_mark_idle_poll(struct recording *recording, struct recorded_event *event);

/* Summarizes a RECORDED_REQUEST event. The result is valid until the event is dropped. */
struct request_summary recording_summarize_request(const struct recording *recording,
                                                   struct recorded_event *request);

struct expect_state *recording_get_expect_state(const struct recording *recording, int node,
                                                const struct command *command);

/* Returns true if any `expect` step has consumed `request`, whose command must be `command`. */
bool recording_is_consumed(const struct recording *recording, const struct recorded_event *request,
                           const struct command *command);

void recording_drop_event(struct recording *recording, struct recorded_event *event);

/* Frees the connection if it has ended and none of its events remain. */
void recording_free_conn_if_unused(struct recorded_conn *conn);

/* ---- recording_observer.c ---- */

struct observer recording_make_observer(struct recording *recording);

/* Records a request that the client `name` could not send because the node refused the connection. */
void recording_add_refused_request(struct recording *recording, int node, const char *name,
                                   struct bytes request);

/* Makes the requests that have arrived in `session` but have not run count for `expect`, as they do anyway
 * once the session closes. Adds a RECORDED_WAITING event for each, and increments its command's counter. */
void recording_add_waiting_requests(struct recording *recording, struct session *session);

/* Records the requests and closes that are still waiting for a suspended node or behind a blocked request, so
 * that a saved scenario ends in the cluster's current state. They may yet run, so call
 * recording_drop_pending_input before the cluster continues. */
void recording_add_pending_input(struct recording *recording);
void recording_drop_pending_input(struct recording *recording);

#endif
