/* SPDX-License-Identifier: MIT */
#include "mockd/host/os/cli.h"
#include "mockd/host/os/host_files.h"
#include "tests/support/byte_strings.h"
#include "tests/support/files.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

struct fixture {
    const char *directory;
    const char *path; /* a file in `directory` that does not exist yet */
    struct disk disk;
    struct disk rival; /* the disk of another server that uses the same path */
    struct rlimit saved_size_limit;
};

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->directory = temp_dir_create();
    f->path = formatted("%s/jobs", f->directory);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &f->saved_size_limit), 0);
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

static void tear_down(void **state)
{
    struct fixture *f = *state;

    unlimit_file_size(f);
    disk_fini(&f->disk);
    disk_fini(&f->rival);
}

/* Backs the disk's append-only file (DISK_JOBS) with the host file at `path`. */
static void load_aof(struct disk *disk, const char *path)
{
    assert_int_equal(host_file_load(disk, DISK_JOBS, path), 0);
}

/* Releases the disk's files and locks, as if its server had exited. The disk can then be used again. */
static void close_disk(struct disk *disk)
{
    disk_fini(disk);
    *disk = (struct disk){0};
}

static void append(struct fixture *f, const char *text)
{
    buffer_add_bytes(disk_get_append_buffer(&f->disk, DISK_JOBS), bytes_of(text));
}

static void append_and_flush(struct fixture *f, const char *text)
{
    append(f, text);
    assert_int_equal(disk_flush(&f->disk, DISK_JOBS), 0);
}

/* Asserts that a new process would read `expected` from `path`. */
static void assert_file_contents(const char *path, const char *expected)
{
    struct disk disk = {0};

    load_aof(&disk, path);
    assert_true(disk_file_exists(&disk, DISK_JOBS));
    assert_bytes_equal_text(disk_get_contents(&disk, DISK_JOBS), expected);
    disk_fini(&disk);
}

/* Replacing a file must not loosen its permissions or break a symbolic link to it. */
TEST(disk_replace_preserves_mode_and_symlinks, struct fixture *f)
{
    const mode_t unusual_mode = 0662;
    const char *link = formatted("%s/link", f->directory);
    struct stat file_status;
    struct stat link_status;

    assert_int_equal(host_file_load(&f->disk, DISK_CONFIG, link), 0);
    write_file(f->path, "");
    assert_int_equal(chmod(f->path, unusual_mode), 0);
    assert_int_equal(symlink("jobs", link), 0); /* points to f->path */

    assert_int_equal(disk_replace_file(&f->disk, DISK_CONFIG, bytes_of("new")), 0);

    assert_file_contents(f->path, "new");
    assert_int_equal(stat(f->path, &file_status), 0);
    assert_int_equal(file_status.st_mode, S_IFREG | unusual_mode);
    assert_int_equal(lstat(link, &link_status), 0);
    assert_true(S_ISLNK(link_status.st_mode));
}

TEST(file_without_path_stays_in_memory_until_deleted, struct fixture *f)
{
    assert_false(disk_file_exists(&f->disk, DISK_JOBS));

    append(f, "ab");
    append_and_flush(f, "cd");
    disk_truncate_file(&f->disk, DISK_JOBS, strlen("abc"));
    assert_bytes_equal_text(disk_get_contents(&f->disk, DISK_JOBS), "abc");
    assert_false(disk_file_exists(&f->disk, DISK_NODES_CONF));

    disk_delete_file(&f->disk, DISK_JOBS);
    assert_false(disk_file_exists(&f->disk, DISK_JOBS));
    assert_int_equal(disk_get_contents(&f->disk, DISK_JOBS).size, 0);
}

TEST(appended_bytes_are_not_written_until_flush, struct fixture *f)
{
    load_aof(&f->disk, f->path);
    assert_false(disk_file_exists(&f->disk, DISK_JOBS));

    append(f, "one\n");
    assert_int_equal(access(f->path, F_OK), -1);
    assert_int_equal(disk_flush(&f->disk, DISK_JOBS), 0);

    append(f, "two\n");
    assert_file_contents(f->path, "one\n");
    assert_int_equal(disk_flush(&f->disk, DISK_JOBS), 0);
    assert_file_contents(f->path, "one\ntwo\n");
}

TEST(reopening_file_preserves_its_contents, struct fixture *f)
{
    load_aof(&f->disk, f->path);
    append_and_flush(f, "one\n");
    close_disk(&f->disk);

    load_aof(&f->disk, f->path);
    append_and_flush(f, "two\n");
    close_disk(&f->disk);

    assert_file_contents(f->path, "one\ntwo\n");
}

