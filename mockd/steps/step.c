/* SPDX-License-Identifier: MIT */
/* The step dispatch table, and the parsing and execution logic shared by all steps. */
#include "mockd/steps/step.h"

#include "mockd/base/words.h"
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
    POLL_US = 1000,              /* polling interval of a waiting step when no timer is pending */
    CLIENT_POLL_US = 10000,      /* polling interval on the wall clock, where clients can act at any time */
    REAL_WAIT_MAX_US = 10000000, /* maximum real time to wait for clients before advancing the clock */
};

static const struct step_kind kinds[] = {
    /* clang-format off */
    {"crash", "crash NODE ... [for D]", step_parse_nodes, step_run_nodes, CLUSTER_ACTION | ACCEPTS_FOR},
    {"stop", "stop NODE ... [for D]", step_parse_nodes, step_run_nodes, CLUSTER_ACTION | ACCEPTS_FOR},
    {"restart", "restart NODE ...", step_parse_nodes, step_run_nodes, CLUSTER_ACTION},
    {"freeze", "freeze NODE ... [for D]", step_parse_nodes, step_run_nodes, CLUSTER_ACTION | ACCEPTS_FOR},
    {"thaw", "thaw NODE ...", step_parse_nodes, step_run_nodes, CLUSTER_ACTION},
    {"refuse", "refuse NODE ... [for D]", step_parse_nodes, step_run_nodes, CLUSTER_ACTION | ACCEPTS_FOR},
    {"ignore", "ignore NODE ... [for D]", step_parse_nodes, step_run_nodes, CLUSTER_ACTION | ACCEPTS_FOR},
    {"accept", "accept NODE ...", step_parse_nodes, step_run_nodes, CLUSTER_ACTION},
    {"leave", "leave NODE ...", step_parse_nodes, step_run_nodes, CLUSTER_ACTION},
    {"skew", "skew NODE +D|-D", step_parse_skew, step_run_skew, CLUSTER_ACTION},
    {"announce", "announce NODE HOST:PORT; announce none", step_parse_announce, step_run_announce, 0},
    {"partition", "partition [NAME =] NODE ... | NODE ... [| ...] [for D]", step_parse_partition, step_run_link,
     STARTS_FAULT | ACCEPTS_FOR | CLUSTER_ACTION},
    {"link", "link [NAME =] LINK [delay=D[..D]] [loss=P%] [only=MESSAGE,...] [for D]", step_parse_link, step_run_link,
     STARTS_FAULT | ACCEPTS_FOR | CLUSTER_ACTION},
    {"hold", "hold [NAME =] LINK [only=MESSAGE,...] [for D]", step_parse_hold, step_run_link,
     STARTS_FAULT | ACCEPTS_FOR | CLUSTER_ACTION},
    {"release", "release LINK", step_parse_release, step_run_release, CLUSTER_ACTION},
    {"drop", "drop [NAME =] LINK MESSAGE[,...] [xN] [for D]", step_parse_drop, step_run_link,
     STARTS_FAULT | ACCEPTS_FOR | CLUSTER_ACTION},
    {"heal", "heal", NULL, step_run_heal, CLUSTER_ACTION},
    {"fault", "fault [NAME =] NODE[.CONN]|CLIENT|any [on COMMAND] [queue=QUEUE] [conn=N]\n"
     "    [P%] [after N] [xN|always] [optional] : ACTION [for D]\n"
     "    ACTION is [execute-then] error \"-TEXT\", reply VALUE, close, reset,\n"
     "    no-reply, hang, truncate N, dribble N every D[..D], delay D[..D], late,\n"
     "    or a node or link step such as crash A",
     step_parse_fault, step_run_fault, STARTS_FAULT | ACCEPTS_FOR},
    {"cancel", "cancel NAME", step_parse_cancel, step_run_cancel, 0},
    {"produce", "produce [NAME =] NODE queue=QUEUE [count=N] [body=TEXT] [every=D] [timeout=D]\n"
     "    [replicate=N] [ttl=D] [retry=D] [delay=D] [maxlen=N]",
     step_parse_background, step_run_background, STARTS_FAULT},
    {"consume", "consume [NAME =] NODE queue=QUEUE [count=N] [ack=yes|no] [takes=D]", step_parse_background,
     step_run_background, STARTS_FAULT},
    {"chaos", "chaos for D [crash=N/D] [stop=N/D] [freeze=N/D] [partition=N/D] [link=N/D] [duration=D]", step_parse_chaos,
     step_run_chaos, UNRECORDED},
    {"after", "after D STEP, where STEP is a node or link step", step_parse_after, step_run_after, 0},
    {"wait", "wait D", step_parse_wait, step_run_wait, UNRECORDED},
    {"settle", "settle [within D]", NULL, step_run_settle, WAITS_BY_DEFAULT},
    {"drain", "drain [QUEUE ...] [lost=N[..M]] [within D]", step_parse_drain, step_run_drain,
     WAITS_BY_DEFAULT | NEEDS_CLIENTS | IN_REAL_TIME},
    {"expect", "expect NODE|any COMMAND [ARG ...] [xN] [within D]", step_parse_expect, step_run_expect,
     CAN_WAIT | NEEDS_CLIENTS},
    {"check", "check converged [within D]; check why JOB KIND DIAGNOSIS; check guarantees [FINDING=N[..M] ...]\n"
     "    or check finished [NAME] [within D]; FINDING is one of " GUARANTEE_FINDINGS,
     step_parse_check, step_run_check, CAN_WAIT},
    {"hits", "hits NAME [N[..M] [within D]]", step_parse_hits, step_run_hits, CAN_WAIT | NEEDS_CLIENTS},
    /* clang-format on */
};

