/* SPDX-License-Identifier: MIT */
/* The table of all steps, and how a step is read and run. */
#include "mockd/steps/step.h"

#include "mockd/base/words.h"
#include "mockd/cluster/delivery_check.h"
#include "mockd/cluster/recording.h"
#include "mockd/conn/loop.h"
#include "mockd/steps/background.h"
#include "mockd/steps/deferred_steps.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define MINUTE_US (60 * INT64_C(1000000))

enum {
    POLL_US = 1000,         /* how often a step looks again if there is no timer */
    CLIENTS_US = 10000,     /* how often it does in real time, in which clients may act at any moment */
    REAL_MAX_US = 10000000, /* how much real time clients get at most */
};

static const struct step_kind kinds[] = {
    /* clang-format off */
    {"crash", "crash NODE ... [for D]", step_nodes_parse, step_nodes_run, ON_CLUSTER | HAS_END},
    {"stop", "stop NODE ... [for D]", step_nodes_parse, step_nodes_run, ON_CLUSTER | HAS_END},
    {"restart", "restart NODE ...", step_nodes_parse, step_nodes_run, ON_CLUSTER},
    {"freeze", "freeze NODE ... [for D]", step_nodes_parse, step_nodes_run, ON_CLUSTER | HAS_END},
    {"thaw", "thaw NODE ...", step_nodes_parse, step_nodes_run, ON_CLUSTER},
    {"refuse", "refuse NODE ... [for D]", step_nodes_parse, step_nodes_run, ON_CLUSTER | HAS_END},
    {"ignore", "ignore NODE ... [for D]", step_nodes_parse, step_nodes_run, ON_CLUSTER | HAS_END},
    {"accept", "accept NODE ...", step_nodes_parse, step_nodes_run, ON_CLUSTER},
    {"leave", "leave NODE ...", step_nodes_parse, step_nodes_run, ON_CLUSTER},
    {"skew", "skew NODE +D|-D", step_skew_parse, step_skew_run, ON_CLUSTER},
    {"announce", "announce NODE HOST:PORT; announce none", step_announce_parse, step_announce_run, 0},
    {"partition", "partition [NAME =] NODE ... | NODE ... [| ...] [for D]", step_partition_parse, step_link_run,
     BEGINS_FAULT | HAS_END | ON_CLUSTER},
    {"link", "link [NAME =] LINK [delay=D[..D]] [loss=P%] [only=MESSAGE,...] [for D]", step_link_parse, step_link_run,
     BEGINS_FAULT | HAS_END | ON_CLUSTER},
    {"hold", "hold [NAME =] LINK [only=MESSAGE,...] [for D]", step_hold_parse, step_link_run,
     BEGINS_FAULT | HAS_END | ON_CLUSTER},
    {"release", "release LINK", step_release_parse, step_release_run, ON_CLUSTER},
    {"drop", "drop [NAME =] LINK MESSAGE[,...] [xN] [for D]", step_drop_parse, step_link_run,
     BEGINS_FAULT | HAS_END | ON_CLUSTER},
    {"heal", "heal", NULL, step_heal_run, ON_CLUSTER},
    {"fault", "fault [NAME =] NODE[.CONN]|CLIENT|any [on COMMAND] [queue=QUEUE] [conn=N] [P%] [after N]\n"
     "    [xN|always] [optional] : ACTION [for D]\n"
     "    an ACTION is [execute-then] error \"-TEXT\", reply VALUE, close, reset, no-reply, hang,\n"
     "    truncate N, dribble N every D[..D], delay D[..D] or late; or a step on nodes or links, such as\n"
     "    crash A",
     step_fault_parse, step_fault_run, BEGINS_FAULT | HAS_END},
    {"cancel", "cancel NAME", step_cancel_parse, step_cancel_run, 0},
    {"produce", "produce [NAME =] NODE queue=QUEUE [count=N] [body=TEXT] [every=D] [timeout=D]\n"
     "    [OPTION=N]: an option of ADDJOB, such as retry=5",
     step_background_parse, step_background_run, BEGINS_FAULT},
    {"consume", "consume [NAME =] NODE queue=QUEUE [count=N] [ack=yes|no] [work=D]", step_background_parse,
     step_background_run, BEGINS_FAULT},
    {"chaos", "chaos for D [crash=N/D] [stop=N/D] [freeze=N/D] [partition=N/D] [link=N/D] [duration=D]", step_chaos_parse,
     step_chaos_run, UNRECORDED},
    {"after", "after D STEP, which is about nodes or links", step_after_parse, step_after_run, 0},
    {"wait", "wait D", step_wait_parse, step_wait_run, UNRECORDED},
    {"settle", "settle [within D]", NULL, step_settle_run, WAITS_A_MINUTE},
    {"drain", "drain [QUEUE ...] [within D]", step_drain_parse, step_drain_run,
     WAITS_A_MINUTE | NEEDS_CLIENTS | IN_REAL_TIME},
    {"expect", "expect NODE|any COMMAND [ARG ...] [xN] [within D]", step_expect_parse, step_expect_run,
     WAITS | NEEDS_CLIENTS},
    {"check", "check converged [within D]; check why JOB KIND SENTENCE; check delivery [FINDING=N[..M] ...]\n"
     "    or check finished [within D]; a FINDING is one of" DELIVERY_WORDS,
     step_check_parse, step_check_run, WAITS},
    {"hits", "hits NAME [N [within D]]", step_hits_parse, step_hits_run, WAITS | NEEDS_CLIENTS},
    /* clang-format on */
};

