/* SPDX-License-Identifier: MIT */
/* Prints mockd's time and memory usage alongside reference values for real Disque. Timings vary between runs
 * and machines. */
#include "tests/bench/mockd/measurements.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

void require(bool condition, const char *message)
{
    if (condition)
        return;
    fprintf(stderr, "bench-mockd: %s\n", message);
    exit(1);
}

static double clock_us(clockid_t id)
{
    struct timespec now;

    clock_gettime(id, &now);
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

double cpu_us(void)
{
    return clock_us(CLOCK_PROCESS_CPUTIME_ID);
}

double wall_us(void)
{
    return clock_us(CLOCK_MONOTONIC);
}

double heap_bytes(void)
{
    struct mallinfo2 info = mallinfo2();

    return (double)(info.uordblks + info.hblkhd);
}

void measurements_group(const char *heading)
{
    printf("\n%-50s %14s %16s\n", heading, "measured", "real Disque");
}

static void print_cell(int width, double value, const char *unit)
{
    char cell[32] = "-";
    int digits = value >= 100 ? 0 : value >= 10 ? 1 : value >= 1 ? 2 : 3;

    if (value > 0)
        snprintf(cell, sizeof(cell), "%.*f %s", digits, value, unit);
    printf(" %*s", width, cell);
}

void measurements_row(const char *label, double measured, const char *unit, double disque)
{
    printf("%-50s", label);
    print_cell(14, measured, unit);
    print_cell(16, disque, unit);
    if (disque > 0)
        printf("  %.3gx", measured / disque);
    printf("\n");
    fflush(stdout);
}

int main(int argc, char **argv)
{
    require(argc == 2, "usage: bench-mockd MOCKD");
    measure_tcp(argv[1]); /* runs first, because fork is slow once this process has a large heap */
    measure_in_process();
    return 0;
}
