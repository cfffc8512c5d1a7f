/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_GO_FLAGS_H
#define SCN_SWEEP_GO_FLAGS_H

/* Adds -count=1 to GOFLAGS in scn's environment, which the test inherits. Otherwise, `go test` would answer
 * repeated runs from its cache. Keeps the user's flags, including those saved with `go env -w`. */
void go_flags_disable_test_cache(void);

#endif
