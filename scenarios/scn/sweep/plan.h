/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_PLAN_H
#define SCN_SWEEP_PLAN_H

/* Which faults a sweep tries, and where. */

#include "mockd/base/value.h"
#include "scenarios/scn/runner/text.h"
#include "scenarios/scn/sweep/fault.h"

/* Clients send these when they connect. With a real server only the first of each is struck. */
#define SETUP_COMMANDS "HELLO,AUTH,CLIENT,INFO,SELECT,COMMAND,PING,SCRIPT,EVALSHA"

/* A request of the test, in a run without a fault. */
struct request {
    uint64_t connection;   /* its number, from 1 */
    uint64_t opened_after; /* how many requests came before that connection was opened */
    struct bytes node;
    struct bytes command; /* its name, see command_shorten; of a simulated cluster in capital letters, and
                           * empty if Disque has no such command */
    uint64_t earlier;     /* how many requests with the same command came before it */
    uint64_t earlier_of_workers;
    bool is_first; /* it is the first request on its connection */

    /* Only with a real server: */
    int depth;              /* 0: the test sends it; else a worker, see client_processes_depth */
    bool can_write;         /* the command can change data, and is not only queued by MULTI */
    struct bytes previous;  /* the command before it on its connection; empty: it is the first */
    bool is_new_point;      /* nobody at this depth has sent the same two commands before */
    bool is_new_connection; /* no earlier connection at this depth started with this command */
    uint64_t rank;          /* how many requests with the same command are more useful to hit than this one */
};

enum trial_result {
    TRIAL_SKIPPED,   /* it was not run, or not to its end yet */
    TRIAL_CANCELLED, /* the sweep was stopped before its end */
    TRIAL_PASSED,
    TRIAL_FLAKY,        /* it failed beside others, and passed alone, four times */
    TRIAL_MISSED,       /* it passed, but the fault did not strike */
    TRIAL_UNSUPERVISED, /* the worker was killed, and no other one came */
    TRIAL_HUNG,         /* it did nothing for too long */
    TRIAL_RACE,         /* alone, it failed only sometimes */
    TRIAL_FAILED,       /* the test says so */
    TRIAL_ADDED_TWICE,  /* the test is content, but a job was added twice */
    TRIAL_LOST,         /* the test is content, but a job was not added, or not delivered */
    TRIAL_RESULT_COUNT,
};

/* A run of the test with a fault: where it strikes, what it does, and what came of it. */
struct trial {
    struct fault fault;            /* its kind is NULL in a run without a fault, or with another step */
    struct bytes command;          /* the command at which it strikes, or "connect" */
    uint64_t number;               /* the number of that command, or of the connection, from 1 */
    const char *title;             /* "reply-lost at ADDJOB 2"; without a fault "" */
    const char *step;              /* the fault in words, see fault_print; or "" */
    const struct request *request; /* which the fault hits, or the first on the connection; or NULL */
    struct bytes victim;           /* the command of that request */
    int64_t timeout_us;            /* the run is hung if it does nothing new for so long */
    /* The first trial with an open-ended fault at `victim`, or NULL. If this trial's fault is open-ended, the
     * first one with the same fault. */
    const struct trial *first_open_ended;

    /* After the run: */
    enum trial_result result;
    struct buffer failure_summary; /* it did not pass: "exit status 1" */
    struct buffer output;          /* what the test has printed, but does not print without a fault */
    struct buffer cause;           /* what went wrong: failures with the same cause look alike */
    const struct trial *group;     /* the first failure that looks like this one */
    struct buffer job_diagnoses;   /* what happened to the jobs */
    struct buffer transcript;      /* what clients and nodes said when the fault struck, as a scenario */
    struct buffer excerpt;         /* for the page: the same in more detail, see verdict_add_excerpt */
    struct buffer printed;         /* for the page: the end of what the test has printed */
    int64_t took_us;               /* from before the start of its server to the end of the test */
    bool started;
    bool reproduced;        /* alone, it had this result too */
    bool is_announced;      /* it was printed when it was found */
    struct trial *rerun;    /* its repetition, until that is over; or NULL */
    struct trial *original; /* the trial of which it is the repetition; or NULL */
    int passed_on_rerun;    /* how many repetitions have passed */
    bool was_resent;        /* the test has sent the request again that the fault has hit */
    bool is_accepted;       /* it did not pass, but --allow or the file of --allow-file names it */
};

