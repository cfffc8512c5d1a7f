/* SPDX-License-Identifier: MIT */
/* The `chaos` step, which injects random faults by running other steps. Each fault kind has its own rate. */
#include "mockd/harness/steps/faults/chaos.h"

#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/node_action.h"
#include "mockd/harness/steps/background.h"
#include "mockd/harness/steps/step.h"
#include "mockd/model/node/node.h"

#include <assert.h>
#include <stdio.h>
#include <sys/param.h>

enum {
    DEFAULT_FAULT_MS = 3000,    /* default for the duration= option */
    FINE_MEAN_MAX_MS = 3600000, /* see random_duration_us */
    KIND_COUNT = 5,
};

/* A kind of fault. For a link fault, `format` generates the step, using `number` to give the fault a unique
 * name. For a node fault, `format` is NULL and `name` selects a row of node_actions. */
struct chaos_kind {
    const char *name;
    void (*format)(const struct mockd *cluster, struct rng *rng, unsigned number, struct buffer *step);
};

struct chaos_fault {
    char undo[32];                 /* step that clears the fault */
    const struct process *process; /* NULL for a link fault */
    int64_t end_at_us;
    struct list_node in_list;
};

struct chaos {
    struct rng rng;
    uint64_t activity; /* number of its entry, which `faults` lists while the step runs */
    int64_t duration_us;
    int64_t end_at_us; /* end time of the step; 0 until the step starts */
    uint64_t mean_fault_ms;
    uint64_t intervals_ms[KIND_COUNT]; /* mean interval between faults of each kind; 0 disables the kind */
    int64_t next_at_us[KIND_COUNT];
    struct list_node faults; /* active faults, oldest first */
    unsigned count;          /* number of faults generated so far */
    bool has_injected;       /* true once one of them has taken effect */
    bool must_inject;        /* true while the next fault may be the only one, or the only one with a job */
    uint64_t earlier_jobs;   /* number of jobs that the cluster had created when the step started */
    bool has_seen_job;
    bool has_seen_producer; /* a `produce` step is a load even if the faults block all of its requests */
};

/* Returns a geometrically distributed random duration with the given mean. Runs one trial per tick because
 * the closed-form method needs log(), whose rounding differs between platforms. */
static int64_t random_duration_us(struct chaos *chaos, uint64_t mean_ms)
{
    /* A tick is a millisecond, unless that would take too many trials. */
    enum { COARSE_TICKS = 10000 };
    uint64_t tick_ms = mean_ms <= FINE_MEAN_MAX_MS ? 1 : mean_ms / COARSE_TICKS;
    uint64_t ms = tick_ms;

    while (rng_next_below(&chaos->rng, mean_ms / tick_ms) != 0)
        ms += tick_ms;
    return (int64_t)ms * 1000;
}

/* ---- Fault kinds ----
 *
 * Changing the sequence of random draws below changes the result of every run that uses `chaos`. */

static int pick_random_node(const struct mockd *cluster, struct rng *rng)
{
    return (int)rng_next_below(rng, (uint64_t)mockd_node_count(cluster));
}

static int pick_other_random_node(const struct mockd *cluster, struct rng *rng, int node)
{
    uint64_t others = (uint64_t)mockd_node_count(cluster) - 1;

    return (node + 1 + (int)rng_next_below(rng, others)) % mockd_node_count(cluster);
}

/* Generates a `partition` step that splits the nodes at random into two nonempty groups. */
static void format_partition_step(const struct mockd *cluster, struct rng *rng, unsigned number,
                                  struct buffer *step)
{
    int first_left = pick_random_node(cluster, rng);
    int first_right = pick_other_random_node(cluster, rng, first_left);
    [[gnu::cleanup(buffer_fini)]] struct buffer left = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer right = {0};

    buffer_add_text(&left, mockd_node_name(cluster, first_left));
    buffer_add_text(&right, mockd_node_name(cluster, first_right));

