/* SPDX-License-Identifier: MIT */
/* We do not use hiredis' formatter because it allocates a new string for each command. */
#include "client/base/writer.h"
#include "client/base/reply.h"

#include <assert.h>
#include <stdlib.h>

enum {
    NUMBER_ROOM = 21,
    /* Room for "*N\r\n" at the front: the number of arguments is known at the end. */
    COUNT_ROOM = NUMBER_ROOM + 3,
    FRAME_ROOM = NUMBER_ROOM + 5, /* room for "$N\r\n" before an argument and "\r\n" after it */
    KEPT_MAX = 65536,             /* disq_writer_trim frees larger buffers */
};

static bool make_room(struct disq_writer *writer, size_t size)
{
    char *buffer;

    if (size <= writer->capacity - writer->end)
        return true;
    buffer = disq_grow(writer->buffer, &writer->capacity, writer->end + size);
    if (buffer != NULL)
        writer->buffer = buffer;
    return buffer != NULL;
}

/* Returns the end of the digits. */
static inline char *write_number(char *to, uint64_t number)
{
    size_t count = 1;

    if (number < 10) { /* the length of most arguments */
        *to = (char)('0' + number);
        return to + 1;
    }
    for (uint64_t rest = number; rest >= 10; rest /= 10)
        count++;
    for (size_t i = count; i > 0; number /= 10)
        to[--i] = (char)('0' + number % 10);
    return to + count;
}

void disq_writer_begin(struct disq_writer *writer)
{
    writer->arg_count = 0;
    writer->end = 0;
    writer->has_failed = !make_room(writer, COUNT_ROOM);
    if (!writer->has_failed)
        writer->begin = writer->end = COUNT_ROOM;
}

void disq_writer_add(struct disq_writer *writer, const void *bytes, size_t size)
{
    char *to;

    assert(writer->has_failed || writer->begin > 0); /* disq_writer_begin was called */
    assert(bytes != NULL || size == 0);
    if (size > SIZE_MAX / 8 || !make_room(writer, size + FRAME_ROOM)) {
        writer->has_failed = true;
        return;
    }
    to = writer->buffer + writer->end;
    *to++ = '$';
    to = write_number(to, size);
    *to++ = '\r';
    *to++ = '\n';
    if (size > 0)
        memcpy(to, bytes, size);
    to[size] = '\r';
    to[size + 1] = '\n';
    writer->end = (size_t)(to + size + 2 - writer->buffer);
    writer->arg_count++;
}

void disq_writer_add_number(struct disq_writer *writer, int64_t number)
{
    char digits[NUMBER_ROOM];

    assert(number >= 0);
    disq_writer_add(writer, digits, (size_t)(write_number(digits, (uint64_t)number) - digits));
}

int disq_writer_end(struct disq_writer *writer)
{
    size_t count = writer->arg_count;
    char *head;

    if (writer->has_failed)
        return DISQ_NO_MEMORY;
    assert(writer->begin == COUNT_ROOM && count > 0);
    head = writer->buffer + COUNT_ROOM; /* "*N\r\n" is written backwards from here */
    *--head = '\n';
    *--head = '\r';
    for (; count > 0; count /= 10)
        *--head = (char)('0' + count % 10);
    *--head = '*';
    writer->begin = (size_t)(head - writer->buffer);
    return 0;
}

int disq_writer_set_number(struct disq_writer *writer, size_t at, int64_t number)
{
    size_t rest_at = at, rest_size;

    for (int lines = 0; lines < 2; rest_at++) /* "$N\r\n" and the digits */
        lines += writer->buffer[rest_at] == '\n';
    rest_size = writer->end - rest_at;
    writer->end = at;
    disq_writer_add_number(writer, number);
    if (writer->has_failed)
        return DISQ_NO_MEMORY;
    memmove(writer->buffer + writer->end, writer->buffer + rest_at, rest_size);
    writer->end += rest_size;
    return 0;
}

void disq_writer_trim(struct disq_writer *writer)
{
    if (writer->capacity > KEPT_MAX)
        disq_writer_fini(writer);
}

void disq_writer_fini(struct disq_writer *writer)
{
    free(writer->buffer);
    *writer = (struct disq_writer){0};
}
