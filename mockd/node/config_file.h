/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_CONFIG_FILE_H
#define MOCKD_NODE_CONFIG_FILE_H

/* The lines of disque.conf, which are accepted and refused as by Disque's parser (§3.1).
 *
 * There is one exception, because a file that CONFIG REWRITE wrote must open again. A line in exactly the
 * form NAME "VALUE" may hold a list of addresses, or a value that CONFIG SET has accepted. It may also hold a
 * path in appendfilename, but people quote that value too, so the rest of the file must look saved. */

#include "mockd/node/disk.h"

enum { CONFIG_BIND_MAX = 16 }; /* same limit as in Disque */

/* A line, split into words. */
struct directive {
    const char *name;                        /* NULL if the line is blank or a comment */
    const char *values[CONFIG_BIND_MAX + 1]; /* the first values, which are enough to refuse any more */
    size_t value_count;
    bool has_saved_form;   /* true if the line has the form NAME "VALUE" */
    bool is_in_saved_file; /* set by the caller; see config_file_looks_saved */
    char *storage;
};

/* Splits a line. Returns false, and appends the reason to `error`, if its quoting is invalid. Call
 * directive_fini in either case. */
bool directive_parse(struct directive *directive, struct bytes line, struct buffer *error);

void directive_fini(struct directive *directive);

/* Returns true if the directive has `count` values. Otherwise, appends the correction to `error`. */
bool directive_check_count(const struct directive *directive, size_t count, struct buffer *error);

/* Stores the setting of any directive other than `include`. If it is invalid, returns false and appends the
 * correction to `error`, which never quotes a password. */
bool directive_apply(const struct directive *directive, struct config *config, struct buffer *error);

/* Returns true if CONFIG REWRITE may have written `text`, which is then quoted as people rarely do: in every
 * parameter that CONFIG GET knows, or in a number or keyword if other lines have been added since. */
bool config_file_looks_saved(struct bytes text);

/* Gives a disk a file with the lines of mockd_options.config, which must be valid. */
void config_file_create(struct disk *disk, const char *lines);

/* Implements CONFIG REWRITE. The configuration file must exist. Returns 0 or an errno value. */
int config_file_save(const struct config *config, struct disk *disk);

#endif
