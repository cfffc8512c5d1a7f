/* SPDX-License-Identifier: MIT */
#include "mockd/daemon/supervisor.h"

#include "mockd/base/printable.h"
#include "mockd/base/utf8.h"
#include "mockd/daemon/settings.h"
#include "mockd/os/cli.h"
#include "mockd/os/descriptors.h"
#include "mockd/os/host_files.h"
#include "mockd/os/host_time.h"
#include "mockd/os/process_tree.h"
#include "mockd/os/resp_client.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    EXIT_USAGE = 2,
    GRACE_S = 10,           /* time between SIGTERM and SIGKILL */
    RESTART_DELAY_MS = 100, /* pause before restarting a service that has exited by itself */
    POLL_MS = 50,           /* interval between checks of the parent and of deadlines */
    READ_SIZE = 65536,
    TAIL_SIZE = 500,           /* output quoted in a failure, which has to fit in the message of a step */
    SHELL_SIGNAL_STATUS = 128, /* a shell adds this to the number of the signal that ended its command */
};

struct options {
    int control_port;
    const char *name;
    const char *output_path;
    bool restarts;
    bool show_help;
};

struct supervisor {
    struct options options;
    char **argv;
    pid_t parent;
    struct resp_client control;
    int signal_fd;
    int pipe_fds[2]; /* carry the service's output, which we relay */
    int stdout_fd;   /* the service's stdout: the pipe, or the file of --output */

    pid_t child; /* 0 once it has been reaped */
    int child_status;
    struct buffer tail; /* end of the current child's output */

    bool has_kill_order;
    bool has_term_order;
    bool is_stopping;      /* the test has ended */
    bool is_abandoned;     /* the parent or the cluster has gone */
    struct buffer failure; /* empty unless the service has failed */
};

/* ---- The control port ---- */

/* Handles what mockd sends. Returns true after a reply, or false once nothing arrives for `timeout_ms`. */
static bool read_control_port(struct supervisor *supervisor, int timeout_ms)
{
    struct arena arena = {0};
    bool has_reply = false;

    while (!has_reply) {
        struct value value;
        enum resp_client_status status = resp_client_read(&supervisor->control, timeout_ms, &arena, &value);

        if (status == RESP_CLIENT_TIMEOUT)
            break;
        if (status != RESP_CLIENT_REPLY) {
            supervisor->is_abandoned = true;
            break;
        }

        if (value.kind == VALUE_ERROR)
            buffer_printf(&supervisor->failure, "cannot supervise service %s: %.*s", supervisor->options.name,
                          BYTES_ARG(value.text));

        /* mockd answers the report of a failure with the same text, but without passwords. */
        if (value.kind == VALUE_BULK) {
            supervisor->failure.size = 0;
            buffer_add_bytes(&supervisor->failure, value.text);
        }

        if (bytes_equal_text(value.text, "kill"))
            supervisor->has_kill_order = true;
        else if (bytes_equal_text(value.text, "term"))
            supervisor->has_term_order = true;
        else
            has_reply = true;
    }
    arena_fini(&arena);
    return has_reply;
}

/* Sends `supervise NAME EVENT [ARGUMENT]`, and waits until mockd has handled it. `argument` may be NULL. */
static void report(struct supervisor *supervisor, const char *event, const char *argument)
{
    struct buffer line = {0};

    buffer_add_text(&line, "supervise ");
    word_print(bytes_of(supervisor->options.name), &line);
    buffer_printf(&line, " %s ", event);
    if (argument != NULL)
        word_print(bytes_of(argument), &line);
    resp_client_send_line(&supervisor->control, buffer_bytes(&line));
    buffer_fini(&line);

    while (!supervisor->is_abandoned && !read_control_port(supervisor, POLL_MS)) {
        if (getppid() != supervisor->parent)
            supervisor->is_abandoned = true;
    }
}

/* ---- Events ---- */

/* Copies some of the service's output to our stderr. Returns false if there was none. */
static bool relay_output(struct supervisor *supervisor)
{
    struct buffer *tail = &supervisor->tail;
    char bytes[READ_SIZE];
    ssize_t size = read(supervisor->pipe_fds[0], bytes, sizeof(bytes));

    if (size <= 0)
        return false;

    host_file_write(STDERR_FILENO, (struct bytes){bytes, (size_t)size});
    buffer_add(tail, bytes, (size_t)size);
    if (tail->size > 2 * TAIL_SIZE)
        buffer_consume(tail, tail->size - 2 * TAIL_SIZE);
    return true;
}

/* Reaps the child, and any orphans that we have adopted. Returns true if a descendant is still running. */
static bool reap_children(struct supervisor *supervisor)
{
    for (;;) {
        int status;
        pid_t pid = waitpid(-1, &status, WNOHANG);

        if (pid <= 0)
            return pid == 0;
        if (pid == supervisor->child) {
            supervisor->child = 0;
            supervisor->child_status = status;
        }
    }
}

