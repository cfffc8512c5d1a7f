/* SPDX-License-Identifier: MIT */
/* The step `chaos`: begins and ends faults at random, each kind at its own rate, by running other steps. */
#include "mockd/steps/step.h"

#include <stdio.h>

enum {
    LASTING_MS = 3000, /* the default of duration= */
    MEAN_MAX_MS = 3600000,
    KIND_COUNT = 5,
};

/* A kind of fault: a step on one node, which the step `end` ends; or a fault on links, whose step `write`
 * writes. `number` is for its name. */
struct chaos_kind {
    const char *name;
    const char *end;
    void (*write)(const struct mockd *cluster, struct rng *rng, unsigned number, struct buffer *step);
};

/* A fault that has begun. */
struct incident {
    char end[32]; /* the step that ends it */
    int64_t end_at_us;
    struct list_node in_list;
};

struct chaos {
    struct rng rng;
    int64_t duration_us;
    int64_t over_at_us; /* 0 until it begins */
    uint64_t lasting_ms;
    uint64_t gaps_ms[KIND_COUNT]; /* the mean time between two faults of a kind; 0: there are none */
    int64_t next_at_us[KIND_COUNT];
    struct list_node incidents; /* the oldest first */
    unsigned count;             /* how many faults were drawn */
};

/* Draws a duration with this mean: an event happens in each millisecond with the same chance. The usual
 * formula needs a logarithm, whose last digits differ between machines. */
static int64_t draw_us(struct chaos *chaos, uint64_t mean_ms)
{
    int64_t ms = 1;

    while (rng_below(&chaos->rng, mean_ms) != 0)
        ms++;
    return ms * 1000;
}

/* ---- Kinds of faults ----
 *
 * Any change to the random numbers that are drawn here changes all runs with `chaos`. */

static int draw_node(const struct mockd *cluster, struct rng *rng)
{
    return (int)rng_below(rng, (uint64_t)mockd_node_count(cluster));
}

/* Draws a node that is not this one. There must be at least two. */
static int draw_other(const struct mockd *cluster, struct rng *rng, int node)
{
    uint64_t others = (uint64_t)mockd_node_count(cluster) - 1;

    return (node + 1 + (int)rng_below(rng, others)) % mockd_node_count(cluster);
}

/* Each side gets one node. The other nodes are divided at random. */
static void write_partition(const struct mockd *cluster, struct rng *rng, unsigned number,
                            struct buffer *step)
{
    int left = draw_node(cluster, rng), right = draw_other(cluster, rng, left);
    struct buffer others = {0};

    buffer_printf(step, "partition chaos-%u = %s", number, mockd_node_name(cluster, left));
    buffer_printf(&others, " | %s", mockd_node_name(cluster, right));
    for (int i = 0; i < mockd_node_count(cluster); i++)
        if (i != left && i != right)
            buffer_printf(rng_below(rng, 2) ? step : &others, " %s", mockd_node_name(cluster, i));
    buffer_add_bytes(step, buffer_bytes(&others));
    buffer_fini(&others);
}

static void write_link(const struct mockd *cluster, struct rng *rng, unsigned number, struct buffer *step)
{
    int from = draw_node(cluster, rng), to = draw_other(cluster, rng, from);

    buffer_printf(step, "link chaos-%u = %s->%s delay=1ms..200ms loss=20%%", number,
                  mockd_node_name(cluster, from), mockd_node_name(cluster, to));
}

static const struct chaos_kind kinds[KIND_COUNT] = {
    {"crash", "restart", NULL},           {"stop", "restart", NULL},  {"freeze", "thaw", NULL},
    {"partition", NULL, write_partition}, {"link", NULL, write_link},
};

/* ---- Reading the step ---- */

/* Takes N/D: N faults in the time D. */
static bool take_rate(struct args *args, uint64_t *gap_ms)
{
    struct bytes number, time = bytes_of(args_peek(args));
    uint64_t times;
    int64_t in_us;

    if (!bytes_split(&time, '/', &number))
        return args_expected(args, "a rate such as 1/10s");
    if (!args_read_number(args, number, &times) || !args_read_duration(args, time, &in_us))
        return false;
    *gap_ms = times > 0 ? (uint64_t)in_us / 1000 / times : 0;
    return args_advance(args, *gap_ms > 0 && *gap_ms <= MEAN_MAX_MS) ||
           args_expected(args, "a rate from once an hour to once a millisecond");
}

static bool take_option(struct args *args, struct chaos *chaos)
{
    int64_t lasting_us;

    for (size_t i = 0; i < KIND_COUNT; i++)
        if (args_take_key(args, kinds[i].name))
            return take_rate(args, &chaos->gaps_ms[i]);
    if (!args_take_key(args, "duration"))
        return args_expected(args, "crash=, stop=, freeze=, partition=, link= or duration=");
    if (!args_take_positive_duration(args, &lasting_us))
        return false;
    chaos->lasting_ms = (uint64_t)lasting_us / 1000;
    return chaos->lasting_ms <= MEAN_MAX_MS || args_expected(args_back(args), "duration= of at most 1h");
}

