/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/survive/attempt.h"

#include "scenarios/scn/runner/calls.h"
#include "scenarios/scn/runner/clients.h"
#include "scenarios/scn/runner/match.h"
#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/steps.h"

#include <stdio.h>
#include <stdlib.h>

enum { TRIES_MAX = 1000 }; /* how often it tries to take out a job at the end */

static const struct bytes rest_queue = {"rest_queue", 10}; /* the variable of the steps that do so */

/* What clients have seen of a job. That is not what the nodes know, which delivery_check.h has: the reply to
 * an ADDJOB, GETJOB or ACKJOB may be lost, and a client that got a job may die. */
struct seen_job {
    char id[DISQ_ID_SIZE + 1];
    bool is_answered; /* ADDJOB has replied */
    bool is_acked;    /* ACKJOB or FASTACK has replied */
    bool is_done;     /* a client has said so: see note_done */
    bool came_after_ack;
    unsigned deliveries;
    uint32_t given_to; /* clients that got it: see bit_of */
};

struct attempt {
    struct run run; /* must be the first: the runner passes it to the functions below */
    const struct test_scenario *subject;
    const struct injection *injections;
    size_t strike_count;
    struct injection_points *points; /* NULL: nobody wants them, or the cluster was repaired */
    char **script;                   /* what happens, as a scenario; NULL: nobody wants it */
    bool has_value;                  /* the present step has got a reply or a result */
    struct injection_point now;      /* the present step, and since when it runs */
    int depth;                       /* how many `repeat` the present step is in */
    uint32_t begun, dead;            /* clients, as bit masks */
    struct seen_job *jobs;           /* in the order in which clients saw them */
    size_t job_count;
    uint64_t deliveries;          /* how often jobs were delivered */
    const struct step **commands; /* the last command of each client */
};

/* ---- Clients ---- */

static int client_of(const struct step *step)
{
    return step->kind->subject == STEP_BARE ? -1 : step->client;
}

static uint32_t bit_of(int client)
{
    return client >= 0 && client < INJECTION_CLIENTS_MAX ? UINT32_C(1) << client : 0;
}

/* The next step that reads the reply of a blocked command. Every blocked command has one. */
static const struct step *find_collector(const struct run *run, const struct step *blocked)
{
    const struct step *end = run->scenario->steps + run->scenario->step_count;

    for (const struct step *step = blocked + 1; step < end; step++)
        if ((step->kind->flags & STEP_COLLECTS) && client_of(step) == client_of(blocked))
            return step;
    return blocked;
}

/* ---- Variables ---- */

/* Binds the name to another text; an empty one means that there is none. */
static void set_name(struct vars *vars, struct bytes name, struct bytes text)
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

/* Binds all names of the pattern to what stands in their place. `value` may be NULL. */
static void bind_names(struct vars *vars, const struct pattern *pattern, const struct value *value)
{
    if (pattern->kind == PATTERN_NAME || pattern->kind == PATTERN_STATUS_NAME)
        set_name(vars, pattern->text, value != NULL ? value->text : bytes_of(""));
    for (size_t i = 0; i < pattern->count; i++)
        bind_names(vars, &pattern->items[i], value != NULL && i < value->count ? &value->items[i] : NULL);
}

static bool has_names(const struct run *run, const struct word *word)
{
    struct bytes text;

    for (size_t i = 0; i < word->count; i++)
        if (word->parts[i].is_name && (!vars_get(&run->vars, word->parts[i].text, &text) || text.size == 0))
            return false;
    return true;
}

/* ---- Jobs ---- */

static struct seen_job *see_job(struct attempt *attempt, struct bytes id)
{
    struct seen_job *job;

    for (size_t i = 0; i < attempt->job_count; i++)
        if (bytes_is(id, attempt->jobs[i].id))
            return &attempt->jobs[i];
    attempt->jobs = xrealloc(attempt->jobs, (attempt->job_count + 1) * sizeof(*attempt->jobs));
    job = &attempt->jobs[attempt->job_count++];
    *job = (struct seen_job){0};
    memcpy(job->id, id.data, id.size < DISQ_ID_SIZE ? id.size : DISQ_ID_SIZE);
    return job;
}

