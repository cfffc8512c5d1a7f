/* SPDX-License-Identifier: MIT */
/* callgrind names a process's last profile PID, and the earlier ones PID.1, PID.2 and so on. Those are moved
 * to PID-N, where N is unique. */
#include "scn/bench/callgrind_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    PATH_SIZE = 100,
    LOG_CAPACITY_BYTES = 1024 * 1024, /* Linux's default limit for a pipe */
};

static void find_files(const struct callgrind_dir *dir, const char *name_pattern, glob_t *paths)
{
    char pattern[PATH_SIZE];

    snprintf(pattern, sizeof(pattern), "%s/%s", dir->path, name_pattern);
    *paths = (glob_t){0};
    glob(pattern, 0, NULL, paths);
}

int callgrind_dir_init(struct callgrind_dir *dir)
{
    char log_path[PATH_SIZE];

    *dir = (struct callgrind_dir){.path = "/tmp/scn-bench.XXXXXX", .log_fd = -1};
    if (mkdtemp(dir->path) == NULL) {
        dir->path[0] = '\0';
        return errno;
    }

    snprintf(log_path, sizeof(log_path), "%s/log", dir->path);
    if (mkfifo(log_path, S_IRUSR | S_IWUSR) != 0)
        return errno;
    dir->log_fd = open(log_path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (dir->log_fd < 0)
        return errno;
    fcntl(dir->log_fd, F_SETPIPE_SZ, LOG_CAPACITY_BYTES); /* a full pipe only delays the command */

    buffer_printf(&dir->profile_option, "--callgrind-out-file=%s/%%p", dir->path);
    buffer_printf(&dir->log_option, "--log-file=%s", log_path);
    return 0;
}

/* Returns the text that follows the first `marker`. Its data is NULL if there is no marker. */
static struct bytes find_after(struct bytes text, const char *marker)
{
    const char *found = memmem(text.data, text.size, marker, strlen(marker));

    if (found == NULL)
        return (struct bytes){NULL, 0};
    return bytes_skip_prefix(text, (size_t)(found - text.data) + strlen(marker));
}

/* valgrind writes "sys_clock_gettime( ID, ADDRESS )" in one piece, but another process's trace can come
 * between it and the rest of its line. */
static int64_t count_kernel_clock_reads(struct bytes line)
{
    int64_t count = 0;

    for (;;) {
        int64_t number;

        line = find_after(line, "sys_clock_gettime");
        if (line.data == NULL)
            return count;

        bytes_next_token(&line, ' '); /* on a 32-bit system, the name ends with 64 */
        if (!bytes_to_integer(bytes_next_token(&line, ','), &number))
            continue;

        /* Negative IDs name the clock of a process, a thread or a device. valgrind prints them unsigned. */
        clockid_t id = (clockid_t)number;

        if (id < 0 || id == CLOCK_PROCESS_CPUTIME_ID || id == CLOCK_THREAD_CPUTIME_ID)
            count++;
    }
}

/* A call is traced as "SYSCALL[PID,THREAD](NUMBER) sys_NAME ( ARGUMENTS ) --> RESULT". Any of the three parts
 * can be alone on its line. */
static bool is_trace(struct bytes line)
{
    return find_after(line, "SYSCALL[").data != NULL || bytes_has_prefix(line, "sys_") ||
           find_after(line, "--> ").data != NULL;
}

/* Reads only once, which empties the pipe, so that a busy command cannot keep scn from its other work. */
static void read_log(struct callgrind_dir *dir)
{
    struct buffer *unparsed = &dir->unparsed;
    ssize_t size = read(dir->log_fd, buffer_reserve(unparsed, LOG_CAPACITY_BYTES), LOG_CAPACITY_BYTES);

    if (size <= 0)
        return;
    unparsed->size += (size_t)size;

    struct bytes rest = buffer_bytes(unparsed);

    while (memchr(rest.data, '\n', rest.size) != NULL) {
        struct bytes line = bytes_next_token(&rest, '\n');

        dir->kernel_clock_reads += count_kernel_clock_reads(line);
        if (!is_trace(line) && bytes_trim(line).size > 0)
            buffer_printf(&dir->messages, "%.*s\n", BYTES_ARG(line));
    }
    buffer_consume(unparsed, unparsed->size - rest.size);
}

/* After exec, callgrind starts again at PID.1. It takes far longer than a poll interval to get that far. If
 * scn is suspended for that long, the run counts too little, which widens the range that the other runs set.
 * A profile that is still being written is unaffected by the move. */
static void move_numbered_profiles(struct callgrind_dir *dir)
{
    glob_t paths;

    find_files(dir, "*.*", &paths);
    for (size_t i = 0; i < paths.gl_pathc; i++) {
        const char *path = paths.gl_pathv[i];
        int stem_size = (int)(strrchr(path, '.') - path);
        char new_path[PATH_SIZE];

        snprintf(new_path, sizeof(new_path), "%.*s-%zu", stem_size, path, ++dir->moved_count);
        rename(path, new_path);
    }
    globfree(&paths);
}

void callgrind_dir_poll(struct callgrind_dir *dir)
{
    read_log(dir);
    move_numbered_profiles(dir);
}

void callgrind_dir_list_profiles(const struct callgrind_dir *dir, glob_t *paths)
{
    find_files(dir, "[0-9]*", paths);
}

void callgrind_dir_fini(struct callgrind_dir *dir)
{
    if (dir->path[0] != '\0') {
        glob_t paths;

        find_files(dir, "*", &paths);
        for (size_t i = 0; i < paths.gl_pathc; i++)
            unlink(paths.gl_pathv[i]);
        globfree(&paths);
        rmdir(dir->path);
    }

    if (dir->log_fd >= 0)
        close(dir->log_fd);
    buffer_fini(&dir->profile_option);
    buffer_fini(&dir->log_option);
    buffer_fini(&dir->messages);
    buffer_fini(&dir->unparsed);
}
