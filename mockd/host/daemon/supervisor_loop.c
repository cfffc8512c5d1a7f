/* SPDX-License-Identifier: MIT */
#include "mockd/host/daemon/supervisor_loop.h"

#include "mockd/base/duration.h"
#include "mockd/base/printable.h"
#include "mockd/base/utf8.h"
#include "mockd/host/daemon/settings.h"
#include "mockd/host/os/host_files.h"
#include "mockd/host/os/host_time.h"

#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    LAUNCHER_EXIT_MS = 500, /* how long a `term` fault withholds its reply for a launcher to exit */
    REPLY_WAIT_MS = 1000,   /* how long to wait for mockd before checking that the test is still there */
    RESTART_DELAY_MS = 100, /* pause before restarting a service that has exited by itself */
    POLL_MS = 50,           /* interval between checks of the parent and of deadlines */
    READ_SIZE = 65536,
    FAILED_GRACE_US = 2000000, /* limits the grace period once the test has failed */
    TAIL_SIZE = 500,           /* output quoted in a failure, which has to fit in the message of a step */
    SHELL_SIGNAL_STATUS = 128, /* a shell adds this to the number of the signal that ended its command */
};

static bool is_abandoned(const struct supervisor *supervisor)
{
    return supervisor->missing != NULL;
}

static void read_signals(struct supervisor *supervisor)
{
    struct signalfd_siginfo info;

    while (read(supervisor->signal_fd, &info, sizeof(info)) == sizeof(info)) {
        if (info.ssi_signo == GUARD_ABANDON_SIGNAL)
            supervisor->missing = "test";
        else if (info.ssi_signo != SIGCHLD)
            supervisor->is_stopping = true;
        if (info.ssi_signo == SIGQUIT)
            supervisor->has_test_failed = true;
    }

    /* To the test, the guard is the supervisor. */
    if (getppid() != supervisor->guard.pid)
        supervisor->missing = "supervisor";
}

/* ---- The control port ---- */

static void handle_reply(struct supervisor *supervisor, const struct value *reply)
{
    if (reply->kind == VALUE_ERROR) {
        buffer_printf(&supervisor->failure, "cannot supervise service %s: %.*s", supervisor->options.name,
                      BYTES_ARG(reply->text));
    } else if (reply->kind == VALUE_BULK) { /* the failure that we have reported, without passwords */
        supervisor->failure.size = 0;
        buffer_add_bytes(&supervisor->failure, reply->text);
    } else if (reply->kind == VALUE_INTEGER) { /* answers the report `output` */
        supervisor->is_first_to_use_output = reply->integer == 1;
    }
}

/* Handles what mockd sends. Returns true after a reply, or false once nothing arrives for `timeout_ms`. */
static bool read_control_port(struct supervisor *supervisor, int timeout_ms)
{
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};

    for (;;) {
        struct value value;
        enum resp_client_status status = resp_client_read(&supervisor->control, timeout_ms, &arena, &value);

        if (status == RESP_CLIENT_TIMEOUT)
            return false;
        if (status != RESP_CLIENT_REPLY) {
            supervisor->missing = "cluster";
            return false;
        }

        bool is_order = supervisor->is_registered && value.kind == VALUE_STATUS;

        if (!is_order) {
            handle_reply(supervisor, &value);
            return true;
        }
        if (bytes_equal_text(value.text, "kill"))
            supervisor->has_kill_order = true;
        else
            supervisor->has_term_order = true;
    }
}

void supervisor_report(struct supervisor *supervisor, const char *event, const char *argument)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer line = {0};

    buffer_add_text(&line, "supervise ");
    word_print(bytes_of(supervisor->options.name), &line);
    buffer_printf(&line, " %s ", event);
    if (argument != NULL)
        word_print(bytes_of(argument), &line);
    resp_client_send_line(&supervisor->control, buffer_bytes(&line));

    while (!read_control_port(supervisor, REPLY_WAIT_MS) && !is_abandoned(supervisor))
        read_signals(supervisor);
}

/* Adds "service NAME" and this text to the cluster's event log. */
[[gnu::format(printf, 2, 3)]]
static void log_text(struct supervisor *supervisor, const char *format, ...)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    va_list args;

    va_start(args, format);
    buffer_vprintf(&text, format, args);
    va_end(args);

    supervisor_report(supervisor, "log", text.data);
}

/* ---- Exit statuses ---- */

struct status_text {
    char text[80];
};

static struct status_text describe_status(int status)
{
    struct status_text result;

    if (WIFSIGNALED(status))
        snprintf(result.text, sizeof(result.text), "died of signal %d (%s)", WTERMSIG(status),
                 strsignal(WTERMSIG(status)));
    else
        snprintf(result.text, sizeof(result.text), "exited with status %d", WEXITSTATUS(status));
    return result;
}

