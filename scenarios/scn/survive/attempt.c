/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/survive/attempt.h"

#include "scenarios/scn/runner/calls.h"
#include "scenarios/scn/runner/match.h"
#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/run_client.h"
#include "scenarios/scn/runner/steps.h"

#include <stdio.h>
#include <stdlib.h>

enum { DRAIN_TRIES_MAX = 1000 }; /* limit on consecutive drain iterations that deliver no job */

static const struct bytes rest_queue = {"rest_queue", 10}; /* queue variable of the drain steps */

/* The state of a job as observed by clients. This can differ from the nodes' view (see ledger.h),
 * because a reply can be lost and a client can be killed after it receives a job. */
struct seen_job {
    char id[DISQ_ID_LEN + 1];
    bool is_added; /* a client received the reply to ADDJOB */
    bool is_acked; /* a client received the reply to ACKJOB or FASTACK */
    bool is_done;  /* a client finished processing the job; see record_processed_jobs */
    bool is_after_ack;
    unsigned deliveries;
    uint32_t recipients; /* bit mask of the clients that received the job */
};

struct attempt {
    struct run run; /* must be first, because callbacks cast the run to an attempt */
    const struct test_scenario *subject;
    const struct injection *injections;
    size_t fault_count;
    struct injection_points *points; /* output: injection points, or NULL if not recording */
    char **script;                   /* output: transcript in scenario syntax, or NULL if not requested */
    bool has_value;                  /* the current step received a reply or a result */
    struct injection_point now;      /* index and start time of the current step */
    int depth;                       /* nesting depth of `repeat` blocks */
    uint32_t started, dead;          /* bit masks of the started and the killed clients */
    struct seen_job *jobs;           /* jobs in the order in which clients first saw them */
    size_t job_count;
    uint64_t deliveries;          /* total number of job deliveries */
    const struct step **commands; /* most recent command of each client */
};

/* ---- Clients ---- */

static int step_client_index(const struct step *step)
{
    return step->kind->subject == STEP_BARE ? -1 : step->client;
}

static uint32_t client_index_to_mask(int client)
{
    return client >= 0 && client < INJECTION_CLIENTS_MAX ? UINT32_C(1) << client : 0;
}

/* Returns the step that reads the reply to a blocked command. A valid scenario always has such a step. */
static const struct step *find_reply_reading_step(const struct run *run, const struct step *blocked)
{
    const struct step *end = run->scenario->steps + run->scenario->step_count;

    for (const struct step *step = blocked + 1; step < end; step++)
        if ((step->kind->flags & STEP_COLLECTS) && step_client_index(step) == step_client_index(blocked))
            return step;
    return blocked;
}

/* ---- Variables ---- */

/* Sets a variable, replacing any previous value. An empty value marks the variable as unset. */
static void set_var(struct vars *vars, struct bytes name, struct bytes text)
{
    for (size_t i = 0; i < vars->count; i++) {
        if (!bytes_equal(buffer_bytes(&vars->entries[i].name), name))
            continue;
        vars->entries[i].value.size = 0;
        buffer_add_bytes(&vars->entries[i].value, text);
        return;
    }
    vars_bind(vars, name, text);
}

/* Binds each variable in `pattern` to the corresponding part of `value`, even if the two do not match.
 * Variables with no corresponding part are unset. `value` may be NULL. */
static void bind_vars(struct vars *vars, const struct pattern *pattern, const struct value *value)
{
    if (pattern->kind == PATTERN_NAME || pattern->kind == PATTERN_STATUS_NAME)
        set_var(vars, pattern->text, value != NULL ? value->text : bytes_of(""));
    for (size_t i = 0; i < pattern->count; i++)
        bind_vars(vars, &pattern->items[i], value != NULL && i < value->count ? &value->items[i] : NULL);
}

static bool has_all_variables(const struct run *run, const struct word *word)
{
    struct bytes text;

    for (size_t i = 0; i < word->count; i++)
        if (word->parts[i].is_name && (!vars_get(&run->vars, word->parts[i].text, &text) || text.size == 0))
            return false;
    return true;
}

