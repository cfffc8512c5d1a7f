/* SPDX-License-Identifier: MIT */
/* Creates an in-memory cluster, which `scn bench` cannot measure. */
#include <mockd/lab.h>

int main(void)
{
    return mockd_lab_free(mockd_lab_new(NULL)) != 0;
}