const char *mockd_step_usage(int index)
{
    return index >= 0 && (size_t)index < ARRAY_LEN(kinds) ? kinds[index].usage : NULL;
}

bool step_is_on_cluster(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds) && name != NULL; i++)
        if (strcasecmp(name, kinds[i].name) == 0)
            return (kinds[i].flags & ON_CLUSTER) != 0;
    return false;
}

int step_fail(struct mockd_outcome *outcome, int rc, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(outcome->text, sizeof(outcome->text), format, args);
    va_end(args);
    return rc;
}

/* True if a word can stand in a line as it is: a value after `reply`, a string after `expect`. */
static bool is_pattern(const char *const *argv, int i)
{
    if (i > 0 && bytes_is_word(bytes_of(argv[i - 1]), "reply"))
        return true;
    return bytes_is_word(bytes_of(argv[0]), "expect") && argv[i][0] == '"';
}

/* Words get quotes if they need them. */
const char *step_join(int argc, const char *const *argv, struct arena *arena)
{
    struct buffer text = {0};

    for (int i = 0; i < argc; i++) {
        buffer_add_text(&text, i > 0 ? " " : "");
        if (is_pattern(argv, i))
            buffer_add_text(&text, argv[i]);
        else
            word_print(bytes_of(argv[i]), &text);
    }
    return arena_take(arena, &text).data;
}

static bool read_step(struct args *args, struct mockd_step *step)
{
    const struct step_kind *kind = kinds, *end = kinds + ARRAY_LEN(kinds);

    while (kind < end && !args_take(args, kind->name))
        kind++;
    if (kind == end && args_is_next(args, "advance"))
        return args_fail(args, "advance is a control port command, not a step; use `wait`, as in `wait 3h`");
    if (kind == end)
        return args_unknown(args, "a step, such as crash A", mockd_step_usage);
    step->kind = kind;
    step->within_us = (kind->flags & WAITS_A_MINUTE) != 0 ? MINUTE_US : 0;
    if ((kind->flags & BEGINS_FAULT) != 0 && !args_take_label(args, &step->name))
        return false;
    if (kind->parse != NULL && !kind->parse(args, step))
        return false;
    if ((kind->flags & HAS_END) != 0 && args_take(args, "for") &&
        !args_take_positive_duration(args, &step->for_us))
        return false;
    if ((kind->flags & (WAITS | WAITS_A_MINUTE)) != 0 && args_take(args, "within") &&
        !args_take_duration(args, &step->within_us))
        return false;
    return args_end(args);
}

struct mockd_step *mockd_step_new(int nodes, int argc, const char *const *argv, struct mockd_outcome *outcome)
{
    struct mockd_step *step = xcalloc(1, sizeof(*step));
    struct args args = {
        .nodes = nodes, .argc = argc, .argv = argv, .outcome = outcome, .arena = &step->arena};

    *outcome = (struct mockd_outcome){0};
    if (read_step(&args, step)) {
        step->text = step_join(argc, argv, &step->arena);
        return step;
    }
    mockd_step_free(step);
    return NULL;
}

struct mockd_step *step_from_line(int nodes, const char *line, struct mockd_outcome *outcome)
{
    struct mockd_step *step = NULL;
    struct arena arena = {0};
    const char *const *argv;
    int argc = args_split(line, &arena, &argv, outcome);

    if (argc >= 0)
        step = mockd_step_new(nodes, argc, argv, outcome);
    arena_fini(&arena);
    return step;
}

struct mockd_step *mockd_step_parse(const struct mockd *cluster, const char *line,
                                    struct mockd_outcome *outcome)
{
    return step_from_line(mockd_node_count(cluster), line, outcome);
}

