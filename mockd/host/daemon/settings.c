/* SPDX-License-Identifier: MIT */
#include "mockd/host/daemon/settings.h"

#include "mockd/base/duration.h"
#include "mockd/base/printable.h"
#include "mockd/host/os/cli.h"
#include "mockd/real/host/selection.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

bool print_error(const char *format, ...)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    va_list args;

    va_start(args, format);
    buffer_vprintf(&text, format, args);
    va_end(args);
    text_printf(stderr, "mockd: %s\n", text.data);
    return false;
}

static bool parse_number(const char *text, int min, int max, int *number)
{
    int64_t value;

    if (!is_digit(text[0]) || !bytes_to_integer(bytes_of(text), &value))
        return false;
    if (value < min || value > max)
        return false;
    *number = (int)value;
    return true;
}

/* ---- Option parsers (`field` points into struct settings) ---- */

static bool parse_node_count(const char *text, void *field)
{
    return parse_number(text, 1, INT16_MAX, field);
}

bool settings_parse_port(const char *text, void *field)
{
    return parse_number(text, 0, UINT16_MAX, field);
}

static bool parse_fd(const char *text, void *field)
{
    return parse_number(text, 0, INT16_MAX, field) && fcntl(*(int *)field, F_GETFD) >= 0;
}

/* Checks only that the host list is not empty. The listener validates each host when it binds. */
static bool parse_host_list(const char *text, void *field)
{
    return cli_parse_string(text, field) && text[strspn(text, ", ")] != '\0';
}

static bool parse_host(const char *text, void *field)
{
    return cli_parse_string(text, field) && address_is_valid_host(bytes_of(text));
}

static bool parse_yes_no(const char *text, void *field)
{
    return cli_parse_string(text, field) && (strcmp(text, "yes") == 0 || strcmp(text, "no") == 0);
}

static bool parse_speed(const char *text, void *field)
{
    char *end;
    double speed = strtod(text, &end);

    *(double *)field = speed;
    return *end == '\0' && clock_is_valid_speed(speed);
}

/* Parses a cluster option with the same parser as the control port's `new` command. */
static bool parse_cluster_option(const char *name, const char *text, void *field)
{
    struct mockd_options *cluster = field;
    struct mockd_options parsed = *cluster;
    struct step_outcome outcome;
    char option[64];
    char *config;

    /* The parser requires a node count before the options, so pass a dummy one and discard it afterward. */
    const char *const args[] = {"1", option};

    snprintf(option, sizeof(option), "%s=%s", name, text);
    if (mockd_options_parse(&parsed, &config, ARRAY_LEN(args), args, &outcome) != 0)
        return false;

    parsed.nodes = cluster->nodes;
    *cluster = parsed;
    return true;
}

static bool parse_joined_option(const char *text, void *field)
{
    return parse_cluster_option("joined", text, field);
}

static bool parse_seed(const char *text, void *field)
{
    return parse_cluster_option("seed", text, field);
}

static bool parse_clock(const char *text, void *field)
{
    return parse_cluster_option("clock", text, field);
}

static bool parse_handler_timeout(const char *text, void *field)
{
    return parse_cluster_option("handler_timeout", text, field);
}

static bool parse_idle_timeout(const char *text, void *field)
{
    return parse_cluster_option("idle_timeout", text, field);
}

#define FIELD(field) offsetof(struct settings, field)

