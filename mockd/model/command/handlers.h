/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_COMMAND_HANDLERS_H
#define MOCKD_MODEL_COMMAND_HANDLERS_H

#include "mockd/model/command/command.h"

/* Command handlers. They share one header because only the command table in command.c refers to them. */

command_fn cmd_ping, cmd_auth, cmd_time;                 /* server.c */
command_fn cmd_shutdown, cmd_monitor, cmd_unsupported;   /* server.c */
command_fn cmd_bgrewriteaof, cmd_unsupported_subcommand; /* server.c */
command_fn cmd_command, cmd_config, cmd_info;            /* command.c, config_command.c, info.c */
command_fn cmd_hello, cmd_cluster;                       /* cluster_command.c */
command_fn cmd_addjob, cmd_getjob;                       /* addjob.c, getjob.c */
command_fn cmd_for_each_job, cmd_working, cmd_show;      /* jobs.c */
command_job_fn job_delete_by_id, job_enqueue_by_id, job_nack_by_id, job_dequeue_by_id; /* jobs.c */
command_fn cmd_qlen, cmd_qpeek, cmd_qstat, cmd_pause;                                  /* queues.c */
command_fn cmd_scan;                                                                   /* scan.c */
command_fn cmd_client, cmd_debug; /* client_command.c, debug.c */

/* ---- Reply helpers (§5.2, §5.7) ---- */

/* Appends a job in GETJOB and QPEEK format: queue, ID and body, optionally followed by two counters. */
void reply_job(struct buffer *out, const struct job *job, bool with_counters);

/* Appends a job in SHOW and JSCAN format, which is an array of 15 name/value pairs (§5.7). */
void reply_job_details(struct buffer *out, const struct job *job);

/* Like reply_add_integer_field, but reports a negative value as 0. */
void reply_add_nonnegative_field(struct buffer *out, const char *name, int64_t value);

/* Appends `name` and a sorted array of the node IDs in `set`, including nodes removed by CLUSTER FORGET. */
void reply_add_node_ids_field(struct buffer *out, const char *name, const struct node *node,
                              const struct node_set *set);

#endif