void *step_data_new(struct mockd_step *step, size_t size)
{
    step->data = arena_new(&step->arena, 1, size);
    return step->data;
}

void mockd_step_free(struct mockd_step *step)
{
    while (step != NULL) {
        struct mockd_step *next = step->next;

        arena_fini(&step->arena);
        free(step);
        step = next;
    }
}

/* A step that waits is recorded when it has ended: in a replay, what it has waited for must come first. */
static bool waits(const struct mockd_step *step)
{
    return (step->kind->flags & (WAITS | WAITS_A_MINUTE)) != 0;
}

/* Returns NULL if the step is not recorded. */
static struct recorded_event *record(struct mockd *cluster, const struct mockd_step *step)
{
    return cluster->recording != NULL && (step->kind->flags & UNRECORDED) == 0
               ? recording_add_step(cluster->recording, step->text)
               : NULL;
}

static void record_result(struct mockd *cluster, const struct mockd_step *step,
                          struct recorded_event *recorded, int rc, const struct mockd_outcome *outcome)
{
    struct buffer failure = {0};

    assert(rc != MOCKD_AGAIN);
    recorded->is_running = false;
    if (rc == MOCKD_INVALID || (rc != 0 && step->is_by_chaos)) {
        recording_drop(cluster->recording, recorded);
        return;
    }
    if (rc == 0)
        return;
    if (outcome->got[0] != '\0')
        buffer_printf(&failure, "expected %s, got %s", outcome->text, outcome->got);
    else
        buffer_add_text(&failure, outcome->text);
    recorded->failure = failure.data;
}

/* A fault with `for` needs a name, by which it is ended. */
static int name_fault(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct activity *older;
    char name[64];

    if (step->name == NULL && step->for_us > 0) {
        snprintf(name, sizeof(name), "%s-%" PRIu64, step->kind->name, cluster->activities.count + 1);
        step->name = arena_copy(&step->arena, bytes_of(name)).data;
    }
    older = step->name != NULL ? activity_find(&cluster->activities, step->name) : NULL;
    if (older == NULL || older->done)
        return 0;
    outcome->word = 1;
    return step_fail(outcome, MOCKD_INVALID, "an active fault has the name %s already", step->name);
}

int mockd_step_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    bool begins_fault = (step->kind->flags & BEGINS_FAULT) != 0;
    struct recorded_event *recorded = NULL;
    uint64_t fault = cluster->activities.count + 1;
    int rc;

    *outcome = (struct mockd_outcome){0};
    if (cluster->log.is_telling)
        return step_fail(outcome, MOCKD_INVALID, "on_event cannot run a step");
    if (begins_fault && (rc = name_fault(cluster, step, outcome)) != 0)
        return rc;
    if (!step->was_run && !begins_fault && !step->is_unlogged) /* activity_add logs faults */
        log_event(&cluster->log, EVENT_NOTE, .word = step->is_by_chaos ? "chaos" : "step",
                  .text = step->text);
    if (!waits(step))
        recorded = record(cluster, step);
    step->was_run = true;
    rc = step->kind->run(cluster, step, outcome);
    if (step->fault == 0 && cluster->activities.count >= fault)
        step->fault = fault;
    /* A step on nodes, such as `crash A for 5s`, plans its own end. */
    if (rc == 0 && begins_fault && step->name != NULL)
        step_defer_undo(cluster, step->for_us, "cancel", step->name);
    if (waits(step) && rc != MOCKD_AGAIN)
        recorded = record(cluster, step);
    if (recorded != NULL)
        record_result(cluster, step, recorded, rc, outcome);
    if (rc != 0 && rc != MOCKD_AGAIN)
        log_event(&cluster->log, EVENT_NOTE, .word = "failed", .text = step->text);
    return rc;
}

int step_wait(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    int64_t now_us = mockd_now_us(cluster), next_us = clock_next_us(cluster->clock);

    assert(step->within_us >= 0);
    if (step->deadline_us == 0)
        step->deadline_us = now_us + step->within_us;
    if (now_us >= step->deadline_us)
        return MOCKD_FAILED;
    if (next_us <= now_us)
        next_us = now_us + POLL_US;
    outcome->again_at_us = next_us < step->deadline_us ? next_us : step->deadline_us;
    return MOCKD_AGAIN;
}

