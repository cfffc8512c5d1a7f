/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_METER_H
#define SCN_RUNNER_METER_H

/* Tells callgrind which instructions belong to the client library, for `scn bench`. Counting is on while the
 * runner calls the library, and off while the library calls back into the transport, the cluster or the
 * runner. The state is global because callgrind's is. */

#include "client/disq.h"

/* Evaluate a call with counting on or off, then restore the previous state. The call may return void. */
#define COUNTED(call)   METERED(true, call)
#define UNCOUNTED(call) METERED(false, call)
#define METERED(is_on, call)                                                                                 \
    __extension__({                                                                                          \
        __attribute__((cleanup(meter_restore), unused)) bool was_on = meter_switch(is_on);                   \
        call;                                                                                                \
    })

bool meter_switch(bool is_on); /* returns the previous state */
void meter_restore(const bool *was_on);

/* Returns an error message if this build cannot measure, otherwise NULL. */
const char *meter_check(void);

/* Writes "line N probes P" to valgrind's log, followed by callgrind's status, in which "events-1: COUNT" is
 * the running total. P is the number of on/off pairs (probes) since the last report. Writes nothing if P is
 * 0. */
void meter_report(int line);

/* Returns an environment that forwards to `inner` with counting off. */
struct disq_env meter_env(const struct disq_env *inner);

#endif
