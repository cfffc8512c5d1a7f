/* SPDX-License-Identifier: MIT */
#include "mockd/server/settings.h"

#include "mockd/server/cli.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

bool print_error(const char *format, ...)
{
    struct buffer text = {0};
    va_list args;

    va_start(args, format);
    buffer_vprintf(&text, format, args);
    va_end(args);
    fprintf(stderr, "mockd: %s\n", text.data);
    buffer_fini(&text);
    return false;
}

static bool read_number(const char *text, int min, int max, int *number)
{
    char *end;
    long value;

    errno = 0;
    value = strtol(text, &end, 10);
    *number = (int)value;
    return text[0] >= '0' && text[0] <= '9' && *end == '\0' && errno == 0 && value >= min && value <= max;
}

/* ---- What an option sets: `field` is a part of struct settings ---- */

static bool read_nodes(const char *text, void *field)
{
    return read_number(text, 1, INT16_MAX, field);
}

static bool read_port(const char *text, void *field)
{
    return read_number(text, 0, UINT16_MAX, field);
}

static bool read_descriptor(const char *text, void *field)
{
    return read_number(text, 0, INT16_MAX, field) && fcntl(*(int *)field, F_GETFD) >= 0;
}

/* The listener finds out whether they are good. */
static bool read_hosts(const char *text, void *field)
{
    return cli_read_text(text, field) && text[strspn(text, ", ")] != '\0';
}

static bool read_host(const char *text, void *field)
{
    return cli_read_text(text, field) && address_is_host(bytes_of(text));
}

static bool read_yes_no(const char *text, void *field)
{
    return cli_read_text(text, field) && (strcmp(text, "yes") == 0 || strcmp(text, "no") == 0);
}

static bool read_speed(const char *text, void *field)
{
    char *end;
    double speed = strtod(text, &end);

    *(double *)field = speed;
    return *end == '\0' && clock_can_have_speed(speed);
}

/* An option that `new` at the control port has too. */
static bool read_for_cluster(const char *name, const char *text, void *field)
{
    struct mockd_options *cluster = field, options = *cluster;
    struct mockd_outcome outcome;
    char word[64], *config;

    snprintf(word, sizeof(word), "%s=%s", name, text);
    if (mockd_options_parse(&options, &config, 2, (const char *const[]){"1", word}, &outcome) != 0)
        return false;
    options.nodes = cluster->nodes;
    *cluster = options;
    return true;
}

static bool read_joined(const char *text, void *field)
{
    return read_for_cluster("joined", text, field);
}

static bool read_seed(const char *text, void *field)
{
    return read_for_cluster("seed", text, field);
}

static bool read_clock(const char *text, void *field)
{
    return read_for_cluster("clock", text, field);
}

static bool read_silence(const char *text, void *field)
{
    return read_for_cluster("idle_timeout", text, field);
}

#define TO(field) offsetof(struct settings, field)

/* clang-format off */
static const struct cli_option table[] = {
    {"--nodes",        "N",                "a number from 1",             "number of nodes (1)", read_nodes, TO(cluster.nodes)},
    {"--port",         "PORT",             "a number from 0 to 65535",    "port of the first node; the others follow. 0: any free ports (7711)", read_port, TO(cluster.base_port)},
    {"--bind",         "ADDR",             "IP addresses or names",       "addresses of the nodes, separated by commas (127.0.0.1 and ::1)", read_hosts, TO(listening.hosts)},
    {"--announce",     "HOST",             "a host name or IP address, without a port", "the host that HELLO and CLUSTER NODES name (the first of --bind)", read_host, TO(listening.announced)},
    {"--bus",          "yes|no",           "yes or no",                   "whether nodes of other processes can join, at PORT + 10000 (yes, if --clock is wall)", read_yes_no, TO(bus)},
    {"--joined",       "yes|no",           "yes or no",                   "whether the nodes know each other from the start (yes)", read_joined, TO(cluster)},
    {"--seed",         "S",                "a number from 1 to 2^64 - 1", "seed of everything random (1; with --bus yes, IDs then differ each time)", read_seed, TO(cluster)},
    {"--control",      "PORT",             "a number from 0 to 65535",    "port for faults and checks, which redis-cli can send. 0: any free port", read_port, TO(control_port)},
    {"--web",          "PORT",             "a number from 0 to 65535",    "port of a web page that shows the cluster and runs steps. 0: any free port", read_port, TO(web_port)},
    {"--control-bind", "ADDR",             "IP addresses or names",       "addresses of --control and --web, which have no password (127.0.0.1 and ::1)", read_hosts, TO(control_hosts)},
    {"--web-hosts",     "NAME",             "host names",                  "other names at which the web page can be opened, separated by commas (none)", cli_read_text, TO(web_hosts)},
    {"--clock",        "wall|manual|auto", "wall, manual or auto",        "time passes as usual, by `advance` only, or while clients wait (wall)", read_clock, TO(cluster)},
    {"--speed",        "X",                "a number from 0.001 to 1000", "make time pass X times as fast (1)", read_speed, TO(speed)},
    {"--idle-timeout",      "TIME",             "a duration such as 50ms",     "--clock auto: how long clients must be silent until a job that one has is queued again (5s)", read_silence, TO(cluster)},
    {"--dir",          "DIR",              "a path",                      "keep the nodes' files in DIR, or in DIR/NAME if there are several", cli_read_text, TO(directory)},
    {"--log",          "FILE",             "a path",                      "write the event log to this file", cli_read_text, TO(log_path)},
    {"--record",       "FILE",             "a path",                      "write all that happens to this file, as a scenario for scn; FILE.2 and so on after `new`", cli_read_text, TO(record_path)},
    {"--ready-fd",     "FD",               "an open descriptor",          "write the line of JSON to this descriptor, and close it", read_descriptor, TO(ready_fd)},
    {"--daemonize",    NULL,               NULL,                          "go to the background when ready", NULL, TO(is_background)},
    {"--pidfile",      "FILE",             "a path",                      "write the process ID to this file", cli_read_text, TO(pidfile)},
    {"--exit-with-parent",  NULL,               NULL,                          "end when the process that started it ends", NULL, TO(is_bound_to_parent)},
    {"--help",         NULL,               NULL,                          "print this and exit", NULL, TO(shows_help)},
    {"--version",      NULL,               NULL,                          "print the version and exit", NULL, TO(shows_version)},
    {0},
};
/* clang-format on */

