/* SPDX-License-Identifier: MIT */
/* The step dispatch table, and the parsing and execution logic shared by all steps. */
#include "mockd/harness/steps/step.h"

#include "mockd/base/lang/redaction.h"
#include "mockd/base/time_units.h"
#include "mockd/base/utf8.h"
#include "mockd/harness/cluster/auto_clock/auto_clock.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "mockd/harness/steps/deferred_steps.h"
#include "mockd/harness/steps/faults/chaos.h"
#include "mockd/harness/steps/supervision.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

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
     "    [with-job] [P%] [after N] [xN|always] [optional] : ACTION [for D]\n"
     "    ACTION is [execute-then] " CLIENT_FAULT_ACTIONS_USAGE,
     step_parse_fault, step_run_fault, STARTS_FAULT | ACCEPTS_FOR},
    {"cancel", "cancel NAME|\"STEP\"", step_parse_cancel, step_run_cancel, 0},
    {"exempt-helper", "exempt-helper", NULL, step_run_exempt_helper, 0},
    {"supervised", "supervised NAME started|signaled|ended", step_parse_supervised, step_run_supervised, 0},
    {"produce", "produce [NAME =] NODE queue=QUEUE [count=N|attempts=N] [body=TEXT] [every=D] [timeout=D]\n"
     "    [replicate=N|auto] [ttl=D] [retry=D] [delay=D] [maxlen=N]",
     step_parse_background, step_run_background, STARTS_FAULT},
    {"consume", "consume [NAME =] NODE queue=QUEUE [count=N] [ack=yes|no] [takes=D]", step_parse_background,
     step_run_background, STARTS_FAULT},
    {"chaos", "chaos for D [crash=N/D] [stop=N/D] [freeze=N/D] [partition=N/D] [link=N/D] [duration=D]", step_parse_chaos,
     step_run_chaos, UNRECORDED},
    {"after", "after D STEP, where STEP is a node or link step", step_parse_after, step_run_after, 0},
    {"wait", "wait D", step_parse_wait, step_run_wait, UNRECORDED | IGNORES_TICKS},
    /* A test may advance the clock often enough to flood the log. */
    {"advance", "advance D", step_parse_wait, step_run_advance, UNRECORDED | UNLOGGED | ALWAYS_SKIPS | IGNORES_TICKS},
    {"settle", "settle [QUEUE ...] [lost=N[..M]] [within D]", step_parse_settle, step_run_settle,
     NEEDS_PROGRESS | NEEDS_CLIENTS},
    {"drain", "drain [QUEUE ...] [added=N[..M]] [lost=N[..M]] [within D]", step_parse_drain, step_run_drain,
     NEEDS_PROGRESS | NEEDS_CLIENTS | IGNORES_TICKS},
    {"expect", "expect NODE|any COMMAND [ARG ...] [xN] [within D]", step_parse_expect, step_run_expect,
     CAN_WAIT | NEEDS_CLIENTS},
    {"check converged", "check converged [within D]", NULL, step_run_check_converged, CAN_WAIT},
    {"check finished", "check finished [NAME] [within D]", step_parse_check_finished, step_run_check_finished, CAN_WAIT},
    {"check guarantees", "check guarantees [FINDING=N[..M] ...] [within D], where FINDING is one of\n"
     "    " GUARANTEE_FINDINGS,
     step_parse_check_guarantees, step_run_check_guarantees, WAITS_BY_DEFAULT},
    {"check why", "check why JOB KIND DIAGNOSIS", step_parse_check_why, step_run_check_why, UNLOGGED},
    {"hits", "hits NAME [N [within D] | N..M]", step_parse_hits, step_run_hits, CAN_WAIT | NEEDS_CLIENTS},
    /* clang-format on */
};

const char *mockd_step_usage(int index)
{
    if (index < 0 || (size_t)index >= ARRAY_LEN(kinds))
        return NULL;
    return kinds[index].usage;
}

/* Returns the kind of step with the given name, ignoring case. Returns NULL if `name` is unknown or NULL. */
static const struct step_kind *find_kind(const char *name)
{
    if (name == NULL)
        return NULL;

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        if (bytes_equal_text_nocase(bytes_of(name), kinds[i].name))
            return &kinds[i];
    }
    return NULL;
}

bool step_is_cluster_action(const char *name)
{
    const struct step_kind *kind = find_kind(name);

    return kind != NULL && (kind->flags & CLUSTER_ACTION) != 0;
}

