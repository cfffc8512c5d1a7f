/* Shows whether every process saved its counters. coverage-wrap compiles this, with coverage, into each
 * program and shared library. A process counts itself twice: in the file STARTS, which it updates at once,
 * and in this file's counters, which gcov saves along with the project's. report.py compares the two counts.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef STARTS
#define STARTS "starts" /* coverage-wrap passes the full path */
#endif

/* A mapping remains usable after the process has closed its files or dropped its privileges. */
static _Atomic uint32_t *starts;

static void sign_receipt(void)
{
}

static void count_process(void)
{
    sign_receipt();
    atomic_fetch_add(starts, 1);
}

__attribute__((constructor(101))) static void set_up(void)
{
    int fd = open(STARTS, O_RDWR | O_CLOEXEC);

    if (fd >= 0)
        starts = mmap(NULL, sizeof(*starts), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (fd < 0 || starts == MAP_FAILED) {
        perror("coverage.sh: this process cannot save its counters: " STARTS);
        abort();
    }
    syscall(SYS_close, fd); /* a test may define its own close, which gcov does not need */

    /* These would make gcov save the counters elsewhere. */
    unsetenv("GCOV_PREFIX");
    unsetenv("GCOV_PREFIX_STRIP");
    count_process();
}

pid_t real_gcov_fork(void) __asm__("__real___gcov_fork");
pid_t wrap_gcov_fork(void) __asm__("__wrap___gcov_fork");

/* The project's calls of fork come here. gcov clears the child's counters. */
__attribute__((visibility("hidden"))) pid_t wrap_gcov_fork(void)
{
    pid_t pid = real_gcov_fork();

    if (pid == 0 && starts != NULL)
        count_process();
    return pid;
}
