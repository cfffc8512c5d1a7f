/* SPDX-License-Identifier: MIT */
#include "mockd/host/os/process_tree.h"

#include "mockd/base/bytes.h"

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

struct proc_stat process_tree_read_stat(pid_t process, pid_t thread)
{
    struct proc_stat result = {0};
    long ticks[4] = {0};
    char path[PATH_SIZE];
    char text[1024];

    if (thread == WHOLE_PROCESS)
        snprintf(path, sizeof(path), "/proc/%d/stat", process);
    else
        snprintf(path, sizeof(path), "/proc/%d/task/%d/stat", process, thread);

    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return result;

    ssize_t size = read(fd, text, sizeof(text) - 1);

    close(fd);
    text[size > 0 ? size : 0] = '\0';

    /* The name is in parentheses, and may contain more of them, as in Python's "Thread-1 (run)". */
    const char *name_end = strrchr(text, ')');

    if (name_end == NULL)
        return result;

    /* Read fields 3, 4, 9, 14 to 17 (utime, stime, cutime and cstime) and 38; see proc(5). */
    sscanf(name_end,
           ") %c %d %*s %*s %*s %*s %u %*s %*s %*s %*s %ld %ld %ld %ld "
           "%*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d",
           &result.state, &result.parent, &result.flags, &ticks[0], &ticks[1], &ticks[2], &ticks[3],
           &result.exit_signal);
    result.id = process;
    result.cpu_ticks = ticks[0] + ticks[1] + ticks[2] + ticks[3];
    return result;
}

static void process_list_add(struct process_list *list, struct proc_stat process)
{
    list->items = array_grow(list->items, list->count, sizeof(process));
    list->items[list->count++] = process;
}

struct process_list process_tree_list_all(void)
{
    struct id_list ids = process_tree_list_ids("/proc");
    struct process_list all = {0};

    for (size_t i = 0; i < ids.count; i++)
        process_list_add(&all, process_tree_read_stat(ids.ids[i], WHOLE_PROCESS));
    free(ids.ids);
    return all;
}

struct process_list process_tree_select_descendants(const struct process_list *all, pid_t root)
{
    struct process_list descendants = {0};
    pid_t parent = root;

    /* To /proc, 0 is the parent of process 1 and of those that have gone. */
    if (root == 0)
        return descendants;

    for (size_t visited = 0;; visited++) {
        for (size_t i = 0; i < all->count; i++) {
            if (all->items[i].parent == parent && all->items[i].id != root)
                process_list_add(&descendants, all->items[i]);
        }
        if (visited == descendants.count)
            return descendants;
        parent = descendants.items[visited].id;
    }
}

struct process_list process_tree_list_descendants(pid_t root)
{
    struct process_list all = process_tree_list_all();
    struct process_list descendants = process_tree_select_descendants(&all, root);

    free(all.items);
    return descendants;
}

bool process_tree_has_socket_at(pid_t thread, int fd, ino_t inode)
{
    char path[PATH_SIZE];
    char wanted[32];
    char link[sizeof(wanted)];

    snprintf(path, sizeof(path), "/proc/%d/fd/%d", thread, fd);
    snprintf(wanted, sizeof(wanted), "socket:[%llu]", (unsigned long long)inode);

    ssize_t size = readlink(path, link, sizeof(link));

    return size > 0 && bytes_equal_text((struct bytes){link, (size_t)size}, wanted);
}

int process_tree_find_socket(pid_t thread, ino_t inode)
{
    char path[PATH_SIZE];

    snprintf(path, sizeof(path), "/proc/%d/fd", thread);

    struct id_list fds = process_tree_list_ids(path);
    int found = -1;

    /* A new socket usually has the highest number. */
    for (size_t i = fds.count; i > 0 && found < 0; i--) {
        if (process_tree_has_socket_at(thread, fds.ids[i - 1], inode))
            found = fds.ids[i - 1];
    }
    free(fds.ids);
    return found;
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

    int error = posix_spawnp(pid, argv[0], &files, &attributes, argv, environ);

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

void process_tree_kill_descendants(void)
{
    const struct timespec interval = {.tv_nsec = KILL_INTERVAL_MS * 1000000L};
    sigset_t child_signal;

    sigemptyset(&child_signal);
    sigaddset(&child_signal, SIGCHLD);
    for (int i = 0; i < KILLS_MAX && process_tree_has_children(); i++) {
        struct process_list descendants = process_tree_list_descendants(getpid());

        for (size_t j = 0; j < descendants.count; j++)
            kill(descendants.items[j].id, SIGKILL);
        free(descendants.items);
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
