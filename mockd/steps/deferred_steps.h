/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_DEFERRED_STEPS_H
#define MOCKD_STEPS_DEFERRED_STEPS_H

/* Steps that run by themselves: those that a request triggers, those that undo another step after a time, and
 * those of the step `after`. */

#include "mockd/steps/step.h"

/* Runs a step that step_take_deferred has accepted after this time; with 0, at this instant, once the present
 * request or timer is over. It does nothing if the step is then invalid, or fails. */
void step_run_deferred(struct mockd *cluster, int64_t after_us, const char *line);

/* After a step with `for`: plans the step that ends what it began, such as `restart A`. That replaces the one
 * that an earlier step with `for` has planned for this node or fault; with 0 only removes it. What `after`
 * has planned stays. */
void step_defer_undo(struct mockd *cluster, int64_t after_us, const char *undo, const char *subject);

/* Takes all words that are left: they are a step on nodes or links, which `line` has. Returns false if that
 * is invalid. */
bool step_take_deferred(struct args *args, const char *line);

#endif
