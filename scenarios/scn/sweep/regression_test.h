/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_REGRESSION_TEST_H
#define SCN_SWEEP_REGRESSION_TEST_H

#include "mockd/base/bytes.h"

/* Appends a regression test that runs `argv` with the fault in `step`. Generates a Jest test for Node.js
 * commands and a pytest test otherwise. `title` is the trial's title, e.g. "reply-lost at BLPOP 1". Appends
 * nothing unless `step` is a `fault` step, because the other steps only refuse connections at startup, which
 * is not worth a regression test. */
void regression_test_write(struct buffer *out, const char *title, const char *step, char *const *argv);

#endif
