/* SPDX-License-Identifier: MIT */
#include "mockd/host/daemon/instance.h"

#include "mockd/base/node_name.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/session.h"
#include "mockd/host/daemon/config_loader.h"
#include "mockd/host/daemon/disque_server.h"
#include "mockd/host/daemon/web.h"
#include "mockd/host/net/host_options.h"
#include "mockd/host/net/listener.h"
#include "mockd/host/net/socket.h"
#include "mockd/host/os/failed_test.h"
#include "mockd/host/os/host_files.h"
#include "mockd/host/os/host_time.h"
#include "mockd/model/node/config_file.h"
#include "mockd/model/node/nodes_conf.h"
#include "mockd/real/host/selection.h"
#include "mockd/serve.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- Node files on disk ---- */

static bool print_file_error(const char *path, int error)
{
    const char *reason = strerror(error);

    if (error == EWOULDBLOCK)
        reason = "locked by another server; give each server its own --dir";
    else if (error == EINVAL)
        reason = "not a regular file";
    return print_error("cannot use %s: %s", path, reason);
}

static bool make_directory(const char *path)
{
    if (mkdir(path, 0777) != 0 && errno != EEXIST)
        return print_file_error(path, errno);
    return true;
}

/* Loads a node's file. `name` is relative to `directory` unless it is an absolute path. */
static bool load_file(struct disk *disk, enum disk_file file, const char *directory, const char *name)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer path = {0};
    int error;

    if (name[0] != '/')
        buffer_printf(&path, "%s/", directory);
    buffer_add_text(&path, name);
    error = host_file_load(disk, file, path.data);
    if (error != 0)
        print_file_error(path.data, error);
    return error == 0;
}

/* Gives a node an in-memory copy of disque-server's config file, if there is one. */
static void copy_server_config(const struct disque_server *server, struct disk *disk)
{
    if (server->file.data != NULL)
        disk_replace_file(disk, DISK_CONFIG, buffer_bytes(&server->file));
    config_merge(&disk->settings, &server->file_settings);
}

/* Loads a node's config file. When disque-server runs a single node, the node uses the original file so that
 * CONFIG REWRITE can update it. */
static bool load_config(const struct settings *settings, struct disk *disk, const char *directory)
{
    const struct disque_server *server = settings->server;

    if (server == NULL) {
        struct config_loader loader = {.config = &disk->settings};

        if (!load_file(disk, DISK_CONFIG, directory, "disque.conf"))
            return false;
        return config_load_file(&loader, disk_path(disk, DISK_CONFIG), disk_get_contents(disk, DISK_CONFIG));
    }

    if (server->path == NULL || settings->cluster.nodes > 1) {
        copy_server_config(server, disk);
        return true;
    }
    config_merge(&disk->settings, &server->file_settings);
    return load_file(disk, DISK_CONFIG, directory, server->path);
}

static bool load_nodes_conf(const struct settings *settings, struct disk *disk, const char *directory)
{
    if (!load_file(disk, DISK_NODES_CONF, directory, settings->nodes_conf_name))
        return false;
    if (!disk_file_exists(disk, DISK_NODES_CONF))
        return true;

    struct nodes_conf_error error = nodes_conf_check(disk_get_contents(disk, DISK_NODES_CONF));

    if (error.message == NULL)
        return true;
    return print_error("%s:%d: corrupted cluster config file: %s", disk_path(disk, DISK_NODES_CONF),
                       error.line, error.message);
}

/* Creates one node's directory and loads any files in it. Prints an error and returns false on failure. */
static bool load_node_directory(const struct settings *settings, struct disk *disk, const char *directory)
{
    if (!make_directory(directory))
        return false;
    if (!load_config(settings, disk, directory))
        return false;
    if (!load_nodes_conf(settings, disk, directory))
        return false;
    return load_file(disk, DISK_JOBS, directory, settings->aof_name);
}

/* Creates the node directories and loads any existing files. A single node uses settings->directory itself,
 * whereas multiple nodes each use a subdirectory. */
