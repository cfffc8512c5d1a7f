/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_ENGINE_FILES_H
#define MOCKD_REAL_ENGINE_FILES_H

/* A real node's files. They are in a directory of the host while its process runs, and on the node's
 * in-memory disk while it is down. */

#include "mockd/real/engine/real_node.h"

/* Starts the process with the files on the node's disk. Returns NULL and appends the reason on failure. */
struct real_process *files_spawn(struct real_node *real, struct buffer *error);

/* Copies the process's files to the node's disk, and updates JOB_IN_FILE. */
void files_save_to_disk(struct real_node *real);

/* Appends the last lines of a process's log, each after a newline. After a crash, they end with the top of
 * the stack trace. */
void files_append_log_end(const struct real_host *host, struct real_process *process, struct buffer *out);

#endif
