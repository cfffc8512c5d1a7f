/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_SAVE_FILE_H
#define MOCKD_SERVER_SAVE_FILE_H

/* Which files a recording can be written to. */

#include "mockd/base/bytes.h"

/* Returns why mockd_save cannot write to this path, or NULL. Changes no file. */
const char *save_file_check(const char *path);

#endif