static bool load_node_directories(struct instance *instance)
{
    const struct settings *settings = instance->settings;
    int count = settings->cluster.nodes;

    if (settings->directory == NULL)
        return true;
    instance->disks = xcalloc((size_t)count, sizeof(*instance->disks));
    if (!make_directory(settings->directory))
        return false;

    for (int i = 0; i < count; i++) {
        struct disk *disk = &instance->disks[i];
        [[gnu::cleanup(buffer_fini)]] struct buffer directory = {0};
        char name[NODE_NAME_SIZE];

        node_name_format(i, name);
        buffer_printf(&directory, "%s", settings->directory);
        if (count > 1)
            buffer_printf(&directory, "/%s", name);
        if (!load_node_directory(settings, disk, directory.data))
            return false;

        if (disk_get_contents(disk, DISK_JOBS).size > 0)
            instance->has_preexisting_jobs = true;
        if (disk_get_contents(disk, DISK_NODES_CONF).size > 0)
            instance->has_preexisting_nodes_conf = true;
    }
    return true;
}

/* ---- Cluster startup ---- */

static void free_disks(struct disk *disks, int count)
{
    for (int i = 0; disks != NULL && i < count; i++)
        disk_fini(&disks[i]);
    free(disks);
}

/* disque-server's config file is overridden by its command line, then by the cluster's own options. */
static void set_config_overrides(struct instance *instance, struct cluster_options *cluster_options)
{
    struct config *overrides = &instance->config_overrides;
    char *directory = getcwd(NULL, 0);

    config_fini(overrides);
    *overrides = (struct config){0};
    config_merge(overrides, &instance->settings->server->arg_settings);
    if (cluster_options->options.config != NULL)
        config_apply_lines(overrides, bytes_of(cluster_options->options.config));

    /* Use the absolute path, because `scn sweep` checks it with CONFIG GET dir. */
    config_store_text(overrides, CONFIG_DIR, bytes_of(directory != NULL ? directory : "."));
    free(directory);

    cluster_options->config_overrides = overrides;
    cluster_options->options.config = NULL;
}

/* Sets the configuration and disks for a new cluster. If the node count differs from the initial cluster's,
 * the new cluster keeps its files in memory. */
static void configure_storage(struct instance *instance, struct cluster_options *cluster_options)
{
    const struct disque_server *server = instance->settings->server;
    int nodes = cluster_options->options.nodes;

    if (server != NULL)
        set_config_overrides(instance, cluster_options);

    if (nodes == instance->settings->cluster.nodes) {
        cluster_options->disks = instance->disks;
    } else if (server != NULL) {
        free_disks(instance->memory_disks, instance->memory_disk_count);
        instance->memory_disks = xcalloc((size_t)nodes, sizeof(*instance->memory_disks));
        instance->memory_disk_count = nodes;
        for (int i = 0; i < nodes; i++)
            copy_server_config(server, &instance->memory_disks[i]);
        cluster_options->disks = instance->memory_disks;
    }
}

static void on_event(void *ctx, const char *line)
{
    struct instance *instance = ctx;

    if (instance->log.file != NULL)
        fprintf(instance->log.file, "%s\n", line);
    if (instance->settings->web_port >= 0)
        web_publish(instance, line);
}

/* Initializes instance->cluster from `options`, either at startup or for the `new` command. */
static void init_cluster(struct instance *instance, const struct mockd_options *options)
{
    const struct settings *settings = instance->settings;
    struct cluster_options cluster_options = {.options = *options,
                                              .is_plain_server = !settings->control_enabled,
                                              .real_host = settings->real_host,
                                              .has_web_ui = settings->web_port >= 0};

    cluster_options.options.keep_log = settings->control_enabled;
    host_set_start_time(&cluster_options, settings->speed != 0 ? settings->speed : 1);
    host_vary_job_ids(&cluster_options);
    if (options->seed == 0)
        cluster_options.options.seed = settings->cluster.seed;

    /* Report the real PID in INFO so that scripts can kill the process. This is skipped with a virtual clock,
     * where runs must be reproducible. */
    if (options->clock == MOCKD_CLOCK_WALL)
        cluster_options.pid = (int)getpid();

    /* Salt only the initial seed. If `new` chooses a different one, its IDs must be reproducible. */
    if (cluster_options.options.seed == settings->cluster.seed)
        cluster_options.salt = instance->salt;

    /* The control port needs no callback, because it reads the stored events. */
    if (instance->log.file != NULL || settings->web_port >= 0) {
        cluster_options.options.on_event = on_event;
        cluster_options.options.event_ctx = instance;
    }

    configure_storage(instance, &cluster_options);
    node_ports_configure_cluster(instance->ports, &cluster_options);
    cluster_init(instance->cluster, &cluster_options);

    /* A daemon that ends with its tests needs no bound, and their reports may list every queue. */
    if (instance->cluster->ledger != NULL && !settings->exit_with_parent)
        instance->cluster->ledger->idle_queues_max = LEDGER_IDLE_QUEUES_MAX;
}

