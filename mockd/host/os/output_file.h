/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_OS_OUTPUT_FILE_H
#define MOCKD_HOST_OS_OUTPUT_FILE_H

#include "mockd/base/bytes.h"

#include <stdio.h>

/* Output files named on the mockd or scn command line. An existing file is overwritten only if it contains
 * the same kind of output, so that a mistyped argument cannot destroy the user's work.
 *
 * A file is complete or absent: the output goes to a temporary file, which replaces it only if every write
 * has succeeded. Pipes and devices are written directly. */

struct output_kind {
    const char *header_pattern; /* extended regular expression for the start of such a file; NULL for any */
    const char *mismatch_error; /* error for other files, e.g. "file exists and is not an event log" */
    bool is_written_in_place;   /* no temporary file, so that users can follow the output as it grows */
};

extern const struct output_kind output_event_log;

/* Checks whether output of this kind may be written to `path`, without modifying anything. Missing files,
 * empty files and special files such as pipes are allowed. Returns an error message, or NULL on success. */
const char *output_check(const char *path, const struct output_kind *kind);

struct output {
    FILE *file; /* NULL if not open */

    /* These are private, and empty unless the file is a temporary one. */
    struct buffer temp_path;
    struct buffer final_path;
};

/* Opens `path` for writing if output_check allows it. If `kind` is NULL, skips the check and opens the file
 * for appending. Returns NULL on success, or an error message. */
const char *output_open(struct output *output, const char *path, const struct output_kind *kind);

/* Closes the file and puts it in place. Returns an error message if any write failed, or NULL on success. */
const char *output_close(struct output *output);

/* Opens, writes and closes the file. Returns NULL on success, or an error message. */
const char *output_write(const char *path, const struct output_kind *kind, struct bytes content);

/* Like output_write, for a name that mockd has chosen. Replaces whatever has that name, even a link. */
const char *output_replace(const char *path, struct bytes content);

#endif
