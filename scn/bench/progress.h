/* SPDX-License-Identifier: MIT */
#ifndef SCN_BENCH_PROGRESS_H
#define SCN_BENCH_PROGRESS_H

/* A progress line on stderr, which appears only if that is a terminal. */

void progress_show(int run, int run_count);

/* Erases the line. Call this before printing anything else. */
void progress_clear(void);

#endif
