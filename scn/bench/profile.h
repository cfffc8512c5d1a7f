/* SPDX-License-Identifier: MIT */
#ifndef SCN_BENCH_PROFILE_H
#define SCN_BENCH_PROFILE_H

/* Reads what a process cost from its callgrind profile. */

#include "mockd/base/bytes.h"

/* The options of callgrind that profile_parse requires. */
#define PROFILE_OPTIONS                                                                                      \
    "--collect-systime=yes", "--dump-instr=yes", "--compress-strings=no", "--compress-pos=no"

struct profile_cost {
    int64_t instructions;
    int64_t system_calls;
    bool has_libmockd; /* true if the shared library ran */
};

/* Computes the cost without libmockd, and with clock reads at their native price. `has_pauses` says whether
 * the program may have paused its count. Returns false if the profile is incomplete. */
bool profile_parse(struct bytes profile, bool has_pauses, struct profile_cost *cost);

/* Returns true if the process ran a program named mockd, or the one at `mockd_path`, which may be NULL. */
bool profile_is_of_mockd(struct bytes profile, const char *mockd_path);

#endif
