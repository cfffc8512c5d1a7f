/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/subprocess.h"
#include "tests/support/test.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

/* Timeout for each test, including its teardown, enforced by SIGALRM. A timed-out test cannot kill its child
 * processes, so they must exit on their own: `sleep 40` ends shortly after the timeout, and BUSY_LOOP ends
 * when this process exits. */
enum { TIMEOUT_S = 30 };

#define BUSY_LOOP "while kill -0 $TEST_PID; do :; done"

static int supervisor_timeout_factor; /* multiplies the supervisor's timeouts */

int __real_sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout);
int __wrap_sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout);

int __wrap_sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout)
{
    int64_t ms = (timeout->tv_sec * 1000 + timeout->tv_nsec / 1000000) * supervisor_timeout_factor;

    return __real_sigtimedwait(signals, info, &(struct timespec){ms / 1000, ms % 1000 * 1000000});
}

static int set_up(void **state)
{
    char pid[16];

    snprintf(pid, sizeof(pid), "%d", (int)getpid());
    setenv("TEST_PID", pid, 1);
    alarm(TIMEOUT_S);
    supervisor_timeout_factor = 1;
    *state = xcalloc(1, sizeof(struct subprocess));
    return 0;
}

static int tear_down(void **state)
{
    subprocess_fini(*state);
    free(*state);
    alarm(0);
    return 0;
}

