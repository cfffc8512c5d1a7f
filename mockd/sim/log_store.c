/* SPDX-License-Identifier: MIT */
#include "mockd/sim/log_store.h"

#include "mockd/sim/log.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* A record consists of a header, the four names as C strings, and the optional fields in the order of their
 * flags. Nothing is aligned. */
struct record_header {
    uint16_t kind;
    uint16_t flags;
};

enum record_flag {
    HAS_TIME = 1 << 0, /* at_us and nth */
    HAS_MESSAGE = 1 << 1,
    HAS_JOB_TIMES = 1 << 2, /* retry_s, delay_s and etime_s */
    HAS_NEW_JOB = 1 << 3,
    HAS_TEXT = 1 << 4,
    HAS_QUEUE = 1 << 5,
    HAS_REPLY = 1 << 6,
    HAS_ARGUMENTS = 1 << 7,

    /* These flags have no field. */
    HAS_SAME_JOB = 1 << 8,
    IS_CRASH = 1 << 9,
    IS_REFUSED = 1 << 10,
    IS_INJECTED = 1 << 11,
};

enum {
    CHUNK_CAPACITY_MIN = 32768,
    BYTES_OVERHEAD = sizeof(uint32_t) + 1, /* the size before a byte string, and the NUL after it */
};

struct log_chunk {
    struct log_chunk *next;
    size_t size;
    size_t capacity;
    char records[];
};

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

/* Returns space for a record of up to `size` bytes in the last chunk. */
static char *reserve_record(struct log_store *store, size_t size)
{
    struct log_chunk *chunk = store->last;
    size_t capacity = MAX(size, CHUNK_CAPACITY_MIN);

    if (chunk != NULL && chunk->capacity - chunk->size >= size)
        return chunk->records + chunk->size;

    chunk = xmalloc(sizeof(*chunk) + capacity);
    *chunk = (struct log_chunk){.capacity = capacity};
    if (store->last != NULL)
        store->last->next = chunk;
    else
        store->first = chunk;
    store->last = chunk;
    return chunk->records;
}

/* Each of the put functions writes at `at`, and returns the position after what it wrote. */
static char *put(char *at, const void *value, size_t size)
{
    memcpy(at, value, size);
    return at + size;
}

static char *put_string(char *at, struct bytes string)
{
    if (string.size > 0)
        at = put(at, string.data, string.size);
    *at = '\0';
    return at + 1;
}

static char *put_bytes(char *at, struct bytes bytes)
{
    uint32_t size = (uint32_t)bytes.size;

    assert(size == bytes.size);
    return put_string(put(at, &size, sizeof(size)), bytes);
}

static struct bytes get_optional_string(const char *string)
{
    return string != NULL ? bytes_of(string) : (struct bytes){0};
}

static struct bytes get_truncated_argument(const struct log_event *event, size_t index)
{
    return (struct bytes){event->argv[index].data, MIN(event->argv[index].size, EVENT_WORD_SIZE)};
}

/* Writes the fields from HAS_TIME to HAS_NEW_JOB that the event needs, and adds their flags to the header. */
static char *put_fixed_size_fields(char *at, const struct log_event *event, struct record_header *header,
                                   struct log_cursor *end)
{
    if (event->at_us != end->at_us || event->nth != end->nth) {
        header->flags |= HAS_TIME;
        at = put(at, &event->at_us, sizeof(event->at_us));
        at = put(at, &event->nth, sizeof(event->nth));
    }
    end->at_us = event->at_us;
    end->nth = event->nth + 1;

    if (event->message != 0) {
        header->flags |= HAS_MESSAGE;
        at = put(at, &event->message, sizeof(event->message));
    }
    if ((event->retry_s | event->delay_s | event->etime_s) != 0) {
        header->flags |= HAS_JOB_TIMES;
        at = put(at, &event->retry_s, sizeof(event->retry_s));
        at = put(at, &event->delay_s, sizeof(event->delay_s));
        at = put(at, &event->etime_s, sizeof(event->etime_s));
    }

    if (event->job == NULL || event->job[0] == '\0')
        return at;
    if (end->job != NULL && memcmp(event->job, end->job, EVENT_JOB_SIZE) == 0) {
        header->flags |= HAS_SAME_JOB;
        return at;
    }
    header->flags |= HAS_NEW_JOB;
    end->job = at;
    return put_string(at, (struct bytes){event->job, EVENT_JOB_SIZE});
}

