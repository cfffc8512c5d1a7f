/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_STEPS_DEFERRED_STEPS_H
#define MOCKD_HARNESS_STEPS_DEFERRED_STEPS_H

/* Deferred steps, which run from a timer. They implement the `after` step, the automatic undo of a step with
 * `for D`, and faults whose action is a step. */

#include "mockd/harness/steps/step.h"

/* Schedules source.text, which step_parse_deferred must have validated, to run after `after_us`. With a delay
 * of 0, the step runs as soon as the current request or timer completes. If `must_succeed` is set, a failure
 * of the step fails `check finished`. Otherwise, it is ignored. A fault that `source` names fails `check
 * finished NAME` too. Returns the step, which is valid until it has run, or NULL if it could not be
 * scheduled. */
struct mockd_step *step_run_deferred(struct mockd *cluster, int64_t after_us,
                                     struct mockd_scheduled_step source, bool must_succeed);

/* Sets exempts_helper in all pending steps. */
void deferred_steps_exempt_helper(struct mockd *cluster);

/* Reports that the node has been restarted, for example by `settle`; see step_supersede_restart. A pending
 * `restart` is not canceled, because it may be meant for another node or a later crash. */
void deferred_steps_supersede_restarts(struct mockd *cluster, int node);

/* Schedules an undo step such as `restart A` to run after `after_us`, replacing any identical pending undo
 * step. If `after_us` is 0, only cancels the pending one. Steps scheduled by `after` are not affected. */
void step_schedule_undo(struct mockd *cluster, int64_t after_us, const char *undo, const char *subject);

/* Makes an undo step that step_schedule_undo scheduled run `by_us` later. Does nothing if none is pending. */
void step_postpone_undo(struct mockd *cluster, int64_t by_us, const char *undo, const char *subject);

/* Consumes the remaining arguments, whose text is `line`. Returns false if they are not a valid step. */
bool step_parse_deferred(struct args *args, const char *line);

#endif
