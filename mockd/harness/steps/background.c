/* SPDX-License-Identifier: MIT */
#include "mockd/harness/steps/background.h"

#include "mockd/base/reply.h"
#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/memory_conn.h"
#include "mockd/harness/steps/step.h"
#include "mockd/model/command/command.h"
#include "mockd/model/node/membership.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    DEFAULT_PAUSE_US = 1000,
    DEFAULT_TIMEOUT_US = SECOND_US,
    RETRY_US = 100000, /* delay before retrying after an unusable reply or a connection failure */
};

#define STILL_RUNNING "still running"

struct client_config {
    bool is_consumer; /* true to fetch jobs, false to add them */
    bool acks;        /* true if a consumer acknowledges the jobs it receives */
    bool resends;     /* true if a producer repeats each ADDJOB until it returns a job ID */
    int node;
    const char *queue;
    uint64_t count;   /* number of jobs to add or fetch; UINT64_MAX for no limit */
    bool has_count;   /* true if the step has count= or attempts= */
    int64_t pause_us; /* delay between ADDJOBs, or between receiving and acknowledging a job; positive */

    const char *body;    /* body of every job, or NULL to use sequence numbers starting at 1 */
    int64_t timeout_us;  /* timeout argument of ADDJOB, or -1 for the default */
    uint64_t ttl_s;      /* TTL argument, or UINT64_MAX if there is none */
    uint64_t retry_s;    /* RETRY argument, or UINT64_MAX if there is none */
    bool has_replicate;  /* true if the step has the option, even as `replicate=auto` */
    const char *options; /* remaining ADDJOB arguments, encoded as RESP bulk strings */
    size_t option_count; /* number of arguments in `options` */
};

/* ---- Background client ---- */

struct background_client {
    struct mockd *cluster;
    struct client_config config;
    struct arena arena; /* owns the strings in `config` */
    struct activity *entry;
    struct mockd_conn *conn;  /* NULL while disconnected */
    struct buffer in;         /* partially received reply */
    bool is_waiting;          /* true while a request is in flight */
    uint64_t count;           /* number of jobs sent or received so far, without resends */
    uint64_t attempts;        /* number of ADDJOBs sent, with resends */
    struct buffer unfinished; /* storage for entry->unfinished */
    bool has_job;             /* true if `job` has been received but not yet acknowledged */
    struct job_id job;
    bool had_empty_reply; /* true if a GETJOB has returned no job since the last one that did */
    int64_t next_at_us;   /* earliest time to send the next request */
    struct timer timer;   /* fires at next_at_us, or when the connection becomes readable */
    struct list_node in_list;
    struct list_node in_kind; /* entry in the cluster's producers or counted_consumers, if it is either */
};

/* Saves a stopping producer's counts, unless it added all of its jobs. scn prints the counts, and a later
 * check fails if the producer turns out to have added nothing. */
static void record_unconfirmed_jobs(const struct background_client *client)
{
    const struct activity *entry = client->entry;
    struct unconfirmed_producer *producer;

    if (entry->hits > 0 && entry->hits == client->count)
        return;

    producer = xmalloc(sizeof(*producer));
    *producer = (struct unconfirmed_producer){
        .activity = entry->number, .attempts = client->attempts, .confirmed = entry->hits};
    buffer_add_text(&producer->text, entry->text);
    buffer_add_text(&producer->queue, client->config.queue);
    buffer_add_bytes(&producer->last_error, buffer_bytes(&entry->last_error));
    list_append(&client->cluster->unconfirmed_producers, &producer->in_list);
}

/* Ends the client's activity, closes its connection and frees it. `owner` is the background_client. */
static void stop_client(void *owner)
{
    struct background_client *client = owner;
    struct mockd *cluster = client->cluster;

    if (!client->config.is_consumer)
        record_unconfirmed_jobs(client);

    activity_finish(client->entry);
    activity_end(client->entry);

    clock_disarm(cluster->clock, &client->timer);
    list_remove(&client->in_list);
    list_remove(&client->in_kind);
    mockd_close(client->conn);
    buffer_fini(&client->in);
    buffer_fini(&client->unfinished);
    arena_fini(&client->arena);
    free(client);
}

/* Delays the next request by at least `duration_us` from now. A longer delay stays in effect, so that losing
 * the connection does not shorten `takes` or `every`. */
