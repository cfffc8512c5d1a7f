/* SPDX-License-Identifier: MIT */
/* To which files a recording may be written. test_save.c replays some. */
#include "mockd/serve.h"
#include "mockd/server/save_file.h"
#include "tests/support/test.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct world {
    struct mockd *cluster;
    char dir[PATH_MAX]; /* in which the test runs */
    char before[PATH_MAX];
};

static int set_up(void **state)
{
    struct world *world = xcalloc(1, sizeof(*world));

    assert_non_null(getcwd(world->before, sizeof(world->before)));
    strcpy(world->dir, "/tmp/mockd-save-XXXXXX");
    assert_non_null(mkdtemp(world->dir));
    assert_int_equal(chdir(world->dir), 0);
    assert_int_equal(mkdir("folder.scn", 0755), 0);
    close(open("empty.scn", O_CREAT | O_WRONLY | O_CLOEXEC, 0644));
    world->cluster = mockd_new(&(struct mockd_options){.record = true});
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    static const char *const files[] = {"empty.scn", "mine.scn", "new.scn"};
    struct world *world = *state;
    int rc;

    mockd_free(world->cluster);
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        unlink(files[i]);
    rmdir("folder.scn");
    rc = chdir(world->before) != 0 || rmdir(world->dir) != 0;
    free(world);
    return rc;
}

static void write_own(const char *path)
{
    int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0644);

    assert_int_equal(write(fd, "mine\n", 5), 5);
    close(fd);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(a_recording_replaces_only_recordings, const struct world *world)
{
    static const struct {
        const char *path, *obstacle; /* NULL: there is none */
    } rows[] = {
        {"new.scn", NULL},
        {"new.scn", NULL}, /* now there is a recording */
        {"empty.scn", NULL},
        {"mine.scn", "file exists and is not a recording"},
        {"folder.scn", "Is a directory"},
        {"none/x.scn", "No such file or directory"},
    };

    write_own("mine.scn");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *path = rows[i].path, *obstacle = save_file_check(path);
        char why[200] = "";

        if (rows[i].obstacle != NULL)
            snprintf(why, sizeof(why), "cannot save %s: %s", path, rows[i].obstacle);
        assert_string_equal(obstacle != NULL ? obstacle : "none",
                            rows[i].obstacle != NULL ? rows[i].obstacle : "none");
        assert_int_equal(mockd_save(world->cluster, path), rows[i].obstacle != NULL ? MOCKD_FAILED : 0);
        assert_string_equal(mockd_last_message(world->cluster), why);
        assert_int_equal(mockd_save(world->cluster, "new.scn"), 0);
        assert_string_equal(mockd_last_message(world->cluster), "");
    }
}

TEST(only_a_cluster_that_is_recorded_can_be_saved)
{
    struct mockd *cluster = mockd_new(NULL);

    assert_int_equal(mockd_save(cluster, "new.scn"), MOCKD_FAILED);
    assert_non_null(strstr(mockd_last_message(cluster), "not enabled"));
    assert_int_equal(access("new.scn", F_OK), -1);
    mockd_free(cluster);
}

RUN_TESTS
