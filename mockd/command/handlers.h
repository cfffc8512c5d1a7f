/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_COMMAND_HANDLERS_H
#define MOCKD_COMMAND_HANDLERS_H

#include "mockd/command/command.h"

/* What runs each command. Only the table in command.c needs these functions, so they share a header. */

command_fn cmd_ping, cmd_auth, cmd_time;                       /* server.c */
command_fn cmd_shutdown, cmd_monitor, cmd_absent;              /* likewise */
command_fn cmd_bgrewriteaof, cmd_absent_subcommand;            /* server.c */
command_fn cmd_command, cmd_config, cmd_info;                  /* command.c, config_command.c, info.c */
command_fn cmd_hello, cmd_cluster;                             /* cluster_command.c */
command_fn cmd_addjob, cmd_getjob;                             /* addjob.c, getjob.c */
command_fn cmd_each_job, cmd_working, cmd_show;                /* jobs.c */
command_job_fn deljob_one, enqueue_one, nack_one, dequeue_one; /* likewise */
command_fn cmd_qlen, cmd_qpeek, cmd_qstat, cmd_pause;          /* queues.c */
command_fn cmd_scan;                                           /* scan.c */
command_fn cmd_client, cmd_debug;                              /* client_command.c, debug.c */

/* Jobs in replies: GETJOB and QPEEK share one form, SHOW and JSCAN the other (§5.2, §5.7). */

/* Appends a job as GETJOB and QPEEK reply it: ["queue", "id", "body"], and two counters if asked for. */
void job_reply(struct buffer *out, const struct job *job, bool with_counters);

/* Appends a job as SHOW replies it: 30 elements (§5.7). */
void job_reply_show(struct buffer *out, const struct job *job);

/* Appends a name, and an array of the IDs of these nodes, sorted, with those that CLUSTER FORGET has removed.
 */
void reply_named_nodes(struct buffer *out, const char *name, const struct node *node,
                       const struct node_set *set);

#endif