int step_fail(struct step_outcome *outcome, int rc, const char *format, ...)
{
    va_list args;

    assert(rc != 0);
    va_start(args, format);
    utf8_vformat(outcome->message, sizeof(outcome->message), format, args);
    va_end(args);
    return rc;
}

void step_set_output(struct step_outcome *outcome, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    utf8_vformat(outcome->message, sizeof(outcome->message), format, args);
    va_end(args);
}

void step_set_expected(struct step_outcome *outcome, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    utf8_vformat(outcome->message, sizeof(outcome->message), format, args);
    va_end(args);
}

void step_set_actual(struct step_outcome *outcome, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    utf8_vformat(outcome->actual, sizeof(outcome->actual), format, args);
    va_end(args);
}

void step_append_actual(struct step_outcome *outcome, const char *format, ...)
{
    size_t size = strlen(outcome->actual);
    va_list args;

    va_start(args, format);
    utf8_vformat(outcome->actual + size, sizeof(outcome->actual) - size, format, args);
    va_end(args);
}

void step_add_remedy(struct step_outcome *outcome, const char *format, ...)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer remedy = {0};
    va_list args;

    if (outcome->remedy[0] != '\0')
        buffer_printf(&remedy, "%s ", outcome->remedy);
    va_start(args, format);
    buffer_vprintf(&remedy, format, args);
    va_end(args);

    snprintf(outcome->remedy, sizeof(outcome->remedy), "%s", remedy.data);
}

void step_print_failure(const struct step_outcome *outcome, struct buffer *out)
{
    if (outcome->actual[0] == '\0')
        buffer_add_text(out, outcome->message);
    else if (outcome->remedy[0] == '\0')
        buffer_printf(out, "expected %s, got %s", outcome->message, outcome->actual);
    else
        buffer_printf(out, "%s Expected %s, got %s", outcome->remedy, outcome->message, outcome->actual);
}

/* Returns true if argv[i] is a `reply` value or a quoted `expect` argument, which must not be requoted. */
static bool is_pattern(const char *const *argv, int i)
{
    if (i > 0 && bytes_equal_text_nocase(bytes_of(argv[i - 1]), "reply"))
        return true;
    return bytes_equal_text_nocase(bytes_of(argv[0]), "expect") && argv[i][0] == '"';
}

/* Returns true if the word needs its quotes to be a name; see args_next_is_quoted. */
static bool looks_like_keyword(struct bytes word)
{
    if (args_is_repeat_count(word) || memchr(word.data, '=', word.size) != NULL)
        return true;
    return bytes_equal_text_nocase(word, "then") || bytes_equal_text_nocase(word, "within");
}

/* Returns true if the next word is the SCOPE in `fault [NAME =] SCOPE`, whose quotes make it a client's name.
 */
static bool is_fault_scope_next(const struct args *args)
{
    bool has_label = args->argc > 2 && strcmp(args->argv[2], "=") == 0;

    return bytes_equal_text_nocase(bytes_of(args->argv[0]), "fault") && args->index == (has_label ? 3 : 1);
}

const char *step_join_args(const struct args *args, struct arena *arena)
{
    struct args rest = args_get_rest(args);
    struct buffer text = {0};

    for (; rest.index < rest.argc; rest.index++) {
        struct bytes word = args_peek_bytes(&rest);

        if (rest.index > 0)
            buffer_add_char(&text, ' ');

        if (is_pattern(rest.argv, rest.index))
            buffer_add_bytes(&text, word);
        else if (args_next_is_quoted(&rest) && (looks_like_keyword(word) || is_fault_scope_next(&rest)))
            string_print(word, &text);
        else
            word_print(word, &text);
    }
    return arena_move_buffer(arena, &text).data;
}

/* Parses the word after `check`. Returns that check's row, or NULL with an error that lists the checks. */
static const struct step_kind *parse_check_kind(struct args *args)
{
    static const char prefix[] = "check ";
    [[gnu::cleanup(buffer_fini)]] struct buffer expected = {0};

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        const char *check;

        if (!bytes_has_prefix(bytes_of(kinds[i].name), prefix))
            continue;

        check = kinds[i].name + strlen(prefix);
        if (args_consume_keyword(args, check))
            return &kinds[i];
        buffer_printf(&expected, "%s %s", expected.size == 0 ? "one of" : ",", check);
    }

    args_fail_expected(args, expected.data);
    return NULL;
}

