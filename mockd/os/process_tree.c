/* SPDX-License-Identifier: MIT */
#include "mockd/os/process_tree.h"

#include "mockd/base/bytes.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    KILL_INTERVAL_MS = 10, /* interval between kill attempts, since orphans may fork */
    KILLS_MAX = 500,       /* maximum number of kill attempts */
    PATH_SIZE = 64,
};

/* ---- Reading /proc ---- */

void id_list_add(struct id_list *list, pid_t id)
{
    list->ids = array_grow(list->ids, list->count, sizeof(id));
    list->ids[list->count++] = id;
}

struct id_list process_tree_list_ids(const char *path)
{
    struct id_list list = {0};
    DIR *directory = opendir(path);
    const struct dirent *entry;

    if (directory == NULL)
        return list;

    while ((entry = readdir(directory)) != NULL) {
        if (is_digit(entry->d_name[0]))
            id_list_add(&list, (pid_t)strtol(entry->d_name, NULL, 10));
    }
    closedir(directory);
    return list;
}

struct id_list process_tree_list_threads(pid_t process)
{
    char path[PATH_SIZE];

    snprintf(path, sizeof(path), "/proc/%d/task", process);
    return process_tree_list_ids(path);
}

static FILE *open_proc_file(pid_t process, pid_t thread, const char *name)
{
    char path[PATH_SIZE];

    if (thread == WHOLE_PROCESS)
        snprintf(path, sizeof(path), "/proc/%d/%s", process, name);
    else
        snprintf(path, sizeof(path), "/proc/%d/task/%d/%s", process, thread, name);
    return fopen(path, "re");
}

void process_tree_add_children(struct id_list *list, pid_t process, pid_t thread)
{
    FILE *children = open_proc_file(process, thread, "children");
    pid_t child;

    if (children == NULL)
        return;
    while (fscanf(children, "%d", &child) == 1)
        id_list_add(list, child);
    fclose(children);
}

struct proc_stat process_tree_read_stat(pid_t process, pid_t thread)
{
    FILE *file = open_proc_file(process, thread, "stat");
    struct proc_stat result = {0};
    long ticks[4] = {0};
    char text[512];

    if (file == NULL)
        return result;
    text[fread(text, 1, sizeof(text) - 1, file)] = '\0';
    fclose(file);

    /* The name is in parentheses, and may contain more of them, as in Python's "Thread-1 (run)". */
    const char *name_end = strrchr(text, ')');

    if (name_end == NULL)
        return result;

    /* Read fields 3, 4, 9, and 14 to 17 (utime, stime, cutime and cstime); see proc(5). */
    sscanf(name_end, ") %c %d %*d %*d %*d %*d %u %*u %*u %*u %*u %ld %ld %ld %ld", &result.state,
           &result.parent, &result.flags, &ticks[0], &ticks[1], &ticks[2], &ticks[3]);
    result.cpu_ticks = ticks[0] + ticks[1] + ticks[2] + ticks[3];
    return result;
}

bool process_tree_holds_socket(pid_t thread, ino_t inode)
{
    char path[PATH_SIZE];
    char wanted[32];
    bool is_held = false;

    snprintf(path, sizeof(path), "/proc/%d/fd", thread);
    snprintf(wanted, sizeof(wanted), "socket:[%llu]", (unsigned long long)inode);

    DIR *directory = opendir(path);

    if (directory == NULL)
        return false;

    int fd = dirfd(directory);
    const struct dirent *entry;

    assert(fd >= 0);
    while (!is_held && (entry = readdir(directory)) != NULL) {
        char link[sizeof(wanted)];
        ssize_t size = readlinkat(fd, entry->d_name, link, sizeof(link));

        is_held = size > 0 && bytes_equal_text((struct bytes){link, (size_t)size}, wanted);
    }
    closedir(directory);
    return is_held;
}

/* ---- Starting and killing ---- */

bool process_tree_is_hidden(pid_t thread)
{
    char path[PATH_SIZE];
    char target;

    /* The same permission guards this link and those of the descriptors; see proc(5). */
    snprintf(path, sizeof(path), "/proc/%d/exe", thread);
    return readlink(path, &target, sizeof(target)) < 0 && errno == EACCES;
}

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

FILE *process_tree_spawn_piped(char *const *argv, pid_t *pid)
{
    int fds[2];

    if (pipe2(fds, O_CLOEXEC) != 0)
        return NULL;

    int error = process_tree_spawn(argv, fds[1], STDERR_FILENO, pid);

    close(fds[1]);
    if (error == 0)
        return abort_if_null(fdopen(fds[0], "r"));
    close(fds[0]);
    errno = error;
    return NULL;
}

bool process_tree_has_children(void)
{
    pid_t pid;

    do
        pid = waitpid(-1, NULL, WNOHANG);
    while (pid > 0);
    return pid == 0;
}

static void kill_children(void)
{
    struct id_list children = {0};

    process_tree_add_children(&children, getpid(), getpid());
    for (size_t i = 0; i < children.count; i++)
        kill(children.ids[i], SIGKILL);
    free(children.ids);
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
    struct id_list fds = process_tree_list_ids("/proc/self/fd");

    for (size_t i = 0; i < fds.count; i++) {
        if (fds.ids[i] != kept && fcntl(fds.ids[i], F_GETFD) == FD_CLOEXEC)
            close(fds.ids[i]);
    }
    free(fds.ids);
}
