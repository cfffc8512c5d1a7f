/* SPDX-License-Identifier: MIT */
#include "mockd/server/host_files.h"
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
    char directory[32];
    char path[64];
    struct disk disk;
};

static int set_up(void **state)
{
    struct fixture *fixture = xcalloc(1, sizeof(*fixture));

    snprintf(fixture->directory, sizeof(fixture->directory), "disk.XXXXXX");
    assert_non_null(mkdtemp(fixture->directory));
    snprintf(fixture->path, sizeof(fixture->path), "%s/jobs", fixture->directory);
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;

    disk_fini(&fixture->disk);
    unlink(fixture->path);
    rmdir(fixture->directory);
    free(fixture);
    return 0;
}

/* Checks what the next process finds at the path; NULL: no file. */
static void assert_found(const char *path, const char *expected)
{
    struct disk disk = {0};

    assert_int_equal(host_file_load(&disk, DISK_JOBS, path), 0);
    assert_int_equal(disk_has(&disk, DISK_JOBS), expected != NULL);
    assert_true(expected == NULL || bytes_equal(disk_bytes(&disk, DISK_JOBS), bytes_of(expected)));
    disk_fini(&disk);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

/* A secret stays one, and a link leads to the same file. */
TEST(a_file_that_is_replaced_keeps_its_mode_and_links, struct fixture *fixture)
{
    char link[80];
    struct stat before, after;

    snprintf(link, sizeof(link), "%s/link", fixture->directory);
    assert_int_equal(host_file_load(&fixture->disk, DISK_CONFIG, link), 0);
    close(open(fixture->path, O_CREAT | O_WRONLY, 0600));
    assert_int_equal(chmod(fixture->path, 0662), 0);
    assert_int_equal(stat(fixture->path, &before), 0);
    assert_int_equal(symlink("jobs", link), 0);

    assert_int_equal(disk_replace(&fixture->disk, DISK_CONFIG, bytes_of("new")), 0);

    assert_found(fixture->path, "new");
    assert_int_equal(stat(fixture->path, &after), 0);
    assert_int_equal(after.st_mode, before.st_mode);
    assert_int_equal(lstat(link, &after), 0);
    assert_true(S_ISLNK(after.st_mode));
    unlink(link);
}

TEST(a_file_without_a_path_is_in_memory_only, struct fixture *fixture)
{
    struct disk *disk = &fixture->disk;

    assert_false(disk_has(disk, DISK_JOBS));
    buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("ab"));
    buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("cd"));
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    disk_truncate(disk, DISK_JOBS, 3);
    assert_true(bytes_equal(disk_bytes(disk, DISK_JOBS), bytes_of("abc")));
    assert_false(disk_has(disk, DISK_NODES_CONF));
    disk_delete(disk, DISK_JOBS);
    assert_false(disk_has(disk, DISK_JOBS));
    assert_int_equal(disk_bytes(disk, DISK_JOBS).size, 0);
    assert_found(fixture->path, NULL);
}

TEST(appended_bytes_are_at_the_path_after_a_flush, struct fixture *fixture)
{
    struct disk *disk = &fixture->disk;

    assert_int_equal(host_file_load(disk, DISK_JOBS, fixture->path), 0);
    buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("one\n"));
    assert_found(fixture->path, NULL);
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("two\n"));
    assert_found(fixture->path, "one\n");
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    assert_found(fixture->path, "one\ntwo\n");
    disk_truncate(disk, DISK_JOBS, 5);
    assert_found(fixture->path, "one\nt");
}

TEST(the_next_process_appends_to_the_file, struct fixture *fixture)
{
    struct disk *disk = &fixture->disk;

    for (int i = 0; i < 2; i++) {
        assert_int_equal(host_file_load(disk, DISK_JOBS, fixture->path), 0);
        buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("line\n"));
        assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
        disk_fini(disk);
        *disk = (struct disk){0};
    }
    assert_found(fixture->path, "line\nline\n");
}

