/* SPDX-License-Identifier: MIT */
#include "mockd/server/cli.h"
#include "mockd/server/host_files.h"
#include "tests/support/files.h"
#include "tests/support/test.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

struct fixture {
    char directory[TEMP_DIR_SIZE];
    char path[64];
    struct disk disk;
    struct rlimit saved_size_limit;
};

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    temp_dir_create(f->directory);
    snprintf(f->path, sizeof(f->path), "%s/jobs", f->directory);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &f->saved_size_limit), 0);
    *state = f;
    return 0;
}

/* Makes writes beyond `size_bytes` fail with EFBIG. */
static void limit_file_size(const struct fixture *f, rlim_t size_bytes)
{
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){size_bytes, f->saved_size_limit.rlim_max}), 0);
}

static void unlimit_file_size(const struct fixture *f)
{
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &f->saved_size_limit), 0);
    signal(SIGXFSZ, SIG_DFL);
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    unlimit_file_size(f);
    disk_fini(&f->disk);
    temp_dir_remove(f->directory);
    free(f);
    return 0;
}

/* Asserts that a new process would read `expected` from `path`. NULL means that the file must not exist. */
static void assert_file_contents(const char *path, const char *expected)
{
    struct disk disk = {0};

    assert_int_equal(host_file_load(&disk, DISK_JOBS, path), 0);
    assert_int_equal(disk_file_exists(&disk, DISK_JOBS), expected != NULL);
    assert_true(expected == NULL || bytes_equal(disk_get_contents(&disk, DISK_JOBS), bytes_of(expected)));
    disk_fini(&disk);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

/* Replacing a file must not loosen its permissions or break a symbolic link to it. */
TEST(disk_replace_preserves_mode_and_symlinks, struct fixture *f)
{
    char link[80];
    struct stat before, after;

    snprintf(link, sizeof(link), "%s/link", f->directory);
    assert_int_equal(host_file_load(&f->disk, DISK_CONFIG, link), 0);
    close(open(f->path, O_CREAT | O_WRONLY, 0600));
    assert_int_equal(chmod(f->path, 0662), 0);
    assert_int_equal(stat(f->path, &before), 0);
    assert_int_equal(symlink("jobs", link), 0);

    assert_int_equal(disk_replace_file(&f->disk, DISK_CONFIG, bytes_of("new")), 0);

    assert_file_contents(f->path, "new");
    assert_int_equal(stat(f->path, &after), 0);
    assert_int_equal(after.st_mode, before.st_mode);
    assert_int_equal(lstat(link, &after), 0);
    assert_true(S_ISLNK(after.st_mode));
    unlink(link);
}

TEST(file_without_path_stays_in_memory, struct fixture *f)
{
    struct disk *disk = &f->disk;

    assert_false(disk_file_exists(disk, DISK_JOBS));
    buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("ab"));
    buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("cd"));
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    disk_truncate_file(disk, DISK_JOBS, 3);
    assert_true(bytes_equal(disk_get_contents(disk, DISK_JOBS), bytes_of("abc")));
    assert_false(disk_file_exists(disk, DISK_NODES_CONF));
    disk_delete_file(disk, DISK_JOBS);
    assert_false(disk_file_exists(disk, DISK_JOBS));
    assert_int_equal(disk_get_contents(disk, DISK_JOBS).size, 0);
}

TEST(flush_writes_appended_bytes, struct fixture *f)
{
    struct disk *disk = &f->disk;

    assert_int_equal(host_file_load(disk, DISK_JOBS, f->path), 0);
    buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("one\n"));
    assert_file_contents(f->path, NULL);
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("two\n"));
    assert_file_contents(f->path, "one\n");
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    assert_file_contents(f->path, "one\ntwo\n");
    disk_truncate_file(disk, DISK_JOBS, 5);
    assert_file_contents(f->path, "one\nt");
}

