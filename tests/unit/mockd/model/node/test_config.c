/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/config.h"
#include "mockd/model/node/config_file.h"
#include "tests/support/byte_strings.h"

TEST_NO_FIXTURE(config_line_sets_parameter)
{
    static const struct {
        const char *line;
        enum config_name name;
        const char *shown;
    } rows[] = {
        {"timeout 30", CONFIG_TIMEOUT, "30"},
        {"  PORT\t7712 \r", CONFIG_PORT, "7712"},
        {"bind 127.0.0.1 10.0.0.1", CONFIG_BIND, "127.0.0.1 10.0.0.1"},
        {"requirepass 'a b'", CONFIG_REQUIREPASS, "a b"},
        {"maxmemory 2mb", CONFIG_MAXMEMORY, "2097152"},
        {"appendonly Yes", CONFIG_APPENDONLY, "yes"},
        {"  # port x\n\ntimeout 5\ntcp-backlog 511\ntimeout 6", CONFIG_TIMEOUT, "6"},
    };

    FOR_EACH_ROW (i, rows) {
        struct config config;
        struct buffer shown = {0};

        config_init(&config);
        assert_true(config_apply_lines(&config, bytes_of(rows[i].line)));
        config_format(&config, rows[i].name, &shown);
        assert_bytes_equal_text(buffer_bytes(&shown), rows[i].shown);
        buffer_fini(&shown);
        config_fini(&config);
    }
}

TEST_NO_FIXTURE(parser_stops_at_first_invalid_line)
{
    static const char *const lines[] = {"frob 1", "port", "port 65536", "appendonly maybe", "bind \"a"};

    FOR_EACH_ROW (i, lines) {
        struct config config;
        const char *file = LINES("hz 20", lines[i], "hz 30");

        config_init(&config);
        assert_false(config_apply_lines(&config, bytes_of(file)));
        assert_int_equal(config_get_number(&config, CONFIG_HZ), 20);
        config_fini(&config);
    }
}

TEST_NO_FIXTURE(config_validation_fails_if_any_line_is_invalid)
{
    assert_true(config_lines_are_valid(bytes_of("")));
    assert_true(config_lines_are_valid(bytes_of("timeout 5\nhz 3\n")));
    assert_false(config_lines_are_valid(bytes_of("hz 3\ntimeout -1\n")));
    assert_true(config_lines_are_valid(bytes_of("appendfsync always\n"))); /* accepted but ignored */
    assert_false(config_lines_are_valid(bytes_of("requirepass a\"b\n")));
    assert_false(config_lines_are_valid(bytes_of("frob 1\nhz 3\n")));
    assert_false(config_lines_are_valid(bytes_of("port 7712\n"))); /* valid only in the config file */
}

RUN_TESTS
