/* SPDX-License-Identifier: MIT */
#include "mockd/real/engine/clients.h"

#include "mockd/base/reply.h"
#include "mockd/model/command/getjob.h"
#include "mockd/real/engine/mirror.h"
#include "mockd/real/engine/replies.h"

#include <stdlib.h>

struct real_client {
    struct client *client;
    struct socket_id socket;
    struct buffer output;  /* what Disque has written in this turn */
    bool is_closed;        /* true once Disque has closed the socket */
    bool is_unanswered;    /* true from a request until its reply */
    bool has_offer;        /* true once the blocked GETJOB has been offered a job */
    bool has_sent_auth;    /* true once Disque has received an AUTH, from the client or on its behalf */
    bool hides_next_reply; /* true until the reply to an AUTH on its behalf has arrived */
    struct map_link by_socket;
    struct list_node in_unaccepted;
};

static struct bytes client_key(const void *entry)
{
    return socket_id_bytes(&((const struct real_client *)entry)->socket);
}

void clients_init(struct real_node *real)
{
    map_init(&real->clients, client_key, offsetof(struct real_client, by_socket));
    list_init(&real->unaccepted);
}

static struct socket_id get_socket(const struct client *client)
{
    return (struct socket_id){SOCKET_CLIENT, (uint32_t)client->number};
}

static struct real_client *find_by_socket(const struct real_node *real, struct socket_id socket)
{
    return map_get(&real->clients, socket_id_bytes(&socket));
}

static struct real_client *real_client_of(const struct client *client)
{
    return find_by_socket(real_node_of(client->node), get_socket(client));
}

/* ---- Blocking ---- */

static void stop_waiting(struct client *client)
{
    if (client->job_waiter.wait_count > 0)
        real_node_of(client->node)->waiter_count--;
    waiter_unlink(&client->job_waiter);
    real_client_of(client)->is_unanswered = false;
}

void clients_cancel_request(struct client *client)
{
    /* DEBUG SLEEP blocks the whole process, so Disque has no blocked client to release. */
    if (client_is_blocked(client) && strcmp(client->command->name, "debug") != 0)
        turn_add_input(real_node_of(client->node),
                       (struct record){INPUT_CANCEL, .socket = get_socket(client)});
    stop_waiting(client);
}

static void block_getjob(struct real_node *real, struct client *client)
{
    struct getjob get;

    if (getjob_parse(&get, real->cause.argv, real->cause.argc) != NULL)
        return;

    for (size_t i = 0; i < get.queue_count; i++)
        mirror_get_queue(real->node, get.queues[i]);
    waiter_block(&client->job_waiter, real->node, get.queues, get.queue_count);
    real->waiter_count++;
    real_client_of(client)->has_offer = false;
    client->deadline_ms = command_deadline_ms(client, get.timeout_ms);
    client_emit_worker_event(client, WORKER_FOUND_NO_JOB, NULL);
}

void clients_block_if_unanswered(struct real_node *real)
{
    struct client *client = real->cause.client;

    if (client == NULL || !real_client_of(client)->is_unanswered)
        return;

    /* A second MONITOR gets no reply. */
    if (turn_is_for_command(real, "getjob"))
        block_getjob(real, client);
    else if (!turn_is_for_command(real, "addjob") && !turn_is_for_command(real, "debug"))
        return;
    client->wait = real->wait_kind;
}

void clients_offer_jobs(struct queue *queue)
{
    size_t job_count = queue_can_fetch(queue) ? queue->jobs.count : 0;

    LIST_FOR_EACH_SAFE (struct queue_wait, wait, &queue->waits, in_list) {
        if (job_count == 0)
            break;

        struct client *client = container_of(wait->waiter, struct client, job_waiter);
        struct real_client *state = real_client_of(client);

        if (state->has_offer || client->on_job_found(client, queue_name(queue))) {
            state->has_offer = true;
            job_count--;
        } else {
            client_cancel_wait(client);
        }
    }
}

/* ---- Connections ---- */

void clients_add(struct client *client)
{
    struct real_node *real = real_node_of(client->node);
    struct real_client *state = xcalloc(1, sizeof(*state));

    state->client = client;
    state->socket = get_socket(client);
    map_add(&real->clients, state);

    /* A transport sets the client's address only after this call. */
    list_append(&real->unaccepted, &state->in_unaccepted);
    turn_schedule(real);
}

void clients_announce(struct real_node *real)
{
    LIST_FOR_EACH_SAFE (struct real_client, state, &real->unaccepted, in_unaccepted) {
        const char *address = state->client->address;
        const char *colon = strrchr(address, ':');
        struct bytes host = {address, colon != NULL ? (size_t)(colon - address) : 0};
        int64_t port = 0;

        if (bytes_has_prefix(host, "["))
            host = (struct bytes){host.data + 1, host.size - strlen("[]")};
        if (colon != NULL)
            bytes_to_integer(bytes_of(colon + 1), &port);

        turn_add_input(real, (struct record){INPUT_OPEN, state->socket, port, host});
        list_remove(&state->in_unaccepted);
    }
}

void clients_remove(struct client *client)
{
    struct real_node *real = real_node_of(client->node);
    struct real_client *state = real_client_of(client);

    /* Unblock the client first, or a timer that is due could serve it when no session is left. */
    clients_cancel_request(client);
    client->wait = NULL;

    clients_announce(real);
    turn_add_input(real, (struct record){INPUT_CLOSE, .socket = state->socket});
    map_remove(&real->clients, state);
    buffer_fini(&state->output);
    free(state);
}

/* ---- Requests ---- */

