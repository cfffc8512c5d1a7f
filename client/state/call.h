/* SPDX-License-Identifier: MIT */
#ifndef DISQ_STATE_CALL_H
#define DISQ_STATE_CALL_H

/* A call is one command that the user started. It sends one request to each node that it goes to, usually
 * one. A call is begun, sent, done when all its requests are, and finished when the user fetched the result.
 * Finished calls are reused. */

#include "client/base/conn.h"
#include "client/state/client.h"

/* ---- Commands ---- */

enum disq_command_flags {
    DISQ_IDEMPOTENT = 1,     /* may be sent again if the reply was lost */
    DISQ_CREATES = 2,        /* adds a job: a lost reply is DISQ_MAYBE_SENT */
    DISQ_READS = 4,          /* goes to the reading node, and to another one after -LEAVING */
    DISQ_RETURNS_ERRORS = 8, /* an error reply does not make the call fail */
    DISQ_ACKS = 16,          /* also goes to the node that created the job */
    DISQ_ACKS_AGAIN = 32,    /* to a third node instead: see disq_ackjob_again_start */
};

/* The type of a call's result. Each has a disq_finish_… function. */
enum disq_result {
    DISQ_RESULT_NONE,
    DISQ_RESULT_NUMBER,
    DISQ_RESULT_ID,
    DISQ_RESULT_JOBS,
    DISQ_RESULT_REPLY,
    DISQ_RESULT_HELLO,
};

struct disq_command {
    const char *name;
    unsigned flags;
    enum disq_result result;

    /* Stores the result in request->call. 0, DISQ_PROTOCOL or DISQ_NO_MEMORY. */
    int (*on_reply)(struct disq_request *request, struct disq_conn *conn, const struct disq_reply *reply);
};

/* ---- Requests ---- */

enum disq_request_state {
    DISQ_REQUEST_WAITING, /* it waits for a connection */
    DISQ_REQUEST_SENT,
    DISQ_REQUEST_DONE,
};

struct disq_request {
    struct disq_expected reply;
    struct disq_request *next;
    struct disq_call *call;
    struct disq_node *node;  /* NULL: the home node or, for DISQ_READS, the reading node */
    struct disq_node *other; /* for the same job IDs: the node of the twin or, without one, the node to try if
                                `node` cannot be reached. NULL: any node */
    struct disq_request *twin; /* the same acknowledgement to the other node, deliverer or origin. Or NULL */
    enum disq_request_state state;
    bool is_undecided; /* never sent: it only keeps job IDs until disq_routes_decide */
    bool is_copy;      /* its result does not count, only that of its twin */
    bool was_lost;     /* sent before, and the reply was lost: the command may have been executed */
    int resends;
    int refusal;    /* why the last node refused it (-LEAVING or -NOREPL), or 0 */
    int rc;         /* the result of the request, once it is done */
    int64_t number; /* the number that the reply has, if it is one */

    struct disq_writer writer; /* the command. Keeps its buffer when the request is reused */
    struct disq_heap unsent;   /* in a heap while DISQ_REQUEST_WAITING; the key is the send order */
};

/* ---- Calls ---- */

struct disq_call {
    struct disq_call *next, *previous;
    struct disq *client;
    const struct disq_command *command;
    uint64_t serial; /* 1, 2, 3, … in the order of the calls */
    struct disq_request *requests;
    bool is_done;
    bool allow_resend; /* the user allows to send it again, though the command is not idempotent */
    int rc;
    int64_t started_at_us;

    disq_done *done; /* the function that disq_on_done has set, until it is called; or NULL */
    void *done_ctx;  /* passed to `done`; a worker stores its slot here instead */

    int64_t timeout_ms;       /* how long a reply may take. Below 0: for ever */
    size_t server_timeout_at; /* where the command has GETJOB's TIMEOUT, which is shorter when the request is
                                 sent again. 0: none */

    int64_t number;                 /* the result: the sum of the requests' numbers, one of these, or `id` */
    const struct disq_reply *reply; /* the reply, in the arena */
    struct disq_job *jobs;

    struct disq_arena arena;   /* this field and those below are not cleared when a call is reused */
    struct disq_hello hello;   /* its nodes are in the arena */
    char id[DISQ_ID_SIZE + 1]; /* ADDJOB: the job's ID. QSCAN, JSCAN: the ID of the node that replied */
    char error_text[DISQ_ERROR_TEXT_SIZE]; /* what disq_error_text returns. "": nothing yet */
};

/* For a client whose options are invalid: returns DISQ_INVALID and says why. */
int disq_call_refuse(struct disq *client);

/* Creates a call without requests. 0, DISQ_INVALID if client is NULL, DISQ_BACKLOG_FULL or
 * DISQ_NO_MEMORY. End it with disq_call_send. */
int disq_call_begin(struct disq *client, const struct disq_command *command, struct disq_call **call);

/* Adds a request whose writer already contains the command's name. NULL: out of memory. */
struct disq_request *disq_call_add(struct disq_call *call, struct disq_node *node);

/* Queues the call; disq_scheduler_step sends it. If rc is not 0, drops the call instead. Returns rc, or
 * DISQ_NO_MEMORY if a request is incomplete for want of memory. */
int disq_call_send(struct disq_call *call, int rc);

/* Makes an unsent request runnable: the next disq_scheduler_step tries to send it. */
static inline void disq_request_schedule(struct disq_request *request)
{
    disq_heap_insert(&request->call->client->runnable, &request->unsent, request->unsent.key);
}

/* Marks the call as done with this result, and reports DISQ_EVENT_DONE. */
void disq_call_done(struct disq_call *call, int rc);

/* Sets the text for disq_error_text, unless there is one. */
void disq_call_set_text(struct disq_call *call, const char *text);

/* Removes a finished call from the calls under way. Its results stay valid until the next disq_call_finish.
 * Returns the call's rc. */
int disq_call_finish(struct disq_call *call);

/* The serial number of the oldest call that is not done, or that of the next call: then all are done. */
static inline uint64_t disq_calls_oldest(const struct disq *client)
{
    return client->oldest_active != NULL ? client->oldest_active->serial : client->call_serial + 1;
}

/* Runs callbacks as disq_dispatch does. Returns false if one of them freed the client. */
bool disq_calls_dispatch(struct disq *client);

/* Ends and frees all calls. Their functions are called. */
void disq_calls_fini(struct disq *client);

#endif