/* Returns the options from the command line. The seed is 0 unless the user has chosen it. */
static struct mockd_options get_requested_options(const struct settings *settings)
{
    struct mockd_options options = settings->cluster;

    if (!settings->has_explicit_seed)
        options.seed = 0;
    return options;
}

static void report_livelock(void)
{
    print_error("livelock detected: postponing a repeatedly firing timer by 1s so that time can advance");
}

/* Opens the event log, if configured. The log is line-buffered so that `tail -f` can follow it. */
static bool open_log(struct instance *instance)
{
    const char *path = instance->settings->log_path;
    const char *reason;

    if (path == NULL)
        return true;
    reason = output_open(&instance->log, path, &output_event_log);
    if (reason != NULL)
        return print_error("cannot write %s: %s", path, reason);
    setvbuf(instance->log.file, NULL, _IOLBF, 0);
    return true;
}

/* The ports rotate, so that a worker which an earlier test left running cannot reach a later cluster. */
static struct node_ports *new_ports(struct instance *instance)
{
    const struct settings *settings = instance->settings;
    struct node_ports *ports = node_ports_new(&settings->listening, &settings->cluster, instance->loop);

    node_ports_rotate(ports, &instance->last_port);
    return ports;
}

/* Loads the files, binds the ports and starts the nodes. Prints an error and returns false on failure. */
static bool start_cluster(struct instance *instance)
{
    const struct settings *settings = instance->settings;
    const struct mockd_options options = get_requested_options(settings);
    char error[NODE_PORTS_ERROR_SIZE];

    if (!load_node_directories(instance))
        return false;

    instance->loop = loop_new();
    instance->loop->on_livelock = report_livelock;
    instance->ports = new_ports(instance);
    if (!node_ports_reserve(instance->ports, settings->cluster.nodes, error))
        return print_error("%s", error);
    if (!node_ports_add_unix_socket(instance->ports, error))
        return print_error("%s", error);

    /* Open the log only after reserving the ports, because opening it truncates any previous log. */
    if (!open_log(instance))
        return false;

    /* Salt the node and job IDs to avoid collisions with remote nodes that use the same default seed. */
    if (settings->listening.has_bus && !settings->has_explicit_seed)
        instance->salt = host_generate_salt();

    instance->cluster = xcalloc(1, sizeof(*instance->cluster));
    init_cluster(instance, &options);
    for (int i = 0; i < settings->cluster.nodes; i++) {
        const char *reason = instance->cluster->processes[i].error;

        if (reason != NULL)
            return print_error("node %s cannot start: %s", mockd_node_name(instance->cluster, i), reason);
    }

    node_ports_open(instance->ports, instance->cluster);
    return true;
}

/* ---- Control port and web UI ---- */

/* Returns an error message if the cluster cannot be replaced, or NULL. Only files written by this process may
 * be deleted, because test suites start disque-server in arbitrary directories. */
static const char *check_replace_allowed(const struct instance *instance, const struct mockd_options *options)
{
    const struct disque_server *server = instance->settings->server;
    const struct real_host *host;
    const char *error = real_select_host(options, REAL_CHILDREN, &host); /* it limits the number of nodes */

    if (error != NULL)
        return error;
    if (options->clock != MOCKD_CLOCK_WALL && instance->settings->listening.has_bus)
        return "the cluster bus requires the wall clock; start mockd with --bus no";
    if (instance->disks == NULL)
        return NULL;

    /* mockd has files only with --dir, whereas disque-server defaults to the working directory. */
    if (server == NULL || config_get_text(&server->config, CONFIG_DIR).size > 0)
        return "`new` would delete the files in --dir";
    if (instance->has_preexisting_nodes_conf)
        return "nodes.conf belongs to a previous server; remove the file and restart";
    if (instance->has_preexisting_jobs && config_get_number(&server->config, CONFIG_APPENDONLY) != 0)
        return "the append-only file contains jobs from a previous server; remove the file and restart";
    return NULL;
}