TEST(reopening_file_preserves_its_contents, struct fixture *f)
{
    struct disk *disk = &f->disk;

    for (int i = 0; i < 2; i++) {
        assert_int_equal(host_file_load(disk, DISK_JOBS, f->path), 0);
        buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("line\n"));
        assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
        disk_fini(disk);
        *disk = (struct disk){0};
    }
    assert_file_contents(f->path, "line\nline\n");
}

TEST(disk_replace_overwrites_whole_file, struct fixture *f)
{
    struct disk *disk = &f->disk;

    assert_int_equal(host_file_load(disk, DISK_JOBS, f->path), 0);
    buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("flushed"));
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("never flushed"));

    assert_int_equal(disk_replace_file(disk, DISK_JOBS, bytes_of("new\n")), 0);
    assert_file_contents(f->path, "new\n");

    buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("more\n"));
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    assert_file_contents(f->path, "new\nmore\n");
}

TEST(next_flush_retries_failed_write, struct fixture *f)
{
    struct disk *disk = &f->disk;

    assert_int_equal(host_file_load(disk, DISK_JOBS, f->path), 0);
    buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("one\n"));
    assert_int_equal(rmdir(f->directory), 0);
    assert_int_equal(disk_flush(disk, DISK_JOBS), ENOENT);
    assert_int_equal(disk_replace_file(disk, DISK_JOBS, bytes_of("lost")), ENOENT);
    assert_true(bytes_equal(disk_get_contents(disk, DISK_JOBS), bytes_of("one\n")));
    buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("two\n"));
    assert_int_equal(mkdir(f->directory, 0755), 0);
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    assert_file_contents(f->path, "one\ntwo\n");
}

/* A file size limit simulates a full disk. */
TEST(partial_write_is_rolled_back, struct fixture *f)
{
    struct disk *disk = &f->disk;

    assert_int_equal(host_file_load(disk, DISK_JOBS, f->path), 0);
    buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("one\n"));
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("two\n"));
    limit_file_size(f, strlen("one\ntw"));
    assert_int_equal(disk_flush(disk, DISK_JOBS), EFBIG);
    unlimit_file_size(f);
    assert_file_contents(f->path, "one\n");
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    assert_file_contents(f->path, "one\ntwo\n");
}

TEST(load_rejects_directory, struct fixture *f)
{
    assert_int_equal(host_file_load(&f->disk, DISK_JOBS, f->directory), EISDIR);
}

TEST(append_after_truncate_starts_at_new_end, struct fixture *f)
{
    struct disk *disk = &f->disk;

    assert_int_equal(host_file_load(disk, DISK_JOBS, f->path), 0);
    for (int i = 0; i < 2; i++) {
        buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("one\ntwo\n"));
        assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
        disk_truncate_file(disk, DISK_JOBS, 4);
        buffer_add_bytes(disk_get_append_buffer(disk, DISK_JOBS), bytes_of("three\n"));
        assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
        assert_file_contents(f->path, "one\nthree\n");
        disk_delete_file(disk, DISK_JOBS);
        assert_file_contents(f->path, "");
    }
}

TEST(file_lock_is_exclusive, struct fixture *f)
{
    struct disk *disk = &f->disk, other = {0};

    write_file(f->path, "old\n");
    assert_int_equal(host_file_load(disk, DISK_JOBS, f->path), 0);
    assert_int_equal(host_file_load(&other, DISK_JOBS, f->path), 0);
    for (int i = 0; i < 2; i++) {
        assert_true(disk_lock(disk, DISK_JOBS));
        assert_false(disk_lock(&other, DISK_JOBS));
        /* The lock also covers a replacement file at the same path. */
        assert_int_equal(disk_replace_file(disk, DISK_JOBS, bytes_of("new\n")), 0);
        assert_false(disk_lock(&other, DISK_JOBS));
        unlink(f->path);
    }
    assert_true(disk_lock(&other, DISK_JOBS));
    assert_false(disk_lock(disk, DISK_JOBS));
    assert_int_equal(disk_replace_file(&other, DISK_JOBS, bytes_of("other\n")), 0);
    assert_file_contents(f->path, "other\n");
    disk_fini(&other);
    assert_true(disk_lock(disk, DISK_JOBS));
    temp_dir_remove(f->directory);
    assert_true(disk_lock(disk, DISK_JOBS)); /* the file cannot be created, so there is no conflict */
    temp_dir_create(f->directory);           /* for tear_down */
}

