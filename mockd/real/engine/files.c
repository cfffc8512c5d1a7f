/* SPDX-License-Identifier: MIT */
#include "mockd/real/engine/files.h"

#include "mockd/base/reply.h"
#include "mockd/model/node/wire.h"

#include <stdio.h>

static const char *const file_names[DISK_FILE_COUNT] = {
    [DISK_CONFIG] = "disque.conf", [DISK_NODES_CONF] = "nodes.conf", [DISK_JOBS] = "disque.aof"};

/* ---- Starting ---- */

/* The cluster's options have the syntax of CONFIG SET, so a value may need quotes in a file. */
static void write_first_config(struct disk *disk)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer value = {0};

    for (enum config_name name = 0; name < CONFIG_COUNT; name++) {
        bool is_removed_password = name == CONFIG_REQUIREPASS && !disk->settings.needs_password;

        if (!disk->settings.is_set[name] || is_removed_password)
            continue;

        value.size = 0;
        config_format(&disk->settings, name, &value);
        buffer_printf(&text, "%s ", config_parameter_name(name));
        buffer_add_quoted_ascii(&text, buffer_bytes(&value));
        buffer_add_char(&text, '\n');
    }

    disk_replace_file(disk, DISK_CONFIG, buffer_bytes(&text));
}

/* Gives the node the ID that it has in the model, and tells it about the others if the cluster is joined. */
static void write_first_nodes_conf(struct node *node)
{
    const struct real_settings *settings = node->engine_settings;
    int own_index = node->self->address.bus_index;
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    for (int i = 0; i < node->bus->node_count; i++) {
        bool is_joined = settings->is_joined && node->bus->node_count > 1;

        if (i != own_index && !is_joined)
            continue;
        buffer_printf(&text, "%s %s:%d %s 0 0 connected\n",
                      node_get_first_id(settings->seed, i, node->salt).text, is_joined ? REAL_NODE_HOST : "",
                      node->bus->nodes[i].port, i == own_index ? "myself" : "noflags");
    }

    disk_replace_file(node->disk, DISK_NODES_CONF, buffer_bytes(&text));
}

struct real_process *files_spawn(struct real_node *real, struct buffer *error)
{
    struct node *node = real->node;
    bool has_config = disk_file_exists(node->disk, DISK_CONFIG);
    struct real_launch launch = {0};
    size_t count = 0;
    char port[16];

    if (node->run == 0 && has_config)
        write_first_config(node->disk);
    if (node->run == 0)
        write_first_nodes_conf(node);

    snprintf(port, sizeof(port), "%d", node->self->address.port);
    if (has_config)
        launch.arguments[count++] = file_names[DISK_CONFIG];
    launch.arguments[count++] = "--port";
    launch.arguments[count] = port;

    for (enum disk_file file = 0; file < DISK_FILE_COUNT; file++) {
        if (disk_file_exists(node->disk, file)) {
            launch.files[file].name = file_names[file];
            launch.files[file].contents = disk_get_contents(node->disk, file);
        }
    }
    return real->host->spawn(real->host, &launch, error);
}

/* ---- Stopping ---- */

/* Applies the next LOADJOB or DELJOB to JOB_IN_FILE. Returns false at the end of the file. */
static bool replay_command(struct node *node, struct bytes *file)
{
    struct token header;
    struct token name;
    struct token argument;
    struct job_id id;

    if (token_parse(file, &header) <= 0 || token_parse(file, &name) <= 0 || token_parse(file, &argument) <= 0)
        return false;

    bool is_added = bytes_equal_text_nocase(name.text, "loadjob");
    bool has_id = is_added ? wire_read_job_id(&argument.text, &id) : job_id_parse(argument.text, &id);
    struct job *job = has_id ? node_find_job(node, &id) : NULL;

    if (job != NULL && is_added)
        job->flags |= JOB_IN_FILE;
    else if (job != NULL)
        job->flags &= (uint8_t)~JOB_IN_FILE;
    return true;
}

void files_save_to_disk(struct real_node *real)
{
    struct node *node = real->node;

    for (enum disk_file file = 0; file < DISK_FILE_COUNT; file++) {
        [[gnu::cleanup(buffer_fini)]] struct buffer contents = {0};

        if (real->host->read_file(real->process, file_names[file], &contents))
            disk_replace_file(node->disk, file, buffer_bytes(&contents));
    }

    AGE_LIST_FOR_EACH (struct job, job, &node->jobs_by_age, by_age)
        job->flags &= (uint8_t)~JOB_IN_FILE;
    for (struct bytes file = disk_get_contents(node->disk, DISK_JOBS); replay_command(node, &file);)
        continue;
}

/* ---- The log ---- */

/* Disque's crash report gives the cause and a stack trace, and then dumps its state in hundreds of lines. */
static struct bytes omit_crash_dump(struct bytes log)
{
    enum { FRAMES_SHOWN = 6 }; /* the first three belong to the signal handler */
    static const char title[] = "--- STACK TRACE\n";
    const char *found = memmem(log.data, log.size, title, strlen(title));

    if (found == NULL)
        return log;

    struct bytes dump = bytes_skip_prefix(log, (size_t)(found - log.data) + strlen(title));

    for (int i = 0; i < FRAMES_SHOWN; i++)
        bytes_next_token(&dump, '\n');
    return (struct bytes){log.data, log.size - dump.size};
}

static struct bytes get_last_lines(struct bytes text)
{
    enum { LINES_SHOWN = 13 };
    size_t start = text.size;
    int count = 0;

    for (; start > 0; start--) {
        if (text.data[start - 1] == '\n')
            count++;
        if (count == LINES_SHOWN)
            break;
    }
    return bytes_skip_prefix(text, start);
}

void files_append_log_end(const struct real_host *host, struct real_process *process, struct buffer *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer log = {0};

    host->read_file(process, REAL_LOG_FILE, &log);

    struct bytes lines = get_last_lines(bytes_trim(omit_crash_dump(buffer_bytes(&log))));

    while (lines.size > 0) {
        struct bytes line = bytes_trim(bytes_next_token(&lines, '\n'));

        if (line.size > 0)
            buffer_printf(out, "\n  %.*s", BYTES_ARG(line));
    }
}
