/* SPDX-License-Identifier: MIT */
/* hiredis parses; our callbacks build the reply in an arena. The elements of an array form a list, so that
 * memory is only used for elements that have arrived. A server can announce an array of a billion elements in
 * one line. */
#include "client/base/reply.h"

#include <assert.h>
#include <hiredis/hiredis.h>
#include <hiredis/read.h>

#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

enum {
    FIRST_BUFFER_SIZE = 256,
    FIRST_CHUNK_SIZE = 4096,
    BIG_REPLY = 1 << 20,
    LINE_MAX_SIZE = 1 << 20, /* error replies can be long: they quote unknown commands */
};

void *disq_grow(void *buffer, size_t *capacity, size_t size)
{
    size_t grown = *capacity > 0 ? *capacity : FIRST_BUFFER_SIZE;

    assert(size <= SIZE_MAX / 2);
    if (size <= *capacity)
        return buffer;
    while (grown < size)
        grown *= 2;
    buffer = realloc(buffer, grown);
    if (buffer != NULL)
        *capacity = grown;
    return buffer;
}

void disq_list_free(void *first)
{
    while (first != NULL) {
        void *next;

        memcpy(&next, first, sizeof(next));
        free(first);
        first = next;
    }
}

/* ---- Arena ---- */

struct disq_chunk {
    struct disq_chunk *next;
    alignas(max_align_t) char bytes[];
};

/* Each chunk is at least twice as large as the one before. */
static bool add_chunk(struct disq_arena *arena, size_t size)
{
    size_t doubled = arena->size > 0 ? 2 * arena->size : FIRST_CHUNK_SIZE;
    size_t capacity = size > doubled ? size : doubled;
    struct disq_chunk *chunk = malloc(sizeof(*chunk) + capacity);

    if (chunk == NULL)
        return false;
    chunk->next = arena->chunks;
    *arena = (struct disq_arena){.chunks = chunk, .size = capacity};
    return true;
}

/* Inline for the callbacks below, which take memory for each element of a reply. */
inline void *disq_arena_take(struct disq_arena *arena, size_t size)
{
    size_t rounded = (size + alignof(max_align_t) - 1) & ~(alignof(max_align_t) - 1);

    if (size > SIZE_MAX / 4 || (rounded >= arena->size - arena->used && !add_chunk(arena, rounded)))
        return NULL;
    arena->used += rounded;
    return arena->chunks->bytes + arena->used - rounded;
}

void disq_arena_fini(struct disq_arena *arena)
{
    disq_list_free(arena->chunks);
    *arena = (struct disq_arena){0};
}

/* ---- Callbacks of hiredis ---- */

/* The type of array lengths in hiredis' callbacks. */
#if HIREDIS_MAJOR >= 1
typedef size_t element_count;
#else
typedef int element_count;
#endif

/* A reply that is being parsed. */
struct partial {
    struct disq_reply reply; /* must be first: pointers to it are cast */
    struct partial *last;    /* element of an array */
};

/* False for types of protocol version 3 and for deeply nested arrays. Since 1.0, hiredis accepts both. */
static inline bool is_supported(const redisReadTask *task)
{
#if HIREDIS_MAJOR >= 1
    enum { DEPTH_MAX = 8 };
    const struct disq_reader *reader = task->privdata;

    if (task->type == REDIS_REPLY_ARRAY)
        return reader->reader->ridx < DEPTH_MAX;
    return task->type <= REDIS_REPLY_ERROR &&
           task->type != REDIS_REPLY_NIL; /* a nil has type string or array */
#else
    return true;
#endif
}

/* hiredis then fails with "out of memory". */
static void *refuse_reply(const redisReadTask *task)
{
    struct disq_reader *reader = task->privdata;

    reader->has_refused = true;
    return NULL;
}

/* Adds a reply to the array that contains it. `extra` bytes follow it, for its text. NULL: the reply is
 * refused, or there is no memory. */
static inline struct partial *add_reply(const redisReadTask *task, enum disq_reply_type type, size_t extra)
{
    struct disq_reader *reader = task->privdata;
    struct partial *added, *parent;

    if (!is_supported(task))
        return refuse_reply(task);
    added = disq_arena_take(&reader->arena, sizeof(*added) + extra);
    if (added == NULL)
        return NULL;
    *added = (struct partial){.reply.type = type};
    if (task->parent == NULL) {
        reader->root = &added->reply;
        return added;
    }
    parent = task->parent->obj;
    if (parent->last != NULL)
        parent->last->reply.next = &added->reply;
    else
        parent->reply.first = &added->reply;
    parent->last = added;
    parent->reply.count++;
    return added;
}

static void *create_string(const redisReadTask *task, char *text, size_t size)
{
    static const enum disq_reply_type types[] = {
        [REDIS_REPLY_STRING] = DISQ_REPLY_STRING,
        [REDIS_REPLY_STATUS] = DISQ_REPLY_STATUS,
        [REDIS_REPLY_ERROR] = DISQ_REPLY_ERROR,
    };
    struct partial *added = add_reply(task, DISQ_REPLY_STRING, size + 1);
    char *copy;

    if (added == NULL)
        return NULL;
    copy = (char *)(added + 1);
    memcpy(copy, text, size);
    copy[size] = '\0';
    added->reply.type = types[task->type];
    added->reply.text = copy;
    added->reply.size = size;
    return added;
}

static void *create_array(const redisReadTask *task, element_count count)
{
    struct disq_reader *reader = task->privdata;

    reader->elements += (size_t)count;
    if (reader->elements > reader->elements_max)
        return refuse_reply(task);
    return add_reply(task, DISQ_REPLY_ARRAY, 0);
}

