/* SPDX-License-Identifier: MIT */
#include "tests/explore/comparison.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "scn/runner/run.h"
#include "tests/explore/generator.h"

#include <err.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

/* A run of the model is about a hundred times cheaper. */
enum { MODEL_SEEDS = 30, REAL_SEEDS = 4 };

enum { DETAIL_WIDTH = 180 }; /* two lines must fit in struct scenario_result */

#define JOB_COMMANDS "ADDJOB GETJOB ACKJOB FASTACK NACK WORKING DELJOB DEQUEUE ENQUEUE"

/* ---- Observing a run ---- */

struct observed_conn {
    struct buffer name;
    struct buffer command; /* the latest one that its node has read */
    struct buffer replies; /* lines of the outcome */
};

struct observed_job {
    struct job_id id;
    char name[16]; /* "B2" for the second job that was added on B */
};

struct observer {
    struct observed_conn *connections;
    size_t connection_count;
    struct observed_job *jobs;
    size_t job_count;
    unsigned added_counts[GENERATOR_NODES_MAX];
};

/* Returns NULL if no node has stored the job. */
static const char *find_job_name(const struct observer *observer, const struct job_id *id)
{
    for (size_t i = 0; i < observer->job_count; i++) {
        if (bytes_equal(job_id_bytes(&observer->jobs[i].id), job_id_bytes(id)))
            return observer->jobs[i].name;
    }
    return NULL;
}

static const char *get_job_name(const struct observer *observer, const struct job_id *id)
{
    const char *name = find_job_name(observer, id);

    return name != NULL ? name : "unstored";
}

static void add_job(struct observer *observer, char node, const struct job_id *id)
{
    observer->jobs = array_grow(observer->jobs, observer->job_count, sizeof(struct observed_job));

    struct observed_job *job = &observer->jobs[observer->job_count++];

    job->id = *id;
    snprintf(job->name, sizeof(job->name), "%c%u", node, ++observer->added_counts[node - GENERATOR_NODE(0)]);
}

static struct observed_conn *get_connection(struct observer *observer, struct bytes name)
{
    for (size_t i = 0; i < observer->connection_count; i++) {
        if (bytes_equal(buffer_bytes(&observer->connections[i].name), name))
            return &observer->connections[i];
    }

    observer->connections =
        array_grow(observer->connections, observer->connection_count, sizeof(struct observed_conn));

    struct observed_conn *connection = &observer->connections[observer->connection_count++];

    *connection = (struct observed_conn){0};
    buffer_add_bytes(&connection->name, name);
    return connection;
}

static void add_reply(struct observer *observer, struct observed_conn *connection, struct bytes reply)
{
    const char *command = buffer_bytes(&connection->command).data;
    struct job_id id;

    if (!bytes_list_contains(bytes_of(JOB_COMMANDS), ' ', command))
        return;

    /* The number of a consumer's unsuccessful polls depends on the exact times. */
    bool has_jobs = bytes_has_prefix(reply, "*") && !bytes_equal_text(reply, "*-1");

    if (strcmp(command, "GETJOB") == 0 && !has_jobs)
        return;

    buffer_printf(&connection->replies, "%s on %s:", command, connection->name.data);
    while (reply.size > 0) {
        struct bytes word = bytes_next_word(&reply);
        struct bytes searched = word;

        if (job_id_find_next(&searched, &id))
            buffer_printf(&connection->replies, " job %s", get_job_name(observer, &id));
        else
            buffer_printf(&connection->replies, " %.*s", BYTES_ARG(word));
    }
    buffer_add_char(&connection->replies, '\n');
}

