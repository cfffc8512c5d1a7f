/* SPDX-License-Identifier: MIT */
#include "scn/runner/meter.h"

#include <assert.h>

#ifdef SCN_HAVE_VALGRIND
#include <valgrind/callgrind.h>
#else
#define CALLGRIND_TOGGLE_COLLECT
#define VALGRIND_PRINTF(...)
#define VALGRIND_MONITOR_COMMAND(command) 0
#endif

static bool is_counting;
static int current_line;
static long switches; /* number of on/off transitions since the last report */

/* Calls of the environment that were made with counting on, since the last report. */
static long clock_reads;
static long system_calls;

const char *meter_check_supported(void)
{
#if defined(SCN_INSTRUMENTED)
    return "measuring is unsupported with sanitizers or coverage; use a release build (make build)";
#elif !defined(SCN_HAVE_VALGRIND)
    return "measuring is unsupported because scn was built without valgrind's headers; install valgrind and "
           "rebuild";
#else
    return NULL;
#endif
}

bool meter_set_enabled(bool is_on)
{
    if (is_on == is_counting)
        return is_on;
    is_counting = is_on;
    switches++;
    CALLGRIND_TOGGLE_COLLECT;
    return !is_on;
}

void meter_restore_state(const bool *was_on)
{
    meter_set_enabled(*was_on);
}

/* No valgrind client request returns the instruction count, so use the `status internal` monitor command, as
 * callgrind_control does. Dumping the counters after each step would split the profile into many files. */
void meter_report(void)
{
    if (switches == 0)
        return;
    VALGRIND_PRINTF("line %d probes %ld clock %ld system %ld\n", current_line, switches / 2, clock_reads,
                    system_calls);
    (void)VALGRIND_MONITOR_COMMAND("status internal");
    switches = 0;
    clock_reads = 0;
    system_calls = 0;
}

void meter_set_line(int line)
{
    assert(!is_counting);
    if (line != current_line)
        meter_report();
    current_line = line;
}

/* Adds the call to `counter` if the client is being counted. UNCOUNTED declares was_on. */
#define FORWARD(counter, function, ...)                                                                      \
    UNCOUNTED(({                                                                                             \
        const struct disq_env *inner = ctx;                                                                  \
                                                                                                             \
        if (was_on)                                                                                          \
            (counter)++;                                                                                     \
        inner->function(inner->ctx, ##__VA_ARGS__);                                                          \
    }))

static int64_t env_now_us(void *ctx)
{
    return FORWARD(clock_reads, now_us);
}

static uint64_t env_random(void *ctx)
{
    return FORWARD(system_calls, random);
}

static int env_connect(void *ctx, const char *address)
{
    return FORWARD(system_calls, connect, address);
}

static ssize_t env_send(void *ctx, int handle, const void *bytes, size_t size)
{
    return FORWARD(system_calls, send, handle, bytes, size);
}

static ssize_t env_recv(void *ctx, int handle, void *bytes, size_t size)
{
    return FORWARD(system_calls, recv, handle, bytes, size);
}

static void env_close(void *ctx, int handle)
{
    FORWARD(system_calls, close, handle);
}

static int env_wait(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us)
{
    return FORWARD(system_calls, wait, ready, count, deadline_us);
}

struct disq_env meter_wrap_env(const struct disq_env *inner)
{
    return (struct disq_env){.ctx = (void *)(uintptr_t)inner,
                             .now_us = env_now_us,
                             .random = env_random,
                             .connect = env_connect,
                             .send = env_send,
                             .recv = env_recv,
                             .close = env_close,
                             .wait = env_wait,
                             .event_loop_error = inner->event_loop_error};
}
