/* SPDX-License-Identifier: MIT */
/* Tests how the fault proxy parses Redis requests and names their commands. */
#include "scenarios/scn/proxy/command_name.h"
#include "scenarios/scn/proxy/proxy_step.h"
#include "scenarios/scn/proxy/redis_request.h"
#include "scenarios/scn/proxy/sha1.h"
#include "scenarios/scn/sweep/fault.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- Requests ---- */

static void assert_request(const char *sent, ssize_t size, size_t argc, const char *last)
{
    struct redis_request request = {0};

    assert_int_equal(redis_request_parse(&request, bytes_of(sent)), size);
    if (size > 0) {
        assert_int_equal(request.argc, argc);
        assert_true(argc == 0 || bytes_equal_text(request.argv[argc - 1], last));
    }
    redis_request_fini(&request);
}

TEST_NO_FIXTURE(parses_multibulk_and_inline_requests)
{
    assert_request("*2\r\n$3\r\nGET\r\n$1\r\na\r\nnext", 20, 2, "a");
    assert_request("SET a 'b c'\r\nnext", 13, 3, "b c");
    assert_request("PING\nnext", 5, 1, "PING");
    assert_request("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$0\r\n\r\nnext", 26, 3, "");
    assert_request("SET a ''\n", 9, 3, "");
    assert_request("*0\r\n", 4, 0, "");
    assert_request("\r\n", 2, 0, "");
    assert_request("*-1\r\n", 5, 0, "");
}

TEST_NO_FIXTURE(parser_consumes_nothing_from_incomplete_request)
{
    assert_request("", 0, 0, "");
    assert_request("*2\r\n$3\r\nGET\r\n$1\r\n", 0, 0, "");
    assert_request("*1\r\n$4\r\nPING\r", 0, 0, "");
    assert_request("PING", 0, 0, "");
    assert_request("*1048576\r\n", 0, 0, ""); /* maximum argument count */
}

TEST_NO_FIXTURE(malformed_request_is_protocol_error)
{
    assert_request("*1\r\n%3\r\nfoo\r\n", -1, 0, "");
    assert_request("*x\r\n", -1, 0, "");
    assert_request("SET a 'b\r\n", -1, 0, "");
    assert_request("*1\r\n$-1\r\n", -1, 0, "");
    assert_request("*\r\n", -1, 0, "");
    assert_request("*1048577\r\n", -1, 0, "");
}

TEST_NO_FIXTURE(inline_request_rejects_nul_byte)
{
    struct redis_request request = {0};

    assert_int_equal(redis_request_parse(&request, (struct bytes){"GET a\0b\n", 8}), -1);
    assert_int_equal(redis_request_parse(&request, (struct bytes){"GET a\n\0", 7}), 6);
    assert_int_equal(redis_request_parse(&request, (struct bytes){"*1\r\n$3\r\na\0b\r\n", 13}), 13);
    assert_int_equal(request.argv[0].size, 3);
    redis_request_fini(&request);
}

TEST_NO_FIXTURE(parser_discards_previous_arguments)
{
    struct redis_request request = {0};

    assert_int_equal(redis_request_parse(&request, bytes_of("SET a b c d e f g h i\n")), 22);
    assert_int_equal(request.argc, 10);
    assert_int_equal(redis_request_parse(&request, bytes_of("GET a\n")), 6);
    assert_int_equal(request.argc, 2);
    assert_true(bytes_equal_text(request.argv[0], "GET"));
    redis_request_fini(&request);
}

/* Redis closes the connection if an unterminated line exceeds 64 KB. */
TEST_NO_FIXTURE(overlong_line_is_protocol_error)
{
    static char line[65537];
    struct redis_request request = {0};

    memset(line, 'a', sizeof(line));
    for (int i = 0; i < 2; i++) {
        assert_int_equal(redis_request_parse(&request, (struct bytes){line, sizeof(line) - 1}), 0);
        assert_int_equal(redis_request_parse(&request, (struct bytes){line, sizeof(line)}), -1);
        line[0] = '*';
    }
    redis_request_fini(&request);
}

/* ---- Command names ---- */

