/* SPDX-License-Identifier: MIT */
#include "mockd/base/pool.h"

#include "tests/support/test.h"

/* The sanitizers report a chunk that is freed too early, or never. */
TEST_NO_FIXTURE(objects_keep_contents_until_freed)
{
    enum { COUNT = 2000 }; /* the sizes range from 1 byte to more than a chunk shares */
    static unsigned char *objects[COUNT];
    struct pool pool = {0};

    for (size_t i = 0; i < COUNT; i++) {
        objects[i] = pool_alloc(&pool, i + 1);
        assert_int_equal((uintptr_t)objects[i] % sizeof(void *), 0);
        memset(objects[i], (unsigned char)i, i + 1);
    }
    pool_fini(&pool);

    for (size_t i = 0; i < COUNT; i++) {
        assert_int_equal(objects[i][0], (unsigned char)i);
        assert_int_equal(objects[i][i], (unsigned char)i);
        pool_free(objects[i]);
    }
}

RUN_TESTS
