/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_OS_CLI_H
#define MOCKD_HOST_OS_CLI_H

/* Table-driven command-line parsing, shared by mockd and scn. getopt_long is unsuitable because it accepts
 * abbreviations, so that adding an option could break a command line that used to work. */

#include "mockd/base/bytes.h"

#include <stdio.h>

/* An entry in an option table. The table is terminated by a zeroed entry. */
struct cli_option {
    const char *name;     /* option name, including the leading "--" */
    const char *value;    /* value placeholder shown in --help; NULL for a flag */
    const char *expected; /* description of the valid values, for error messages */
    const char *help;
    bool (*parse)(const char *value, void *field); /* returns false on invalid input; NULL for a flag */
    size_t field;                                  /* offset of the destination field (a bool for a flag) */
};

enum cli_operands {
    CLI_NO_OPERANDS,
    CLI_OPERANDS, /* operands may be mixed with options */
    CLI_COMMAND,  /* the first operand ends option parsing */
};

struct cli {
    const char *program; /* program name, used as the prefix of error messages */
    const struct cli_option *options;
    enum cli_operands operands;
};

/* Parses the NULL-terminated `args`, excluding the program name, into `values`. Accepts "--name value",
 * "--name=value" and -h for --help. A value that is itself one of the options requires the second form, and
 * "--" ends the options. Moves the operands to the front of `args`, terminates them with NULL and returns
 * their count. On failure, prints an error and returns -1. */
int cli_parse(const struct cli *cli, void *values, char **args, FILE *errors);

/* Like cli_parse, but parses only the option at args[0]. Returns the number of arguments consumed, or -1. */
int cli_parse_option(const struct cli *cli, void *values, char **args, FILE *errors);

/* Returns the option that `arg` names, as "--name" or "--name=value", or NULL if there is none. */
const struct cli_option *cli_find_option(const struct cli *cli, const char *arg);

void cli_print_options(const struct cli *cli, FILE *out);

/* Stores `value` in a `const char *` field without copying it. Returns false if `value` is empty. */
bool cli_parse_string(const char *value, void *field);

/* Appends the contents of a file to `text`. Returns 0 or an errno value. */
int cli_read_file(const char *path, struct buffer *text);

#endif
