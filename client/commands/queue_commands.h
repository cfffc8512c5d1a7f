/* SPDX-License-Identifier: MIT */
#ifndef DISQ_COMMANDS_QUEUE_COMMANDS_H
#define DISQ_COMMANDS_QUEUE_COMMANDS_H

/* Checks the options of ADDJOB and GETJOB, also for a worker, which uses them later. */

#include "client/disq.h"

/* True if the options, and for GETJOB the queue, are valid. Otherwise `why` says what is wrong. */
bool disq_addjob_is_valid(const struct disq_addjob_options *options, char *why);
bool disq_getjob_is_valid(const char *queue, const struct disq_getjob_options *options, char *why);

#endif
