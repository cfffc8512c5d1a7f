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

/* ---- The nodes' files on disk ---- */

static bool print_file_error(const char *path, int error)
{
    const char *reason = error == EWOULDBLOCK ? "another server uses it; give each server its own --dir"
                         : error == EINVAL    ? "it is not a regular file"
                                              : strerror(error);

    return print_error("cannot use %s: %s", path, reason);
}

static bool make_directory(const char *path)
{
    return mkdir(path, 0777) == 0 || errno == EEXIST || print_file_error(path, errno);
}

/* `name` may be an absolute path. */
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

/* disque-server rewrites the configuration file that it was started with. Each of several nodes gets a copy
 * in memory, and the file stays as it is. */
static bool load_config(const struct settings *settings, struct disk *disk, const char *directory)
{
    const struct disque_server *server = settings->server;

    if (server == NULL)
        return load_file(disk, DISK_CONFIG, directory, "disque.conf");
    if (server->path != NULL && settings->cluster.nodes == 1)
        return load_file(disk, DISK_CONFIG, directory, server->path);
    if (server->file.data != NULL)
        disk_replace(disk, DISK_CONFIG, buffer_bytes(&server->file));
    return true;
}

/* Creates the directories and reads the files that exist. A single node has them in settings->directory. Of
 * several nodes, each has its own directory in there. */
static bool load_disks(struct service *service)
{
    const struct settings *settings = service->settings;
    int count = settings->cluster.nodes;
    bool is_loaded;

    if (settings->directory == NULL)
        return true;
    service->disks = xcalloc((size_t)count, sizeof(*service->disks));
    is_loaded = make_directory(settings->directory);
    for (int i = 0; i < count && is_loaded; i++) {
        struct disk *disk = &service->disks[i];
        struct buffer directory = {0};
        char name[NODE_NAME_SIZE];

        node_name_format(i, name);
        buffer_printf(&directory, count > 1 ? "%s/%s" : "%s", settings->directory, name);
        is_loaded = make_directory(directory.data) && load_config(settings, disk, directory.data) &&
                    load_file(disk, DISK_NODES_CONF, directory.data, settings->nodes_conf_name) &&
                    load_file(disk, DISK_JOBS, directory.data, settings->jobs_name);
        buffer_fini(&directory);
        service->has_older_jobs |= disk_bytes(disk, DISK_JOBS).size > 0;
        service->has_older_nodes |= disk_bytes(disk, DISK_NODES_CONF).size > 0;
    }
    return is_loaded;
}

/* ---- The cluster ---- */

/* A cluster with another number of nodes than the first one keeps its files in memory, and starts with the
 * same configuration. */
static void give_files(struct service *service, struct cluster_options *all)
{
    const struct disque_server *server = service->settings->server;
    char *directory = server != NULL ? getcwd(NULL, 0) : NULL;

    if (server != NULL) {
        service->config_words.size = 0;
        buffer_printf(&service->config_words, "%s\n%s\ndir ", buffer_bytes(&server->words).data,
                      all->options.config != NULL ? all->options.config : "");
        /* CONFIG GET shows its full path, which `scn sweep` looks at. */
        buffer_add_quoted(&service->config_words, bytes_of(directory != NULL ? directory : "."), SIZE_MAX);
        all->config_words = service->config_words.data;
        all->options.config = server->file.data;
    }
    free(directory);
    if (all->options.nodes == service->settings->cluster.nodes)
        all->disks = service->disks;
}

static void on_event(void *ctx, const char *line)
{
    struct service *service = ctx;

    if (service->log.file != NULL)
        fprintf(service->log.file, "%s\n", line);
    web_publish(service, line);
}

static void begin_cluster(struct service *service, const struct mockd_options *options)
{
    const struct settings *settings = service->settings;
    struct cluster_options all = {.options = *options};

    if (options->clock == MOCKD_WALL) {
        all.time = host_time(settings->speed != 0 ? settings->speed : 1);
        /* INFO shows the real process ID, which scripts may kill. In virtual time it would differ from run to
         * run. */
        all.pid = (int)getpid();
    }
    if (options->seed == settings->cluster.seed)
        all.salt = service->salt;
    if (service->log.file != NULL || settings->takes_steps) {
        all.options.on_event = on_event;
        all.options.event_ctx = service;
    }
    give_files(service, &all);
    node_ports_describe(service->listeners, &all);
    cluster_begin(service->cluster, &all);
}

/* A number above 0 that differs from process to process, whatever the seed is. */
static uint64_t make_salt(void)
{
    uint64_t salt = 0;

    return getrandom(&salt, sizeof(salt), GRND_NONBLOCK) == sizeof(salt) && salt != 0 ? salt
                                                                                      : (uint64_t)getpid();
}