static void note_added(struct attempt *attempt, const struct step *command, const struct value *value)
{
    int64_t *retry_us = &attempt->subject->baseline->retry_us;
    struct mockd_job seen;

    if (value->text.size != DISQ_ID_SIZE)
        return;
    see_job(attempt, value->text)->is_answered = true;
    set_name(&attempt->run.vars, rest_queue, run_word(&attempt->run, &command->words.list[1]));
    for (int i = 0; i < attempt->subject->scenario->cluster.nodes; i++)
        if (mockd_inspect_job(attempt->run.target->mock, i, value->text.data, &seen) == 0 &&
            *retry_us < seen.retry_s * INT64_C(1000000))
            *retry_us = seen.retry_s * INT64_C(1000000);
}

static void note_delivered(struct attempt *attempt, const struct step *command, const struct value *value)
{
    for (size_t i = 0; i < value->count; i++) {
        struct seen_job *job;

        if (value->items[i].count < 3 || value->items[i].items[1].text.size != DISQ_ID_SIZE)
            continue;
        job = see_job(attempt, value->items[i].items[1].text);
        job->deliveries++;
        attempt->deliveries++;
        job->came_after_ack |= job->is_acked;
        job->given_to |= bit_of(client_of(command));
        job->is_done |= command >= attempt->subject->scenario->steps + attempt->subject->end;
    }
}

/* A worker of the library has ended. Nobody sees the replies to its commands. */
static void note_worked(struct attempt *attempt, const struct step *command, const struct value *value)
{
    note_delivered(attempt, command, value);
    if (value->count > 0)
        see_job(attempt, value->items[0].items[1].text)->is_done = true;
}

/* The call `work` of this client ends without a result: the client dies, or the runner gives the call up. */
static void note_unended_work(struct attempt *attempt, int client)
{
    const struct work *work = attempt->run.clients[client].work;

    if (work != NULL)
        (work->is_done ? note_worked : note_delivered)(attempt, attempt->commands[client], &work->result);
}

/* The run without a fault also learns which client's jobs the command acknowledges: its own, or those that
 * any client got. */
static void note_acked(struct attempt *attempt, const struct step *command, const struct value *value)
{
    uint32_t *given_to = &attempt->subject->baseline->given_to[command - attempt->subject->scenario->steps];
    uint32_t client = bit_of(client_of(command));

    if (value->kind != VALUE_INTEGER)
        return;
    for (size_t i = 1; i < command->words.count; i++) {
        struct seen_job *job;

        if (!has_names(&attempt->run, &command->words.list[i])) /* the reply comes after the step */
            continue;
        job = see_job(attempt, run_word(&attempt->run, &command->words.list[i]));
        job->is_acked = true;
        if (attempt->strike_count == 0)
            *given_to = (job->given_to & client) != 0 ? client : job->given_to;
    }
}

/* Commands whose replies say what becomes of jobs. */
static const struct {
    const char *name;
    void (*note)(struct attempt *attempt, const struct step *command, const struct value *value);
} noted[] = {{"ADDJOB", note_added},
             {"GETJOB", note_delivered},
             {"work", note_worked},
             {"ACKJOB", note_acked},
             {"FASTACK", note_acked}};

bool is_command(const struct step *step, const char *name)
{
    return step->words.count > 0 && bytes_is_word(word_literal(&step->words.list[0]), name);
}

static bool ends_jobs(const struct step *step)
{
    return is_command(step, "ACKJOB") || is_command(step, "FASTACK") || is_command(step, "DELJOB");
}

/* Copies the words that the client has to `known`, which has room for all. It does not have a variable
 * without a value, nor a job that it was not given, although it is in a run without faults. Returns false
 * if it cannot send the step: a word is missing, or all jobs of a command that takes several. */
static bool find_words(struct attempt *attempt, const struct step *step, struct words *known)
{
    uint32_t given_to = attempt->subject->baseline->given_to[step - attempt->subject->scenario->steps];
    bool takes_jobs = ends_jobs(step) || is_command(step, "NACK") || is_command(step, "ENQUEUE") ||
                      is_command(step, "DEQUEUE");

    for (size_t i = 0; i < step->words.count; i++) {
        const struct word *word = &step->words.list[i];

        if (has_names(&attempt->run, word) &&
            (i == 0 || given_to == 0 ||
             (see_job(attempt, run_word(&attempt->run, word))->given_to & given_to) != 0))
            known->list[known->count++] = *word;
    }
    return known->count == step->words.count || (takes_jobs && known->count > 1);
}