/* See docs/reference/reports.md. */
static void observe_event(void *ctx, const char *line)
{
    struct observer *observer = ctx;
    struct bytes rest = bytes_of(line);
    struct job_id id;

    bytes_next_word(&rest); /* the time */

    struct bytes subject = bytes_next_word(&rest);
    struct bytes verb = bytes_next_word(&rest);

    if (bytes_equal_text(verb, "job") && job_id_find_next(&rest, &id)) {
        if (find_job_name(observer, &id) == NULL)
            add_job(observer, subject.data[0], &id);
    } else if (bytes_equal_text(verb, "<")) {
        add_reply(observer, get_connection(observer, subject), bytes_trim(rest));
    } else if (bytes_equal_text(verb, ">")) {
        struct buffer *command = &get_connection(observer, subject)->command;

        bytes_next_token(&rest, '"');
        command->size = 0;
        buffer_add_bytes(command, bytes_next_token(&rest, '"'));
    }
}

static void observer_fini(struct observer *observer)
{
    for (size_t i = 0; i < observer->connection_count; i++) {
        buffer_fini(&observer->connections[i].name);
        buffer_fini(&observer->connections[i].command);
        buffer_fini(&observer->connections[i].replies);
    }
    free(observer->connections);
    free(observer->jobs);
}

/* ---- Outcomes ---- */

static int compare_connections(const void *a, const void *b)
{
    return strcmp(((const struct observed_conn *)a)->name.data, ((const struct observed_conn *)b)->name.data);
}

static int compare_jobs(const void *a, const void *b)
{
    return strcmp(((const struct observed_job *)a)->name, ((const struct observed_job *)b)->name);
}

/* qsort must not be given the null pointer of an empty array. */
static void sort_array(void *array, size_t count, size_t size, int (*compare)(const void *a, const void *b))
{
    if (count > 0)
        qsort(array, count, size, compare);
}

static void write_job_state(const struct ledger *ledger, const struct observed_job *observed,
                            struct buffer *outcome)
{
    LIST_FOR_EACH (const struct ledger_job, job, &ledger->jobs, in_list) {
        if (bytes_equal(job_id_bytes(&job->id), job_id_bytes(&observed->id)))
            buffer_printf(outcome, "state of job %s: %s, deliveries: %" PRIu64 "\n", observed->name,
                          ledger_state_name(job->state), job->deliveries);
    }
}

/* Each line of an outcome starts with a word that names its kind. */
static void write_outcome(const struct run *run, struct observer *observer, struct buffer *outcome)
{
    const struct mockd *cluster = run->target->mock;

    /* The crash explains whatever follows. */
    if (mockd_crash_error(cluster) != NULL) {
        buffer_add_text(outcome, "crash of a node\n");
        return;
    }
    if (run->has_failed) {
        struct bytes source = run->failure.step->source;
        struct bytes first_line = bytes_next_token(&source, '\n');

        buffer_printf(outcome, "failure of `%.*s`\n", BYTES_ARG(first_line));
        return;
    }

    /* The order of events on different nodes depends on the exact times. */
    sort_array(observer->connections, observer->connection_count, sizeof(struct observed_conn),
               compare_connections);
    sort_array(observer->jobs, observer->job_count, sizeof(struct observed_job), compare_jobs);

    for (size_t i = 0; i < observer->connection_count; i++)
        buffer_add_bytes(outcome, buffer_bytes(&observer->connections[i].replies));
    for (size_t i = 0; i < observer->job_count; i++)
        write_job_state(cluster->ledger, &observer->jobs[i], outcome);
}

/* Runs the scenario with a later seed, on the implementation that MOCKD_REAL selects. */
static struct buffer find_outcome(const struct scenario *scenario, uint64_t seed_offset, int64_t timeout_us)
{
    struct mockd_options options = scenario->cluster;
    struct observer observer = {0};
    struct run run = {.timeout_us = timeout_us};
    struct buffer error = {0};
    struct buffer outcome = {0};
    struct buffer config = {0};

    /* Lockstep has no fsync, so only the model would lose writes. */
    if (options.config != NULL) {
        buffer_printf(&config, "%sappendfsync always\n", options.config);
        options.config = config.data;
    }

    options.seed = (options.seed != 0 ? options.seed : 1) + seed_offset;
    options.on_event = observe_event;
    options.event_ctx = &observer;

    struct target *target = target_mock_new(&options, false /* use_sockets */, &error);

    if (target == NULL)
        errx(EXIT_FAILURE, "the cluster failed to start: %s", error.data);

