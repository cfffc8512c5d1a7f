/* SPDX-License-Identifier: MIT */
/* The `chaos` step, which injects random faults by running other steps. Each fault kind has its own rate. */
#include "mockd/steps/step.h"

#include <stdio.h>

enum {
    DEFAULT_FAULT_MS = 3000, /* default for the duration= option */
    MEAN_MAX_MS = 3600000,
    KIND_COUNT = 5,
};

/* A kind of fault. For a node fault, `name` and `undo` are the steps that inject and clear it. For a link
 * fault, `format` generates the step, using `number` to give the fault a unique name. */
struct chaos_kind {
    const char *name;
    const char *undo;
    void (*format)(const struct mockd *cluster, struct rng *rng, unsigned number, struct buffer *step);
};

struct chaos_fault {
    char undo[32]; /* step that clears the fault */
    int64_t end_at_us;
    struct list_node in_list;
};

struct chaos {
    struct rng rng;
    int64_t duration_us;
    int64_t end_at_us; /* end time of the step; 0 until the step starts */
    uint64_t mean_fault_ms;
    uint64_t intervals_ms[KIND_COUNT]; /* mean interval between faults of each kind; 0 disables the kind */
    int64_t next_at_us[KIND_COUNT];
    struct list_node faults; /* active faults, oldest first */
    unsigned count;          /* number of faults generated so far */
};

/* Returns a geometrically distributed random duration with the given mean. Runs one trial per millisecond
 * because the closed-form method needs log(), whose rounding differs between platforms. */
static int64_t random_duration_us(struct chaos *chaos, uint64_t mean_ms)
{
    int64_t ms = 1;

    while (rng_next_below(&chaos->rng, mean_ms) != 0)
        ms++;
    return ms * 1000;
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
    int left = pick_random_node(cluster, rng), right = pick_other_random_node(cluster, rng, left);
    struct buffer others = {0};

    buffer_printf(step, "partition chaos-%u = %s", number, mockd_node_name(cluster, left));
    buffer_printf(&others, " | %s", mockd_node_name(cluster, right));
    for (int i = 0; i < mockd_node_count(cluster); i++)
        if (i != left && i != right)
            buffer_printf(rng_next_below(rng, 2) ? step : &others, " %s", mockd_node_name(cluster, i));
    buffer_add_bytes(step, buffer_bytes(&others));
    buffer_fini(&others);
}

static void format_link_step(const struct mockd *cluster, struct rng *rng, unsigned number,
                             struct buffer *step)
{
    int from = pick_random_node(cluster, rng), to = pick_other_random_node(cluster, rng, from);

    buffer_printf(step, "link chaos-%u = %s->%s delay=1ms..200ms loss=20%%", number,
                  mockd_node_name(cluster, from), mockd_node_name(cluster, to));
}

static const struct chaos_kind kinds[KIND_COUNT] = {
    {"crash", "restart", NULL},       {"stop", "restart", NULL},
    {"freeze", "thaw", NULL},         {"partition", NULL, format_partition_step},
    {"link", NULL, format_link_step},
};

/* ---- Parsing ---- */

/* Parses a rate N/D (N faults per duration D) and converts it to the mean interval between faults. */
static bool parse_rate(struct args *args, uint64_t *interval_ms)
{
    struct bytes number, time = bytes_of(args_peek(args));
    uint64_t times;
    int64_t period_us;

    if (!bytes_split(&time, '/', &number))
        return args_fail_expected(args, "a rate such as 1/10s");
    if (!args_convert_number(args, number, &times) || !args_convert_duration(args, time, &period_us))
        return false;
    *interval_ms = times > 0 ? (uint64_t)period_us / 1000 / times : 0;
    return args_advance_if(args, *interval_ms > 0 && *interval_ms <= MEAN_MAX_MS) ||
           args_fail_expected(args, "a rate from 1/1h to 1/1ms");
}

static bool parse_option(struct args *args, struct chaos *chaos)
{
    int64_t fault_us;

    for (size_t i = 0; i < KIND_COUNT; i++)
        if (args_consume_key(args, kinds[i].name))
            return parse_rate(args, &chaos->intervals_ms[i]);
    if (!args_consume_key(args, "duration"))
        return args_fail_expected(args, "crash=, stop=, freeze=, partition=, link= or duration=");
    if (!args_parse_positive_duration(args, &fault_us))
        return false;
    chaos->mean_fault_ms = (uint64_t)fault_us / 1000;
    return chaos->mean_fault_ms <= MEAN_MAX_MS ||
           args_fail_expected(args_unget(args), "a duration of at most 1h");
}

