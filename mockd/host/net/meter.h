/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_NET_METER_H
#define MOCKD_HOST_NET_METER_H

/* Hides a served cluster from `scn bench -- COMMAND`, which counts a program's instructions with callgrind.
 * Nothing here has any effect until meter_init finds that scn has set METER_REPORT_VARIABLE.
 *
 * - Every entry into the cluster pauses the calling thread's count, and every call of the program resumes it.
 *   scn subtracts the few instructions that libmockd and libmockd-clock execute before and after a pause.
 * - A function that libmockd-clock overrides pauses too, and leaves a charge for what libc would have cost.
 * - metered_loop.h keeps the cluster's iterations out of the program's event loop, and meter_heap.c keeps its
 *   allocations out of the program's heap. */

struct mockd;

enum meter_charge {
    METER_FREE,
    METER_SYSTEM_CALL,
    METER_CLOCK_READ,
    METER_TIME_CALL, /* time(2), which is much cheaper than the other clocks */
};

/* Pauses the count until the end of the enclosing block. If it is paused already, nothing is charged. */
#define METER_PAUSE(charge)                                                                                  \
    [[gnu::cleanup(meter_end_pause), maybe_unused]] const bool meter_has_paused =                            \
        mockd_internal_meter_pause(charge)

/* Resumes the count until the end of the enclosing block. */
#define METER_RESUME()                                                                                       \
    [[gnu::cleanup(meter_end_resume), maybe_unused]] const bool meter_has_resumed =                          \
        mockd_internal_meter_resume()

/* Call this only to serve a cluster, because scn expects no pauses in any other program. */
void meter_init(void);

bool meter_is_enabled(void);

/* Returns how often the calling thread has resumed its count. */
unsigned meter_count_resumes(void);

/* Calls one of the program's functions, with the count resumed. */
void meter_call_program(void (*function)(void *ctx), void *ctx);

/* Report the start and the end of a served cluster. The process's exit also ends its latest one. */
void meter_begin_serving(const struct mockd *cluster);
void meter_end_serving(const struct mockd *cluster);

/* These are exported only for libmockd-clock and scn, and are not part of the API. */
#pragma GCC visibility push(default)

/* Both return true if they changed the state. */
bool mockd_internal_meter_pause(enum meter_charge charge);
bool mockd_internal_meter_resume(void);

/* Each charge is a call of one of these empty functions, which scn looks up in the profile. Unlike a counter,
 * that also works in a child that ends with _exit. */
void mockd_internal_charge_system_call(void);
void mockd_internal_charge_clock_read(void);
void mockd_internal_charge_time_call(void);

#pragma GCC visibility pop

static inline void meter_end_pause(const bool *has_paused)
{
    if (*has_paused)
        mockd_internal_meter_resume();
}

static inline void meter_end_resume(const bool *has_resumed)
{
    if (*has_resumed)
        mockd_internal_meter_pause(METER_FREE);
}

#endif
