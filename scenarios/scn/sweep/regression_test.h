/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_REGRESSION_TEST_H
#define SCN_SWEEP_REGRESSION_TEST_H

#include "mockd/base/bytes.h"

/* Appends a test that runs a command of a sweep with one of its faults: for Jest if that is a command of
 * Node, else for pytest. `title` is like "reply-lost at BLPOP 1", and `step` is for proxy_step_read. Appends
 * nothing if that needs no request: a test that only starts while connections are refused is not worth
 * keeping. */
void regression_test_write(struct buffer *out, const char *title, const char *step, char *const *argv);

#endif
