/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_DAEMON_CONFIG_LOADER_H
#define MOCKD_HOST_DAEMON_CONFIG_LOADER_H

/* Reads configuration files on the host. As in Disque, each line takes effect before the next is read, so a
 * relative path in `include`, `logfile` or `dir` starts at the preceding `dir`. */

#include "mockd/model/node/config.h"

struct config_loader {
    struct config *config; /* receives the settings */
    bool is_server;        /* true for disque-server, which enters each `dir` and checks each `logfile` */
    int depth;             /* number of enclosing `include` lines */
};

/* Applies the contents of a file. On failure, prints "NAME:LINE: correction" and returns false. */
bool config_load_file(struct config_loader *loader, const char *name, struct bytes text);

/* Applies command-line options that have been converted to lines. Prints an error on failure. */
bool config_load_options(struct config_loader *loader, struct bytes lines);

#endif
