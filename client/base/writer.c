/* SPDX-License-Identifier: MIT */
/* This file replaces the hiredis command formatter, which allocates a new string for every command. */
#include "client/base/writer.h"
#include "client/base/memory.h"

#include <assert.h>
#include <stdlib.h>

enum {
    NUMBER_SIZE_MAX = 21,
    /* Space reserved for the "*N\r\n" header, which is written last, once the argument count is known. */
    HEADER_SIZE_MAX = NUMBER_SIZE_MAX + 3,
    ARG_OVERHEAD_MAX = NUMBER_SIZE_MAX + 5, /* space for the "$N\r\n" and "\r\n" around an argument */
    SMALL_BUFFER_MAX = 256,                 /* disq_writer_shrink leaves buffers up to this size alone */
    RETAINED_BUFFER_MAX = 65536,            /* disq_writer_trim frees larger buffers */
};

/* Larger arguments are treated as an allocation failure, so that size calculations cannot overflow. */
#define ARG_SIZE_MAX (SIZE_MAX / 8)

static bool reserve_capacity(struct disq_writer *writer, size_t size)
{
    char *buffer;

    if (size <= writer->capacity - writer->end)
        return true;
    buffer = disq_buffer_grow(writer->buffer, &writer->capacity, writer->end + size);
    if (buffer != NULL)
        writer->buffer = buffer;
    return buffer != NULL;
}

void disq_writer_begin(struct disq_writer *writer)
{
    writer->arg_count = 0;
    writer->end = 0;
    writer->has_failed = !reserve_capacity(writer, HEADER_SIZE_MAX);
    if (!writer->has_failed)
        writer->begin = writer->end = HEADER_SIZE_MAX;
}

/* Inlining is disabled so that disq_writer_add does not have to save registers for this rare case. */
[[gnu::noinline]] static void grow_and_add(struct disq_writer *writer, const void *bytes, size_t size)
{
    if (size <= ARG_SIZE_MAX && reserve_capacity(writer, size + ARG_OVERHEAD_MAX))
        disq_writer_add(writer, bytes, size);
    else
        writer->has_failed = true;
}

void disq_writer_add(struct disq_writer *writer, const void *bytes, size_t size)
{
    char *to;

    assert(writer->has_failed || writer->begin > 0); /* disq_writer_begin must be called first */
    assert(bytes != NULL || size == 0);

    if (size > ARG_SIZE_MAX || size + ARG_OVERHEAD_MAX > writer->capacity - writer->end) {
        grow_and_add(writer, bytes, size);
        return;
    }

    /* Write "$SIZE\r\n" and the final "\r\n", leaving a gap for the bytes. */
    to = writer->buffer + writer->end;
    *to++ = '$';
    to = disq_write_number(to, size);
    *to++ = '\r';
    *to++ = '\n';
    to[size] = '\r';
    to[size + 1] = '\n';
    writer->end = (size_t)(to + size + 2 - writer->buffer);
    writer->arg_count++;

    /* Fill the gap last, so that the copy compiles to a tail call. */
    if (size > 0)
        memcpy(to, bytes, size);
}

void disq_writer_add_number(struct disq_writer *writer, int64_t number)
{
    char digits[NUMBER_SIZE_MAX];

    assert(number >= 0);
    disq_writer_add(writer, digits, (size_t)(disq_write_number(digits, (uint64_t)number) - digits));
}

int disq_writer_end(struct disq_writer *writer)
{
    size_t count = writer->arg_count;
    char *head;

    if (writer->has_failed)
        return DISQ_NO_MEMORY;
    assert(writer->begin == HEADER_SIZE_MAX && count > 0);

    /* Write the "*N\r\n" header backward, so that it ends where the first argument begins. */
    head = writer->buffer + HEADER_SIZE_MAX;
    *--head = '\n';
    *--head = '\r';
    for (; count > 0; count /= 10)
        *--head = (char)('0' + count % 10);
    *--head = '*';

    writer->begin = (size_t)(head - writer->buffer);
    return 0;
}

int disq_writer_append_option(struct disq_writer *writer, const char *name, int64_t number)
{
    writer->begin = HEADER_SIZE_MAX; /* discard the header, because the argument count changes */
    disq_writer_add_option(writer, name, number);
    return disq_writer_end(writer);
}

int disq_writer_set_number(struct disq_writer *writer, size_t at, int64_t number)
{
    size_t tail_at = at;
    size_t tail_size;

    /* The tail of the command starts after the old argument's length line and value line. */
    for (int line = 0; line < 2; line++) {
        while (writer->buffer[tail_at] != '\n')
            tail_at++;
        tail_at++;
    }
    tail_size = writer->end - tail_at;

    /* The new argument is no longer than the old one, so it cannot overwrite the tail. */
    writer->end = at;
    disq_writer_add_number(writer, number);
    if (writer->has_failed)
        return DISQ_NO_MEMORY;

    memmove(writer->buffer + writer->end, writer->buffer + tail_at, tail_size);
    writer->end += tail_size;
    return 0;
}

void disq_writer_shrink(struct disq_writer *writer)
{
    size_t needed = writer->end + ARG_OVERHEAD_MAX; /* disq_writer_set_number must not have to grow it */
    char *buffer;

    if (writer->capacity <= SMALL_BUFFER_MAX || writer->capacity <= 2 * needed)
        return;

    buffer = realloc(writer->buffer, needed);
    if (buffer == NULL)
        return;
    writer->buffer = buffer;
    writer->capacity = needed;
}

void disq_writer_trim(struct disq_writer *writer)
{
    if (writer->capacity > RETAINED_BUFFER_MAX)
        disq_writer_fini(writer);
}

void disq_writer_fini(struct disq_writer *writer)
{
    free(writer->buffer);
    *writer = (struct disq_writer){0};
}