/* clang-format off */
static const struct cli_option option_table[] = {
    {"--nodes",            "N",                "a positive integer",          "number of nodes (default 1)", parse_node_count, FIELD(cluster.nodes)},
    {"--port",             "PORT",             "a number from 0 to 65535",    "first of the nodes' consecutive ports, or 0 to pick free ports (default 7711)", settings_parse_port, FIELD(cluster.base_port)},
    {"--bind",             "ADDR",             "IP addresses or host names",  "comma-separated addresses for the nodes to listen on (default 127.0.0.1 and ::1)", parse_host_list, FIELD(listening.hosts)},
    {"--announce",         "HOST",             "a host name or IP address without a port", "host to advertise in HELLO and CLUSTER NODES (default: the first --bind address)", parse_host, FIELD(listening.announced)},
    {"--bus",              "yes|no",           "yes or no",                   "open the cluster bus on PORT + 10000 so that remote nodes can join (default no)", parse_yes_no, FIELD(bus)},
    {"--joined",           "yes|no",           "yes or no",                   "start with the nodes already joined into a cluster (default yes)", parse_joined_option, FIELD(cluster)},
    {"--seed",             "S",                "a number from 1 to 2^64 - 1", "random seed (default 1, but job IDs, and node IDs with --bus yes, vary between runs unless this is set)", parse_seed, FIELD(cluster)},
    {"--control",          "PORT",             "a number from 0 to 65535",    "control port for injecting faults and running checks with redis-cli, or 0 to pick a free port", settings_parse_port, FIELD(control_port)},
    {"--web",              "PORT",             "a number from 0 to 65535",    "port for the web UI, or 0 to pick a free port", settings_parse_port, FIELD(web_port)},
    {"--control-bind",     "ADDR",             "IP addresses or host names",  "addresses for the unauthenticated control port and web UI (default 127.0.0.1 and ::1)", parse_host_list, FIELD(control_hosts)},
    {"--web-hosts",        "NAME",             "host names",                  "comma-separated list of additional host names that the web UI accepts", cli_parse_string, FIELD(web_hosts)},
    {"--clock",            "wall|manual|auto", "wall, manual or auto",        "follow real time, advance only on request, or follow real time but skip in advance, drain and settle (default wall)", parse_clock, FIELD(cluster)},
    {"--speed",            "X",                "a number from 0.001 to 1000", "run the clock at X times real time (default 1)", parse_speed, FIELD(speed)},
    {"--handler-timeout",  "D",                DURATION_FORM,                 "duration, such as 1s, for which a held job keeps --clock auto from skipping (default: unlimited)", parse_handler_timeout, FIELD(cluster)},
    {"--idle-timeout",     "D",                DURATION_FORM,                 "make --clock auto also skip once all clients have been silent this long (default: never)", parse_idle_timeout, FIELD(cluster)},
    {"--dir",              "DIR",              "a path",                      "store node files in DIR, or in DIR/NAME with multiple nodes (default: in memory)", cli_parse_string, FIELD(directory)},
    {"--log",              "FILE",             "a path",                      "write the event log to FILE", cli_parse_string, FIELD(log_path)},
    {"--ready-fd",         "FD",               "an open file descriptor",     "write the startup JSON to FD, then close FD", parse_fd, FIELD(ready_fd)},
    {"--daemonize",        NULL,               NULL,                          "run in the background once the nodes are ready", NULL, FIELD(daemonize)},
    {"--pidfile",          "FILE",             "a path",                      "write the process ID to FILE", cli_parse_string, FIELD(pidfile)},
    {"--exit-with-parent", NULL,               NULL,                          "exit when the parent process exits", NULL, FIELD(exit_with_parent)},
    {"--help",             NULL,               NULL,                          "print this help and exit", NULL, FIELD(show_help)},
    {"--version",          NULL,               NULL,                          "print the version and exit", NULL, FIELD(show_version)},
    {0},
};
/* clang-format on */

static const struct cli cli = {"mockd", option_table, CLI_NO_OPERANDS};

bool settings_print_info(const struct settings *settings)
{
    if (settings->show_help) {
        puts("Usage: mockd [OPTION]...\n"
             "Run a simulated Disque cluster until SIGTERM, SIGINT or SIGHUP is received.\n"
             "Once the nodes are ready, mockd prints their addresses as one line of JSON.\n"
             "When invoked as disque-server, it accepts Disque's options.\n"
             "To run a service that faults can kill, see `mockd supervise --help`.\n");
        cli_print_options(&cli, stdout);
    } else if (settings->show_version) {
        puts("mockd " MOCKD_VERSION ", emulating Disque 1.0-rc1");
    }
    return settings->show_help || settings->show_version;
}

bool settings_is_option(const char *arg)
{
    return strchr(arg, '=') == NULL && cli_find_option(&cli, arg) != NULL;
}

