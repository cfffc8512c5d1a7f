/* SPDX-License-Identifier: MIT */
#include "mockd/server/service.h"

#include "mockd/base/node_name.h"
#include "mockd/cluster/recording.h"
#include "mockd/conn/loop.h"
#include "mockd/conn/session.h"
#include "mockd/serve.h"
#include "mockd/server/disque_server.h"
#include "mockd/server/host_files.h"
#include "mockd/server/host_time.h"
#include "mockd/server/listener.h"
#include "mockd/server/save_file.h"
#include "mockd/server/socket.h"
#include "mockd/server/web.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- Node files on disk ---- */

static bool print_file_error(const char *path, int error)
{
    const char *reason = error == EWOULDBLOCK ? "locked by another server; give each server its own --dir"
                         : error == EINVAL    ? "not a regular file"
                                              : strerror(error);

    return print_error("cannot use %s: %s", path, reason);
}

static bool make_directory(const char *path)
{
    return mkdir(path, 0777) == 0 || errno == EEXIST || print_file_error(path, errno);
}

/* Loads a node's file. `name` is relative to `directory` unless it is an absolute path. */
static bool load_file(struct disk *disk, enum disk_file file, const char *directory, const char *name)
{
    struct buffer path = {0};
    int error;

    if (name[0] != '/')
        buffer_printf(&path, "%s/", directory);
    buffer_add_text(&path, name);
    error = host_file_load(disk, file, path.data);
    if (error != 0)
        print_file_error(path.data, error);
    buffer_fini(&path);
    return error == 0;
}

/* Loads a node's config file. When disque-server runs a single node, the node uses the original file so that
 * CONFIG REWRITE can update it. With multiple nodes, each node gets an in-memory copy. */
static bool load_config(const struct settings *settings, struct disk *disk, const char *directory)
{
    const struct disque_server *server = settings->server;

    if (server == NULL)
        return load_file(disk, DISK_CONFIG, directory, "disque.conf");
    if (server->path != NULL && settings->cluster.nodes == 1)
        return load_file(disk, DISK_CONFIG, directory, server->path);
    if (server->file.data != NULL)
        disk_replace_file(disk, DISK_CONFIG, buffer_bytes(&server->file));
    return true;
}

/* Creates the node directories and loads any existing files. A single node uses settings->directory itself,
 * whereas multiple nodes each use a subdirectory. */
static bool load_node_directories(struct service *service)
{
    const struct settings *settings = service->settings;
    int count = settings->cluster.nodes;
    bool ok;

    if (settings->directory == NULL)
        return true;
    service->disks = xcalloc((size_t)count, sizeof(*service->disks));
    ok = make_directory(settings->directory);
    for (int i = 0; i < count && ok; i++) {
        struct disk *disk = &service->disks[i];
        struct buffer directory = {0};
        char name[NODE_NAME_SIZE];

        node_name_format(i, name);
        buffer_printf(&directory, count > 1 ? "%s/%s" : "%s", settings->directory, name);
        ok = make_directory(directory.data) && load_config(settings, disk, directory.data) &&
             load_file(disk, DISK_NODES_CONF, directory.data, settings->nodes_conf_name) &&
             load_file(disk, DISK_JOBS, directory.data, settings->aof_name);
        buffer_fini(&directory);
        service->has_preexisting_jobs |= disk_get_contents(disk, DISK_JOBS).size > 0;
        service->has_preexisting_nodes_conf |= disk_get_contents(disk, DISK_NODES_CONF).size > 0;
    }
    return ok;
}

/* ---- Cluster startup ---- */

/* Sets the configuration and disks for a new cluster. If the node count differs from the initial cluster's,
 * the new cluster keeps its files in memory. */
static void configure_storage(struct service *service, struct cluster_options *cluster_options)
{
    const struct disque_server *server = service->settings->server;
    char *directory = server != NULL ? getcwd(NULL, 0) : NULL;

    if (server != NULL) {
        service->config_overrides.size = 0;
        buffer_printf(&service->config_overrides, "%s\n%s\ndir ", buffer_bytes(&server->arg_lines).data,
                      cluster_options->options.config != NULL ? cluster_options->options.config : "");
        /* Use the absolute path, because `scn sweep` checks it with CONFIG GET dir. */
        buffer_add_quoted(&service->config_overrides, bytes_of(directory != NULL ? directory : "."),
                          SIZE_MAX);
        cluster_options->config_overrides = service->config_overrides.data;
        cluster_options->options.config = server->file.data;
    }
    free(directory);
    if (cluster_options->options.nodes == service->settings->cluster.nodes)
        cluster_options->disks = service->disks;
}

