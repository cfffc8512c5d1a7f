/* SPDX-License-Identifier: MIT */
/* Tests command-line parsing for mockd and disque-server. test_daemon_options.c and test_disque_server.c test
 * the same options on running daemons. */
#define print_error print_settings_error /* avoid a name clash with cmocka */
#include "mockd/host/daemon/disque_server.h"
#undef print_error
#include "tests/support/capture.h"

#include <inttypes.h>

struct row {
    const char *args[8];
    const char *expected;
};

static void describe_number(struct buffer *text, const char *name, int64_t value, int64_t defaults)
{
    if (value != defaults)
        buffer_printf(text, "%s=%" PRId64 " ", name, value);
}

static void describe_text(struct buffer *text, const char *name, const char *value, const char *defaults)
{
    if (value != NULL && (defaults == NULL || strcmp(value, defaults) != 0))
        buffer_printf(text, "%s=%s ", name, value);
}

#define NUMBER(field) describe_number(&text, #field, (int64_t)settings->field, (int64_t)defaults->field)
#define TEXT(field)   describe_text(&text, #field, settings->field, defaults->field)

/* Returns a string that lists the settings that differ from `defaults`. */
static const char *describe(const struct settings *settings, const struct settings *defaults)
{
    struct buffer text = {0};

    buffer_add_text(&text, "");
    NUMBER(cluster.nodes);
    NUMBER(cluster.base_port);
    NUMBER(cluster.seed);
    NUMBER(has_explicit_seed);
    NUMBER(cluster.no_join);
    NUMBER(cluster.clock);
    NUMBER(cluster.handler_timeout_us);
    NUMBER(cluster.idle_timeout_us);
    NUMBER(control_enabled);
    TEXT(listening.hosts);
    TEXT(listening.announced);
    NUMBER(listening.stop_on_shutdown);
    NUMBER(listening.has_bus);
    NUMBER(control_port);
    NUMBER(web_port);
    TEXT(web_hosts);
    TEXT(control_hosts);
    describe_number(&text, "speed_x1000", (int64_t)(settings->speed * 1000),
                    (int64_t)(defaults->speed * 1000));
    TEXT(directory);
    TEXT(log_path);
    TEXT(nodes_conf_name);
    TEXT(aof_name);
    NUMBER(ready_fd);
    NUMBER(daemonize);
    TEXT(pidfile);
    NUMBER(exit_with_parent);
    NUMBER(show_help);
    return free_after_test(text.data);
}

static char **row_argv(const struct row *row)
{
    return (char **)(uintptr_t)row->args;
}

/* ---- mockd ---- */

TEST_NO_FIXTURE(mockd_defaults_to_one_node_on_loopback)
{
    static const struct row no_args = {{NULL},
                                       "cluster.nodes=1 cluster.base_port=7711 cluster.seed=1 "
                                       "cluster.clock=1 listening.hosts=127.0.0.1,-::1 "
                                       "listening.stop_on_shutdown=1 control_port=-1 web_port=-1 "
                                       "control_hosts=127.0.0.1,-::1 "
                                       "nodes_conf_name=nodes.conf aof_name=disque.aof ready_fd=-1 "};
    const struct settings zeroed = {0};
    struct settings settings;

    settings_init(&settings);
    assert_true(settings_parse_args(&settings, row_argv(&no_args)));
    assert_string_equal(describe(&settings, &zeroed), no_args.expected);
}