static void delay_next_request(struct background_client *client, int64_t duration_us)
{
    int64_t at_us = clock_now_us(client->cluster->clock) + duration_us;

    if (at_us > client->next_at_us)
        client->next_at_us = at_us;
}

/* Returns true if the producer still has to get an ID for its latest job. */
static bool lacks_job_id(const struct background_client *client)
{
    return client->config.resends && client->entry->hits < client->count;
}

/* Schedules the resend of an ADDJOB that has failed. `every` is the interval between jobs, not attempts. */
static void schedule_resend(struct background_client *client, struct bytes failure)
{
    client->next_at_us = clock_now_us(client->cluster->clock) + RETRY_US;

    client->unfinished.size = 0;
    buffer_printf(&client->unfinished, "still running; it retries an ADDJOB that failed with: %.*s",
                  BYTES_ARG(failure));
    client->entry->unfinished = client->unfinished.data;
}

/* Returns the REPLICATE that the producer chooses, or 0 if it leaves that to the step or the node. */
static int64_t get_default_replicate(const struct background_client *client)
{
    const struct node *node = client->cluster->processes[client->config.node].node;

    if (client->config.has_replicate)
        return 0;
    if (client->config.retry_s == 0)
        return 1; /* Disque accepts nothing else for at-most-once delivery */

    /* Disque's default of three replicas would fail while one node of three is down. */
    return membership_size(node) >= 3 ? 2 : 0;
}

/* The default timeout expires before a replica can be queued, because that could crash the node (S-30). */
static int64_t get_addjob_timeout_us(const struct background_client *client)
{
    const struct client_config *config = &client->config;
    uint64_t retry_s = config->retry_s != UINT64_MAX ? config->retry_s : MAX(config->ttl_s / 10, 1);

    if (config->timeout_us >= 0)
        return config->timeout_us;
    if (retry_s == 1)
        return SECOND_US / 2;
    return DEFAULT_TIMEOUT_US;
}

/* Encodes `ADDJOB queue body timeout [options]` for the producer's job number client->count. */
static void write_addjob(const struct background_client *client, struct buffer *request)
{
    enum { REQUIRED_WORDS = 4 };
    const struct client_config *config = &client->config;
    int64_t timeout_ms =
        (get_addjob_timeout_us(client) + 999) / 1000; /* round up, because 0 means no timeout */
    int64_t replicate = get_default_replicate(client);

    reply_array(request, REQUIRED_WORDS + config->option_count + (replicate > 0 ? 2 : 0));
    reply_text(request, "ADDJOB");
    reply_text(request, config->queue);
    if (config->body != NULL)
        reply_text(request, config->body);
    else
        reply_bulk_integer(request, (int64_t)client->count);
    reply_bulk_integer(request, timeout_ms);
    buffer_add_text(request, config->options);
    if (replicate > 0) {
        reply_text(request, "replicate");
        reply_bulk_integer(request, replicate);
    }
}

/* Encodes the next request as a RESP array, because inline commands disallow empty queue names (S-02). */
static void write_request(const struct background_client *client, struct buffer *request)
{
    if (!client->config.is_consumer) {
        write_addjob(client, request);
    } else if (client->has_job) {
        struct bytes words[] = {bytes_of("ACKJOB"), job_id_bytes(&client->job)};

        reply_bulk_array(request, words, ARRAY_LEN(words));
    } else {
        struct bytes words[] = {bytes_of("GETJOB"), bytes_of("FROM"), bytes_of(client->config.queue)};

        reply_bulk_array(request, words, ARRAY_LEN(words));
    }
}

/* Extracts the job ID from a GETJOB reply, [["queue", "id", "body"]]. Returns false for any other reply. */
static bool parse_job_id(struct bytes reply, struct job_id *id)
{
    struct token token;

    /* The ID is the fourth token, after the two array headers and the queue name. */
    for (int i = 0; i < 4; i++) {
        if (token_parse(&reply, &token) <= 0)
            return false;
    }
    return job_id_parse(token.text, id);
}

/* Processes the reply to ADDJOB. Only a confirmed job counts toward `hits`. */
static void handle_addjob_reply(struct background_client *client, struct bytes reply)
{
    struct activity *entry = client->entry;

    /* ADDJOB returns the job ID as a status reply. */
    if (reply.data[0] == '+') {
        entry->hits++;
        entry->unfinished = STILL_RUNNING;
    } else if (client->config.resends) {
        schedule_resend(client,
                        reply.data[0] == '-' ? buffer_bytes(&entry->last_error) : bytes_of("no job ID"));
    }
}