/* The test vectors come from RFC 3174 and from sha1sum. */
TEST_NO_FIXTURE(sha1_matches_test_vectors)
{
    char text[SHA1_TEXT_SIZE];

    static const struct {
        size_t size;
        const char *text;
    } vectors[] = {/* sha1sum of the repeated alphabet, at lengths around block boundaries */
                   {1, "86f7e437faa5a7fce15d1ddcb9eaeaea377667b8"},
                   {55, "a617d006d1ca12671785098a19a87fe58443bde9"},
                   {56, "4ad5bb7ae3c4024768d364b77c52128ea3cffebe"},
                   {63, "fc8a5ab77259625085ead3ec96515b3b8d933fad"},
                   {64, "93249d4c2f8903ebf41ac358473148ae6ddd7042"},
                   {65, "cf2a63cc308225cf07b498d2309a01dd0df52f67"},
                   {119, "edd0f1133d0e4ca5f3e98bb7e0295f31d20d2cdb"},
                   {120, "23a58eee587aa1f50d19a969ab36a3fe3e88c393"},
                   {128, "3698f9beb7cdf5b1e1ce786672fb234143d4df89"},
                   {100000, "807fab54d72457cf4bf06cbd68d831f2a87fb08c"}};
    static char letters[100000];

    for (size_t i = 0; i < sizeof(letters); i++)
        letters[i] = (char)('a' + i % 26);
    for (size_t i = 0; i < ARRAY_LEN(vectors); i++) {
        sha1_hex((struct bytes){letters, vectors[i].size}, text);
        assert_string_equal(text, vectors[i].text);
    }
    sha1_hex(bytes_of("abc"), text);
    assert_string_equal(text, "a9993e364706816aba3e25717850c26c9cd0d89d");
    sha1_hex(bytes_of("abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq"), text);
    assert_string_equal(text, "84983e441c3bd26ebaae4aa1f95129e5e54670f1");
    sha1_hex(bytes_of(""), text);
    assert_string_equal(text, "da39a3ee5e6b4b0d3255bfef95601890afd80709");
}

/* Returns the command name for an EVAL or EVALSHA request with no keys and one argument. */
static struct bytes eval_name(struct scripts *scripts, struct arena *arena, const char *command,
                              const char *script, const char *argument)
{
    const struct bytes argv[] = {bytes_of(command), bytes_of(script), bytes_of("0"), bytes_of(argument)};

    return command_derive_name(scripts, arena, argv, ARRAY_LEN(argv));
}

TEST_NO_FIXTURE(eval_and_evalsha_share_script_name)
{
    struct scripts scripts = {0};
    struct arena arena = {0};
    char hash[SHA1_TEXT_SIZE];
    struct bytes name = eval_name(&scripts, &arena, "EVAL", "-- Adds a job.\nreturn 1", "x");

    sha1_hex(bytes_of("-- Adds a job.\nreturn 1"), hash);
    assert_true(bytes_has_prefix(name, "adds-a-job#"));
    assert_true(bytes_equal(eval_name(&scripts, &arena, "evalsha", hash, "x"), name));
    assert_true(command_matches(name, bytes_of("adds-a-job")));
    assert_false(command_matches(name, bytes_of("adds-a-job#0000")));
    arena_fini(&arena);
}

TEST_NO_FIXTURE(long_title_is_truncated_at_word_boundary)
{
    static const struct {
        const char *script, *title;
    } rows[] = {{"-- Adds a job to the queues of all", "adds-a-job-to-the-queues"},
                {"-- Adds a job to the mailbox", "adds-a-job-to-the"},
                {"-- Add it!\nreturn 1", "add-it"},
                {"\n  \n-- Take it\nreturn 1", "take-it"},
                {"--\n--", "script"}};
    struct scripts scripts = {0};
    struct arena arena = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_true(bytes_equal_text(
            command_get_base_name(eval_name(&scripts, &arena, "EVAL", rows[i].script, "x")), rows[i].title));
    arena_fini(&arena);
}

/* An EVALSHA request can be named after its script once SCRIPT LOAD has supplied the source. */
TEST_NO_FIXTURE(script_load_registers_script_name)
{
    const struct bytes load[] = {bytes_of("script"), bytes_of("load"), bytes_of("-- Take\nreturn 1")};
    struct scripts scripts = {0};
    struct arena arena = {0};
    char hash[SHA1_TEXT_SIZE];

    sha1_hex(load[2], hash);
    assert_true(bytes_equal_text(eval_name(&scripts, &arena, "evalsha", hash, "x"), "EVALSHA"));
    assert_true(bytes_equal_text(command_derive_name(&scripts, &arena, load, 3), "SCRIPT"));
    assert_true(bytes_has_prefix(eval_name(&scripts, &arena, "EVALSHA_RO", hash, "x"), "take#"));
    assert_true(bytes_has_prefix(
        eval_name(&scripts, &arena, "evalsha", command_uppercase(&arena, bytes_of(hash)).data, "x"),
        "take#"));
    assert_true(bytes_has_prefix(eval_name(&scripts, &arena, "eval_ro", "-- Look\nreturn 1", "x"), "look#"));
    arena_fini(&arena);
}