/* Likewise for the fields from HAS_TEXT to HAS_ARGUMENTS. */
static char *put_variable_size_fields(char *at, const struct log_event *event, struct bytes text,
                                      struct record_header *header)
{
    if (text.size > 0) {
        header->flags |= HAS_TEXT;
        at = put_string(at, text);
    }
    if (event->queue.data != NULL) {
        header->flags |= HAS_QUEUE;
        at = put_bytes(at, event->queue);
    }
    if (event->reply.data != NULL) {
        header->flags |= HAS_REPLY;
        at = put_bytes(at, event->reply);
    }
    if (event->argc > 0) {
        header->flags |= HAS_ARGUMENTS;
        at = put(at, &event->argc, sizeof(event->argc));
        for (size_t i = 0; i < event->argc; i++)
            at = put_bytes(at, get_truncated_argument(event, i));
    }
    return at;
}

void log_store_append(struct log_store *store, const struct log_event *event)
{
    struct record_header header = {.kind = (uint16_t)event->kind};
    struct bytes node = get_optional_string(event->node);
    struct bytes from = get_optional_string(event->from);
    struct bytes word = get_optional_string(event->word);
    struct bytes by = get_optional_string(event->by);
    struct bytes text = get_optional_string(event->text);
    size_t size = node.size + from.size + word.size + by.size + text.size;

    size += event->queue.size + event->reply.size;
    for (size_t i = 0; i < event->argc; i++)
        size += get_truncated_argument(event, i).size + BYTES_OVERHEAD;

    /* Apart from these strings and the job ID, no field takes more room in a record than in the struct. */
    char *record = reserve_record(store, size + EVENT_JOB_SIZE + sizeof(*event));
    char *at = record + sizeof(header);

    at = put_string(at, node);
    at = put_string(at, from);
    at = put_string(at, word);
    at = put_string(at, by);
    at = put_fixed_size_fields(at, event, &header, &store->end);
    at = put_variable_size_fields(at, event, text, &header);

    if (event->is_crash)
        header.flags |= IS_CRASH;
    if (event->is_refused)
        header.flags |= IS_REFUSED;
    if (event->is_injected)
        header.flags |= IS_INJECTED;
    put(record, &header, sizeof(header));

    store->last->size += (size_t)(at - record);
    store->end.chunk = store->last;
    store->end.offset = store->last->size;
    store->count++;
    store->string_size += size;
    if ((header.flags & (HAS_NEW_JOB | HAS_SAME_JOB)) != 0)
        store->string_size += EVENT_JOB_SIZE;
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

static void take_fixed_size_fields(const char **at, unsigned flags, struct log_event *event,
                                   struct log_cursor *cursor)
{
    if ((flags & HAS_TIME) != 0) {
        take(at, &cursor->at_us, sizeof(cursor->at_us));
        take(at, &cursor->nth, sizeof(cursor->nth));
    }
    event->at_us = cursor->at_us;
    event->nth = cursor->nth++;

    if ((flags & HAS_MESSAGE) != 0)
        take(at, &event->message, sizeof(event->message));
    if ((flags & HAS_JOB_TIMES) != 0) {
        take(at, &event->retry_s, sizeof(event->retry_s));
        take(at, &event->delay_s, sizeof(event->delay_s));
        take(at, &event->etime_s, sizeof(event->etime_s));
    }

    if ((flags & HAS_NEW_JOB) != 0)
        cursor->job = take_string(at, EVENT_JOB_SIZE);
    event->job = (flags & (HAS_NEW_JOB | HAS_SAME_JOB)) != 0 ? cursor->job : "";
}

static void take_variable_size_fields(const char **at, unsigned flags, struct log_event *event,
                                      struct buffer *arguments)
{
    event->text = (flags & HAS_TEXT) != 0 ? take_text(at) : "";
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
    const char *at;

    if (cursor->chunk == NULL || cursor->offset == cursor->chunk->size) {
        cursor->chunk = cursor->chunk != NULL ? cursor->chunk->next : store->first;
        cursor->offset = 0;
    }
    assert(cursor->chunk != NULL);
    at = cursor->chunk->records + cursor->offset;

    take(&at, &header, sizeof(header));
    *event = (struct log_event){.kind = (enum log_event_kind)header.kind,
                                .is_crash = (header.flags & IS_CRASH) != 0,
                                .is_refused = (header.flags & IS_REFUSED) != 0,
                                .is_injected = (header.flags & IS_INJECTED) != 0};
    event->node = take_text(&at);
    event->from = take_text(&at);
    event->word = take_text(&at);
    event->by = take_text(&at);
    take_fixed_size_fields(&at, header.flags, event, cursor);
    take_variable_size_fields(&at, header.flags, event, arguments);

    cursor->offset = (size_t)(at - cursor->chunk->records);
}
