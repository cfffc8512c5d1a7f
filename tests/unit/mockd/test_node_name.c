/* SPDX-License-Identifier: MIT */
/* Tests the names that stand for nodes and passwords in logs and recordings. */
#include "mockd/base/node_name.h"
#include "mockd/base/passwords.h"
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

/* In these commands, an argument is a password if and only if it starts with "secret". */
TEST_NO_FIXTURE(detects_password_arguments)
{
    static const char *const rows[] = {
        "AUTH secret",
        "auth secret-user secret",
        "HELLO 3 AUTH secret-user secret",
        "hello 3 SETNAME me auth secret-user secret",
        "CONFIG SET requirepass secret",
        "config set REQUIREPASS secret",
        "CONFIG requirepass SET me",
        "CONFIG SET dir requirepass",
        "CONFIG GET requirepass maxclients",
        "ADDJOB auth body 0",
        "DEBUG SET requirepass x",
        "GETJOB FROM auth requirepass",
    };

    FOR_EACH_ROW (row, rows) {
        enum { ARGS_MAX = 20 };
        struct bytes args[ARGS_MAX];
        struct bytes rest = bytes_of(rows[row]);
        size_t count = 0;

        while (rest.size > 0)
            args[count++] = bytes_next_token(&rest, ' ');
        for (size_t i = 0; i < count; i++)
            assert_int_equal(is_password(args, i), bytes_has_prefix(args[i], "secret"));
    }
}

TEST_NO_FIXTURE(equal_passwords_share_placeholder)
{
    static const char *const passwords[] = {"one", "two", "one", "", "two", "One"};
    struct vars names = {0};
    struct buffer out = {0};

    FOR_EACH_ROW (i, passwords) {
        password_print_placeholder(&names, bytes_of(passwords[i]), &out);
        buffer_add_char(&out, ' ');
    }

    assert_string_equal(out.data, "password1 password2 password1 password3 password2 password4 ");
    buffer_fini(&out);
    vars_fini(&names);
}

RUN_TESTS
