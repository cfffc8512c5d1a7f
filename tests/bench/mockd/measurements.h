/* SPDX-License-Identifier: MIT */
#ifndef TESTS_BENCH_MOCKD_MEASUREMENTS_H
#define TESTS_BENCH_MOCKD_MEASUREMENTS_H

/* Table output and measurement helpers for bench-mockd. */

#include <stdbool.h>
#include <stdint.h>

/* Prints the heading for a group of rows. */
void measurements_group(const char *heading);

/* Prints one result. `disque` is the corresponding value for real Disque 1.0-rc1, or 0 if unknown. */
void measurements_row(const char *label, double measured, const char *unit, double disque);

/* Return the process's CPU time and the monotonic clock's time, in microseconds. */
double cpu_us(void);
double wall_us(void);

/* Returns the number of bytes currently allocated on the heap. */
double heap_bytes(void);

/* Prints `message` and exits if `condition` is false. */
void require(bool condition, const char *message);

/* Entry points of the two benchmark groups. `mockd` is the path to the daemon's executable. */
void measure_in_process(void);
void measure_tcp(const char *mockd);

#endif
