/* SPDX-License-Identifier: MIT */
#include "mockd/server/disque_server.h"

#include "mockd/server/host_files.h"
#include "mockd/server/settings.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

bool disque_server_is(const char *program)
{
    const char *slash = strrchr(program, '/');

    return strcmp(slash != NULL ? slash + 1 : program, "disque-server") == 0;
}

static void show_usage(void)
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
          "This is mockd. It also takes --nodes, --control, --clock and the other options of mockd --help.\n",
          stderr);
}

static bool is_option(const char *word)
{
    return word[0] == '-' && word[1] == '-';
}

/* True for an option of mockd that disque-server does not have. */
static bool is_ours(const char *word)
{
    return is_option(word) && config_find(bytes_of(word + 2)) < 0 && settings_have_option(word);
}

static bool read_words(struct disque_server *server, struct settings *settings, char **words)
{
    struct buffer *lines = &server->words;
    int count = 1;

    for (; *words != NULL && count > 0; words += count) {
        count = is_ours(*words) ? settings_read_option(settings, words) : 1;
        if (is_ours(*words))
            continue;
        if (is_option(*words))
            buffer_printf(lines, "%s%s", lines->size > 0 ? "\n" : "", *words + 2);
        else
            buffer_add_quoted(lines, bytes_of(*words), SIZE_MAX);
        buffer_add_text(lines, " ");
    }
    return count > 0;
}

/* "-" is standard input. The text ends at its first NUL. CONFIG REWRITE needs a regular file. */
static bool read_file(struct disque_server *server, const char *name)
{
    struct stat status;

    if (strcmp(name, "-") == 0) {
        host_file_read_all(STDIN_FILENO, &server->file);
    } else if (host_file_read(name, &server->file) != 0) {
        fprintf(stderr, "Fatal error, can't open config file '%s'\n", name);
        return false;
    } else if (stat(name, &status) == 0 && S_ISREG(status.st_mode)) {
        server->path = realpath(name, NULL);
    }
    buffer_add(&server->file, "", 1);
    server->file.size = strlen(server->file.data);
    return true;
}

static bool read_config(struct disque_server *server)
{
    struct bytes bad = config_read(&server->config, buffer_bytes(&server->file));

    if (bad.data == NULL)
        bad = config_read(&server->config, buffer_bytes(&server->words));
    if (bad.data != NULL)
        fprintf(stderr, "Unsupported parameter or invalid value in the configuration: %.*s\n",
                BYTES_ARG(bad));
    return bad.data == NULL;
}

const char *disque_server_text(const struct disque_server *server, enum config_name name)
{
    struct bytes text = config_text(&server->config, name);

    return text.size > 0 ? text.data : NULL;
}

/* On an error it prints the reason and returns false. */
static bool apply(const struct disque_server *server, struct settings *settings)
{
    const char *hosts = disque_server_text(server, CONFIG_BIND);
    const char *nodes_conf = disque_server_text(server, CONFIG_CLUSTER_CONFIG_FILE);
    const char *jobs = disque_server_text(server, CONFIG_APPENDFILENAME);
    const char *directory = disque_server_text(server, CONFIG_DIR);

    settings->server = server;
    settings->listening.hosts = hosts != NULL ? hosts : "0.0.0.0 -::";
    settings->cluster.base_port = (int)config_number(&server->config, CONFIG_PORT);
    settings->listening.unixsocket = disque_server_text(server, CONFIG_UNIXSOCKET);
    settings->directory = ".";
    if (nodes_conf != NULL)
        settings->nodes_conf_name = nodes_conf;
    if (jobs != NULL)
        settings->jobs_name = jobs;
    settings->is_background = config_number(&server->config, CONFIG_DAEMONIZE) != 0;
    if (settings->is_background) /* otherwise it writes none */
        settings->pidfile = disque_server_text(server, CONFIG_PIDFILE);
    if (directory != NULL && chdir(directory) != 0) {
        fprintf(stderr, "Can't chdir to '%s': %s\n", directory, strerror(errno));
        return false;
    }
    return settings_finish(settings);
}

int disque_server_read(struct disque_server *server, struct settings *settings, char **words)
{
    *server = (struct disque_server){0};
    config_init(&server->config);
    if (words[0] != NULL && (strcmp(words[0], "-v") == 0 || strcmp(words[0], "--version") == 0)) {
        puts("Disque server v=1.0-rc1 sha=00000000:0 malloc=libc bits=64 build=0000000000000000");
        return EXIT_SUCCESS;
    }
    if (words[0] != NULL && (strcmp(words[0], "-h") == 0 || strcmp(words[0], "--help") == 0)) {
        show_usage();
        return EXIT_FAILURE;
    }
    if (words[0] != NULL && !is_option(words[0]) && !read_file(server, *words++))
        return EXIT_FAILURE;
    return read_words(server, settings, words) && read_config(server) && apply(server, settings)
               ? -1
               : EXIT_FAILURE;
}

void disque_server_fini(struct disque_server *server)
{
    config_fini(&server->config);
    free(server->path);
    buffer_fini(&server->file);
    buffer_fini(&server->words);
}