const char *mockd_step_usage(int index)
{
    return index >= 0 && (size_t)index < ARRAY_LEN(kinds) ? kinds[index].usage : NULL;
}

bool step_is_cluster_action(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds) && name != NULL; i++)
        if (strcasecmp(name, kinds[i].name) == 0)
            return (kinds[i].flags & CLUSTER_ACTION) != 0;
    return false;
}

int step_fail(struct step_outcome *outcome, int rc, const char *format, ...)
{
    va_list args;

    assert(rc != 0);
    va_start(args, format);
    vsnprintf(outcome->message, sizeof(outcome->message), format, args);
    va_end(args);
    return rc;
}

void step_set_output(struct step_outcome *outcome, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(outcome->message, sizeof(outcome->message), format, args);
    va_end(args);
}

void step_set_expected(struct step_outcome *outcome, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(outcome->message, sizeof(outcome->message), format, args);
    va_end(args);
}

void step_set_actual(struct step_outcome *outcome, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(outcome->actual, sizeof(outcome->actual), format, args);
    va_end(args);
}

/* Returns true if argv[i] is a `reply` value or a quoted `expect` argument, which must not be requoted. */
static bool is_pattern(const char *const *argv, int i)
{
    if (i > 0 && bytes_equal_text_nocase(bytes_of(argv[i - 1]), "reply"))
        return true;
    return bytes_equal_text_nocase(bytes_of(argv[0]), "expect") && argv[i][0] == '"';
}

const char *step_join_args(int argc, const char *const *argv, struct arena *arena)
{
    struct buffer text = {0};

    for (int i = 0; i < argc; i++) {
        buffer_add_text(&text, i > 0 ? " " : "");
        if (is_pattern(argv, i))
            buffer_add_text(&text, argv[i]);
        else
            word_print(bytes_of(argv[i]), &text);
    }
    return arena_move_buffer(arena, &text).data;
}

static bool parse_step(struct args *args, struct mockd_step *step)
{
    const struct step_kind *kind = kinds, *end = kinds + ARRAY_LEN(kinds);

    while (kind < end && !args_consume_keyword(args, kind->name))
        kind++;
    if (kind == end && args_next_equals(args, "advance"))
        return args_fail(args, "advance is a control port command, not a step; use `wait`, as in `wait 3h`");
    if (kind == end)
        return args_fail_unknown(args, "a step such as crash A", mockd_step_usage);
    step->kind = kind;
    step->within_us = (kind->flags & WAITS_BY_DEFAULT) != 0 ? MINUTE_US : 0;
    if ((kind->flags & STARTS_FAULT) != 0 && !args_parse_label(args, &step->name))
        return false;
    if (kind->parse != NULL && !kind->parse(args, step))
        return false;
    if ((kind->flags & ACCEPTS_FOR) != 0 && args_consume_keyword(args, "for") &&
        !args_parse_positive_duration(args, &step->for_us))
        return false;
    if ((kind->flags & (CAN_WAIT | WAITS_BY_DEFAULT)) != 0 && args_consume_keyword(args, "within") &&
        !args_parse_duration(args, &step->within_us))
        return false;
    return args_expect_end(args);
}