static void *create_integer(const redisReadTask *task, long long integer)
{
    struct partial *added = add_reply(task, DISQ_REPLY_INTEGER, 0);

    if (added != NULL)
        added->reply.integer = integer;
    return added;
}

static void *create_nil(const redisReadTask *task)
{
    return add_reply(task, task->type == REDIS_REPLY_ARRAY ? DISQ_REPLY_NIL_ARRAY : DISQ_REPLY_NIL, 0);
}

/* Replies are freed with the arena. */
static void free_nothing(void *object)
{
}

#if HIREDIS_MAJOR >= 1
static void *create_double(const redisReadTask *task, double value, char *text, size_t size)
{
    return refuse_reply(task);
}

static void *create_bool(const redisReadTask *task, int value)
{
    return refuse_reply(task);
}
#endif

/* hiredis takes a pointer without const but does not write to the table. */
static redisReplyObjectFunctions *functions(void)
{
    static const redisReplyObjectFunctions table = {
        .createString = create_string,
        .createArray = create_array,
        .createInteger = create_integer,
        .createNil = create_nil,
        .freeObject = free_nothing,
#if HIREDIS_MAJOR >= 1
        .createDouble = create_double,
        .createBool = create_bool,
#endif
    };

    return (redisReplyObjectFunctions *)(uintptr_t)&table;
}

/* ---- Reader ---- */

/* With maxbuf 0 hiredis never shrinks its buffer: hiredis 0.14 aborts if there is no memory for that. */
int disq_reader_feed(struct disq_reader *reader, const char *bytes, size_t size)
{
    assert(size > 0);
    if (reader->reader == NULL) {
        reader->reader = redisReaderCreateWithFunctions(functions());
        if (reader->reader == NULL)
            return DISQ_NO_MEMORY;
        reader->reader->privdata = reader;
        reader->reader->maxbuf = 0;
    }
    reader->reply_size += size;
    return redisReaderFeed(reader->reader, bytes, size) == REDIS_OK ? 0 : DISQ_NO_MEMORY;
}

/* Prepares for the next reply. After a big one, frees the parser with its buffer. */
static int finish_reply(struct disq_reader *reader)
{
    redisReader *old = reader->reader;
    size_t rest = old->len - old->pos;

    assert(old->pos <= old->len && rest <= reader->reply_size);
    if (reader->reply_size - rest > reader->reply_max)
        return DISQ_PROTOCOL;
    reader->elements = 0;
    if (reader->reply_size >= BIG_REPLY && rest == 0) {
        redisReaderFree(old);
        reader->reader = NULL;
    }
    reader->reply_size = rest;
    return 0;
}

/* Also limits lines, since hiredis scans an incomplete line from its start each time bytes arrive. */
static bool is_too_long(const struct disq_reader *reader)
{
    const redisReader *at = reader->reader;

    return reader->reply_size > reader->reply_max ||
           (at->len - at->pos > LINE_MAX_SIZE && memchr(at->buf + at->pos, '\n', LINE_MAX_SIZE) == NULL);
}

int disq_reader_next(struct disq_reader *reader, const struct disq_reply **reply)
{
    void *complete = NULL;

    if (reader->reader == NULL)
        return DISQ_AGAIN;
    if (reader->root == NULL)
        disq_arena_reset(&reader->arena);
    if (redisReaderGetReply(reader->reader, &complete) != REDIS_OK)
        return reader->reader->err == REDIS_ERR_OOM && !reader->has_refused ? DISQ_NO_MEMORY : DISQ_PROTOCOL;
    if (complete == NULL)
        return is_too_long(reader) ? DISQ_PROTOCOL : DISQ_AGAIN;
    *reply = reader->root;
    reader->root = NULL;
    return finish_reply(reader);
}

void disq_reader_keep(struct disq_reader *reader, struct disq_arena *arena)
{
    struct disq_arena kept = reader->arena;

    assert(reader->root == NULL); /* the last reply is complete */
    reader->arena = *arena;
    *arena = kept;
}

bool disq_reader_has_bytes(const struct disq_reader *reader)
{
    return reader->reader != NULL && reader->reader->pos < reader->reader->len;
}

void disq_reader_fini(struct disq_reader *reader)
{
    if (reader->reader != NULL)
        redisReaderFree(reader->reader);
    disq_arena_fini(&reader->arena);
    *reader = (struct disq_reader){0};
}

/* ---- Replies ---- */

bool disq_reply_is_word(const struct disq_reply *reply, const char *word)
{
    bool is_text = reply->type == DISQ_REPLY_STRING || reply->type == DISQ_REPLY_STATUS;

    return is_text && reply->size == strlen(word) && memcmp(reply->text, word, reply->size) == 0;
}

int disq_reply_number(const struct disq_reply *reply, int64_t *number)
{
    enum { DIGITS_MAX = 18 };

    if (reply->type == DISQ_REPLY_INTEGER) {
        *number = reply->integer;
        return 0;
    }
    if (reply->type != DISQ_REPLY_STRING || reply->size == 0 || reply->size > DIGITS_MAX ||
        strspn(reply->text, "0123456789") != reply->size)
        return DISQ_PROTOCOL;
    *number = strtoll(reply->text, NULL, 10);
    return 0;
}

int disq_reply_count(const struct disq_reply *reply, int64_t max, int64_t *number)
{
    return disq_reply_number(reply, number) == 0 && *number >= 0 && *number <= max ? 0 : DISQ_PROTOCOL;
}
