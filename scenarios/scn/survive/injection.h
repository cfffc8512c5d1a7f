/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_INJECTION_H
#define SCN_SURVIVE_INJECTION_H

/* The faults that `scn survive` injects, and the points in a run at which it injects them. */

#include "scenarios/scn/runner/scenario.h"

enum injection_target {
    TARGET_NODE,    /* a node, at any injection point */
    TARGET_MESSAGE, /* a message between nodes, at the time it is sent */
    TARGET_REQUEST, /* the connection that carries a request */
    TARGET_CLIENT,  /* a client, between two steps */
};

struct injection_kind {
    const char *name;  /* name accepted by --only */
    const char *title; /* description, e.g. "a node freezes" */
    enum injection_target target;
    const char *step; /* format of the step for a node fault; %s is the node name */
    bool is_timed;    /* true if the fault ends after a duration */
};

enum { INJECTION_KIND_COUNT = 9 };
extern const struct injection_kind injection_kinds[INJECTION_KIND_COUNT];

/* The duration of a fault that lasts until the cluster is repaired. */
#define INJECTION_UNTIMED INT64_MAX

struct injection {
    int kind;            /* index into injection_kinds */
    int step;            /* index of the scenario step before which the fault is scheduled */
    int64_t after_us;    /* delay from the start of that step, or 0 to inject immediately */
    int64_t at_us;       /* injection time, relative to the start of the scenario */
    int64_t duration_us; /* duration, or INJECTION_UNTIMED */
    int client;          /* index of the client to kill, or -1 */
    char line[80];       /* step text such as "crash A", which injection_format completes */
};

enum { INJECTION_CLIENTS_MAX = 32 }; /* only the first 32 clients can be killed */

/* Appends the scenario step that injects the fault into a cluster of `nodes` nodes. */
void injection_format(const struct injection *injection, int nodes, struct buffer *line);

/* Returns true if `second` is injected after `first`. Ties are broken by step, text and duration. */
bool injection_precedes(const struct injection *first, const struct injection *second);

struct injection_list {
    struct arena arena;     /* owns `list`; free with arena_fini */
    struct injection *list; /* faults in chronological order */
    size_t count;
    size_t points[TARGET_CLIENT + 1]; /* number of injection points for each injection_target */
};

struct injection_point {
    enum injection_target target; /* TARGET_NODE for any event, TARGET_CLIENT for the start of a step */
    int step;                     /* index of the scenario step that was running */
    int64_t after_us;             /* time since the start of that step */
    int64_t at_us;                /* time since the start of the scenario */
    char from[8];                 /* name of the node that sends the message or receives the request */
    char to[8];                   /* name of the node that receives the message */
    char type[12];                /* message type */
    unsigned count;   /* 1-based occurrence number of this message or request; see set_occurrence_number */
    bool is_command;  /* for TARGET_CLIENT, true if the step sends a command */
    unsigned clients; /* for TARGET_CLIENT, bit mask of the running clients */
};

struct injection_points {
    struct arena arena; /* owns `list`; free with arena_fini */
    struct injection_point *list;
    size_t count;
};

/* Adds the injection points for a cluster event, if it has any. `now` supplies the step and the time. */
void injection_points_add_event(struct injection_points *points, const struct mockd_event *event,
                                struct injection_point now);

void injection_points_add(struct injection_points *points, const struct injection_point *point);

struct durations {
    struct arena arena; /* owns `list_us`; free with arena_fini */
    int64_t *list_us;
    size_t count;
};

void durations_add(struct durations *durations, int64_t duration_us);

/* Returns the durations to test for a timed fault. `points` must come from a run with the longest duration.
 * Nothing changes between events, so it is enough to end the fault just before and just after each one. */
struct durations durations_new(const struct injection *injection, const struct injection_points *points);

/* Generates a fault of each kind in the `kinds` bit mask at each point. Timed faults get one per duration. */
struct injection_list injection_list_new(const struct injection_points *points,
                                         const struct scenario *scenario, const struct durations *durations,
                                         unsigned kinds);

#endif
