/* SPDX-License-Identifier: MIT */
#include "mockd/serve.h"
#include "tests/support/test.h"

#include <event2/event.h>
#include <string.h>

/* Overrides libevent's function as libev does. */
const char *event_get_version(void)
{
    return "4.33";
}

TEST_NO_FIXTURE(serve_fails_with_link_flags)
{
    char error[300] = "";

    assert_null(mockd_serve(NULL, error, sizeof(error)));
    assert_non_null(strstr(error, "-levent_core -lev"));
}

RUN_TESTS
