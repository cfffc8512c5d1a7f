/* SPDX-License-Identifier: MIT */
#include "mockd/base/bytes.h"
#include "mockd/server/output_file.h"
#include "tests/support/files.h"
#include "tests/support/test.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define OLDER "# My report\nall went well\n"
#define NEWER "# My report\none thing failed\n"
#define LOG   "1700000000.000000 cluster 1\n"

static const struct output_kind report = {"^# My report\n", "file exists and is not a report"};

struct fixture {
    char dir[TEMP_DIR_SIZE];
    char path[64];
};

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    temp_dir_create(f->dir);
    snprintf(f->path, sizeof(f->path), "%s/out", f->dir);
    *state = f;
    return 0;
}

/* Removes the temporary directory. Fails if the test left an unexpected file there. */
static int tear_down(void **state)
{
    struct fixture *f = *state;

    unlink(f->path);
    assert_int_equal(rmdir(f->dir), 0);
    free(f);
    return 0;
}

static void assert_content(const char *path, struct bytes expected)
{
    char content[256];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = read(fd, content, sizeof(content));

    close(fd);
    assert_int_equal(size, expected.size);
    assert_memory_equal(content, expected.data, expected.size);
}

/* Writes `text` to the output file at `path`. Returns NULL on success, or an error message. */
static const char *write_output(const char *path, const struct output_kind *kind, const char *text)
{
    struct output output;
    const char *error = output_open(&output, path, kind);

    if (error != NULL)
        return error;
    fputs(text, output.file);
    return output_close(&output);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(overwrites_only_files_of_same_kind, struct fixture *f)
{
#define FILE_OF(text)                                                                                        \
    {                                                                                                        \
        text, sizeof(text) - 1                                                                               \
    }
    static const struct bytes others[] = {
        FILE_OF("\0\0\0\040ftypisom, a film"),
        FILE_OF("\0\0\1\0\1\0, an icon"),
        FILE_OF("\0\1\0\0, a font"),
        FILE_OF("\0"),
        FILE_OF("# x y\n0.000000 1.000000\n0.100000 0.995004\n"),
        FILE_OF("0.000000 1.000000\n"),
        FILE_OF("# Notes\n"),
        FILE_OF("\n" LOG),
        FILE_OF(LOG "\0"),
        FILE_OF("\n" OLDER),
        FILE_OF(OLDER "\0"),
    };

    FOR_EACH_ROW (i, others) {
        write_file_bytes(f->path, others[i].data, others[i].size);
        assert_string_equal(write_output(f->path, &report, NEWER), report.mismatch_error);
        assert_string_equal(write_output(f->path, &output_event_log, LOG), output_event_log.mismatch_error);
        assert_content(f->path, others[i]);
    }
    write_file(f->path, "");
    assert_null(write_output(f->path, &report, OLDER));
    assert_null(write_output(f->path, &report, NEWER));
    assert_content(f->path, bytes_of(NEWER));
    write_file(f->path, "# a.scn\n# b.scn\n" LOG "1700000000.000000 A.1 connected\n");
    assert_null(write_output(f->path, &output_event_log, LOG));
    assert_content(f->path, bytes_of(LOG));
}

/* The event log is written in place so that users can follow it as it grows. */
TEST(event_log_is_truncated_on_open, struct fixture *f)
{
    struct output output;

    write_file(f->path, LOG "1700000000.000000 A.1 connected\n");
    assert_null(output_open(&output, f->path, &output_event_log));
    assert_content(f->path, bytes_of(""));
    fputs(LOG, output.file);
    fflush(output.file);
    assert_content(f->path, bytes_of(LOG));
    assert_null(output_close(&output));
}

TEST(read_only_file_is_preserved, struct fixture *f)
{
    write_file(f->path, OLDER);
    assert_int_equal(chmod(f->path, 0444), 0);
    assert_contains(write_output(f->path, &report, NEWER), "read-only");
    assert_content(f->path, bytes_of(OLDER));
}

TEST(write_errors_are_reported, struct fixture *f)
{
    struct output output;
    char missing[80];

    snprintf(missing, sizeof(missing), "%s/none/out", f->dir);
    assert_string_equal(output_check(missing, &report), strerror(ENOENT));
    assert_int_equal(access(f->path, F_OK), -1);
    assert_null(output_check(f->path, &report));
    assert_int_equal(access(f->path, F_OK), -1);
    assert_string_equal(write_output("/dev/full", &report, NEWER), strerror(ENOSPC));
    assert_null(output_open(&output, "/dev/full", &output_event_log));
    setvbuf(output.file, NULL, _IONBF, 0);
    fputs(LOG, output.file);
    assert_contains(output_close(&output), "incomplete");
}

TEST(output_appends_to_existing_file_by_default, struct fixture *f)
{
    struct output output;

    write_file(f->path, "mine\n");
    assert_null(output_open(&output, f->path, NULL));
    assert_null(write_output(f->path, NULL, "one\n"));
    fputs("two\n", output.file);
    assert_null(output_close(&output));
    assert_content(f->path, bytes_of("mine\none\ntwo\n"));
}

/* Simulates `scn run --log /dev/stdout a.scn >>results`. */
TEST(output_to_stdout_preserves_earlier_content, struct fixture *f)
{
    int out = dup(STDOUT_FILENO), file;

    write_file(f->path, "before\n");
    file = open(f->path, O_WRONLY | O_APPEND | O_CLOEXEC);
    fflush(stdout);
    dup2(file, STDOUT_FILENO);

    /* A failed assertion here would leave stdout redirected. */
    const char *log_error = write_output("/dev/stdout", &output_event_log, LOG);
    const char *report_error = write_output(f->path, &report, NEWER);
    ssize_t written = write(STDOUT_FILENO, "after\n", 6);

    dup2(out, STDOUT_FILENO);
    close(out);
    close(file);
    assert_null(log_error);
    assert_null(report_error);
    assert_int_equal(written, 6);
    assert_content(f->path, bytes_of("before\n" LOG NEWER "after\n"));
}

RUN_TESTS
