/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_PROXY_STEP_H
#define SCN_PROXY_PROXY_STEP_H

/* The steps that the proxy of a real server takes, in the words of mockd:
 *
 *     fault any on LPUSH after 1 : truncate 3     an action at the second LPUSH of the test
 *     fault any always : delay 300ms         at each command
 *     refuse A for 10s                       needs no request, nor do `ignore A for` and `restart for`
 *
 * To add an action, add a row to the table in proxy_step.c, and a function above it. If it lasts, as `fill`
 * does, proxy_begin and proxy_run in proxy.c have to know when it ends. */

#include "mockd/base/bytes.h"

struct exchange;
struct link;
struct proxy;
struct proxy_step;

/* When the conversation shows that an action has had an effect. */
enum hit_condition {
    HIT_ON_COMPLETION, /* the request has its reply, or will never have one */
    HIT_ON_CONNECT,    /* somebody has connected since */
    HIT_ON_REFUSAL,    /* the server has refused a request since */
};

/* What the proxy does with the request that is hit, and with its reply. */
struct action {
    const char *name; /* all that stands behind the colon, such as "truncate 3". If it ends with a blank, a
                         duration follows */

    /* Called before the server gets the request; or NULL. `link` is NULL if there is no request. */
    void (*on_request)(struct proxy *proxy, struct link *link, const struct proxy_step *step);

    /* When the reply has come, and those before it have been passed on. The function may pass the reply on.
     * Without a reply, as the server did not get the request, `reply` is empty. NULL: the reply is passed on.
     */
    void (*on_reply)(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply);

    const char *instead; /* the server gets this in place of the request; "": nothing; NULL: the request */
    bool drops_rest;   /* the server gets nothing that the client sends after the request, even if the client
                        * has sent it already. So it does not depend on time what takes effect */
    bool hits_workers; /* it hits only requests of workers: processes that another client has started */
    enum hit_condition hit_condition;
    const char *transcript_prefix; /* stands before the reply in the transcript, such as "lost: "; or NULL */
    const char *ending;            /* stands there if there is no reply; NULL: "no reply" */
};

struct proxy_step {
    const struct action *action; /* NULL: none */
    int64_t lasts_us;            /* the duration behind its name; or ACTION_LASTS_US */
    bool needs_request;          /* it begins with `fault` */
    struct bytes command;        /* the command that it hits; empty: any */
    uint64_t after;              /* so many of these commands come before; of workers, if it hits only them */
    uint64_t count;              /* how many it hits then */
    struct bytes error;          /* the error reply, such as "-OOM no memory", of `error "-OOM no memory"` */
};

/* For how long a server is down or without memory, if nothing else is said. No round number, so that this
 * does not end just when a timeout of the client does. */
#define ACTION_LASTS_US 1300000

/* Removes the first of some steps with `then` between them, and returns it. */
struct bytes proxy_step_next(struct bytes *steps);

/* Reads a step, and borrows its words. Returns false and an error if it is not for a real server. */
bool proxy_step_read(struct bytes text, struct proxy_step *step, struct buffer *error);

#endif
