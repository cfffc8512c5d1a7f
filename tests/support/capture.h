/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_CAPTURE_H
#define TESTS_SUPPORT_CAPTURE_H

/* Captures what the test process writes to stderr or stdout. Avoid assertions while a capture is active,
 * because their messages would be captured too. */

#include "tests/support/files.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <unistd.h>

struct capture {
    FILE *file;
    FILE *stream;
    int saved_fd;     /* the stream's original destination */
    const char *text; /* valid until the test ends */
    int lines;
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

/* Restores the stream, and sets `text` and `lines`. The text must not contain a NUL. */
static inline void capture_stop(struct capture *capture)
{
    fflush(capture->stream);
    dup2(capture->saved_fd, fileno(capture->stream));
    close(capture->saved_fd);

    rewind(capture->file);
    capture->text = read_text_stream(capture->file);
    capture->lines = count_occurrences(capture->text, "\n");
    fclose(capture->file);
}

#endif
