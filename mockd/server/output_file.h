/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_OUTPUT_FILE_H
#define MOCKD_SERVER_OUTPUT_FILE_H

#include <stdio.h>

/* The files that options of mockd and scn name for their output. Such a file replaces an older output of the
 * same kind, but no other file: a wrong word on the command line must not cost anybody's work. */

struct output_kind {
    const char *begins;  /* an extended regular expression for how such a file begins */
    const char *refusal; /* why another file is not replaced: "the file exists, and is no event log" */
};

extern const struct output_kind output_event_log;

/* Returns why an output of this kind must not be written to this path, or NULL. It may be written if there is
 * no file, or an empty one, or something else than a file, such as a pipe. Changes nothing. */
const char *output_check(const char *path, const struct output_kind *kind);

/* Returns the descriptor of standard output or standard error if the path leads to the same file, as
 * /dev/stdout does; otherwise -1. Opened a second time, such a file would lose what the other one writes. */
int output_find_stream(const char *path);

struct output {
    FILE *file; /* NULL: not open */
};

/* Opens an output. Without a kind, opens any file and appends to it. Returns NULL, or why that fails. */
const char *output_open(struct output *output, const char *path, const struct output_kind *kind);

/* Closes an output. Returns NULL, or why not all of it could be written. */
const char *output_close(struct output *output);

#endif