/* Deletes the old cluster's files, except append-only files if any had jobs from a previous process. */
static void delete_node_files(struct instance *instance)
{
    if (instance->disks == NULL)
        return;

    for (int i = 0; i < instance->settings->cluster.nodes; i++) {
        disk_delete_file(&instance->disks[i], DISK_NODES_CONF);
        if (!instance->has_preexisting_jobs)
            disk_delete_file(&instance->disks[i], DISK_JOBS);
    }
}

/* Implements the `new` command. With `fresh_ports`, the new ports are bound before the old ones are released,
 * which guarantees that they differ. */
static bool replace_cluster(void *ctx, const struct mockd_options *options, bool fresh_ports,
                            char error[CONTROL_ERROR_SIZE])
{
    struct instance *instance = ctx;
    const struct settings *settings = instance->settings;
    struct node_ports *ports = instance->ports;
    const char *reason = check_replace_allowed(instance, options);

    assert(mockd_options_error(options) == NULL);
    if (reason == NULL && fresh_ports && settings->cluster.base_port != 0)
        reason = "`new fresh-ports` requires --port 0";
    if (reason != NULL) {
        snprintf(error, CONTROL_ERROR_SIZE, "%s", reason);
        return false;
    }

    /* Do everything that can fail while the old cluster is still intact. */
    if (fresh_ports)
        ports = new_ports(instance);
    if (!node_ports_reserve(ports, options->nodes, error)) {
        if (fresh_ports)
            node_ports_free(ports);
        return false;
    }

    mockd_end_log(instance->cluster);
    cluster_fini(instance->cluster);
    delete_node_files(instance);
    if (fresh_ports) {
        node_ports_free(instance->ports);
        instance->ports = ports;
        memset(instance->cluster->announced, 0, instance->cluster->announced_count * sizeof(struct address));

        /* It is too late to fail, and the new cluster can still serve its TCP ports. */
        if (!node_ports_add_unix_socket(ports, error))
            print_error("%s", error);
    }
    web_end_events(instance);

    init_cluster(instance, options);
    node_ports_open(instance->ports, instance->cluster);

    /* A wall clock starts on the previous whole second, and a step may follow before the loop runs again. */
    loop_catch_up(instance->loop, host_monotonic_us());
    return true;
}

/* Returns true if `path` cannot lead out of the working directory, other than through a symbolic link. */
static bool is_under_working_directory(const char *path)
{
    if (strstr(path, "..") != NULL)
        return false;
    if (path[0] != '/')
        return true;

    char *directory = getcwd(NULL, 0);

    if (directory == NULL)
        return false;

    size_t size = strlen(directory);
    bool is_root = strcmp(directory, "/") == 0;
    bool is_inside = strncmp(path, directory, size) == 0 && path[size] == '/';

    free(directory);
    return is_root || is_inside;
}

/* Implements the `save` command. The path is restricted so that clients cannot create shell startup files.
 * Appends the absolute path to `reply`, or appends an error message and returns false. */
static bool save_recording_to_path(void *ctx, const char *path, struct buffer *reply)
{
    const struct instance *instance = ctx;
    const char *extension = strrchr(path, '.');
    bool is_scenario = extension != NULL && extension != path && strcmp(extension, ".scn") == 0;
    char error[CONTROL_ERROR_SIZE];
    char *real_path;

    if (!is_scenario || !is_under_working_directory(path)) {
        buffer_printf(reply, "cannot save %s: expected a *.scn file under mockd's working directory", path);
        return false;
    }
    if (mockd_save(instance->cluster, path, error, sizeof(error)) != 0) {
        buffer_add_text(reply, error);
        return false;
    }

    real_path = realpath(path, NULL);
    buffer_add_text(reply, real_path != NULL ? real_path : path);
    free(real_path);
    return true;
}

/* Returns the name of a file without its directory and extensions. */
static struct bytes get_stem(struct bytes path)
{
    struct bytes name = path;

    while (path.size > 0)
        name = bytes_next_token(&path, '/');
    return bytes_next_token(&name, '.');
}

/* Implements the `save-failure` command. Parallel tests have separate daemons, which cannot count the uses of
 * a name as a C test does, so the name ends with a hash of all that identifies the cluster. */
