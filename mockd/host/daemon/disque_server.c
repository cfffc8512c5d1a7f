/* SPDX-License-Identifier: MIT */
#include "mockd/host/daemon/disque_server.h"

#include "mockd/host/daemon/config_loader.h"
#include "mockd/host/os/cli.h"
#include "mockd/host/os/host_files.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

bool is_invoked_as_disque_server(const char *program)
{
    const char *slash = strrchr(program, '/');

    return strcmp(slash != NULL ? slash + 1 : program, "disque-server") == 0;
}

static void print_usage(void)
{
    fputs("Usage: ./disque-server [/path/to/disque.conf] [options]\n"
          "       ./disque-server - (read config from stdin)\n"
          "       ./disque-server -v or --version\n"
          "       ./disque-server -h or --help\n"
          "\n"
          "Examples:\n"
          "       ./disque-server (run the server with default conf)\n"
          "       ./disque-server /etc/disque/7711.conf\n"
          "       ./disque-server --port 7777\n"
          "       ./disque-server /etc/mydisque.conf --loglevel verbose\n"
          "\n"
          "This is mockd, which also accepts --nodes, --control, --clock and more; see mockd --help.\n",
          stderr);
}

static bool is_option(const char *arg)
{
    return arg[0] == '-' && arg[1] == '-';
}

static bool is_mockd_option(const char *arg)
{
    return is_option(arg) && config_find(bytes_of(arg + 2)) < 0 && settings_is_option(arg);
}

/* Stores mockd's own options in `settings`, and converts the other arguments to config file lines: each
 * option starts a line, and the arguments after it are its values. Returns false if a mockd option is
 * invalid. */
static bool convert_args(struct disque_server *server, struct settings *settings, char **args,
                         struct buffer *lines)
{
    while (*args != NULL) {
        if (is_mockd_option(*args)) {
            int consumed = settings_parse_option(settings, args);

            if (consumed < 0)
                return false;
            server->has_mockd_options = true;
            args += consumed;
            continue;
        }

        if (is_option(*args))
            buffer_printf(lines, "%s%s", lines->size > 0 ? "\n" : "", *args + strlen("--"));
        else
            buffer_add_quoted(lines, bytes_of(*args), SIZE_MAX);
        buffer_add_text(lines, " ");
        args++;
    }
    return true;
}

static bool load_args(struct disque_server *server, struct settings *settings, char **args)
{
    struct config_loader loader = {.config = &server->arg_settings, .is_server = true};
    [[gnu::cleanup(buffer_fini)]] struct buffer lines = {0};
    bool is_valid = convert_args(server, settings, args, &lines);

    if (is_valid)
        is_valid = config_load_options(&loader, buffer_bytes(&lines));
    return is_valid;
}

/* Loads the config file, or stdin if `name` is "-". The path is saved only for a regular file, because CONFIG
 * REWRITE cannot update other kinds. */
static bool load_config_file(struct disque_server *server, const char *name)
{
    struct config_loader loader = {.config = &server->file_settings, .is_server = true};
    struct stat status;

    if (strcmp(name, "-") == 0) {
        host_file_read_all(STDIN_FILENO, &server->file);
    } else if (cli_read_file(name, &server->file) != 0) {
        return print_error("Fatal error, can't open config file '%s'", name);
    } else if (stat(name, &status) == 0 && S_ISREG(status.st_mode)) {
        server->path = realpath(name, NULL);
    }

    buffer_add_text(&server->file, ""); /* even an empty file has data */
    return config_load_file(&loader, name, buffer_bytes(&server->file));
}

const char *disque_server_config_string(const struct disque_server *server, enum config_name name)
{
    struct bytes text = config_get_text(&server->config, name);

    return text.size > 0 ? text.data : NULL;
}

/* In Disque, port 0 means no TCP clients. Only beside mockd's own options does it pick free ports. */
static bool apply_port(const struct disque_server *server, struct settings *settings)
{
    struct listen_options *listening = &settings->listening;
    int port = (int)config_get_number(&server->config, CONFIG_PORT);

    settings->cluster.base_port = port;
    listening->unixsocket = disque_server_config_string(server, CONFIG_UNIXSOCKET);
    listening->unixsocket_mode = (unsigned)config_get_number(&server->config, CONFIG_UNIXSOCKETPERM);
    listening->is_unix_only = port == 0 && listening->unixsocket != NULL;

    if (port == 0 && !listening->is_unix_only && !server->has_mockd_options)
        return print_error(
            "with port 0, the server would not listen anywhere; set another port, or unixsocket");
    return true;
}

/* Derives the daemon's settings from Disque's configuration, and changes to the configured directory. Prints
 * an error and returns false on failure. */
static bool apply_config(const struct disque_server *server, struct settings *settings)
{
    const char *hosts = disque_server_config_string(server, CONFIG_BIND);
    const char *nodes_conf = disque_server_config_string(server, CONFIG_CLUSTER_CONFIG_FILE);
    const char *aof_name = disque_server_config_string(server, CONFIG_APPENDFILENAME);
    const char *directory = disque_server_config_string(server, CONFIG_DIR);

    settings->server = server;
    settings->listening.hosts = hosts != NULL ? hosts : "0.0.0.0 -::"; /* all addresses; IPv6 is optional */
    if (!apply_port(server, settings))
        return false;

    settings->directory = ".";
    if (nodes_conf != NULL)
        settings->nodes_conf_name = nodes_conf;
    if (aof_name != NULL)
        settings->aof_name = aof_name;

    settings->daemonize = config_get_number(&server->config, CONFIG_DAEMONIZE) != 0;
    if (settings->daemonize) /* Disque writes a PID file only when daemonized */
        settings->pidfile = disque_server_config_string(server, CONFIG_PIDFILE);

    if (directory != NULL && chdir(directory) != 0)
        return print_error("cannot enter %s: %s", directory, strerror(errno));
    return settings_finalize(settings);
}

int disque_server_parse_args(struct disque_server *server, struct settings *settings, char **args)
{
    const char *first = args[0];

    *server = (struct disque_server){0};
    config_init(&server->config);

    /* Disque recognizes -v, -h, their long forms and a config file name only as the first argument. */
    if (first != NULL) {
        if (strcmp(first, "-v") == 0 || strcmp(first, "--version") == 0) {
            puts("Disque server v=1.0-rc1 sha=00000000:0 malloc=libc bits=64 build=0000000000000000");
            return EXIT_SUCCESS;
        }
        if (strcmp(first, "-h") == 0 || strcmp(first, "--help") == 0) {
            print_usage();
            return EXIT_FAILURE;
        }
        if (!is_option(first)) {
            if (!load_config_file(server, first))
                return EXIT_FAILURE;
            args++;
        }
    }

    if (!load_args(server, settings, args))
        return EXIT_FAILURE;
    config_merge(&server->config, &server->file_settings);
    config_merge(&server->config, &server->arg_settings);
    if (!apply_config(server, settings))
        return EXIT_FAILURE;
    return DISQUE_SERVER_CONTINUE;
}

void disque_server_fini(struct disque_server *server)
{
    config_fini(&server->file_settings);
    config_fini(&server->arg_settings);
    config_fini(&server->config);
    free(server->path);
    buffer_fini(&server->file);
}
