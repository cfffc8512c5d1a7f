/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_CLI_H
#define MOCKD_SERVER_CLI_H

/* Table-driven command-line parsing on top of getopt_long, shared by mockd and scn. */

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

/* One row of an option table. A zeroed row ends the table. */
struct cli_option {
    const char *name;     /* including the leading "--" */
    const char *value;    /* placeholder shown in the help; NULL for a flag */
    const char *expected; /* completes the error "--name needs ..." */
    const char *help;
    bool (*parse)(const char *value, void *field); /* false if invalid. NULL for a flag, which sets a bool */
    size_t field;                                  /* offset into the caller's struct */
};

enum cli_operands {
    CLI_NO_OPERANDS,
    CLI_OPERANDS, /* may be mixed with options */
    CLI_COMMAND,  /* the first operand ends option parsing */
};

struct cli {
    const char *program; /* prefix of error messages */
    const struct cli_option *options;
    enum cli_operands operands;
};

/* Parses the NULL-terminated `args`, which exclude the program name, into `values`. Accepts
 * "--name value", "--name=value" and -h for --help, but not abbreviations. Moves the operands to the front of
 * `args`, NULL-terminated, and returns their count. On failure, prints an error and returns -1. Not
 * thread-safe. */
int cli_parse(const struct cli *cli, void *values, char **args, FILE *errors);

/* Returns the option with exactly this name, or NULL. */
const struct cli_option *cli_find(const struct cli *cli, const char *name);

/* Stores one option in `values`. Prints an error and returns false if its value is NULL or invalid. */
bool cli_set(const struct cli *cli, const struct cli_option *option, const char *value, void *values,
             FILE *errors);

void cli_print_options(const struct cli *cli, FILE *out);

/* Reads a non-empty string into a const char *. */
bool cli_read_text(const char *value, void *field);

#endif