TEST(nodes_conf_is_locked_exclusively, struct fixture *f)
{
    struct disk disk = {0};

    assert_int_equal(host_file_load(&disk, DISK_NODES_CONF, "disk.none/nodes.conf"), ENOENT);
    disk_fini(&disk);
    for (int i = 0; i < 3; i++) {
        struct disk other = {0};

        disk = (struct disk){0};
        assert_int_equal(host_file_load(&disk, DISK_NODES_CONF, f->path), 0);
        assert_int_equal(disk_file_exists(&disk, DISK_NODES_CONF), i == 2);
        assert_int_equal(access(f->path, F_OK), 0);
        assert_int_equal(host_file_load(&other, DISK_NODES_CONF, f->path), EWOULDBLOCK);
        if (i == 1)
            assert_int_equal(disk_replace_file(&disk, DISK_NODES_CONF, bytes_of("an ID\n")), 0);
        assert_int_equal(host_file_load(&other, DISK_NODES_CONF, f->path), EWOULDBLOCK);
        disk_fini(&other);
        disk_fini(&disk);
    }
    assert_file_contents(f->path, "an ID\n");
}

TEST(failed_disk_replace_removes_temporary_file, struct fixture *f)
{
    struct disk *disk = &f->disk;
    char temp_path[80];

    write_file(f->path, "old\n");
    assert_int_equal(host_file_load(disk, DISK_JOBS, f->path), 0);
    snprintf(temp_path, sizeof(temp_path), "%s.mockd-tmp", f->path);
    limit_file_size(f, 2);
    assert_int_equal(disk_replace_file(disk, DISK_JOBS, bytes_of("new\n")), EFBIG);
    unlimit_file_size(f);
    assert_int_equal(access(temp_path, F_OK), -1);
    assert_file_contents(f->path, "old\n");
}

/* With O_DIRECT, a pipe preserves write boundaries, so the data arrives in two reads. */
TEST(read_all_handles_short_reads)
{
    struct buffer text = {0};
    int fds[2];

    assert_int_equal(pipe2(fds, O_DIRECT | O_CLOEXEC), 0);
    assert_int_equal(write(fds[1], "one, ", 5), 5);
    assert_int_equal(write(fds[1], "two", 3), 3);
    close(fds[1]);
    assert_int_equal(host_file_read_all(fds[0], &text), 0);
    assert_true(bytes_equal_text(buffer_bytes(&text), "one, two"));
    close(fds[0]);
    buffer_fini(&text);
}

TEST(read_appends_whole_file_to_buffer, struct fixture *f)
{
    enum { LONG = 200000 };
    struct buffer text = {0};
    int fd = open(f->path, O_CREAT | O_WRONLY | O_CLOEXEC, 0644);

    buffer_add_text(&text, "before ");
    assert_int_equal(cli_read_file(f->path, &text), 0); /* the file is still empty */
    assert_int_equal(ftruncate(fd, LONG), 0);
    assert_int_equal(cli_read_file(f->path, &text), 0);
    assert_int_equal(text.size, strlen("before ") + LONG);
    assert_memory_equal(text.data, "before \0", 8);
    close(fd);
    unlink(f->path);
    assert_int_equal(cli_read_file(f->path, &text), ENOENT);
    assert_int_equal(text.size, strlen("before ") + LONG);
    buffer_fini(&text);
}

RUN_TESTS
