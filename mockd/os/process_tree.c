/* SPDX-License-Identifier: MIT */
#include "mockd/os/process_tree.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    KILL_INTERVAL_MS = 10, /* interval between kill attempts, since orphans may fork */
    KILLS_MAX = 500,       /* maximum number of kill attempts */
};

int process_tree_spawn(char *const *argv, int output_fd, int error_fd, pid_t *pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none;
    sigset_t all;
    int error;

    /* The program must not inherit the signals that this process blocks or ignores. */
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes,
                             POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);

    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    if (output_fd >= 0) {
        posix_spawn_file_actions_adddup2(&files, output_fd, STDOUT_FILENO);
        posix_spawn_file_actions_adddup2(&files, error_fd, STDERR_FILENO);
    }

    error = posix_spawnp(pid, argv[0], &files, &attributes, argv, environ);

    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attributes);
    return error;
}

bool process_tree_has_children(void)
{
    pid_t pid;

    do
        pid = waitpid(-1, NULL, WNOHANG);
    while (pid > 0);
    return pid == 0;
}

FILE *process_tree_open_thread_file(pid_t process, pid_t thread, const char *name)
{
    char path[64];

    snprintf(path, sizeof(path), "/proc/%d/task/%d/%s", (int)process, (int)thread, name);
    return fopen(path, "re");
}

static void kill_children(void)
{
    FILE *children = process_tree_open_thread_file(getpid(), getpid(), "children");
    int pid;

    if (children == NULL)
        return;
    while (fscanf(children, "%d", &pid) == 1)
        kill(pid, SIGKILL);
    fclose(children);
}

/* Killing a child makes the caller adopt that child's own children, so this takes several rounds. */
void process_tree_kill_descendants(void)
{
    const struct timespec interval = {.tv_nsec = KILL_INTERVAL_MS * 1000000L};
    sigset_t child_signal;

    sigemptyset(&child_signal);
    sigaddset(&child_signal, SIGCHLD);
    for (int i = 0; i < KILLS_MAX && process_tree_has_children(); i++) {
        kill_children();
        sigtimedwait(&child_signal, NULL, &interval);
    }
}

void process_tree_close_cloexec_fds(int kept)
{
    DIR *files = opendir("/proc/self/fd");

    if (files == NULL)
        return;

    for (struct dirent *entry = readdir(files); entry != NULL; entry = readdir(files)) {
        int fd = atoi(entry->d_name);

        if (fd != dirfd(files) && fd != kept && fcntl(fd, F_GETFD) == FD_CLOEXEC)
            close(fd);
    }
    closedir(files);
}