static void on_event(void *ctx, const char *line)
{
    struct service *service = ctx;

    if (service->log.file != NULL)
        fprintf(service->log.file, "%s\n", line);
    web_publish(service, line);
}

static void init_cluster(struct service *service, const struct mockd_options *options)
{
    const struct settings *settings = service->settings;
    struct cluster_options cluster_options = {.options = *options};

    if (options->clock == MOCKD_CLOCK_WALL) {
        cluster_options.time = host_sample_real_time(settings->speed != 0 ? settings->speed : 1);
        /* Report the real PID in INFO so that scripts can kill the process. This is skipped with a virtual
         * clock, where runs must be reproducible. */
        cluster_options.pid = (int)getpid();
    }
    if (options->seed == settings->cluster.seed)
        cluster_options.salt = service->salt;
    if (service->log.file != NULL || settings->control_enabled) {
        cluster_options.options.on_event = on_event;
        cluster_options.options.event_ctx = service;
    }
    configure_storage(service, &cluster_options);
    node_ports_configure_cluster(service->ports, &cluster_options);
    cluster_init(service->cluster, &cluster_options);
}

/* Returns a nonzero random value that does not depend on the seed. Falls back to the process ID. */
static uint64_t generate_salt(void)
{
    uint64_t salt = 0;

    return getrandom(&salt, sizeof(salt), GRND_NONBLOCK) == sizeof(salt) && salt != 0 ? salt
                                                                                      : (uint64_t)getpid();
}

static void report_livelock(void)
{
    print_error("livelock detected: postponing a repeatedly firing timer by 1s so that time can advance");
}

/* Opens the event log, if configured. The log is line-buffered so that `tail -f` can follow it. */
static bool open_log(struct service *service)
{
    const char *path = service->settings->log_path, *reason;

    if (path == NULL)
        return true;
    reason = output_open(&service->log, path, &output_event_log);
    if (reason != NULL)
        return print_error("cannot write %s: %s", path, reason);
    setvbuf(service->log.file, NULL, _IOLBF, 0);
    return true;
}

static bool start_cluster(struct service *service)
{
    const struct settings *settings = service->settings;
    char error[NODE_PORTS_ERROR_SIZE];

    if (!load_node_directories(service))
        return false;
    service->loop = loop_new();
    service->loop->on_livelock = report_livelock;
    service->ports = node_ports_new(&settings->listening, &settings->cluster, service->loop);
    if (!node_ports_reserve(service->ports, settings->cluster.nodes, error))
        return print_error("%s", error);
    /* Open the log only after reserving the ports, because opening it truncates any previous log. */
    if (!open_log(service))
        return false;
    /* Salt the node and job IDs to avoid collisions with remote nodes that use the same default seed. */
    if (settings->listening.has_bus && !settings->has_explicit_seed)
        service->salt = generate_salt();
    service->cluster = xcalloc(1, sizeof(*service->cluster));
    init_cluster(service, &settings->cluster);
    for (int i = 0; i < settings->cluster.nodes; i++)
        if (service->cluster->processes[i].error != NULL)
            return print_error("node %s cannot start: %s", mockd_node_name(service->cluster, i),
                               service->cluster->processes[i].error);
    node_ports_open(service->ports, service->cluster);
    return true;
}

/* ---- Recording ---- */

static bool has_requests(const struct recording *recording)
{
    LIST_FOR_EACH (const struct recorded_event, event, &recording->events, in_list)
        if (event->kind == RECORDED_REQUEST)
            return true;
    return recording->dropped_requests > 0;
}

/* Saves the recording if --record was given. Each replacement cluster gets a numbered file: shop.scn is
 * followed by shop.2.scn and so on. A recording without requests never overwrites an existing file. On
 * failure, writes a message to `error` and returns false. */