TEST(disk_replace_overwrites_whole_file, struct fixture *f)
{
    load_aof(&f->disk, f->path);
    append_and_flush(f, "flushed");
    append(f, "never flushed");

    assert_int_equal(disk_replace_file(&f->disk, DISK_JOBS, bytes_of("new\n")), 0);
    assert_file_contents(f->path, "new\n");

    append_and_flush(f, "more\n");
    assert_file_contents(f->path, "new\nmore\n");
}

TEST(next_flush_retries_failed_write, struct fixture *f)
{
    load_aof(&f->disk, f->path);
    append(f, "one\n");

    /* The file cannot be created while its directory is missing. */
    assert_int_equal(rmdir(f->directory), 0);
    assert_int_equal(disk_flush(&f->disk, DISK_JOBS), ENOENT);
    assert_int_equal(disk_replace_file(&f->disk, DISK_JOBS, bytes_of("lost")), ENOENT);
    assert_bytes_equal_text(disk_get_contents(&f->disk, DISK_JOBS), "one\n");

    append(f, "two\n");
    assert_int_equal(mkdir(f->directory, 0755), 0);
    assert_int_equal(disk_flush(&f->disk, DISK_JOBS), 0);
    assert_file_contents(f->path, "one\ntwo\n");
}

/* A file size limit simulates a full disk. */
TEST(partial_write_is_rolled_back, struct fixture *f)
{
    load_aof(&f->disk, f->path);
    append_and_flush(f, "one\n");
    append(f, "two\n");

    limit_file_size(f, strlen("one\ntw"));
    assert_int_equal(disk_flush(&f->disk, DISK_JOBS), EFBIG);
    unlimit_file_size(f);
    assert_file_contents(f->path, "one\n");

    assert_int_equal(disk_flush(&f->disk, DISK_JOBS), 0);
    assert_file_contents(f->path, "one\ntwo\n");
}

TEST(load_rejects_directory, struct fixture *f)
{
    assert_int_equal(host_file_load(&f->disk, DISK_JOBS, f->directory), EISDIR);
}

TEST(append_after_truncate_starts_at_new_end, struct fixture *f)
{
    load_aof(&f->disk, f->path);
    append_and_flush(f, "one\ntwo\n");

    disk_truncate_file(&f->disk, DISK_JOBS, strlen("one\nt"));
    assert_file_contents(f->path, "one\nt");
    append_and_flush(f, "hree\n");
    assert_file_contents(f->path, "one\nthree\n");
}

TEST(delete_leaves_empty_host_file_that_can_be_reused, struct fixture *f)
{
    load_aof(&f->disk, f->path);
    append_and_flush(f, "old\n");
    disk_truncate_file(&f->disk, DISK_JOBS, strlen("old"));
    append_and_flush(f, "er\n");

    disk_delete_file(&f->disk, DISK_JOBS);
    assert_file_contents(f->path, "");

    append_and_flush(f, "one\ntwo\n");
    disk_truncate_file(&f->disk, DISK_JOBS, strlen("one\n"));
    append_and_flush(f, "three\n");
    assert_file_contents(f->path, "one\nthree\n");
}

/* Loads the same file into both disks, and asserts that a lock by f->disk excludes f->rival. */
static void lock_out_rival(struct fixture *f)
{
    write_file(f->path, "old\n");
    load_aof(&f->disk, f->path);
    load_aof(&f->rival, f->path);

    assert_true(disk_lock(&f->disk, DISK_JOBS));
    assert_false(disk_lock(&f->rival, DISK_JOBS));
}

static void replace_and_assert_still_locked(struct fixture *f)
{
    assert_int_equal(disk_replace_file(&f->disk, DISK_JOBS, bytes_of("new\n")), 0);
    assert_false(disk_lock(&f->rival, DISK_JOBS));
}

TEST(lock_covers_replacement_file, struct fixture *f)
{
    lock_out_rival(f);
    replace_and_assert_still_locked(f);
}

TEST(owner_can_lock_again_after_replacement_is_unlinked, struct fixture *f)
{
    lock_out_rival(f);
    replace_and_assert_still_locked(f);
    assert_int_equal(unlink(f->path), 0);

    assert_true(disk_lock(&f->disk, DISK_JOBS));
    assert_false(disk_lock(&f->rival, DISK_JOBS));
    replace_and_assert_still_locked(f);
}

TEST(rival_takes_over_unlinked_replacement_until_it_exits, struct fixture *f)
{
    lock_out_rival(f);
    replace_and_assert_still_locked(f);
    assert_int_equal(unlink(f->path), 0);

    assert_true(disk_lock(&f->rival, DISK_JOBS));
    assert_false(disk_lock(&f->disk, DISK_JOBS));
    assert_int_equal(disk_replace_file(&f->rival, DISK_JOBS, bytes_of("rival\n")), 0);
    assert_file_contents(f->path, "rival\n");

    close_disk(&f->rival);
    assert_true(disk_lock(&f->disk, DISK_JOBS));
}

