/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_REPLY_H
#define DISQ_BASE_REPLY_H

/* Parses replies. Only reply.c uses hiredis, and of hiredis only the parser. */

#include "client/disq.h"

#define DISQ_ARRAY_LEN(array) (sizeof(array) / sizeof((array)[0]))

/* Returns the buffer with room for at least `size` bytes, and sets its new capacity. NULL: out of memory, and
 * nothing has changed. */
void *disq_grow(void *buffer, size_t *capacity, size_t size);

/* Frees the elements of a list, each of which begins with the pointer to the next one. NULL: it is empty. */
void disq_list_free(void *first);

/* ---- Arena: the memory of one reply, freed all at once ---- */

struct disq_chunk;

/* Keeps its memory for the next reply. An empty arena is all zeros. */
struct disq_arena {
    struct disq_chunk *chunks; /* the newest, which is in use, first */
    size_t size;               /* how many bytes this chunk has */
    size_t used;               /* how many of them are used */
};

enum { DISQ_ARENA_KEPT_MAX = 1 << 19 }; /* an arena with a larger chunk is freed and not kept */

/* Returns uninitialised memory, aligned for any type. NULL: out of memory. */
void *disq_arena_take(struct disq_arena *arena, size_t size);

void disq_arena_fini(struct disq_arena *arena);

/* Invalidates everything that was taken. */
static inline void disq_arena_reset(struct disq_arena *arena)
{
    arena->used = 0;
    if (arena->size > DISQ_ARENA_KEPT_MAX)
        disq_arena_fini(arena);
}

/* ---- Reader: bytes in, replies out ---- */

struct redisReader;

/* All zeros before the first use, except for the limits. */
struct disq_reader {
    struct redisReader *reader; /* NULL: nothing was received since the start or a big reply */
    struct disq_arena arena;
    struct disq_reply *root; /* the reply that is being parsed. NULL: the arena can be used again */
    size_t reply_size;       /* bytes received since the last reply */
    uint64_t reply_max;
    size_t elements; /* sum of the array lengths in the reply that is being parsed */
    uint64_t elements_max;
    bool has_refused; /* we refused the reply, for which hiredis reports "out of memory" */
};

/* Adds received bytes. 0 or DISQ_NO_MEMORY. */
int disq_reader_feed(struct disq_reader *reader, const char *bytes, size_t size);

/* Returns 0 and the next complete reply, which is valid until the next call; or DISQ_AGAIN if more bytes are
 * needed. After DISQ_PROTOCOL (also for a reply that exceeds the limits) and DISQ_NO_MEMORY the reader cannot
 * be used any more. */
int disq_reader_next(struct disq_reader *reader, const struct disq_reply **reply);

/* Keeps the last reply valid for longer: swaps the reader's arena, which contains it, with the caller's. */
void disq_reader_keep(struct disq_reader *reader, struct disq_arena *arena);

/* True if there are bytes after the last reply. */
bool disq_reader_has_bytes(const struct disq_reader *reader);

void disq_reader_fini(struct disq_reader *reader);

/* ---- Replies ---- */

/* True if the reply is a string or status with this text. */
bool disq_reply_is_word(const struct disq_reply *reply, const char *word);

/* Reads an integer, or a string of digits. 0 or DISQ_PROTOCOL. */
int disq_reply_number(const struct disq_reply *reply, int64_t *number);

/* The same for a number from 0 to `max`. */
int disq_reply_count(const struct disq_reply *reply, int64_t max, int64_t *number);

#endif
