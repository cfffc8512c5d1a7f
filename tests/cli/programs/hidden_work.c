/* SPDX-License-Identifier: MIT */
/* Usage: hidden_work DIGIT. With FEATURE, each of that many jobs has two more system calls and two more units
 * of work, in places where callgrind would lose them or count them twice. */
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* Executes 100,000 instructions. */
static void work(void)
{
    if (getenv("FEATURE") != NULL)
        __asm__ volatile(".rept 100000\nnop\n.endr");
}

static void read_clocks(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now); /* is no system call */
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    clock();
}

int main(int argc, char **argv)
{
    char *exit_at_once[] = {argv[0], NULL};
    pid_t pid;

    if (argc < 2)
        return 0;
    if (getenv("FEATURE") != NULL)
        read_clocks();

    /* Each job is a new image of this process. */
    work();
    posix_spawn(&pid, argv[0], NULL, NULL, exit_at_once, exit_at_once + 1);
    wait(NULL);
    work();

    argv[1][0]--;
    if (argv[1][0] == '0')
        return 0;
    return execv(argv[0], argv);
}
