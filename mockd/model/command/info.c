/* SPDX-License-Identifier: MIT */
/* The INFO command (§3.2). */
#include "mockd/base/reply.h"
#include "mockd/base/time_units.h"
#include "mockd/model/command/handlers.h"

#include <inttypes.h>

enum { DEFAULT_PID = 1 }; /* process_id reported by nodes that do not run in their own process */

/* Returns the configuration file's path, a placeholder if it exists only in memory, or "" if there is
 * none. */
static const char *get_config_path(const struct disk *disk)
{
    const char *path = disk_path(disk, DISK_CONFIG);

    if (!disk_file_exists(disk, DISK_CONFIG))
        return "";
    return path != NULL ? path : "disque.conf";
}

/* Appends the Server section. Build and host details are hardcoded to keep the reply deterministic. */
static void info_server(struct buffer *text, const struct node *node)
{
    int64_t uptime_s = (node_now_us(node) - node->start_at_us) / SECOND_US;

    buffer_add_text(text, "disque_version:1.0-rc1\r\ndisque_git_sha1:00000000\r\ndisque_git_dirty:0\r\n"
                          "disque_build_id:0000000000000000\r\nos:mockd\r\narch_bits:64\r\n"
                          "multiplexing_api:epoll\r\ngcc_version:0.0.0\r\n");
    buffer_printf(text, "process_id:%d\r\n", node->process_id != 0 ? node->process_id : DEFAULT_PID);
    buffer_printf(text, "run_id:%s\r\n", node->run_id.text);
    buffer_printf(text, "tcp_port:%d\r\n", node->self->address.port);
    buffer_printf(text, "uptime_in_seconds:%" PRId64 "\r\n", uptime_s);
    buffer_printf(text, "uptime_in_days:%" PRId64 "\r\n", uptime_s / 86400);
    buffer_printf(text, "hz:%" PRId64 "\r\n", config_get_number(&node->config, CONFIG_HZ));
    buffer_printf(text, "executable:disque-server\r\nconfig_file:%s\r\n", get_config_path(node->disk));
}

static void info_clients(struct buffer *text, const struct node *node)
{
    size_t connected = 0;
    size_t blocked = 0;

    AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
        if (!client->is_killed)
            connected++;
        if (client_is_blocked(client))
            blocked++;
    }

    buffer_printf(text, "connected_clients:%zu\r\n", connected);
    buffer_add_text(text, "client_longest_output_list:0\r\nclient_biggest_input_buf:0\r\n");
    buffer_printf(text, "blocked_clients:%zu\r\n", blocked);
}

static void append_human_size(struct buffer *text, const char *name, int64_t bytes)
{
    static const char *const units[] = {"B", "K", "M", "G", "T"};
    double amount = (double)bytes;
    size_t unit = 0;

    while (amount >= 1024 && unit + 1 < ARRAY_LEN(units)) {
        amount /= 1024;
        unit++;
    }
    buffer_printf(text, unit == 0 ? "%s:%.0f%s\r\n" : "%s:%.2f%s\r\n", name, amount, units[unit]);
}

static void info_memory(struct buffer *text, const struct node *node)
{
    buffer_printf(text, "used_memory:%" PRId64 "\r\n", node->memory_bytes);
    append_human_size(text, "used_memory_human", node->memory_bytes);
    buffer_printf(text, "used_memory_rss:%" PRId64 "\r\n", node->memory_bytes);
    buffer_printf(text, "used_memory_peak:%" PRId64 "\r\n", node->memory_peak_bytes);
    append_human_size(text, "used_memory_peak_human", node->memory_peak_bytes);
    buffer_add_text(text, "mem_fragmentation_ratio:1.00\r\nmem_allocator:mockd\r\n");
}