/* Parses the name of a step. Returns its row, or NULL if the name is unknown. */
static const struct step_kind *parse_kind(struct args *args)
{
    const struct step_kind *kind;

    if (args_consume_keyword(args, "check"))
        return parse_check_kind(args);

    kind = find_kind(args_peek(args));
    if (kind == NULL) {
        args_fail_unknown(args, "a step such as crash A", mockd_step_usage);
        return NULL;
    }
    args_next(args);
    return kind;
}

/* Replaces the error of a step if a `NAME = VALUE` before any colon explains it better. */
static void blame_spaced_option(struct args args)
{
    while (args_peek(&args) != NULL && !args_next_equals(&args, ":") && args_check_not_spaced(&args))
        args_next(&args);
}

/* Parses `ARGUMENTS [for D] [within D]`. The kind's flags say which optional parts it has. */
static bool parse_arguments(struct args *args, struct mockd_step *step)
{
    if (step->kind->parse != NULL && !step->kind->parse(args, step))
        return false;

    if (step_has_flag(step, ACCEPTS_FOR) && args_consume_keyword(args, "for")) {
        if (!args_parse_positive_duration(args, &step->for_us))
            return false;
    }
    if (step_can_wait(step) && args_consume_keyword(args, "within")) {
        if (args_peek(args) == NULL)
            return args_fail_expected(args, "a duration after within; " STEP_QUOTING_HINT);
        if (!args_parse_duration(args, &step->within_us))
            return false;
        step->has_within = true;
    }
    return args_expect_end(args);
}

/* Parses `KIND [NAME =]` and the rest of the step. */
static bool parse_step(struct args *args, struct mockd_step *step)
{
    struct bytes first = args_peek_bytes(args);

    if (first.size > 0 && first.data[first.size - 1] == '>')
        return args_fail(args, "commands are not steps; use a client or, in C, mockd_server_command");

    step->kind = parse_kind(args);
    if (step->kind == NULL)
        return false;

    step->flags = step->kind->flags;
    if (step_has_flag(step, WAITS_BY_DEFAULT))
        step->within_us = MINUTE_US;

    if (step_has_flag(step, STARTS_FAULT) && !args_parse_label(args, &step->name))
        return false;

    struct args after_label = *args;

    if (parse_arguments(args, step))
        return true;

    /* The request in `expect` may contain an =, and the step in `after` may have a label. */
    if (step->kind->parse != step_parse_expect && step->kind->parse != step_parse_after)
        blame_spaced_option(after_label);
    return false;
}

struct mockd_step *step_new(const struct args *words)
{
    struct mockd_step *step = xcalloc(1, sizeof(*step));
    struct args args = args_get_rest(words);

    args.arena = &step->arena;
    *args.outcome = (struct step_outcome){0};
    if (!parse_step(&args, step)) {
        mockd_step_free(step);
        return NULL;
    }

    step->text = step_join_args(words, &step->arena);
    return step;
}

struct mockd_step *mockd_step_new(int nodes, int argc, const char *const *argv, const bool *is_quoted,
                                  struct step_outcome *outcome)
{
    return step_new(&(struct args){
        .nodes = nodes, .argc = argc, .argv = argv, .is_quoted = is_quoted, .outcome = outcome});
}

struct mockd_step *step_parse_line(int nodes, const char *line, struct step_outcome *outcome)
{
    struct args args = {.nodes = nodes, .outcome = outcome};
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    return args_split(&args, line, &arena) ? step_new(&args) : NULL;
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

bool step_parse_queues(struct args *args, struct mockd_step *step, step_option_fn *parse_option)
{
    args->has_quoted_names = true;
    while (args_peek(args) != NULL) {
        int index = args->index;

        if (!args_next_is_quoted(args)) {
            if (args_next_equals(args, "within"))
                break;

            bool is_option_name = args_next_equals(args, "added") || args_next_equals(args, "lost");

            if (is_option_name && !args_check_not_spaced(args))
                return false;
            if (!parse_option(args, step))
                return false;
        }
        if (args->index == index)
            table_add_key(&step->queues, bytes_of(args_next(args)));
    }
    return true;
}

bool step_selects_queue(const struct mockd_step *step, struct bytes queue)
{
    return step->queues.count == 0 || table_find(&step->queues, queue) != NULL;
}

void mockd_step_free(struct mockd_step *step)
{
    while (step != NULL) {
        struct mockd_step *next = step->next;

        table_fini(&step->queues);
        arena_fini(&step->arena);
        free(step);
        step = next;
    }
}

/* Adds the step to the recording. Returns the new event, or NULL if the step is not recorded. */
static struct recorded_event *record_step(struct mockd *cluster, const struct mockd_step *step)
{
    if (step_has_flag(step, UNRECORDED))
        return NULL;
    if (!step_starts_loading(cluster, step))
        return recording_add_step(cluster->recording, step->text);

