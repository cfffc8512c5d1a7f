/* SPDX-License-Identifier: MIT */
/* Tests a program that has loaded another major version of hiredis. The linker wraps redisReaderGetReply. */
#include "disq/disq.h"
#include "tests/support/test.h"

#include <hiredis/hiredis.h>

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker requires this name */
int __wrap_redisReaderGetReply(redisReader *reader, void **reply);

/* Gives the other version's verdict on RESP3, which hiredis has accepted since 1.0. */
int __wrap_redisReaderGetReply(redisReader *reader, void **reply)
{
    return HIREDIS_MAJOR >= 1 ? REDIS_ERR : REDIS_OK;
}
/* NOLINTEND(bugprone-reserved-identifier) */

TEST_NO_FIXTURE(call_fails_and_names_required_version)
{
    struct disq *client = disq_new(&(struct disq_options){.nodes = "unix:./unused.sock"});

    assert_int_equal(disq_ping(client), DISQ_INVALID);
    assert_contains(disq_error_text(client), formatted("needs hiredis %d.%d", HIREDIS_MAJOR, HIREDIS_MINOR));
    disq_free(client);
}

RUN_TESTS