static void info_persistence(struct buffer *text, const struct node *node)
{
    static const char *const state_names[] = {
        [AOF_OFF] = "off", [AOF_WAIT_REWRITE] = "wait-rewrite", [AOF_ON] = "on"};
    const struct aof *aof = &node->aof;
    const struct aof_rewrite *rewrite = &aof->rewrite;
    int64_t elapsed_s = (clock_now_us(node->clock) - rewrite->started_at_us) / SECOND_US;

    buffer_printf(text, "loading:%d\r\naof_enabled:%d\r\n", aof_is_loading(aof), aof->state != AOF_OFF);
    buffer_printf(text, "aof_state:%s\r\n", state_names[aof->state]);
    buffer_printf(text, "aof_rewrite_in_progress:%d\r\naof_rewrite_scheduled:0\r\n", aof_is_rewriting(aof));
    buffer_printf(text, "aof_last_rewrite_time_sec:%" PRId64 "\r\n",
                  rewrite->has_ended ? rewrite->duration_s : -1);
    buffer_printf(text, "aof_current_rewrite_time_sec:%" PRId64 "\r\n",
                  aof_is_rewriting(aof) ? elapsed_s : -1);
    buffer_printf(text, "aof_last_bgrewrite_status:%s\r\n", rewrite->has_failed ? "err" : "ok");
    buffer_add_text(text, "aof_last_write_status:ok\r\n");
}

/* Appends the Stats section. Instantaneous rates are always 0 to keep the reply deterministic. */
static void info_stats(struct buffer *text, const struct node *node)
{
    const struct node_stats *stats = &node->stats;

    buffer_printf(text, "total_connections_received:%" PRIu64 "\r\n", stats->connections);
    buffer_printf(text, "total_commands_processed:%" PRIu64 "\r\n", stats->commands);
    buffer_add_text(text, "instantaneous_ops_per_sec:0\r\n");
    buffer_printf(text, "total_net_input_bytes:%" PRIu64 "\r\n", stats->input_bytes);
    buffer_printf(text, "total_net_output_bytes:%" PRIu64 "\r\n", stats->output_bytes);
    buffer_add_text(text, "instantaneous_input_kbps:0.00\r\ninstantaneous_output_kbps:0.00\r\n");
    buffer_printf(text, "rejected_connections:%" PRIu64 "\r\nlatest_fork_usec:0\r\n", stats->rejected);
}

static void info_cpu(struct buffer *text, const struct node *node)
{
    buffer_add_text(text, "used_cpu_sys:0.00\r\nused_cpu_user:0.00\r\nused_cpu_sys_children:0.00\r\n"
                          "used_cpu_user_children:0.00\r\n");
}

static void info_jobs(struct buffer *text, const struct node *node)
{
    buffer_printf(text, "registered_jobs:%zu\r\n", node->jobs.count);
}

static void info_queues(struct buffer *text, const struct node *node)
{
    buffer_printf(text, "registered_queues:%zu\r\n", node->queues.count);
}

static const struct {
    const char *name;
    void (*write)(struct buffer *text, const struct node *node);
} sections[] = {
    {"Server", info_server}, {"Clients", info_clients},         {"Memory", info_memory}, {"Jobs", info_jobs},
    {"Queues", info_queues}, {"Persistence", info_persistence}, {"Stats", info_stats},   {"CPU", info_cpu},
};

/* Implements INFO. An unknown section name produces an empty reply rather than an error. */
void cmd_info(struct client *client, const struct bytes *argv, size_t argc)
{
    struct bytes section = argc > 1 ? argv[1] : bytes_of("default");
    bool is_all = bytes_equal_text_nocase(section, "all") || bytes_equal_text_nocase(section, "default");
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    if (argc > 2) {
        reply_error(&client->out, ERROR_SYNTAX);
        return;
    }

    for (size_t i = 0; i < ARRAY_LEN(sections); i++) {
        if (!is_all && !bytes_equal_text_nocase(section, sections[i].name))
            continue;
        buffer_printf(&text, "%s# %s\r\n", text.size > 0 ? "\r\n" : "", sections[i].name);
        sections[i].write(&text, client->node);
    }

    reply_bulk(&client->out, buffer_bytes(&text));
}
