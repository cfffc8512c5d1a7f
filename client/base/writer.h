/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_WRITER_H
#define DISQ_BASE_WRITER_H

/* Formats a command in the Redis protocol. Reusing a writer reuses its buffer. Functions that add arguments
 * report nothing if memory runs out; disq_writer_end does. */

#include "client/disq.h"

#include <string.h>

/* All zeros before the first use. */
struct disq_writer {
    char *buffer;
    size_t begin; /* the command is buffer[begin] to buffer[end] */
    size_t end;
    size_t capacity;
    size_t arg_count;
    bool has_failed;
};

/* Starts a new command in place of the old one. */
void disq_writer_begin(struct disq_writer *writer);

void disq_writer_add(struct disq_writer *writer, const void *bytes, size_t size);
void disq_writer_add_number(struct disq_writer *writer, int64_t number); /* not negative */

static inline void disq_writer_add_word(struct disq_writer *writer, const char *word)
{
    disq_writer_add(writer, word, strlen(word));
}

/* Adds the name of a queue; size 0 means that it is a C string. */
static inline void disq_writer_add_queue(struct disq_writer *writer, const char *queue, size_t size)
{
    disq_writer_add(writer, queue, size > 0 ? size : strlen(queue));
}

/* Adds an option and its value, unless the value is 0. */
static inline void disq_writer_add_option(struct disq_writer *writer, const char *name, int64_t number)
{
    if (number == 0)
        return;
    disq_writer_add_word(writer, name);
    disq_writer_add_number(writer, number);
}

/* Adds an option without a value if it is set. */
static inline void disq_writer_add_flag(struct disq_writer *writer, const char *name, bool is_set)
{
    if (is_set)
        disq_writer_add_word(writer, name);
}

/* Completes the command. 0 or DISQ_NO_MEMORY. */
int disq_writer_end(struct disq_writer *writer);

/* Replaces the number that was added when the command ended `at` this byte with one that is not longer. 0 or
 * DISQ_NO_MEMORY. */
int disq_writer_set_number(struct disq_writer *writer, size_t at, int64_t number);

/* Frees the buffer if it is large. */
void disq_writer_trim(struct disq_writer *writer);

void disq_writer_fini(struct disq_writer *writer);

#endif