struct mockd_step *mockd_step_new(int nodes, int argc, const char *const *argv, struct step_outcome *outcome)
{
    struct mockd_step *step = xcalloc(1, sizeof(*step));
    struct args args = {
        .nodes = nodes, .argc = argc, .argv = argv, .outcome = outcome, .arena = &step->arena};

    *outcome = (struct step_outcome){0};
    if (parse_step(&args, step)) {
        step->text = step_join_args(argc, argv, &step->arena);
        return step;
    }
    mockd_step_free(step);
    return NULL;
}

struct mockd_step *step_parse_line(int nodes, const char *line, struct step_outcome *outcome)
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
                                    struct step_outcome *outcome)
{
    return step_parse_line(mockd_node_count(cluster), line, outcome);
}

void *step_alloc_data(struct mockd_step *step, size_t size)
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

/* Returns true if the step can wait. Such steps are recorded on completion, after the events they await. */
static bool step_can_wait(const struct mockd_step *step)
{
    return (step->kind->flags & (CAN_WAIT | WAITS_BY_DEFAULT)) != 0;
}

static struct recorded_event *record_step(struct mockd *cluster, const struct mockd_step *step)
{
    return cluster->recording != NULL && (step->kind->flags & UNRECORDED) == 0
               ? recording_add_step(cluster->recording, step->text)
               : NULL;
}

static void record_result(struct mockd *cluster, const struct mockd_step *step,
                          struct recorded_event *recorded, int rc, const struct step_outcome *outcome)
{
    struct buffer failure = {0};

    assert(rc != MOCKD_AGAIN);
    recorded->is_running = false;
    if (rc == MOCKD_INVALID || (rc != 0 && step->is_from_chaos)) {
        recording_drop_event(cluster->recording, recorded);
        return;
    }
    if (rc == 0)
        return;
    if (outcome->actual[0] != '\0')
        buffer_printf(&failure, "expected %s, got %s", outcome->message, outcome->actual);
    else
        buffer_add_text(&failure, outcome->message);
    recorded->failure = failure.data;
}

/* Rejects a duplicate fault name, and names an anonymous timed fault so that it can be canceled later. */
static int assign_fault_name(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct activity *existing;
    char name[64];

    if (step->name == NULL && step->for_us > 0) {
        snprintf(name, sizeof(name), "%s-%" PRIu64, step->kind->name, cluster->activities.count + 1);
        step->name = arena_copy(&step->arena, bytes_of(name)).data;
    }
    existing = step->name != NULL ? activity_find(&cluster->activities, step->name) : NULL;
    if (existing == NULL || existing->done)
        return 0;
    outcome->word = 1;
    return step_fail(outcome, MOCKD_INVALID, "an active fault named %s already exists", step->name);
}

int mockd_step_run(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    bool starts_fault = (step->kind->flags & STARTS_FAULT) != 0;
    struct recorded_event *recorded = NULL;
    uint64_t fault = cluster->activities.count + 1;
    int rc;

    *outcome = (struct step_outcome){0};
    if (cluster->log.in_callback)
        return step_fail(outcome, MOCKD_INVALID, "cannot run a step from an on_event callback");
    if (starts_fault && (rc = assign_fault_name(cluster, step, outcome)) != 0)
        return rc;
    if (!step->was_run && !starts_fault && !step->is_unlogged) /* activity_add logs faults */
        log_event(&cluster->log, EVENT_NOTE, .word = step->is_from_chaos ? "chaos" : "step",
                  .text = step->text);
    if (!step_can_wait(step))
        recorded = record_step(cluster, step);
    step->was_run = true;
    rc = step->kind->run(cluster, step, outcome);
    if (step->fault == 0 && cluster->activities.count >= fault)
        step->fault = fault;
    /* Schedule the cancellation of a timed fault. Node steps such as `crash` schedule their own undo. */
    if (rc == 0 && starts_fault && step->name != NULL)
        step_schedule_undo(cluster, step->for_us, "cancel", step->name);
    if (step_can_wait(step) && rc != MOCKD_AGAIN)
        recorded = record_step(cluster, step);
    if (recorded != NULL)
        record_result(cluster, step, recorded, rc, outcome);
    if (rc != 0 && rc != MOCKD_AGAIN)
        log_event(&cluster->log, EVENT_NOTE, .word = "failed", .text = step->text);
    return rc;
}

