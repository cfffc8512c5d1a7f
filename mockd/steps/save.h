/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_SAVE_H
#define MOCKD_STEPS_SAVE_H

#include "mockd/base/bytes.h"

struct mockd;

/* The first line of a recording begins like this. */
#define SAVE_TITLE "# Recorded by mockd: "

/* Appends what has happened in a cluster as a scenario. Returns how many requests it has. */
size_t save_write(struct mockd *cluster, struct buffer *out);

#endif