static void handle_reply(struct background_client *client, struct bytes reply)
{
    bool is_error = reply.data[0] == '-';

    client->is_waiting = false;
    if (is_error) {
        client->entry->last_error.size = 0;
        buffer_add_bytes(&client->entry->last_error, bytes_trim(bytes_skip_prefix(reply, strlen("-"))));
    }

    if (!client->config.is_consumer) {
        handle_addjob_reply(client, reply);
        return;
    }

    if (is_error) {
        delay_next_request(client, RETRY_US);
    } else if (client->has_job) {
        client->has_job = false; /* this is the reply to ACKJOB */
    } else if (parse_job_id(reply, &client->job)) {
        client->count++;
        client->entry->hits++;
        client->has_job = client->config.acks;
        client->had_empty_reply = false;
        delay_next_request(client, client->config.pause_us);
    } else {
        /* Retry at once only the first time, or a fault that empties every reply would stop the clock. */
        if (client->had_empty_reply)
            delay_next_request(client, RETRY_US);
        client->had_empty_reply = true;
    }
}

/* Reads input and handles a complete reply. Returns false on disconnect or on invalid or unsolicited data. */
static bool read_reply(struct background_client *client)
{
    char chunk[4096];
    ssize_t received;
    ssize_t size;
    bool is_connected;

    while ((received = mockd_recv(client->conn, chunk, sizeof(chunk))) > 0)
        buffer_add(&client->in, chunk, (size_t)received);
    is_connected = received == MOCKD_AGAIN;

    if (client->in.size == 0)
        return is_connected;
    if (!client->is_waiting)
        return false;

    size = reply_size(buffer_bytes(&client->in));
    if (size < 0)
        return false;
    if (size == 0)
        return is_connected; /* the reply is incomplete */

    handle_reply(client, (struct bytes){client->in.data, (size_t)size});
    buffer_consume(&client->in, (size_t)size);

    /* Only one request was in flight, so anything after its reply is unsolicited. */
    return is_connected && client->in.size == 0;
}

static void on_readable(void *ctx)
{
    struct background_client *client = ctx;

    clock_arm(client->cluster->clock, &client->timer, clock_now_us(client->cluster->clock));
}

/* Opens the client's connection. Returns false if its node is down or is refusing connections. */
static bool connect_client(struct background_client *client)
{
    struct process *process = &client->cluster->processes[client->config.node];
    const char *name = client->entry->name;

    if (name == NULL)
        name = client->config.is_consumer ? "consume" : "produce";

    client->conn = process_open_connection(process, name);
    if (client->conn == NULL)
        return false;

    mockd_watch(client->conn, on_readable, client);
    memory_conn_make_built_in(client->conn, client->config.resends);
    return true;
}

/* Sends the next request, connecting first if necessary. If that fails, postpones the request. */
static void send_request(struct background_client *client)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer request = {0};

    if (client->conn == NULL && !connect_client(client)) {
        delay_next_request(client, RETRY_US);
        return;
    }

    /* A producer counts and paces its jobs when it sends them. A consumer does so in handle_reply. */
    if (!client->config.is_consumer) {
        if (!lacks_job_id(client))
            client->count++;
        client->attempts++;
        delay_next_request(client, client->config.pause_us);
    }

    client->is_waiting = true;
    write_request(client, &request);
    mockd_send(client->conn, request.data, request.size);
}

/* Runs the client: handles any reply, then stops, sends the next request or sleeps until that is due. */
static void on_timer(struct timer *timer)
{
    struct background_client *client = container_of(timer, struct background_client, timer);
    struct clock *clock = client->cluster->clock;

    /* Drop a broken connection. The next request opens a new one. */
    if (client->conn != NULL && !read_reply(client)) {
        if (client->is_waiting && client->config.resends)
            schedule_resend(client, bytes_of("a broken connection"));
        else
            delay_next_request(client, RETRY_US);

        mockd_close(client->conn);
        client->conn = NULL;
        client->is_waiting = false;
        client->in.size = 0;
    }
    if (client->is_waiting)
        return;

    if (client->count >= client->config.count && !client->has_job && !lacks_job_id(client)) {
        stop_client(client);
        return;
    }

    if (clock_now_us(clock) >= client->next_at_us)
        send_request(client);

    /* While a request is in flight, on_readable arms the timer instead. */
    if (!client->is_waiting)
        clock_arm(clock, &client->timer, client->next_at_us);
}