/* No server can create the file, so there is no conflict. */
TEST(lock_succeeds_if_directory_is_missing, struct fixture *f)
{
    lock_out_rival(f);
    temp_dir_remove(f->directory);

    assert_true(disk_lock(&f->disk, DISK_JOBS));
}

TEST(nodes_conf_cannot_be_loaded_from_missing_directory, struct fixture *f)
{
    assert_int_equal(host_file_load(&f->disk, DISK_NODES_CONF, "missing-directory/nodes.conf"), ENOENT);
}

/* Loading nodes.conf locks it, which creates an empty host file if there is none. */
static void load_nodes_conf_and_assert_locked(struct fixture *f)
{
    assert_int_equal(host_file_load(&f->disk, DISK_NODES_CONF, f->path), 0);
    assert_int_equal(access(f->path, F_OK), 0);
    assert_int_equal(host_file_load(&f->rival, DISK_NODES_CONF, f->path), EWOULDBLOCK);

    /* The failed attempt must not have released the lock. */
    assert_int_equal(host_file_load(&f->rival, DISK_NODES_CONF, f->path), EWOULDBLOCK);
}

TEST(nodes_conf_created_only_for_locking_counts_as_missing, struct fixture *f)
{
    load_nodes_conf_and_assert_locked(f);
    assert_false(disk_file_exists(&f->disk, DISK_NODES_CONF));

    close_disk(&f->disk);
    load_nodes_conf_and_assert_locked(f);
    assert_false(disk_file_exists(&f->disk, DISK_NODES_CONF));
}

TEST(replaced_nodes_conf_stays_locked_until_server_exits, struct fixture *f)
{
    load_nodes_conf_and_assert_locked(f);
    assert_int_equal(disk_replace_file(&f->disk, DISK_NODES_CONF, bytes_of("an ID\n")), 0);
    assert_int_equal(host_file_load(&f->rival, DISK_NODES_CONF, f->path), EWOULDBLOCK);

    close_disk(&f->disk);
    load_nodes_conf_and_assert_locked(f);
    assert_true(disk_file_exists(&f->disk, DISK_NODES_CONF));
    assert_file_contents(f->path, "an ID\n");
}

TEST(failed_disk_replace_removes_temporary_file, struct fixture *f)
{
    write_file(f->path, "old\n");
    load_aof(&f->disk, f->path);

    limit_file_size(f, strlen("ne"));
    assert_int_equal(disk_replace_file(&f->disk, DISK_JOBS, bytes_of("new\n")), EFBIG);
    unlimit_file_size(f);

    assert_int_equal(access(formatted("%s.mockd-tmp", f->path), F_OK), -1);
    assert_file_contents(f->path, "old\n");
}

/* With O_DIRECT, a pipe preserves write boundaries, so the data arrives in two reads. */
TEST(read_all_handles_short_reads)
{
    struct buffer text = {0};
    int fds[2];

    assert_int_equal(pipe2(fds, O_DIRECT | O_CLOEXEC), 0);
    assert_int_equal(host_file_write(fds[1], bytes_of("one, ")), 0);
    assert_int_equal(host_file_write(fds[1], bytes_of("two")), 0);
    close(fds[1]);

    assert_int_equal(host_file_read_all(fds[0], &text), 0);
    assert_bytes_equal_text(buffer_bytes(&text), "one, two");
    close(fds[0]);
    buffer_fini(&text);
}

TEST(read_appends_whole_file_to_buffer, struct fixture *f)
{
    enum { FILE_SIZE = 200000 }; /* needs several reads */
    const struct bytes expected_start = LITERAL_BYTES("before \0");
    struct buffer text = {0};

    write_file(f->path, "");
    assert_int_equal(truncate(f->path, FILE_SIZE), 0); /* fills the file with NULs */
    buffer_add_text(&text, "before ");

    assert_int_equal(cli_read_file(f->path, &text), 0);
    assert_int_equal(text.size, strlen("before ") + FILE_SIZE);
    assert_memory_equal(text.data, expected_start.data, expected_start.size);
    buffer_fini(&text);
}

TEST(reading_missing_or_empty_file_appends_nothing, struct fixture *f)
{
    struct buffer text = {0};

    buffer_add_text(&text, "before");
    assert_int_equal(cli_read_file(f->path, &text), ENOENT);
    write_file(f->path, "");
    assert_int_equal(cli_read_file(f->path, &text), 0);

    assert_bytes_equal_text(buffer_bytes(&text), "before");
    buffer_fini(&text);
}

RUN_TESTS
