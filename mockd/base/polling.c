/* SPDX-License-Identifier: MIT */
#include "mockd/base/polling.h"

bool is_polling_command(struct bytes name)
{
    static const char *const commands[] = {"GETJOB", "QSTAT", "HELLO", "PING", "INFO", "CLUSTER"};

    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        if (bytes_equal_text_nocase(name, commands[i]))
            return true;
    }
    return false;
}