bool step_chaos_parse(struct args *args, struct mockd_step *step)
{
    struct chaos *chaos = step_data_new(step, sizeof(*chaos));
    bool has_rate = false;

    chaos->lasting_ms = LASTING_MS;
    list_init(&chaos->incidents);
    if (!args_take(args, "for"))
        return args_expected(args, "for DURATION");
    if (!args_take_duration(args, &chaos->duration_us))
        return false;
    while (args_peek(args) != NULL)
        if (!take_option(args, chaos))
            return false;
    for (size_t i = 0; i < KIND_COUNT; i++) {
        has_rate |= chaos->gaps_ms[i] > 0;
        if (chaos->gaps_ms[i] > 0 && args->nodes == 1 && kinds[i].write != NULL)
            return args_fail(args, "a cluster of one node has no links for %s=", kinds[i].name);
    }
    return has_rate || args_expected(args, "how often something happens, such as crash=1/10s");
}

/* ---- Running it ---- */

/* Returns false if the step fails: it crashes a node that is down, for instance. */
static bool run_line(struct mockd *cluster, const char *line)
{
    struct mockd_outcome outcome;
    struct mockd_step *step = mockd_step_parse(cluster, line, &outcome);
    bool ok;

    if (step != NULL)
        step->is_by_chaos = true;
    ok = step != NULL && mockd_step_run(cluster, step, &outcome) == 0;
    mockd_step_free(step);
    return ok;
}

/* A frozen node can be frozen again, which is no new fault: whoever froze it first thaws it. */
static bool is_frozen(const struct mockd *cluster, int node)
{
    struct mockd_node seen;

    return mockd_inspect_node(cluster, node, &seen) == 0 && seen.is_frozen;
}

static void begin_incident(struct mockd *cluster, struct mockd_step *step, const struct chaos_kind *kind)
{
    struct chaos *chaos = step->data;
    struct incident *incident = arena_new(&step->arena, 1, sizeof(*incident));
    struct buffer begin = {0};
    bool is_new = true;

    incident->end_at_us = mockd_now_us(cluster) + draw_us(chaos, chaos->lasting_ms);
    chaos->count++;
    if (kind->write != NULL) {
        kind->write(cluster, &chaos->rng, chaos->count, &begin);
        snprintf(incident->end, sizeof(incident->end), "cancel chaos-%u", chaos->count);
    } else {
        int node = draw_node(cluster, &chaos->rng);

        buffer_printf(&begin, "%s %s", kind->name, mockd_node_name(cluster, node));
        snprintf(incident->end, sizeof(incident->end), "%s %s", kind->end, mockd_node_name(cluster, node));
        is_new = strcmp(kind->name, "freeze") != 0 || !is_frozen(cluster, node);
    }
    if (is_new && run_line(cluster, begin.data))
        list_append(&chaos->incidents, &incident->in_list);
    buffer_fini(&begin);
}

/* Ends and begins the faults whose time has come. Returns when the next one is due. */
static int64_t run_due(struct mockd *cluster, struct mockd_step *step)
{
    struct chaos *chaos = step->data;
    int64_t now_us = mockd_now_us(cluster), next_us = chaos->over_at_us;

    LIST_FOR_EACH_SAFE (struct incident, incident, &chaos->incidents, in_list) {
        if (incident->end_at_us > now_us)
            continue;
        run_line(cluster, incident->end);
        list_remove(&incident->in_list);
    }
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (chaos->gaps_ms[i] == 0)
            continue;
        if (chaos->next_at_us[i] <= now_us) {
            begin_incident(cluster, step, &kinds[i]);
            chaos->next_at_us[i] = now_us + draw_us(chaos, chaos->gaps_ms[i]);
        }
        next_us = chaos->next_at_us[i] < next_us ? chaos->next_at_us[i] : next_us;
    }
    LIST_FOR_EACH (struct incident, incident, &chaos->incidents, in_list)
        next_us = incident->end_at_us < next_us ? incident->end_at_us : next_us;
    return next_us;
}

/* Faults that are active at the end remain until `settle`. */
int step_chaos_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    struct chaos *chaos = step->data;
    const struct activity *entry = activity_find(&cluster->activities, CHAOS_ENTRY);
    int64_t now_us = mockd_now_us(cluster);

    if (chaos->over_at_us == 0) {
        /* Marks the run as unfinished until the next `settle`. */
        if (entry == NULL || entry->unfinished == NULL)
            activity_add(&cluster->activities, CHAOS_ENTRY, step->text, "no settle came after it", NULL,
                         NULL);
        chaos->rng = rng_stream(cluster->options.seed, "chaos", (uint64_t)now_us);
        chaos->over_at_us = now_us + chaos->duration_us;
        for (size_t i = 0; i < KIND_COUNT; i++)
            if (chaos->gaps_ms[i] > 0)
                chaos->next_at_us[i] = now_us + draw_us(chaos, chaos->gaps_ms[i]);
    }
    if (now_us >= chaos->over_at_us)
        return 0;
    outcome->again_at_us = run_due(cluster, step);
    return MOCKD_AGAIN;
}
