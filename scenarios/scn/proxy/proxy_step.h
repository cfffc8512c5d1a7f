/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_PROXY_STEP_H
#define SCN_PROXY_PROXY_STEP_H

/* The fault steps that the proxy supports. They use mockd's step syntax:
 *
 *     fault any on LPUSH after 1 : truncate 3   triggered by the test's second LPUSH
 *     fault any always : delay 300ms            triggered by every command
 *     refuse A for 10s                          runs immediately, as do `ignore A for` and `restart for`
 *
 * To add an action, write a handler and add a row to the table in proxy_step.c. If the action has a duration,
 * as `oom` does, also clear its state in proxy_start_trial and expire it in proxy_run. */

#include "mockd/base/bytes.h"

struct exchange;
struct link;
struct proxy;
struct proxy_step;

/* The condition under which an action counts as having had an effect. */
enum hit_condition {
    HIT_ON_COMPLETION, /* the reply has arrived or will never arrive */
    HIT_ON_CONNECT,    /* a client connected after the action was applied */
    HIT_ON_REFUSAL,    /* the server rejected a request after the action was applied */
};

/* Describes how a fault handles the target request and its reply. */
struct action {
    const char *name; /* action name, e.g. "truncate 3"; ends with a space if it takes a duration */

    /* Optional handler called before the request is forwarded. `link` is NULL for a standalone step. */
    void (*on_request)(struct proxy *proxy, struct link *link, const struct proxy_step *step);

    /* Optional handler called instead of forwarding the reply, once all earlier replies have been forwarded.
     * The handler may forward the reply itself. `reply` is empty if the server never saw the request. */
    void (*on_reply)(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply);

    const char *replacement; /* request to send instead; "" sends nothing and NULL sends the original */
    bool drops_rest;   /* discard later requests, even buffered ones, to keep the outcome deterministic */
    bool workers_only; /* target only workers, i.e. processes started by another client */
    enum hit_condition hit_condition;
    const char *transcript_prefix; /* prefix for the reply in the transcript, e.g. "lost: ", or NULL */
    const char *no_reply_text;     /* transcript text for a missing reply; NULL means "no reply" */
};

struct proxy_step {
    const struct action *action; /* action to apply, or NULL */
    int64_t duration_us;         /* duration of the action; defaults to ACTION_DURATION_US */
    bool needs_request;          /* true for a `fault` step, which is triggered by a request */
    struct bytes command;        /* target command, or empty to match any command */
    uint64_t after;              /* number of matching requests to skip (see also `workers_only`) */
    uint64_t count;              /* maximum number of times to apply the action */
    struct bytes error;          /* reply sent by the `error` action, e.g. "-OOM no memory" */
};

/* Default time for which a server stays down or out of memory. The value is deliberately not round, so that
 * the fault does not end at the same moment as a client timeout. */
#define ACTION_DURATION_US 1300000

/* Removes and returns the first step from a list of steps separated by `then`. */
struct bytes proxy_step_next(struct bytes *steps);

/* Parses a step, which borrows from `text`. If the step is unsupported, sets `error` and returns false. */
bool proxy_step_parse(struct bytes text, struct proxy_step *step, struct buffer *error);

#endif