TEST(disk_replace_replaces_the_whole_file, struct fixture *fixture)
{
    struct disk *disk = &fixture->disk;

    assert_int_equal(host_file_load(disk, DISK_JOBS, fixture->path), 0);
    buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("never flushed"));
    assert_int_equal(disk_replace(disk, DISK_JOBS, bytes_of("new\n")), 0);
    assert_found(fixture->path, "new\n");
    buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("more\n"));
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    assert_found(fixture->path, "new\nmore\n");
}

TEST(a_failed_write_is_repeated_by_the_next_flush, struct fixture *fixture)
{
    struct disk *disk = &fixture->disk;

    assert_int_equal(host_file_load(disk, DISK_JOBS, fixture->path), 0);
    buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("one\n"));
    assert_int_equal(rmdir(fixture->directory), 0);
    assert_int_equal(disk_flush(disk, DISK_JOBS), ENOENT);
    assert_int_equal(disk_replace(disk, DISK_JOBS, bytes_of("lost")), ENOENT);
    assert_true(bytes_equal(disk_bytes(disk, DISK_JOBS), bytes_of("one\n")));
    buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("two\n"));
    assert_int_equal(mkdir(fixture->directory, 0755), 0);
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    assert_found(fixture->path, "one\ntwo\n");
}

/* A limit of the size of files has the same effect as a full disk. */
TEST(a_write_that_fails_halfway_leaves_nothing_in_the_file, struct fixture *fixture)
{
    struct disk *disk = &fixture->disk;
    struct rlimit limit, small;

    assert_int_equal(host_file_load(disk, DISK_JOBS, fixture->path), 0);
    buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("one\n"));
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("two\n"));
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    small = (struct rlimit){strlen("one\ntw"), limit.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    assert_int_equal(disk_flush(disk, DISK_JOBS), EFBIG);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    assert_found(fixture->path, "one\n");
    assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
    assert_found(fixture->path, "one\ntwo\n");
}

TEST(a_directory_is_not_a_file, struct fixture *fixture)
{
    assert_int_equal(host_file_load(&fixture->disk, DISK_JOBS, fixture->directory), EISDIR);
}

static void write_own(const char *path, const char *text)
{
    int fd = open(path, O_CREAT | O_TRUNC | O_WRONLY | O_CLOEXEC, 0644);

    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
}

TEST(what_follows_a_truncated_file_is_appended_there, struct fixture *fixture)
{
    struct disk *disk = &fixture->disk;

    assert_int_equal(host_file_load(disk, DISK_JOBS, fixture->path), 0);
    for (int i = 0; i < 2; i++) {
        buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("one\ntwo\n"));
        assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
        disk_truncate(disk, DISK_JOBS, 4);
        buffer_add_bytes(disk_buffer(disk, DISK_JOBS), bytes_of("three\n"));
        assert_int_equal(disk_flush(disk, DISK_JOBS), 0);
        assert_found(fixture->path, "one\nthree\n");
        disk_delete(disk, DISK_JOBS);
        assert_found(fixture->path, "");
    }
}

TEST(only_one_server_claims_a_file, struct fixture *fixture)
{
    struct disk *disk = &fixture->disk, other = {0};

    write_own(fixture->path, "old\n");
    assert_int_equal(host_file_load(disk, DISK_JOBS, fixture->path), 0);
    assert_int_equal(host_file_load(&other, DISK_JOBS, fixture->path), 0);
    for (int i = 0; i < 2; i++) {
        assert_true(disk_claim(disk, DISK_JOBS));
        assert_false(disk_claim(&other, DISK_JOBS));
        /* The next file at the path is claimed as well. */
        assert_int_equal(disk_replace(disk, DISK_JOBS, bytes_of("new\n")), 0);
        assert_false(disk_claim(&other, DISK_JOBS));
        unlink(fixture->path);
    }
    assert_true(disk_claim(&other, DISK_JOBS));
    assert_false(disk_claim(disk, DISK_JOBS));
    assert_int_equal(disk_replace(&other, DISK_JOBS, bytes_of("other\n")), 0);
    assert_found(fixture->path, "other\n");
    disk_fini(&other);
    assert_true(disk_claim(disk, DISK_JOBS));
    unlink(fixture->path);
    rmdir(fixture->directory);
    assert_true(disk_claim(disk, DISK_JOBS)); /* nobody has it, as it cannot be made */
}