/* ---- Jobs ---- */

static struct seen_job *track_job(struct attempt *attempt, struct bytes id)
{
    struct seen_job *job;

    for (size_t i = 0; i < attempt->job_count; i++)
        if (bytes_equal_text(id, attempt->jobs[i].id))
            return &attempt->jobs[i];
    attempt->jobs = xrealloc(attempt->jobs, (attempt->job_count + 1) * sizeof(*attempt->jobs));
    job = &attempt->jobs[attempt->job_count++];
    *job = (struct seen_job){0};
    memcpy(job->id, id.data, id.size < DISQ_ID_LEN ? id.size : DISQ_ID_LEN);
    return job;
}

static void record_added_job(struct attempt *attempt, const struct step *command, const struct value *value)
{
    int64_t *retry_us = &attempt->subject->baseline->retry_us;
    struct mockd_job seen;

    if (value->text.size != DISQ_ID_LEN)
        return;
    track_job(attempt, value->text)->is_added = true;
    set_var(&attempt->run.vars, rest_queue, run_expand_word(&attempt->run, &command->words.list[1]));
    for (int i = 0; i < attempt->subject->scenario->cluster.nodes; i++)
        if (mockd_inspect_job(attempt->run.target->mock, i, value->text.data, &seen) == 0 &&
            *retry_us < seen.retry_s * INT64_C(1000000))
            *retry_us = seen.retry_s * INT64_C(1000000);
}

static void record_delivered_jobs(struct attempt *attempt, const struct step *command,
                                  const struct value *value)
{
    for (size_t i = 0; i < value->count; i++) {
        struct seen_job *job;

        if (value->items[i].count < 3 || value->items[i].items[1].text.size != DISQ_ID_LEN)
            continue;
        job = track_job(attempt, value->items[i].items[1].text);
        job->deliveries++;
        attempt->deliveries++;
        job->is_after_ack |= job->is_acked;
        job->recipients |= client_index_to_mask(step_client_index(command));
        job->is_done |= command >= attempt->subject->scenario->steps + attempt->subject->end;
    }
}

/* Records the job that a `work` call processed. The worker's individual replies are not visible. */
static void record_work_call(struct attempt *attempt, const struct step *command, const struct value *value)
{
    record_delivered_jobs(attempt, command, value);
    if (value->count > 0)
        track_job(attempt, value->items[0].items[1].text)->is_done = true;
}

/* Records a `work` call that was interrupted because its client was killed or the call timed out. */
static void record_aborted_work_call(struct attempt *attempt, int client)
{
    const struct work *work = attempt->run.clients[client].work;

    if (work != NULL)
        (work->is_done ? record_work_call : record_delivered_jobs)(attempt, attempt->commands[client],
                                                                   &work->result);
}

/* Marks jobs as acknowledged. The baseline run also records which clients received these jobs, so that later
 * runs can skip the acknowledgment if none of those clients receives them (see filter_arguments). */
static void record_acked_jobs(struct attempt *attempt, const struct step *command, const struct value *value)
{
    uint32_t *recipients =
        &attempt->subject->baseline->recipients[command - attempt->subject->scenario->steps];
    uint32_t client = client_index_to_mask(step_client_index(command));

    if (value->kind != VALUE_INTEGER)
        return;
    for (size_t i = 1; i < command->words.count; i++) {
        struct seen_job *job;

        if (!has_all_variables(&attempt->run, &command->words.list[i]))
            continue;
        job = track_job(attempt, run_expand_word(&attempt->run, &command->words.list[i]));
        job->is_acked = true;
        if (attempt->fault_count == 0)
            *recipients = (job->recipients & client) != 0 ? client : job->recipients;
    }
}

/* Commands whose replies affect the outcome of a job. */
static const struct {
    const char *name;
    void (*record)(struct attempt *attempt, const struct step *command, const struct value *value);
} recorders[] = {{"ADDJOB", record_added_job},
                 {"GETJOB", record_delivered_jobs},
                 {"work", record_work_call},
                 {"ACKJOB", record_acked_jobs},
                 {"FASTACK", record_acked_jobs}};

