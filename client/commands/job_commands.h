/* SPDX-License-Identifier: MIT */
#ifndef DISQ_COMMANDS_JOB_COMMANDS_H
#define DISQ_COMMANDS_JOB_COMMANDS_H

#include "client/state/client.h"

/* Starts an ACKJOB for jobs that were redelivered after being acknowledged. Such a job has a replica that
 * neither the delivering node nor the origin knows about. The ACKJOB is therefore also sent to a third node,
 * which broadcasts the acknowledgment if it has no record of the job (S-05). */
int disq_ackjob_again_start(struct disq *client, const char *const *ids, size_t count);

#endif
