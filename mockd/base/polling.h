/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_POLLING_H
#define MOCKD_BASE_POLLING_H

#include "mockd/base/bytes.h"

/* Returns true if `name`, in any case, is a command that an idle or stuck client sends repeatedly, so that
 * sending it is no sign of progress. */
bool is_polling_command(struct bytes name);

#endif