/* Waits up to POLL_MS for something to happen, and records it. */
static void handle_events(struct supervisor *supervisor)
{
    struct pollfd sources[] = {
        {.fd = supervisor->signal_fd, .events = POLLIN},
        {.fd = supervisor->control.fd, .events = POLLIN},
        {.fd = supervisor->pipe_fds[0], .events = POLLIN},
    };
    struct signalfd_siginfo info;

    poll(sources, ARRAY_LEN(sources), supervisor->control.input.size > 0 ? 0 : POLL_MS);

    while (read(supervisor->signal_fd, &info, sizeof(info)) == sizeof(info)) {
        if (info.ssi_signo != SIGCHLD)
            supervisor->is_stopping = true;
    }
    read_control_port(supervisor, 0);
    relay_output(supervisor);
    reap_children(supervisor);

    /* PR_SET_PDEATHSIG is unsuitable, because it fires when the parent's thread exits. */
    if (getppid() != supervisor->parent)
        supervisor->is_abandoned = true;
}

/* ---- The service ---- */

static bool start_child(struct supervisor *supervisor)
{
    int error = process_tree_spawn(supervisor->argv, supervisor->stdout_fd, supervisor->pipe_fds[1],
                                   &supervisor->child);

    supervisor->tail.size = 0;
    if (error != 0)
        buffer_printf(&supervisor->failure, "cannot run %s as service %s: %s", supervisor->argv[0],
                      supervisor->options.name, strerror(error));
    return error == 0;
}

static void fail_with_status(struct supervisor *supervisor, const char *circumstance)
{
    int status = supervisor->child_status;

    buffer_printf(&supervisor->failure, "service %s ", supervisor->options.name);
    if (WIFSIGNALED(status))
        buffer_printf(&supervisor->failure, "died of signal %d (%s) %s", WTERMSIG(status),
                      strsignal(WTERMSIG(status)), circumstance);
    else
        buffer_printf(&supervisor->failure, "exited with status %d %s", WEXITSTATUS(status), circumstance);
}

static bool is_clean_shutdown(int status)
{
    if (WIFSIGNALED(status))
        return WTERMSIG(status) == SIGTERM;
    return WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == SHELL_SIGNAL_STATUS + SIGTERM;
}

static bool must_kill(const struct supervisor *supervisor)
{
    return supervisor->has_kill_order || supervisor->is_abandoned;
}

/* Sends SIGTERM to the child's process group, and waits for all descendants to exit. */
static void terminate_service(struct supervisor *supervisor)
{
    int64_t deadline_us = host_monotonic_us() + GRACE_S * INT64_C(1000000);

    kill(-supervisor->child, SIGTERM);
    while (reap_children(supervisor)) {
        if (must_kill(supervisor))
            return;
        if (host_monotonic_us() >= deadline_us) {
            buffer_printf(&supervisor->failure,
                          "service %s was still running %d s after SIGTERM, and needed SIGKILL",
                          supervisor->options.name, GRACE_S);
            return;
        }

        /* This order may also arrive after the end of the test, when the signal has already been sent. */
        if (supervisor->has_term_order) {
            supervisor->has_term_order = false;
            report(supervisor, "signaled", NULL);
        }
        handle_events(supervisor);
    }

    if (!is_clean_shutdown(supervisor->child_status) && !supervisor->options.restarts)
        fail_with_status(supervisor, "after SIGTERM");
}

/* Kills whatever is left of the service, and reports its end. */
static void end_service(struct supervisor *supervisor)
{
    /* Killing the group at once keeps a process from reacting to the death of its parent. */
    if (supervisor->child != 0)
        kill(-supervisor->child, SIGKILL);
    process_tree_kill_descendants();
    supervisor->child = 0;

    while (relay_output(supervisor))
        continue;

    /* The orders that precede mockd's reply were meant for the processes that have just ended. */
    report(supervisor, "ended", NULL);
    supervisor->has_kill_order = false;
    supervisor->has_term_order = false;
}

static bool must_end_child(const struct supervisor *supervisor)
{
    return must_kill(supervisor) || supervisor->has_term_order || supervisor->is_stopping;
}

/* Runs the current child until it and all of its descendants have ended. */
static void supervise_child(struct supervisor *supervisor)
{
    while (supervisor->child != 0 && !must_end_child(supervisor))
        handle_events(supervisor);

    bool has_exited_by_itself = supervisor->child == 0;

    if (has_exited_by_itself && !supervisor->options.restarts)
        fail_with_status(supervisor, "before the test stopped it");
    if (!has_exited_by_itself && !must_kill(supervisor))
        terminate_service(supervisor);
    end_service(supervisor);

    if (has_exited_by_itself && supervisor->options.restarts)
        poll(NULL, 0, RESTART_DELAY_MS);
}

