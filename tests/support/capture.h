/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_CAPTURE_H
#define TESTS_SUPPORT_CAPTURE_H

/* Captures what the test process writes to stderr or stdout. Avoid assertions while a capture is active,
 * because their messages would be captured too. */

#include "tests/support/test.h"

#include <stdio.h>
#include <unistd.h>

struct capture {
    FILE *file;
    FILE *stream;
    int saved_fd; /* the stream's original destination */
};

static inline struct capture capture_start_on(FILE *stream)
{
    struct capture capture = {.file = tmpfile(), .stream = stream, .saved_fd = dup(fileno(stream))};

    assert_non_null(capture.file);
    fflush(stream);
    dup2(fileno(capture.file), fileno(stream));
    return capture;
}

static inline struct capture capture_start(void)
{
    return capture_start_on(stderr);
}

/* Restores the stream and stores the captured text, which must fit. Returns the number of lines in `text`. */
static inline int capture_stop(struct capture *capture, char *text, size_t text_size)
{
    size_t size;

    fflush(capture->stream);
    dup2(capture->saved_fd, fileno(capture->stream));
    close(capture->saved_fd);

    rewind(capture->file);
    size = fread(text, 1, text_size, capture->file);
    fclose(capture->file);
    assert_in_range(size, 0, text_size - 1);
    text[size] = '\0';
    return count_occurrences(text, "\n");
}

#endif