static void save_failure(void *ctx, struct bytes file, struct bytes test, struct bytes key,
                         struct buffer *out)
{
    const struct instance *instance = ctx;
    const uint64_t hashes[] = {ledger_hash(file), ledger_hash(test), ledger_hash(key)};
    uint32_t hash = (uint32_t)ledger_hash((struct bytes){(const char *)hashes, sizeof(hashes)});
    [[gnu::cleanup(buffer_fini)]] struct buffer name = {0};

    failed_test_add_name_part(get_stem(file), &name);
    failed_test_add_name_part(test, &name);
    buffer_printf(&name, "%s%08" PRIx32, name.size > 0 ? "." : "", hash);
    failed_test_save(instance->cluster, name.data, out);
}

static int open_helper_port(void *ctx, int node, char error[CONTROL_ERROR_SIZE])
{
    const struct instance *instance = ctx;

    return node_ports_open_helper(instance->ports, node, error);
}

static void accept_control_client(struct loop *loop, void *control, int fd)
{
    struct session *session = socket_start_session(loop, NULL, fd, "");

    session->handler = control_get_request_handler(control);
}

/* Starts the control port and the web UI, if enabled. Prints an error and returns false on failure. */
static bool start_control(struct instance *instance)
{
    const struct settings *settings = instance->settings;
    const struct mockd_options options = get_requested_options(settings);
    char error[NODE_PORTS_ERROR_SIZE];

    if (!settings->control_enabled)
        return true;

    instance->control_host = (struct control_host){instance, replace_cluster, save_recording_to_path,
                                                   open_helper_port, save_failure};
    instance->control = control_new(instance->cluster, &options, &instance->control_host);

    if (settings->control_port >= 0) {
        instance->control_port =
            listener_bind(instance->loop, settings->control_hosts, settings->control_port,
                          accept_control_client, error, sizeof(error));
        if (instance->control_port == NULL)
            return print_error("--control: %s", error);
        listener_open(instance->control_port, instance->control);
    }

    if (settings->web_port >= 0 && !web_start(instance, error))
        return print_error("--web: %s", error);
    return true;
}

/* ---- Lifecycle ---- */

void instance_describe(const struct instance *instance, struct buffer *line)
{
    const struct mockd *cluster = instance->cluster;

    buffer_add_text(line, "{\"nodes\": [");
    for (int i = 0; i < mockd_node_count(cluster); i++) {
        if (i > 0)
            buffer_add_text(line, ", ");
        buffer_printf(line, "{\"name\": \"%s\", \"id\": \"%s\", \"host\": \"%s\", \"port\": %d}",
                      mockd_node_name(cluster, i), mockd_node_id(cluster, i), mockd_node_host(cluster, i),
                      mockd_node_port(cluster, i));
    }
    buffer_add_text(line, "]");

    if (instance->control_port != NULL)
        buffer_printf(line, ", \"control\": %d", instance->control_port->port);
    if (instance->web != NULL)
        buffer_printf(line, ", \"web\": %d", http_server_port(instance->web));
    if (mockd_real_version(cluster) != NULL) {
        buffer_add_text(line, ", \"real\": ");
        buffer_add_json(line, bytes_of(mockd_real_version(cluster)));
    }

    if (instance->salt == 0)
        buffer_printf(line, ", \"seed\": %" PRIu64 "}\n", instance->settings->cluster.seed);
    else /* the IDs are salted, so no seed can reproduce this run */
        buffer_add_text(line, ", \"seed\": null}\n");
}

bool instance_start(struct instance *instance, const struct settings *settings)
{
    *instance = (struct instance){.settings = settings};
    list_init(&instance->viewers);

    if (!start_cluster(instance))
        return false;
    return start_control(instance);
}

bool instance_stop(struct instance *instance)
{
    http_server_free(instance->web);
    web_end_events(instance);
    listener_free(instance->control_port);
    control_free(instance->control);

    if (instance->cluster != NULL) {
        mockd_end_log(instance->cluster);
        cluster_free(instance->cluster);
    }
    node_ports_free(instance->ports);
    loop_free(instance->loop);

    free_disks(instance->disks, instance->settings->cluster.nodes);
    free_disks(instance->memory_disks, instance->memory_disk_count);
    config_fini(&instance->config_overrides);

    if (instance->log.file != NULL) {
        const char *error = output_close(&instance->log);

        if (error != NULL)
            return print_error("cannot write %s: %s", instance->settings->log_path, error);
    }
    return true;
}
