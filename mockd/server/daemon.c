/* SPDX-License-Identifier: MIT */
/* The programs mockd and disque-server, from start to end: reading options, going to the background,
 * reporting that the cluster is ready, and serving it. */
#include "mockd/conn/loop.h"
#include "mockd/server/disque_server.h"
#include "mockd/server/host.h"
#include "mockd/server/host_files.h"
#include "mockd/server/output_file.h"
#include "mockd/server/service.h"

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

enum { PARENT_US = 200000 }; /* between two looks at whether the parent still runs */

struct daemon {
    const struct settings *settings;
    const struct disque_server *server; /* settings->server */
    pid_t parent;
    struct service service;
    bool has_pidfile;
    FILE *log; /* the log file of disque-server; or NULL */
};

/* ---- The log of disque-server ----
 *
 * It has the real server's format: scripts wait for some of its lines. */

/* Without a file the log goes to standard output, which is closed in the background. */
static bool open_log(struct daemon *daemon)
{
    const char *path, *problem = NULL;
    struct output output;

    if (daemon->server == NULL)
        return true;
    path = disque_server_text(daemon->server, CONFIG_LOGFILE);
    if (path != NULL) {
        problem = output_open(&output, path, NULL);
        daemon->log = output.file;
    } else if (!daemon->settings->is_background) {
        daemon->log = stdout;
    }
    return problem == NULL || print_error("cannot write %s: %s", path, problem);
}

/* The sign is "#" in important lines, else "*". */
static __attribute__((format(printf, 3, 4))) void write_log(const struct daemon *daemon, char sign,
                                                            const char *format, ...)
{
    int64_t now_us = mockd_now_us(daemon->service.cluster);
    time_t now_s = now_us / 1000000;
    char shown[64];
    struct tm date;
    va_list args;

    if (daemon->log == NULL)
        return;
    strftime(shown, sizeof(shown), "%d %b %H:%M:%S", localtime_r(&now_s, &date));
    fprintf(daemon->log, "%d:P %s.%03d %c ", (int)getpid(), shown, (int)(now_us / 1000 % 1000), sign);
    va_start(args, format);
    vfprintf(daemon->log, format, args);
    va_end(args);
    fputc('\n', daemon->log);
    fflush(daemon->log);
}

/* ---- Starting ---- */

/* disque-server ignores errors. */
static bool write_pid(struct daemon *daemon)
{
    static const struct output_kind process_id = {"^[0-9]{1,7}\n$", "the file exists, and has no process ID"};
    const char *path = daemon->settings->pidfile, *problem;
    struct output output;

    if (path == NULL)
        return true;
    problem = output_open(&output, path, &process_id);
    if (problem == NULL) {
        fprintf(output.file, "%d\n", getpid());
        problem = output_close(&output);
    }
    daemon->has_pidfile = problem == NULL;
    return problem == NULL || daemon->server != NULL || print_error("cannot write %s: %s", path, problem);
}

/* Each client needs a descriptor. */
static void allow_many_clients(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
}

static void on_end(evutil_socket_t fd, short what, void *loop)
{
    host_enter(loop); /* the last line of the log has the present time */
    host_stop(loop);
}

/* PR_SET_PDEATHSIG would already signal the end of the thread that started this process (prctl(2)).
 * pidfd_open needs Linux 5.3. */
static void look_for_parent(evutil_socket_t fd, short what, void *ctx)
{
    struct daemon *daemon = ctx;
    struct loop *loop = daemon->service.loop;
    bool has_ended = daemon->settings->is_background ? kill(daemon->parent, 0) != 0 && errno == ESRCH
                                                     : getppid() != daemon->parent;

    if (has_ended)
        on_end(-1, 0, loop);
    else
        event_base_once(host_base(loop), -1, EV_TIMEOUT, look_for_parent, daemon,
                        &(struct timeval){.tv_usec = PARENT_US});
}

/* mockd ends when its terminal is closed, unless it was started by nohup. disque-server ignores SIGHUP. */
static bool wait_for_end(struct daemon *daemon)
{
    struct loop *loop = daemon->service.loop;
    struct sigaction action;
    sigset_t signals;
    int fd;

    if (daemon->server != NULL)
        signal(SIGHUP, SIG_IGN);
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    if (daemon->settings->is_bound_to_parent)
        signal(SIGINT, SIG_IGN); /* Ctrl-C reaches the parent too, which may ask what has happened */
    else
        sigaddset(&signals, SIGINT);
    if (sigaction(SIGHUP, NULL, &action) == 0 && action.sa_handler != SIG_IGN)
        sigaddset(&signals, SIGHUP);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    if (daemon->settings->is_bound_to_parent)
        look_for_parent(-1, 0, daemon);
    fd = signalfd(-1, &signals, SFD_CLOEXEC);
    if (fd >= 0)
        event_base_once(host_base(loop), fd, EV_READ, on_end, loop, NULL); /* it stays open until then */
    return fd >= 0 || print_error("cannot wait for a signal: %s", strerror(errno));
}

/* ---- In the background ---- */

/* Returns in a new process, in a session of its own. The original process waits until background_begin is
 * called, or exits with the new one's exit code. Returns a descriptor for background_begin, or -1. */
