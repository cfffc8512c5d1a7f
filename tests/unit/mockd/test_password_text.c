/* SPDX-License-Identifier: MIT */
#include "mockd/lang/password_text.h"
#include "tests/support/byte_strings.h"

static void assert_redacted(const char *text, const char *expected)
{
    struct vars names = {0};
    struct arena arena = {0};
    struct bytes redacted = password_text_redact(&names, bytes_of(text), &arena);

    assert_string_equal(redacted.data, expected);
    assert_string_equal(password_text_redact(&names, redacted, &arena).data, expected);
    vars_fini(&names);
    arena_fini(&arena);
}

/* The passwords are too short to be replaced merely because they are known. */
TEST_NO_FIXTURE(marked_passwords_are_replaced)
{
    static const char *const rows[][2] = {
        {"cluster 1 config.requirepass=1 seed=1", "cluster 1 config.requirepass=password1 seed=1"},
        {"client w password=\"a \\\"b\" name=w", "client w password=\"password1\" name=w"},
        {"client w nodes=disque://:a@b@A,B/?name=w", "client w nodes=disque://:password1@A,B/?name=w"},
        {"redis://me:pw@host disque://pw@host", "redis://me:password1@host disque://password1@host"},
        {"client w passwrd=pw", "client w passwrd=password1"},
        {"'disque://:pw'", "'disque://:password1'"},
        {"A> auth me pw\nA.w>AUTH 'pw'", "A> auth password1 password2\nA.w>AUTH 'password2'"},
        {"A> AUTH \"pw", "A> AUTH password1"},
        {"A> \"AUTH pw\"", "A> \"password1\""},
        {"# A> CONFIG SET requirepass pw", "# A> CONFIG SET requirepass password1"},
        {"  [\"requirepass\", \"pw\"]", "  [\"requirepass\", \"password1\"]"},
        {"w: auth pw\nw: command AUTH pw", "w: auth password1\nw: command AUTH password1"},
        {"expect A HELLO 3 AUTH _ pw x2", "expect A HELLO 3 AUTH _ password1 x2"},
        {"after 1s fault A on AUTH pw x2 : close", "after 1s fault A on AUTH password1 x2 : close"},
        {"expect any AUTH pw within 1s", "expect any AUTH password1 within 1s"},
        {"A>> \"PING\\r\\nAUTH pw\\r\\n\"", "A>> \"PING\\r\\nAUTH password1\\r\\n\""},
        {"A>> \"*2\\r\\n$4\\r\\nAUTH\\r\\n$2\\r\\npw\\r\\n\"",
         "A>> \"*2\\r\\n$4\\r\\nAUTH\\r\\n$2\\r\\npassword1\\r\\n\""},
        {"sh -c 'redis-cli -a pw PING'", "sh -c 'redis-cli -a password1 PING'"},
        {"env REDISCLI_AUTH=pw t --password pw", "env REDISCLI_AUTH=password1 t --password password1"},
    };

    FOR_EACH_ROW (i, rows)
        assert_redacted(rows[i][0], rows[i][1]);
}

TEST_NO_FIXTURE(other_text_is_kept)
{
    static const char *const rows[] = {
        "",
        "# AUTH is per connection, and requirepass applies to all of them.",
        "A> ADDJOB auth body 0",
        "A> CONFIG GET requirepass",
        "A> AUTH $secret",
        "A>",
        "  [\"requirepass\", _]",
        "a.scn:2:4: auth takes one argument",
        "A> CONFIG SET requirepass \"\"",
        "fault A on AUTH : close",
        "fault A on AUTH conn=2 : close",
        "fault A on AUTH after 2 : close",
        "fault A on AUTH always : close",
        "fault A on AUTH optional : close",
        "fault A on AUTH 5% : close",
        "# A fault on AUTH fails the handshake.",
        "expect A AUTH ... x0",
        "cluster 1 config.requirepass= seed=1",
        "client w nodes=disque://a:7711/?name=w",
        "pytest -k auth tests -a --author=me",
        "redis-cli -a \"${PW}\"",
    };

    FOR_EACH_ROW (i, rows)
        assert_redacted(rows[i], rows[i]);
}

TEST_NO_FIXTURE(known_password_is_replaced_as_whole_word)
{
    assert_redacted("hunter2, hunter23 xhunter2 \\nhunter2\nA> AUTH hunter2",
                    "password1, hunter23 xhunter2 \\npassword1\nA> AUTH password1");
}

TEST_NO_FIXTURE(known_password_is_replaced_in_escaped_form)
{
    assert_redacted("A> AUTH 'hun\"ter'\n\"hun\\\"ter\"", "A> AUTH 'password1'\n\"password1\"");
}

TEST_NO_FIXTURE(placeholder_has_no_number_without_table)
{
    struct arena arena = {0};

    assert_string_equal(password_text_redact_marked(NULL, bytes_of("expect A AUTH pw"), &arena).data,
                        "expect A AUTH (password)");
    arena_fini(&arena);
}

RUN_TESTS