static bool save_recording(struct service *service, char error[NODE_PORTS_ERROR_SIZE])
{
    const char *record_path = service->settings->record_path, *dot;
    struct buffer path = {0};
    char save_error[NODE_PORTS_ERROR_SIZE - sizeof("--record: ")];
    bool ok;

    if (record_path == NULL)
        return true;
    dot = strrchr(record_path, '.');
    if (dot == NULL || strchr(dot, '/') != NULL)
        dot = record_path + strlen(record_path);
    buffer_add(&path, record_path, (size_t)(dot - record_path));
    if (service->replace_count > 0)
        buffer_printf(&path, ".%zu", service->replace_count + 1);
    buffer_add_text(&path, dot);
    ok = (access(path.data, F_OK) == 0 && !has_requests(service->cluster->recording)) ||
         mockd_save(service->cluster, path.data, save_error, sizeof(save_error)) == 0;
    if (!ok)
        snprintf(error, NODE_PORTS_ERROR_SIZE, "--record: %s", save_error);
    buffer_fini(&path);
    return ok;
}

bool service_save(struct service *service)
{
    char error[NODE_PORTS_ERROR_SIZE];

    return save_recording(service, error) || print_error("%s", error);
}

/* ---- Control port and web UI ---- */

/* Returns an error message if the cluster cannot be replaced, or NULL. Only files written by this process may
 * be deleted, because test suites start disque-server in arbitrary directories. */
static const char *check_replace_allowed(const struct service *service, const struct mockd_options *options)
{
    const struct disque_server *server = service->settings->server;

    if (options->clock != MOCKD_CLOCK_WALL && service->settings->listening.has_bus)
        return "the cluster bus requires the wall clock; start mockd with --bus no";
    if (service->disks != NULL && (server == NULL || config_get_text(&server->config, CONFIG_DIR).size > 0))
        return "`new` would delete the files in --dir";
    if (service->has_preexisting_nodes_conf)
        return "nodes.conf belongs to a previous server; remove the file and restart";
    if (service->disks != NULL && config_get_number(&server->config, CONFIG_APPENDONLY) != 0 &&
        service->has_preexisting_jobs)
        return "the append-only file contains jobs from a previous server; remove the file and restart";
    return NULL;
}

/* Implements the `new` command. With `fresh_ports`, the new ports are bound before the old ones are released,
 * which guarantees that they differ. */
static bool replace_cluster(void *ctx, const struct mockd_options *options, bool fresh_ports,
                            char error[CONTROL_ERROR_SIZE])
{
    struct service *service = ctx;
    const struct settings *settings = service->settings;
    struct node_ports *ports = service->ports;
    const char *reason = check_replace_allowed(service, options);

    assert(mockd_options_error(options) == NULL);
    if (reason == NULL && fresh_ports && settings->cluster.base_port != 0)
        reason = "`new fresh-ports` requires --port 0";
    if (reason != NULL)
        snprintf(error, CONTROL_ERROR_SIZE, "%s", reason);
    if (reason != NULL || !save_recording(service, error))
        return false;
    if (fresh_ports)
        ports = node_ports_new(&settings->listening, &settings->cluster, service->loop);
    if (!node_ports_reserve(ports, options->nodes, error)) {
        if (fresh_ports)
            node_ports_free(ports);
        return false;
    }
    service->replace_count++;
    mockd_end_log(service->cluster);
    cluster_fini(service->cluster);
    /* Delete the old cluster's files, unless they contain jobs from a previous process. */
    for (int i = 0; service->disks != NULL && i < service->settings->cluster.nodes; i++) {
        disk_delete_file(&service->disks[i], DISK_NODES_CONF);
        if (!service->has_preexisting_jobs)
            disk_delete_file(&service->disks[i], DISK_JOBS);
    }
    if (fresh_ports) {
        node_ports_free(service->ports);
        service->ports = ports;
        memset(service->cluster->announced, 0, CLUSTER_NODES_MAX * sizeof(struct address));
    }
    web_publish(service, NULL);
    init_cluster(service, options);
    node_ports_open(service->ports, service->cluster);
    return true;
}

