/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_DAEMON_DISQUE_SERVER_H
#define MOCKD_HOST_DAEMON_DISQUE_SERVER_H

/* Parses the disque-server command line and configuration file. As in Disque, each command-line option is
 * treated as an additional line of the file. */

#include "mockd/host/daemon/settings.h"
#include "mockd/model/node/config.h"

struct disque_server {
    struct config file_settings; /* what the config file sets */
    struct config arg_settings;  /* what the command line sets */
    struct config config;        /* the defaults, overridden by both */
    char *path;                  /* absolute path of the config file, or NULL if it cannot be rewritten */
    struct buffer file;          /* contents of the config file */
    bool has_mockd_options;      /* true if the command line has an option that Disque lacks */
};

bool is_invoked_as_disque_server(const char *program);

enum { DISQUE_SERVER_CONTINUE = -1 }; /* differs from every exit status */

/* Parses the NULL-terminated `args`, excluding the program name, and changes to the configured directory.
 * `settings` keeps pointers into `server`. Returns DISQUE_SERVER_CONTINUE if startup should continue.
 * Otherwise prints the help, the version or an error, and returns the exit status. */
int disque_server_parse_args(struct disque_server *server, struct settings *settings, char **args);

void disque_server_fini(struct disque_server *server);

/* Returns the value of a configuration parameter, or NULL if it is empty. `server` owns the string. */
const char *disque_server_config_string(const struct disque_server *server, enum config_name name);

#endif