TEST_NO_FIXTURE(script_title_skips_license_header)
{
    static const struct {
        const char *script, *title;
    } rows[] = {
        {"-- This is free.\n-- Copyright Ada\n\n-- License: any\n\n-- dispatch(\nreturn 1", "dispatch"},
        {"-- copyright\n\n-- a", "a"},
        {"-- Licence\n\n-- b", "b"},
        {"-- license\n\n-- c", "c"},
        {"  -- licence\n\n\n-- d", "d"},
        {"-- Copyright Ada\nreturn 1", "copyright-ada"},  /* no other comment to use */
        {"local license = 1\n\n-- e", "local-license-1"}, /* code, not a license comment */
        {"-- Adds a job\n\n-- Copyright Ada\n\n-- f", "adds-a-job"},
    };
    struct scripts scripts = {0};
    struct arena arena = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_true(bytes_equal_text(
            command_get_base_name(eval_name(&scripts, &arena, "EVAL", rows[i].script, "x")), rows[i].title));
    arena_fini(&arena);
}

/* The first argument is a subcommand only if the script uses it as a string literal in a comparison. */
TEST_NO_FIXTURE(first_argument_can_select_subcommand)
{
    static const struct {
        const char *script, *argument;
        bool is_subcommand;
    } rows[] = {
        {"return a == 'take'", "take", true},
        {"return a==\"take\"", "take", true},
        {"return a ~= 'take-1_b' or 2", "take-1_b", true},
        {"return a == 'abcdefghijklmnopqrstuvwx'", "abcdefghijklmnopqrstuvwx", true},
        {"return a == 'abcdefghijklmnopqrstuvwxy'", "abcdefghijklmnopqrstuvwxy", false},
        {"return 'take' or a == 'take'", "take", true},
        {"return a == 'taken'", "take", false},
        {"return a == take", "take", false},
        {"return a = 'take'", "take", false},
        {"return a == 'take\"", "take", false},
        {"'take'", "take", false},
        {"return a == 'take", "take", false},
        {"return a == 'a b'", "a b", false},
        {"return a == ''", "", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct scripts scripts = {0};
        struct arena arena = {0};
        struct bytes name = eval_name(&scripts, &arena, "EVAL", rows[i].script, rows[i].argument);
        const char *colon = memchr(name.data, ':', name.size);

        if ((colon != NULL) != rows[i].is_subcommand ||
            (colon != NULL && strcmp(colon + 1, rows[i].argument) != 0))
            fail_msg("script %s has unexpected name %.*s", rows[i].script, BYTES_ARG(name));
        arena_fini(&arena);
    }
}

TEST_NO_FIXTURE(command_names_can_be_abbreviated)
{
    static const struct {
        const char *names[5], *shortened[5];
    } rows[] = {
        {{"take#1111:fetch", "take#1111:ack", "add#3333:all", "GET", "take#1111"},
         {"take:fetch", "take:ack", "add", "GET", "take"}},
        {{"take#1111:fetch", "take#2222:fetch", "take#2222:ack", "add#3333", "add#3334"},
         {"take#1111", "take#2222:fetch", "take#2222:ack", "add#3333", "add#3334"}},
        {{"BRPOP:a", "BRPOP:b:c", "BLPOP:a", "BLPOP:a", "GET"},
         {"BRPOP:a", "BRPOP:b:c", "BLPOP", "BLPOP", "GET"}},
    };
    static const struct {
        const char *name, *wanted;
        bool matches;
    } wanted[] = {
        {"take#1111:fetch", "take", true},
        {"take#1111:fetch", "take#1111", true},
        {"take#1111:fetch", "take:fetch", true},
        {"take#1111:fetch", "take#1111:fetch", true},
        {"take#1111:fetch", "take#2222", false},
        {"take#1111:fetch", "take:ack", false},
        {"take#1111:fetch", "fetch", false},
        {"take#1111", "take:fetch", false},
        {"take#1111", "tak", false},
        {"GET", "GET", true},
        {"GET", "GET#1111", false},
        {"BRPOP:a:b", "BRPOP", true},
        {"BRPOP:a:b", "BRPOP:a:b", true},
        {"BRPOP:a:b", "BRPOP:a", false},
        {"GET", "SET", false},
        {"take#1111:fetch", "take#2222:fetch", false},
    };
    struct arena arena = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct bytes names[5];

        for (size_t name = 0; name < 5; name++)
            names[name] = bytes_of(rows[i].names[name]);
        for (size_t name = 0; name < 5; name++)
            assert_true(
                bytes_equal_text(command_shorten(&arena, names[name], names, 5), rows[i].shortened[name]));
    }
    for (size_t i = 0; i < ARRAY_LEN(wanted); i++)
        if (command_matches(bytes_of(wanted[i].name), bytes_of(wanted[i].wanted)) != wanted[i].matches)
            fail_msg("%s should%s match %s", wanted[i].name, wanted[i].matches ? "" : " not",
                     wanted[i].wanted);
    assert_true(command_is_script(bytes_of("take#1111")));
    assert_false(command_is_script(bytes_of("GET")));
    assert_true(bytes_equal_text(command_get_base_name(bytes_of("take#1111:fetch")), "take"));
    assert_true(bytes_equal_text(command_uppercase(&arena, bytes_of("xAdd-1")), "XADD-1"));
    arena_fini(&arena);
}

