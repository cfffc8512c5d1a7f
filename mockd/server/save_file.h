/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_SAVE_FILE_H
#define MOCKD_SERVER_SAVE_FILE_H

/* Saves a recording to a file. */

#include "mockd/base/bytes.h"

struct mockd;

enum {
    SAVE_FILE_ERROR_SIZE = 280
}; /* buffer size for a message from mockd_save; longer ones are truncated */

/* Checks that mockd_save can write to `path`, without modifying it. Returns an error message or NULL. */
const char *save_file_check(const char *path);

#endif
