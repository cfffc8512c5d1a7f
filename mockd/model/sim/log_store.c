/* SPDX-License-Identifier: MIT */
#include "mockd/model/sim/log_store.h"

#include "mockd/model/sim/log.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* A record consists of a header, the four names as C strings, and the optional fields in the order of their
 * flags. Nothing is aligned. */
struct record_header {
    uint8_t kind;
    uint8_t flags;
};

enum record_flag {
    HAS_TIME = 1 << 0, /* at_us; without it, the event has the time of the previous one */
    HAS_MESSAGE = 1 << 1,
    HAS_NEW_JOB = 1 << 2,
    HAS_SAME_JOB = 1 << 3, /* has no field */
    HAS_DETAILS = 1 << 4,  /* a byte of detail flags, followed by their fields in order */
};

/* The fields that most events lack. */
enum detail_flag {
    HAS_JOB_TIMES = 1 << 0, /* retry_s, delay_s and etime_s */
    HAS_TEXT = 1 << 1,
    HAS_QUEUE = 1 << 2,
    HAS_REPLY = 1 << 3,
    HAS_ARGUMENTS = 1 << 4,

    /* These flags have no field. */
    IS_CRASH = 1 << 5,
    IS_REFUSED = 1 << 6,
    IS_INJECTED = 1 << 7,
};

enum {
    CHUNK_CAPACITY_MIN = 32768,
    NAME_COUNT = 4,
    SHORT_NAME_SIZE = 10,
    BYTES_OVERHEAD = sizeof(uint32_t) + 1, /* the size before a byte string, and the NUL after it */

    /* Enough for a record without its details' strings. No number takes more room than in the struct. */
    RECORD_BASE_SIZE_MAX = NAME_COUNT * EVENT_NAME_SIZE + EVENT_JOB_SIZE + sizeof(struct log_event),
};

struct log_chunk {
    struct log_chunk *next;
    char *end; /* of the last record */
    char records[];
};

void log_store_init_after(struct log_store *store, const struct log_store *previous)
{
    struct log_context context = {.at_us = previous->end.at_us, .nth = previous->end.nth};

    *store = (struct log_store){.start = context, .end = context};
}

void log_store_fini(struct log_store *store)
{
    while (store->first != NULL) {
        struct log_chunk *chunk = store->first;

        store->first = chunk->next;
        free(chunk);
    }
    *store = (struct log_store){0};
}

/* ---- Writing ---- */

[[gnu::noinline]] static void add_chunk(struct log_store *store, size_t capacity)
{
    struct log_chunk *chunk = xmalloc(sizeof(*chunk) + capacity);

    *chunk = (struct log_chunk){.end = chunk->records};
    store->room = capacity;
    if (store->last != NULL)
        store->last->next = chunk;
    else
        store->first = chunk;
    store->last = chunk;
}

/* Each of the put functions writes at `at`, and returns the position after what it wrote. */
static char *put(char *at, const void *value, size_t size)
{
    memcpy(at, value, size);
    return at + size;
}

static char *put_string(char *at, const char *string, size_t size)
{
    at = put(at, string, size);
    *at = '\0';
    return at + 1;
}

/* Most names have a few bytes, for which the loop takes half as many instructions as strlen and memcpy. */
static inline char *put_name(char *at, const char *name)
{
    if (name == NULL)
        return put(at, "", 1);

#pragma GCC unroll 10
    for (size_t i = 0; i < SHORT_NAME_SIZE; i++) {
        char c = name[i];

        at[i] = c;
        if (c == '\0')
            return at + i + 1;
    }
    return put_string(at, name, strnlen(name, EVENT_NAME_SIZE - 1));
}

/* Also writes the padding, which the next field overwrites. */
static inline char *put_word(char *at, const struct log_word *word)
{
    put(at, word, sizeof(*word));
    return at + word->size;
}

static inline char *put_bytes(char *at, struct bytes bytes)
{
    uint32_t size = (uint32_t)bytes.size;

    assert(size == bytes.size);
    at = put(at, &size, sizeof(size));
    if (size > 0)
        at = put(at, bytes.data, size);
    return put(at, "", 1);
}

static bool is_empty(const char *string)
{
    return string == NULL || string[0] == '\0';
}

static struct bytes get_truncated_argument(const struct log_event *event, size_t index)
{
    return (struct bytes){event->argv[index].data, MIN(event->argv[index].size, EVENT_WORD_SIZE)};
}

