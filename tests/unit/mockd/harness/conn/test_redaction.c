/* SPDX-License-Identifier: MIT */
/* Tests that no password reaches the event log, whichever way it travels. */
#define TEAR_DOWN NULL

#include "mockd/harness/cluster/cluster.h"
#include "tests/support/cluster_output.h"

static void set_up(void **state)
{
    *state = create_cluster(
        &(struct mockd_options){.nodes = 1, .config = "requirepass hunter2\n", .on_event = ignore_event});
}

static struct mockd_conn *run_client(struct mockd *cluster, const char *requests)
{
    struct mockd_conn *conn = connect_client(cluster, "A");

    send_text(conn, requests);
    advance(cluster, COMMAND_TIME_US);
    return conn;
}

static const char *get_log_text(struct mockd *cluster)
{
    struct buffer text = {0};

    log_print(&cluster->log, SIZE_MAX, '\n', &text);
    return take_text(&text);
}

static void assert_redacted(struct mockd *cluster, const char *expected)
{
    const char *text = get_log_text(cluster);

    assert_contains(text, expected);
    assert_not_contains(text, "hunt");
}

TEST(requests_are_redacted, struct mockd *cluster)
{
    static const struct {
        const char *request;
        const char *logged;
    } rows[] = {
        {"AUTH hunter3\r\n", "> \"AUTH\" \"password2\"\n"},
        {"*2\r\n$4\r\naUtH\r\n$7\r\nhunter2\r\n", "> \"aUtH\" \"password1\"\n"},
        {"PING\r\nauth hunter2 hunter3\r\nPING\r\n", "> \"auth\" \"password1\" \"password2\"\n"},
        {"HELLO 3 AUTH hunter hunter2\r\n", "> \"HELLO\" \"3\" \"AUTH\" \"password3\" \"password1\"\n"},
        {"CONFIG SET requirepass hunter3\r\n", "> \"CONFIG\" \"SET\" \"requirepass\" \"password2\"\n"},
        {"AUTH\r\nhunter2\r\n", "< -ERR unknown command 'password1'\n"},
        {"\"AUTH hunter2\"\r\n", "< -ERR unknown command 'password4'\n"},
    };

    FOR_EACH_ROW (i, rows) {
        run_client(cluster, rows[i].request);
        assert_redacted(cluster, rows[i].logged);
    }
}

TEST(request_that_is_split_by_freeze_is_redacted, struct mockd *cluster)
{
    struct mockd_conn *conn = run_client(cluster, "*2\r\n$4\r\nAUTH\r\n$7\r\nh");

    run_passing_steps(cluster, "freeze A");
    send_text(conn, "unter2\r\n");
    run_passing_steps(cluster, LINES("thaw A", "wait 1s"));

    assert_redacted(cluster, "> \"AUTH\" \"password1\"\n");
    assert_not_contains(get_log_text(cluster), "unter");
}

TEST(config_get_is_redacted_only_in_log, struct mockd *cluster)
{
    struct mockd_conn *conn =
        run_client(cluster, "AUTH hunter2\r\nCONFIG GET requirepass\r\nCONFIG GET *\r\n");

    assert_contains(receive_text(conn), "requirepass\r\n$7\r\nhunter2\r\n");
    assert_redacted(cluster, "< *2 $11 requirepass $9 password1\n");
}

TEST(truncated_config_get_is_redacted, struct mockd *cluster)
{
    size_t size = strlen("*2\r\n$11\r\nrequirepass\r\n$7\r\nhunter");

    run_passing_steps(cluster, formatted("fault A on CONFIG : truncate %zu", size));
    run_client(cluster, "AUTH hunter2\r\nCONFIG GET requirepass\r\n");
    assert_redacted(cluster, "< *2 $11 requirepass ...\n");
}

TEST(monitor_output_is_redacted_only_in_log, struct mockd *cluster)
{
    struct mockd_conn *monitor = run_client(cluster, "AUTH hunter2\r\nMONITOR\r\n");

    run_client(cluster, "AUTH hunter2\r\nQLEN \"a \\\"b\"\r\nAUTH \"hunter \\\"3\"\r\n");

    assert_contains(receive_text(monitor), "] \"AUTH\" \"hunter2\"\r\n");
    assert_redacted(cluster, "] \"AUTH\" \"password1\"");
    assert_redacted(cluster, "] \"QLEN\" \"a \\x5c\"b\"");
    assert_redacted(cluster, "] \"AUTH\" \"password2\"");
}

TEST(command_that_equals_password_is_kept, struct mockd *cluster)
{
    run_client(cluster, "AUTH ping\r\nping\r\n");
    assert_redacted(cluster, "> \"ping\"\n");
}

TEST(log_remembers_limited_number_of_passwords, struct mockd *cluster)
{
    struct mockd_conn *conn = connect_client(cluster, "A");

    for (int i = 0; i < 1000; i++)
        send_text(conn, formatted("AUTH hunter-%d\r\n", i));
    run_client(cluster, "");
    run_client(cluster, "auth hunter2\r\n");

    assert_in_range(cluster->log.passwords.count, 1, 100);
    assert_redacted(cluster, "> \"auth\" \"password1\"\n");
}

RUN_TESTS