static inline bool trial_has_failed(const struct trial *trial)
{
    return trial->result > TRIAL_UNSUPERVISED;
}

/* True if the fault lasts as long as the client waits for the reply. */
static inline bool trial_is_open_ended(const struct trial *trial)
{
    return trial->fault.kind != NULL && trial->fault.kind->is_open_ended;
}

/* True if clients cannot connect for some time, perhaps to any node. */
static inline bool trial_refuses_clients(const struct trial *trial)
{
    return trial->fault.kind != NULL && trial->fault.kind->site >= BEFORE_CONNECTION;
}

/* True if the trial ran and its fault was injected at `request`. */
static inline bool trial_hit_request(const struct trial *trial)
{
    return trial->fault.kind->site == AT_REQUEST && trial->result >= TRIAL_PASSED &&
           trial->result != TRIAL_MISSED;
}

/* True if they have the same fault at the same command, whichever number it has. */
static inline bool trials_are_same_kind(const struct trial *a, const struct trial *b)
{
    return a->fault.kind == b->fault.kind && bytes_equal(a->command, b->command);
}

/* What a sweep has hit. A place is a command, who sends it, and the command before it on the connection. */
struct coverage {
    size_t points;
    size_t hit;
    const struct request *missed; /* the most useful place that was not hit; or NULL */
    uint64_t occurrence;          /* --quick hits `missed` with this seed */
};

struct plan {
    struct arena arena;       /* has what outlives a run */
    struct request *requests; /* what the test sends in a run without a fault */
    size_t request_count;
    struct trial *trials;
    size_t count;
    const char *only;         /* names of faults and commands; "": all */
    const char *nodes;        /* the names of all nodes: "A B C" */
    bool is_real;             /* the test runs with a real server */
    bool uses_disque;         /* the test sends ADDJOB, GETJOB or ACKJOB */
    struct value unsupported; /* the reply to `unsupported` of a real server; else empty */
    uint64_t sample; /* only the trial with this number for each pair of a fault and a command; 0: all */
};

/* "failed", "added twice" and so on */
const char *trial_result_name(int result);

/* What has happened, for results that are neither a success nor a failure; else NULL. */
const char *trial_result_meaning(int result);

/* Sets the plan's requests to those in the reply to `requests`. `write-commands` is the reply of a real
 * server to that question. Both are in the plan's arena. */
void plan_read_requests(struct plan *plan, const struct value *reply, const struct value *write_commands);

/* Returns false and an error if `plan->only` has a word that is neither a fault nor the command of a request.
 */
bool plan_check_only(const struct plan *plan, struct buffer *error);

/* Adds a trial for each fault at each request and connection; with a real server, at the two most useful
 * requests of each command at most. */
void plan_make(struct plan *plan);

/* True if no earlier trial in the plan has the same fault and command as `trial`. */
bool plan_is_first_of_kind(const struct plan *plan, const struct trial *trial);

/* With a real server: what the trials have hit. */
struct coverage plan_measure_coverage(const struct plan *plan);

/* Returns the trial with this step; or NULL. */
const struct trial *plan_find_step(const struct plan *plan, const char *step);

/* True if `trial` can be skipped: an earlier trial hung on the same open-ended fault and command. */
bool plan_skips(const struct plan *plan, const struct trial *trial);

/* Returns the same trial, which was not run yet. */
struct trial trial_rerun(const struct trial *trial);

/* Frees the texts that a run has left. */
void trial_reset(struct trial *trial);
void plan_fini(struct plan *plan);

#endif
