/* SPDX-License-Identifier: MIT */
#include "mockd/steps/deferred_steps.h"

#include "mockd/conn/loop.h"

#include <assert.h>
#include <stdlib.h>

struct scheduled_step {
    struct deferred_step later; /* must be first: pointers to it are cast */
    struct mockd *cluster;
    struct timer timer;
    struct mockd_step *step;
    const char *subject; /* the node or fault on which it ends what a step with `for` began; or NULL */
};

static void forget(struct deferred_step *later)
{
    struct scheduled_step *planned = (struct scheduled_step *)later;

    clock_disarm(planned->cluster->clock, &planned->timer);
    planned->cluster->loop->timed_faults--;
    list_remove(&later->in_list);
    mockd_step_free(planned->step);
    free(planned);
}

static void on_timer(struct timer *timer)
{
    struct scheduled_step *planned = container_of(timer, struct scheduled_step, timer);
    struct mockd *cluster = planned->cluster;
    struct recording *recording = cluster->recording;
    struct mockd_outcome outcome;

    cluster->recording = NULL; /* the step that planned this one is recorded, and plans it in a replay too */
    mockd_step_run(cluster, planned->step, &outcome);
    cluster->recording = recording;
    forget(&planned->later);
}

static void plan(struct mockd *cluster, int64_t after_us, struct mockd_step *step, const char *subject)
{
    struct scheduled_step *planned = xcalloc(1, sizeof(*planned));

    *planned = (struct scheduled_step){.later = {.text = subject == NULL ? step->text : NULL, .free = forget},
                                       .cluster = cluster,
                                       .timer.fire = on_timer,
                                       .step = step,
                                       .subject = subject};
    list_append(&cluster->deferred_steps, &planned->later.in_list);
    cluster->loop->timed_faults++;
    clock_arm(cluster->clock, &planned->timer, clock_now_us(cluster->clock) + after_us);
}

void step_run_deferred(struct mockd *cluster, int64_t after_us, const char *line)
{
    struct mockd_outcome outcome;
    struct mockd_step *step = mockd_step_parse(cluster, line, &outcome);

    if (step != NULL)
        plan(cluster, after_us, step, NULL);
}

void step_defer_undo(struct mockd *cluster, int64_t after_us, const char *undo, const char *subject)
{
    struct mockd_outcome outcome;
    struct mockd_step *step;

    LIST_FOR_EACH_SAFE (struct scheduled_step, planned, &cluster->deferred_steps, later.in_list)
        if (planned->subject != NULL && strcmp(planned->step->kind->name, undo) == 0 &&
            strcmp(planned->subject, subject) == 0)
            forget(&planned->later);
    if (after_us == 0)
        return;
    step = mockd_step_new(cluster->process_count, 2, (const char *const[]){undo, subject}, &outcome);
    assert(step != NULL);
    plan(cluster, after_us, step, arena_copy(&step->arena, bytes_of(subject)).data);
}

bool step_take_deferred(struct args *args, const char *line)
{
    struct mockd_step *step = step_from_line(args->nodes, line, args->outcome);

    if (step == NULL) {
        args->outcome->word += args->at;
        return false;
    }
    mockd_step_free(step);
    args->at = args->argc;
    return true;
}

bool step_after_parse(struct args *args, struct mockd_step *step)
{
    const char **line = step_data_new(step, sizeof(*line));

    if (!args_take_duration(args, &step->for_us))
        return false;
    if (!step_is_on_cluster(args_peek(args)))
        return args_unknown(args, "a step on nodes or links, such as crash A", mockd_step_usage);
    *line = step_join(args->argc - args->at, args->argv + args->at, args->arena);
    return step_take_deferred(args, *line);
}

int step_after_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    step_run_deferred(cluster, step->for_us, *(const char **)step->data);
    return 0;
}
