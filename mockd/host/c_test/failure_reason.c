/* SPDX-License-Identifier: MIT */
/* Implements mockd_internal_print_reason, which is declared in serve.h.
 *
 * cmocka keeps the message of a failed assertion to itself until the teardown has returned, which may never
 * happen. The only way to get it sooner is CMOCKA_TEST_ABORT, with which the next failure prints all messages
 * so far, and aborts. A forked copy of the process therefore fails once more, in place of the test. */
#include "mockd/serve.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define END_MARKER "mockd: end of the reason"

enum {
    REASON_SIZE_MAX = 4096, /* cmocka prints no more, and this much fits in a pipe */
    CHILD_TIMEOUT_S = 5,
};

/* An abort would dump core, and on an exit, valgrind would report the other threads' memory as leaked. */
static void end_child_silently(int signal_number)
{
    execl("/bin/true", "true", (char *)NULL);
    _exit(0);
}

[[noreturn]] static void fail_in_child(void (*fail_test)(const char *message), int output_fd)
{
    static char *variables[] = {"CMOCKA_TEST_ABORT=1", NULL};

    /* Another thread may have held a lock that we need, and only this thread exists in the child. */
    signal(SIGALRM, SIG_DFL);
    alarm(CHILD_TIMEOUT_S);

    environ = variables;
    signal(SIGABRT, end_child_silently);
    dup2(output_fd, STDERR_FILENO);
    dup2(output_fd, STDOUT_FILENO); /* cmocka 2.0.1 prints errors there */
    fail_test(END_MARKER);
    _exit(0);
}

static void print_child_output(int input_fd)
{
    char reason[REASON_SIZE_MAX + 1] = "";
    char *end;

    if (read(input_fd, reason, REASON_SIZE_MAX) <= 0)
        return;

    end = strstr(reason, "ASSERT: " END_MARKER);
    if (end == NULL) /* cmocka has truncated a long message */
        end = reason + strlen(reason);
    while (end > reason && end[-1] == '\n')
        end--;

    if (end > reason)
        fprintf(stderr, "reason: %.*s\n", (int)(end - reason), reason);
}

void mockd_internal_print_reason(void (*fail_test)(const char *message))
{
    int fds[2];
    pid_t child;

    if (pipe2(fds, O_CLOEXEC | O_NONBLOCK) != 0)
        return;

    /* The child would repeat any buffered output. */
    fflush(stdout);
    fflush(stderr);
    child = fork();
    if (child == 0)
        fail_in_child(fail_test, fds[1]);

    /* If the program reaps its children itself, this fails with ECHILD once the child has ended. */
    while (child > 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR)
        continue;

    print_child_output(fds[0]);
    close(fds[0]);
    close(fds[1]);
}
