/* SPDX-License-Identifier: MIT */
/* What the command lines of mockd and disque-server mean. test_daemon_options.c and test_disque_server.c try
 * them on running daemons. */
#define print_error print_settings_error /* cmocka has one too */
#include "mockd/server/disque_server.h"
#undef print_error
#include "tests/support/test.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct row {
    const char *words[8];
    const char *expected;
};

static void describe_number(struct buffer *text, const char *name, int64_t value, int64_t usual)
{
    if (value != usual)
        buffer_printf(text, "%s=%" PRId64 " ", name, value);
}

static void describe_text(struct buffer *text, const char *name, const char *value, const char *usual)
{
    if (value != NULL && (usual == NULL || strcmp(value, usual) != 0))
        buffer_printf(text, "%s=%s ", name, value);
}

/* Returns all settings that are not as usual. */
static char *describe(const struct settings *settings, const struct settings *usual)
{
#define NUMBER(field) describe_number(&text, #field, (int64_t)settings->field, (int64_t)usual->field)
#define TEXT(field)   describe_text(&text, #field, settings->field, usual->field)
    struct buffer text = {0};

    buffer_add_text(&text, "");
    NUMBER(cluster.nodes);
    NUMBER(cluster.base_port);
    NUMBER(cluster.seed);
    NUMBER(is_seed_given);
    NUMBER(cluster.no_join);
    NUMBER(cluster.clock);
    NUMBER(cluster.idle_timeout_us);
    NUMBER(cluster.check_delivery);
    NUMBER(cluster.record);
    NUMBER(takes_steps);
    TEXT(listening.hosts);
    TEXT(listening.announced);
    NUMBER(listening.ends_loop);
    NUMBER(listening.has_bus);
    NUMBER(control_port);
    NUMBER(web_port);
    TEXT(web_hosts);
    TEXT(control_hosts);
    describe_number(&text, "thousandths", (int64_t)(settings->speed * 1000), (int64_t)(usual->speed * 1000));
    TEXT(directory);
    TEXT(log_path);
    TEXT(nodes_conf_name);
    TEXT(jobs_name);
    TEXT(record_path);
    NUMBER(ready_fd);
    NUMBER(is_background);
    TEXT(pidfile);
    NUMBER(is_bound_to_parent);
    NUMBER(shows_help);
    return text.data;
}

/* Standard error goes to a file until end_errors. */
struct errors {
    FILE *file;
    int before;
};

static struct errors begin_errors(void)
{
    struct errors errors = {tmpfile(), dup(STDERR_FILENO)};

    assert_non_null(errors.file);
    dup2(fileno(errors.file), STDERR_FILENO);
    return errors;
}

static void end_errors(const struct errors *errors, char *text, size_t size)
{
    dup2(errors->before, STDERR_FILENO);
    close(errors->before);
    rewind(errors->file);
    text[fread(text, 1, size - 1, errors->file)] = '\0';
    fclose(errors->file);
}

static void assert_text(const struct row *row, char *text)
{
    if (strcmp(text, row->expected) != 0)
        fail_msg("%s %s %s: expected \"%s\", got \"%s\"", row->words[0], row->words[1], row->words[2],
                 row->expected, text);
}

static char **words_of(const struct row *row)
{
    return (char **)(uintptr_t)row->words;
}

/* ---- mockd ---- */

TEST_NO_FIXTURE(without_options_it_is_one_node_for_this_machine)
{
    static const struct row none = {
        {NULL},
        "cluster.nodes=1 cluster.base_port=7711 cluster.seed=1 listening.hosts=127.0.0.1,-::1 "
        "listening.ends_loop=1 listening.has_bus=1 control_port=-1 web_port=-1 control_hosts=127.0.0.1,-::1 "
        "nodes_conf_name=nodes.conf jobs_name=disque.aof ready_fd=-1 "};
    const struct settings nothing = {0};
    struct settings settings;
    char *text;

    settings_init(&settings);
    assert_true(settings_read_options(&settings, words_of(&none)));
    text = describe(&settings, &nothing);
    assert_text(&none, text);
    free(text);
}