static const struct cli cli = {"mockd", table, CLI_NO_OPERANDS};

bool settings_show(const struct settings *settings)
{
    if (settings->shows_help) {
        puts("Usage: mockd [OPTION]...\n"
             "Serves a cluster of simulated Disque nodes until SIGTERM, SIGINT or SIGHUP. When\n"
             "it is ready, it prints the addresses in one line of JSON. Called as\n"
             "disque-server it takes that server's options.\n");
        cli_print_options(&cli, stdout);
    } else if (settings->shows_version) {
        puts("mockd " MOCKD_VERSION ", answers as Disque 1.0-rc1");
    }
    return settings->shows_help || settings->shows_version;
}

bool settings_have_option(const char *word)
{
    return cli_find(&cli, word) != NULL;
}

int settings_read_option(struct settings *settings, char **words)
{
    const struct cli_option *option = cli_find(&cli, words[0]);

    if (!cli_set(&cli, option, words[1], settings, stderr))
        return 0;
    return option->value != NULL ? 2 : 1;
}

/* "localhost" may resolve to either. */
#define LOCALHOST "127.0.0.1,-::1"

void settings_init(struct settings *settings)
{
    *settings = (struct settings){
        .cluster = {.nodes = 1, .base_port = 7711},
        .listening = {.hosts = LOCALHOST, .ends_loop = true},
        .control_hosts = LOCALHOST,
        .nodes_conf_name = "nodes.conf",
        .jobs_name = "disque.aof",
        .control_port = -1,
        .web_port = -1,
        .ready_fd = -1,
    };
}

bool settings_finish(struct settings *settings)
{
    struct mockd_options *cluster = &settings->cluster;
    const char *problem = mockd_options_check(cluster);

    settings->takes_steps = settings->control_port >= 0 || settings->web_port >= 0;
    cluster->check_delivery = settings->takes_steps;
    cluster->record = settings->takes_steps || settings->record_path != NULL;
    settings->listening.has_bus =
        settings->bus != NULL ? strcmp(settings->bus, "yes") == 0 : cluster->clock == MOCKD_WALL;
    settings->is_seed_given = cluster->seed != 0;
    if (!settings->is_seed_given) /* servers on one machine have different ports, and so get different IDs */
        cluster->seed = settings->server != NULL && cluster->base_port > 0 ? (uint64_t)cluster->base_port : 1;
    if (problem == NULL && settings->listening.has_bus &&
        cluster->base_port + cluster->nodes - 1 > CLUSTER_PORT_MAX)
        problem = "ports above 55535 need --bus no, as nodes of other processes connect to port + 10000";
    if (problem != NULL)
        return print_error("--nodes %d --port %d: %s", cluster->nodes, cluster->base_port, problem);
    if (settings->speed != 0 && cluster->clock != MOCKD_WALL)
        return print_error("--speed needs --clock wall");
    if (cluster->clock == MOCKD_MANUAL && !settings->takes_steps)
        return print_error("--clock manual needs --control or --web, which let time pass");
    if (settings->listening.has_bus && cluster->clock != MOCKD_WALL)
        return print_error("--bus yes needs --clock wall, as nodes of other processes do not wait");
    return true;
}

bool settings_read_options(struct settings *settings, char **words)
{
    return cli_parse(&cli, settings, words, stderr) == 0 && settings_finish(settings);
}