static bool is_ended_by_sigterm(int status)
{
    if (WIFSIGNALED(status))
        return WTERMSIG(status) == SIGTERM;
    return WEXITSTATUS(status) == SHELL_SIGNAL_STATUS + SIGTERM;
}

static bool is_clean_shutdown(int status)
{
    return status == 0 || is_ended_by_sigterm(status);
}

static void record_child_exit(struct supervisor *supervisor, int status)
{
    supervisor->child = 0;
    supervisor->child_status = status;
    supervisor_report(supervisor, supervisor->has_signaled_child ? "status" : "exited",
                      describe_status(status).text);
}

static void record_orphan_exit(struct supervisor *supervisor, pid_t pid, int status)
{
    const struct process_list *before = &supervisor->before_sigterm;

    if (!supervisor->has_signaled_child || is_clean_shutdown(status))
        return;

    /* We also adopt those that had ended before the shutdown, if their parent never reaped them. */
    for (size_t i = 0; i < before->count; i++) {
        if (before->items[i].id == pid && before->items[i].state == 'Z')
            return;
    }
    if (supervisor->descendant_status == 0)
        supervisor->descendant_status = status;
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
        if (pid == supervisor->child)
            record_child_exit(supervisor, status);
        else
            record_orphan_exit(supervisor, pid, status);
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

    poll(sources, ARRAY_LEN(sources), supervisor->control.input.size > 0 ? 0 : POLL_MS);

    read_signals(supervisor);
    read_control_port(supervisor, 0);
    relay_output(supervisor);
    reap_children(supervisor);
}

/* ---- The service ---- */

bool supervisor_start_child(struct supervisor *supervisor, const char *event)
{
    int error = process_tree_spawn(supervisor->argv, supervisor->stdout_fd, supervisor->pipe_fds[1],
                                   &supervisor->child);

    supervisor->tail.size = 0;
    if (error != 0) {
        buffer_printf(&supervisor->failure, "cannot run %s as service %s: %s", supervisor->argv[0],
                      supervisor->options.name, strerror(error));
        return false;
    }

    supervisor->group = supervisor->child;
    supervisor->has_signaled_child = false;
    supervisor->descendant_status = 0;
    guard_set_group(&supervisor->guard, supervisor->group);
    log_text(supervisor, "%s", event);
    return true;
}

/* Fails the service for the exit status of its child or a descendant, unless --restart accepts any. */
static void fail_with_status(struct supervisor *supervisor, const char *subject, int status, const char *when)
{
    if (!supervisor->options.restarts)
        buffer_printf(&supervisor->failure, "service %s %s%s %s", supervisor->options.name, subject,
                      describe_status(status).text, when);
}

static void judge_shutdown(struct supervisor *supervisor)
{
    static const char descendant[] = "had a descendant that ";

    if (!is_clean_shutdown(supervisor->child_status))
        fail_with_status(supervisor, "", supervisor->child_status, "after SIGTERM");

    /* A launcher ends in this way whatever becomes of its worker. In contrast, a worker that exits with 0 may
     * have killed its own children. */
    if (is_ended_by_sigterm(supervisor->child_status) && supervisor->descendant_status != 0) {
        log_text(supervisor, "%s%s", descendant, describe_status(supervisor->descendant_status).text);
        fail_with_status(supervisor, descendant, supervisor->descendant_status, "after SIGTERM");
    }
}

static bool must_kill(const struct supervisor *supervisor)
{
    return supervisor->has_kill_order || is_abandoned(supervisor);
}

/* Sends SIGTERM to the processes that the child has left. */
static void terminate_descendants(struct supervisor *supervisor)
{
    struct process_list descendants = process_tree_list_descendants(getpid());
    bool is_group_in_use = false;
    size_t count = 0;

    for (size_t i = 0; i < descendants.count; i++) {
        if (descendants.items[i].state != 'Z')
            count++;
        if (getpgid(descendants.items[i].id) == supervisor->group)
            is_group_in_use = true;
        else
            kill(descendants.items[i].id, SIGTERM);
    }
    free(descendants.items);

    /* Unlike our list, the group includes a process that has only just been forked. */
    if (is_group_in_use)
        kill(-supervisor->group, SIGTERM);
    if (count > 0)
        log_text(supervisor, "got SIGTERM in %zu remaining process%s", count, count == 1 ? "" : "es");
}

/* Sends SIGTERM to the child alone, which may still need its own children, and to the rest once it has
 * exited. Waits for all of them, for up to the grace period. */