    for (int i = 0; i < mockd_node_count(cluster); i++) {
        struct buffer *group;

        if (i == first_left || i == first_right)
            continue;
        group = rng_next_below(rng, 2) == 1 ? &left : &right;
        buffer_printf(group, " %s", mockd_node_name(cluster, i));
    }

    buffer_printf(step, "partition chaos-%u = %s | %s", number, left.data, right.data);
}

/* Generates a `link` step that makes a random link slow and lossy. */
static void format_link_step(const struct mockd *cluster, struct rng *rng, unsigned number,
                             struct buffer *step)
{
    int from = pick_random_node(cluster, rng);
    int to = pick_other_random_node(cluster, rng, from);

    buffer_printf(step, "link chaos-%u = %s->%s delay=1ms..200ms loss=20%%", number,
                  mockd_node_name(cluster, from), mockd_node_name(cluster, to));
}

static const struct chaos_kind kinds[KIND_COUNT] = {
    {"crash", NULL},
    {"stop", NULL},
    {"freeze", NULL},
    {"partition", format_partition_step},
    {"link", format_link_step},
};

/* ---- Parsing ---- */

/* Parses a rate N/D (N faults per duration D) and converts it to the mean interval between faults. */
static bool parse_rate(struct args *args, uint64_t *interval_ms)
{
    struct bytes period_text = args_peek_bytes(args);
    struct bytes count_text;
    uint64_t count;
    int64_t period_us;
    uint64_t period_ms;

    if (!bytes_split(&period_text, '/', &count_text))
        return args_fail_expected(args, "a rate such as 1/10s");
    if (!args_convert_number(args, count_text, &count))
        return false;
    if (!args_convert_duration(args, period_text, &period_us))
        return false;

    period_ms = (uint64_t)period_us / 1000;
    if (count == 0 || count > period_ms)
        return args_fail_expected(args, "a rate above 0 and up to 1/1ms");

    *interval_ms = period_ms / count;
    args_next(args);
    return true;
}

static bool parse_fault_duration(struct args *args, uint64_t *mean_ms)
{
    int64_t mean_us;

    if (!args_parse_duration(args, &mean_us))
        return false;

    *mean_ms = (uint64_t)mean_us / 1000;
    if (*mean_ms == 0)
        return args_fail_expected(args_unget(args), "a duration of at least 1ms");
    return true;
}

static bool parse_option(struct args *args, struct chaos *chaos)
{
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (args_consume_key(args, kinds[i].name))
            return parse_rate(args, &chaos->intervals_ms[i]);
    }
    if (args_consume_key(args, "duration"))
        return parse_fault_duration(args, &chaos->mean_fault_ms);
    return args_fail_expected(args, "crash=, stop=, freeze=, partition=, link= or duration=");
}

/* Checks that at least one kind of fault is enabled, and that the cluster is large enough for each. */
static bool check_enabled_kinds(const struct args *args, const struct chaos *chaos)
{
    bool has_rate = false;

    for (size_t i = 0; i < KIND_COUNT; i++) {
        bool is_link_fault = kinds[i].format != NULL;

        if (chaos->intervals_ms[i] == 0)
            continue;
        if (is_link_fault && args->nodes == 1)
            return args_fail(args, "%s= requires a cluster of at least two nodes", kinds[i].name);
        has_rate = true;
    }

    if (!has_rate)
        return args_fail_expected(args, "a fault rate such as crash=1/10s");
    return true;
}

/* Parses `for D KIND=N/D ... [duration=D]`. */
bool step_parse_chaos(struct args *args, struct mockd_step *step)
{
    struct chaos *chaos = step_alloc_data(step, sizeof(*chaos));

    chaos->mean_fault_ms = DEFAULT_FAULT_MS;
    list_init(&chaos->faults);

    if (!args_consume_keyword(args, "for"))
        return args_fail_expected(args, "for DURATION");
    if (!args_parse_positive_duration(args, &chaos->duration_us))
        return false;

    while (args_peek(args) != NULL) {
        if (!parse_option(args, chaos))
            return false;
    }
    return check_enabled_kinds(args, chaos);
}

/* ---- Execution ---- */

