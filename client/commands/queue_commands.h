/* SPDX-License-Identifier: MIT */
#ifndef DISQ_COMMANDS_QUEUE_COMMANDS_H
#define DISQ_COMMANDS_QUEUE_COMMANDS_H

/* Validation of ADDJOB and GETJOB options, exposed so that a worker can check its options up front. */

#include "disq/disq.h"

/* Returns true if the arguments are valid. Otherwise, writes a message to `error` and returns false. */
bool disq_addjob_is_valid(const struct disq_addjob_options *options, char *error);
bool disq_getjob_is_valid(const char *queue, const struct disq_getjob_options *options, char *error);

#endif
