/* SPDX-License-Identifier: MIT */
/* Tests the facts about clients and queues that the HTML pages receive with the event log. */
#define SET_UP    NULL
#define TEAR_DOWN NULL
#include "mockd/harness.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/log_facts.h"
#include "tests/support/cluster.h"

#include <inttypes.h>

static struct mockd *create_logging_cluster(void)
{
    return create_cluster(&(struct mockd_options){.nodes = 1, .keep_log = true});
}

/* Opens the connection `label`, which calls itself `name`. */
static struct mockd_conn *connect_named(struct mockd *cluster, const char *label, const char *name)
{
    struct mockd_conn *conn = connect_client(cluster, label);

    assert_string_equal(run_command(cluster, conn, formatted("CLIENT SETNAME %s", name)), "+OK");
    return conn;
}

/* Frees `buffer`, and returns a copy of its text. */
static const char *take_text(struct buffer *buffer)
{
    const char *text = formatted("%.*s", BYTES_ARG(buffer_bytes(buffer)));

    buffer_fini(buffer);
    return text;
}

static const char *get_changed_clients(struct mockd *cluster)
{
    struct buffer out = {0};

    log_facts_print_changed_clients(&cluster->log, &out);
    return take_text(&out);
}

static const char *get_clients_in(const struct mockd *cluster, const char *text)
{
    struct buffer out = {0};

    log_facts_print_clients(&cluster->log, bytes_of(text), &out);
    return take_text(&out);
}

static const char *get_excerpt(const struct mockd *cluster, size_t count)
{
    struct buffer out = {0};

    log_facts_print_excerpt(cluster, count, &out);
    return take_text(&out);
}

static const char *get_queue(const char *name)
{
    struct buffer out = {0};

    log_facts_print_queue(bytes_of(name), &out);
    return take_text(&out);
}

TEST(name_is_published_once)
{
    struct mockd *cluster = create_logging_cluster();

    connect_named(cluster, "A.first", "alice");
    assert_starts_with(get_changed_clients(cluster), "#client A.first alice ");
    assert_string_equal(get_changed_clients(cluster), "");
}

TEST(name_is_published_again_with_its_end)
{
    struct mockd *cluster = create_logging_cluster();
    uint64_t begin = mockd_event_count(cluster);
    struct mockd_conn *conn = connect_named(cluster, "A.first", "alice");

    get_changed_clients(cluster);

    uint64_t end = mockd_event_count(cluster) + 1; /* the request is logged before it is executed */
    const char *range = formatted("%" PRIu64 " %" PRId64 " %" PRIu64 " %" PRId64, begin, MOCKD_EPOCH_US, end,
                                  MOCKD_EPOCH_US + COMMAND_TIME_US);

    run_command(cluster, conn, "CLIENT SETNAME bob");
    assert_contains(get_changed_clients(cluster), formatted("#client A.first alice %s\n", range));
}

TEST(excerpt_omits_name_that_ended_before_it)
{
    struct mockd *cluster = create_logging_cluster();
    struct mockd_conn *conn = connect_named(cluster, "A.first", "alice");

    run_command(cluster, conn, "CLIENT SETNAME bob");
    run_command(cluster, conn, "PING");

    assert_contains(get_excerpt(cluster, 1), "#client A.first bob ");
    assert_not_contains(get_excerpt(cluster, 1), "#client A.first alice ");
    assert_contains(get_excerpt(cluster, mockd_event_count(cluster)), "#client A.first alice ");
}

TEST(text_gets_names_of_only_its_own_labels)
{
    struct mockd *cluster = create_logging_cluster();

    connect_named(cluster, "A.first", "alice");
    connect_named(cluster, "A.second", "bob");

    const char *facts = get_clients_in(cluster, "the job (A.first's) was lost");

    assert_starts_with(facts, "#client A.first alice ");
    assert_not_contains(facts, "bob");
}

TEST(text_gets_handlers_of_only_its_own_jobs)
{
    struct mockd *cluster = create_logging_cluster();
    struct mockd_conn *conn = connect_named(cluster, "A.first", "alice");
    const char *named_id = run_command(cluster, conn, "ADDJOB mail named 0") + strlen("+");
    const char *other_id = run_command(cluster, conn, "ADDJOB mail other 0") + strlen("+");

    run_command(cluster, conn, "GETJOB COUNT 2 FROM mail");

    const char *facts = get_clients_in(cluster, formatted("A.first received %s", named_id));

    assert_contains(facts, formatted("#handled %.*s A.first ", EVENT_JOB_SIZE, named_id));
    assert_not_contains(facts, formatted("%.*s", EVENT_JOB_SIZE, other_id));
}

TEST(long_queue_names_that_differ_only_at_end_are_told_apart)
{
    assert_string_not_equal(get_queue(formatted("%01000d", 1)), get_queue(formatted("%01000d", 2)));
}

RUN_TESTS
