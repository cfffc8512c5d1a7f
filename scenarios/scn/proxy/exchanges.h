/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_EXCHANGES_H
#define SCN_PROXY_EXCHANGES_H

/* Records the requests sent to a real server during one trial, with their replies and any injected faults. */

#include "mockd/base/arena.h"
#include "mockd/base/vars.h"
#include "scenarios/scn/proxy/command_name.h"
#include "scenarios/scn/proxy/proxy_step.h"

/* The connection and process that sent a request. */
struct sender {
    uint64_t connection;   /* connection number, 1-based */
    uint64_t opened_after; /* number of requests recorded before the connection opened */
    int process;           /* index returned by client_processes_find, or -1 */
    int depth;             /* 0 for the test, > 0 for a worker; see client_processes_depth */
};

/* A step that has been added to the trial, together with its trigger state. */
struct active_step {
    struct active_step *next; /* next older step */
    struct bytes name;        /* name used by `hits` and `cancel`; may be empty */
    struct bytes text;
    struct proxy_step step;
    uint64_t candidates; /* number of matching requests so far */
    uint64_t hits;       /* number of requests that triggered the step */
    bool canceled;       /* true if `cancel` has disabled the step */
};

struct exchange {
    struct sender sender;
    int64_t at_us;
    struct bytes name;           /* command name, as returned by command_derive_name */
    struct bytes request;        /* human-readable request; if long, a prefix and a hash */
    struct bytes reply;          /* human-readable reply, possibly truncated; empty if there is none */
    const struct action *action; /* fault action to apply, or NULL to forward the request unchanged */
    struct active_step *cause;   /* step that supplied `action` */
    bool is_undecided;           /* true if the reply determines whether a fault is injected */
    bool done;                   /* true if the reply has arrived or will never arrive */
};

struct exchanges {
    struct arena arena; /* storage for the exchanges, scripts and steps */
    struct exchange **list;
    size_t count;
    struct scripts scripts;
    struct vars passwords;     /* placeholders assigned by password_print_placeholder */
    struct active_step *steps; /* list of steps, newest first */
    /* True for `scn proxy`, false for a sweep. With a fixture, faults on replies skip empty replies.
     * Otherwise, the fault could hit an empty poll, and a test of job loss would pass by accident. The
     * transcript also omits repeated exchanges. */
    bool is_for_fixture;
    bool has_refused; /* true if the server has rejected a request as read-only or out of memory */
};

/* Clears all state and adds the trial's `steps`, which are separated by `then` and may be empty. If a step is
 * not supported with a real server, appends an error reply and returns false. */
bool exchanges_reset(struct exchanges *all, struct bytes steps, struct buffer *error);

/* Adds and returns a step for future requests. If `text` is invalid, sets `error` and returns NULL. */
struct active_step *exchanges_add_step(struct exchanges *all, struct bytes name, struct bytes text,
                                       struct buffer *error);

struct active_step *exchanges_find_step(const struct exchanges *all, struct bytes name);

/* Returns the number of requests on which the step had an observable effect. */
uint64_t exchanges_count_hits(const struct exchanges *all, const struct active_step *step);

/* Records a request and checks whether it triggers a step. If that depends on the reply, the check is
 * deferred to exchanges_record_reply. */
struct exchange *exchanges_add(struct exchanges *all, int64_t now_us, const struct sender *sender,
                               const struct bytes *argv, size_t argc);

/* Completes the exchange with `reply`, replacing any reply recorded earlier. */
void exchanges_record_reply(struct exchanges *all, struct exchange *exchange, struct bytes reply);

/* Build the replies to `requests` and `transcript COUNT` in mockd's format. Requests have the extra fields
 * `process`, `depth`, `is-queued` (by MULTI) and `is-chosen` (targeted by a fault, even without effect). */
void exchanges_list(const struct exchanges *all, struct buffer *out);
void exchanges_print(const struct exchanges *all, uint64_t count, struct buffer *out);

void exchanges_fini(struct exchanges *all);

#endif
