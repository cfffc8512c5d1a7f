/* SPDX-License-Identifier: MIT */
/* Entry point of mockd and disque-server. Parses the options, daemonizes if requested, reports readiness and
 * serves the cluster. */
#include "mockd/base/printable.h"
#include "mockd/base/time_units.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/host/daemon/disque_server.h"
#include "mockd/host/daemon/instance.h"
#include "mockd/host/daemon/supervisor.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/listener.h"
#include "mockd/host/os/host_files.h"
#include "mockd/host/os/output_file.h"

#include <errno.h>
#include <event2/event.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { PARENT_POLL_US = 200000 }; /* polling interval for --exit-with-parent */

struct daemon {
    const struct settings *settings;
    const struct disque_server *server; /* shorthand for settings->server */
    pid_t parent;
    struct instance instance;
    bool has_pidfile;
    FILE *log; /* disque-server's log, or NULL */
};

/* ---- disque-server logging ----
 *
 * The log format matches real Disque because startup scripts wait for specific lines. */

/* Opens the disque-server log. Without a log file, output goes to stdout, or is discarded when daemonized. */
static bool open_log(struct daemon *daemon)
{
    if (daemon->server == NULL)
        return true;

    const char *path = disque_server_config_string(daemon->server, CONFIG_LOGFILE);

    if (path == NULL) {
        if (!daemon->settings->daemonize)
            daemon->log = stdout;
        return true;
    }

    struct output output;
    const char *error = output_open(&output, path, NULL);

    if (error != NULL)
        return print_error("cannot write %s: %s", path, error);
    daemon->log = output.file;
    return true;
}

/* Writes a line to the disque-server log. `level` is '#' for a warning or '*' for a notice. */
[[gnu::format(printf, 3, 4)]]
static void write_log(const struct daemon *daemon, char level, const char *format, ...)
{
    int64_t now_us = mockd_now_us(daemon->instance.cluster);
    time_t now_s = now_us / SECOND_US;
    int milliseconds = (int)(now_us / 1000 % 1000);
    char timestamp[64];
    struct tm date;
    [[gnu::cleanup(buffer_fini)]] struct buffer message = {0};
    va_list args;

    if (daemon->log == NULL)
        return;

    strftime(timestamp, sizeof(timestamp), "%d %b %H:%M:%S", localtime_r(&now_s, &date));
    fprintf(daemon->log, "%d:P %s.%03d %c ", (int)getpid(), timestamp, milliseconds, level);

    va_start(args, format);
    buffer_vprintf(&message, format, args);
    va_end(args);
    text_printf(daemon->log, "%s\n", message.data);
    fflush(daemon->log);
}

/* ---- Startup ---- */

/* Opens /dev/null in place of each closed standard stream. Otherwise a file or socket would be given the
 * stream's descriptor, and would then receive our output or be replaced by daemonize_finish. */
static bool open_standard_streams(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        bool is_open = fcntl(fd, F_GETFD) >= 0;

        if (is_open)
            continue;
        /* open returns the lowest free descriptor, which is `fd` because all lower ones are open by now. */
        if (open("/dev/null", O_RDWR) < 0)
            return print_error("cannot open /dev/null: %s", strerror(errno));
    }
    return true;
}

/* Raises the open file limit to the hard limit, because each connection uses a file descriptor. */
static void raise_file_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
}

/* Writes the PID file, if configured. Errors are ignored when running as disque-server. */
static bool write_pidfile(struct daemon *daemon)
{
    /* An init script may have created the file, in a directory that mockd cannot write. */
    static const struct output_kind pidfile_kind = {.header_pattern = "^[0-9]{1,7}\n$",
                                                    .mismatch_error = "file exists and is not a PID file",
                                                    .is_written_in_place = true};
    const char *path = daemon->settings->pidfile;
    char line[16];

    if (path == NULL)
        return true;
    snprintf(line, sizeof(line), "%d\n", getpid());

    const char *error = output_write(path, &pidfile_kind, bytes_of(line));

    daemon->has_pidfile = error == NULL;
    if (error != NULL && daemon->server == NULL)
        return print_error("cannot write %s: %s", path, error);
    return true;
}

static void on_shutdown(evutil_socket_t fd, short what, void *loop)
{
    host_begin_callback(loop); /* update the clock so that the last log line has the current time */
    host_stop(loop);
}

/* Polls for the exit of the parent process. PR_SET_PDEATHSIG is unsuitable because it fires when the parent
 * thread exits (see prctl(2)), and pidfd_open requires Linux 5.3. */
