/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/node_set.h"
#include "tests/support/test.h"

/* The first 64 nodes are stored inline, so the set has members on both sides of that limit. */
static const size_t sorted_members[] = {3, 63, 64, 128, 700};

static struct node_set make_set(void)
{
    static const size_t unsorted_with_duplicate[] = {3, 64, 128, 63, 700, 3};
    struct node_set set = {0};

    FOR_EACH_ROW (i, unsorted_with_duplicate)
        node_set_add(&set, unsorted_with_duplicate[i]);
    return set;
}

TEST_NO_FIXTURE(iterates_members_in_ascending_order)
{
    struct node_set set = make_set();
    size_t visited = 0;

    NODE_SET_FOR_EACH (member, &set) {
        assert_int_equal(member, sorted_members[visited]);
        visited++;
    }
    assert_int_equal(visited, ARRAY_LEN(sorted_members));
    node_set_clear(&set);
}

TEST_NO_FIXTURE(contains_added_members_until_cleared)
{
    struct node_set set = make_set();

    assert_int_equal(node_set_size(&set), ARRAY_LEN(sorted_members));
    assert_true(node_set_has(&set, 128));
    assert_false(node_set_has(&set, 127));
    assert_false(node_set_has(&set, 100000)); /* beyond the allocated storage */

    node_set_clear(&set);
    assert_true(node_set_is_empty(&set));
}

RUN_TESTS