static bool is_endless_client(const struct background_client *client)
{
    return client->config.count == UINT64_MAX;
}

/* Starts a background client. The configuration is copied because the client may outlive the step. */
int step_run_background(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct client_config *config = step->data;
    struct background_client *client = xcalloc(1, sizeof(*client));
    const char *unfinished;

    *client = (struct background_client){.cluster = cluster, .config = *config, .timer.fire = on_timer};
    client->config.queue = arena_copy(&client->arena, bytes_of(config->queue)).data;
    client->config.options = arena_copy(&client->arena, bytes_of(config->options)).data;
    if (config->body != NULL)
        client->config.body = arena_copy(&client->arena, bytes_of(config->body)).data;

    /* A consumer without a count has nothing to finish. */
    unfinished = is_endless_client(client) ? NULL : STILL_RUNNING;
    client->entry =
        activity_add(&cluster->activities, step->name, step->text, unfinished, client, stop_client);

    list_append(&cluster->background_clients, &client->in_list);
    list_init(&client->in_kind);
    if (!config->is_consumer)
        list_append(&cluster->producers, &client->in_kind);
    else if (!is_endless_client(client))
        list_append(&cluster->counted_consumers, &client->in_kind);

    clock_arm(cluster->clock, &client->timer, clock_now_us(cluster->clock));
    return 0;
}

void background_stop_endless_clients(struct mockd *cluster)
{
    LIST_FOR_EACH_SAFE (struct background_client, client, &cluster->background_clients, in_list)
        if (is_endless_client(client))
            stop_client(client);
}

const struct background_client *background_find_unfinished(const struct mockd *cluster)
{
    /* A consumer may only be waiting for a producer's jobs. */
    if (!list_is_empty(&cluster->producers))
        return container_of(cluster->producers.next, struct background_client, in_kind);
    if (!list_is_empty(&cluster->counted_consumers))
        return container_of(cluster->counted_consumers.next, struct background_client, in_kind);
    return NULL;
}

/* Returns true if the consumer has a job to process, or may be about to receive one. A request that a fault
 * has left without a reply does not count, because the consumer would wait for it forever. */
static bool is_busy(const struct background_client *consumer)
{
    return consumer->is_waiting ? memory_conn_is_reply_in_flight(consumer->conn) : consumer->has_job;
}

const char *background_find_busy_consumer(const struct mockd *cluster)
{
    LIST_FOR_EACH (struct background_client, client, &cluster->background_clients, in_list)
        if (client->config.is_consumer && is_busy(client))
            return client->entry->text;
    return NULL;
}

const struct background_client *background_find_producer(const struct mockd *cluster,
                                                         const struct mockd_step *step)
{
    LIST_FOR_EACH (struct background_client, client, &cluster->producers, in_kind)
        if (step_selects_queue(step, bytes_of(client->config.queue)))
            return client;
    return NULL;
}

uint64_t background_count_promised_jobs(const struct mockd *cluster, const struct mockd_step *step)
{
    uint64_t count = 0;

    LIST_FOR_EACH (struct background_client, client, &cluster->producers, in_kind) {
        if (step->kind->run == step_run_settle || step_selects_queue(step, bytes_of(client->config.queue)))
            count += client->config.count - client->count;
    }
    return count;
}

void background_describe_wait(const struct background_client *client, struct step_outcome *outcome)
{
    const struct client_config *config = &client->config;
    [[gnu::cleanup(buffer_fini)]] struct buffer progress = {0};

    if (config->is_consumer)
        buffer_printf(&progress, "received %" PRIu64 " of %" PRIu64 " jobs", client->count, config->count);
    else if (config->resends)
        buffer_printf(&progress, "added %" PRIu64 " of %" PRIu64 " jobs", client->entry->hits, config->count);
    else
        buffer_printf(&progress, "sent %" PRIu64 " of %" PRIu64 " ADDJOBs", client->count, config->count);

    step_set_expected(outcome, "`%s` to finish", client->entry->text);
    if (mockd_node_is_up(client->cluster, config->node)) {
        step_set_actual(outcome, "%s; it has %s", client->entry->unfinished, progress.data);
        return;
    }

    step_set_actual(outcome, "still waiting for %s, which is down; it has %s",
                    mockd_node_name(client->cluster, config->node), progress.data);
    if (!config->is_consumer)
        step_add_remedy(outcome, "End the outage in time with `for`, or add the jobs before the fault, and "
                                 "start any worker after that.");
}

