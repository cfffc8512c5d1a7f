/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_OS_FAILED_TEST_H
#define MOCKD_HOST_OS_FAILED_TEST_H

/* What is printed and saved when a test fails or stalls. See mockd_server_print_failure in serve.h. */

#include "mockd/base/bytes.h"

#define FAILED_TEST_DIRECTORY "mockd-failures"

struct mockd;

/* Appends the users' text, which may be any bytes, to a file name. A dot precedes it unless it is the first
 * part. An empty part adds nothing. A file name has room for two parts, a number and an extension. */
void failed_test_add_name_part(struct bytes part, struct buffer *name);

/* Marks the recording as that of a failed test, and saves NAME.txt and NAME.scn in mockd-failures/. Appends
 * the printable text to show: the summary, or else the whole report and the reason why it was not saved. */
void failed_test_save(struct mockd *cluster, const char *name, struct buffer *out);

/* Adds the summary to `notice`, and prints it unless stderr is full. Can raise SIGPIPE. */
void failed_test_print_stall(const struct mockd *cluster, struct buffer *notice);

#endif