/* True if a client that got the job lives. */
static bool is_held(const struct attempt *attempt, const struct seen_job *job)
{
    return job->deliveries > 0 && (job->given_to == 0 || (job->given_to & ~attempt->dead) != 0);
}

/* A client that got the job has done its work, if one lives. `done $job` says so; in a scenario without
 * such a step, the command that ends the job. */
static void note_done(struct attempt *attempt, const struct step *step)
{
    bool is_done_step = strcmp(step->kind->word, "done") == 0;

    if (!is_done_step && (attempt->subject->has_done || !ends_jobs(step)))
        return;
    for (size_t i = is_done_step ? 0 : 1; i < step->words.count; i++) {
        struct seen_job *job = see_job(attempt, run_word(&attempt->run, &step->words.list[i]));

        job->is_done |= is_held(attempt, job);
    }
}

/* ---- Steps ---- */

static bool take_value(struct run *run, const struct step *step, const struct value *value)
{
    struct attempt *attempt = (struct attempt *)run;
    const struct step *command = attempt->commands[client_of(step)], *expecting = step;
    bool matches = value->kind != VALUE_ERROR && value->kind != VALUE_FAILURE;

    if (step->expect.kind == EXPECT_BLOCKED)
        expecting = find_collector(run, step);
    if (expecting->expect.kind == EXPECT_VALUE) {
        matches = pattern_matches(&expecting->expect.pattern, value, &run->vars);
        if (!matches) {
            bind_names(&run->vars, &expecting->expect.pattern, value);
            matches =
                pattern_matches(&expecting->expect.pattern, value, &run->vars); /* else `within` goes on */
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(noted); i++)
        if (command != NULL && is_command(command, noted[i].name))
            noted[i].note(attempt, command, value);
    attempt->has_value = true;
    return matches || step->duration_us == 0;
}

static void send_step(struct attempt *attempt, const struct step *step)
{
    struct run *run = &attempt->run;
    int client = client_of(step);
    int64_t start_us = run_now_us(run);

    if (client >= 0 && !(step->kind->flags & STEP_COLLECTS))
        attempt->commands[client] = step;
    attempt->begun |= bit_of(client);
    note_done(attempt, step);
    attempt->has_value = false;
    step->kind->run(run, step);
    if (run->has_failed && !attempt->has_value) { /* the connection is lost, or nothing has come in time */
        if (step->expect.kind == EXPECT_VALUE)
            bind_names(&run->vars, &step->expect.pattern, NULL);
        if (step->kind->subject == STEP_NODE)
            client_close(&run->clients[client]);
        else if (client >= 0 && run_now_us(run) > start_us) /* otherwise there was no call */
            note_unended_work(attempt, client);
    }
    run->has_failed = run->is_stuck;
}

static void do_step(struct attempt *attempt, const struct step *step)
{
    struct words *words = &attempt->subject->scenario->steps[step - attempt->run.scenario->steps].words;
    struct words all = *words, known = {0};

    arena_fini(&attempt->run.arena);
    known.list = arena_new(&attempt->run.arena, all.count, sizeof(*known.list));
    attempt->run.step = step;
    if (find_words(attempt, step, &known)) {
        *words = known;
        send_step(attempt, step);
        *words = all;
    }
}

/* Reads replies that come earlier than without faults. */
static void collect_early(struct attempt *attempt)
{
    struct run *run = &attempt->run;

    for (size_t i = 0; i < run->scenario->client_count; i++)
        if (run->clients[i].blocked != NULL && client_is_done(&run->clients[i]))
            do_step(attempt, find_collector(run, run->clients[i].blocked));
}

/* A client that is dead sends nothing more. */
static void die(struct attempt *attempt, const struct injection *injection)
{
    struct run_client *client = &attempt->run.clients[injection->client];

    attempt->dead |= bit_of(injection->client);
    if (client->call != NULL)
        note_unended_work(attempt, injection->client);
    client_close(client);
}

/* Applies a step that takes no time, without running the cluster. Ignores a step that is impossible now. */
static void apply_step(struct mockd *cluster, const char *line)
{
    struct mockd_outcome outcome;
    struct mockd_step *step = mockd_step_parse(cluster, line, &outcome);

    if (step != NULL)
        mockd_step_run(cluster, step, &outcome);
    mockd_step_free(step);
}

static void strike(struct attempt *attempt, int step)
{
    for (size_t i = 0; i < attempt->strike_count; i++) {
        const struct injection *injection = &attempt->injections[i];
        struct buffer line = {0};

        if (injection->step != step)
            continue;
        run_wait(&attempt->run, 0, NULL, NULL);
        collect_early(attempt); /* what has come before the fault */
        if (injection->client >= 0) {
            die(attempt, injection);
            continue;
        }
        injection_format(injection, attempt->subject->scenario->cluster.nodes, &line);
        apply_step(attempt->run.target->mock, line.data);
        buffer_fini(&line);
    }
}

static int64_t since_start_us(const struct run *run)
{
    return run_now_us(run) - run->start_us;
}

/* `repeat` counts as one step with all that it repeats. */
static void begin_step(struct attempt *attempt, int index)
{
    const struct scenario *scenario = attempt->run.scenario;
    const struct line_kind *kind = scenario->steps[index].kind;

    attempt->now =
        (struct injection_point){.what = TARGET_CLIENT,
                                 .step = index,
                                 .at_us = since_start_us(&attempt->run),
                                 .is_command = kind->subject != STEP_BARE || scenario->steps[index].end != 0,
                                 .clients = attempt->begun & ~attempt->dead};
    if (attempt->points != NULL)
        injection_points_add(attempt->points, &attempt->now);
    strike(attempt, index);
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
        begin_step(attempt, (int)index);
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
        collect_early(attempt);
    if (collects && run->clients[step->client].blocked == NULL && !run->clients[step->client].is_raw)
        return true; /* there is nothing to read: the reply came early, or the command was not sent */
    if ((attempt->dead & bit_of(client_of(step))) == 0)
        do_step(attempt, step);
    return !run->has_failed;
}

/* A job that is never acknowledged counts as done while the client that has it lives. */
static enum job_outcome worst_fate(const struct attempt *attempt)
{
    enum job_outcome worst = JOB_OUTCOME_NOT_ADDED;

    for (size_t i = 0; i < attempt->job_count; i++) {
        const struct seen_job *job = &attempt->jobs[i];
        bool is_done = job->is_done || (!attempt->subject->has_done && is_held(attempt, job));
        enum job_outcome outcome = job->is_answered && !is_done ? JOB_OUTCOME_LOST
                                   : job->came_after_ack        ? JOB_OUTCOME_AFTER_ACK
                                   : job->deliveries > 1        ? JOB_OUTCOME_DUPLICATE
                                   : job->is_answered           ? JOB_OUTCOME_ONCE
                                                                : JOB_OUTCOME_NOT_ADDED;

        worst = outcome > worst ? outcome : worst;
    }
    return worst;
}

/* ---- The end ---- */

/* Finds a node that has a job in its queue, and binds the queue's name. If there is none, *next_us is when
 * one will, or DISQ_NEVER. */
static int find_queued(struct attempt *attempt, int64_t *next_us)
{
    const struct mockd *mock = attempt->run.target->mock;
    struct mockd_node node;

    *next_us = DISQ_NEVER;
    for (int i = 0; i < mockd_node_count(mock); i++) {
        struct mockd_job job = {0};

        mockd_inspect_node(mock, i, &node);
        while (!node.is_frozen && !node.is_refusing && mockd_next_job(mock, i, &job)) {
            if (strcmp(job.state, "queued") == 0) {
                set_name(&attempt->run.vars, rest_queue, (struct bytes){job.queue.data, job.queue.size});
                return i;
            }
            if (strcmp(job.state, "active") == 0 && job.requeued_at_us >= 0 && job.requeued_at_us < *next_us)
                *next_us = job.requeued_at_us;
        }
    }
    return -1;
}

/* A worker on each node takes jobs until none will be delivered any more. */
static void take_out(struct attempt *attempt)
{
    struct run *run = &attempt->run;
    int64_t next_us;

    for (int tries = 0; tries < TRIES_MAX && !run->has_failed; tries++) {
        int node = find_queued(attempt, &next_us);
        size_t step = attempt->subject->end + 1 + 2 * (size_t)node; /* after `repeat` */
        uint64_t taken = attempt->deliveries;

        if (node >= 0)
            run_steps(run, step, step + 2);
        else if (next_us == DISQ_NEVER)
            break;
        else
            run_wait(run, next_us > run_now_us(run) ? next_us - run_now_us(run) : 1000, NULL, NULL);
        if (attempt->deliveries > taken)
            tries = 0;
    }
}

static void repair(struct attempt *attempt)
{
    struct mockd *mock = attempt->run.target->mock;
    struct mockd_node node;

    apply_step(mock, "heal");
    for (int i = 0; i < mockd_node_count(mock); i++) {
        char line[24];

        mockd_inspect_node(mock, i, &node);
        if (node.is_up && !node.is_frozen)
            continue;
        snprintf(line, sizeof(line), "%s %s", node.is_up ? "thaw" : "restart", mockd_node_name(mock, i));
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
    now.what = TARGET_NODE;
    now.after_us = since_start_us(&attempt->run) - now.at_us;
    now.at_us += now.after_us;
    mockd_inspect_event(attempt->run.target->mock, &event);
    injection_points_add_event(attempt->points, &event, now);
}

static void write_script(struct attempt *attempt)
{
    if (attempt->script == NULL)
        return;
    free(*attempt->script);
    *attempt->script = mockd_transcript(attempt->run.target->mock);
}

/* After the file's steps comes one that does nothing, so that faults can strike later too. */
static void run_all(struct attempt *attempt)
{
    struct run *run = &attempt->run;
    enum job_outcome outcome;

    run_steps(run, 0, attempt->subject->end);
    run_wait(run, 0, NULL, NULL);
    begin_step(attempt, (int)attempt->subject->end);
    run_wait(run, run->target->probe_us, NULL, NULL); /* until other nodes know of the last ACKJOB */
    take_out(attempt);
    /* Faults strike and end before the cluster is repaired. */
    for (size_t i = 0; i < attempt->strike_count; i++) {
        const struct injection *injection = &attempt->injections[i];
        int64_t left_us = injection->at_us - since_start_us(run);

        if (injection->lasts_us < INT64_MAX)
            left_us += injection->lasts_us;
        else if (injection->after_us == 0)
            continue;
        if (left_us < 0)
            continue;
        run_wait(run, left_us + 1, NULL, NULL);
        take_out(attempt);
    }
    attempt->points = NULL;
    write_script(attempt);
    if (attempt->strike_count == 0)
        return;
    outcome = worst_fate(attempt);
    repair(attempt);
    take_out(attempt);
    if (worst_fate(attempt) == JOB_OUTCOME_LOST)
        run_steps(run, attempt->subject->end + 1, attempt->subject->end + 2); /* shows that no job is left */
    if (worst_fate(attempt) != outcome ||
        outcome == JOB_OUTCOME_LOST) /* what came after the repair matters */
        write_script(attempt);
}

enum job_outcome attempt(const struct test_scenario *subject, const struct injection *injections,
                         size_t count, struct injection_points *points, char **script)
{
    const struct scenario *scenario = subject->scenario;
    struct attempt attempt = {.run = {.run_step = run_step, .take_value = take_value},
                              .subject = subject,
                              .injections = injections,
                              .strike_count = count,
                              .points = points,
                              .script = script};
    struct mockd_options options = scenario->cluster;
    struct target *target;
    enum job_outcome outcome;

    options.check_delivery = false;
    options.record |= script != NULL; /* `expect` needs it too */
    options.on_event = points != NULL ? on_event : NULL;
    options.event_ctx = &attempt;
    target = target_mock_new(&options, false, &(struct buffer){0});
    attempt.commands = xcalloc(scenario->client_count, sizeof(*attempt.commands));
    run_begin(&attempt.run, scenario, target);
    run_all(&attempt);
    run_fini(&attempt.run);
    attempt.run.scenario = NULL;
    target_free(target);
    outcome = worst_fate(&attempt);
    free(attempt.commands);
    free(attempt.jobs);
    return outcome;
}