static int background_start(void)
{
    int ends[2] = {-1, -1}, status = 0;
    pid_t child = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    char byte;

    if (child < 0)
        print_error("cannot go to the background: %s", strerror(errno));
    if (child > 0) {
        close(ends[1]);
        if (read(ends[0], &byte, 1) == 1)
            exit(EXIT_SUCCESS);
        waitpid(child, &status, 0);
        exit(WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_FAILURE);
    }
    close(ends[0]);
    if (child == 0)
        setsid();
    return child == 0 ? ends[1] : -1;
}

/* The daemon is ready: closes the standard streams and lets the original process exit with success. */
static void background_begin(int fd)
{
    int nowhere = open("/dev/null", O_RDWR | O_CLOEXEC);

    for (int stream = STDIN_FILENO; nowhere >= 0 && stream <= STDERR_FILENO; stream++)
        dup2(nowhere, stream);
    if (nowhere > STDERR_FILENO)
        close(nowhere);
    if (write(fd, "", 1) < 0)
        perror("mockd");
    close(fd);
}

/* ---- Ready ---- */

/* Writes where the daemon serves, as JSON. Scripts that start disque-server wait for the last line of its
 * log, and get the JSON only with --ready-fd.
 *
 * Returns false if the daemon should end: the parent may have been killed before getppid was called, and then
 * only the closed end of its pipe says so. */
static bool report_ready(struct daemon *daemon)
{
    const struct settings *settings = daemon->settings;
    struct mockd *cluster = daemon->service.cluster;
    int fd = settings->ready_fd;
    struct buffer line = {0};
    bool is_read = true;

    if (daemon->server == NULL || fd >= 0) {
        service_describe(&daemon->service, &line);
        is_read = host_file_write(fd >= 0 ? fd : STDOUT_FILENO, buffer_bytes(&line)) == 0;
        buffer_fini(&line);
    }
    if (fd > STDERR_FILENO)
        close(fd);
    if (!is_read && settings->is_bound_to_parent)
        return false;
    write_log(daemon, '*', "I'm %s", mockd_node_id(cluster, 0));
    write_log(daemon, '#', "Server started, Disque version 1.0-rc1");
    write_log(daemon, '*', "The server is now ready to accept connections on port %d",
              mockd_node_port(cluster, 0));
    return true;
}

/* Returns false if the event log could not be written. */
static bool finish_daemon(struct daemon *daemon)
{
    const char *pidfile = daemon->settings->pidfile;
    struct stat status;
    bool is_logged;

    if (daemon->has_pidfile && lstat(pidfile, &status) == 0 && S_ISREG(status.st_mode)) /* no device */
        unlink(pidfile);
    is_logged = service_end(&daemon->service);
    if (daemon->log != NULL && daemon->log != stdout)
        fclose(daemon->log);
    return is_logged;
}

/* Logs why nodes could not go on. Returns false if there are such nodes. */
static bool tell_problems(const struct daemon *daemon)
{
    const struct mockd *cluster = daemon->service.cluster;
    bool is_good = true;

    for (int i = 0; i < cluster->process_count; i++) {
        const char *problem = cluster->processes[i].error;

        if (problem != NULL)
            write_log(daemon, '#', "Node %s is down: %s", mockd_node_name(cluster, i), problem);
        is_good = is_good && problem == NULL;
    }
    return is_good;
}

/* Serves a cluster until a signal ends it. Returns an exit code. */
static int serve_until_signal(const struct settings *settings)
{
    struct daemon daemon = {.settings = settings, .server = settings->server, .parent = getppid()};
    int background = settings->is_background ? background_start() : -1;
    int code = EXIT_FAILURE;

    if (settings->is_background && background < 0)
        return code;
    allow_many_clients();
    if (open_log(&daemon) && service_start(&daemon.service, settings) && wait_for_end(&daemon) &&
        write_pid(&daemon) && report_ready(&daemon)) {
        if (settings->is_background)
            background_begin(background);
        host_serve(daemon.service.loop);
        code = tell_problems(&daemon) ? EXIT_SUCCESS : EXIT_FAILURE;
        write_log(&daemon, '#', "Disque is now ready to exit, bye bye...");
        if (!service_save(&daemon.service))
            code = EXIT_FAILURE;
    }
    return finish_daemon(&daemon) ? code : EXIT_FAILURE;
}

/* ---- main ---- */

enum { EXIT_USAGE = 2 };

int main(int argc, char **argv)
{
    struct disque_server server = {0};
    struct settings settings;
    int code = -1;

    /* Writing to a closed pipe, or beyond the size limit of files, then returns an error. */
    signal(SIGPIPE, SIG_IGN);
    signal(SIGXFSZ, SIG_IGN);
    settings_init(&settings);
    if (argc > 0 && disque_server_is(argv[0]))
        code = disque_server_read(&server, &settings, argv + 1);
    else if (argc > 0 && !settings_read_options(&settings, argv + 1))
        code = EXIT_USAGE;
    if (code < 0)
        code = settings_show(&settings) ? EXIT_SUCCESS : serve_until_signal(&settings);
    disque_server_fini(&server);
    return code;
}
