/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_INJECTION_H
#define SCN_SURVIVE_INJECTION_H

/* The faults that can strike a scenario, and the moments at which they do. */

#include "scenarios/scn/runner/scenario.h"

/* What a fault strikes. */
enum injection_target {
    TARGET_NODE,    /* each node, at each moment */
    TARGET_MESSAGE, /* each message between nodes, when it is sent */
    TARGET_REQUEST, /* the connection of each request */
    TARGET_CLIENT,  /* each client, between two of its steps */
};

struct injection_kind {
    const char *name;  /* its name in --only */
    const char *title; /* "a node crashes" */
    enum injection_target target;
    const char *step; /* the step that strikes the node %s */
    bool lasts;       /* it is tried for each of struct durations */
};

enum { INJECTION_KIND_COUNT = 9 };
extern const struct injection_kind injection_kinds[INJECTION_KIND_COUNT];

/* A fault at a moment. */
struct injection {
    int kind;         /* index in injection_kinds */
    int step;         /* it strikes before this step of the scenario, by index; */
    int64_t after_us; /* or, if this is not 0, so much later */
    int64_t at_us;    /* since the scenario began */
    int64_t lasts_us; /* INT64_MAX: until the cluster is repaired */
    int client;       /* the index of the client that dies; otherwise -1 */
    char line[80];    /* the step that causes it, such as "crash A", without its duration and other nodes */
};

enum { INJECTION_CLIENTS_MAX = 32 }; /* others never die */

/* Writes the line that a scenario with so many nodes needs before the step. */
void injection_format(const struct injection *injection, int nodes, struct buffer *line);

/* True if `second` strikes later. Of two faults at the same moment, the first by name comes first. */
bool injection_follows(const struct injection *first, const struct injection *second);

struct injection_list {
    struct arena arena;     /* of the list; free it with arena_fini */
    struct injection *list; /* the earliest first */
    size_t count;
    size_t points[TARGET_CLIENT + 1]; /* by enum injection_target: at how many moments faults strike */
};

/* Something that has happened in a run. */
struct injection_point {
    enum injection_target what; /* TARGET_NODE: any event. TARGET_CLIENT: a step begins */
    int step;                   /* the step of the scenario that was running */
    int64_t after_us;           /* since that step began */
    int64_t at_us;              /* since the scenario began */
    char from[8], to[8];        /* nodes */
    char type[12];              /* the type of the message */
    unsigned count;             /* it is the N-th such message of this instant, or request of this step */
    bool is_command;            /* TARGET_CLIENT: the step sends something */
    unsigned clients;           /* TARGET_CLIENT: those that have begun, as a bit mask */
};

struct injection_points {
    struct arena arena; /* of the list; free it with arena_fini */
    struct injection_point *list;
    size_t count;
};

/* Adds an event, unless nothing depends on it. `now` has the step and the times. */
void injection_points_add_event(struct injection_points *points, const struct mockd_event *event,
                                struct injection_point now);

void injection_points_add(struct injection_points *points, const struct injection_point *point);

/* How long faults last that end. */
struct durations {
    struct arena arena; /* of the list; free it with arena_fini */
    int64_t *list_us;
    size_t count;
};

void durations_add(struct durations *durations, int64_t duration_us);

/* The durations of this fault that make a difference. Nothing changes between two moments of a run in which
 * it lasts long: so it ends just before each of them, and just after. */
struct durations durations_new(const struct injection *injection, const struct injection_points *points);

/* All faults of the kinds in the bit mask, at all moments. One that ends is there once for each duration. */
struct injection_list injection_list_new(const struct injection_points *points,
                                         const struct scenario *scenario, const struct durations *durations,
                                         unsigned kinds);

#endif
