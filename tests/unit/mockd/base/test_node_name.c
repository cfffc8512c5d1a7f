/* SPDX-License-Identifier: MIT */
#include "mockd/base/node_name.h"
#include "tests/support/test.h"

TEST_NO_FIXTURE(nodes_are_named_like_spreadsheet_columns)
{
    static const struct {
        int index;
        const char *name;
    } rows[] = {{0, "A"},   {25, "Z"},   {26, "AA"},   {51, "AZ"},
                {52, "BA"}, {701, "ZZ"}, {702, "AAA"}, {999, "ALL"}};

    FOR_EACH_ROW (i, rows) {
        char name[NODE_NAME_SIZE];

        node_name_format(rows[i].index, name);
        assert_string_equal(name, rows[i].name);
        assert_int_equal(node_name_parse(bytes_of(name)), rows[i].index);
    }
}

TEST_NO_FIXTURE(node_name_is_case_insensitive)
{
    assert_int_equal(node_name_parse(bytes_of("a")), 0);
    assert_int_equal(node_name_parse(bytes_of("aLl")), node_name_parse(bytes_of("ALL")));
}

TEST_NO_FIXTURE(node_name_must_be_alphabetic)
{
    static const char *const names[] = {"", "A1", "1", "A.b", "A ", "AAAAAAAA1"};

    FOR_EACH_ROW (i, names)
        assert_int_equal(node_name_parse(bytes_of(names[i])), -1);
}

TEST_NO_FIXTURE(index_of_long_name_does_not_overflow)
{
    const int names_of_up_to_five_letters = 12356630; /* 26 + 26^2 + ... + 26^5 */

    assert_int_equal(node_name_parse(bytes_of("AAAAAA")), names_of_up_to_five_letters);
    assert_int_equal(node_name_parse(bytes_of("AAAAAAAA")), INT_MAX);
}

RUN_TESTS
