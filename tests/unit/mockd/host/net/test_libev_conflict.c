/* SPDX-License-Identifier: MIT */
#include "mockd/serve.h"
#include "tests/support/test.h"

#include <event2/event.h>

/* Overrides libevent's function to simulate a program that also links against libev. */
const char *event_get_version(void)
{
    return "4.33";
}

TEST_NO_FIXTURE(libev_conflict_error_suggests_link_order)
{
    char error[300] = "";

    assert_null(mockd_serve(NULL, error, sizeof(error)));
    assert_contains(error, "-levent_core -lev");
}

RUN_TESTS