TEST_NO_FIXTURE(each_option_sets_expected_fields)
{
    static const struct row rows[] = {
        {{"--nodes", "1000"}, "cluster.nodes=1000 "},
        {{"--port", "0"}, "cluster.base_port=0 "},
        {{"--port=0", "--seed=2"}, "cluster.base_port=0 cluster.seed=2 has_explicit_seed=1 "},
        {{"-h"}, "show_help=1 "},
        {{"--port", "65535"}, "cluster.base_port=65535 "},
        {{"--port", "65534", "--nodes", "2"}, "cluster.nodes=2 cluster.base_port=65534 "},
        {{"--port", "55535", "--bus", "yes"}, "cluster.base_port=55535 listening.has_bus=1 "},
        {{"--port", "55534", "--nodes", "2", "--bus", "yes"},
         "cluster.nodes=2 cluster.base_port=55534 listening.has_bus=1 "},
        {{"--bind", "localhost,-::1"}, "listening.hosts=localhost,-::1 "},
        {{"--announce", "cluster.example"}, "listening.announced=cluster.example "},

        /* Cluster options. An empty result means that the value is the default. */
        {{"--bus", "no"}, ""},
        {{"--joined", "no"}, "cluster.no_join=1 "},
        {{"--joined", "yes"}, ""},
        {{"--seed", "1"}, "has_explicit_seed=1 "},
        {{"--seed", "9223372036854775807"}, "cluster.seed=9223372036854775807 has_explicit_seed=1 "},
        {{"--nodes", "3", "--seed", "2", "--joined", "no"},
         "cluster.nodes=3 cluster.seed=2 has_explicit_seed=1 cluster.no_join=1 "},

        /* Either port enables control commands. */
        {{"--control", "0"}, "control_enabled=1 control_port=0 "},
        {{"--control", "65535"}, "control_enabled=1 control_port=65535 "},
        {{"--web", "0"}, "control_enabled=1 web_port=0 "},
        {{"--web-hosts", "a,b"}, "web_hosts=a,b "},
        {{"--control-bind", "::1"}, "control_hosts=::1 "},

        /* Clock 2 is MOCKD_CLOCK_MANUAL, and clock 3 is MOCKD_CLOCK_AUTO. */
        {{"--clock", "wall"}, ""},
        {{"--clock", "auto"}, "cluster.clock=3 "},
        {{"--clock", "manual", "--web", "0"}, "cluster.clock=2 control_enabled=1 web_port=0 "},
        {{"--handler-timeout", "1s"}, "cluster.handler_timeout_us=1000000 "},
        {{"--clock", "auto", "--idle-timeout", "50ms"}, "cluster.clock=3 cluster.idle_timeout_us=50000 "},
        {{"--clock", "auto", "--idle-timeout", "0s"}, "cluster.clock=3 cluster.idle_timeout_us=-1 "},
        {{"--speed", "0.001"}, "speed_x1000=1 "},
        {{"--speed", "1000"}, "speed_x1000=1000000 "},

        /* Files and process control */
        {{"--dir", "d"}, "directory=d "},
        {{"--log", "l"}, "log_path=l "},
        {{"--ready-fd", "2"}, "ready_fd=2 "},
        {{"--pidfile", "p", "--daemonize", "--exit-with-parent"},
         "daemonize=1 pidfile=p exit_with_parent=1 "},
    };
    struct settings settings;
    struct settings defaults;

    settings_init(&defaults);
    assert_true(settings_parse_args(&defaults, (char *[]){NULL}));
    FOR_EACH_ROW (i, rows) {
        settings_init(&settings);
        assert_true(settings_parse_args(&settings, row_argv(&rows[i])));
        assert_string_equal(describe(&settings, &defaults), rows[i].expected);
    }
}

#define HIGH_PORT "ports above 55535"

TEST_NO_FIXTURE(rejects_invalid_options)
{
    static const struct row rows[] = {
        {{"--nodes"}, "--nodes: missing value"},
        {{"--nodes", "0"}, "got \"0\""},
        {{"--nodes", "4294967297"}, "got \"4294967297\""},
        {{"--nodes", "99999999999999999999"}, "got \"99999999999999999999\""},
        {{"--nodes", "1001"}, "--nodes 1001 --port 7711: a cluster must have 1 to 1000"},
        {{"--port", ""}, "got \"\""},
        {{"--port", " 1"}, "got \" 1\""},
        {{"--port", "65536"}, "got \"65536\""},
        {{"--port", "55536", "--bus", "yes"}, "--nodes 1 --port 55536: " HIGH_PORT},
        {{"--port", "55535", "--nodes", "2", "--bus", "yes"}, "--nodes 2 --port 55535: " HIGH_PORT},
        {{"--port", "65535", "--nodes", "2"}, "--nodes 2 --port 65535: all node ports"},
        {{"--announce", "a:1"}, "got \"a:1\""},
        {{"--bus", "maybe"}, "got \"maybe\""},
        {{"--bus", "Yes"}, "got \"Yes\""},
        {{"--seed", "0"}, "got \"0\""},
        {{"--speed", "0.0009"}, "got \"0.0009\""},
        {{"--speed", "1000.1"}, "got \"1000.1\""},
        {{"--speed", "10x"}, "got \"10x\""},
        {{"--bind", ", "}, "got \", \""},
        {{"--dir", ""}, "got \"\""},
        {{"--ready-fd", "1023"}, "got \"1023\""}, /* not an open descriptor */

        /* Conflicting options and syntax errors */
        {{"--clock", "auto", "--speed", "1"}, "--clock wall"},
        {{"--clock", "manual"}, "--control or --web"},
        {{"--clock", "auto", "--bus", "yes"}, "--clock wall"},
        {{"--clock", "manual", "--bus", "yes", "--web", "0"}, "--clock wall"},
        {{"--exit-with-parent=no"}, "--exit-with-parent: takes no value"},
        {{"--log", "--exit-with-parent"}, "--log: missing value"},
        {{"--control", "0", "--frob"}, "unknown option: --frob"},
        {{"--exit-with-parent", "yes"}, "unknown option: yes"},
    };

    FOR_EACH_ROW (i, rows) {
        struct capture capture = capture_start();
        struct settings settings;
        bool parsed;

        settings_init(&settings);
        parsed = settings_parse_args(&settings, row_argv(&rows[i]));
        capture_stop(&capture);

        assert_false(parsed);
        assert_starts_with(capture.text, "mockd: ");
        assert_contains(capture.text, rows[i].expected);
    }
}

