/* SPDX-License-Identifier: MIT */
#include "mockd/host/os/output_file.h"
#include "tests/support/byte_strings.h"
#include "tests/support/files.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define OLD_REPORT "# My report\nall went well\n"
#define NEW_REPORT "# My report\none thing failed\n"
#define LOG        "1700000000.000000 cluster 1\n"

static const struct output_kind report = {.header_pattern = "^# My report\n",
                                          .mismatch_error = "file exists and is not a report"};

struct fixture {
    const char *dir;
    const char *path;
};

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->dir = temp_dir_create();
    f->path = formatted("%s/out", f->dir);
}

/* Removes the temporary directory. Fails if the test left an unexpected file there. */
static void tear_down(void **state)
{
    struct fixture *f = *state;

    unlink(f->path);
    assert_int_equal(rmdir(f->dir), 0);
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
    return output_write(path, kind, bytes_of(text));
}

TEST(file_of_another_kind_is_preserved, struct fixture *f)
{
    const struct bytes others[] = {
        LITERAL_BYTES("\0\0\0\040ftypisom, a film"),
        LITERAL_BYTES("\0\0\1\0\1\0, an icon"),
        LITERAL_BYTES("\0\1\0\0, a font"),
        LITERAL_BYTES("\0"),
        LITERAL_BYTES("# x y\n0.000000 1.000000\n0.100000 0.995004\n"),
        LITERAL_BYTES("0.000000 1.000000\n"),
        LITERAL_BYTES("# Notes\n"),
        /* These differ from a log or report by one leading or trailing byte. */
        LITERAL_BYTES("\n" LOG),
        LITERAL_BYTES(LOG "\0"),
        LITERAL_BYTES("\n" OLD_REPORT),
        LITERAL_BYTES(OLD_REPORT "\0"),
    };

    FOR_EACH_ROW (i, others) {
        write_file_bytes(f->path, others[i].data, others[i].size);
        assert_string_equal(write_output(f->path, &report, NEW_REPORT), report.mismatch_error);
        assert_string_equal(write_output(f->path, &output_event_log, LOG), output_event_log.mismatch_error);
        assert_content(f->path, others[i]);
    }
}

TEST(report_overwrites_empty_file_or_older_report, struct fixture *f)
{
    write_file(f->path, "");
    assert_null(write_output(f->path, &report, OLD_REPORT));
    assert_null(write_output(f->path, &report, NEW_REPORT));
    assert_content(f->path, bytes_of(NEW_REPORT));
}

TEST(event_log_overwrites_older_log, struct fixture *f)
{
    write_file(f->path, "# a.scn\n# b.scn\n" LOG "1700000000.000000 A.1 connected\n");
    assert_null(write_output(f->path, &output_event_log, LOG));
    assert_content(f->path, bytes_of(LOG));
}

TEST(event_log_overwrites_log_of_real_disque, struct fixture *f)
{
    write_file(f->path, "1700000000.000000 cluster 2 on real Disque server v=1.0-rc1 bits=64\n");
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

TEST(failed_write_keeps_older_report, struct fixture *f)
{
    struct rlimit saved;

    write_file(f->path, OLD_REPORT);
    getrlimit(RLIMIT_FSIZE, &saved);
    signal(SIGXFSZ, SIG_IGN);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){strlen(NEW_REPORT) - 1, saved.rlim_max});

    const char *error = write_output(f->path, &report, NEW_REPORT);

    setrlimit(RLIMIT_FSIZE, &saved);
    signal(SIGXFSZ, SIG_DFL);
    assert_string_equal(error, strerror(EFBIG));
    assert_content(f->path, bytes_of(OLD_REPORT));
}

TEST(new_report_is_absent_until_closed, struct fixture *f)
{
    struct output output;

    assert_null(output_open(&output, f->path, &report));
    fputs(NEW_REPORT, output.file);
    fflush(output.file);
    assert_int_equal(access(f->path, F_OK), -1);
    assert_null(output_close(&output));
    assert_content(f->path, bytes_of(NEW_REPORT));
}

TEST(replaced_report_keeps_link_and_permissions, struct fixture *f)
{
    const char *link = formatted("%s/link", f->dir);
    struct stat status;

    write_file(f->path, OLD_REPORT);
    assert_int_equal(chmod(f->path, 0640), 0);
    assert_int_equal(symlink("out", link), 0);
    assert_null(write_output(link, &report, NEW_REPORT));
    unlink(link);

    assert_content(f->path, bytes_of(NEW_REPORT));
    assert_int_equal(stat(f->path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0640);
}

TEST(new_report_behind_link_is_absent_until_closed, struct fixture *f)
{
    const char *link = formatted("%s/link", f->dir);
    struct output output;

    assert_int_equal(symlink("out", link), 0);
    assert_null(output_open(&output, link, &report));
    unlink(link);

    fputs(NEW_REPORT, output.file);
    assert_int_equal(access(f->path, F_OK), -1);
    assert_null(output_close(&output));
    assert_content(f->path, bytes_of(NEW_REPORT));
}

TEST(read_only_file_is_preserved, struct fixture *f)
{
    write_file(f->path, OLD_REPORT);
    assert_int_equal(chmod(f->path, 0444), 0);
    assert_contains(write_output(f->path, &report, NEW_REPORT), "read-only");
    assert_content(f->path, bytes_of(OLD_REPORT));
}

TEST(check_requires_directory_but_creates_no_file, struct fixture *f)
{
    assert_string_equal(output_check(formatted("%s/none/out", f->dir), &report), strerror(ENOENT));
    assert_null(output_check(f->path, &report));
    assert_int_equal(access(f->path, F_OK), -1);
}

TEST_NO_FIXTURE(close_reports_failed_flush)
{
    assert_string_equal(write_output("/dev/full", &report, NEW_REPORT), strerror(ENOSPC));
}

TEST_NO_FIXTURE(close_reports_earlier_failed_write)
{
    struct output output;

    assert_null(output_open(&output, "/dev/full", &output_event_log));
    setvbuf(output.file, NULL, _IONBF, 0); /* leaves nothing for the close to flush */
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
    write_file(f->path, "before\n");
    int file = open(f->path, O_WRONLY | O_APPEND | O_CLOEXEC);
    int saved_stdout = dup(STDOUT_FILENO);

    fflush(stdout);
    dup2(file, STDOUT_FILENO);

    /* A failed assertion here would leave stdout redirected. */
    const char *log_error = write_output("/dev/stdout", &output_event_log, LOG);
    const char *report_error = write_output(f->path, &report, NEW_REPORT);
    ssize_t written = write(STDOUT_FILENO, "after\n", strlen("after\n"));

    dup2(saved_stdout, STDOUT_FILENO);
    close(saved_stdout);
    close(file);
    assert_null(log_error);
    assert_null(report_error);
    assert_int_equal(written, strlen("after\n"));
    assert_content(f->path, bytes_of("before\n" LOG NEW_REPORT "after\n"));
}

RUN_TESTS