    /* A plain `restart` would return a loaded node. */
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    buffer_printf(&text, "after 0ms %s", step->text);

    return recording_add_step(cluster->recording, text.data);
}

/* Completes the event that record_step returned, given the step's final result `rc`. */
static void record_result(struct mockd *cluster, const struct mockd_step *step,
                          struct recorded_event *recorded, int rc, const struct step_outcome *outcome)
{
    struct buffer failure = {0};

    assert(rc != MOCKD_AGAIN);
    recorded->is_running = false;
    if (rc == 0)
        return;

    /* An invalid step did nothing, and the steps of `chaos` may fail without failing the test. */
    if (rc == MOCKD_INVALID || step_has_flag(step, FROM_CHAOS)) {
        recording_drop_event(cluster->recording, recorded);
        return;
    }

    /* The remedy is omitted, because a test prints the recording right after the step's own message. */
    if (outcome->actual[0] != '\0')
        buffer_printf(&failure, "expected %s, got %s", outcome->message, outcome->actual);
    else
        buffer_add_text(&failure, outcome->message);
    recorded->failure = failure.data; /* the recording takes ownership */
}

/* Rejects a duplicate fault name, and names an anonymous timed fault so that it can be canceled later. */
static int assign_fault_name(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct activity *existing;

    if (step->name == NULL && step->for_us > 0) {
        uint64_t fault_number = cluster->activities.count + 1;
        char name[64];

        snprintf(name, sizeof(name), "%s-%" PRIu64, step->kind->name, fault_number);
        step->name = arena_copy(&step->arena, bytes_of(name)).data;
    }
    if (step->name == NULL)
        return 0;

    existing = activity_find(&cluster->activities, step->name);
    if (existing != NULL && !existing->done) {
        outcome->word = 1; /* the name follows the step's keyword */
        return step_fail(outcome, MOCKD_INVALID, "an active fault named %s already exists", step->name);
    }
    return 0;
}

/* Calls the step's handler, notes the fault that it started, and adds the step to the recording. */
static int run_and_record(struct mockd *cluster, struct mockd_step *step, step_run_fn *run,
                          struct step_outcome *outcome)
{
    uint64_t earlier_faults = cluster->activities.count;
    struct recorded_event *recorded = NULL;
    int rc;

    /* A step is recorded before the events that it causes, but after those that it waits for. */
    if (!step_can_wait(step))
        recorded = record_step(cluster, step);

    rc = run(cluster, step, outcome);
    if (step->fault == 0 && cluster->activities.count > earlier_faults)
        step->fault = earlier_faults + 1;

    if (step_can_wait(step) && rc != MOCKD_AGAIN)
        recorded = record_step(cluster, step);
    if (recorded != NULL)
        record_result(cluster, step, recorded, rc, outcome);
    return rc;
}

/* Returns true for a timed node or connection fault. Those of `chaos` are too many to wait for. */
static bool starts_outage(const struct mockd_step *step)
{
    if (!step_has_flag(step, ACCEPTS_FOR) || step->for_us == 0)
        return false;
    return step->kind->run != step_run_link && !step_has_flag(step, FROM_CHAOS);
}

void mockd_step_mark_passwords(struct redaction *redaction, struct bytes line)
{
    /* Only `expect NODE REQUEST [xN] [within D]` can have any. */
    if (!bytes_equal_text_nocase(plain_word_next(&line, &redaction->arena).value, "expect"))
        return;
    plain_word_next(&line, &redaction->arena);

    struct bytes request = {line.data, 0};

    while (line.size > 0) {
        struct plain_word word = plain_word_next(&line, &redaction->arena);
        bool is_option = args_is_repeat_count(word.value) || bytes_equal_text_nocase(word.value, "within");

        if (is_option && !word.is_quoted)
            break;
        request.size = (size_t)(line.data - request.data);
    }
    redaction_mark_request(redaction, request);
}

const char *step_redact(struct vars *passwords, struct bytes line, struct arena *arena)
{
    [[gnu::cleanup(redaction_fini)]] struct redaction redaction;

    redaction_init(&redaction, passwords);
    mockd_step_mark_passwords(&redaction, line);
    password_add_all(passwords, &redaction.passwords);

    /* A recording replays any step that has no password of its own, so its text must not change. */
    if (redaction.marks.count == 0)
        return arena_copy(arena, line).data;
    return redaction_apply(&redaction, line, arena).data;
}

int step_run_with(struct mockd *cluster, struct mockd_step *step, step_run_fn *run,
                  struct step_outcome *outcome)
{
    bool starts_fault = step_has_flag(step, STARTS_FAULT);
    int rc;