/* Implements the `save` command. The path is restricted so that clients cannot create shell startup files. */
static bool save_recording_to_path(void *ctx, const char *path, struct buffer *reply)
{
    const struct service *service = ctx;
    char *dir = getcwd(NULL, 0), *real_path;
    size_t size = strlen(path), dir_size = dir != NULL ? strlen(dir) : 0;
    bool is_under_cwd = path[0] != '/' || (dir != NULL && strncmp(path, dir, dir_size) == 0 &&
                                           (dir_size == 1 || path[dir_size] == '/'));
    char error[SAVE_FILE_ERROR_SIZE];

    free(dir);
    if (size < 5 || strcmp(path + size - 4, ".scn") != 0 || !is_under_cwd || strstr(path, "..") != NULL) {
        buffer_printf(reply, "cannot save %s: expected a *.scn file under mockd's working directory", path);
        return false;
    }
    if (mockd_save(service->cluster, path, error, sizeof(error)) != 0) {
        buffer_add_text(reply, error);
        return false;
    }
    real_path = realpath(path, NULL);
    buffer_add_text(reply, real_path != NULL ? real_path : path);
    free(real_path);
    return true;
}

static void accept_control_client(struct loop *loop, void *control, int fd)
{
    socket_start_session(loop, NULL, fd, "")->handler = control_get_request_handler(control);
}

static bool start_control(struct service *service)
{
    const struct settings *settings = service->settings;
    char error[NODE_PORTS_ERROR_SIZE];

    if (!settings->control_enabled)
        return true;
    service->control_host = (struct control_host){service, replace_cluster, save_recording_to_path};
    service->control = control_new(service->cluster, &settings->cluster, &service->control_host);
    if (settings->control_port >= 0) {
        service->control_port = listener_bind(service->loop, settings->control_hosts, settings->control_port,
                                              accept_control_client, error, sizeof(error));
        if (service->control_port == NULL)
            return print_error("--control: %s", error);
        listener_open(service->control_port, service->control);
    }
    return settings->web_port < 0 || web_start(service, error) || print_error("--web: %s", error);
}

/* ---- Service lifecycle ---- */

void service_describe(const struct service *service, struct buffer *line)
{
    const struct mockd *cluster = service->cluster;

    buffer_add_text(line, "{\"nodes\": [");
    for (int i = 0; i < mockd_node_count(cluster); i++)
        buffer_printf(line, "%s{\"name\": \"%s\", \"id\": \"%s\", \"host\": \"%s\", \"port\": %d}",
                      i > 0 ? ", " : "", mockd_node_name(cluster, i), mockd_node_id(cluster, i),
                      mockd_node_host(cluster, i), mockd_node_port(cluster, i));
    buffer_add_text(line, "]");
    if (service->control_port != NULL)
        buffer_printf(line, ", \"control\": %d", service->control_port->port);
    if (service->web != NULL)
        buffer_printf(line, ", \"web\": %d", http_server_port(service->web));
    if (service->salt == 0)
        buffer_printf(line, ", \"seed\": %" PRIu64 "}\n", service->settings->cluster.seed);
    else /* the IDs are salted, so no seed can reproduce this run */
        buffer_add_text(line, ", \"seed\": null}\n");
}

bool service_start(struct service *service, const struct settings *settings)
{
    const char *path = settings->record_path, *error;

    *service = (struct service){.settings = settings};
    list_init(&service->viewers);
    if (!start_cluster(service) || !start_control(service))
        return false;
    /* Check the --record path at startup, so that a typo does not lose the recording of a long session. */
    error = path != NULL ? save_file_check(path) : NULL;
    return error == NULL || print_error("--record: cannot save %s: %s", path, error);
}

bool service_stop(struct service *service)
{
    const char *reason = NULL;

    http_server_free(service->web);
    listener_free(service->control_port);
    control_free(service->control);
    if (service->cluster != NULL) {
        mockd_end_log(service->cluster);
        cluster_free(service->cluster);
    }
    node_ports_free(service->ports);
    loop_free(service->loop);
    for (int i = 0; service->disks != NULL && i < service->settings->cluster.nodes; i++)
        disk_fini(&service->disks[i]);
    free(service->disks);
    buffer_fini(&service->config_overrides);
    if (service->log.file != NULL)
        reason = output_close(&service->log);
    return reason == NULL || print_error("cannot write %s: %s", service->settings->log_path, reason);
}
