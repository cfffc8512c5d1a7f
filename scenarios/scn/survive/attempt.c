/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/survive/attempt.h"

#include "scenarios/scn/runner/calls.h"
#include "scenarios/scn/runner/conn_steps.h"
#include "scenarios/scn/runner/match.h"
#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/run_client.h"
#include "scenarios/scn/runner/steps.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    DRAIN_TRIES_MAX = 1000,   /* limit on consecutive drain iterations that deliver no job */
    DRAIN_STEPS_PER_NODE = 2, /* a GETJOB and an ACKJOB */
    OVERDUE_WAIT_US = 1000,   /* time to wait for a requeue that is already due */
};

static const struct bytes rest_queue = {"rest_queue", 10}; /* queue variable of the drain steps */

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
    bool is_baseline;                /* this is the run that fills in subject->baseline */
    struct injection_points *points; /* output: injection points, or NULL if not recording */
    char **script;                   /* output: transcript in scenario syntax, or NULL if not requested */
    bool has_value;                  /* the current step received a reply or a result */
    struct injection_point now;      /* index and start time of the current step */
    int depth;                       /* nesting depth of `repeat` blocks */
    uint32_t started;                /* bit mask of the clients that have run a step */
    struct sent_commands *sent;      /* indexed by client */
    struct job_tracker tracker;
};

/* ---- Clients ---- */

/* Returns the index of the client that runs the step, or -1 if the step has no client. */
static int step_client_index(const struct step *step)
{
    return step->kind->subject == STEP_BARE ? -1 : step->client;
}

/* Returns the client's bit in a mask of clients, or 0 if the index is -1 or too large to have a bit. */
static uint32_t client_index_to_mask(int client)
{
    if (client < 0 || client >= INJECTION_CLIENTS_MAX)
        return 0;
    return UINT32_C(1) << client;
}

static bool collects_reply(const struct step *step)
{
    return (step->kind->flags & STEP_COLLECTS) != 0;
}

static size_t get_step_index(const struct attempt *attempt, const struct step *step)
{
    return (size_t)(step - attempt->subject->scenario->steps);
}

/* Returns true if the step was appended to the user's scenario in order to drain jobs. */
static bool is_drain_step(const struct attempt *attempt, const struct step *step)
{
    return get_step_index(attempt, step) >= attempt->subject->end;
}

/* Returns the step that reads the reply to a blocked command. A valid scenario always has such a step. */
static const struct step *find_reply_reading_step(const struct run *run, const struct step *blocked)
{
    const struct step *end = run->scenario->steps + run->scenario->step_count;

    for (const struct step *step = blocked + 1; step < end; step++)
        if (collects_reply(step) && step_client_index(step) == step_client_index(blocked))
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

    for (size_t i = 0; i < pattern->count; i++) {
        bool has_item = value != NULL && i < value->count;

        bind_vars(vars, &pattern->items[i], has_item ? &value->items[i] : NULL);
    }
}

/* Returns true if every variable in the word is set to a non-empty value. */
static bool has_all_variables(const struct run *run, const struct word *word)
{
    for (size_t i = 0; i < word->count; i++) {
        struct bytes text;

        if (!word->parts[i].is_name)
            continue;
        if (!vars_get(&run->vars, word->parts[i].text, &text) || text.size == 0)
            return false;
    }
    return true;
}

/* ---- Commands that affect jobs ---- */

/* Records the deliveries in a GETJOB reply. Elements that do not start with [queue, ID, body] are ignored. */
static void record_delivered_jobs(struct attempt *attempt, const struct step *command,
                                  const struct value *value)
{
    uint32_t recipient = client_index_to_mask(step_client_index(command));

    for (size_t i = 0; i < value->count; i++) {
        const struct value *fields = &value->items[i];
        struct bytes id;

        if (fields->count < 3 || fields->items[1].text.size != DISQ_ID_LEN)
            continue;
        id = fields->items[1].text;
        job_tracker_record_delivery(&attempt->tracker, id, recipient);

        /* The drain steps stand for a worker that processes every job it receives. */
        if (is_drain_step(attempt, command))
            job_tracker_record_done(&attempt->tracker, id);
    }
}

/* Records the job that a `work` call processed. The worker's individual replies are not visible. */
static void record_work_call(struct attempt *attempt, const struct step *command, const struct value *value)
{
    record_delivered_jobs(attempt, command, value);
    if (value->count > 0)
        job_tracker_record_done(&attempt->tracker, value->items[0].items[1].text);
}