    run_scenario(&run, scenario, target);
    write_outcome(&run, &observer, &outcome);
    run_fini(&run);
    target_free(target);
    observer_fini(&observer);
    buffer_fini(&config);
    return outcome;
}

static struct buffer find_model_outcome(const struct scenario *scenario, uint64_t seed_offset,
                                        int64_t timeout_us)
{
    struct buffer server = {0};

    buffer_printf(&server, "%s", getenv("MOCKD_REAL"));
    unsetenv("MOCKD_REAL");

    struct buffer outcome = find_outcome(scenario, seed_offset, timeout_us);

    setenv("MOCKD_REAL", server.data, true);
    buffer_fini(&server);
    return outcome;
}

/* ---- Comparison ---- */

struct outcomes {
    struct buffer model[MODEL_SEEDS];
    struct buffer real[REAL_SEEDS];
};

static bool find_common_outcome(const struct scenario *scenario, int64_t timeout_us,
                                struct outcomes *outcomes)
{
    for (size_t real = 0; real < REAL_SEEDS; real++) {
        outcomes->real[real] = find_outcome(scenario, real, timeout_us);

        for (size_t model = 0; model < MODEL_SEEDS; model++) {
            if (real == 0)
                outcomes->model[model] = find_model_outcome(scenario, model, timeout_us);
            if (bytes_equal(buffer_bytes(&outcomes->real[real]), buffer_bytes(&outcomes->model[model])))
                return true;
        }
    }
    return false;
}

/* The outcomes must differ. */
static void describe_difference(struct bytes model, struct bytes real, struct scenario_result *result)
{
    struct bytes model_line;
    struct bytes real_line;

    do {
        model_line = bytes_next_token(&model, '\n');
        real_line = bytes_next_token(&real, '\n');
    } while (bytes_equal(model_line, real_line));

    if (model_line.size == 0)
        model_line = bytes_of("nothing");
    if (real_line.size == 0)
        real_line = bytes_of("nothing");
    snprintf(result->detail, sizeof(result->detail), "# mockd:  %.*s\n# Disque: %.*s\n",
             (int)MIN(model_line.size, DETAIL_WIDTH), model_line.data, (int)MIN(real_line.size, DETAIL_WIDTH),
             real_line.data);

    struct bytes model_kind = bytes_next_word(&model_line);
    struct bytes real_kind = bytes_next_word(&real_line);

    snprintf(result->name, sizeof(result->name), "differs-%.*s-%.*s", BYTES_ARG(model_kind),
             BYTES_ARG(real_kind));
    snprintf(result->title, sizeof(result->title),
             "The first difference is %.*s on mockd and %.*s on Disque.", BYTES_ARG(model_kind),
             BYTES_ARG(real_kind));
}

void comparison_run(const struct buffer *text, int64_t timeout_us, struct scenario_result *result)
{
    struct scenario *scenario = parse_scenario("random.scn", buffer_bytes(text), 0);
    struct outcomes outcomes = {0};

    if (scenario->error.size > 0)
        errx(EXIT_FAILURE, "the scenario is invalid: %s", scenario->error.data);

    *result = (struct scenario_result){0};
    if (!find_common_outcome(scenario, timeout_us, &outcomes))
        describe_difference(buffer_bytes(&outcomes.model[0]), buffer_bytes(&outcomes.real[0]), result);

    for (size_t i = 0; i < MODEL_SEEDS; i++)
        buffer_fini(&outcomes.model[i]);
    for (size_t i = 0; i < REAL_SEEDS; i++)
        buffer_fini(&outcomes.real[i]);
    scenario_free(scenario);
}

bool comparison_check_server(void)
{
    const char *server = getenv("MOCKD_REAL");
    char error[1000];

    if (server == NULL || server[0] == '\0') {
        warnx("--compare requires MOCKD_REAL=/path/to/disque-server");
        return false;
    }
    if (mockd_options_check(&(struct mockd_options){0}, error, sizeof(error)) != 0) {
        warnx("%s", error);
        return false;
    }
    return true;
}