TEST(only_one_server_opens_nodes_conf, struct fixture *fixture)
{
    struct disk disk = {0};

    assert_int_equal(host_file_load(&disk, DISK_NODES_CONF, "disk.none/nodes.conf"), ENOENT);
    disk_fini(&disk);
    for (int i = 0; i < 3; i++) {
        struct disk other = {0};

        disk = (struct disk){0};
        assert_int_equal(host_file_load(&disk, DISK_NODES_CONF, fixture->path), 0);
        assert_int_equal(disk_has(&disk, DISK_NODES_CONF), i == 2);
        assert_int_equal(access(fixture->path, F_OK), 0);
        assert_int_equal(host_file_load(&other, DISK_NODES_CONF, fixture->path), EWOULDBLOCK);
        if (i == 1)
            assert_int_equal(disk_replace(&disk, DISK_NODES_CONF, bytes_of("an ID\n")), 0);
        assert_int_equal(host_file_load(&other, DISK_NODES_CONF, fixture->path), EWOULDBLOCK);
        disk_fini(&other);
        disk_fini(&disk);
    }
    assert_found(fixture->path, "an ID\n");
}

TEST(a_file_that_cannot_be_replaced_leaves_nothing_beside_it, struct fixture *fixture)
{
    struct disk *disk = &fixture->disk;
    struct rlimit limit, small;
    char draft[80];

    write_own(fixture->path, "old\n");
    assert_int_equal(host_file_load(disk, DISK_JOBS, fixture->path), 0);
    snprintf(draft, sizeof(draft), "%s.mockd-tmp", fixture->path);
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    small = (struct rlimit){2, limit.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    assert_int_equal(disk_replace(disk, DISK_JOBS, bytes_of("new\n")), EFBIG);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    assert_int_equal(access(draft, F_OK), -1);
    assert_found(fixture->path, "old\n");
}

/* In this mode a pipe keeps apart what is written to it. */
TEST(a_text_that_comes_in_parts_is_read_to_its_end)
{
    struct buffer text = {0};
    int ends[2];

    assert_int_equal(pipe2(ends, O_DIRECT | O_CLOEXEC), 0);
    assert_int_equal(write(ends[1], "one, ", 5), 5);
    assert_int_equal(write(ends[1], "two", 3), 3);
    close(ends[1]);
    assert_int_equal(host_file_read_all(ends[0], &text), 0);
    assert_true(bytes_is(buffer_bytes(&text), "one, two"));
    close(ends[0]);
    buffer_fini(&text);
}

TEST(a_text_is_read_to_its_end, struct fixture *fixture)
{
    enum { LONG = 200000 };
    struct buffer text = {0};
    int fd = open(fixture->path, O_CREAT | O_WRONLY | O_CLOEXEC, 0644);

    buffer_add_text(&text, "before ");
    assert_int_equal(host_file_read(fixture->path, &text), 0); /* it is empty */
    assert_int_equal(ftruncate(fd, LONG), 0);
    assert_int_equal(host_file_read(fixture->path, &text), 0);
    assert_int_equal(text.size, strlen("before ") + LONG);
    assert_memory_equal(text.data, "before \0", 8);
    close(fd);
    unlink(fixture->path);
    assert_int_equal(host_file_read(fixture->path, &text), ENOENT);
    assert_int_equal(text.size, strlen("before ") + LONG);
    buffer_fini(&text);
}

RUN_TESTS
