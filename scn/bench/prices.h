/* SPDX-License-Identifier: MIT */
#ifndef SCN_BENCH_PRICES_H
#define SCN_BENCH_PRICES_H

/* The instructions that a call takes natively, for the calls that valgrind or libmockd-clock replaces. A
 * clock read is glibc's clock_gettime and the vDSO, and a system call is only glibc's wrapper.
 * docs/performance.md lists the prices and their sources. */

#ifdef __aarch64__
enum { PRICE_CLOCK_READ = 51, PRICE_TIME_CALL = PRICE_CLOCK_READ, PRICE_SYSTEM_CALL = 17 };
#else
enum { PRICE_CLOCK_READ = 84, PRICE_TIME_CALL = 8, PRICE_SYSTEM_CALL = 8 };
#endif

enum { PRICE_GETCPU = 14 }; /* glibc's sched_getcpu, which reads the thread's rseq area */

#endif