/* Returns true for a request after which Disque would not answer requests in order, or would restart. */
static bool cannot_run_in_lockstep(const struct bytes *argv, size_t argc)
{
    static const char *const subcommands[][2] = {
        {"client", "pause"},
        {"client", "reply"},
        {"debug", "loadaof"},
        {"debug", "restart"},
        {"debug", "crash-and-recover"},
    };

    for (size_t i = 0; argc > 1 && i < ARRAY_LEN(subcommands); i++) {
        if (bytes_equal_text_nocase(argv[0], subcommands[i][0]) &&
            bytes_equal_text_nocase(argv[1], subcommands[i][1]))
            return true;
    }
    return false;
}

/* Returns true if the request is a GETJOB that would fetch a job at once, and a fault prevents that. */
static bool is_fetch_intercepted(struct client *client, const struct bytes *argv, size_t argc)
{
    bool is_allowed = client->is_authenticated || !client->node->config.needs_password;
    struct getjob get;

    if (!is_allowed || !bytes_equal_text_nocase(argv[0], "getjob") || getjob_parse(&get, argv, argc) != NULL)
        return false;

    for (size_t i = 0; i < get.queue_count; i++) {
        const struct queue *queue = queue_find(client->node, get.queues[i]);

        if (queue != NULL && queue_can_fetch(queue))
            return !client->on_job_found(client, get.queues[i]);
    }
    return false;
}

bool clients_admit_request(struct client *client, const struct bytes *argv, size_t argc)
{
    if (real_client_of(client)->is_closed || is_fetch_intercepted(client, argv, argc))
        return false;

    /* The port is mockd's, so it keeps mockd's protection against web pages. */
    if (command_looks_like_http(argv[0])) {
        client->is_closing = true;
        return false;
    }
    if (cannot_run_in_lockstep(argv, argc)) {
        reply_error(&client->out, "ERR '%.*s %.*s' cannot run in lockstep (MOCKD_REAL)", BYTES_ARG(argv[0]),
                    BYTES_ARG(argv[1]));
        return false;
    }
    return true;
}

/* Offers Disque the random field of the model's next job ID. mirror.c consumes it once the job exists. */
static void offer_job_id(struct real_node *real)
{
    struct rng rng = real->node->job_id_rng;
    struct job_id id = job_id_new(&rng, &real->node->self->id, 0, false);
    struct bytes field = {id.text + JOB_ID_RANDOM_OFFSET, JOB_ID_RANDOM_SIZE};

    turn_add_input(real, (struct record){INPUT_JOB_ID, .data = field});
}

/* mockd authenticates its built-in clients without a request, but Disque needs one. */
static void add_missing_auth(struct client *client, struct buffer *request)
{
    struct real_client *state = real_client_of(client);

    if (state->has_sent_auth || !client->is_authenticated || !client->node->config.needs_password)
        return;

    const struct bytes argv[] = {bytes_of("AUTH"),
                                 config_get_text(&client->node->config, CONFIG_REQUIREPASS)};

    reply_bulk_array(request, argv, ARRAY_LEN(argv));
    state->has_sent_auth = true;
    state->hides_next_reply = true;
}

void clients_add_request(struct client *client, const struct bytes *argv, size_t argc)
{
    struct real_node *real = real_node_of(client->node);
    struct real_client *state = real_client_of(client);
    [[gnu::cleanup(buffer_fini)]] struct buffer request = {0};

    if (bytes_equal_text_nocase(argv[0], "auth"))
        state->has_sent_auth = true;
    add_missing_auth(client, &request);
    reply_bulk_array(&request, argv, argc);
    turn_add_input(real, (struct record){INPUT_DATA, state->socket, .data = buffer_bytes(&request)});
    state->is_unanswered = true;

    if (bytes_equal_text_nocase(argv[0], "addjob"))
        offer_job_id(real);
    else if (bytes_equal_text_nocase(argv[0], "cluster"))
        turn_add_input(real, (struct record){.type = INPUT_ASK_PEERS});
}

/* ---- Replies ---- */

void clients_collect_record(struct real_node *real, const struct record *record)
{
    struct real_client *state = find_by_socket(real, record->socket);

    if (state == NULL)
        return;

    if (record->type == OUTPUT_CLOSE) {
        state->is_closed = true;
        return;
    }

    struct bytes data = record->data;

    if (state->hides_next_reply)
        bytes_next_token(&data, '\n');
    state->hides_next_reply = false;
    buffer_add_bytes(&state->output, data);
}

/* Returns true for a line of MONITOR's output, which starts with a timestamp. */
static bool is_monitor_line(const struct client *client, struct bytes reply)
{
    return client->is_monitor && reply.data[0] == '+' && is_digit(reply.data[1]);
}

static void forward_replies(struct real_node *real, struct real_client *state)
{
    struct client *client = state->client;
    struct bytes rest = buffer_bytes(&state->output);

    while (rest.size > 0) {
        ssize_t size = client->is_monitor ? reply_size(rest) : -1;
        struct bytes reply = size > 0 ? (struct bytes){rest.data, (size_t)size} : rest;

        rest = bytes_skip_prefix(rest, reply.size);
        if (!state->is_unanswered || is_monitor_line(client, reply)) {
            buffer_add_bytes(&client->out, reply);
            continue;
        }

        stop_waiting(client);
        replies_forward(real, client, reply);
        client->wait = NULL;
    }
    buffer_fini(&state->output);
}

void clients_forward_output(struct real_node *real, struct socket_id socket)
{
    struct real_client *state = find_by_socket(real, socket);

    if (state == NULL || state->client->is_closing || state->client->is_killed)
        return;

    struct client *client = state->client;
    bool has_output = state->output.size > 0;

    forward_replies(real, state);
    if (state->is_closed) {
        stop_waiting(client);
        client->wait = NULL;
        client->is_closing = has_output;
        client->is_killed = !has_output;
    }

    if (client != real->cause.client)
        client->on_wake(client);
}
