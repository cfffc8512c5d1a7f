/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_SERVICE_H
#define MOCKD_SERVER_SERVICE_H

#include "mockd/server/http.h"
#include "mockd/server/output_file.h"
#include "mockd/server/settings.h"

#include <stdio.h>

/* All that mockd serves: the cluster, its control port and its web page. Whoever runs the loop carries the
 * bytes: daemon.c, or js_host.c where mockd is WebAssembly. All but the cluster stays when `new` at the
 * control port replaces that. */
struct service {
    const struct settings *settings;
    struct mockd *cluster;
    uint64_t salt;   /* the salt of clusters with the seed of the settings; see struct node */
    size_t replaced; /* how many clusters came before this one */
    struct loop *loop;
    struct node_ports *listeners;
    struct output log;    /* the event log, if there is one */
    struct disk *disks;   /* the nodes' disks; NULL: their files are in memory */
    bool has_older_jobs;  /* the disks have jobs of an earlier process */
    bool has_older_nodes; /* the disks have a nodes.conf, with the ID of a node, of an earlier process */
    /* The command line of disque-server, as lines that follow its configuration file. */
    struct buffer config_words;

    struct control_host control_host;
    struct control *control;       /* NULL: there is neither a control port nor a web page */
    struct listener *control_port; /* accepts connections to the control port; or NULL */
    struct http_server *web;       /* serves the web page; or NULL */
    struct list_node viewers;      /* the pages that are open */
};

/* Starts what the settings describe, and borrows them. On an error it prints the reason and returns false.
 * Call service_end in any case. */
bool service_start(struct service *service, const struct settings *settings);

/* If the event log could not be written, prints the reason and returns false. */
bool service_end(struct service *service);

/* Appends one line of JSON: the addresses of the nodes, the control port and the web page. */
void service_describe(const struct service *service, struct buffer *line);

/* With --record, writes the recording. On an error it prints the reason and returns false. */
bool service_save(struct service *service);

#endif
