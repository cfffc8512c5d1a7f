/* SPDX-License-Identifier: MIT */
/* Tests what a report lists of a scenario. */
#include "scn/runner/redaction.h"
#include "scn/runner/scenario.h"
#include "tests/support/byte_strings.h"

#define HEADER "cluster 1\nclient w\n"

/* Returns the redacted source, followed by any parse error. */
static const char *get_listing(const char *source)
{
    struct scenario *scenario = parse_scenario("x.scn", bytes_of(source), 0);
    struct redaction redaction;
    struct buffer listing = {0};

    redaction_init_scenario(&redaction, scenario, NULL);
    buffer_add_bytes(&listing, redaction_apply(&redaction, scenario->source, &redaction.arena));
    buffer_add_bytes(&listing, buffer_bytes(&scenario->error));
    redaction_fini(&redaction);
    scenario_free(scenario);
    return take_text(&listing);
}

static void assert_listed_as(const char *steps, const char *expected)
{
    assert_string_equal(get_listing(formatted(HEADER "%s", steps)), formatted(HEADER "%s", expected));
}

/* The passwords are too short to be replaced merely because they are known. */
TEST_NO_FIXTURE(parsed_passwords_are_replaced)
{
    static const char *const rows[][2] = {
        {"client v password=\"a \\\"b\" name=v", "client v password=\"password1\" name=v"},
        {"client v nodes=disque://:a@b@A,B/?name=v", "client v nodes=disque://:password1@A,B/?name=v"},
        {"client v nodes=redis://me:pw@host", "client v nodes=redis://me:password1@host"},
        {"client v nodes=disque://pw@host", "client v nodes=disque://password1@host"},
        {"client v nodes='disque://:pw'", "client v nodes='disque://:password1'"},
        {"A> auth me pw\nA.w>AUTH 'pw'", "A> auth password1 password2\nA.w>AUTH 'password2'"},
        {"A> AUTH a\"b c\"", "A> AUTH password1"},
        {"A> \"AUTH pw\"", "A> \"password1\""},
        {"A> AUTHS pw", "A> password1 password2"},
        {"# A> CONFIG SET requirepass pw", "# A> CONFIG SET requirepass password1"},
        {"w: ping password=pw", "w: ping password=password1"},
        {"A>> \"AUTH\\r\\npw\\r\\n\"", "A>> \"password1\""},
        {"A>> \"*2\\r\\n$3\\r\\nAUTH\\r\\n$2\\r\\npw\"", "A>> \"password1\""},
        {"# sh -c 'redis-cli -a pw PING'", "# sh -c 'redis-cli -a password1 PING'"},
        {"# src/disque -a pw PING", "# src/disque -a password1 PING"},
        {"# ls disque/src -a pw", "# ls disque/src -a pw"},
        {"# CLI='redis-cli -a pw'", "# CLI='redis-cli -a password1'"},
        {"## A> AUTH pw", "## A> AUTH password1"},
        {"# note: password=pw", "# note: password=password1"},
        {"# restart with --requirepass pw", "# restart with --requirepass password1"},
        {"# Don't use --password pw", "# Don't use --password password1"},
        {"# It's redis-cli -a pw if it's up", "# It's redis-cli -a password1 if it's up"},
        {"A<\n  {\"requirepass\": \"pw\"}", "A<\n  {\"requirepass\": \"password1\"}"},
        {"wait 1s # password=pw", "wait 1s # password=password1"},
        {"# v: auth pw", "# v: auth password1"},
        {"# cluster 3 config.requirepass=pw", "# cluster 3 config.requirepass=password1"},
        {"# Uses disque://:pw@host", "# Uses disque://:password1@host"},
        {"A<\n  [\"requirepass\", \"pw\"]", "A<\n  [\"requirepass\", \"password1\"]"},
        {"w: auth pw\nw: command\tAUTH pw", "w: auth password1\nw: command\tAUTH password1"},
        {"expect A HELLO 3 AUTH _ pw x2", "expect A HELLO 3 AUTH _ password1 x2"},
        {"expect any AUTH \"x2\" within 1s", "expect any AUTH \"password1\" within 1s"},
        {"A>> \"PING\\r\\nAUTH pw\\r\\n\"", "A>> \"password1\""},
        {"A>> \"*2\\r\\n$4\\r\\nAUTH\\r\\n$2\\r\\npw\\r\\n\"", "A>> \"password1\""},
        {"A>> \"*2\\r\\n$4\\r\\nAUTH\\r\\n$9\\r\\npw\"", "A>> \"password1\""},
    };

    FOR_EACH_ROW (i, rows)
        assert_listed_as(rows[i][0], rows[i][1]);
}