int step_wait(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    int64_t now_us = mockd_now_us(cluster), next_us = clock_next_deadline_us(cluster->clock);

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

int step_run_with_clients(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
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
        if (step->again_at_us > mockd_now_us(cluster) + CLIENT_POLL_US)
            step->again_at_us = outcome->again_at_us = mockd_now_us(cluster) + CLIENT_POLL_US;
        return rc;
    }
    if (step->needs_cluster_time)
        return rc;
    real_now_us = cluster->loop->real_us;
    real_us = is_in_real_time || step->within_us < REAL_WAIT_MAX_US ? step->within_us : REAL_WAIT_MAX_US;
    /* Skip the real-time wait, because background clients act only when the cluster's clock advances. */
    if (!is_in_real_time && background_find_unfinished(cluster) != NULL)
        real_us = 0;
    if (step->real_deadline_us == 0)
        step->real_deadline_us = real_now_us + real_us;
    if (real_now_us >= step->real_deadline_us && is_in_real_time) {
        step->deadline_us = step->within_us = 0;
        return mockd_step_run(cluster, step, outcome);
    }
    if (real_now_us >= step->real_deadline_us)
        return rc;
    step->deadline_us = 0; /* start the `within` timeout only after the real-time wait */
    step->again_at_us = outcome->again_at_us = TASK_WAITING;
    loop_run_tasks_soon(cluster->loop);
    return rc;
}

int step_parse_script(int nodes, const char *script, struct mockd_step **steps, struct step_outcome *outcome)
{
    struct mockd_step **next = steps;
    struct bytes rest = bytes_of(script);
    struct arena arena = {0};
    int rc = 0;

    *steps = NULL;
    *outcome = (struct step_outcome){0};
    for (int line = 1; rest.size > 0 && rc == 0; line++) {
        struct bytes text = bytes_trim(bytes_next_token(&rest, '\n'));

        if (text.size == 0 || text.data[0] == '#')
            continue;
        *next = step_parse_line(nodes, arena_copy(&arena, text).data, outcome);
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

static void print_failure(const char *script, int rc, const struct step_outcome *outcome)
{
    struct bytes rest = bytes_of(script), text = rest;
    bool has_actual = rc == MOCKD_FAILED && outcome->actual[0] != '\0';
    char where[32] = "";

    for (int line = 1; line <= outcome->line; line++)
        text = bytes_trim(bytes_next_token(&rest, '\n'));
    if (outcome->line > 1 || (outcome->line == 1 && rest.size > 0))
        snprintf(where, sizeof(where), "line %d: ", outcome->line);
    fprintf(stderr, "mockd: %s%s step: %.*s: %s%s%s%s\n", where, rc == MOCKD_INVALID ? "invalid" : "failed",
            BYTES_ARG(text), has_actual ? "expected " : "", outcome->message, has_actual ? ", got " : "",
            has_actual ? outcome->actual : "");
}

void step_report_outcome(const char *script, int rc, const struct step_outcome *outcome,
                         struct mockd_outcome *report)
{
    if (report == NULL) {
        if (rc != 0)
            print_failure(script, rc, outcome);
        return;
    }

    report->line = outcome->line;
    snprintf(report->message, sizeof(report->message), "%s", outcome->message);
    snprintf(report->actual, sizeof(report->actual), "%s", outcome->actual);
}

/* Runs a step until it finishes, then fires all due timers so that the next step sees their effects. */
static int run_to_completion(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    int rc;

    while ((rc = mockd_step_run(cluster, step, outcome)) == MOCKD_AGAIN)
        if ((rc = mockd_run_until(cluster, outcome->again_at_us, NULL, NULL)) != 0)
            return rc;
    return rc == 0 ? mockd_advance(cluster, 0) : rc;
}

int mockd_step(struct mockd *cluster, const char *script, struct mockd_outcome *outcome)
{
    struct step_outcome result;
    struct mockd_step *steps;
    int rc = step_parse_script(mockd_node_count(cluster), script, &steps, &result);

    for (struct mockd_step *step = steps; step != NULL && rc == 0; step = step->next) {
        rc = run_to_completion(cluster, step, &result);
        result.line = step->line;
    }
    mockd_step_free(steps);

    step_report_outcome(script, rc, &result, outcome);
    return rc;
}