/* Runs `line` as a step. Returns false if the step fails, for example because its node is already down. */
static bool run_line(struct mockd *cluster, const char *line)
{
    struct step_outcome outcome;

    return step_run_line(cluster, line, FROM_CHAOS, &outcome) == 0;
}

/* Returns true if the test itself has crashed, stopped or frozen the node, which `chaos` must not undo. */
static bool is_halted_by_test(const struct process *process)
{
    bool is_halted = process->node == NULL || process->node->is_frozen;

    return is_halted && !process->is_halted_by_chaos;
}

/* Applies `action` to the node and sets fault->undo. Returns false if no fault was injected. */
static bool try_node_fault(struct mockd *cluster, int node, const struct node_action *action,
                           struct chaos_fault *fault)
{
    const char *node_name = mockd_node_name(cluster, node);
    const struct process *process = &cluster->processes[node];
    char line[32];

    /* The restart after a crash would also end the test's freeze. */
    if (is_halted_by_test(process))
        return false;

    /* Repeating a fault on a running node would succeed, and the extra undo would clear it early. On a node
     * that is down, the step fails by itself. */
    if (mockd_node_is_up(cluster, node) && action->is_in_effect(process))
        return false;

    fault->process = process;
    snprintf(line, sizeof(line), "%s %s", action->name, node_name);
    snprintf(fault->undo, sizeof(fault->undo), "%s %s", action->undo, node_name);
    return run_line(cluster, line);
}

/* Like try_node_fault, but for a random node. */
static bool inject_node_fault(struct mockd *cluster, struct chaos *chaos, const struct node_action *action,
                              struct chaos_fault *fault)
{
    int node_count = mockd_node_count(cluster);
    int node = pick_random_node(cluster, &chaos->rng);
    int attempts = chaos->must_inject ? node_count : 1;

    for (int i = 0; i < attempts; i++) {
        if (try_node_fault(cluster, (node + i) % node_count, action, fault))
            return true;
    }
    return false;
}

/* Injects a random link fault of the given kind and sets fault->undo. Returns false if its step fails. */
static bool inject_link_fault(struct mockd *cluster, struct chaos *chaos, const struct chaos_kind *kind,
                              struct chaos_fault *fault)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer line = {0};

    kind->format(cluster, &chaos->rng, chaos->count, &line);
    snprintf(fault->undo, sizeof(fault->undo), "cancel chaos-%u", chaos->count);

    return run_line(cluster, line.data);
}

/* Tries to inject a fault of the given kind, and remembers to clear it a random duration after `at_us`. */
static void inject_fault(struct mockd *cluster, struct mockd_step *step, const struct chaos_kind *kind,
                         int64_t at_us)
{
    struct chaos *chaos = step->data;
    struct chaos_fault *fault = arena_new(&step->arena, 1, sizeof(*fault));
    bool is_injected;

    fault->end_at_us = at_us + random_duration_us(chaos, chaos->mean_fault_ms);
    chaos->count++;

    if (kind->format != NULL)
        is_injected = inject_link_fault(cluster, chaos, kind, fault);
    else
        is_injected = inject_node_fault(cluster, chaos, node_action_find(kind->name), fault);

    if (!is_injected)
        return;

    list_append(&chaos->faults, &fault->in_list);
    chaos->has_injected = true;
    chaos->must_inject = false;
}

/* Clears the oldest fault that expires by `at_us`. Returns false if there is none. */
static bool clear_fault(struct mockd *cluster, struct chaos *chaos, int64_t at_us)
{
    LIST_FOR_EACH (struct chaos_fault, fault, &chaos->faults, in_list) {
        if (fault->end_at_us <= at_us) {
            bool was_taken_over = fault->process != NULL && is_halted_by_test(fault->process);

            if (!was_taken_over)
                run_line(cluster, fault->undo);
            list_remove(&fault->in_list);
            return true;
        }
    }
    return false;
}

/* Clears or injects one fault that is due at `at_us`. On a real clock, the step wakes later than that, so
 * scheduling from the current time would make the sequence of faults differ from run to run. */