/* The command name must stay the same even if a client shuffles its keys or includes a random ID in them. */
TEST_NO_FIXTURE(derived_name_of_blocking_pop_includes_key)
{
    static const struct {
        const char *request, *name;
    } rows[] = {
        {"brpop orders 1", "BRPOP:orders"},
        {"BRPOP urgent orders mail 0", "BRPOP:mail"},
        {"BRPOP 6f1ed002-ab55-3bd5-9fee-d2b0b0b8bd1a.reply.celery.pidbox 1", "BRPOP:*.reply.celery.pidbox"},
        {"BLMOVE rq:queue:orders a LEFT RIGHT 1", "BLMOVE:rq:queue:orders"},
        {"BLMPOP 1 2 b a LEFT", "BLMPOP:b"},
        {"BZPOPMIN a,b 1", "BZPOPMIN:a_b"},
        {"BRPOP", "BRPOP"},
        {"RPOP orders", "RPOP"},
    };
    struct scripts scripts = {0};
    struct arena arena = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct bytes argv[8], rest = bytes_of(rows[i].request), name;
        size_t argc = 0;

        while (rest.size > 0)
            argv[argc++] = bytes_next_token(&rest, ' ');
        name = command_derive_name(&scripts, &arena, argv, argc);
        if (!bytes_equal_text(name, rows[i].name))
            fail_msg("request %s has unexpected name %.*s", rows[i].request, BYTES_ARG(name));
        assert_int_equal(command_is_pop(name), i + 1 < ARRAY_LEN(rows));
    }
    arena_fini(&arena);
}

/* The subcommand is the first argument after the keys. */
TEST_NO_FIXTURE(subcommand_detection_skips_keys)
{
    const struct bytes argv[] = {bytes_of("EVAL"),
                                 bytes_of("-- Queue\nif ARGV[1] == 'add' then return 1 end"), bytes_of("1"),
                                 bytes_of("orders"), bytes_of("add")};
    struct scripts scripts = {0};
    struct arena arena = {0};

    assert_non_null(strstr(command_derive_name(&scripts, &arena, argv, 5).data, ":add"));
    assert_null(strchr(command_derive_name(&scripts, &arena, argv, 4).data, ':'));
    arena_fini(&arena);
}

RUN_TESTS

/* ---- Faults ---- */

/* Parses a step and asserts that the proxy accepts it. */
static struct proxy_step parse_step(const char *text)
{
    struct buffer error = {0};
    struct proxy_step step;

    assert_true(proxy_step_parse(bytes_of(text), &step, &error));
    return step;
}

TEST_NO_FIXTURE(proxy_parses_every_supported_fault)
{
    for (size_t i = 0; fault_kind_at(i) != NULL; i++) {
        const struct fault_kind *kind = fault_kind_at(i);
        struct fault fault = {
            .kind = kind, .command = bytes_of("queue#12ab:take"), .after = i % 3, .nodes = bytes_of("A")};
        struct buffer text = {0};
        struct proxy_step step;

        if ((kind->scope & REAL_SERVER) == 0)
            continue;
        fault_print(&fault, &text);
        step = parse_step(text.data);
        assert_ptr_equal(fault_find(step.action->name), kind);
        assert_int_equal(step.action->workers_only, (kind->scope & WORKERS) != 0);
        assert_true(bytes_equal(step.command, fault.command));
        assert_int_equal(step.after, fault.after);
        buffer_fini(&text);
    }
    assert_int_equal(parse_step("refuse A for 1300ms").command.size, 0);
}