TEST_NO_FIXTURE(password_of_cluster_is_replaced)
{
    assert_string_equal(get_listing("cluster 1 config.requirepass=1 seed=1"),
                        "cluster 1 config.requirepass=password1 seed=1");
    assert_string_equal(get_listing("cluster 1 'config.requirepass=a b'"),
                        "cluster 1 'config.requirepass=password1'");
}

TEST_NO_FIXTURE(other_text_is_kept)
{
    static const char *const rows[] = {
        "",
        "# AUTH is per connection, and requirepass applies to all of them.",
        "# A fault on AUTH fails the handshake.",
        "# Sets bypass=orders",
        "# CLI=\"unfinished",
        "A> ADDJOB auth body 0",
        "A> ADDJOB orders \"bypass=orders\" 0",
        "A> ADDJOB orders \"password=orders disque://:orders@host\" 0",
        "A>> \"ADDJOB auth body 0\\r\\n\"",
        "A> CONFIG GET requirepass\n  [\"requirepass\", _]",
        "A> PING\n  $secret\nA> AUTH $secret\nA> AUTH \"${secret}\"",
        "A> CONFIG SET requirepass \"\"",
        "fault A on AUTH conn=2 after 2 always optional : close",
        "fault A on AUTH 5% : close",
        "expect A AUTH ... x0",
        "client v password= nodes=disque://a:7711/?name=v",
    };

    FOR_EACH_ROW (i, rows)
        assert_listed_as(rows[i], rows[i]);
}

TEST_NO_FIXTURE(invalid_line_and_later_lines_are_not_shown)
{
    static const char *const rows[] = {
        "A> AUTH \"qz",
        "client v passwrd=qz",
        "after 1s fault A on AUTH qz x2 : close",
        "expect A AUTH x9qz",
        "produce A queue=mail password=qz",
        "wait 1s password=qz",
        "repeat password=qz",
        "password=qz",
        "disque://:qz@a-host-whose-name-is-longer-than-what-an-error-shows-of-a-step",
        "wait 10x\nA> AUTH qz",
    };

    FOR_EACH_ROW (i, rows) {
        const char *listing = get_listing(formatted(HEADER "%s", rows[i]));

        assert_contains(listing, HEADER "x.scn:3:");
        assert_not_contains(listing, "qz");
    }
}

TEST_NO_FIXTURE(invalid_reply_is_shown_without_value)
{
    assert_not_contains(get_listing(HEADER "w: ping\n  password=qz"), "qz");
}

TEST_NO_FIXTURE(known_password_is_replaced_as_whole_word)
{
    assert_listed_as("# hunter2, hunter23 xhunter2 \\nhunter2\nA> AUTH hunter2",
                     "# password1, hunter23 xhunter2 \\npassword1\nA> AUTH password1");
}

TEST_NO_FIXTURE(short_password_is_kept_elsewhere)
{
    assert_listed_as("A> AUTH mail\nA> QLEN mail", "A> AUTH password1\nA> QLEN mail");
}

TEST_NO_FIXTURE(longest_known_password_is_replaced)
{
    assert_listed_as("A> AUTH hunter hunter-2\n# hunter-2", "A> AUTH password1 password2\n# password2");
}

TEST_NO_FIXTURE(known_password_is_replaced_in_escaped_form)
{
    assert_listed_as("A> AUTH 'hun\"ter'\nA> PING \"hun\\\"ter\"",
                     "A> AUTH 'password1'\nA> PING \"password1\"");
}

TEST_NO_FIXTURE(known_password_is_replaced_in_percent_encoded_form)
{
    assert_listed_as("A> AUTH p@ss/w%rd\n# x%3Ap%40ss%2fw%25rd", "A> AUTH password1\n# x%3Apassword1");
    assert_listed_as("client v nodes=disque://:p%40ssword@A\n# p@ssword",
                     "client v nodes=disque://:password1@A\n# password1");
}

RUN_TESTS