static void report_stuck(void)
{
    print_error("a timer was due again and again: it is postponed by a second, so that time goes on");
}

/* One write per line, so that the file can be followed. */
static bool open_log(struct service *service)
{
    const char *path = service->settings->log_path, *problem;

    if (path == NULL)
        return true;
    problem = output_open(&service->log, path, &output_event_log);
    if (problem != NULL)
        return print_error("cannot write %s: %s", path, problem);
    setvbuf(service->log.file, NULL, _IOLBF, 0);
    return true;
}

static bool start_cluster(struct service *service)
{
    const struct settings *settings = service->settings;
    char error[NODE_PORTS_ERROR_SIZE];

    if (!load_disks(service))
        return false;
    service->loop = loop_new();
    service->loop->on_livelock = report_stuck;
    service->listeners = node_ports_new(&settings->listening, &settings->cluster, service->loop);
    if (!node_ports_reserve(service->listeners, settings->cluster.nodes, error))
        return print_error("%s", error);
    /* An older log is lost now, so whatever else can fail comes first. */
    if (!open_log(service))
        return false;
    /* Nodes of other processes can join, and may have the same default seed. */
    if (settings->listening.has_bus && !settings->is_seed_given)
        service->salt = make_salt();
    service->cluster = xcalloc(1, sizeof(*service->cluster));
    begin_cluster(service, &settings->cluster);
    for (int i = 0; i < settings->cluster.nodes; i++)
        if (service->cluster->processes[i].error != NULL)
            return print_error("node %s cannot start: %s", mockd_node_name(service->cluster, i),
                               service->cluster->processes[i].error);
    node_ports_open(service->listeners, service->cluster);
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

/* With --record, saves "shop.scn" for the first cluster, "shop.2.scn" for the second. A cluster that nobody
 * has used does not replace an older recording. On an error it writes the reason to `error` and returns
 * false. */
static bool save_recording(struct service *service, char error[NODE_PORTS_ERROR_SIZE])
{
    const char *given = service->settings->record_path, *dot;
    struct buffer path = {0};
    bool is_saved;

    if (given == NULL)
        return true;
    dot = strrchr(given, '.');
    if (dot == NULL || strchr(dot, '/') != NULL)
        dot = given + strlen(given);
    buffer_add(&path, given, (size_t)(dot - given));
    if (service->replaced > 0)
        buffer_printf(&path, ".%zu", service->replaced + 1);
    buffer_add_text(&path, dot);
    is_saved = (access(path.data, F_OK) == 0 && !has_requests(service->cluster->recording)) ||
               mockd_save(service->cluster, path.data) == 0;
    if (!is_saved)
        snprintf(error, NODE_PORTS_ERROR_SIZE, "--record: %s", mockd_last_message(service->cluster));
    buffer_fini(&path);
    return is_saved;
}

bool service_save(struct service *service)
{
    char error[NODE_PORTS_ERROR_SIZE];

    return save_recording(service, error) || print_error("%s", error);
}

/* ---- The control port and the web page ---- */

/* Returns why another cluster cannot take the place of this one, or NULL. Test suites start disque-server in
 * any directory, so only files that this process has written may be deleted. */
static const char *why_cluster_stays(const struct service *service, const struct mockd_options *options)
{
    const struct disque_server *server = service->settings->server;

    if (options->clock != MOCKD_WALL && service->settings->listening.has_bus)
        return "nodes of other processes need the wall clock; start mockd with --bus no";
    if (service->disks != NULL && (server == NULL || config_text(&server->config, CONFIG_DIR).size > 0))
        return "`new` would delete the files in --dir";
    if (service->has_older_nodes)
        return "nodes.conf is that of an earlier server: remove it, and start again";
    if (service->disks != NULL && config_number(&server->config, CONFIG_APPENDONLY) != 0 &&
        service->has_older_jobs)
        return "the append-only file has jobs of an earlier server: remove it, and start again";
    return NULL;
}

/* A cluster that is elsewhere gets its ports before the old one leaves its own, so they differ. */
static bool replace_cluster(void *ctx, const struct mockd_options *options, bool is_elsewhere,
                            char error[CONTROL_ERROR_SIZE])
{
    struct service *service = ctx;
    const struct settings *settings = service->settings;
    struct node_ports *listeners = service->listeners;
    const char *problem = why_cluster_stays(service, options);

    assert(mockd_options_check(options) == NULL);
    if (problem == NULL && is_elsewhere && settings->cluster.base_port != 0)
        problem = "`new fresh-ports` needs --port 0";
    if (problem != NULL)
        snprintf(error, CONTROL_ERROR_SIZE, "%s", problem);
    if (problem != NULL || !save_recording(service, error))
        return false;
    if (is_elsewhere)
        listeners = node_ports_new(&settings->listening, &settings->cluster, service->loop);
    if (!node_ports_reserve(listeners, options->nodes, error)) {
        if (is_elsewhere)
            node_ports_free(listeners);
        return false;
    }
    service->replaced++;
    mockd_end_log(service->cluster);
    cluster_end(service->cluster);
    /* Deletes what the nodes have written. Jobs of an earlier process stay. */
    for (int i = 0; service->disks != NULL && i < service->settings->cluster.nodes; i++) {
        disk_delete(&service->disks[i], DISK_NODES_CONF);
        if (!service->has_older_jobs)
            disk_delete(&service->disks[i], DISK_JOBS);
    }
    if (is_elsewhere) {
        node_ports_free(service->listeners);
        service->listeners = listeners;
        memset(service->cluster->announced, 0, CLUSTER_NODES_MAX * sizeof(struct address));
    }
    web_publish(service, NULL);
    begin_cluster(service, options);
    node_ports_open(service->listeners, service->cluster);
    return true;
}

/* Whoever reaches the control port could otherwise write to a file that a shell runs. */
static bool save_as(void *ctx, const char *path, struct buffer *answer)
{
    const struct service *service = ctx;
    char *dir = getcwd(NULL, 0), *real;
    size_t size = strlen(path), folder_size = dir != NULL ? strlen(dir) : 0;
    bool is_below = path[0] != '/' || (dir != NULL && strncmp(path, dir, folder_size) == 0 &&
                                       (folder_size == 1 || path[folder_size] == '/'));

    free(dir);
    if (size < 5 || strcmp(path + size - 4, ".scn") != 0 || !is_below || strstr(path, "..") != NULL) {
        buffer_printf(answer,
                      "cannot save %s: expected a file *.scn in the folder in which mockd runs, or below",
                      path);
        return false;
    }
    if (mockd_save(service->cluster, path) != 0) {
        buffer_add_text(answer, mockd_last_message(service->cluster));
        return false;
    }
    real = realpath(path, NULL);
    buffer_add_text(answer, real != NULL ? real : path);
    free(real);
    return true;
}

static void serve_control(struct loop *loop, void *control, int fd)
{
    socket_start_session(loop, NULL, fd, "")->handler = control_handler(control);
}

static bool start_control(struct service *service)
{
    const struct settings *settings = service->settings;
    char error[NODE_PORTS_ERROR_SIZE];

    if (!settings->takes_steps)
        return true;
    service->control_host = (struct control_host){service, replace_cluster, save_as};
    service->control = control_new(service->cluster, &settings->cluster, &service->control_host);
    if (settings->control_port >= 0) {
        service->control_port = listener_at_port(service->loop, settings->control_hosts,
                                                 settings->control_port, serve_control, error, sizeof(error));
        if (service->control_port == NULL)
            return print_error("--control: %s", error);
        listener_open(service->control_port, service->control);
    }
    return settings->web_port < 0 || web_start(service, error) || print_error("--web: %s", error);
}

/* ---- The whole ---- */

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
        buffer_printf(line, ", \"web\": %d", http_port(service->web));
    if (service->salt == 0)
        buffer_printf(line, ", \"seed\": %" PRIu64 "}\n", service->settings->cluster.seed);
    else /* no seed repeats this run */
        buffer_add_text(line, ", \"seed\": null}\n");
}

bool service_start(struct service *service, const struct settings *settings)
{
    const char *path = settings->record_path, *obstacle;

    *service = (struct service){.settings = settings};
    list_init(&service->viewers);
    if (!start_cluster(service) || !start_control(service))
        return false;
    /* A path that is wrong must not cost the recording of a long session. */
    obstacle = path != NULL ? save_file_check(path) : NULL;
    return obstacle == NULL || print_error("--record: cannot save %s: %s", path, obstacle);
}

bool service_end(struct service *service)
{
    const char *problem = NULL;

    http_free(service->web);
    listener_free(service->control_port);
    control_free(service->control);
    if (service->cluster != NULL) {
        mockd_end_log(service->cluster);
        cluster_free(service->cluster);
    }
    node_ports_free(service->listeners);
    loop_free(service->loop);
    for (int i = 0; service->disks != NULL && i < service->settings->cluster.nodes; i++)
        disk_fini(&service->disks[i]);
    free(service->disks);
    buffer_fini(&service->config_words);
    if (service->log.file != NULL)
        problem = output_close(&service->log);
    return problem == NULL || print_error("cannot write %s: %s", service->settings->log_path, problem);
}
