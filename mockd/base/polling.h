/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_POLLING_H
#define MOCKD_BASE_POLLING_H

#include "mockd/base/bytes.h"

/* Returns true if `name`, in any case, is a command that an idle or stuck client sends repeatedly, so that
 * sending it is no sign of progress. */
bool is_polling_command(struct bytes name);

/* Returns true if a polling command with this reply is an idle poll, which got no job and no error, and
 * changed nothing. The start of the reply is enough. */
bool is_idle_reply(struct bytes reply);

#endif