/* Records a `work` call that was interrupted because its client was killed or the call timed out. */
static void record_aborted_work_call(struct attempt *attempt, int client)
{
    const struct work *work = attempt->run.clients[client].work;
    const struct step *command = attempt->sent[client].latest;

    if (work == NULL)
        return;
    if (work->is_done)
        record_work_call(attempt, command, &work->result);
    else
        record_delivered_jobs(attempt, command, &work->result);
}

/* Marks the jobs in an ACKJOB or FASTACK command as acknowledged, unless the command failed. */
static void record_acked_jobs(struct attempt *attempt, const struct step *command, const struct value *value)
{
    struct baseline *baseline = attempt->subject->baseline;
    size_t step_index = get_step_index(attempt, command);
    uint32_t sender = client_index_to_mask(step_client_index(command));

    if (value->kind != VALUE_INTEGER)
        return;

    for (size_t i = 1; i < command->words.count; i++) {
        const struct word *word = &command->words.list[i];
        struct bytes id;

        if (!has_all_variables(&attempt->run, word))
            continue;
        id = run_expand_word(&attempt->run, word);
        job_tracker_record_ack(&attempt->tracker, id);

        /* The baseline run records on whose behalf the job is acknowledged, so that later runs can skip the
         * acknowledgment if none of those clients receives the job. See filter_arguments. */
        if (attempt->is_baseline) {
            uint32_t recipients = job_tracker_get_recipients(&attempt->tracker, id);
            bool is_own_job = (recipients & sender) != 0;

            baseline->recipients[step_index] = is_own_job ? sender : recipients;
        }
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

static bool accepts_id_list(const struct step *step)
{
    if (is_ack_or_delete(step))
        return true;
    return is_command(step, "NACK") || is_command(step, "ENQUEUE") || is_command(step, "DEQUEUE");
}

/* Copies the words of `step` that are usable in this run to `usable`, which must have room for all of them.
 * Returns false if the step cannot be sent without the others. */
static bool filter_arguments(struct attempt *attempt, const struct step *step, struct words *usable)
{
    /* This mask is nonzero only for a step that acknowledged delivered jobs in the baseline run. */
    uint32_t baseline_recipients = attempt->subject->baseline->recipients[get_step_index(attempt, step)];

    for (size_t i = 0; i < step->words.count; i++) {
        const struct word *word = &step->words.list[i];
        bool is_acked_id = i > 0 && baseline_recipients != 0;

        if (!has_all_variables(&attempt->run, word))
            continue;

        /* A worker cannot acknowledge a job that it did not receive in this run. */
        if (is_acked_id) {
            struct bytes id = run_expand_word(&attempt->run, word);

            if ((job_tracker_get_recipients(&attempt->tracker, id) & baseline_recipients) == 0)
                continue;
        }
        usable->list[usable->count++] = *word;
    }

    if (usable->count == step->words.count)
        return true;

    /* A list of IDs can be shortened, as long as one ID still follows the command name. */
    return accepts_id_list(step) && usable->count > 1;
}

/* Marks the jobs named by a `done` step as processed, provided that a client that received them is still
 * alive. If the scenario has no `done` step, ACKJOB, FASTACK and DELJOB have the same effect. */
static void record_processed_jobs(struct attempt *attempt, const struct step *step)
{
    size_t first_id;

    if (strcmp(step->kind->word, "done") == 0)
        first_id = 0;
    else if (!attempt->subject->has_done && is_ack_or_delete(step))
        first_id = 1; /* skip the command name */
    else
        return;

    for (size_t i = first_id; i < step->words.count; i++) {
        struct bytes id = run_expand_word(&attempt->run, &step->words.list[i]);

        if (job_tracker_is_held(&attempt->tracker, id))
            job_tracker_record_done(&attempt->tracker, id);
    }
}

/* ---- Steps ---- */

/* Binds the variables in a step's expected reply to the actual reply, even if the two differ. Returns true if
 * the reply is acceptable with those bindings. */
static bool bind_reply(struct run *run, const struct step *step, const struct value *value)
{
    const struct step *expecting = step;
    const struct pattern *pattern;

    /* If the command was expected to block, its reply is described by the step that would have read it. */
    if (step->expect.kind == EXPECT_BLOCKED)
        expecting = find_reply_reading_step(run, step);
    if (expecting->expect.kind != EXPECT_VALUE)
        return value->kind != VALUE_ERROR && value->kind != VALUE_FAILURE;

    pattern = &expecting->expect.pattern;
    if (pattern_matches(pattern, value, &run->vars))
        return true;

    /* Match again with the new bindings, so that a `within` step does not keep retrying. */
    bind_vars(&run->vars, pattern, value);
    return pattern_matches(pattern, value, &run->vars);
}

/* Replaces the runner's check of a reply, and records the reply's effect on jobs. An unexpected reply does
 * not fail the run, so this returns false only to make a `within` step try again. */
static bool on_step_result(struct run *run, const struct step *step, const struct value *value)
{
    struct attempt *attempt = (struct attempt *)run;
    const struct step *command = take_answered_command(&attempt->sent[step_client_index(step)]);
    bool is_acceptable = bind_reply(run, step, value);
    bool can_retry = step->duration_us != 0;

    for (size_t i = 0; i < ARRAY_LEN(recorders); i++)
        if (command != NULL && is_command(command, recorders[i].name))
            recorders[i].record(attempt, command, value);

    attempt->has_value = true;
    return is_acceptable || !can_retry;
}

/* Runs a step and tolerates its failure, which is the expected result of many faults. */
static void send_step(struct attempt *attempt, const struct step *step)
{
    struct run *run = &attempt->run;
    int client = step_client_index(step);
    int64_t start_us = run_now_us(run);

    if (client >= 0 && !collects_reply(step))
        note_sent_command(attempt, step);
    attempt->started |= client_index_to_mask(client);
    record_processed_jobs(attempt, step);

    attempt->has_value = false;
    step->kind->run(run, step);

    /* If the connection was lost or the reply timed out, unset the step's variables and abandon the call. */
    if (run->has_failed && !attempt->has_value) {
        bool has_made_call = run_now_us(run) > start_us; /* a step that fails at once has made no call */

        if (step->expect.kind == EXPECT_VALUE)
            bind_vars(&run->vars, &step->expect.pattern, NULL);

        if (step->kind->subject == STEP_NODE)
            client_close(&run->clients[client]);
        else if (client >= 0 && has_made_call)
            record_aborted_work_call(attempt, client);
    }

    /* Only a livelock ends the run. */
    run->has_failed = run->is_livelocked;
}

/* Runs a step with the arguments that are usable in this run, or skips it if it needs any of the others. */
static void try_send_step(struct attempt *attempt, const struct step *step)
{
    struct run *run = &attempt->run;
    struct step *writable = &attempt->subject->scenario->steps[get_step_index(attempt, step)];
    struct words all = step->words;
    struct words usable = {0};

    arena_fini(&run->arena); /* free the previous step's temporary data */
    run->step = step;

    usable.list = arena_new(&run->arena, all.count, sizeof(*usable.list));
    if (!filter_arguments(attempt, step, &usable))
        return;

    /* Steps are identified by their address, so the arguments are replaced in place and then restored. */
    writable->words = usable;
    send_step(attempt, step);
    writable->words = all;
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

    attempt->tracker.dead |= client_index_to_mask(injection->client);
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

/* Injects or schedules the faults that belong to the step with this index. */
static void inject_faults(struct attempt *attempt, int step_index)
{
    for (size_t i = 0; i < attempt->fault_count; i++) {
        const struct injection *injection = &attempt->injections[i];

        if (injection->step != step_index)
            continue;

        /* Replies that arrived before the fault must not be affected by it. */
        run_wait(&attempt->run, 0, NULL, NULL);
        collect_early_replies(attempt);

        if (injection->client >= 0) {
            kill_client(attempt, injection);
        } else {
            struct buffer line = {0};

            injection_format(injection, attempt->subject->scenario->cluster.nodes, &line);
            apply_step(attempt->run.target->mock, line.data);
            buffer_fini(&line);
        }
    }
}

static int64_t elapsed_us(const struct run *run)
{
    return run_now_us(run) - run->start_us;
}

/* Starts a top-level step and injects its faults. An entire `repeat` block counts as one step. */
static void start_step(struct attempt *attempt, int index)
{
    const struct step *step = &attempt->run.scenario->steps[index];
    bool is_repeat = step->end != 0;

    attempt->now = (struct injection_point){
        .target = TARGET_CLIENT,
        .step = index,
        .at_us = elapsed_us(&attempt->run),
        .is_command = step->kind->subject != STEP_BARE || is_repeat,
        .clients = attempt->started & ~attempt->tracker.dead,
    };
    if (attempt->points != NULL)
        injection_points_add(attempt->points, &attempt->now);

    inject_faults(attempt, index);
}

/* Runs the cluster until it is idle, without advancing its clock, unless the step only reads a reply. */
static void settle_before_step(struct run *run, const struct step *step)
{
    if (!collects_reply(step))
        run_wait(run, 0, NULL, NULL);
}

/* Replaces the runner's handling of a step. Injects the step's faults, and then runs the step unless it no
 * longer applies. Returns false if the run cannot continue. */
static bool run_step(struct run *run, const struct step *step)
{
    struct attempt *attempt = (struct attempt *)run;
    const bool *kept = attempt->subject->kept;
    size_t index = get_step_index(attempt, step);
    bool is_repeat = step->end != 0;
    bool is_client_dead;

    if (step->kind->run == NULL)
        return true;

    settle_before_step(run, step);
    if (!is_drain_step(attempt, step)) {
        if (attempt->depth == 0)
            start_step(attempt, (int)index);

        /* A step that was removed to shorten a reproducer still has its faults injected. */
        if (kept != NULL && !kept[index])
            return true;
    }
    settle_before_step(run, step); /* let the faults take effect */

    if (is_repeat) {
        attempt->depth++;
        step->kind->run(run, step);
        attempt->depth--;
        return !run->has_failed;
    }

    if (collects_reply(step)) {
        const struct run_client *client = &run->clients[step->client];

        if (client->blocked == NULL && !client->is_raw)
            return true; /* the reply was already read, or the command was never sent */
    } else {
        collect_early_replies(attempt);
    }

    is_client_dead = (attempt->tracker.dead & client_index_to_mask(step_client_index(step))) != 0;
    if (!is_client_dead)
        try_send_step(attempt, step);
    return !run->has_failed;
}

/* ---- Draining and recovery ---- */

/* Returns the index of the GETJOB step that drains a node. The node's ACKJOB step follows it. */
static size_t get_drain_step_index(const struct attempt *attempt, int node)
{
    size_t first = attempt->subject->end + 1; /* skip the enclosing `repeat` step */

    return first + DRAIN_STEPS_PER_NODE * (size_t)node;
}

/* Returns a reachable node that has a queued job, and sets $rest_queue to that job's queue. If there is none,
 * returns -1 and sets *next_requeue_us to the time of the next requeue, or to DISQ_NEVER. */
static int find_queued_job(struct attempt *attempt, int64_t *next_requeue_us)
{
    const struct mockd *mock = attempt->run.target->mock;

    *next_requeue_us = DISQ_NEVER;
    for (int i = 0; i < mockd_node_count(mock); i++) {
        struct mockd_job job = {0};
        struct mockd_node node;

        mockd_inspect_node(mock, i, &node);
        if (node.is_frozen || node.is_refusing)
            continue;

        while (mockd_next_job(mock, i, &job)) {
            bool will_requeue = strcmp(job.state, "active") == 0 && job.requeued_at_us >= 0;

            if (strcmp(job.state, "queued") == 0) {
                set_var(&attempt->run.vars, rest_queue, (struct bytes){job.queue.data, job.queue.size});
                return i;
            }
            if (will_requeue && job.requeued_at_us < *next_requeue_us)
                *next_requeue_us = job.requeued_at_us;
        }
    }
    return -1;
}

/* Fetches and acknowledges jobs on every node until no more deliveries are pending. */
static void drain_jobs(struct attempt *attempt)
{
    struct run *run = &attempt->run;
    int tries = 0; /* iterations since the last delivery, including the one that made it */

    while (tries < DRAIN_TRIES_MAX && !run->has_failed) {
        uint64_t previous_deliveries = attempt->tracker.deliveries;
        int64_t next_requeue_us;
        int node = find_queued_job(attempt, &next_requeue_us);

        if (node >= 0) {
            size_t getjob = get_drain_step_index(attempt, node);

            run_steps(run, getjob, getjob + DRAIN_STEPS_PER_NODE);
        } else if (next_requeue_us != DISQ_NEVER) {
            int64_t wait_us = next_requeue_us - run_now_us(run);

            run_wait(run, wait_us > 0 ? wait_us : OVERDUE_WAIT_US, NULL, NULL);
        } else {
            return;
        }

        if (attempt->tracker.deliveries > previous_deliveries)
            tries = 0;
        tries++;
    }
}

/* Heals the network, restarts crashed nodes and thaws frozen ones, then lets the cluster run briefly. */
static void repair_cluster(struct attempt *attempt)
{
    struct mockd *mock = attempt->run.target->mock;

    apply_step(mock, "heal");

    for (int i = 0; i < mockd_node_count(mock); i++) {
        bool is_up = mockd_node_is_up(mock, i);
        struct mockd_node node;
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
    const struct ledger_job *job = job_tracker_find_lost(&attempt->tracker);
    size_t getjob = get_drain_step_index(attempt, 0);

    if (job == NULL)
        return;
    set_var(&attempt->run.vars, rest_queue, buffer_bytes(&job->queue->name));
    run_steps(&attempt->run, getjob, getjob + 1);
}

/* Records the injection points for the cluster's current event. */
static void on_event(void *ctx, const char *line)
{
    struct attempt *attempt = ctx;
    int64_t step_start_us = attempt->now.at_us;
    struct injection_point point = attempt->now;
    struct mockd_event event;

    /* Ignore events after recording has stopped, and while the cluster is being created or destroyed. */
    if (attempt->points == NULL || attempt->run.scenario == NULL)
        return;

    point.target = TARGET_NODE;
    point.at_us = elapsed_us(&attempt->run);
    point.after_us = point.at_us - step_start_us;

    mockd_inspect_event(attempt->run.target->mock, &event);
    injection_points_add_event(attempt->points, &event, point);
}

static void save_transcript(struct attempt *attempt)
{
    if (attempt->script == NULL)
        return;
    free(*attempt->script);
    *attempt->script = mockd_transcript(attempt->run.target->mock);
}

/* Waits for each timed fault to end and for each other delayed fault to start, draining jobs after each. */
static void wait_for_pending_faults(struct attempt *attempt)
{
    for (size_t i = 0; i < attempt->fault_count; i++) {
        const struct injection *injection = &attempt->injections[i];
        bool is_timed = injection->duration_us != INJECTION_UNTIMED;
        int64_t left_us = injection->at_us - elapsed_us(&attempt->run);

        if (!is_timed && injection->after_us == 0)
            continue; /* the fault was applied at the start of its step */
        if (is_timed)
            left_us += injection->duration_us;

        if (left_us >= 0) {
            run_wait(&attempt->run, left_us + 1, NULL, NULL);
            drain_jobs(attempt);
        }
    }
}

/* Runs the scenario with its faults, then drains the remaining jobs before and after repairing the
 * cluster. */
static void run_and_drain_scenario(struct attempt *attempt)
{
    struct run *run = &attempt->run;
    enum job_outcome outcome_before_repair;

    run_steps(run, 0, attempt->subject->end);
    run_wait(run, 0, NULL, NULL);

    /* An extra, empty step holds the faults that are injected after the last real one. */
    start_step(attempt, (int)attempt->subject->end);
    run_wait(run, run->target->probe_us, NULL, NULL); /* let the last ACKJOB reach the other nodes */
    drain_jobs(attempt);
    wait_for_pending_faults(attempt);

    attempt->points = NULL; /* no fault is injected during the repair */
    save_transcript(attempt);
    if (attempt->fault_count == 0)
        return;

    outcome_before_repair = job_tracker_worst_outcome(&attempt->tracker);
    repair_cluster(attempt);
    drain_jobs(attempt);
    show_lost_job(attempt);

    /* The transcript includes the repair only if it changed the outcome or failed to recover a lost job. */
    if (job_tracker_worst_outcome(&attempt->tracker) != outcome_before_repair ||
        outcome_before_repair == JOB_OUTCOME_LOST)
        save_transcript(attempt);
}

/* Creates the scenario's cluster, with the tracking and recording that the attempt needs. */
static struct target *create_cluster(struct attempt *attempt)
{
    struct mockd_options options = attempt->subject->scenario->cluster;
    struct buffer error = {0};
    struct target *target;

    options.track_jobs = true;
    if (attempt->script != NULL)
        options.record = true;
    options.on_event = attempt->points != NULL ? on_event : NULL;
    options.event_ctx = attempt;

    /* The options are valid, because the scenario has already passed with them. */
    target = target_mock_new(&options, false, &error);
    assert(target != NULL);
    return target;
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
    struct target *target = create_cluster(&attempt);
    enum job_outcome outcome;

    /* Later fault-free runs must leave the baseline alone, because they may omit some of the steps. */
    attempt.is_baseline = count == 0 && subject->baseline->job_count == 0;
    attempt.sent = xcalloc(scenario->client_count, sizeof(*attempt.sent));
    job_tracker_init(&attempt.tracker, subject, mockd_ledger(target->mock));
    run_init(&attempt.run, scenario, target);

    run_and_drain_scenario(&attempt);
    if (attempt.is_baseline)
        job_tracker_save_baseline(&attempt.tracker, subject->baseline);
    outcome = job_tracker_worst_outcome(&attempt.tracker);

    run_fini(&attempt.run);
    attempt.run.scenario = NULL; /* makes on_event ignore the shutdown */
    target_free(target);
    for (size_t i = 0; i < scenario->client_count; i++)
        free(attempt.sent[i].unanswered);
    free(attempt.sent);
    job_tracker_fini(&attempt.tracker);
    return outcome;
}
