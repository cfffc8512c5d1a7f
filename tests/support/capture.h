/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_CAPTURE_H
#define TESTS_SUPPORT_CAPTURE_H

/* Captures what the test process writes to stderr. Avoid assertions while a capture is active, because their
 * messages would be captured too. */

#include "tests/support/test.h"

#include <stdio.h>
#include <unistd.h>

struct capture {
    FILE *file;
    int saved_fd; /* the original stderr */
};

static inline struct capture capture_start(void)
{
    struct capture capture = {.file = tmpfile(), .saved_fd = dup(STDERR_FILENO)};

    assert_non_null(capture.file);
    dup2(fileno(capture.file), STDERR_FILENO);
    return capture;
}

/* Restores stderr and stores the captured text, which must fit. Returns the number of lines in `text`. */
static inline int capture_stop(struct capture *capture, char *text, size_t text_size)
{
    int lines = 0;
    size_t size;

    dup2(capture->saved_fd, STDERR_FILENO);
    close(capture->saved_fd);

    rewind(capture->file);
    size = fread(text, 1, text_size, capture->file);
    fclose(capture->file);
    assert_in_range(size, 0, text_size - 1);
    text[size] = '\0';

    for (const char *next = text; *next != '\0'; next++)
        if (*next == '\n')
            lines++;
    return lines;
}

#endif
