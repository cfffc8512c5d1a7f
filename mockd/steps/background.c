/* SPDX-License-Identifier: MIT */
#include "mockd/steps/background.h"

#include "mockd/base/reply.h"
#include "mockd/command/command.h"
#include "mockd/conn/memory_conn.h"
#include "mockd/steps/step.h"

#include <stdlib.h>

enum {
    PACE_US = 1000,
    TIMEOUT_US = 1000000,
    RETRY_US = 100000, /* how long a client waits after an error, or without a connection */
};

/* What a client has to do. */
struct work {
    bool is_consumer; /* it gets jobs and acknowledges them; else it adds jobs */
    bool acks;        /* a consumer acknowledges its jobs */
    int node;
    const char *queue;
    uint64_t count;   /* how many jobs it sends or gets; UINT64_MAX: it works until it is ended */
    int64_t pause_us; /* producer: time between two ADDJOBs; consumer: time from a job to its ACKJOB; at least
                         1 */

    const char *body;    /* body of every job; NULL numbers the jobs 1, 2 ... */
    int64_t timeout_us;  /* the timeout of ADDJOB */
    const char *options; /* the words after it, as bulk strings */
    size_t option_count; /* how many words `options` has */
};

/* ---- The client ---- */

struct background_client {
    struct mockd *cluster;
    struct work work;
    struct arena arena; /* keeps its texts */
    struct activity *entry;
    struct mockd_conn *conn; /* NULL while there is none */
    struct buffer in;        /* the beginning of a reply */
    bool is_waiting;         /* it waits for a reply */
    uint64_t count;          /* how many jobs it has sent or received */
    bool has_job;            /* a consumer's, not yet acknowledged */
    struct job_id job;
    int64_t next_at_us; /* when it may send the next request */
    struct timer timer; /* fires at next_at_us, and when there is something to read */
    struct list_node in_list;
};

static void end_client(void *owner)
{
    struct background_client *client = owner;

    client->entry->unfinished = NULL;
    activity_end(client->entry);
    clock_disarm(client->cluster->clock, &client->timer);
    list_remove(&client->in_list);
    mockd_close(client->conn);
    buffer_fini(&client->in);
    arena_fini(&client->arena);
    free(client);
}

static void pause_for(struct background_client *client, int64_t duration_us)
{
    client->next_at_us = clock_now_us(client->cluster->clock) + duration_us;
}

/* Writes an array: in a line, a queue could not have the name "" (S-02). */
static void write_request(struct background_client *client, struct buffer *request)
{
    const struct work *work = &client->work;
    struct bytes queue = bytes_of(work->queue);

    if (client->has_job) {
        reply_bulks(request, (struct bytes[]){bytes_of("ACKJOB"), job_id_bytes(&client->job)}, 2);
    } else if (work->is_consumer) {
        reply_bulks(request, (struct bytes[]){bytes_of("GETJOB"), bytes_of("FROM"), queue}, 3);
    } else {
        reply_array(request, 4 + work->option_count);
        reply_named_bytes(request, "ADDJOB", queue);
        client->count++;
        if (work->body != NULL)
            reply_text(request, work->body);
        else
            reply_number_text(request, (int64_t)client->count);
        reply_number_text(request, work->timeout_us / 1000);
        buffer_add_text(request, work->options);
        pause_for(client, work->pause_us);
    }
}

/* Reads the ID from [["queue", "id", "body"]]. Returns false if the reply is anything else. */
static bool read_job_id(struct bytes reply, struct job_id *id)
{
    struct token token;

    for (int i = 0; i < 4; i++)
        if (token_take(&reply, &token) <= 0)
            return false;
    return job_id_parse(token.text, id);
}

/* A job that was refused counts, but is no hit. */
static void take_reply(struct background_client *client, struct bytes reply)
{
    client->is_waiting = false;
    if (!client->work.is_consumer) {
        client->entry->hits += reply.data[0] == '+';
    } else if (reply.data[0] == '-') {
        pause_for(client, RETRY_US);
    } else if (client->has_job) {
        client->has_job = false;
    } else if (read_job_id(reply, &client->job)) {
        client->count++;
        client->entry->hits++;
        client->has_job = client->work.acks;
        pause_for(client, client->work.pause_us);
    }
}

/* Takes the reply once it is complete. Returns false if the connection was closed, or if the bytes are no
 * reply, or more than one. */
static bool read_reply(struct background_client *client)
{
    char bytes[4096];
    ssize_t received, size = 0;

    while ((received = mockd_recv(client->conn, bytes, sizeof(bytes))) > 0)
        buffer_add(&client->in, bytes, (size_t)received);
    if (client->in.size > 0)
        size = client->is_waiting ? reply_size(buffer_bytes(&client->in)) : -1;
    if (size > 0) {
        take_reply(client, (struct bytes){client->in.data, (size_t)size});
        buffer_consume(&client->in, (size_t)size);
        size = client->in.size > 0 ? -1 : 0;
    }
    return received == MOCKD_AGAIN && size == 0;
}

static void on_readable(void *ctx)
{
    struct background_client *client = ctx;

    clock_arm(client->cluster->clock, &client->timer, clock_now_us(client->cluster->clock));
}

