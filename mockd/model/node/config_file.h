/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_CONFIG_FILE_H
#define MOCKD_MODEL_NODE_CONFIG_FILE_H

/* The lines of disque.conf, which are accepted and refused as by Disque's parser (§3.1). */

#include "mockd/base/arena.h"
#include "mockd/model/node/disk.h"

enum { CONFIG_BIND_MAX = 16 }; /* same limit as in Disque */

/* A line, split into words. */
struct directive {
    const char *name;                        /* NULL if the line is blank or a comment */
    const char *values[CONFIG_BIND_MAX + 1]; /* the first values, which are enough to refuse any more */
    size_t value_count;
    struct bytes joined; /* all values, separated by spaces */
    bool is_quoted;      /* true if the line has the form NAME "VALUE" */
    struct arena arena;
};

/* Splits a line. Returns false if its quoting is invalid. Call directive_fini in either case. */
bool directive_parse(struct directive *directive, struct bytes line);

void directive_fini(struct directive *directive);

/* Returns true if the directive has `count` values. Otherwise, appends the correction to `error`. */
bool directive_check_count(const struct directive *directive, size_t count, struct buffer *error);

/* Stores the setting of any directive other than `include`. If it is invalid, returns false and appends the
 * correction to `error`, which never quotes a password. */
bool directive_apply(const struct directive *directive, struct config *config, struct buffer *error);

/* Applies the "NAME VALUE" lines of mockd_options.config, whose values are those of CONFIG SET. Returns false
 * at the first invalid line. */
bool config_apply_lines(struct config *config, struct bytes lines);

/* Returns true if all the "NAME VALUE" lines are valid and none changes a startup-only parameter. */
bool config_lines_are_valid(struct bytes lines);

/* Appends a line from which these functions, and Disque, read exactly `value`. */
void config_add_line(struct buffer *lines, struct bytes name, struct bytes value);

/* Gives a disk a file with the lines of mockd_options.config, which must be valid. */
void config_file_create(struct disk *disk, const char *lines);

/* Implements CONFIG REWRITE. The configuration file must exist. Returns 0 or an errno value. */
int config_file_save(const struct config *config, struct disk *disk);

#endif
