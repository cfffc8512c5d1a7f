/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_COMMAND_GETJOB_H
#define MOCKD_MODEL_COMMAND_GETJOB_H

#include "mockd/base/bytes.h"

struct getjob {
    bool is_nohang;
    bool with_counters;
    int64_t timeout_ms;
    int64_t count;
    const struct bytes *queues;
    size_t queue_count;
};

/* Stores GETJOB's options and queue names in `get`. Returns NULL on success, or an error reply. */
const char *getjob_parse(struct getjob *get, const struct bytes *argv, size_t argc);

#endif
