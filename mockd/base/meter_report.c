/* SPDX-License-Identifier: MIT */
#include "mockd/base/meter_report.h"

#include <stdio.h>
#include <stdlib.h>

void meter_report_in_memory_cluster(void)
{
    const char *path = getenv(METER_REPORT_VARIABLE);
    FILE *report = path != NULL ? fopen(path, "ae") : NULL;

    if (report == NULL)
        return;
    fputs(METER_IN_MEMORY "\n", report);
    fclose(report);
}
