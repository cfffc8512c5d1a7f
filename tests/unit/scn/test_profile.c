/* SPDX-License-Identifier: MIT */
/* Tests how `scn bench` reads a profile. The excerpts have the form that valgrind 3.19 writes. */
#include "scn/bench/prices.h"
#include "scn/bench/profile.h"
#include "tests/support/test.h"

static struct profile_cost parse(const char *profile, bool has_pauses)
{
    struct profile_cost cost;

    assert_true(profile_parse(bytes_of(profile), has_pauses, &cost));
    return cost;
}

TEST_NO_FIXTURE(process_of_mockd_is_recognized_by_its_program)
{
    assert_true(profile_is_of_mockd(bytes_of(LINES("pid: 7", "cmd:  /usr/bin/mockd supervise")), NULL));
    assert_true(profile_is_of_mockd(bytes_of("cmd:  /my bin/mockd-2 supervise"), "/my bin/mockd-2"));
    assert_false(profile_is_of_mockd(bytes_of("cmd:  ./driver /usr/bin/mockd"), "/usr/bin/mockd"));
    assert_false(profile_is_of_mockd(bytes_of("cmd:  mockd-worker mail"), "mockd"));
}

TEST_NO_FIXTURE(clock_read_has_its_price_and_is_no_system_call)
{
    struct profile_cost cost = parse(LINES("ob=/lib/libc.so.6", "fn=clock_gettime@@GLIBC_2.17", "0x10 1 3",
                                           "0x12 1 3", "0x12 1 0 3", "totals: 6 3"),
                                     false);

    assert_int_equal(cost.instructions, 3 * PRICE_CLOCK_READ);
    assert_int_equal(cost.system_calls, 0);
}

TEST_NO_FIXTURE(sched_getcpu_is_no_system_call)
{
    struct profile_cost cost =
        parse(LINES("ob=/lib/libc.so.6", "fn=sched_getcpu@@GLIBC_2.6", "0x10 1 3 3", "totals: 3 3"), false);

    assert_int_equal(cost.instructions, 3 * PRICE_GETCPU);
    assert_int_equal(cost.system_calls, 0);
}

TEST_NO_FIXTURE(system_calls_during_pause_are_not_counted)
{
    struct profile_cost cost = parse(
        LINES("ob=/lib/libc.so.6", "fn=epoll_ctl", "0x10 1 2", "0x10 1 0 7", "0x20 1 0 5", "totals: 2 12"),
        true);

    assert_int_equal(cost.system_calls, 2);
}

TEST_NO_FIXTURE(libmockd_costs_only_its_charges)
{
    struct profile_cost cost = parse(LINES("ob=/lib/libmockd.so.0.2.0", "fn=mockd_internal_meter_pause",
                                           "0x10 1 4", "cfn=__tls_get_addr", "calls=9 0x90 1", "0x10 1 48",
                                           "cfn=mockd_internal_charge_system_call", "calls=4 0x80 1",
                                           "0x14 1 8", "fn=mockd_internal_charge_system_call", "0x80 1 8",
                                           "ob=/lib/ld.so", "fn=__tls_get_addr", "0x90 1 48", "totals: 60"),
                                     true);

    assert_true(cost.has_libmockd);
    assert_int_equal(cost.instructions, 4 * PRICE_SYSTEM_CALL);
    assert_int_equal(cost.system_calls, 4);
}

TEST_NO_FIXTURE(library_with_similar_name_is_counted)
{
    struct profile_cost cost =
        parse(LINES("ob=/libmockd.so/libmockd_app.so", "fn=run", "0x10 1 4", "totals: 4"), true);

    assert_false(cost.has_libmockd);
    assert_int_equal(cost.instructions, 4);
}

RUN_TESTS
