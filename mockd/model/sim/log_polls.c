/* SPDX-License-Identifier: MIT */
#include "mockd/model/sim/log_polls.h"

/* Events are identified by their index in is_idle. */
struct connection {
    size_t start;
    size_t end; /* valid if is_closed */
    bool is_closed;
    size_t kept_count; /* number of its other events that are not selected */
};

struct pair {
    size_t start;
    size_t end;
    enum log_event_kind end_kind;
    uint64_t job_changes_at_start;
    uint64_t job_changes_at_end;
    struct connection *connection; /* NULL unless the log has the start of a request's connection */
};

/* The pairs that ask one node the same thing about a queue. */
struct series {
    struct pair last;
    size_t length; /* number of pairs, up to `last`, that are repeats of each other */
};

/* A client, a message, or a queue on a node. It has at most one unfinished pair. */
struct subject {
    bool is_polling;
    struct pair pair;              /* valid if is_polling */
    struct series *series;         /* of that pair, or NULL if no diagnosis needs it */
    struct connection *connection; /* the client's current one, or NULL */
};

static bool has_word(const struct log_event *event, enum log_event_kind kind, const char *word)
{
    return event->kind == kind && strcmp(event->word, word) == 0;
}

static bool starts_pair(const struct log_event *event)
{
    if (event->kind == EVENT_REQUEST)
        return is_polling_command(event->argv[0]);
    return has_word(event, EVENT_SENT, "NEEDJOBS") || has_word(event, EVENT_QUEUE, "dropped");
}

static bool ends_pair(const struct log_event *event)
{
    return log_polls_may_end_poll(event) || has_word(event, EVENT_QUEUE, "made");
}

static void add_to_key(struct buffer *key, struct bytes part)
{
    buffer_add(key, &part.size, sizeof(part.size));
    buffer_add_bytes(key, part);
}

static struct bytes make_subject_key(struct buffer *key, const struct log_event *event)
{
    key->size = 0;
    buffer_add(key, &event->message, sizeof(event->message));
    if (event->kind == EVENT_QUEUE) {
        add_to_key(key, bytes_of(event->node));
        add_to_key(key, event->queue);
    } else if (event->message == 0) {
        add_to_key(key, bytes_of(event->from));
    }
    return buffer_bytes(key);
}

/* Returns the series of the pair that `start` begins, or NULL for a request other than GETJOB. */
static struct series *get_series(struct log_polls *polls, const struct log_event *start)
{
    struct buffer *key = &polls->key;

    if (start->kind == EVENT_REQUEST && !bytes_equal_text_nocase(start->argv[0], "GETJOB"))
        return NULL;

    /* A worker may open a connection, and compute a TIMEOUT, for each poll. */
    key->size = 0;
    add_to_key(key, bytes_of(start->node));
    add_to_key(key, bytes_of(start->kind == EVENT_SENT ? start->from : ""));
    add_to_key(key, start->queue);
    for (size_t i = 1; i < start->argc; i++) {
        int64_t timeout;

        if (bytes_equal_text_nocase(start->argv[i - 1], "TIMEOUT") &&
            bytes_to_integer(start->argv[i], &timeout))
            continue;
        add_to_key(key, start->argv[i]);
    }
    return table_find_or_add(&polls->series, buffer_bytes(key), sizeof(struct series));
}

static void select_connection_if_idle(struct log_polls *polls, const struct connection *connection)
{
    if (!connection->is_closed || connection->kept_count > 0)
        return;
    polls->is_idle[connection->start] = true;
    polls->is_idle[connection->end] = true;
}

static void select_pair(struct log_polls *polls, const struct pair *pair)
{
    polls->is_idle[pair->start] = true;
    polls->is_idle[pair->end] = true;
    if (pair->connection == NULL)
        return;
    pair->connection->kept_count -= 2;
    select_connection_if_idle(polls, pair->connection);
}

static bool is_repeat(const struct pair *pair, const struct pair *previous)
{
    return pair->end_kind == previous->end_kind &&
           pair->job_changes_at_start == previous->job_changes_at_start &&
           pair->job_changes_at_end == previous->job_changes_at_end;
}

static void add_pair(struct log_polls *polls, struct series *series, const struct pair *pair)
{
    if (series == NULL) {
        select_pair(polls, pair);
        return;
    }

    if (!is_repeat(pair, &series->last))
        series->length = 0;
    if (series->length > 1) /* the previous pair is now neither the first nor the last */
        select_pair(polls, &series->last);
    series->last = *pair;
    series->length++;
}

static void track_connection(struct log_polls *polls, struct subject *client, const struct log_event *event,
                             size_t index)
{
    struct connection *connection = client->connection;

    if (has_word(event, EVENT_CLIENT, "connected")) {
        client->connection = arena_new(&polls->arena, 1, sizeof(*connection));
        client->connection->start = index;
        return;
    }
    if (connection == NULL)
        return;
    if (!has_word(event, EVENT_CLIENT, "closed")) {
        connection->kept_count++;
        return;
    }

    connection->end = index;
    connection->is_closed = true;
    client->connection = NULL;
    select_connection_if_idle(polls, connection);
}

void log_polls_add(struct log_polls *polls, const struct log_event *event)
{
    size_t index = polls->count++;
    struct bytes key = make_subject_key(&polls->key, event);
    struct subject *subject = table_find(&polls->subjects, key);
    bool is_start = starts_pair(event);

    if (event->kind == EVENT_JOB)
        polls->job_changes++;
    if (subject == NULL && (is_start || event->kind == EVENT_CLIENT))
        subject = table_find_or_add(&polls->subjects, key, sizeof(*subject));
    if (subject == NULL)
        return;

    track_connection(polls, subject, event, index);
    if (subject->is_polling && ends_pair(event)) {
        subject->pair.end = index;
        subject->pair.end_kind = event->kind;
        subject->pair.job_changes_at_end = polls->job_changes;
        add_pair(polls, subject->series, &subject->pair);
    }

    /* Any other event, such as the hit of a fault, makes an unfinished pair history. */
    subject->is_polling = is_start;
    if (!is_start)
        return;
    subject->series = get_series(polls, event);
    subject->pair = (struct pair){
        .start = index, .job_changes_at_start = polls->job_changes, .connection = subject->connection};
}

void log_polls_fini(struct log_polls *polls)
{
    table_fini(&polls->subjects);
    table_fini(&polls->series);
    arena_fini(&polls->arena);
    buffer_fini(&polls->key);
}