TEST_NO_FIXTURE(each_option_changes_what_it_says)
{
#define STEPS "cluster.check_delivery=1 cluster.record=1 takes_steps=1 "
    static const struct row rows[] = {
        {{"--nodes", "1000"}, "cluster.nodes=1000 "},
        {{"--port", "0"}, "cluster.base_port=0 "},
        {{"--port=0", "--seed=2"}, "cluster.base_port=0 cluster.seed=2 is_seed_given=1 "},
        {{"-h"}, "shows_help=1 "},
        {{"--port", "55535"}, "cluster.base_port=55535 "},
        {{"--port", "55534", "--nodes", "2"}, "cluster.nodes=2 cluster.base_port=55534 "},
        {{"--port", "65535", "--bus", "no"}, "cluster.base_port=65535 listening.has_bus=0 "},
        {{"--port", "65534", "--nodes", "2", "--bus", "no"},
         "cluster.nodes=2 cluster.base_port=65534 listening.has_bus=0 "},
        {{"--bind", "localhost,-::1"}, "listening.hosts=localhost,-::1 "},
        {{"--announce", "cluster.example"}, "listening.announced=cluster.example "},
        {{"--bus", "yes"}, ""},
        {{"--joined", "no"}, "cluster.no_join=1 "},
        {{"--joined", "yes"}, ""},
        {{"--seed", "1"}, "is_seed_given=1 "},
        {{"--seed", "9223372036854775807"}, "cluster.seed=9223372036854775807 is_seed_given=1 "},
        {{"--nodes", "3", "--seed", "2", "--joined", "no"},
         "cluster.nodes=3 cluster.seed=2 is_seed_given=1 cluster.no_join=1 "},
        {{"--control", "0"}, STEPS "control_port=0 "},
        {{"--control", "65535"}, STEPS "control_port=65535 "},
        {{"--web", "0"}, STEPS "web_port=0 "},
        {{"--web-hosts", "a,b"}, "web_hosts=a,b "},
        {{"--control-bind", "::1"}, "control_hosts=::1 "},
        {{"--clock", "wall"}, ""},
        {{"--clock", "auto"}, "cluster.clock=2 listening.has_bus=0 "},
        {{"--clock", "manual", "--web", "0"}, "cluster.clock=1 " STEPS "listening.has_bus=0 web_port=0 "},
        {{"--clock", "auto", "--idle-timeout", "50ms"},
         "cluster.clock=2 cluster.idle_timeout_us=50000 listening.has_bus=0 "},
        {{"--clock", "auto", "--idle-timeout", "0s"},
         "cluster.clock=2 cluster.idle_timeout_us=-1 listening.has_bus=0 "},
        {{"--speed", "0.001"}, "thousandths=1 "},
        {{"--speed", "1000"}, "thousandths=1000000 "},
        {{"--dir", "d"}, "directory=d "},
        {{"--log", "l"}, "log_path=l "},
        {{"--record", "r"}, "cluster.record=1 record_path=r "},
        {{"--ready-fd", "2"}, "ready_fd=2 "},
        {{"--pidfile", "p", "--daemonize", "--exit-with-parent"},
         "is_background=1 pidfile=p is_bound_to_parent=1 "},
    };
    struct settings settings, usual;

    settings_init(&usual);
    assert_true(settings_read_options(&usual, (char *[]){NULL}));
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char *text;

        settings_init(&settings);
        assert_true(settings_read_options(&settings, words_of(&rows[i])));
        text = describe(&settings, &usual);
        assert_text(&rows[i], text);
        free(text);
    }
}

