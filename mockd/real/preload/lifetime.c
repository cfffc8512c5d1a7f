/* SPDX-License-Identifier: MIT */
#include "mockd/real/preload/lifetime.h"

#include "mockd/real/directory.h"
#include "mockd/real/preload/override.h"
#include "mockd/real/preload/rewrite.h"
#include "mockd/real/preload/turn.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static const char *directory; /* NULL if it could not be created */

void lifetime_await_end(void)
{
    struct pollfd input = {.fd = REAL_INPUT_FD, .events = POLLRDHUP};

    while (ppoll(&input, 1, NULL, NULL) <= 0)
        continue;

    if (directory != NULL)
        directory_remove(directory);
    kill(0, SIGKILL); /* the host has given the process a group of its own */
    _exit(EXIT_FAILURE);
}

static void *watch_input(void *ctx)
{
    lifetime_await_end();
}

/* A socket of the test that stayed open here would not close when the test closes it. */
static void close_inherited_descriptors(void)
{
    DIR *descriptors = opendir("/proc/self/fd");
    const struct dirent *entry;

    if (descriptors == NULL)
        return;

    while ((entry = readdir(descriptors)) != NULL) {
        int64_t fd;

        if (!bytes_to_integer(bytes_of(entry->d_name), &fd))
            continue;
        if (fd > REAL_OUTPUT_FD && fd != dirfd(descriptors))
            syscall(SYS_close, (int)fd);
    }
    closedir(descriptors);
}

/* Creates and enters the directory, and sends all output to its log. On failure, sets errno. */
static bool create_directory(const char *template)
{
    /* Disque overwrites the environment with its process title, so the thread needs a copy. */
    directory = mkdtemp(xmemdup(template, strlen(template) + 1));
    if (directory == NULL || syscall(SYS_chdir, directory) != 0)
        return false;

    int log = (int)syscall(SYS_openat, AT_FDCWD, REAL_LOG_FILE, O_WRONLY | O_CREAT | O_APPEND, 0600);

    if (log < 0)
        return false;
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    syscall(SYS_close, log);
    return true;
}

const char *lifetime_begin(void)
{
    const char *template = getenv(REAL_DIRECTORY_VARIABLE);
    pthread_t watcher;

    if (template == NULL)
        _exit(EXIT_FAILURE);

    close_inherited_descriptors();
    if (!create_directory(template))
        turn_refuse("cannot write to %s: %s", template, strerror(errno));
    if (pthread_create(&watcher, NULL, watch_input, NULL) != 0)
        turn_refuse("cannot start a thread in it");
    return directory;
}

/* Stays alive after Disque has exited, so that the files are still removed if the host is killed now. */
OVERRIDE(void, exit, (int status))
{
    if (rewrite_is_child())
        _exit(status);

    fflush(NULL);
    turn_yield(YIELD_EXIT, status);
    lifetime_await_end();
}
