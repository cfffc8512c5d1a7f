/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_SAVE_FILE_H
#define MOCKD_SERVER_SAVE_FILE_H

/* Validates the destination path of a recording. */

#include "mockd/base/bytes.h"

/* Checks that mockd_save can write to `path`, without modifying it. Returns an error message or NULL. */
const char *save_file_check(const char *path);

#endif