int step_run_with_clients(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    bool is_in_real_time = (step->kind->flags & IN_REAL_TIME) != 0;
    int64_t real_now_us, real_us;
    int rc;

    outcome->again_at_us = step->again_at_us;
    if (mockd_now_us(cluster) < step->again_at_us)
        return MOCKD_AGAIN;
    rc = mockd_step_run(cluster, step, outcome);
    step->again_at_us = outcome->again_at_us;
    if (rc != MOCKD_AGAIN || (step->kind->flags & NEEDS_CLIENTS) == 0)
        return rc;
    if (clock_is_real(cluster->clock)) {
        if (step->again_at_us > mockd_now_us(cluster) + CLIENTS_US)
            step->again_at_us = outcome->again_at_us = mockd_now_us(cluster) + CLIENTS_US;
        return rc;
    }
    if (step->needs_cluster_time)
        return rc;
    real_now_us = cluster->loop->real_us;
    real_us = is_in_real_time || step->within_us < REAL_MAX_US ? step->within_us : REAL_MAX_US;
    /* Background clients need none: they act when the cluster's clock moves. */
    if (!is_in_real_time && background_running(cluster) != NULL)
        real_us = 0;
    if (step->real_until_us == 0)
        step->real_until_us = real_now_us + real_us;
    if (real_now_us >= step->real_until_us && is_in_real_time) {
        step->deadline_us = step->within_us = 0;
        return mockd_step_run(cluster, step, outcome);
    }
    if (real_now_us >= step->real_until_us)
        return rc;
    step->deadline_us = 0; /* `within` begins when the real time is over */
    step->again_at_us = outcome->again_at_us = TASK_WAITS;
    loop_run_tasks_soon(cluster->loop);
    return rc;
}

int step_parse_script(int nodes, const char *script, struct mockd_step **steps, struct mockd_outcome *outcome)
{
    struct mockd_step **next = steps;
    struct bytes rest = bytes_of(script);
    struct arena arena = {0};
    int rc = 0;

    *steps = NULL;
    *outcome = (struct mockd_outcome){0};
    for (int line = 1; rest.size > 0 && rc == 0; line++) {
        struct bytes text = bytes_trim(bytes_cut(&rest, '\n'));

        if (text.size == 0 || text.data[0] == '#')
            continue;
        *next = step_from_line(nodes, arena_copy(&arena, text).data, outcome);
        if (*next == NULL) {
            outcome->line = line;
            rc = MOCKD_INVALID;
        } else {
            (*next)->line = line;
            next = &(*next)->next;
        }
    }
    arena_fini(&arena);
    return rc;
}

void step_print_failure(const char *script, int rc, const struct mockd_outcome *outcome)
{
    struct bytes rest = bytes_of(script), text = rest;
    bool has_actual = rc == MOCKD_FAILED && outcome->got[0] != '\0';
    char where[32] = "";

    for (int line = 1; line <= outcome->line; line++)
        text = bytes_trim(bytes_cut(&rest, '\n'));
    if (outcome->line > 1 || (outcome->line == 1 && rest.size > 0))
        snprintf(where, sizeof(where), "line %d: ", outcome->line);
    fprintf(stderr, "mockd: %s%s step: %.*s: %s%s%s%s\n", where, rc == MOCKD_INVALID ? "invalid" : "failed",
            BYTES_ARG(text), has_actual ? "expected " : "", outcome->text, has_actual ? ", got " : "",
            has_actual ? outcome->got : "");
}

/* Like scn, finishes the work that is due at the current instant before the next step can observe it. */
static int run_to_completion(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    int rc;

    while ((rc = mockd_step_run(cluster, step, outcome)) == MOCKD_AGAIN)
        if ((rc = mockd_run(cluster, outcome->again_at_us, NULL, NULL)) != 0)
            return rc;
    return rc == 0 ? mockd_advance(cluster, 0) : rc;
}

int mockd_step(struct mockd *cluster, const char *script)
{
    struct mockd_outcome *outcome = &cluster->outcome;
    struct mockd_step *steps;
    int rc;

    if (cluster->log.is_telling) /* the outcome belongs to the step that runs */
        return MOCKD_INVALID;
    rc = step_parse_script(mockd_node_count(cluster), script, &steps, outcome);
    for (struct mockd_step *step = steps; step != NULL && rc == 0; step = step->next) {
        rc = run_to_completion(cluster, step, outcome);
        outcome->line = step->line;
    }
    mockd_step_free(steps);
    if (rc == MOCKD_INVALID)
        step_print_failure(script, rc, outcome);
    return rc;
}

int mockd_last_line(const struct mockd *cluster)
{
    return cluster->outcome.line;
}

const char *mockd_last_message(struct mockd *cluster)
{
    return cluster->outcome.text;
}

const char *mockd_last_actual(struct mockd *cluster)
{
    return cluster->outcome.got;
}
