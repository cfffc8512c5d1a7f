/* SPDX-License-Identifier: MIT */
#include "mockd/node/node_set.h"
#include "tests/support/test.h"

/* The first 64 nodes are stored inline, so the test uses indexes on both sides of that limit. */
TEST_NO_FIXTURE(iterates_members_in_ascending_order)
{
    static const size_t indexes[] = {3, 64, 128, 63, 700, 3}, sorted[] = {3, 63, 64, 128, 700};
    struct node_set set = {0};
    size_t i = 0;

    for (size_t k = 0; k < ARRAY_LEN(indexes); k++)
        node_set_add(&set, indexes[k]);
    NODE_SET_FOR_EACH (index, &set)
        assert_int_equal(index, sorted[i++]);
    assert_int_equal(i, ARRAY_LEN(sorted));
    assert_int_equal(node_set_size(&set), ARRAY_LEN(sorted));
    assert_true(node_set_has(&set, 128));
    assert_false(node_set_has(&set, 127) || node_set_has(&set, 100000));
    node_set_clear(&set);
    assert_true(node_set_is_empty(&set));
}

RUN_TESTS