static void terminate_service(struct supervisor *supervisor)
{
    free(supervisor->before_sigterm.items);
    supervisor->before_sigterm = process_tree_list_descendants(getpid());
    supervisor->has_signaled_child = true;
    kill(supervisor->child, SIGTERM);
    supervisor_report(supervisor, "stopping", "got SIGTERM");

    int64_t signaled_at_us = host_monotonic_us();
    bool may_be_launcher = supervisor->before_sigterm.count > 1;
    bool has_signaled_descendants = false;

    while (reap_children(supervisor)) {
        int64_t elapsed_us = host_monotonic_us() - signaled_at_us;

        if (must_kill(supervisor))
            return;

        /* This is no failure of the service, which may have been about to shut down correctly. */
        if (supervisor->has_test_failed && elapsed_us >= MIN(FAILED_GRACE_US, supervisor->grace_period_us)) {
            print_error("killing service %s, because its test has failed", supervisor->options.name);
            return;
        }
        if (elapsed_us >= supervisor->grace_period_us) {
            buffer_printf(&supervisor->failure, "service %s was still running ", supervisor->options.name);
            duration_print(supervisor->grace_period_us, &supervisor->failure);
            buffer_add_text(&supervisor->failure,
                            " after SIGTERM, and needed SIGKILL; check that any wrapper forwards the signal, "
                            "or raise the grace period "
                            "(grace_period, gracePeriod, WithGracePeriod or --grace-period)");
            return;
        }

        if (supervisor->child == 0 && !has_signaled_descendants) {
            terminate_descendants(supervisor);
            has_signaled_descendants = true;
        }

        /* A worker behind a launcher must also get its signal before the reply. The order may arrive after
         * the end of the test, when the signal has already been sent. */
        bool awaits_launcher =
            may_be_launcher && !has_signaled_descendants && elapsed_us < LAUNCHER_EXIT_MS * INT64_C(1000);

        if (supervisor->has_term_order && !awaits_launcher) {
            supervisor->has_term_order = false;
            supervisor_report(supervisor, "signaled", NULL);
        }
        handle_events(supervisor);
    }
    judge_shutdown(supervisor);
}

static void kill_service(struct supervisor *supervisor)
{
    pid_t child = supervisor->child;
    int status = 0;

    /* Killing the group at once keeps a process from reacting to the death of its parent. */
    if (child != 0)
        kill(-child, SIGKILL);

    bool has_reaped_child = child != 0 && kill(child, SIGKILL) == 0 && waitpid(child, &status, 0) == child;

    process_tree_kill_descendants();
    supervisor->child = 0;

    log_text(supervisor, "got SIGKILL");
    if (has_reaped_child)
        supervisor_report(supervisor, "status", describe_status(status).text);
}

/* Kills whatever is left of the service, and reports its end. */
static void end_service(struct supervisor *supervisor)
{
    if (reap_children(supervisor))
        kill_service(supervisor);

    while (relay_output(supervisor))
        continue;

    /* The orders that precede mockd's reply were meant for the processes that have just ended. */
    supervisor_report(supervisor, "ended", NULL);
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

    if (has_exited_by_itself)
        fail_with_status(supervisor, "", supervisor->child_status, "before the test stopped it");
    else if (!must_kill(supervisor))
        terminate_service(supervisor);
    end_service(supervisor);

    if (has_exited_by_itself && supervisor->options.restarts)
        poll(NULL, 0, RESTART_DELAY_MS);
}

static bool is_over(const struct supervisor *supervisor)
{
    return supervisor->is_stopping || is_abandoned(supervisor);
}

/* Reports the failure, and keeps it in effect until the test ends. mockd forgets it when we stop, so that
 * the fixture does not report it twice. */
static void report_failure(struct supervisor *supervisor)
{
    struct bytes tail = bytes_trim(utf8_tail(buffer_bytes(&supervisor->tail), TAIL_SIZE));

    /* If the test fails on an assertion of its own, the fixture never reports this, the likely cause. */
    print_error("%s", supervisor->failure.data);

    if (tail.size > 0) {
        buffer_add_text(&supervisor->failure, "; its output ends with:\n");
        text_add_printable(&supervisor->failure, tail);
    }

    supervisor_report(supervisor, "failed", supervisor->failure.data);
    while (!is_over(supervisor))
        handle_events(supervisor);
}

void supervisor_run(struct supervisor *supervisor)
{
    do
        supervise_child(supervisor);
    while (supervisor->failure.size == 0 && !is_over(supervisor) &&
           supervisor_start_child(supervisor, "restarted"));

    if (supervisor->failure.size > 0)
        report_failure(supervisor);
    else if (is_abandoned(supervisor))
        buffer_printf(&supervisor->failure, "service %s was killed, because its %s had gone",
                      supervisor->options.name, supervisor->missing);
}
