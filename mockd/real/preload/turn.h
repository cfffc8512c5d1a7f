/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_PRELOAD_TURN_H
#define MOCKD_REAL_PRELOAD_TURN_H

/* The library's side of protocol.h. The library serves one process, so its modules keep their state in static
 * variables. Only Disque's main thread uses them. */

#include "mockd/real/protocol.h"

/* What the engine has said about the current turn. */
struct turn {
    struct real_boot boot;
    int64_t now_us;
    struct bytes job_id_field; /* from INPUT_JOB_ID until it has been used, otherwise empty */
    bool has_waiters;
    bool is_in_backlog;
    bool needs_peers;
};

extern struct turn turn;

/* Adds a record to the frame that the next turn_yield sends. */
void turn_add(struct record record);

/* Ends the frame with a YIELD_* record, waits for the engine's next frame, and applies it. */
void turn_yield(enum record_type type, int64_t value);

/* Tells the engine why the executable cannot run in lockstep, and waits to be ended. */
[[noreturn, gnu::format(printf, 1, 2)]]
void turn_refuse(const char *format, ...);

#endif
