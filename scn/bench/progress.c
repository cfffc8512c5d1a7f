/* SPDX-License-Identifier: MIT */
#include "scn/bench/progress.h"

#include <stdio.h>
#include <unistd.h>

enum { LINE_WIDTH = 30 };

void progress_show(int run, int run_count)
{
    if (isatty(STDERR_FILENO))
        fprintf(stderr, "\rMeasuring: run %d of %d", run, run_count);
}

void progress_clear(void)
{
    if (isatty(STDERR_FILENO))
        fprintf(stderr, "\r%*s\r", LINE_WIDTH, "");
}
