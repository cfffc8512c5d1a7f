/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_SCENARIO_H
#define SCN_RUNNER_SCENARIO_H

/* A scenario file, parsed. */

#include "mockd/base/pattern.h"
#include "mockd/mockd.h"

/* What is written under a step. */
enum expect_kind {
    EXPECT_NO_ERROR, /* nothing is written: any reply but an error passes */
    EXPECT_VALUE,
    EXPECT_BLOCKED,
    EXPECT_LATER,
    EXPECT_NOTHING,
    EXPECT_CLOSED,
    EXPECT_RESET,
    EXPECT_REFUSED,
    EXPECT_KIND_COUNT,
};

struct expect {
    enum expect_kind kind;
    struct pattern pattern; /* EXPECT_VALUE: what the reply must match */
    struct bytes source;    /* as written, perhaps on several lines; empty for EXPECT_NO_ERROR */
};

struct line_kind;

struct step {
    const struct line_kind *kind;
    int line;
    struct bytes source; /* the line as written */
    struct expect expect;

    int client;           /* index in scenario->clients, if it is a step on a client */
    struct words words;   /* its arguments */
    int64_t duration_us;  /* how long `wait` waits, or a command under `within` is repeated */
    int64_t turns;        /* how often the steps of `repeat` run */
    struct bytes counter; /* the variable after `as` of `repeat`, or empty */
    size_t end;           /* the index of the `end` of `repeat` */
};

struct scenario {
    struct buffer error; /* why it must not run: "FILE:LINE:COLUMN: ..."; or empty */
    struct arena arena;  /* everything below is allocated in it */
    const char *path;
    struct bytes source;          /* the whole file */
    struct bytes title;           /* the first comment, or empty */
    struct mockd_options cluster; /* seed 0: the file does not give one */
    int64_t reply_timeout_us;     /* the longest wait for a reply; -1: the file does not say */
    bool allow_unfinished;        /* faults may be unused and background clients running when it ends */
    struct step *steps;
    size_t step_count;
    struct scenario_client {
        struct bytes name; /* as in the file: "A.worker" for a connection, "w" for a client of the library */
        int node;          /* the node to which the connection leads; -1: it is a client of the library */
    } * clients;           /* in the order of the file */
    size_t client_count;
    double wait_us;     /* what all `wait` steps take together */
    int mock_only_line; /* where the first step is that only a simulated cluster can do; 0: nowhere */
};

/* The index of the client with this name, or -1. */
int scenario_find_client(const struct scenario *scenario, struct bytes name);

/* Adds a client, whose name must be new. Returns its index. */
int scenario_add_client(struct scenario *scenario, struct bytes name, int node);

/* Returns where the text has $name or ${name}, or NULL. */
const char *variable_find(struct bytes text, struct bytes name);

/* Parses the content of a file; `path` is only copied. */
struct scenario *parse_scenario(const char *path, const void *bytes, size_t size);

/* `scenario` may be NULL. */
void scenario_free(struct scenario *scenario);

#endif
