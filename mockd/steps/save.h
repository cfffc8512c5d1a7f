/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_SAVE_H
#define MOCKD_STEPS_SAVE_H

#include "mockd/base/bytes.h"

struct mockd;

/* Prefix of the first line of a saved recording. */
#define SAVE_TITLE "# Recorded by mockd: "

/* Appends the cluster's recording to `out` as a scenario. Returns the number of requests written. */
size_t recording_write_scenario(struct mockd *cluster, struct buffer *out);

#endif
