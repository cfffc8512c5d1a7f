/* SPDX-License-Identifier: MIT */
#ifndef DISQ_COMMANDS_JOB_COMMANDS_H
#define DISQ_COMMANDS_JOB_COMMANDS_H

#include "client/state/client.h"

/* ACKJOB for jobs that came again after their acknowledgement. Another node has a copy that neither the
 * deliverer nor the creator knows of. So this goes to the deliverer and to a third node, which tells all
 * nodes if it does not know the job (S-05). */
int disq_ackjob_again_start(struct disq *client, const char *const *ids, size_t count);

#endif
