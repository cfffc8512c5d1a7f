/* SPDX-License-Identifier: MIT */
/* Tests which files a recording may overwrite. Replaying saved recordings is tested in test_save.c. */
#include "mockd/serve.h"
#include "mockd/server/save_file.h"
#include "tests/support/files.h"
#include "tests/support/test.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct fixture {
    struct mockd *cluster;
    char dir[TEMP_DIR_SIZE]; /* temporary working directory */
    char original_dir[PATH_MAX];
};

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    assert_non_null(getcwd(f->original_dir, sizeof(f->original_dir)));
    temp_dir_create(f->dir);
    assert_int_equal(chdir(f->dir), 0);
    assert_int_equal(mkdir("dir.scn", 0755), 0);
    write_file("empty.scn", "");
    f->cluster = mockd_new(&(struct mockd_options){.record = true});
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    assert_int_equal(chdir(f->original_dir), 0);
    temp_dir_remove(f->dir);
    free(f);
    return 0;
}

static void create_unrelated_file(const char *path)
{
    int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0644);

    assert_int_equal(write(fd, "mine\n", 5), 5);
    close(fd);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(save_does_not_overwrite_unrelated_files, const struct fixture *f)
{
    static const struct {
        const char *path, *error; /* error is NULL if saving must succeed */
    } rows[] = {
        {"new.scn", NULL},
        {"new.scn", NULL}, /* overwrites the previous recording */
        {"empty.scn", NULL},
        {"mine.scn", "not a recording"},
        {"dir.scn", "Is a directory"},
        {"none/x.scn", "No such file or directory"},
    };
    char text[16];

    create_unrelated_file("mine.scn");
    FOR_EACH_ROW (i, rows) {
        const char *path = rows[i].path, *error = save_file_check(path);
        char message[SAVE_FILE_ERROR_SIZE];

        assert_int_equal(error != NULL, rows[i].error != NULL);
        assert_int_equal(mockd_save(f->cluster, path, message, sizeof(message)),
                         rows[i].error != NULL ? MOCKD_FAILED : 0);
        if (error != NULL) {
            assert_contains(error, rows[i].error);
            assert_contains(message, path);
            assert_contains(message, rows[i].error);
        }
        assert_int_equal(mockd_save(f->cluster, "new.scn", NULL, 0), 0);
    }

    assert_true(read_file("mine.scn", text, sizeof(text)));
    assert_string_equal(text, "mine\n");
}

TEST(save_requires_recording_enabled)
{
    struct mockd *cluster = mockd_new(NULL);
    char message[SAVE_FILE_ERROR_SIZE];

    assert_int_equal(mockd_save(cluster, "new.scn", message, sizeof(message)), MOCKD_FAILED);
    assert_contains(message, "not enabled");
    assert_int_equal(access("new.scn", F_OK), -1);
    mockd_free(cluster);
}

RUN_TESTS
