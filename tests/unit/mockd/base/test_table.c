/* SPDX-License-Identifier: MIT */
#include "mockd/base/table.h"

#include "tests/support/test.h"

TEST_NO_FIXTURE(values_keep_address_key_and_order)
{
    enum { COUNT = 1000 }; /* enough for the table to grow several times */
    struct table table = {0};

    for (int i = 0; i < COUNT; i++) {
        int *value = table_find_or_add(&table, (struct bytes){(const char *)&i, sizeof(i)}, sizeof(*value));

        assert_int_equal(*value, 0);
        *value = i;
    }

    for (int i = 0; i < COUNT; i++) {
        struct bytes key = {(const char *)&i, sizeof(i)};
        const int *value = table.values[i];

        assert_int_equal(*value, i);
        assert_ptr_equal(table_find(&table, key), value);
        assert_true(bytes_equal(table_get_key(value), key));
    }
    table_fini(&table);
}

TEST_NO_FIXTURE(key_is_added_once)
{
    struct table table = {0};

    assert_null(table_find(&table, bytes_of("mail")));
    assert_true(table_add_key(&table, bytes_of("mail")));
    assert_false(table_add_key(&table, bytes_of("mail")));
    assert_true(table_add_key(&table, bytes_of("")));
    table_fini(&table);
}

RUN_TESTS