TEST_NO_FIXTURE(an_option_that_is_wrong_is_explained)
{
#define HIGH_PORT "ports above 55535"
    static const struct row rows[] = {
        {{"--nodes"}, "--nodes: missing value"},
        {{"--nodes", "0"}, "got \"0\""},
        {{"--nodes", "4294967297"}, "got \"4294967297\""},
        {{"--nodes", "99999999999999999999"}, "got \"99999999999999999999\""},
        {{"--nodes", "1001"}, "--nodes 1001 --port 7711: a cluster must have 1 to 1000 nodes\n"},
        {{"--port", ""}, "got \"\""},
        {{"--port", " 1"}, "got \" 1\""},
        {{"--port", "65536"}, "got \"65536\""},
        {{"--port", "55536"}, "--nodes 1 --port 55536: " HIGH_PORT},
        {{"--port", "55535", "--nodes", "2"}, "--nodes 2 --port 55535: " HIGH_PORT},
        {{"--port", "65535", "--nodes", "2", "--bus", "no"},
         "--nodes 2 --port 65535: all node ports must be between 1 and 65535\n"},
        {{"--announce", "a:1"}, "got \"a:1\""},
        {{"--bus", "maybe"}, "got \"maybe\""},
        {{"--bus", "Yes"}, "got \"Yes\""},
        {{"--seed", "0"}, "got \"0\""},
        {{"--speed", "0.0009"}, "got \"0.0009\""},
        {{"--speed", "1000.1"}, "got \"1000.1\""},
        {{"--speed", "10x"}, "got \"10x\""},
        {{"--bind", ", "}, "got \", \""},
        {{"--dir", ""}, "got \"\""},
        {{"--ready-fd", "1023"}, "got \"1023\""},
        {{"--clock", "auto", "--speed", "1"}, "--clock wall"},
        {{"--clock", "manual"}, "--control or --web"},
        {{"--clock", "auto", "--bus", "yes"}, "--clock wall"},
        {{"--clock", "manual", "--bus", "yes", "--web", "0"}, "--clock wall"},
        {{"--control", "0", "--frob"}, "unknown option: --frob; see --help\n"},
        {{"--exit-with-parent", "yes"}, "unknown option: yes; see --help\n"},
    };
    char text[512];

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct errors errors = begin_errors();
        struct settings settings;
        bool is_read;

        settings_init(&settings);
        is_read = settings_read_options(&settings, words_of(&rows[i]));
        end_errors(&errors, text, sizeof(text));
        assert_false(is_read);
        assert_memory_equal(text, "mockd: ", 7);
        assert_non_null(strstr(text, rows[i].expected));
    }
}

/* ---- disque-server ---- */

/* Describes what it reads from these words. */
static void assert_server_reads(const struct row *row, const struct settings *usual)
{
    struct disque_server server;
    struct settings settings;
    char *text;

    settings_init(&settings);
    assert_int_equal(disque_server_read(&server, &settings, words_of(row)), -1);
    assert_ptr_equal(settings.server, &server);
    text = describe(&settings, usual);
    assert_text(row, text);
    free(text);
    disque_server_fini(&server);
}

TEST_NO_FIXTURE(without_options_disque_server_is_one_node_for_all_machines)
{
    static const struct row none = {
        {NULL},
        "cluster.nodes=1 cluster.base_port=7711 cluster.seed=7711 listening.hosts=0.0.0.0 -:: "
        "listening.ends_loop=1 listening.has_bus=1 control_port=-1 web_port=-1 control_hosts=127.0.0.1,-::1 "
        "directory=. nodes_conf_name=nodes.conf jobs_name=disque.aof ready_fd=-1 "};

    assert_server_reads(&none, &(struct settings){0});
}

TEST_NO_FIXTURE(disque_server_takes_its_own_options_and_those_of_mockd)
{
    static const struct row rows[] = {
        {{"--port", "7712"}, "cluster.base_port=7712 cluster.seed=7712 "},
        {{"--port", "55535"}, "cluster.base_port=55535 cluster.seed=55535 "},
        {{"--bind", "127.0.0.1", "::1"}, "listening.hosts=127.0.0.1 ::1 "},
        {{"--cluster-config-file", "n", "--appendfilename", "a"}, "nodes_conf_name=n jobs_name=a "},
        {{"--pidfile", "p"}, ""},
        {{"--daemonize", "yes"}, "is_background=1 pidfile=/var/run/disque.pid "},
        {{"--pidfile", "p", "--daemonize", "yes"}, "is_background=1 pidfile=p "},
        {{"--seed", "5", "--port", "7712", "--nodes", "2"},
         "cluster.nodes=2 cluster.base_port=7712 cluster.seed=5 is_seed_given=1 "},
        {{"--port", "7712", "--control", "0", "--hz", "20"},
         "cluster.base_port=7712 cluster.seed=7712 " STEPS "control_port=0 "},
        {{"--clock", "auto", "--announce", "a"},
         "cluster.clock=2 listening.announced=a listening.has_bus=0 "},
    };
    struct disque_server server;
    struct settings usual;

    settings_init(&usual);
    assert_int_equal(disque_server_read(&server, &usual, (char *[]){NULL}), -1);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_server_reads(&rows[i], &usual);
    disque_server_fini(&server);
}

TEST_NO_FIXTURE(only_its_own_name_makes_mockd_a_disque_server)
{
    assert_true(disque_server_is("disque-server"));
    assert_true(disque_server_is("/usr/bin/disque-server"));
    assert_false(disque_server_is("mockd"));
    assert_false(disque_server_is("disque-server/mockd"));
    assert_false(disque_server_is("my-disque-server"));
}

RUN_TESTS