static void check_parent_alive(evutil_socket_t fd, short what, void *ctx)
{
    const struct timeval interval = {.tv_usec = PARENT_POLL_US};
    struct daemon *daemon = ctx;
    struct loop *loop = daemon->instance.loop;
    bool parent_exited;

    /* After daemonizing, the process that started us is no longer our parent. */
    if (daemon->settings->daemonize)
        parent_exited = kill(daemon->parent, 0) != 0 && errno == ESRCH;
    else
        parent_exited = getppid() != daemon->parent;

    if (parent_exited)
        on_shutdown(-1, 0, loop);
    else
        event_base_once(host_get_event_base(loop), -1, EV_TIMEOUT, check_parent_alive, daemon, &interval);
}

/* Arranges to shut down on SIGTERM, SIGINT or SIGHUP, and optionally when the parent process exits. SIGHUP is
 * ignored when running under nohup or as disque-server. */
static bool install_shutdown_handlers(struct daemon *daemon)
{
    struct loop *loop = daemon->instance.loop;
    struct sigaction action;
    sigset_t signals;
    int fd;

    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);

    if (daemon->settings->exit_with_parent)
        signal(SIGINT, SIG_IGN); /* the parent also receives Ctrl-C and may still query the cluster */
    else
        sigaddset(&signals, SIGINT);

    if (daemon->server != NULL)
        signal(SIGHUP, SIG_IGN);
    if (sigaction(SIGHUP, NULL, &action) == 0 && action.sa_handler != SIG_IGN)
        sigaddset(&signals, SIGHUP);

    /* Receive the signals through a descriptor, which stays open until the process exits. */
    sigprocmask(SIG_BLOCK, &signals, NULL);
    fd = signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
    if (fd < 0)
        return print_error("cannot set up signal handling: %s", strerror(errno));
    event_base_once(host_get_event_base(loop), fd, EV_READ, on_shutdown, loop, NULL);

    if (daemon->settings->exit_with_parent)
        check_parent_alive(-1, 0, daemon);
    return true;
}

/* ---- Daemonizing ---- */

/* Forks a child process in a new session. In the child, returns the descriptor to pass to daemonize_finish.
 * The parent exits once the child is ready, or with the child's status if startup fails. Returns -1 on
 * error. */
static int daemonize_start(void)
{
    int pipe_fds[2];
    int status = 0;
    pid_t child = -1;
    char byte;

    /* If SIGCHLD was inherited as ignored, the kernel would discard the child's exit status. */
    signal(SIGCHLD, SIG_DFL);

    if (pipe2(pipe_fds, O_CLOEXEC) == 0)
        child = fork();
    if (child < 0) {
        print_error("cannot daemonize: %s", strerror(errno));
        return -1;
    }

    if (child == 0) {
        close(pipe_fds[0]);
        setsid();
        return pipe_fds[1];
    }

    /* The child writes one byte when it is ready. If it exits first, we read EOF. */
    close(pipe_fds[1]);
    if (read(pipe_fds[0], &byte, 1) == 1)
        exit(EXIT_SUCCESS);
    waitpid(child, &status, 0);
    exit(WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_FAILURE);
}

/* Redirects the standard streams to /dev/null and notifies the waiting parent that startup succeeded. */
static void daemonize_finish(int fd)
{
    int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);

    if (null_fd >= 0) {
        dup2(null_fd, STDIN_FILENO);
        dup2(null_fd, STDOUT_FILENO);
        dup2(null_fd, STDERR_FILENO);
        close(null_fd);
    }

    if (write(fd, "", 1) < 0)
        perror("mockd");
    close(fd);
}

/* ---- Readiness and shutdown ---- */

/* Reports readiness by writing the listening addresses as JSON. disque-server writes the JSON only with
 * --ready-fd, because its startup scripts watch the log instead.
 *
 * Returns false if the write fails and --exit-with-parent is set. If the parent was killed before our first
 * call to getppid, the broken pipe is the only sign that it is gone. */
static bool report_ready(struct daemon *daemon)
{
    const struct settings *settings = daemon->settings;
    struct mockd *cluster = daemon->instance.cluster;
    int fd = settings->ready_fd;
    bool written = true;

    if (daemon->server == NULL || fd >= 0) {
        [[gnu::cleanup(buffer_fini)]] struct buffer line = {0};

        instance_describe(&daemon->instance, &line);
        written = host_file_write(fd >= 0 ? fd : STDOUT_FILENO, buffer_bytes(&line)) == 0;
    }
    if (fd > STDERR_FILENO) /* the reader may be waiting for EOF */
        close(fd);
    if (!written && settings->exit_with_parent)
        return false;

    write_log(daemon, '*', "I'm %s", mockd_node_id(cluster, 0));
    write_log(daemon, '#', "Server started, Disque version 1.0-rc1");
    if (!settings->listening.is_unix_only)
        write_log(daemon, '*', "The server is now ready to accept connections on port %d",
                  mockd_node_port(cluster, 0));
    if (settings->listening.unixsocket != NULL)
        write_log(daemon, '*', "The server is now ready to accept connections at %s",
                  settings->listening.unixsocket);
    return true;
}

