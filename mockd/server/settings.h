/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_SETTINGS_H
#define MOCKD_SERVER_SETTINGS_H

#include "mockd/cluster/cluster.h"
#include "mockd/server/node_ports.h"

struct disque_server;

/* The options of the daemon, Texts are borrowed from the command line or from a struct
 * disque_server. */
struct settings {
    struct mockd_options cluster;
    bool is_seed_given;
    struct listen_options listening;
    bool takes_steps;      /* somebody can send steps, to the control port or from the web page */
    int control_port;      /* 0: any free port; -1: none */
    int web_port;          /* the port of the web page; 0: any free port; -1: none */
    const char *web_hosts; /* host names of the web page, with commas between them; or NULL */
    const char *bus;       /* --bus: "yes" or "no"; NULL: yes, unless time is virtual */
    double speed;          /* how much faster than real time the cluster's time passes; 0: as fast */
    const char *directory; /* the directory of the nodes' files; NULL: keep them in memory */
    const char *log_path;  /* where the event log is written; or NULL */
    const char *nodes_conf_name;
    const char *jobs_name;
    const char *record_path; /* where the recording is saved when mockd ends; NULL: nowhere */
    int ready_fd;            /* receives the line of JSON; -1: standard output */
    bool is_background;
    const char *pidfile;       /* where the process ID is written; or NULL */
    const char *control_hosts; /* where control port and web page listen; see listener_at_port */
    bool is_bound_to_parent;   /* end when the parent process ends */
    bool shows_help;
    bool shows_version;
    const struct disque_server *server; /* NULL: mockd was not called as disque-server */
};

/* Prints an error of mockd. Returns false. */
bool print_error(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Sets all defaults. */
void settings_init(struct settings *settings);

/* Reads the words behind the program's name, up to a NULL. On an error it prints the reason and returns
 * false. */
bool settings_read_options(struct settings *settings, char **words);

/* Prints the help or the version if requested. Returns true if it printed either. */
bool settings_show(const struct settings *settings);

/* True if this word is an option of mockd. */
bool settings_have_option(const char *word);

/* Reads one option that settings_have_option accepts. Returns the number of words consumed, or prints an
 * error and returns 0. */
int settings_read_option(struct settings *settings, char **words);

/* Call it after the last option: sets what depends on several options. If options exclude each other, it
 * prints the reason and returns false. */
bool settings_finish(struct settings *settings);

#endif
