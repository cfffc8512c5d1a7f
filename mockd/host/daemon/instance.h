/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_DAEMON_INSTANCE_H
#define MOCKD_HOST_DAEMON_INSTANCE_H

#include "mockd/host/daemon/http.h"
#include "mockd/host/daemon/settings.h"
#include "mockd/host/os/output_file.h"
#include "mockd/model/node/config.h"

#include <stdio.h>

/* The cluster together with its control port and web UI. daemon.c runs the event loop. The `new`
 * command replaces the cluster and leaves the other members intact. */
struct instance {
    const struct settings *settings;
    struct mockd *cluster;
    uint64_t salt; /* salt for node and job IDs, used with the initial seed; see struct node */
    struct loop *loop;
    struct node_ports *ports;
    int last_port;                   /* see node_ports_rotate */
    struct output log;               /* event log; log.file is NULL without --log */
    struct disk *disks;              /* one disk per node, or NULL if files are kept in memory */
    bool has_preexisting_jobs;       /* an append-only file from a previous process was loaded */
    bool has_preexisting_nodes_conf; /* a nodes.conf from a previous process was loaded */
    struct config config_overrides;  /* disque-server's options, which are applied after the config file */
    struct disk *memory_disks; /* disque-server's disks once `new` has changed the node count, or NULL */
    int memory_disk_count;

    struct control_host control_host;
    struct control *control;       /* NULL if the control port and web UI are both disabled */
    struct listener *control_port; /* control port listener, or NULL */
    struct http_server *web;       /* HTTP server for the web UI, or NULL */
    struct list_node viewers;      /* clients subscribed to the web UI's event stream */
    struct web_backlog *backlog;   /* the cluster's recent events; NULL until a page asks for them */
};

/* Starts the cluster, control port and web UI. `settings` must outlive the instance. Prints an error and
 * returns false on failure. The caller must call instance_stop even after a failure. */
bool instance_start(struct instance *instance, const struct settings *settings);

/* Stops the instance and frees its resources. Prints an error and returns false if writing the log failed. */
bool instance_stop(struct instance *instance);

/* Appends the startup JSON line, which lists the node addresses, the control and web ports, and the seed. */
void instance_describe(const struct instance *instance, struct buffer *line);

#endif