static void send_request(struct background_client *client)
{
    const char *name = client->entry->name;
    struct buffer request = {0};

    if (name == NULL)
        name = client->work.is_consumer ? "consumer" : "producer";
    if (client->conn == NULL) {
        client->conn = process_connect(&client->cluster->processes[client->work.node], name);
        if (client->conn == NULL) {
            pause_for(client, RETRY_US);
            return;
        }
        memory_watch(client->conn, on_readable, client);
    }
    client->is_waiting = true;
    write_request(client, &request);
    mockd_send(client->conn, request.data, request.size);
    buffer_fini(&request);
}

static void on_timer(struct timer *timer)
{
    struct background_client *client = container_of(timer, struct background_client, timer);
    struct clock *clock = client->cluster->clock;

    if (client->conn != NULL && !read_reply(client)) {
        mockd_close(client->conn);
        client->conn = NULL;
        client->is_waiting = false;
        client->in.size = 0;
        pause_for(client, RETRY_US);
    }
    if (client->is_waiting)
        return;
    if (client->count >= client->work.count && !client->has_job) {
        end_client(client);
        return;
    }
    if (clock_now_us(clock) >= client->next_at_us)
        send_request(client);
    if (!client->is_waiting)
        clock_arm(clock, &client->timer, client->next_at_us);
}

static bool is_endless(const struct background_client *client)
{
    return client->work.count == UINT64_MAX;
}

/* The step may be freed, or run again, while the client works. */
int step_background_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct work *work = step->data;
    struct background_client *client = xcalloc(1, sizeof(*client));

    *client = (struct background_client){.cluster = cluster, .work = *work, .timer.fire = on_timer};
    client->work.queue = arena_copy(&client->arena, bytes_of(work->queue)).data;
    client->work.options = arena_copy(&client->arena, bytes_of(work->options)).data;
    if (work->body != NULL)
        client->work.body = arena_copy(&client->arena, bytes_of(work->body)).data;
    client->entry =
        activity_add(&cluster->activities, step->name, step->text,
                     is_endless(client) ? "it runs until `settle` or `cancel`" : "it is still running",
                     client, end_client);
    list_append(&cluster->background_clients, &client->in_list);
    clock_arm(cluster->clock, &client->timer, clock_now_us(cluster->clock));
    return 0;
}

void background_end_endless(struct mockd *cluster)
{
    LIST_FOR_EACH_SAFE (struct background_client, client, &cluster->background_clients, in_list)
        if (is_endless(client))
            end_client(client);
}

const char *background_running(const struct mockd *cluster)
{
    LIST_FOR_EACH (struct background_client, client, &cluster->background_clients, in_list)
        if (!is_endless(client))
            return client->entry->text;
    return NULL;
}

const char *background_find_producer(const struct mockd *cluster, const char *const *queues, int count)
{
    LIST_FOR_EACH (struct background_client, client, &cluster->background_clients, in_list) {
        bool matches = count == 0;

        for (int i = 0; i < count; i++)
            matches |= strcmp(client->work.queue, queues[i]) == 0;
        if (matches && !client->work.is_consumer)
            return client->entry->text;
    }
    return NULL;
}

bool background_has_consumer(const struct mockd *cluster, struct bytes queue)
{
    LIST_FOR_EACH (struct background_client, client, &cluster->background_clients, in_list)
        if (client->work.is_consumer && bytes_is(queue, client->work.queue))
            return true;
    return false;
}

/* ---- Reading the steps ---- */

static bool take_producer_option(struct args *args, struct work *work, struct buffer *options)
{
    const char *name;
    uint64_t number;

    if (args_take_key(args, "body"))
        return args_take_text(args, &work->body);
    if (args_take_key(args, "every"))
        return args_take_positive_duration(args, &work->pause_us);
    if (args_take_key(args, "timeout"))
        return args_take_duration(args, &work->timeout_us);
    /* Options with a number have the same name in ADDJOB. */
    for (size_t i = 0; (name = addjob_option_name(i)) != NULL; i++) {
        if (!args_take_key(args, name))
            continue;
        reply_named_text(options, name, args_peek(args));
        work->option_count += 2;
        return args_take_number(args, &number);
    }
    return args_expected(args,
                         "queue=, count=, body=, every=, timeout=, or an option of ADDJOB such as retry=");
}

static bool take_consumer_option(struct args *args, struct work *work)
{
    return args_take_key(args, "work")  ? args_take_positive_duration(args, &work->pause_us)
           : args_take_key(args, "ack") ? args_take_yes(args, &work->acks)
                                        : args_expected(args, "queue=, count=, ack= or work=");
}

bool step_background_parse(struct args *args, struct mockd_step *step)
{
    struct work *work = step_data_new(step, sizeof(*work));
    bool is_consumer = strcmp(step->kind->name, "consume") == 0, ok = true;
    struct buffer options = {0};

    *work = (struct work){.is_consumer = is_consumer,
                          .acks = true,
                          .count = is_consumer ? UINT64_MAX : 1,
                          .pause_us = PACE_US,
                          .timeout_us = TIMEOUT_US};
    if (!args_take_node(args, &work->node))
        return false;
    while (ok && args_peek(args) != NULL)
        ok = args_take_key(args, "queue")   ? args_take_text(args, &work->queue)
             : args_take_key(args, "count") ? args_take_number(args, &work->count)
             : is_consumer                  ? take_consumer_option(args, work)
                                            : take_producer_option(args, work, &options);
    work->options = arena_take(args->arena, &options).data;
    return ok && (work->queue != NULL || args_expected(args, "queue=QUEUE"));
}