/* ---- disque-server ---- */

/* Parses the row's arguments as disque-server would and asserts that the expected settings result. */
static void assert_server_settings(const struct row *row, const struct settings *defaults)
{
    struct disque_server server;
    struct settings settings;

    settings_init(&settings);
    assert_int_equal(disque_server_parse_args(&server, &settings, row_argv(row)), DISQUE_SERVER_CONTINUE);
    assert_ptr_equal(settings.server, &server);
    assert_string_equal(describe(&settings, defaults), row->expected);
    disque_server_fini(&server);
}

TEST_NO_FIXTURE(disque_server_defaults_to_all_interfaces)
{
    static const struct row no_args = {
        {NULL},
        "cluster.nodes=1 cluster.base_port=7711 cluster.seed=7711 cluster.clock=1 listening.hosts=0.0.0.0 "
        "-:: "
        "listening.stop_on_shutdown=1 listening.has_bus=1 control_port=-1 web_port=-1 "
        "control_hosts=127.0.0.1,-::1 "
        "directory=. nodes_conf_name=nodes.conf aof_name=disque.aof ready_fd=-1 "};

    assert_server_settings(&no_args, &(struct settings){0});
}

TEST_NO_FIXTURE(disque_server_mode_also_accepts_mockd_options)
{
    static const struct row rows[] = {
        {{"--port", "7712"}, "cluster.base_port=7712 cluster.seed=7712 "},
        {{"--port", "55535"}, "cluster.base_port=55535 cluster.seed=55535 "},
        {{"--bind", "127.0.0.1", "::1"}, "listening.hosts=127.0.0.1 ::1 "},
        {{"--cluster-config-file", "n", "--appendfilename", "a"}, "nodes_conf_name=n aof_name=a "},
        {{"--pidfile", "p"}, ""},
        {{"--daemonize", "yes"}, "daemonize=1 pidfile=/var/run/disque.pid "},
        {{"--pidfile", "p", "--daemonize", "yes"}, "daemonize=1 pidfile=p "},
        {{"--seed", "5", "--port", "7712", "--nodes", "2"},
         "cluster.nodes=2 cluster.base_port=7712 cluster.seed=5 has_explicit_seed=1 "},
        {{"--port", "7712", "--control", "0", "--hz", "20"},
         "cluster.base_port=7712 cluster.seed=7712 "
         "control_enabled=1 control_port=0 "},
        {{"--bus", "no"}, "listening.has_bus=0 "},
        {{"--clock", "auto", "--announce", "a"},
         "cluster.clock=3 listening.announced=a listening.has_bus=0 "},
    };
    struct disque_server server;
    struct settings defaults;

    settings_init(&defaults);
    assert_int_equal(disque_server_parse_args(&server, &defaults, (char *[]){NULL}), DISQUE_SERVER_CONTINUE);
    FOR_EACH_ROW (i, rows)
        assert_server_settings(&rows[i], &defaults);
    disque_server_fini(&server);
}

TEST_NO_FIXTURE(disque_server_does_not_use_option_as_value)
{
    static const struct row row = {{"--log", "--exit-with-parent"}, "--log: missing value"};
    struct capture capture = capture_start();
    struct disque_server server;
    struct settings settings;
    int status;

    settings_init(&settings);
    status = disque_server_parse_args(&server, &settings, row_argv(&row));
    capture_stop(&capture);
    disque_server_fini(&server);
    assert_true(status > 0);
    assert_contains(capture.text, row.expected);
}

TEST_NO_FIXTURE(program_name_selects_disque_server_mode)
{
    assert_true(is_invoked_as_disque_server("disque-server"));
    assert_true(is_invoked_as_disque_server("/usr/bin/disque-server"));
    assert_false(is_invoked_as_disque_server("mockd"));
    assert_false(is_invoked_as_disque_server("disque-server/mockd"));
    assert_false(is_invoked_as_disque_server("my-disque-server"));
}

RUN_TESTS