int settings_parse_option(struct settings *settings, char **args)
{
    return cli_parse_option(&cli, settings, args, stderr);
}

/* Listen on both loopback addresses, because "localhost" may resolve to either. The "-" makes ::1
 * optional. */
#define LOCALHOST "127.0.0.1,-::1"

void settings_init(struct settings *settings)
{
    *settings = (struct settings){
        .cluster = {.nodes = 1, .base_port = 7711, .clock = MOCKD_CLOCK_WALL},
        .listening = {.hosts = LOCALHOST, .stop_on_shutdown = true},
        .control_hosts = LOCALHOST,
        .nodes_conf_name = "nodes.conf",
        .aof_name = "disque.aof",
        .control_port = -1,
        .web_port = -1,
        .ready_fd = -1,
    };
}

/* Returns true if the settings are consistent. Otherwise prints an error and returns false. */
static bool check_conflicts(const struct settings *settings)
{
    const struct mockd_options *cluster = &settings->cluster;
    const char *error = mockd_options_error(cluster);
    int last_port = cluster->base_port + cluster->nodes - 1;

    if (error == NULL && settings->listening.has_bus && last_port > CLUSTER_PORT_MAX)
        error = "ports above 55535 require --bus no, because the cluster bus listens on port + 10000";
    if (error != NULL)
        return print_error("--nodes %d --port %d: %s", cluster->nodes, cluster->base_port, error);

    if (settings->speed != 0 && cluster->clock != MOCKD_CLOCK_WALL)
        return print_error("--speed requires --clock wall");
    if (cluster->clock == MOCKD_CLOCK_MANUAL && !settings->control_enabled)
        return print_error("--clock manual requires --control or --web to advance the clock");
    if (settings->listening.has_bus && cluster->clock != MOCKD_CLOCK_WALL)
        return print_error("--bus yes requires --clock wall, because remote nodes run in real time");
    return true;
}

/* Applies MOCKD_REAL. Prints an error and returns false if it cannot be honored. */
static bool select_engine(struct settings *settings)
{
    const char *error = real_select_host(&settings->cluster, REAL_CHILDREN, &settings->real_host);

    if (error != NULL)
        return print_error("%s", error);
    if (settings->real_host == NULL)
        return true;

    if (settings->server != NULL)
        return print_error("MOCKD_REAL does not apply to mockd's disque-server; run the real one instead");
    if (settings->directory != NULL)
        return print_error(
            "--dir cannot be used with MOCKD_REAL, which keeps the files only while mockd runs");
    settings->listening.has_real_nodes = true;
    return true;
}

bool settings_finalize(struct settings *settings)
{
    struct mockd_options *cluster = &settings->cluster;

    settings->control_enabled = settings->control_port >= 0 || settings->web_port >= 0;

    /* A test fixture takes an early exit for a crash, so its mockd must outlast the nodes. */
    if (settings->exit_with_parent && settings->control_enabled)
        settings->listening.stop_on_shutdown = false;

    /* disque-server replaces a real server, which other processes expect to reach over the cluster bus. */
    if (settings->listening.is_unix_only)
        settings->listening.has_bus = false;
    else if (settings->bus != NULL)
        settings->listening.has_bus = strcmp(settings->bus, "yes") == 0;
    else
        settings->listening.has_bus = settings->server != NULL && cluster->clock == MOCKD_CLOCK_WALL;

    settings->has_explicit_seed = cluster->seed != 0;
    if (!settings->has_explicit_seed) {
        /* disque-server defaults to its port, so that servers on one host get different node IDs. */
        bool is_port_the_seed = settings->server != NULL && cluster->base_port > 0;

        cluster->seed = is_port_the_seed ? (uint64_t)cluster->base_port : CLUSTER_DEFAULT_SEED;
    }

    if (!check_conflicts(settings))
        return false;
    return settings->show_help || settings->show_version || select_engine(settings);
}

bool settings_parse_args(struct settings *settings, char **args)
{
    if (cli_parse(&cli, settings, args, stderr) != 0)
        return false;
    return settings_finalize(settings);
}
