/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_OS_OUTPUT_FILE_H
#define MOCKD_OS_OUTPUT_FILE_H

#include <stdio.h>

/* Output files named on the mockd or scn command line. An existing file is overwritten only if it contains
 * the same kind of output, so that a mistyped argument cannot destroy the user's work. */

struct output_kind {
    const char *header_pattern; /* extended regular expression that matches the start of such a file */
    const char *mismatch_error; /* error for other files, e.g. "file exists and is not an event log" */
};

extern const struct output_kind output_event_log;

/* Checks whether output of this kind may be written to `path`, without modifying anything. Missing files,
 * empty files and special files such as pipes are allowed. Returns an error message, or NULL on success. */
const char *output_check(const char *path, const struct output_kind *kind);

struct output {
    FILE *file; /* NULL if not open */
};

/* Opens `path` for writing if output_check allows it. If `kind` is NULL, skips the check and opens the file
 * for appending. Returns NULL on success, or an error message. */
const char *output_open(struct output *output, const char *path, const struct output_kind *kind);

/* Closes the file. Returns an error message if any write failed, or NULL on success. */
const char *output_close(struct output *output);

#endif
