/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_STEPS_H
#define SCN_RUNNER_STEPS_H

/* The steps of a scenario. Those about the cluster, such as `crash` and `partition`, are in mockd/steps. To
 * add another one, add a row to the table in steps.c, a function that parses it and one that runs it. */

#include "scenarios/scn/runner/scenario.h"

struct run;
struct target_node;

#define REPEATS_MAX 32 /* inside each other */

/* The state of the parser while it parses a step. The cursor is after the words that name the step, and ends
 * with the line. */
struct parser {
    struct scenario *scenario;
    struct cursor cursor;
    struct step *step;
    const char *within_at; /* a `within` that still needs its command, or NULL */
    int64_t within_us;

    struct {
        size_t step; /* its index */
        size_t mark; /* names bound later are unbound at `end` */
    } repeats[REPEATS_MAX];
    size_t depth; /* how many repeats are open */
};

/* Binds $A.id and so on. Without `nodes`, their values are not known yet. */
void bind_nodes(struct vars *vars, const struct target_node *nodes, int count);

/* An error if there is anything left on the line. */
bool parse_end_of_line(struct parser *parser);

/* Parses the rest of a line into parser->step. If there is an error, stores it in the cursor and returns
 * false. */
typedef bool line_parse_fn(struct parser *parser);

/* Runs a step. If it fails, stores the failure in `run` and returns false. */
typedef bool line_run_fn(struct run *run, const struct step *step);

/* How a step begins. */
enum line_subject {
    STEP_BARE,   /* the line begins with the step's own word: `wait 1s` */
    STEP_NODE,   /* the line begins with a connection: `A.worker> …`, `A close` */
    STEP_CLIENT, /* the line begins with a client: `w: …` */
};

enum line_flags {
    STEP_MOCK_ONLY = 1 << 0,  /* only a simulated cluster can do it */
    STEP_CAN_FAIL = 1 << 1,   /* !name may be expected */
    STEP_COLLECTS = 1 << 2,   /* it reads the result of a blocked command */
    STEP_CAN_REPEAT = 1 << 3, /* it may follow `within` */
};

/* What may be expected of a step, as a bit mask. */
#define EXPECTS(what) (1u << EXPECT_##what)

struct line_kind {
    enum line_subject subject;
    const char *word; /* the step's name, or what follows its subject */
    unsigned flags;
    unsigned expects; /* 0: nothing may be written under it */
    line_parse_fn *parse;
    line_run_fn *run;  /* NULL: only the parser needs the step */
    const char *usage; /* NULL: mockd_step_usage has it */
};

/* The kind of step that begins with this word, or NULL. */
const struct line_kind *line_kind_find(enum line_subject subject, struct bytes word);

/* The syntax of each step, also of those that mockd runs; NULL after the last. */
const char *line_usage(int index);

#endif
