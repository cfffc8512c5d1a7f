/* SPDX-License-Identifier: MIT */
#include "mockd/host/daemon/supervisor.h"

#include "mockd/base/duration.h"
#include "mockd/host/daemon/settings.h"
#include "mockd/host/daemon/supervisor_loop.h"
#include "mockd/host/os/cli.h"
#include "mockd/host/os/descriptors.h"
#include "mockd/host/os/host_files.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

enum { EXIT_USAGE = 2 };

/* ---- The output file ---- */

/* The test's stdout may be that of a runner such as `go test`, which is a more distant ancestor. */
static bool is_output_of_test(const struct stat *file)
{
    for (pid_t pid = getpid(); pid != 0; pid = process_tree_read_stat(pid, WHOLE_PROCESS).parent) {
        for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
            char path[64];
            struct stat stream;

            snprintf(path, sizeof(path), "/proc/%d/fd/%d", (int)pid, fd);
            if (stat(path, &stream) == 0 && stream.st_dev == file->st_dev && stream.st_ino == file->st_ino)
                return true;
        }
    }
    return false;
}

/* Empties the file of --output if the cluster has not used it yet, because a test could pass on the lines of
 * an earlier run. Returns 0 or an errno value. */
static int empty_stale_output(struct supervisor *supervisor)
{
    int fd = supervisor->stdout_fd;
    struct stat file;
    char identity[48];
    int error = 0;

    if (fstat(fd, &file) != 0 || !S_ISREG(file.st_mode) || is_output_of_test(&file))
        return 0;
    snprintf(identity, sizeof(identity), "%ju:%ju", (uintmax_t)file.st_dev, (uintmax_t)file.st_ino);

    /* Another service that starts at the same time must not write before the file is empty. */
    flock(fd, LOCK_EX);
    supervisor_report(supervisor, "output", identity);
    if (supervisor->is_first_to_use_output && ftruncate(fd, 0) != 0)
        error = errno;
    flock(fd, LOCK_UN);
    return error;
}

/* ---- Startup ---- */

static void set_cloexec(void *ctx, int fd)
{
    if (fd > STDERR_FILENO)
        fcntl(fd, F_SETFD, FD_CLOEXEC);
}

static bool fail_with_errno(struct supervisor *supervisor, const char *what, int error)
{
    buffer_printf(&supervisor->failure, "cannot start service %s: %s: %s", supervisor->options.name, what,
                  strerror(error));
    return false;
}

/* A fixture passes this on unchecked, so it is reported like any other failure to start. */
static bool parse_grace_period(struct supervisor *supervisor)
{
    const char *text = supervisor->options.grace_period;

    if (duration_parse(bytes_of(text), &supervisor->grace_period_us) && supervisor->grace_period_us > 0)
        return true;

    buffer_printf(
        &supervisor->failure,
        "cannot start service %s: expected a grace period above 0, such as 45s or 1500ms, got \"%s\"",
        supervisor->options.name, text);
    return false;
}

static bool open_descriptors(struct supervisor *supervisor)
{
    const char *path = supervisor->options.output_path;
    int file = -1;

    if (path != NULL) {
        file = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666);
        if (file < 0)
            return fail_with_errno(supervisor, path, errno);
    }

    /* The test's own connections would otherwise stay open, and could be taken for the service's. */
    descriptors_visit(set_cloexec, NULL);
    process_tree_close_cloexec_fds(file);

    if (pipe2(supervisor->pipe_fds, O_CLOEXEC) != 0)
        return fail_with_errno(supervisor, "pipe", errno);
    fcntl(supervisor->pipe_fds[0], F_SETFL, O_NONBLOCK);
    supervisor->stdout_fd = path != NULL ? file : supervisor->pipe_fds[1];
    return true;
}

/* Returns only in the supervisor, and not in its guard. */
static bool take_over_signals(struct supervisor *supervisor, pid_t test)
{
    static const int handled[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGQUIT, GUARD_ABANDON_SIGNAL};
    sigset_t signals;

    signal(SIGCHLD, SIG_DFL); /* if it was inherited as ignored, the kernel would discard exit statuses */
    sigemptyset(&signals);
    for (size_t i = 0; i < ARRAY_LEN(handled); i++)
        sigaddset(&signals, handled[i]);
    sigprocmask(SIG_BLOCK, &signals, NULL);

    int error = guard_start(&supervisor->guard, test, &signals, supervisor->options.name);

    if (error != 0)
        return fail_with_errno(supervisor, "supervisor", error);

    supervisor->signal_fd = signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
    if (supervisor->signal_fd < 0)
        return fail_with_errno(supervisor, "signalfd", errno);
    return true;
}

