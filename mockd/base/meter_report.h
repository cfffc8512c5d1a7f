/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_METER_REPORT_H
#define MOCKD_BASE_METER_REPORT_H

/* How a program that serves its own cluster reports to `scn bench`; see mockd/host/net/meter.h.
 *
 * The variable names a file. A process appends a line with METER_SERVING or METER_UNSUPPORTED for each
 * cluster that it serves, and later a line "queue CREATED RECEIVED COMPLETED" with the numbers of jobs in
 * each of its queues. */

#define METER_REPORT_VARIABLE "SCN_BENCH_REPORT"
#define METER_SERVING         "serving"
#define METER_UNSUPPORTED     "unsupported" /* libmockd was built without valgrind's headers */

#endif