bool background_has_consumer(const struct mockd *cluster, struct bytes queue)
{
    LIST_FOR_EACH (struct background_client, client, &cluster->background_clients, in_list)
        if (client->config.is_consumer && bytes_equal_text(queue, client->config.queue))
            return true;
    return false;
}

static bool consumes_selected_queue(const struct background_client *client, const struct mockd_step *step)
{
    return client->config.is_consumer && step_selects_queue(step, bytes_of(client->config.queue));
}

bool background_consumes_for_step(const struct mockd *cluster, const struct mockd_step *step)
{
    LIST_FOR_EACH (struct background_client, client, &cluster->background_clients, in_list)
        if (consumes_selected_queue(client, step))
            return true;
    return false;
}

bool background_may_finish_job(const struct mockd *cluster, const struct mockd_step *step)
{
    LIST_FOR_EACH (struct background_client, client, &cluster->background_clients, in_list) {
        const struct ledger_queue *queue = ledger_find_queue(cluster->ledger, bytes_of(client->config.queue));

        if (queue == NULL || !consumes_selected_queue(client, step))
            continue;
        if (queue->totals.in_state[LEDGER_OUTSTANDING] > 0 || queue->totals.awaiting_late_ack > 0)
            return true;
    }
    return false;
}

uint64_t background_count_lost_jobs_in_progress(const struct mockd *cluster, const struct mockd_step *step)
{
    uint64_t count = 0;

    LIST_FOR_EACH (struct background_client, client, &cluster->background_clients, in_list) {
        bool will_acknowledge = client->has_job && client->conn != NULL && is_busy(client);

        if (!will_acknowledge || !consumes_selected_queue(client, step))
            continue;

        const struct ledger_job *job = ledger_find_open_job(cluster->ledger, &client->job);

        if (job != NULL && job->state == LEDGER_LOST)
            count++;
    }
    return count;
}

/* Returns true if the ledger shows that an ADDJOB added a job to the queue although its ID was never
 * returned, as happens when the node crashes after sending the replicas. */
static bool has_unconfirmed_job(const struct mockd *cluster, struct bytes queue_name)
{
    const struct ledger_queue *queue = ledger_find_queue(cluster->ledger, queue_name);

    if (queue == NULL)
        return false;

    return queue->totals.created > queue->totals.id_returned + queue->totals.in_state[LEDGER_NOT_ADDED];
}

int background_check_finished_producers(const struct mockd *cluster, struct step_outcome *outcome)
{
    LIST_FOR_EACH (const struct unconfirmed_producer, producer, &cluster->unconfirmed_producers, in_list) {
        if (producer->confirmed > 0 || has_unconfirmed_job(cluster, buffer_bytes(&producer->queue)))
            continue;

        step_set_actual(outcome, "no ADDJOB that returned a job ID");
        return step_fail(outcome, MOCKD_FAILED, "a job to be added by `%s`", producer->text.data);
    }
    return 0;
}

int background_check_all_producers(const struct mockd *cluster, struct step_outcome *outcome)
{
    LIST_FOR_EACH (const struct background_client, client, &cluster->background_clients, in_list) {
        bool has_no_job_id = !client->config.is_consumer && client->entry->hits == 0;

        if (has_no_job_id && !has_unconfirmed_job(cluster, bytes_of(client->config.queue))) {
            step_set_actual(outcome, "none so far");
            return step_fail(outcome, MOCKD_FAILED, "a job to be added by `%s`", client->entry->text);
        }
    }
    return background_check_finished_producers(cluster, outcome);
}

bool mockd_producer_has_failures(const struct mockd *cluster, uint64_t fault, uint64_t *failures,
                                 uint64_t *attempts)
{
    LIST_FOR_EACH (const struct unconfirmed_producer, producer, &cluster->unconfirmed_producers, in_list) {
        if (producer->activity == fault) {
            *failures = producer->attempts - producer->confirmed;
            *attempts = producer->attempts;
            return *failures > 0;
        }
    }
    return false;
}

/* ---- Parsing ---- */