/* May also return true for details that are empty. */
static bool may_have_details(const struct log_event *event)
{
    if (event->text != NULL || event->argc > 0)
        return true;
    if (event->queue.data != NULL || event->reply.data != NULL)
        return true;
    if (event->retry_s != 0 || event->delay_s != 0 || event->etime_s != 0)
        return true;
    return event->is_crash || event->is_refused || event->is_injected;
}

/* Returns the size of the details' strings. */
static size_t measure_details(const struct log_event *event)
{
    size_t size = event->queue.size + event->reply.size;

    if (!is_empty(event->text))
        size += strlen(event->text);
    for (size_t i = 0; i < event->argc; i++)
        size += get_truncated_argument(event, i).size + BYTES_OVERHEAD;
    return size;
}

size_t log_store_measure(const struct log_event *event)
{
    size_t size = strlen(event->node) + strlen(event->from) + strlen(event->word) + strlen(event->by);

    if (!is_empty(event->job))
        size += EVENT_JOB_SIZE;
    return size + NAME_COUNT + measure_details(event);
}

static char *put_details(char *start, const struct log_event *event)
{
    unsigned flags = (event->is_crash ? IS_CRASH : 0) | (event->is_refused ? IS_REFUSED : 0) |
                     (event->is_injected ? IS_INJECTED : 0);
    char *at = start + sizeof(uint8_t);

    if ((event->retry_s | event->delay_s | event->etime_s) != 0) {
        flags |= HAS_JOB_TIMES;
        at = put(at, &event->retry_s, sizeof(event->retry_s));
        at = put(at, &event->delay_s, sizeof(event->delay_s));
        at = put(at, &event->etime_s, sizeof(event->etime_s));
    }
    if (!is_empty(event->text)) {
        flags |= HAS_TEXT;
        at = put(at, event->text, strlen(event->text) + 1);
    }
    if (event->queue.data != NULL) {
        flags |= HAS_QUEUE;
        at = put_bytes(at, event->queue);
    }
    if (event->reply.data != NULL) {
        flags |= HAS_REPLY;
        at = put_bytes(at, event->reply);
    }
    if (event->argc > 0) {
        flags |= HAS_ARGUMENTS;
        at = put(at, &event->argc, sizeof(event->argc));
        for (size_t i = 0; i < event->argc; i++)
            at = put_bytes(at, get_truncated_argument(event, i));
    }

    put(start, &(uint8_t){(uint8_t)flags}, sizeof(uint8_t));
    return at;
}

/* Writes the fields from HAS_TIME to HAS_SAME_JOB that the event needs, and adds their flags. */
static inline char *put_common_fields(char *at, struct log_store *store, int64_t at_us, uint64_t message,
                                      const char *job, unsigned *flags)
{
    struct log_context *context = &store->end;

    if (at_us != context->at_us) {
        *flags |= HAS_TIME;
        context->at_us = at_us;
        context->nth = 0;
        at = put(at, &at_us, sizeof(at_us));
    }
    context->nth++;

    if (message != 0) {
        *flags |= HAS_MESSAGE;
        at = put(at, &message, sizeof(message));
    }

    if (is_empty(job))
        return at;
    store->string_size += EVENT_JOB_SIZE;
    if (context->job != NULL && memcmp(job, context->job, EVENT_JOB_SIZE) == 0) {
        *flags |= HAS_SAME_JOB;
        return at;
    }
    *flags |= HAS_NEW_JOB;
    context->job = at;
    return put_string(at, job, EVENT_JOB_SIZE);
}

/* Makes room for a record, and returns the position of its names. */
static inline char *begin_record(struct log_store *store, size_t size_max)
{
    if (store->room < size_max)
        add_chunk(store, MAX(size_max, CHUNK_CAPACITY_MIN));
    return store->last->end + sizeof(struct record_header);
}

/* Completes the record whose fields extend from `names` to `end`. */
static inline void end_record(struct log_store *store, char *names, char *end, int kind, unsigned flags)
{
    char *record = names - sizeof(struct record_header);

    store->last->end = end;
    store->room -= (size_t)(end - record);
    store->count++;
    put(record, &(struct record_header){(uint8_t)kind, (uint8_t)flags}, sizeof(struct record_header));
}