/* Removes the PID file and shuts down the instance. Returns false if writing the event log failed. */
static bool shutdown_daemon(struct daemon *daemon)
{
    const char *pidfile = daemon->settings->pidfile;
    struct stat status;
    bool log_ok;

    /* Remove only a regular file, because the path may be a device such as /dev/null. */
    if (daemon->has_pidfile && lstat(pidfile, &status) == 0 && S_ISREG(status.st_mode))
        unlink(pidfile);

    log_ok = instance_stop(&daemon->instance);
    if (daemon->log != NULL && daemon->log != stdout)
        fclose(daemon->log);
    return log_ok;
}

/* Logs a message for each node that stopped because of a fatal error. Returns true if there were none. */
static bool log_node_errors(const struct daemon *daemon)
{
    const struct mockd *cluster = daemon->instance.cluster;
    bool ok = true;

    for (int i = 0; i < cluster->process_count; i++) {
        const char *error = cluster->processes[i].error;

        if (error != NULL) {
            write_log(daemon, '#', "Node %s is down: %s", mockd_node_name(cluster, i), error);
            ok = false;
        }
    }
    return ok;
}

/* Disque loses these writes silently, but a test needs to know why its jobs are missing. */
static void log_lost_writes(const struct daemon *daemon)
{
    const struct mockd *cluster = daemon->instance.cluster;

    for (int i = 0; i < cluster->process_count; i++) {
        if (process_has_unwritten_changes(&cluster->processes[i]))
            write_log(daemon, '#', "Node %s lost confirmed changes during an fsync: set appendfsync always",
                      mockd_node_name(cluster, i));
    }
}

/* Performs each stage of startup, stopping at the first failure. Call shutdown_daemon in either case. */
static bool start_daemon(struct daemon *daemon)
{
    raise_file_limit();
    listener_reserve_descriptor();
    if (!instance_start(&daemon->instance, daemon->settings))
        return false;
    if (!install_shutdown_handlers(daemon))
        return false;
    if (!write_pidfile(daemon))
        return false;
    return report_ready(daemon);
}

/* Serves the cluster until shutdown. Returns the process exit status. */
static int run_daemon(const struct settings *settings)
{
    struct daemon daemon = {.settings = settings, .server = settings->server, .parent = getppid()};
    int notify_fd = -1;
    int status = EXIT_SUCCESS;

    if (settings->daemonize) {
        notify_fd = daemonize_start();
        if (notify_fd < 0)
            return EXIT_FAILURE;
    }
    if (!open_log(&daemon))
        return EXIT_FAILURE;
    if (!start_daemon(&daemon)) {
        shutdown_daemon(&daemon);
        return EXIT_FAILURE;
    }
    if (settings->daemonize)
        daemonize_finish(notify_fd);

    host_run_loop(daemon.instance.loop);

    if (!log_node_errors(&daemon))
        status = EXIT_FAILURE;
    log_lost_writes(&daemon);
    write_log(&daemon, '#', "Disque is now ready to exit, bye bye...");
    if (!shutdown_daemon(&daemon))
        status = EXIT_FAILURE;
    return status;
}

enum { EXIT_USAGE = 2 };

int main(int argc, char **argv)
{
    struct disque_server server = {0};
    struct settings settings;
    int status = DISQUE_SERVER_CONTINUE;

    /* Make writes to a closed pipe or past the file size limit fail instead of killing the process. */
    signal(SIGPIPE, SIG_IGN);
    signal(SIGXFSZ, SIG_IGN);

    if (!open_standard_streams())
        return EXIT_FAILURE;

    if (argc > 1 && strcmp(argv[1], "supervise") == 0 && !is_invoked_as_disque_server(argv[0]))
        return supervisor_main(argv + 2);

    settings_init(&settings);
    if (argc > 0) {
        if (is_invoked_as_disque_server(argv[0]))
            status = disque_server_parse_args(&server, &settings, argv + 1);
        else if (!settings_parse_args(&settings, argv + 1))
            status = EXIT_USAGE;
    }

    if (status == DISQUE_SERVER_CONTINUE) {
        if (settings_print_info(&settings))
            status = EXIT_SUCCESS;
        else
            status = run_daemon(&settings);
    }

    disque_server_fini(&server);
    return status;
}
