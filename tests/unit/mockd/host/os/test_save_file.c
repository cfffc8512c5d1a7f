/* SPDX-License-Identifier: MIT */
/* Tests which files a recording may overwrite. Replaying saved recordings is tested in test_save.c. */
#define TEAR_DOWN NULL

#include "mockd/serve.h"
#include "tests/support/cluster_output.h"
#include "tests/support/files.h"

#include <sys/stat.h>

enum { MESSAGE_SIZE = 300 };

static void set_up(void **state)
{
    enter_dir(temp_dir_create());
    *state = create_cluster(NULL);
}

static void assert_save_succeeds(struct mockd *cluster, const char *path)
{
    char message[MESSAGE_SIZE];

    assert_int_equal(mockd_save(cluster, path, message, sizeof(message)), 0);
}

static void assert_save_fails(struct mockd *cluster, const char *path, const char *reason)
{
    char message[MESSAGE_SIZE];

    assert_int_equal(mockd_save(cluster, path, message, sizeof(message)), MOCKD_FAILED);
    assert_contains(message, path);
    assert_contains(message, reason);

    /* The user must be able to try again with another path. */
    assert_int_equal(mockd_save(cluster, "other.scn", NULL, 0), 0);
}

TEST(save_overwrites_earlier_recording_or_empty_file, struct mockd *cluster)
{
    assert_save_succeeds(cluster, "twice.scn");
    assert_save_succeeds(cluster, "twice.scn");

    write_file("empty.scn", "");
    assert_save_succeeds(cluster, "empty.scn");
}

TEST(save_does_not_overwrite_unrelated_file, struct mockd *cluster)
{
    write_file("mine.scn", "mine\n");
    assert_save_fails(cluster, "mine.scn", "not a recording");

    assert_string_equal(read_text_file("mine.scn"), "mine\n");
}

TEST(save_reports_unusable_path, struct mockd *cluster)
{
    assert_int_equal(mkdir("dir.scn", 0755), 0);
    assert_save_fails(cluster, "dir.scn", "Is a directory");
    assert_save_fails(cluster, "none/x.scn", "No such file or directory");
}

RUN_TESTS
