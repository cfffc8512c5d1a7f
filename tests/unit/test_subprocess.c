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

/* SIGALRM ends this process if a test, including its teardown, takes longer than this. The code under test
 * may then be unable to kill its children, so they also exit unaided: `sleep 40` just outlasts the timeout,
 * and BUSY_LOOP stops when this process is gone. */
enum { TIMEOUT_S = 30 };

#define BUSY_LOOP "while kill -0 $TEST_PID; do :; done"

static int set_up(void **state)
{
    char pid[16];

    snprintf(pid, sizeof(pid), "%d", (int)getpid());
    setenv("TEST_PID", pid, 1);
    alarm(TIMEOUT_S);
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

/* Runs a program to its end. */
static void run(struct subprocess *program, char *const *argv)
{
    assert_int_equal(subprocess_start(program, argv, false), 0);
    while (!subprocess_has_exited(program))
        poll(&(struct pollfd){.fd = program->output_fd, .events = POLLIN}, 1, 1);
    buffer_add_text(&program->output, ""); /* ends it with a NUL */
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(each_run_has_its_own_output_and_status, struct subprocess *program)
{
    run(program, (char *[]){"sh", "-c", "echo one; echo error >&2; exit 3", NULL});
    assert_string_equal(program->output.data, "one\nerror\n");
    assert_int_equal(WEXITSTATUS(program->exit_info->status), 3);

    run(program, (char *[]){"echo", "two", NULL});
    assert_string_equal(program->output.data, "two\n");
    assert_int_equal(program->exit_info->status, 0);
}

/* It reads nothing from standard input, and gets all signals, also those that scn has blocked or ignores. */
TEST(a_command_begins_afresh, struct subprocess *program)
{
    sigset_t blocked, earlier;
    int input = dup(STDIN_FILENO), other = open("/dev/zero", O_RDONLY | O_CLOEXEC);

    dup2(other, STDIN_FILENO);
    sigfillset(&blocked);
    sigdelset(&blocked, SIGALRM);
    sigprocmask(SIG_BLOCK, &blocked, &earlier);
    signal(SIGUSR1, SIG_IGN);
    run(program, (char *[]){"sh", "-c", "readlink /proc/self/fd/0; kill -TERM $$; echo blocked", NULL});
    assert_string_equal(program->output.data, "/dev/null\n");
    assert_int_equal(WTERMSIG(program->exit_info->status), SIGTERM);
    run(program, (char *[]){"sh", "-c", "kill -USR1 $$; echo ignored", NULL});
    assert_string_equal(program->output.data, "");
    assert_int_equal(WTERMSIG(program->exit_info->status), SIGUSR1);
    signal(SIGUSR1, SIG_DFL);
    sigprocmask(SIG_SETMASK, &earlier, NULL);
    dup2(input, STDIN_FILENO);
    close(input);
    close(other);
}

/* Scripts end their children with `kill 0`. */
TEST(a_command_that_kills_its_group_does_not_end_others, struct subprocess *program)
{
    run(program, (char *[]){"sh", "-c", "trap '' TERM; sleep 40 & kill 0; echo alive", NULL});
    assert_string_equal(program->output.data, "alive\n");
}

/* It has the files that the user has opened for it, as in `scn sweep 3<file`, but no connection of scn: that
 * would stay open when scn closes it. */
TEST(a_command_has_only_the_files_that_are_for_it, struct subprocess *program)
{
    int given = dup(STDIN_FILENO), ends[2];
    char line[64], byte;

    assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
    snprintf(line, sizeof(line), "[ -e /proc/self/fd/%d ] && [ ! -e /proc/self/fd/%d ]", given, ends[1]);
    run(program, (char *[]){"sh", "-c", line, NULL});
    assert_int_equal(program->exit_info->status, 0);
    assert_int_equal(subprocess_start(program, (char *[]){"sleep", "40", NULL}, true), 0);
    close(ends[1]);
    assert_int_equal(read(ends[0], &byte, 1), 0);
    subprocess_kill(program);
    while (!subprocess_has_exited(program))
        poll(NULL, 0, 1);
    close(ends[0]);
    close(given);
}

TEST(a_command_ends_with_who_has_started_it, struct subprocess *program)
{
    int ends[2];
    char line[64], byte;
    pid_t starter;

    assert_int_equal(pipe(ends), 0);
    snprintf(line, sizeof(line), "echo >/proc/self/fd/%d; sleep 40", ends[1]);
    starter = fork();
    if (starter == 0) {
        alarm(TIMEOUT_S + 10); /* in case the test ends before it kills this process */
        subprocess_start(program, (char *[]){"sh", "-c", line, NULL}, true);
        for (;;)
            pause();
    }
    close(ends[1]);
    assert_int_equal(read(ends[0], &byte, 1), 1);
    kill(starter, SIGKILL);
    waitpid(starter, NULL, 0);
    assert_int_equal(read(ends[0], &byte, 1), 0); /* once no process has the other end */
    close(ends[0]);
}

TEST(a_command_whose_supervisor_is_killed_has_not_succeeded, struct subprocess *program)
{
    int ends[2];
    char line[64];

    assert_int_equal(pipe(ends), 0);
    snprintf(line, sizeof(line), "echo $$ >/proc/self/fd/%d; exec sleep 40", ends[1]);
    assert_int_equal(subprocess_start(program, (char *[]){"sh", "-c", line, NULL}, false), 0);
    memset(line, 0, sizeof(line));
    assert_true(read(ends[0], line, sizeof(line) - 1) > 0);
    kill(program->supervisor, SIGKILL);
    while (!subprocess_has_exited(program))
        poll(NULL, 0, 1);
    assert_int_equal(program->exit_info->error, ECHILD);
    assert_true(atoi(line) > 0);
    kill(atoi(line), SIGKILL); /* nobody else ends it now */
    close(ends[0]);
    close(ends[1]);
}

/* Looks at a program until it has run for so long, and is ready to run, or not. */
static void await_activity(struct subprocess *program, const char *line, int64_t ran_us, bool is_ready)
{
    struct cpu_usage activity;

    assert_int_equal(subprocess_start(program, (char *[]){"sh", "-c", (char *)line, NULL}, true), 0);
    do {
        poll(NULL, 0, 1);
        activity = (struct cpu_usage){0};
        subprocess_observe(program->supervisor, &activity);
    } while (activity.ran_us < ran_us || activity.is_ready != is_ready);
    subprocess_kill(program);
    while (!subprocess_has_exited(program))
        poll(NULL, 0, 1);
}

/* It counts what the program itself does, and all that it has started. */
TEST(a_command_that_works_is_told_from_one_that_waits)
{
    static const char *const busy[] = {
        "printf 'a b' >/proc/self/comm; " BUSY_LOOP, /* the name of a program may have blanks */
        "sleep 40 & sh -c 'sh -c \"" BUSY_LOOP "\" & wait' & wait",
    };

    for (size_t i = 0; i < ARRAY_LEN(busy); i++)
        await_activity(*state, busy[i], 50000, true);
    await_activity(*state, "i=0; while [ $i -lt 300000 ]; do i=$((i + 1)); done; sleep 40 & sleep 40", 50000,
                   false);
}

TEST(what_a_command_leaves_behind_is_ended, struct subprocess *program)
{
    pid_t left;

    run(program, (char *[]){"sh", "-c", "trap '' TERM; sleep 40 & echo $!", NULL});
    left = atoi(program->output.data);
    assert_true(left > 0);
    assert_int_equal(kill(left, 0), -1);
    assert_int_equal(errno, ESRCH);
}

/* There a test says what was wrong. */
TEST(of_a_long_output_the_end_is_kept, struct subprocess *program)
{
    struct buffer all = {0};
    size_t size;

    run(program, (char *[]){"seq", "50000", NULL});
    for (int i = 1; i <= 50000; i++)
        buffer_printf(&all, "%d\n", i);
    size = program->output.size;
    assert_true(size >= 1 << 16 && size < all.size);
    assert_memory_equal(program->output.data, all.data + all.size - size, size);
    buffer_fini(&all);
}

/* The test may end before its worker has said what was wrong. */
TEST(what_a_command_leaves_behind_may_end_by_itself, struct subprocess *program)
{
    run(program, (char *[]){"sh", "-c", "sh -c 'sh -c \"echo last\" &' &", NULL});
    assert_string_equal(program->output.data, "last\n");
}

TEST(a_command_that_does_not_exist_has_an_error, struct subprocess *program)
{
    run(program, (char *[]){"no/such/program", NULL});
    assert_int_equal(program->exit_info->error, ENOENT);
}

RUN_TESTS