static void process_due_fault(struct mockd *cluster, struct mockd_step *step, int64_t at_us)
{
    struct chaos *chaos = step->data;

    if (clear_fault(cluster, chaos, at_us))
        return;
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (chaos->intervals_ms[i] > 0 && chaos->next_at_us[i] <= at_us) {
            inject_fault(cluster, step, &kinds[i], at_us);
            chaos->next_at_us[i] = at_us + random_duration_us(chaos, chaos->intervals_ms[i]);
            return;
        }
    }
}

/* Returns the earliest time at which a fault is due, a fault expires or the step ends. */
static int64_t get_next_event_us(const struct chaos *chaos)
{
    int64_t next_us = chaos->end_at_us;

    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (chaos->intervals_ms[i] > 0 && chaos->next_at_us[i] < next_us)
            next_us = chaos->next_at_us[i];
    }
    LIST_FOR_EACH (const struct chaos_fault, fault, &chaos->faults, in_list) {
        if (fault->end_at_us < next_us)
            next_us = fault->end_at_us;
    }
    return next_us;
}

/* Makes the earliest of the scheduled faults due by `at_us`. */
static void bring_fault_forward(struct chaos *chaos, int64_t at_us)
{
    int64_t *earliest_at_us = NULL;

    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (chaos->intervals_ms[i] == 0)
            continue;
        if (earliest_at_us == NULL || chaos->next_at_us[i] < *earliest_at_us)
            earliest_at_us = &chaos->next_at_us[i];
    }

    assert(earliest_at_us != NULL);
    *earliest_at_us = MIN(*earliest_at_us, at_us);
}

/* The step may be freed at any time, so the entry does not point to it. The step notices on its next call. */
static void end_entry(void *entry)
{
    activity_end(entry);
}

void chaos_stop(struct mockd *cluster, struct mockd_step *step)
{
    struct chaos *chaos = step->data;
    struct activity *entry = activity_find_running_by_number(&cluster->activities, chaos->activity);
    int64_t now_us = mockd_now_us(cluster);

    if (entry != NULL)
        activity_end(entry);
    if (chaos->end_at_us <= now_us)
        return;

    if (cluster->chaos_ends_at_us == chaos->end_at_us)
        cluster->chaos_ends_at_us = now_us;
    chaos->end_at_us = now_us;
}

/* Seeds the step's random generator and schedules the first fault of each enabled kind. */
static void start_chaos(struct mockd *cluster, struct mockd_step *step)
{
    struct chaos *chaos = step->data;
    struct activity *earlier = activity_find(&cluster->activities, CHAOS_ENTRY);
    int64_t now_us = mockd_now_us(cluster);

    /* The run is unfinished until the next `settle`, which looks only at the latest `chaos`. */
    if (earlier != NULL)
        activity_finish(earlier);

    struct activity *entry = activity_add(&cluster->activities, CHAOS_ENTRY, step->text,
                                          "not followed by `settle`", NULL, end_entry);

    entry->owner = entry;
    chaos->activity = entry->number;

    /* Each `chaos` of a run gets its own faults, which do not depend on when it starts. */
    chaos->rng = rng_derive_stream(cluster->options.seed, "chaos", cluster->chaos_count++);
    chaos->end_at_us = now_us + chaos->duration_us;
    if (chaos->end_at_us > cluster->chaos_ends_at_us)
        cluster->chaos_ends_at_us = chaos->end_at_us;
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (chaos->intervals_ms[i] > 0)
            chaos->next_at_us[i] = now_us + random_duration_us(chaos, chaos->intervals_ms[i]);
    }

    /* Inject a fault even if the rates are low and no job ever comes. */
    chaos->must_inject = true;
    if (get_next_event_us(chaos) == chaos->end_at_us)
        bring_fault_forward(chaos, now_us + chaos->duration_us / 2);

    chaos->earlier_jobs = cluster->ledger->totals.created;
    cluster->has_chaos_lacked_jobs = false;
}

