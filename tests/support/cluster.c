/* SPDX-License-Identifier: MIT */
#include "tests/support/cluster.h"

#include "mockd/base/lang/value.h"
#include "mockd/base/reply.h"

#include <stdio.h>

static void free_cluster(void *cluster)
{
    mockd_free(cluster);
}

struct mockd *create_cluster(const struct mockd_options *options)
{
    struct mockd *cluster = mockd_new(options);

    assert_non_null(cluster);
    call_after_test(free_cluster, cluster);
    return cluster;
}

static const struct mockd_outcome *run_expecting(struct mockd *cluster, const char *script, int expected_rc)
{
    struct mockd_outcome *outcome = free_after_test(malloc(sizeof(*outcome)));
    int rc = mockd_step(cluster, script, outcome);

    if (rc != expected_rc)
        fail_msg("expected status %d, got %d (message \"%s\", actual \"%s\") from line %d of:\n%s",
                 expected_rc, rc, outcome->message, outcome->actual, outcome->line, script);
    return outcome;
}

const struct mockd_outcome *run_passing_steps(struct mockd *cluster, const char *script)
{
    return run_expecting(cluster, script, 0);
}

const struct mockd_outcome *run_failing_steps(struct mockd *cluster, const char *script)
{
    return run_expecting(cluster, script, MOCKD_FAILED);
}

const struct mockd_outcome *run_invalid_steps(struct mockd *cluster, const char *script)
{
    return run_expecting(cluster, script, MOCKD_INVALID);
}

void advance(struct mockd *cluster, int64_t duration_us)
{
    assert_int_equal(mockd_advance(cluster, duration_us), 0);
}

int64_t get_elapsed_us(const struct mockd *cluster)
{
    return mockd_now_us(cluster) - MOCKD_EPOCH_US;
}

struct mockd_conn *connect_client(struct mockd *cluster, const char *name)
{
    struct mockd_conn *conn = mockd_connect(cluster, name);

    if (conn == NULL)
        fail_msg("failed to connect to %s", name);
    return conn;
}

void send_text(struct mockd_conn *conn, const char *text)
{
    assert_int_equal(mockd_send(conn, text, strlen(text)), strlen(text));
}

static struct bytes receive_bytes(struct mockd_conn *conn)
{
    struct buffer input = {0};
    char chunk[BUFSIZ];
    ssize_t size;

    while ((size = mockd_recv(conn, chunk, sizeof(chunk))) > 0)
        buffer_add(&input, chunk, (size_t)size);

    if (input.data != NULL)
        free_after_test(input.data);
    return buffer_bytes(&input);
}

const char *receive_text(struct mockd_conn *conn)
{
    return receive_bytes(conn).data;
}

void send_command(struct mockd *cluster, struct mockd_conn *conn, const char *line)
{
    send_text(conn, formatted("%s\r\n", line));
    advance(cluster, COMMAND_TIME_US);
}

const char *run_command(struct mockd *cluster, struct mockd_conn *conn, const char *line)
{
    send_command(cluster, conn, line);

    struct bytes input = receive_bytes(conn);
    struct buffer reply = {0};

    if (input.size == 0 || reply_size(input) != (ssize_t)input.size)
        fail_msg("expected one reply to \"%s\", got \"%s\"", line, input.data);
    reply_print(input, NULL, &reply);
    return free_after_test(reply.data);
}