bool is_command(const struct step *step, const char *name)
{
    return step->words.count > 0 &&
           bytes_equal_text_nocase(word_get_literal_prefix(&step->words.list[0]), name);
}

static bool is_ack_or_delete(const struct step *step)
{
    return is_command(step, "ACKJOB") || is_command(step, "FASTACK") || is_command(step, "DELJOB");
}

/* Copies the usable arguments of `step` to `usable`, which must have room for all of them. Omits unset
 * variables and the IDs of jobs that the client received in the baseline run but not in this one. Returns
 * false if the step cannot be sent without the omitted arguments. */
static bool filter_arguments(struct attempt *attempt, const struct step *step, struct words *usable)
{
    uint32_t recipients = attempt->subject->baseline->recipients[step - attempt->subject->scenario->steps];
    bool accepts_id_list = is_ack_or_delete(step) || is_command(step, "NACK") ||
                           is_command(step, "ENQUEUE") || is_command(step, "DEQUEUE");

    for (size_t i = 0; i < step->words.count; i++) {
        const struct word *word = &step->words.list[i];

        if (has_all_variables(&attempt->run, word) &&
            (i == 0 || recipients == 0 ||
             (track_job(attempt, run_expand_word(&attempt->run, word))->recipients & recipients) != 0))
            usable->list[usable->count++] = *word;
    }
    return usable->count == step->words.count || (accepts_id_list && usable->count > 1);
}

/* Returns true if at least one client that received the job is still alive. */
static bool is_job_held(const struct attempt *attempt, const struct seen_job *job)
{
    return job->deliveries > 0 && (job->recipients == 0 || (job->recipients & ~attempt->dead) != 0);
}

/* Marks the jobs named by a `done` step as processed, provided that a client that received them is still
 * alive. If the scenario has no `done` step, ACKJOB, FASTACK and DELJOB have the same effect. */
static void record_processed_jobs(struct attempt *attempt, const struct step *step)
{
    bool is_done_step = strcmp(step->kind->word, "done") == 0;

    if (!is_done_step && (attempt->subject->has_done || !is_ack_or_delete(step)))
        return;
    for (size_t i = is_done_step ? 0 : 1; i < step->words.count; i++) {
        struct seen_job *job = track_job(attempt, run_expand_word(&attempt->run, &step->words.list[i]));

        job->is_done |= is_job_held(attempt, job);
    }
}

/* ---- Steps ---- */

