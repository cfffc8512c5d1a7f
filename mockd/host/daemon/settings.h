/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_DAEMON_SETTINGS_H
#define MOCKD_HOST_DAEMON_SETTINGS_H

#include "mockd/harness/cluster/cluster.h"
#include "mockd/host/net/node_ports.h"

struct disque_server;

/* Daemon settings. Strings are borrowed from argv or from a struct disque_server. */
struct settings {
    struct mockd_options cluster;
    bool has_explicit_seed;
    const struct real_host *real_host; /* NULL unless MOCKD_REAL is set */
    struct listen_options listening;
    bool control_enabled;  /* true if the control port or the web UI is enabled */
    int control_port;      /* 0 picks a free port; -1 disables the control port */
    int web_port;          /* 0 picks a free port; -1 disables the web UI */
    const char *web_hosts; /* comma-separated extra host names for the web UI, or NULL */
    const char *bus;       /* value of --bus; NULL selects the default */
    double speed;          /* ratio of cluster time to real time; 0 means 1 */
    const char *directory; /* directory for node files, or NULL to keep them in memory */
    const char *log_path;  /* path of the event log, or NULL */
    const char *nodes_conf_name;
    const char *aof_name;
    int ready_fd; /* descriptor for the startup JSON, or -1 for stdout */
    bool daemonize;
    const char *pidfile;       /* path of the PID file, or NULL */
    const char *control_hosts; /* bind addresses of the control port and web UI */
    bool exit_with_parent;     /* exit when the parent process exits */
    bool show_help;
    bool show_version;
    const struct disque_server *server; /* NULL unless invoked as disque-server */
};

/* Prints an error to stderr with the prefix "mockd: ". Always returns false. */
[[gnu::format(printf, 1, 2)]]
bool print_error(const char *format, ...);

void settings_init(struct settings *settings);

/* Parses and validates the NULL-terminated `args`, excluding the program name. Prints an error and returns
 * false on failure. */
bool settings_parse_args(struct settings *settings, char **args);

/* Prints the help or the version if requested. Returns true if it printed either. */
bool settings_print_info(const struct settings *settings);

bool settings_is_option(const char *arg);

/* Parses the option at args[0], which must satisfy settings_is_option. Returns the number of arguments
 * consumed, or prints an error and returns -1. */
int settings_parse_option(struct settings *settings, char **args);

/* Computes the derived settings once all options have been parsed. Prints an error and returns false if the
 * options conflict. */
bool settings_finalize(struct settings *settings);

/* Parses a port from 0 to 65535 into an int, for use in a table of options. */
bool settings_parse_port(const char *text, void *field);

#endif