    *outcome = (struct step_outcome){0};
    if (cluster->log.in_callback)
        return step_fail(outcome, MOCKD_INVALID, "cannot run a step from an on_event callback");

    if (starts_fault) {
        rc = assign_fault_name(cluster, step, outcome);
        if (rc != 0)
            return rc;
    }

    if (!step->was_run && step->kind->run == step_run_expect)
        step->text = step_redact(&cluster->log.passwords, bytes_of(step->text), &step->arena);

    /* Log a step only once, however often it is retried. Faults are logged by activity_add instead. */
    if (!step->was_run && !starts_fault && !step_has_flag(step, UNLOGGED)) {
        log_event(&cluster->log, EVENT_NOTE, .word = step_has_flag(step, FROM_CHAOS) ? "chaos" : "step",
                  .text = step->text);
    }

    rc = run_and_record(cluster, step, run, outcome);
    step->was_run = true;
    if (rc == MOCKD_FAILED)
        supervision_explain_failure(cluster, outcome);
    if (rc != 0 && rc != MOCKD_AGAIN && !step_has_flag(step, UNLOGGED))
        log_event(&cluster->log, EVENT_NOTE, .word = "failed", .text = step->text);

    /* Schedule the cancellation of a timed fault. Node steps such as `crash` schedule their own undo. */
    if (rc == 0 && starts_fault && step->name != NULL)
        step_schedule_undo(cluster, step->for_us, "cancel", step->name);

    if (rc == 0 && cluster->auto_clock != NULL && starts_outage(step))
        auto_clock_add_outage(cluster->auto_clock, step->for_us);
    return rc;
}

int mockd_step_run(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    return step_run_with(cluster, step, step->kind->run, outcome);
}

int step_run_line(struct mockd *cluster, const char *line, unsigned flags, struct step_outcome *outcome)
{
    struct mockd_step *step = mockd_step_parse(cluster, line, outcome);
    int rc;

    if (step == NULL)
        return MOCKD_INVALID;

    step->flags |= flags;
    rc = mockd_step_run(cluster, step, outcome);
    mockd_step_free(step);
    return rc;
}

void step_abandon(struct mockd *cluster, struct mockd_step *step)
{
    if (step != NULL && step->kind->run == step_run_chaos)
        chaos_stop(cluster, step);
}

int step_wait(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    int64_t now_us = mockd_now_us(cluster);
    int64_t retry_at_us;

    assert(step->within_us >= 0);
    if (step->deadline_us == 0)
        step->deadline_us = now_us + step->within_us;
    if (now_us >= step->deadline_us)
        return MOCKD_FAILED;

    /* Retry when the next timer fires, because that may satisfy the condition. */
    retry_at_us = clock_next_deadline_us(cluster->clock);
    if (retry_at_us <= now_us)
        retry_at_us = now_us + STEP_POLL_US;
    if (retry_at_us > step->deadline_us)
        retry_at_us = step->deadline_us;

    outcome->again_at_us = retry_at_us;
    return MOCKD_AGAIN;
}

int64_t mockd_step_latest_retry_us(const struct mockd *cluster, const struct mockd_step *step,
                                   int64_t again_at_us)
{
    bool waits_for_next_timer = again_at_us == clock_next_deadline_us(cluster->clock);

    if (!waits_for_next_timer || !step_has_flag(step, IGNORES_TICKS))
        return again_at_us;

    int64_t event_at_us = clock_next_event_us(cluster->clock);

    return event_at_us < step->deadline_us ? event_at_us : step->deadline_us;
}
