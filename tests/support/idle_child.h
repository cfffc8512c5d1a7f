/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_IDLE_CHILD_H
#define TESTS_SUPPORT_IDLE_CHILD_H

/* A forked child that does nothing but hold copies of the test's descriptors. */

#include "tests/support/test.h"

#include <sys/wait.h>
#include <unistd.h>

struct idle_child {
    pid_t pid;
    int pipe_fd; /* the child exits when this is closed, so it cannot outlive a failed test */
};

static inline struct idle_child idle_child_start(void)
{
    int ends[2];
    char byte;

    assert_int_equal(pipe(ends), 0);

    pid_t pid = fork();

    assert_true(pid >= 0);
    if (pid == 0) {
        close(ends[1]);
        _exit((int)read(ends[0], &byte, 1));
    }
    close(ends[0]);
    return (struct idle_child){.pid = pid, .pipe_fd = ends[1]};
}

static inline void idle_child_stop(const struct idle_child *child)
{
    close(child->pipe_fd);
    assert_int_equal(waitpid(child->pid, NULL, 0), child->pid);
}

#endif