/* Parses a duration for an ADDJOB option that Disque takes in seconds. */
static bool parse_whole_seconds(struct args *args, uint64_t *seconds)
{
    int64_t duration_us;

    if (!args_parse_duration(args, &duration_us))
        return false;
    if (duration_us % SECOND_US != 0)
        return args_fail_expected(args_unget(args), "a whole number of seconds");
    *seconds = (uint64_t)(duration_us / SECOND_US);
    return true;
}

/* Parses one of ADDJOB's numeric options, and appends its name and value to the request in `options`. */
static bool parse_addjob_option(struct args *args, struct client_config *config, struct buffer *options)
{
    static const struct {
        const char *name;
        bool (*parse)(struct args *args, uint64_t *value);
    } rows[] = {
        {"replicate", args_parse_number}, {"ttl", parse_whole_seconds},  {"retry", parse_whole_seconds},
        {"delay", parse_whole_seconds},   {"maxlen", args_parse_number},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        uint64_t value;

        if (!args_consume_key(args, rows[i].name))
            continue;

        if (strcmp(rows[i].name, "replicate") == 0) {
            config->has_replicate = true;
            if (args_consume_keyword(args, "auto"))
                return true;
        }
        if (!rows[i].parse(args, &value))
            return false;

        if (strcmp(rows[i].name, "ttl") == 0)
            config->ttl_s = value;
        if (strcmp(rows[i].name, "retry") == 0)
            config->retry_s = value;

        reply_text(options, rows[i].name);
        reply_bulk_integer(options, (int64_t)value);
        config->option_count += 2;
        return true;
    }
    return args_fail_expected(
        args, "queue=, count=, attempts=, body=, every=, timeout= or an ADDJOB option such as retry=");
}

static bool parse_count(struct args *args, struct client_config *config)
{
    if (config->has_count && args->repeated_key == NULL)
        return args_fail(args, "give either count= or attempts=, not both");
    config->has_count = true;
    return args_parse_number(args, &config->count);
}

static bool parse_producer_option(struct args *args, struct client_config *config, struct buffer *options)
{
    if (args_consume_key(args, "attempts")) {
        config->resends = false;
        return parse_count(args, config);
    }
    if (args_consume_key(args, "body"))
        return args_parse_text(args, &config->body);
    if (args_consume_key(args, "every"))
        return args_parse_positive_duration(args, &config->pause_us);
    if (args_consume_key(args, "timeout"))
        return args_parse_duration(args, &config->timeout_us);
    return parse_addjob_option(args, config, options);
}

static bool parse_consumer_option(struct args *args, struct client_config *config)
{
    if (args_consume_key(args, "takes"))
        return args_parse_positive_duration(args, &config->pause_us);
    if (args_consume_key(args, "ack"))
        return args_parse_bool(args, &config->acks);
    return args_fail_expected(args, "queue=, count=, ack= or takes=");
}

/* Parses one KEY=VALUE option of `produce` or `consume`. ADDJOB's own options are appended to `options`. */
static bool parse_option(struct args *args, struct client_config *config, struct buffer *options)
{
    if (args_consume_key(args, "queue"))
        return args_parse_text(args, &config->queue);
    if (args_consume_key(args, "count"))
        return parse_count(args, config);
    if (config->is_consumer)
        return parse_consumer_option(args, config);
    return parse_producer_option(args, config, options);
}

/* Parses `NODE queue=QUEUE [OPTION ...]` for `produce` and `consume`. */
bool step_parse_background(struct args *args, struct mockd_step *step)
{
    struct client_config *config = step_alloc_data(step, sizeof(*config));
    [[gnu::cleanup(buffer_fini)]] struct buffer options = {0};

    config->is_consumer = strcmp(step->kind->name, "consume") == 0;
    config->acks = true;
    config->resends = !config->is_consumer;
    config->count = config->is_consumer ? UINT64_MAX : 1;
    config->pause_us = DEFAULT_PAUSE_US;
    config->timeout_us = -1;
    config->ttl_s = UINT64_MAX;
    config->retry_s = UINT64_MAX;

    if (!args_parse_node(args, &config->node))
        return false;

    while (args_peek(args) != NULL) {
        if (!parse_option(args, config, &options))
            return false;
    }
    config->options = arena_move_buffer(args->arena, &options).data;

    if (config->queue == NULL)
        return args_fail_expected(args, "queue=QUEUE");
    return true;
}
