/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_SCENARIO_H
#define SCN_RUNNER_SCENARIO_H

/* The parsed form of a scenario file. */

#include "mockd/base/lang/pattern.h"
#include "mockd/harness.h"

enum expect_kind {
    EXPECT_NO_ERROR, /* no expectation given; any non-error reply passes */
    EXPECT_VALUE,
    EXPECT_BLOCKED,
    EXPECT_LATER,
    EXPECT_PIPELINED,
    EXPECT_NOTHING,
    EXPECT_CLOSED,
    EXPECT_RESET,
    EXPECT_REFUSED,
    EXPECT_KIND_COUNT,
};

struct expect {
    enum expect_kind kind;
    struct pattern pattern; /* reply pattern, for EXPECT_VALUE */
    struct bytes source;    /* source text, possibly multiline; empty for EXPECT_NO_ERROR */
};

struct line_kind;

struct step {
    const struct line_kind *kind;
    int line;
    struct bytes source; /* source text of the line */
    struct expect expect;

    int client;           /* index into scenario->clients, if the step uses a client */
    struct words words;   /* arguments */
    int64_t duration_us;  /* duration of a `wait`, or the time limit set by `within` */
    int64_t iterations;   /* for `repeat`: number of iterations */
    struct bytes counter; /* for `repeat`: name of the loop variable, or empty */
    size_t end;           /* for `repeat`: index of the matching `end` step */
};

/* What a recording says about the failure of its test. */
struct recorded_failure {
    bool has_test_failed;
    struct step location;    /* the comment with the last step that failed, or else the title */
    struct bytes step_error; /* that step's error, or empty if no step failed */
};

struct scenario {
    struct buffer error; /* parse error ("FILE:LINE:COLUMN: ..."), or empty if the scenario is valid */
    int error_line;
    struct arena arena; /* owns the memory of all fields below */
    const char *path;
    struct bytes source; /* contents of the file, up to the line of any error */
    struct bytes title;  /* text of the first comment, or empty */
    bool is_recording;   /* the file has the comment that mockd puts in a recording */
    int format;          /* format version of a recording; see migration.h */
    bool is_incomplete;  /* a recording that lacks its first requests or idle polls */
    bool is_from_real;   /* a recording that was made on real Disque */
    struct recorded_failure recorded_failure;
    struct mockd_options cluster; /* cluster options; the seed is 0 if unspecified */
    int64_t reply_timeout_us;     /* timeout for each reply */
    bool allow_unfinished;        /* allow unused faults and running background clients at the end */
    bool allow_any_close;         /* reopen a closed connection even if no step expected the close */
    struct step *steps;
    size_t step_count;
    struct scenario_client {
        struct bytes name; /* for example, "A.worker" for a connection or "w" for a disq client */
        int node;          /* index of the connection's node, or -1 for a disq client */
    } *clients;            /* in order of first appearance */
    size_t client_count;
    double wait_us; /* total duration of all `wait` steps, including repetitions */
};

/* Parses the contents of a scenario file without opening `path`. Gives up after `timeout_us` of real time,
 * unless that is 0. On failure, sets the result's `error`. */
struct scenario *parse_scenario(const char *path, struct bytes contents, int64_t timeout_us);

/* Frees the scenario. Does nothing if `scenario` is NULL. */
void scenario_free(struct scenario *scenario);

#endif
