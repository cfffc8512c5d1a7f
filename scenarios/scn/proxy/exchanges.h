/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_EXCHANGES_H
#define SCN_PROXY_EXCHANGES_H

/* What a test has sent to a real server in one trial, what came of it, and what the proxy did with it. */

#include "mockd/base/arena.h"
#include "mockd/base/vars.h"
#include "scenarios/scn/proxy/command_name.h"
#include "scenarios/scn/proxy/proxy_step.h"

/* Who sends a request. */
struct sender {
    uint64_t connection;   /* its number, from 1 */
    uint64_t opened_after; /* how many requests came before that connection was opened */
    int process;           /* see client_processes_find */
    int depth;             /* see client_processes_depth */
};

/* A step of the proxy that waits for its request. */
struct waiting_step {
    struct waiting_step *next; /* an older one */
    struct bytes name;         /* for `hits` and `cancel`; may be empty */
    struct bytes text;
    struct proxy_step step;
    uint64_t candidates; /* requests so far that it could hit */
    uint64_t hits;       /* of these */
    bool has_ended;      /* it hits no more */
};

/* A request and its reply. */
struct exchange {
    struct sender sender;
    int64_t at_us;
    struct bytes name;           /* see command_name */
    struct bytes request;        /* as people read it. Its begin and a hash, if it is long */
    struct bytes reply;          /* likewise, without the hash; empty: there is none */
    const struct action *action; /* what the proxy does with it; NULL: it passes it on */
    struct waiting_step *cause;  /* the step of that action */
    bool is_undecided;           /* the reply decides whether it is hit */
    bool done;                   /* it has its reply, or will never have one */
};

struct exchanges {
    struct arena arena; /* has all that follows */
    struct exchange **list;
    size_t count;
    struct scripts scripts;
    struct vars passwords;      /* see name_password */
    struct waiting_step *steps; /* the newest first */
    /* It serves `scn proxy`, not a sweep. Then an action on the reply waits for one that has something in it:
     * else it would hit a worker that polls and finds no job, and a test that wants to lose a job would pass.
     * And the transcript leaves out what a client repeats. */
    bool is_for_fixture;
    bool has_refused; /* a server that was demoted or is full has refused something */
};

/* Forgets everything, and adds the steps of the trial, with `then` between them; or none. Returns false and
 * an error reply if one is not for a real server. */
bool exchanges_begin(struct exchanges *all, struct bytes steps, struct buffer *error);

/* Adds a step that hits requests from now on. Returns it, or NULL and the reason why it is none. */
struct waiting_step *exchanges_add_step(struct exchanges *all, struct bytes name, struct bytes text,
                                        struct buffer *error);

/* Returns the newest step of this name, or NULL. */
struct waiting_step *exchanges_find_step(const struct exchanges *all, struct bytes name);

/* Returns how many requests this step has hit with an effect. */
uint64_t exchanges_count_hits(const struct exchanges *all, const struct waiting_step *step);

/* Adds a request, and finds out whether a step hits it. If it is undecided, exchanges_end does. */
struct exchange *exchanges_add(struct exchanges *all, int64_t now_us, const struct sender *sender,
                               const struct bytes *argv, size_t argc);

/* Ends the exchange with this reply, or replaces the reply that it had. */
void exchanges_end(struct exchanges *all, struct exchange *exchange, struct bytes reply);

/* Append what mockd replies to `requests` and `transcript COUNT`. Requests also have the fields `process`,
 * `depth`, `is-queued` by MULTI, and `is-chosen`, which is 1 even if nobody can see yet what comes of it. */
void exchanges_list(const struct exchanges *all, struct buffer *out);
void exchanges_print(const struct exchanges *all, uint64_t count, struct buffer *out);

void exchanges_fini(struct exchanges *all);

#endif
