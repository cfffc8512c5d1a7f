/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/meter.h"

#include "mockd/base/meter_report.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/ledger.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#ifdef MOCKD_HAVE_VALGRIND
#include <valgrind/callgrind.h>
#define FIRST_LINE METER_SERVING
#else
#define CALLGRIND_TOGGLE_COLLECT
#define FIRST_LINE METER_UNSUPPORTED
#endif

/* The state is global because callgrind's is, and the libc functions take no context argument. */
static const char *_Atomic report_path;
static const struct mockd *_Atomic latest_cluster;
static _Atomic pid_t serving_pid;
static thread_local bool is_paused;
static thread_local unsigned resumes;

void meter_init(void)
{
    report_path = getenv(METER_REPORT_VARIABLE);
}

bool meter_is_enabled(void)
{
    return report_path != NULL;
}

unsigned meter_count_resumes(void)
{
    return resumes;
}

/* ---- Counting ---- */

/* The asm statements keep the compiler from removing the calls, and from merging the functions. */
[[gnu::noinline]] void mockd_internal_charge_system_call(void)
{
    __asm__ volatile("nop");
}

[[gnu::noinline]] void mockd_internal_charge_clock_read(void)
{
    __asm__ volatile("nop; nop");
}

[[gnu::noinline]] void mockd_internal_charge_time_call(void)
{
    __asm__ volatile("nop; nop; nop");
}

bool mockd_internal_meter_pause(enum meter_charge charge)
{
    if (!meter_is_enabled() || is_paused)
        return false;

    if (charge == METER_SYSTEM_CALL)
        mockd_internal_charge_system_call();
    else if (charge == METER_CLOCK_READ)
        mockd_internal_charge_clock_read();
    else if (charge == METER_TIME_CALL)
        mockd_internal_charge_time_call();

    CALLGRIND_TOGGLE_COLLECT;
    is_paused = true;
    return true;
}

bool mockd_internal_meter_resume(void)
{
    if (!meter_is_enabled() || !is_paused)
        return false;

    is_paused = false;
    resumes++;
    CALLGRIND_TOGGLE_COLLECT;
    return true;
}

void meter_call_program(void (*function)(void *ctx), void *ctx)
{
    METER_RESUME();
    function(ctx);
}

/* ---- Reporting ---- */

static FILE *open_report(void)
{
    FILE *report = fopen(report_path, "ae");

    if (report == NULL) {
        perror("mockd: cannot write to " METER_REPORT_VARIABLE);
        abort();
    }
    return report;
}

void meter_begin_serving(const struct mockd *cluster)
{
    if (!meter_is_enabled())
        return;

    FILE *report = open_report();

    fputs(FIRST_LINE "\n", report);
    fclose(report);
    latest_cluster = cluster;
    serving_pid = getpid();
}

void meter_end_serving(const struct mockd *cluster)
{
    /* A forked child has a copy of the ledger. */
    if (cluster == NULL || serving_pid != getpid())
        return;

    FILE *report = open_report();

    LIST_FOR_EACH (const struct ledger_queue, queue, &cluster->ledger->queues, in_list) {
        fprintf(report, "queue %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", queue->totals.created,
                queue->totals.reached_client, queue->totals.in_state[LEDGER_COMPLETED]);
    }
    fclose(report);
    if (latest_cluster == cluster)
        latest_cluster = NULL;
}

[[gnu::destructor]] static void end_serving_at_exit(void)
{
    meter_end_serving(latest_cluster);
}
