/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/survive/attempt.h"

#include "mockd/cluster/ledger.h"
#include "scenarios/scn/runner/calls.h"
#include "scenarios/scn/runner/conn_steps.h"
#include "scenarios/scn/runner/match.h"
#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/run_client.h"
#include "scenarios/scn/runner/steps.h"

#include <stdio.h>
#include <stdlib.h>

enum { DRAIN_TRIES_MAX = 1000 }; /* limit on consecutive drain iterations that deliver no job */

static const struct bytes rest_queue = {"rest_queue", 10}; /* queue variable of the drain steps */

/* What the clients have done with a job. The ledger supplies the list of jobs but cannot supply this, because
 * a client can be killed after it receives or even acknowledges a job. */
struct seen_job {
    char id[DISQ_ID_LEN + 1];
    bool is_acked; /* a client received the reply to ACKJOB or FASTACK */
    bool is_done;  /* a client finished processing the job; see record_processed_jobs */
    bool is_after_ack;
    unsigned deliveries;
    uint32_t recipients; /* bit mask of the clients that received the job */
};

/* The commands that a client has sent, which tell how to interpret its replies. */
struct sent_commands {
    const struct step *latest;
    const struct step **unanswered; /* oldest first; more than one only if the client pipelines */
    size_t unanswered_count;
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
    uint64_t deliveries;        /* total number of job deliveries */
    struct sent_commands *sent; /* indexed by client */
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

/* Records that a step is about to send a command or make a call. */
static void note_sent_command(struct attempt *attempt, const struct step *step)
{
    const struct run_client *client = &attempt->run.clients[step->client];
    struct sent_commands *sent = &attempt->sent[step->client];
    bool will_reconnect = client->conn.state > CONN_OPEN && client->conn.in.size == 0;

    if (!client->is_raw || will_reconnect)
        sent->unanswered_count = 0; /* no earlier reply can still arrive */
    sent->latest = step;

    /* Raw input can produce any number of replies. */
    if (step->kind->run == run_raw_step)
        return;
    sent->unanswered = xrealloc(sent->unanswered, (sent->unanswered_count + 1) * sizeof(*sent->unanswered));
    sent->unanswered[sent->unanswered_count++] = step;
}

/* Returns the command that the client's next reply answers, or NULL if the client has sent none. */
static const struct step *take_answered_command(struct sent_commands *sent)
{
    const struct step *oldest;

    if (sent->unanswered_count == 0)
        return sent->latest; /* a `within` step receives one reply per attempt */

    oldest = sent->unanswered[0];
    sent->unanswered_count--;
    memmove(sent->unanswered, sent->unanswered + 1, sent->unanswered_count * sizeof(*sent->unanswered));
    return oldest;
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

static struct seen_job *find_seen_job(const struct attempt *attempt, struct bytes id)
{
    for (size_t i = 0; i < attempt->job_count; i++)
        if (bytes_equal_text(id, attempt->jobs[i].id))
            return &attempt->jobs[i];
    return NULL;
}

static struct seen_job *track_job(struct attempt *attempt, struct bytes id)
{
    struct seen_job *job = find_seen_job(attempt, id);

    if (job != NULL)
        return job;
    attempt->jobs = xrealloc(attempt->jobs, (attempt->job_count + 1) * sizeof(*attempt->jobs));
    job = &attempt->jobs[attempt->job_count++];
    *job = (struct seen_job){0};
    memcpy(job->id, id.data, id.size < DISQ_ID_LEN ? id.size : DISQ_ID_LEN);
    return job;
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
        (work->is_done ? record_work_call : record_delivered_jobs)(attempt, attempt->sent[client].latest,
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
} recorders[] = {{"GETJOB", record_delivered_jobs},
                 {"work", record_work_call},
                 {"ACKJOB", record_acked_jobs},
                 {"FASTACK", record_acked_jobs}};

static bool is_command(const struct step *step, const char *name)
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
    const struct step *command = take_answered_command(&attempt->sent[step_client_index(step)]);
    const struct step *expecting = step;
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
        note_sent_command(attempt, step);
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

/* ---- Outcomes ---- */

static const struct ledger *get_ledger(const struct attempt *attempt)
{
    return mockd_ledger(attempt->run.target->mock);
}

/* Returns the job's record if a client of the scenario received it, and NULL otherwise. */
static const struct seen_job *find_delivered_job(const struct attempt *attempt, const struct ledger_job *job)
{
    const struct seen_job *seen = find_seen_job(attempt, job_id_bytes(&job->id));

    return seen != NULL && seen->deliveries > 0 ? seen : NULL;
}

static bool has_content(const struct ledger_job *job, struct bytes queue, struct bytes body)
{
    return bytes_equal(ledger_job_body(job), body) && bytes_equal(buffer_bytes(&job->queue->name), queue);
}

/* Returns true if clients received the job's body under more IDs than the scenario adds on purpose, which
 * means that an ADDJOB was resent. */
static bool was_added_twice(const struct attempt *attempt, const struct ledger_job *job)
{
    const struct baseline *baseline = attempt->subject->baseline;
    size_t delivered = 0;
    size_t intended = 0;

    for (size_t i = 0; i < baseline->job_count; i++)
        if (has_content(job, baseline->jobs[i].queue, baseline->jobs[i].body))
            intended++;

    LIST_FOR_EACH (const struct ledger_job, other, &get_ledger(attempt)->jobs, in_list)
        if (has_content(other, buffer_bytes(&job->queue->name), ledger_job_body(job)) &&
            other->has_reached_client)
            delivered++;

    /* A body that the baseline never added, such as one that contains a job ID, may be added once. */
    return delivered > 1 && delivered > intended;
}

static bool is_job_lost(const struct attempt *attempt, const struct ledger_job *job)
{
    const struct seen_job *seen = find_delivered_job(attempt, job);

    /* A producer that received no ID cannot assume that its job was added. */
    if (!job->was_id_returned)
        return false;
    if (seen == NULL)
        return true;
    if (seen->is_done)
        return false;

    /* Without `done` steps, a job counts as done if a live client holds it. */
    return attempt->subject->has_done || !is_job_held(attempt, seen);
}

static enum job_outcome get_job_outcome(const struct attempt *attempt, const struct ledger_job *job)
{
    const struct seen_job *seen = find_delivered_job(attempt, job);

    if (is_job_lost(attempt, job))
        return JOB_OUTCOME_LOST;
    if (seen == NULL)
        return JOB_OUTCOME_NOT_ADDED;
    if (seen->is_after_ack)
        return JOB_OUTCOME_AFTER_ACK;
    if (seen->deliveries > 1 || was_added_twice(attempt, job))
        return JOB_OUTCOME_DUPLICATE;
    return job->was_id_returned ? JOB_OUTCOME_ONCE : JOB_OUTCOME_NOT_ADDED;
}

static enum job_outcome worst_outcome(const struct attempt *attempt)
{
    enum job_outcome worst = JOB_OUTCOME_NOT_ADDED;

    LIST_FOR_EACH (const struct ledger_job, job, &get_ledger(attempt)->jobs, in_list) {
        enum job_outcome outcome = get_job_outcome(attempt, job);

        if (outcome > worst)
            worst = outcome;
    }
    return worst;
}

/* Stores the jobs of the first fault-free run in the baseline. A job whose ID was not returned is left out,
 * because the scenario's own fault may have made a client add it again. */
static void record_baseline_jobs(const struct attempt *attempt)
{
    struct baseline *baseline = attempt->subject->baseline;
    struct arena *arena = &baseline->arena;

    LIST_FOR_EACH (const struct ledger_job, job, &get_ledger(attempt)->jobs, in_list) {
        int64_t retry_us = job->retry_s * INT64_C(1000000);

        if (!job->was_id_returned)
            continue;
        baseline->jobs = arena_grow(arena, baseline->jobs, baseline->job_count, sizeof(*baseline->jobs));
        baseline->jobs[baseline->job_count++] =
            (struct baseline_job){.queue = arena_copy(arena, buffer_bytes(&job->queue->name)),
                                  .body = arena_copy(arena, ledger_job_body(job))};
        if (retry_us > baseline->retry_us)
            baseline->retry_us = retry_us;
    }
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

/* If a job is lost, sends a GETJOB to its queue, so that the transcript ends with the empty reply. */
static void show_lost_job(struct attempt *attempt)
{
    LIST_FOR_EACH (const struct ledger_job, job, &get_ledger(attempt)->jobs, in_list) {
        if (!is_job_lost(attempt, job))
            continue;
        set_var(&attempt->run.vars, rest_queue, buffer_bytes(&job->queue->name));
        run_steps(&attempt->run, attempt->subject->end + 1, attempt->subject->end + 2);
        return;
    }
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
    show_lost_job(attempt);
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

    options.track_jobs = true;
    options.record |= script != NULL; /* may already be set for `expect` steps */
    options.on_event = points != NULL ? on_event : NULL;
    options.event_ctx = &attempt;
    target = target_mock_new(&options, false, &(struct buffer){0});
    mockd_ledger(target->mock)->closed_jobs_max = SIZE_MAX;
    attempt.sent = xcalloc(scenario->client_count, sizeof(*attempt.sent));

    run_init(&attempt.run, scenario, target);
    run_and_drain_scenario(&attempt);
    if (count == 0 && subject->baseline->job_count == 0)
        record_baseline_jobs(&attempt);
    outcome = worst_outcome(&attempt);

    run_fini(&attempt.run);
    attempt.run.scenario = NULL;
    target_free(target);
    for (size_t i = 0; i < scenario->client_count; i++)
        free(attempt.sent[i].unanswered);
    free(attempt.sent);
    free(attempt.jobs);
    return outcome;
}