void log_store_append(struct log_store *store, const struct log_event *event)
{
    bool has_details = may_have_details(event);
    size_t details_size = has_details ? measure_details(event) : 0;
    unsigned flags = has_details ? HAS_DETAILS : 0;
    char *names = begin_record(store, RECORD_BASE_SIZE_MAX + details_size);
    char *at = names;

    at = put_name(at, event->node);
    at = put_name(at, event->from);
    at = put_name(at, event->word);
    at = put_name(at, event->by);
    store->string_size += (size_t)(at - names) + details_size;

    at = put_common_fields(at, store, event->at_us, event->message, event->job, &flags);
    if (has_details)
        at = put_details(at, event);
    end_record(store, names, at, (int)event->kind, flags);
}

void log_store_append_job_event(struct log_store *store, const struct log_job_event *event)
{
    unsigned flags = 0;
    char *names = begin_record(store, RECORD_BASE_SIZE_MAX);
    char *at = names;

    at = put_word(at, event->node);
    at = event->sender != NULL ? put_word(at, event->sender) : put_name(at, event->client);
    at = put_word(at, event->word);
    at = put_name(at, event->by);
    store->string_size += (size_t)(at - names);

    at = put_common_fields(at, store, event->at_us, event->message, event->job, &flags);
    end_record(store, names, at, event->kind, flags);
}

/* ---- Reading ---- */

/* Each of the take functions reads at *at, and advances it. */
static void take(const char **at, void *value, size_t size)
{
    memcpy(value, *at, size);
    *at += size;
}

static const char *take_string(const char **at, size_t size)
{
    const char *string = *at;

    *at += size + 1;
    return string;
}

static const char *take_text(const char **at)
{
    return take_string(at, strlen(*at));
}

static struct bytes take_bytes(const char **at)
{
    uint32_t size;

    take(at, &size, sizeof(size));
    return (struct bytes){take_string(at, size), size};
}

static void take_common_fields(const char **at, unsigned flags, struct log_event *event,
                               struct log_context *context)
{
    if ((flags & HAS_TIME) != 0) {
        take(at, &context->at_us, sizeof(context->at_us));
        context->nth = 0;
    }
    event->at_us = context->at_us;
    event->nth = context->nth++;

    if ((flags & HAS_MESSAGE) != 0)
        take(at, &event->message, sizeof(event->message));

    if ((flags & HAS_NEW_JOB) != 0)
        context->job = take_string(at, EVENT_JOB_SIZE);
    event->job = (flags & (HAS_NEW_JOB | HAS_SAME_JOB)) != 0 ? context->job : "";
}

static void take_details(const char **at, struct log_event *event, struct buffer *arguments)
{
    uint8_t flags;

    take(at, &flags, sizeof(flags));
    event->is_crash = (flags & IS_CRASH) != 0;
    event->is_refused = (flags & IS_REFUSED) != 0;
    event->is_injected = (flags & IS_INJECTED) != 0;

    if ((flags & HAS_JOB_TIMES) != 0) {
        take(at, &event->retry_s, sizeof(event->retry_s));
        take(at, &event->delay_s, sizeof(event->delay_s));
        take(at, &event->etime_s, sizeof(event->etime_s));
    }
    if ((flags & HAS_TEXT) != 0)
        event->text = take_text(at);
    if ((flags & HAS_QUEUE) != 0)
        event->queue = take_bytes(at);
    if ((flags & HAS_REPLY) != 0)
        event->reply = take_bytes(at);
    if ((flags & HAS_ARGUMENTS) == 0)
        return;

    take(at, &event->argc, sizeof(event->argc));
    arguments->size = 0;
    for (size_t i = 0; i < event->argc; i++) {
        struct bytes argument = take_bytes(at);

        buffer_add(arguments, &argument, sizeof(argument));
    }
    event->argv = (const struct bytes *)(const void *)arguments->data;
}

void log_store_read(const struct log_store *store, struct log_cursor *cursor, struct log_event *event,
                    struct buffer *arguments)
{
    struct record_header header;
    const char **at = &cursor->at;

    if (cursor->chunk == NULL)
        *cursor = (struct log_cursor){store->first, store->first->records, store->start};
    else if (cursor->at == cursor->chunk->end)
        *cursor = (struct log_cursor){cursor->chunk->next, cursor->chunk->next->records, cursor->context};

    take(at, &header, sizeof(header));
    *event = (struct log_event){.kind = (enum log_event_kind)header.kind, .text = ""};
    event->node = take_text(at);
    event->from = take_text(at);
    event->word = take_text(at);
    event->by = take_text(at);
    take_common_fields(at, header.flags, event, &cursor->context);
    if ((header.flags & HAS_DETAILS) != 0)
        take_details(at, event, arguments);
}
