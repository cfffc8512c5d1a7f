/* SPDX-License-Identifier: MIT */
/* Fails on purpose, to show what the cmocka helper in docs/c-library.md prints. The report is longer than the
 * 1,024 bytes at which cmocka truncates its own messages. */
#include "tests/support/test.h"

#include <event2/event.h>
#include <mockd/clock.h>
#include <stdio.h>

#include <documented_helper.h> /* extracted from the page by tests/CMakeLists.txt */

TEST_WITH(documented_test_passes, set_up, tear_down)
{
    queues_job_after_delay(state);
}

TEST_WITH(drains_queue_without_worker, set_up, tear_down, struct fixture *f)
{
    step(f, "produce A queue=mail count=10\nwait 1s\nfreeze C\ndrain mail within 1s");
}

RUN_TESTS
