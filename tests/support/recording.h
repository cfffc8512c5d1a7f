/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_RECORDING_H
#define TESTS_SUPPORT_RECORDING_H

#include "mockd/base/bytes.h"

/* Cluster bus messages captured from real Disque nodes, loaded from tests/recordings/NAME.txt. */
struct recording {
    size_t count;
    struct recorded {
        char *title; /* e.g. "+25 ms  A -> B on the link that A opened: MEET, 144 bytes" */
        struct buffer bytes;
    } *messages;
};

/* Loads the named recording. The working directory must be the root of the source tree. */
struct recording recording_load(const char *name);

void recording_fini(struct recording *recording);

#endif
