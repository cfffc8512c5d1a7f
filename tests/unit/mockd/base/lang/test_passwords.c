/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/passwords.h"
#include "tests/support/byte_strings.h"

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
        "CONFIG SET requirepass secret secret-too",
        "CONFIG SET requirepas secret",
        "CONFIG SET hz 10 masterauth secret",
        "CONFIG requirepass secret",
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
            assert_int_equal(i >= find_first_password(args, count), bytes_has_prefix(args[i], "secret"));
    }
}

TEST_NO_FIXTURE(equal_passwords_share_placeholder)
{
    static const char *const passwords[] = {"one", "two", "one", "", "two", "One"};
    struct vars names = {0};
    struct buffer out = {0};

    FOR_EACH_ROW (i, passwords) {
        buffer_add_text(&out, password_add(&names, bytes_of(passwords[i])));
        buffer_add_char(&out, ' ');
    }

    assert_string_equal(take_text(&out), "password1 password2 password1 password3 password2 password4 ");
    vars_fini(&names);
}

RUN_TESTS
