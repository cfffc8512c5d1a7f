/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_COUNTER_H
#define DISQ_BASE_COUNTER_H

/* Counts the jobs that each node created, within a window of time that ends now.
 *
 * The window is divided into slots, and the jobs of one slot leave the window together. So a job counts while
 * its age is at most 31/32 of the window, and does not count once its age is the whole window. In between it
 * depends on where in its slot the job came.
 *
 * A node is named by its prefix: the first DISQ_PREFIX_SIZE characters of its ID. The counter forgets a node
 * when none of its jobs are in the window.
 *
 * Times come from the caller's clock and are below 2^57. If that clock goes back, time stands still. */

#include "client/disq.h"

enum { DISQ_COUNTER_SLOTS = 32 };

/* NULL if out of memory. The window is at least 1. The caller owns the counter. */
struct disq_counter *disq_counter_new(int64_t window_us);
void disq_counter_free(struct disq_counter *counter);

/* Counts a job. 0, or DISQ_NO_MEMORY: the job is not counted. */
int disq_counter_add(struct disq_counter *counter, const char *prefix, int64_t now_us);

/* The jobs of one node. */
int64_t disq_counter_count(struct disq_counter *counter, const char *prefix, int64_t now_us);

/* The node with the most jobs; among equals, the one that has been known longest. False, and nothing is
 * written, if there are no jobs. */
bool disq_counter_max(struct disq_counter *counter, int64_t now_us, struct disq_origin *max);

/* Writes the first `size` nodes, known longest first, and returns how many there are. */
size_t disq_counter_keys(struct disq_counter *counter, int64_t now_us, struct disq_origin *origins,
                         size_t size);

/* The memory that the counter holds. */
size_t disq_counter_size_bytes(const struct disq_counter *counter);

#endif