bool step_parse_chaos(struct args *args, struct mockd_step *step)
{
    struct chaos *chaos = step_alloc_data(step, sizeof(*chaos));
    bool has_rate = false;

    chaos->mean_fault_ms = DEFAULT_FAULT_MS;
    list_init(&chaos->faults);
    if (!args_consume_keyword(args, "for"))
        return args_fail_expected(args, "for DURATION");
    if (!args_parse_positive_duration(args, &chaos->duration_us))
        return false;
    while (args_peek(args) != NULL)
        if (!parse_option(args, chaos))
            return false;
    for (size_t i = 0; i < KIND_COUNT; i++) {
        has_rate |= chaos->intervals_ms[i] > 0;
        if (chaos->intervals_ms[i] > 0 && args->nodes == 1 && kinds[i].format != NULL)
            return args_fail(args, "%s= requires a cluster of at least two nodes", kinds[i].name);
    }
    return has_rate || args_fail_expected(args, "a fault rate such as crash=1/10s");
}

/* ---- Execution ---- */

/* Runs `line` as a step. Returns false if the step fails, for example because its node is already down. */
static bool run_line(struct mockd *cluster, const char *line)
{
    struct step_outcome outcome;
    struct mockd_step *step = mockd_step_parse(cluster, line, &outcome);
    bool ok;

    if (step != NULL)
        step->is_from_chaos = true;
    ok = step != NULL && mockd_step_run(cluster, step, &outcome) == 0;
    mockd_step_free(step);
    return ok;
}

/* Returns true if the node is frozen. A second timed freeze would thaw the node early, so it is skipped. */
static bool is_frozen(const struct mockd *cluster, int node)
{
    struct mockd_node info;

    return mockd_inspect_node(cluster, node, &info) == 0 && info.is_frozen;
}

static void inject_fault(struct mockd *cluster, struct mockd_step *step, const struct chaos_kind *kind)
{
    struct chaos *chaos = step->data;
    struct chaos_fault *fault = arena_new(&step->arena, 1, sizeof(*fault));
    struct buffer line = {0};
    bool is_new = true;

    fault->end_at_us = mockd_now_us(cluster) + random_duration_us(chaos, chaos->mean_fault_ms);
    chaos->count++;
    if (kind->format != NULL) {
        kind->format(cluster, &chaos->rng, chaos->count, &line);
        snprintf(fault->undo, sizeof(fault->undo), "cancel chaos-%u", chaos->count);
    } else {
        int node = pick_random_node(cluster, &chaos->rng);

        buffer_printf(&line, "%s %s", kind->name, mockd_node_name(cluster, node));
        snprintf(fault->undo, sizeof(fault->undo), "%s %s", kind->undo, mockd_node_name(cluster, node));
        is_new = strcmp(kind->name, "freeze") != 0 || !is_frozen(cluster, node);
    }
    if (is_new && run_line(cluster, line.data))
        list_append(&chaos->faults, &fault->in_list);
    buffer_fini(&line);
}

/* Clears expired faults and injects those that are due. Returns the time of the next event. */
static int64_t process_due_faults(struct mockd *cluster, struct mockd_step *step)
{
    struct chaos *chaos = step->data;
    int64_t now_us = mockd_now_us(cluster), next_us = chaos->end_at_us;

    LIST_FOR_EACH_SAFE (struct chaos_fault, fault, &chaos->faults, in_list) {
        if (fault->end_at_us > now_us)
            continue;
        run_line(cluster, fault->undo);
        list_remove(&fault->in_list);
    }
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (chaos->intervals_ms[i] == 0)
            continue;
        if (chaos->next_at_us[i] <= now_us) {
            inject_fault(cluster, step, &kinds[i]);
            chaos->next_at_us[i] = now_us + random_duration_us(chaos, chaos->intervals_ms[i]);
        }
        next_us = chaos->next_at_us[i] < next_us ? chaos->next_at_us[i] : next_us;
    }
    LIST_FOR_EACH (struct chaos_fault, fault, &chaos->faults, in_list)
        next_us = fault->end_at_us < next_us ? fault->end_at_us : next_us;
    return next_us;
}

/* Injects random faults until the step ends. Any faults still active then remain until `settle`. */
int step_run_chaos(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    struct chaos *chaos = step->data;
    const struct activity *entry = activity_find(&cluster->activities, CHAOS_ENTRY);
    int64_t now_us = mockd_now_us(cluster);

    if (chaos->end_at_us == 0) {
        /* Mark the run as unfinished until the next `settle`. */
        if (entry == NULL || entry->unfinished == NULL)
            activity_add(&cluster->activities, CHAOS_ENTRY, step->text, "not followed by `settle`", NULL,
                         NULL);
        chaos->rng = rng_derive_stream(cluster->options.seed, "chaos", (uint64_t)now_us);
        chaos->end_at_us = now_us + chaos->duration_us;
        for (size_t i = 0; i < KIND_COUNT; i++)
            if (chaos->intervals_ms[i] > 0)
                chaos->next_at_us[i] = now_us + random_duration_us(chaos, chaos->intervals_ms[i]);
    }
    if (now_us >= chaos->end_at_us) {
        /* Like any random fault, chaos may inject nothing for some seeds, but the user must be told. */
        if (chaos->count == 0)
            step_set_output(outcome, "chaos injected no faults; raise the rates or the duration");
        return 0;
    }
    outcome->again_at_us = process_due_faults(cluster, step);
    return MOCKD_AGAIN;
}