static void run_service(struct supervisor *supervisor)
{
    int error = empty_stale_output(supervisor);

    if (error != 0) {
        fail_with_errno(supervisor, supervisor->options.output_path, error);
        return;
    }
    if (!supervisor_start_child(supervisor, "started"))
        return;

    /* If the test died before our first call to getppid, the broken pipe is the only sign. */
    if (host_file_write(STDOUT_FILENO, bytes_of("started\n")) != 0)
        supervisor->missing = "test";
    supervisor_run(supervisor);
}

/* Registers before starting the child, so that even its first connection has a name. */
static void register_and_run(struct supervisor *supervisor)
{
    int error = resp_client_connect(&supervisor->control, supervisor->options.control_port);
    char pid[16];

    if (error != 0) {
        fail_with_errno(supervisor, "control port", error);
        return;
    }

    snprintf(pid, sizeof(pid), "%d", (int)getpid());
    supervisor_report(supervisor, "register", pid);
    supervisor->is_registered = true;
    if (supervisor->missing != NULL)
        fail_with_errno(supervisor, "control port", ECONNRESET);

    if (supervisor->failure.size == 0) {
        run_service(supervisor);

        /* Without this report, mockd fails the test's waiting step, as it should if the guard has died. */
        if (getppid() == supervisor->guard.pid)
            supervisor_report(supervisor, "stopped", NULL);
    }
    resp_client_close(&supervisor->control);
}

/* ---- Command line ---- */

#define FIELD(field) offsetof(struct supervisor_options, field)

/* clang-format off */
static const struct cli_option option_table[] = {
    {"--control",      "PORT", "a number from 1 to 65535", "mockd's control port on 127.0.0.1", settings_parse_port, FIELD(control_port)},
    {"--name",         "NAME", "a name such as worker",    "name of the service and its connections, for use in faults", cli_parse_string, FIELD(name)},
    {"--output",       "FILE", "a path",                   "write the service's standard output to FILE, which the cluster's first use empties (default: copy it to standard error)", cli_parse_string, FIELD(output_path)},
    {"--grace-period", "D",    "a duration such as 45s",   "time from SIGTERM to SIGKILL (default: 30s)", cli_parse_string, FIELD(grace_period)},
    {"--restart",      NULL,   NULL,                       "restart the service if it exits by itself, and accept any exit status", NULL, FIELD(restarts)},
    {"--help",         NULL,   NULL,                       "print this help and exit", NULL, FIELD(show_help)},
    {0},
};
/* clang-format on */

static const struct cli cli = {"mockd supervise", option_table, CLI_COMMAND};

#define USAGE "mockd supervise --control PORT --name NAME [OPTION]... -- COMMAND..."

int supervisor_main(char **args)
{
    struct supervisor supervisor = {.argv = args, .options.grace_period = "30s"};
    pid_t test = getppid();
    const struct supervisor_options *options = &supervisor.options;
    int operand_count = cli_parse(&cli, &supervisor.options, args, stderr);

    if (operand_count < 0)
        return EXIT_USAGE;
    if (options->show_help) {
        puts("Usage: " USAGE "\n"
             "Run a service until SIGTERM is received, and restart it whenever a `kill` or\n"
             "`term` fault ends it. Print `started`, and finally `stopped` or why it failed.\n");
        cli_print_options(&cli, stdout);
        return EXIT_SUCCESS;
    }
    if (operand_count == 0 || options->control_port == 0 || options->name == NULL) {
        print_error("expected a port, a name and a command: " USAGE);
        return EXIT_USAGE;
    }

    if (parse_grace_period(&supervisor) && open_descriptors(&supervisor) &&
        take_over_signals(&supervisor, test))
        register_and_run(&supervisor);

    bool has_failed = supervisor.failure.size > 0;

    puts(has_failed ? supervisor.failure.data : "stopped");
    buffer_fini(&supervisor.failure);
    buffer_fini(&supervisor.tail);
    free(supervisor.before_sigterm.items);
    return has_failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