/* Makes sure that a fault is in effect at the step's first job, because the load may be short. */
static void watch_for_first_job(const struct mockd *cluster, struct chaos *chaos)
{
    const struct ledger_totals *totals = &cluster->ledger->totals;

    chaos->has_seen_job = totals->created > chaos->earlier_jobs || totals->in_state[LEDGER_OUTSTANDING] > 0;
    if (chaos->has_seen_job && list_is_empty(&chaos->faults)) {
        chaos->must_inject = true;
        bring_fault_forward(chaos, mockd_now_us(cluster));
    }
}

static int fail_load_outside_chaos(struct step_outcome *outcome)
{
    step_add_remedy(outcome, "Start the load first, because `chaos` blocks.");
    step_add_remedy(outcome, "Avoid clock=manual for a load in another thread or process.");
    step_add_remedy(outcome, "To test recovery, run `chaos` and `settle` before adding any job.");
    step_set_actual(outcome, "jobs only outside it");
    return step_fail(outcome, MOCKD_FAILED, "a job during `chaos`");
}

/* Fails if the step has tested nothing. If later jobs could change that verdict, leaves it to `settle`. */
static int finish_chaos(struct mockd *cluster, const struct mockd_step *step, struct step_outcome *outcome)
{
    const struct chaos *chaos = step->data;

    if (!chaos->has_injected)
        return step_fail(outcome, MOCKD_FAILED,
                         "cannot inject a fault: every node is already down or frozen");
    if (chaos->has_seen_job || chaos->has_seen_producer)
        return 0;
    if (cluster->ledger->totals.created > 0)
        return fail_load_outside_chaos(outcome);

    cluster->has_chaos_lacked_jobs = true;
    cluster->has_chaos_met_idle_worker = cluster->has_worker_found_no_job;
    return 0;
}

int chaos_check_load(struct mockd *cluster, struct step_outcome *outcome)
{
    bool is_load_late = cluster->has_chaos_lacked_jobs && cluster->ledger->totals.created > 0;

    /* Only the first `settle` checks this, because a load that starts after it is a test of recovery. */
    cluster->has_chaos_lacked_jobs = false;
    return is_load_late ? fail_load_outside_chaos(outcome) : 0;
}

/* Asks to run the step again at its next event or, until the first job, after anything that could add one. */
static int wait_for_next_event(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct chaos *chaos = step->data;

    outcome->again_at_us = get_next_event_us(chaos);
    if (chaos->has_seen_job)
        return MOCKD_AGAIN;

    int64_t timer_at_us = MAX(clock_next_deadline_us(cluster->clock), mockd_now_us(cluster) + STEP_POLL_US);

    outcome->again_at_us = MIN(outcome->again_at_us, timer_at_us);
    return MOCKD_AGAIN;
}

/* Injects random faults until the step ends, and then clears those that are still active. Each call changes
 * at most one fault, because a replay has a step for each change and lets the cluster react in between. */
int step_run_chaos(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    struct chaos *chaos = step->data;
    int64_t next_us;
    bool is_due;
    bool is_ending;

    if (chaos->end_at_us == 0)
        start_chaos(cluster, step);

    bool is_canceled = activity_find_running_by_number(&cluster->activities, chaos->activity) == NULL;

    if (is_canceled)
        chaos_stop(cluster, step);
    if (!chaos->has_seen_job)
        watch_for_first_job(cluster, chaos);
    if (background_find_producer(cluster, step) != NULL)
        chaos->has_seen_producer = true;

    next_us = get_next_event_us(chaos);
    is_due = next_us <= mockd_now_us(cluster);
    is_ending = is_due && next_us == chaos->end_at_us;
    if (is_ending)
        clear_fault(cluster, chaos, INT64_MAX);
    else if (is_due)
        process_due_fault(cluster, step, next_us);

    if (!is_ending || !list_is_empty(&chaos->faults))
        return wait_for_next_event(cluster, step, outcome);

    chaos_stop(cluster, step);
    if (is_canceled && !chaos->has_injected)
        return step_fail(outcome, MOCKD_FAILED, "`chaos` was canceled before it injected a fault");
    return finish_chaos(cluster, step, outcome);
}