/* Runs a program and waits for it to exit. */
static void run(struct subprocess *program, char *const *argv)
{
    assert_int_equal(subprocess_start(program, argv, false), 0);
    while (!subprocess_has_exited(program))
        poll(&(struct pollfd){.fd = program->output_fd, .events = POLLIN}, 1, 1);
    buffer_add_text(&program->output, ""); /* NUL-terminate the buffer */
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(each_run_resets_output_and_status, struct subprocess *program)
{
    run(program, (char *[]){"sh", "-c", "echo one; echo error >&2; exit 3", NULL});
    assert_string_equal(program->output.data, "one\nerror\n");
    assert_int_equal(WEXITSTATUS(program->exit_info->status), 3);

    run(program, (char *[]){"echo", "two", NULL});
    assert_string_equal(program->output.data, "two\n");
    assert_int_equal(program->exit_info->status, 0);
}

static int saved_stdin;
static sigset_t saved_mask;

/* Gives this process a stdin, a signal mask and an ignored signal that a child must not inherit. */
static int set_up_unclean_parent(void **state)
{
    int zero_fd = open("/dev/zero", O_RDONLY | O_CLOEXEC);
    sigset_t blocked;

    saved_stdin = dup(STDIN_FILENO);
    assert_int_equal(dup2(zero_fd, STDIN_FILENO), STDIN_FILENO);
    close(zero_fd);

    sigfillset(&blocked);
    sigdelset(&blocked, SIGALRM);
    sigprocmask(SIG_BLOCK, &blocked, &saved_mask);
    signal(SIGUSR1, SIG_IGN);
    return set_up(state);
}

static int tear_down_unclean_parent(void **state)
{
    signal(SIGUSR1, SIG_DFL);
    sigprocmask(SIG_SETMASK, &saved_mask, NULL);
    dup2(saved_stdin, STDIN_FILENO);
    close(saved_stdin);
    return tear_down(state);
}

/* The child must read stdin from /dev/null and must not inherit blocked or ignored signals from scn. */
TEST_WITH(child_starts_with_clean_stdin_and_signals, set_up_unclean_parent, tear_down_unclean_parent,
          struct subprocess *program)
{
    run(program, (char *[]){"sh", "-c", "readlink /proc/self/fd/0; kill -TERM $$; echo blocked", NULL});
    assert_string_equal(program->output.data, "/dev/null\n");
    assert_int_equal(WTERMSIG(program->exit_info->status), SIGTERM);
    run(program, (char *[]){"sh", "-c", "kill -USR1 $$; echo ignored", NULL});
    assert_string_equal(program->output.data, "");
    assert_int_equal(WTERMSIG(program->exit_info->status), SIGUSR1);
}

/* Shell scripts often use `kill 0` to terminate their child processes. */
TEST(group_kill_does_not_affect_parent, struct subprocess *program)
{
    run(program, (char *[]){"sh", "-c", "trap '' TERM; sleep 40 & kill 0; echo alive", NULL});
    assert_string_equal(program->output.data, "alive\n");
}

/* The child inherits descriptors opened by the user, as in `scn sweep 3<file`. It must not inherit scn's
 * connections, because they would then stay open after scn closes them. */
TEST(child_does_not_inherit_cloexec_descriptors, struct subprocess *program)
{
    int inherited_fd = dup(STDIN_FILENO), fds[2];
    char line[64], byte;

    assert_int_equal(pipe2(fds, O_CLOEXEC), 0);
    snprintf(line, sizeof(line), "[ -e /proc/self/fd/%d ] && [ ! -e /proc/self/fd/%d ]", inherited_fd,
             fds[1]);
    run(program, (char *[]){"sh", "-c", line, NULL});
    assert_int_equal(program->exit_info->status, 0);
    assert_int_equal(subprocess_start(program, (char *[]){"sleep", "40", NULL}, true), 0);
    close(fds[1]);
    assert_int_equal(read(fds[0], &byte, 1), 0);
    subprocess_kill(program);
    while (!subprocess_has_exited(program))
        poll(NULL, 0, 1);
    close(fds[0]);
    close(inherited_fd);
}

TEST(child_exits_when_parent_dies, struct subprocess *program)
{
    int fds[2];
    char line[64], byte;
    pid_t parent;

    assert_int_equal(pipe(fds), 0);
    snprintf(line, sizeof(line), "echo >/proc/self/fd/%d; sleep 40", fds[1]);
    parent = fork();
    if (parent == 0) {
        alarm(TIMEOUT_S + 10); /* exit even if the test fails to kill this process */
        subprocess_start(program, (char *[]){"sh", "-c", line, NULL}, true);
        for (;;)
            pause();
    }
    close(fds[1]);
    assert_int_equal(read(fds[0], &byte, 1), 1);
    kill(parent, SIGKILL);
    waitpid(parent, NULL, 0);
    assert_int_equal(read(fds[0], &byte, 1), 0); /* EOF means that all writers have exited */
    close(fds[0]);
}

TEST(killed_supervisor_reports_error, struct subprocess *program)
{
    int fds[2];
    char line[64];

    assert_int_equal(pipe(fds), 0);
    snprintf(line, sizeof(line), "echo $$ >/proc/self/fd/%d; exec sleep 40", fds[1]);
    assert_int_equal(subprocess_start(program, (char *[]){"sh", "-c", line, NULL}, false), 0);
    memset(line, 0, sizeof(line));
    assert_true(read(fds[0], line, sizeof(line) - 1) > 0);
    kill(program->supervisor, SIGKILL);
    while (!subprocess_has_exited(program))
        poll(NULL, 0, 1);
    assert_int_equal(program->exit_info->error, ECHILD);
    assert_true(atoi(line) > 0);
    kill(atoi(line), SIGKILL); /* clean up the orphaned process */
    close(fds[0]);
    close(fds[1]);
}

/* Starts a shell command and polls until it has used `cpu_time_us` of CPU time and its runnable state matches
 * `is_runnable`, then kills it. */
static void wait_for_cpu_usage(struct subprocess *program, const char *line, int64_t cpu_time_us,
                               bool is_runnable)
{
    struct cpu_usage usage;

    assert_int_equal(subprocess_start(program, (char *[]){"sh", "-c", (char *)line, NULL}, true), 0);
    do {
        poll(NULL, 0, 1);
        usage = (struct cpu_usage){0};
        subprocess_add_cpu_usage(program->supervisor, &usage);
    } while (usage.cpu_time_us < cpu_time_us || usage.is_runnable != is_runnable);
    subprocess_kill(program);
    while (!subprocess_has_exited(program))
        poll(NULL, 0, 1);
}

/* CPU usage must include the process and all of its descendants. */
TEST(cpu_usage_distinguishes_busy_from_idle)
{
    static const char *const busy[] = {
        "printf 'a b' >/proc/self/comm; " BUSY_LOOP, /* process names may contain spaces */
        "sleep 40 & sh -c 'sh -c \"" BUSY_LOOP "\" & wait' & wait",
    };

    FOR_EACH_ROW (i, busy)
        wait_for_cpu_usage(*state, busy[i], 50000, true);
    wait_for_cpu_usage(*state, "i=0; while [ $i -lt 300000 ]; do i=$((i + 1)); done; sleep 40 & sleep 40",
                       50000, false);
}

TEST(leftover_processes_are_killed, struct subprocess *program)
{
    pid_t leftover;

    run(program, (char *[]){"sh", "-c", "trap '' TERM; sleep 40 & echo $!", NULL});
    leftover = atoi(program->output.data);
    assert_true(leftover > 0);
    assert_int_equal(kill(leftover, 0), -1);
    assert_int_equal(errno, ESRCH);
}

/* The tail of the output matters most, because that is where tests report their failures. */
TEST(long_output_keeps_tail, struct subprocess *program)
{
    struct buffer full_output = {0};
    size_t size;

    run(program, (char *[]){"seq", "50000", NULL});
    for (int i = 1; i <= 50000; i++)
        buffer_printf(&full_output, "%d\n", i);
    size = program->output.size;
    assert_true(size >= 1 << 16 && size < full_output.size);
    assert_memory_equal(program->output.data, full_output.data + full_output.size - size, size);
    buffer_fini(&full_output);
}

/* A test may exit before its worker process has printed an error message. */
TEST(leftover_processes_get_time_to_exit, struct subprocess *program)
{
    supervisor_timeout_factor = 100; /* a scheduling delay could exceed the real grace period */
    run(program, (char *[]){"sh", "-c", "sh -c 'sh -c \"echo last\" &' &", NULL});
    assert_string_equal(program->output.data, "last\n");
}

TEST(missing_program_reports_enoent, struct subprocess *program)
{
    run(program, (char *[]){"no/such/program", NULL});
    assert_int_equal(program->exit_info->error, ENOENT);
}

RUN_TESTS