static bool is_over(const struct supervisor *supervisor)
{
    return supervisor->is_stopping || supervisor->is_abandoned;
}

/* Reports the failure, and keeps it in effect until the test ends. mockd forgets it when we disconnect, so
 * that the fixture does not report it twice. */
static void report_failure(struct supervisor *supervisor)
{
    struct bytes tail = bytes_trim(utf8_tail(buffer_bytes(&supervisor->tail), TAIL_SIZE));

    /* If the test fails on an assertion of its own, the fixture never reports this, the likely cause. */
    print_error("%s", supervisor->failure.data);

    if (tail.size > 0) {
        buffer_add_text(&supervisor->failure, "; its output ends with:\n");
        text_add_printable(&supervisor->failure, tail);
    }

    report(supervisor, "failed", supervisor->failure.data);
    while (!is_over(supervisor))
        handle_events(supervisor);
}

static void supervise_service(struct supervisor *supervisor)
{
    do
        supervise_child(supervisor);
    while (supervisor->failure.size == 0 && !is_over(supervisor) && start_child(supervisor));

    if (supervisor->failure.size > 0)
        report_failure(supervisor);
    else if (supervisor->is_abandoned)
        buffer_printf(&supervisor->failure, "service %s was killed, because its cluster or its test had gone",
                      supervisor->options.name);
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

static bool take_over_signals(struct supervisor *supervisor)
{
    static const int handled[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP};
    sigset_t signals;

    /* Leave the test's process group. Otherwise, a SIGKILL for that group, as from timeout(1), would also
     * kill us, and nothing would stop the service. */
    setpgid(0, 0);
    prctl(PR_SET_CHILD_SUBREAPER, 1); /* adopt the service's orphans */

    signal(SIGCHLD, SIG_DFL); /* if it was inherited as ignored, the kernel would discard exit statuses */
    sigemptyset(&signals);
    for (size_t i = 0; i < ARRAY_LEN(handled); i++)
        sigaddset(&signals, handled[i]);
    sigprocmask(SIG_BLOCK, &signals, NULL);

    supervisor->signal_fd = signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
    if (supervisor->signal_fd < 0)
        return fail_with_errno(supervisor, "signalfd", errno);
    return true;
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
    report(supervisor, "register", pid);
    if (supervisor->is_abandoned)
        fail_with_errno(supervisor, "control port", ECONNRESET);

    if (supervisor->failure.size == 0 && start_child(supervisor)) {
        /* If the parent died before our first call to getppid, the broken pipe is the only sign. */
        if (host_file_write(STDOUT_FILENO, bytes_of("started\n")) != 0)
            supervisor->is_abandoned = true;
        supervise_service(supervisor);
    }

    /* mockd must have forgotten us before the test reuses the name, and it closes the connection only then.
     */
    shutdown(supervisor->control.fd, SHUT_WR);
    if (!supervisor->is_abandoned)
        read_control_port(supervisor, GRACE_S * 1000);
    resp_client_close(&supervisor->control);
}

/* ---- Command line ---- */

#define FIELD(field) offsetof(struct options, field)

/* clang-format off */
static const struct cli_option option_table[] = {
    {"--control", "PORT", "a number from 1 to 65535", "mockd's control port on 127.0.0.1", settings_parse_port, FIELD(control_port)},
    {"--name",    "NAME", "a name such as worker",    "name of the service and its connections, for use in faults", cli_parse_string, FIELD(name)},
    {"--output",  "FILE", "a path",                   "append the service's standard output to FILE (default: copy it to standard error)", cli_parse_string, FIELD(output_path)},
    {"--restart", NULL,   NULL,                       "restart the service if it exits by itself, and accept any exit status", NULL, FIELD(restarts)},
    {"--help",    NULL,   NULL,                       "print this help and exit", NULL, FIELD(show_help)},
    {0},
};
/* clang-format on */

static const struct cli cli = {"mockd supervise", option_table, CLI_COMMAND};

#define USAGE "mockd supervise --control PORT --name NAME [OPTION]... -- COMMAND..."

int supervisor_main(char **args)
{
    struct supervisor supervisor = {.argv = args, .parent = getppid()};
    const struct options *options = &supervisor.options;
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

    if (open_descriptors(&supervisor) && take_over_signals(&supervisor))
        register_and_run(&supervisor);

    bool has_failed = supervisor.failure.size > 0;

    puts(has_failed ? supervisor.failure.data : "stopped");
    buffer_fini(&supervisor.failure);
    buffer_fini(&supervisor.tail);
    return has_failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