static bool on_step_result(struct run *run, const struct step *step, const struct value *value)
{
    struct attempt *attempt = (struct attempt *)run;
    const struct step *command = attempt->commands[step_client_index(step)], *expecting = step;
    bool matches = value->kind != VALUE_ERROR && value->kind != VALUE_FAILURE;

    if (step->expect.kind == EXPECT_BLOCKED)
        expecting = find_reply_reading_step(run, step);
    if (expecting->expect.kind == EXPECT_VALUE) {
        matches = pattern_matches(&expecting->expect.pattern, value, &run->vars);
        if (!matches) {
            bind_vars(&run->vars, &expecting->expect.pattern, value);
            /* Match again with the new bindings, so that a `within` step does not keep retrying. */
            matches = pattern_matches(&expecting->expect.pattern, value, &run->vars);
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(recorders); i++)
        if (command != NULL && is_command(command, recorders[i].name))
            recorders[i].record(attempt, command, value);
    attempt->has_value = true;
    return matches || step->duration_us == 0;
}

static void send_step(struct attempt *attempt, const struct step *step)
{
    struct run *run = &attempt->run;
    int client = step_client_index(step);
    int64_t start_us = run_now_us(run);

    if (client >= 0 && !(step->kind->flags & STEP_COLLECTS))
        attempt->commands[client] = step;
    attempt->started |= client_index_to_mask(client);
    record_processed_jobs(attempt, step);
    attempt->has_value = false;
    step->kind->run(run, step);
    if (run->has_failed && !attempt->has_value) { /* the connection was lost or the reply timed out */
        if (step->expect.kind == EXPECT_VALUE)
            bind_vars(&run->vars, &step->expect.pattern, NULL);
        if (step->kind->subject == STEP_NODE)
            client_close(&run->clients[client]);
        else if (client >= 0 && run_now_us(run) > start_us) /* if no time passed, no call was made */
            record_aborted_work_call(attempt, client);
    }
    run->has_failed = run->is_livelocked;
}

static void try_send_step(struct attempt *attempt, const struct step *step)
{
    struct words *words = &attempt->subject->scenario->steps[step - attempt->run.scenario->steps].words;
    struct words all = *words, usable = {0};

    arena_fini(&attempt->run.arena);
    usable.list = arena_new(&attempt->run.arena, all.count, sizeof(*usable.list));
    attempt->run.step = step;
    if (filter_arguments(attempt, step, &usable)) {
        *words = usable;
        send_step(attempt, step);
        *words = all;
    }
}

/* Reads the replies to blocked commands that completed earlier than in the baseline run. */
static void collect_early_replies(struct attempt *attempt)
{
    struct run *run = &attempt->run;

    for (size_t i = 0; i < run->scenario->client_count; i++)
        if (run->clients[i].blocked != NULL && client_is_done(&run->clients[i]))
            try_send_step(attempt, find_reply_reading_step(run, run->clients[i].blocked));
}

/* Kills the client that the fault targets. The client's remaining steps are skipped. */
static void kill_client(struct attempt *attempt, const struct injection *injection)
{
    struct run_client *client = &attempt->run.clients[injection->client];

    attempt->dead |= client_index_to_mask(injection->client);
    if (client->call != NULL)
        record_aborted_work_call(attempt, injection->client);
    client_close(client);
}

/* Applies an instantaneous step without running the cluster. Errors are ignored. */
static void apply_step(struct mockd *cluster, const char *line)
{
    struct step_outcome outcome;
    struct mockd_step *step = mockd_step_parse(cluster, line, &outcome);

    if (step != NULL)
        mockd_step_run(cluster, step, &outcome);
    mockd_step_free(step);
}

static void inject_faults(struct attempt *attempt, int step)
{
    for (size_t i = 0; i < attempt->fault_count; i++) {
        const struct injection *injection = &attempt->injections[i];
        struct buffer line = {0};

        if (injection->step != step)
            continue;
        run_wait(&attempt->run, 0, NULL, NULL);
        collect_early_replies(attempt); /* read replies that arrived before the fault */
        if (injection->client >= 0) {
            kill_client(attempt, injection);
            continue;
        }
        injection_format(injection, attempt->subject->scenario->cluster.nodes, &line);
        apply_step(attempt->run.target->mock, line.data);
        buffer_fini(&line);
    }
}

static int64_t elapsed_us(const struct run *run)
{
    return run_now_us(run) - run->start_us;
}

/* Starts a top-level step and injects its faults. An entire `repeat` block counts as one step. */
static void start_step(struct attempt *attempt, int index)
{
    const struct scenario *scenario = attempt->run.scenario;
    const struct line_kind *kind = scenario->steps[index].kind;

    attempt->now =
        (struct injection_point){.target = TARGET_CLIENT,
                                 .step = index,
                                 .at_us = elapsed_us(&attempt->run),
                                 .is_command = kind->subject != STEP_BARE || scenario->steps[index].end != 0,
                                 .clients = attempt->started & ~attempt->dead};
    if (attempt->points != NULL)
        injection_points_add(attempt->points, &attempt->now);
    inject_faults(attempt, index);
}

static bool run_step(struct run *run, const struct step *step)
{
    struct attempt *attempt = (struct attempt *)run;
    size_t index = (size_t)(step - run->scenario->steps);
    bool collects = (step->kind->flags & STEP_COLLECTS) != 0;

    if (step->kind->run == NULL)
        return true;
    if (!collects)
        run_wait(run, 0, NULL, NULL);
    if (attempt->depth == 0 && index < attempt->subject->end)
        start_step(attempt, (int)index);
    if (index < attempt->subject->end && attempt->subject->kept != NULL && !attempt->subject->kept[index])
        return true;
    if (!collects)
        run_wait(run, 0, NULL, NULL);
    if (step->end != 0) {
        attempt->depth++;
        step->kind->run(run, step);
        attempt->depth--;
        return !run->has_failed;
    }
    if (!collects)
        collect_early_replies(attempt);
    if (collects && run->clients[step->client].blocked == NULL && !run->clients[step->client].is_raw)
        return true; /* the reply was already read, or the command was never sent */
    if ((attempt->dead & client_index_to_mask(step_client_index(step))) == 0)
        try_send_step(attempt, step);
    return !run->has_failed;
}

/* Returns the worst job outcome. Without `done` steps, a job counts as done if a live client holds it. */
static enum job_outcome worst_outcome(const struct attempt *attempt)
{
    enum job_outcome worst = JOB_OUTCOME_NOT_ADDED;

    for (size_t i = 0; i < attempt->job_count; i++) {
        const struct seen_job *job = &attempt->jobs[i];
        bool is_done = job->is_done || (!attempt->subject->has_done && is_job_held(attempt, job));
        enum job_outcome outcome = job->is_added && !is_done ? JOB_OUTCOME_LOST
                                   : job->is_after_ack       ? JOB_OUTCOME_AFTER_ACK
                                   : job->deliveries > 1     ? JOB_OUTCOME_DUPLICATE
                                   : job->is_added           ? JOB_OUTCOME_ONCE
                                                             : JOB_OUTCOME_NOT_ADDED;

        worst = outcome > worst ? outcome : worst;
    }
    return worst;
}

/* ---- Draining and recovery ---- */

/* Returns a node that has a queued job, and sets $rest_queue to that job's queue. If no job is queued,
 * returns -1 and sets *next_us to the time of the next requeue, or to DISQ_NEVER. */
static int find_queued_job(struct attempt *attempt, int64_t *next_us)
{
    const struct mockd *mock = attempt->run.target->mock;
    struct mockd_node node;

    *next_us = DISQ_NEVER;
    for (int i = 0; i < mockd_node_count(mock); i++) {
        struct mockd_job job = {0};

        mockd_inspect_node(mock, i, &node);
        while (!node.is_frozen && !node.is_refusing && mockd_next_job(mock, i, &job)) {
            if (strcmp(job.state, "queued") == 0) {
                set_var(&attempt->run.vars, rest_queue, (struct bytes){job.queue.data, job.queue.size});
                return i;
            }
            if (strcmp(job.state, "active") == 0 && job.requeued_at_us >= 0 && job.requeued_at_us < *next_us)
                *next_us = job.requeued_at_us;
        }
    }
    return -1;
}

/* Fetches and acknowledges jobs on every node until no more deliveries are pending. */
static void drain_jobs(struct attempt *attempt)
{
    struct run *run = &attempt->run;
    int64_t next_us;

    for (int tries = 0; tries < DRAIN_TRIES_MAX && !run->has_failed; tries++) {
        int node = find_queued_job(attempt, &next_us);
        size_t step = attempt->subject->end + 1 + 2 * (size_t)node; /* skip the `repeat` step */
        uint64_t previous_deliveries = attempt->deliveries;

        if (node >= 0)
            run_steps(run, step, step + 2);
        else if (next_us == DISQ_NEVER)
            break;
        else
            run_wait(run, next_us > run_now_us(run) ? next_us - run_now_us(run) : 1000, NULL, NULL);
        if (attempt->deliveries > previous_deliveries)
            tries = 0;
    }
}

static void repair_cluster(struct attempt *attempt)
{
    struct mockd *mock = attempt->run.target->mock;
    struct mockd_node node;

    apply_step(mock, "heal");
    for (int i = 0; i < mockd_node_count(mock); i++) {
        bool is_up = mockd_node_is_up(mock, i);
        char line[24];

        mockd_inspect_node(mock, i, &node);
        if (is_up && !node.is_frozen)
            continue;
        snprintf(line, sizeof(line), "%s %s", is_up ? "thaw" : "restart", mockd_node_name(mock, i));
        apply_step(mock, line);
    }
    run_wait(&attempt->run, attempt->run.target->probe_us, NULL, NULL);
}

static void on_event(void *ctx, const char *line)
{
    struct attempt *attempt = ctx;
    struct injection_point now = attempt->now;
    struct mockd_event event;

    if (attempt->points == NULL || attempt->run.scenario == NULL)
        return;
    now.target = TARGET_NODE;
    now.after_us = elapsed_us(&attempt->run) - now.at_us;
    now.at_us += now.after_us;
    mockd_inspect_event(attempt->run.target->mock, &event);
    injection_points_add_event(attempt->points, &event, now);
}

static void save_transcript(struct attempt *attempt)
{
    if (attempt->script == NULL)
        return;
    free(*attempt->script);
    *attempt->script = mockd_transcript(attempt->run.target->mock);
}

/* Runs the scenario plus an empty step for late faults, then drains jobs before and after recovery. */
static void run_and_drain_scenario(struct attempt *attempt)
{
    struct run *run = &attempt->run;
    enum job_outcome outcome;

    run_steps(run, 0, attempt->subject->end);
    run_wait(run, 0, NULL, NULL);
    start_step(attempt, (int)attempt->subject->end);
    run_wait(run, run->target->probe_us, NULL, NULL); /* let the last ACKJOB reach the other nodes */
    drain_jobs(attempt);
    /* Wait for delayed faults to start and for timed faults to end before repairing the cluster. */
    for (size_t i = 0; i < attempt->fault_count; i++) {
        const struct injection *injection = &attempt->injections[i];
        int64_t left_us = injection->at_us - elapsed_us(run);

        if (injection->duration_us < INT64_MAX)
            left_us += injection->duration_us;
        else if (injection->after_us == 0)
            continue;
        if (left_us < 0)
            continue;
        run_wait(run, left_us + 1, NULL, NULL);
        drain_jobs(attempt);
    }
    attempt->points = NULL;
    save_transcript(attempt);
    if (attempt->fault_count == 0)
        return;
    outcome = worst_outcome(attempt);
    repair_cluster(attempt);
    drain_jobs(attempt);
    if (worst_outcome(attempt) == JOB_OUTCOME_LOST)
        run_steps(run, attempt->subject->end + 1, attempt->subject->end + 2); /* record an empty GETJOB */
    if (worst_outcome(attempt) != outcome ||
        outcome == JOB_OUTCOME_LOST) /* include the recovery in the transcript */
        save_transcript(attempt);
}

enum job_outcome attempt_run(const struct test_scenario *subject, const struct injection *injections,
                             size_t count, struct injection_points *points, char **script)
{
    const struct scenario *scenario = subject->scenario;
    struct attempt attempt = {.run = {.run_step = run_step, .on_value = on_step_result},
                              .subject = subject,
                              .injections = injections,
                              .fault_count = count,
                              .points = points,
                              .script = script};
    struct mockd_options options = scenario->cluster;
    struct target *target;
    enum job_outcome outcome;

    options.track_jobs = false;
    options.record |= script != NULL; /* may already be set for `expect` steps */
    options.on_event = points != NULL ? on_event : NULL;
    options.event_ctx = &attempt;
    target = target_mock_new(&options, false, &(struct buffer){0});
    attempt.commands = xcalloc(scenario->client_count, sizeof(*attempt.commands));
    run_init(&attempt.run, scenario, target);
    run_and_drain_scenario(&attempt);
    run_fini(&attempt.run);
    attempt.run.scenario = NULL;
    target_free(target);
    outcome = worst_outcome(&attempt);
    free(attempt.commands);
    free(attempt.jobs);
    return outcome;
}
