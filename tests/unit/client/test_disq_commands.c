/* SPDX-License-Identifier: MIT */
/* Tests the client's SHOW, QSTAT, scan, INFO, AUTH and administrative commands. */
#include "client/state/call.h"
#include "mockd/lab.h"
#include "tests/support/client_fixture.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ID "D-aaaaaaaa-000000000000000000000007-05a1"

/* ---- Scans against an in-process cluster ---- */

#define SET_UP    fixture_setup
#define TEAR_DOWN fixture_teardown

/* Returns the next item, or NULL at the end of the scan. */
static const struct disq_reply *next_item(struct disq_scan *scan)
{
    const struct disq_reply *item;

    assert_int_equal(disq_scan_next(scan, &item), 0);
    return item;
}

TEST_NO_FIXTURE(scan_returns_every_queue_and_job)
{
    struct mockd_lab *lab = mockd_lab_new(&(struct mockd_options){.nodes = 1, .seed = 7});
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    const struct disq_jscan_options filter = {
        .queue = "q7 and more", .queue_size = 2, .states = DISQ_STATE_QUEUED, .full_jobs = true};
    const struct disq_addjob_options with_size = {.queue_size = 3};
    const struct disq_reply *item;
    struct disq_scan *scan;
    struct disq_show_result show;
    char name[8], nul_name[] = "t\0o";
    int64_t length;
    int count = 0;

    for (int i = 0; i < 20; i++) {
        snprintf(name, sizeof(name), "q%d", i);
        assert_int_equal(disq_addjob(client, name, "x", 1, NULL, NULL), 0);
    }
    for (int i = 0; i < 2; i++)
        assert_int_equal(disq_addjob(client, "t\0o", "x", 1, &with_size, NULL), 0);
    scan = disq_qscan(client, &(struct disq_qscan_options){.count = 3, .min_length = 1, .max_length = 1});
    while ((item = next_item(scan)) != NULL) {
        assert_int_equal(disq_qlen(client, item->text, item->size, &length),
                         0); /* `item` must remain valid */
        assert_int_equal(length, 1);
        count++;
    }
    disq_scan_free(scan);
    assert_int_equal(count, 20);

    scan = disq_jscan(client, &filter);
    assert_int_equal(disq_show_parse(next_item(scan), &show), 0);
    assert_string_equal(show.queue.data, "q7");
    assert_null(next_item(scan));
    assert_null(next_item(scan));
    disq_scan_free(scan);

    scan = disq_jscan(client, &(struct disq_jscan_options){.queue = nul_name, .queue_size = 3});
    nul_name[0] = 'x'; /* the scan keeps its own copy of the name */
    for (count = 0; next_item(scan) != NULL; count++)
        continue;
    disq_scan_free(scan);
    assert_int_equal(count, 2);

    scan = disq_jscan(client, &(struct disq_jscan_options){.queue = name});
    name[0] = 'x';
    for (count = 0; next_item(scan) != NULL; count++)
        continue;
    disq_scan_free(scan);
    assert_int_equal(count, 1);

    scan = disq_jscan(client, NULL);
    for (count = 0; (item = next_item(scan)) != NULL; count++)
        assert_int_equal(item->size, DISQ_ID_LEN);
    disq_scan_free(scan);
    assert_int_equal(count, 22);
    disq_free(client);
    mockd_lab_free(lab);
}

/* ---- Memory ---- */

TEST_NO_FIXTURE(large_request_buffer_is_freed)
{
    enum { BODY_SIZE = 1 << 20, SMALL = 1 << 17 };
    struct mockd_lab *lab = mockd_lab_new(&(struct mockd_options){.nodes = 1, .seed = 7});
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    char *body = calloc(1, BODY_SIZE);

    assert_int_equal(disq_addjob(client, "mail", body, BODY_SIZE, NULL, NULL), 0);
    free(body);

    assert_in_range(client->conns->out_capacity, 0, SMALL);
    assert_non_null(client->spare_requests);
    for (const struct disq_request *request = client->spare_requests; request != NULL;
         request = request->next)
        assert_in_range(request->writer.capacity, 0, SMALL);
    disq_free(client);
    mockd_lab_free(lab);
}

TEST(free_lists_stay_bounded_after_burst, struct client_fixture *f)
{
    enum { SPARE_MAX = 4096, BURST = 3 * SPARE_MAX };
    struct disq *client = fixture_client(f, (struct disq_options){0});
    size_t calls = 0, requests = 0;

    for (int i = 0; i < BURST; i++)
        assert_int_equal(disq_ping_start(client), 0);
    disq_cancel(client);
    for (int i = 0; i < BURST; i++)
        assert_int_equal(disq_finish(client), DISQ_CANCELLED);

    for (const struct disq_call *call = client->spare_calls; call != NULL; call = call->next)
        calls++;
    for (const struct disq_request *request = client->spare_requests; request != NULL;
         request = request->next)
        requests++;
    assert_in_range(calls, 1, SPARE_MAX);
    assert_in_range(requests, 1, SPARE_MAX);
}

/* ---- Scripted servers ---- */

static int show(struct disq *client)
{
    struct disq_show_result unused;

    return disq_show(client, ID, &unused);
}

static int qstat(struct disq *client)
{
    return disq_qstat(client, "q", 0, NULL);
}

static int qpeek(struct disq *client)
{
    return disq_qpeek(client, "q", 0, 1, NULL);
}

static int pause_queue(struct disq *client)
{
    return disq_pause(client, "q", 0, DISQ_PAUSE_IN, true, NULL);
}

static int node_time(struct disq *client)
{
    return disq_time(client, NULL);
}

static int info(struct disq *client)
{
    return disq_info(client, NULL, NULL);
}

static int change_password(struct disq *client)
{
    return disq_auth(client, "secret");
}

static int scan(struct disq *client)
{
    struct disq_scan *queues = disq_qscan(client, NULL);
    const struct disq_reply *item;
    int rc = disq_scan_next(queues, &item);

    disq_scan_free(queues);
    return rc;
}

TEST(malformed_reply_is_protocol_error, struct client_fixture *f)
{
    static const struct {
        int (*call)(struct disq *client);
        const char *reply;
    } cases[] = {
        {show, "+OK\r\n"},
        {show, "*0\r\n"},
        {show, "*4\r\n$2\r\nid\r\n$1\r\nx\r\n$5\r\nstate\r\n:1\r\n"},
        {show, "*4\r\n$2\r\nid\r\n$1\r\nx\r\n$5\r\nqueue\r\n:1\r\n"},
        {show, "*2\r\n$2\r\nid\r\n$1\r\nx\r\n"},
        {show, "*2\r\n$5\r\nstate\r\n$1\r\nx\r\n"},
        {show, "*2\r\n$3\r\nttl\r\n+x\r\n"},
        {show, "*8\r\n+id\r\n$1\r\nx\r\n+state\r\n$1\r\nx\r\n+ttl\r\n+x\r\n+retry\r\n:1\r\n"},
        {show, "*2\r\n$15\r\nnodes-delivered\r\n:1\r\n"},
        {qstat, "$-1\r\n"},
        {qstat, "*2\r\n$3\r\nlen\r\n*0\r\n"},
        {qstat, "*2\r\n$3\r\nlen\r\n$0\r\n\r\n"},
        {qstat, "*2\r\n$3\r\nlen\r\n$19\r\n9999999999999999999\r\n"},
        {qstat, "*2\r\n$5\r\npause\r\n:1\r\n"},
        {qstat, "*2\r\n$4\r\nname\r\n:1\r\n"},
        {qstat, "*2\r\n$11\r\nimport-from\r\n$-1\r\n"},
        {qpeek, ":1\r\n"},
        {pause_queue, "+maybe\r\n"},
        {node_time, "*1\r\n$1\r\n1\r\n"},
        {node_time, "*3\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n1\r\n"},
        {node_time, "*2\r\n$1\r\n1\r\n$7\r\n1000000\r\n"},
        {node_time, "*2\r\n$1\r\n1\r\n:-1\r\n"},
        {node_time, "*2\r\n:-1\r\n$1\r\n1\r\n"},
        {node_time, "*2\r\n$18\r\n999999999999999999\r\n$1\r\n1\r\n"},
        {info, "*0\r\n"},
        {info, "+#\r\n"},
        {change_password, "+KO\r\n"},
        {scan, "*1\r\n$1\r\n0\r\n"},
        {scan, "*2\r\n$1\r\nx\r\n*0\r\n"},
        {scan, "*2\r\n$1\r\n0\r\n:1\r\n"},
        {scan, "*2\r\n$24\r\n111111111111111111111111\r\n*0\r\n"},
    };

    FOR_EACH_ROW (i, cases) {
        struct disq *client = fixture_connected_client(f, (struct disq_options){0});

        scripted_reply(f->a, cases[i].reply);
        assert_int_equal(cases[i].call(client), DISQ_PROTOCOL);
        assert_int_equal(scripted_open_count(f->net), 0);
        assert_string_equal(disq_error_text(client), disq_strerror(DISQ_PROTOCOL));
    }
}

TEST(disq_time_returns_microseconds, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    int64_t unix_us = 0;

    scripted_reply(f->a, "*2\r\n$10\r\n1700000000\r\n$6\r\n999999\r\n");

    scripted_reply(f->a, "*2\r\n$10\r\n4102444800\r\n$1\r\n1\r\n"); /* January 1, 2100 */

    assert_int_equal(disq_time(client, &unix_us), 0);
    assert_int_equal(unix_us, 1700000000999999);
    assert_int_equal(disq_time(client, &unix_us), 0);
    assert_int_equal(unix_us, 4102444800000001);
}

TEST(invalid_arguments_send_nothing, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    const struct disq_reply *item;
    struct disq_show_result unused;

    assert_int_equal(disq_show(client, "x", &unused), DISQ_BADID);
    assert_int_equal(disq_show(client, NULL, &unused), DISQ_INVALID);
    assert_int_equal(disq_qstat(client, NULL, 0, NULL), DISQ_INVALID);
    assert_int_equal(disq_qpeek(client, NULL, 0, 1, NULL), DISQ_INVALID);
    assert_int_equal(disq_pause(client, NULL, 0, DISQ_PAUSE_IN, false, NULL), DISQ_INVALID);
    assert_int_equal(disq_pause(client, "q", 0, 5, false, NULL), DISQ_INVALID);
    assert_int_equal(disq_qscan_start(client, NULL, NULL), DISQ_INVALID);
    assert_int_equal(disq_qscan_start(client, "", NULL), DISQ_INVALID);
    assert_int_equal(disq_qscan_start(client, "0", &(struct disq_qscan_options){.count = -1}), DISQ_INVALID);
    assert_int_equal(disq_qscan_start(client, "0", &(struct disq_qscan_options){.max_length = -1}),
                     DISQ_INVALID);
    assert_int_equal(disq_jscan_start(client, "x", NULL), DISQ_INVALID);
    assert_int_equal(disq_jscan_start(client, "0", &(struct disq_jscan_options){.states = 16}), DISQ_INVALID);
    assert_int_equal(disq_auth(client, NULL), DISQ_INVALID);
    assert_int_equal(disq_auth(NULL, "x"), DISQ_INVALID);
    assert_int_equal(disq_scan_next(NULL, &item), DISQ_INVALID);
    assert_null(disq_qscan(NULL, NULL));
    assert_null(disq_jscan(NULL, NULL));
    disq_scan_free(NULL);
    assert_int_equal(disq_show_parse(NULL, &unused), DISQ_INVALID);
    assert_int_equal(disq_qstat_parse(NULL, &(struct disq_qstat_result){.length = 1}), DISQ_INVALID);
    assert_null(disq_reply_field(NULL, "x"));
    assert_null(disq_info_field(NULL, "x").data);
    assert_string_equal(scripted_requests(f->a), "");
}

TEST(calls_send_expected_commands, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    const struct disq_jscan_options jobs = {
        .count = 7, .queue = "q", .states = DISQ_STATE_WAIT_REPL | DISQ_STATE_ACKED, .busyloop = true};
    const struct disq_qscan_options queues = {
        .count = 3, .min_length = 1, .max_length = 9, .import_rate = 1, .busyloop = true};

    scripted_reply(f->a, "+in\r\n");
    assert_int_equal(pause_queue(client), 0);
    assert_int_equal(disq_jscan_start(client, "12", &jobs), 0);
    assert_int_equal(disq_qscan_start(client, "0", &queues), 0);
    assert_int_equal(disq_qpeek_start(client, "q", 0, -3), 0);
    assert_int_equal(disq_process(client), DISQ_AGAIN);

    assert_string_equal(scripted_requests(f->a),
                        "PAUSE q in bcast|"
                        "JSCAN 12 COUNT 7 QUEUE q STATE wait-repl STATE acked BUSYLOOP|"
                        "QSCAN 0 COUNT 3 MINLEN 1 MAXLEN 9 IMPORTRATE 1 BUSYLOOP|"
                        "QPEEK q -3|");
}

/* Every field has a distinct value, so that the test detects swapped fields. */
TEST(show_and_qstat_parse_all_fields, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct disq_show_result show;
    struct disq_qstat_result qstat;

    scripted_reply(
        f->a,
        "*30\r\n+id\r\n$1\r\ni\r\n+queue\r\n$1\r\nq\r\n+state\r\n$1\r\ns\r\n+repl\r\n:1\r\n"
        "+ttl\r\n:2\r\n+ctime\r\n:1700000000000000003\r\n+delay\r\n:4\r\n+retry\r\n:5\r\n+nacks\r\n:6\r\n"
        "+additional-deliveries\r\n:7\r\n+nodes-delivered\r\n*1\r\n:8\r\n"
        "+nodes-confirmed\r\n*2\r\n:9\r\n:9\r\n+next-requeue-within\r\n:10\r\n"
        "+next-awake-within\r\n:11\r\n+body\r\n$1\r\nb\r\n");
    assert_int_equal(disq_show(client, ID, &show), 0);
    assert_string_equal(show.id, "i");
    assert_string_equal(show.queue.data, "q");
    assert_string_equal(show.state, "s");
    assert_int_equal(show.replicate, 1);
    assert_int_equal(show.ttl_s, 2);
    assert_int_equal(show.created_at_ns, 1700000000000000003);
    assert_int_equal(show.delay_s, 4);
    assert_int_equal(show.retry_s, 5);
    assert_int_equal(show.nacks, 6);
    assert_int_equal(show.additional_deliveries, 7);
    assert_int_equal(show.nodes_delivered->count, 1);
    assert_int_equal(show.nodes_confirmed->count, 2);
    assert_int_equal(show.next_requeue_ms, 10);
    assert_int_equal(show.next_awake_ms, 11);
    assert_string_equal(show.body.data, "b");

    scripted_reply(f->a,
                   "*20\r\n+name\r\n$1\r\nq\r\n+len\r\n:1\r\n+age\r\n:2\r\n+idle\r\n:3\r\n+blocked\r\n:4\r\n"
                   "+import-from\r\n*1\r\n:5\r\n+import-rate\r\n:6\r\n+jobs-in\r\n:7\r\n+jobs-out\r\n:8\r\n"
                   "+pause\r\n$2\r\nin\r\n");
    assert_int_equal(disq_qstat(client, "q", 0, &qstat), 0);
    assert_string_equal(qstat.name.data, "q");
    assert_int_equal(qstat.length, 1);
    assert_int_equal(qstat.age_s, 2);
    assert_int_equal(qstat.idle_s, 3);
    assert_int_equal(qstat.blocked, 4);
    assert_int_equal(qstat.import_from->count, 1);
    assert_int_equal(qstat.import_rate, 6);
    assert_int_equal(qstat.jobs_in, 7);
    assert_int_equal(qstat.jobs_out, 8);
    assert_string_equal(qstat.pause, "in");
}

/* A node that holds only a job's acknowledgement replies with nil for most fields. */
TEST(missing_fields_get_default_values, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct disq_show_result show;
    struct disq_qstat_result qstat;

    scripted_reply(f->a, "*12\r\n+id\r\n$1\r\ni\r\n+queue\r\n$-1\r\n+state\r\n$5\r\nacked\r\n"
                         "+ttl\r\n$-1\r\n+next-requeue-within\r\n$-1\r\n+body\r\n$-1\r\n");
    assert_int_equal(disq_show(client, ID, &show), 0);
    assert_string_equal(show.state, "acked");
    assert_null(show.queue.data);
    assert_null(show.body.data);
    assert_null(show.nodes_delivered);
    assert_int_equal(show.ttl_s, 0);
    assert_int_equal(show.next_requeue_ms, -1);
    assert_int_equal(show.next_awake_ms, 0);

    scripted_reply(f->a, "*-1\r\n");
    memset(&qstat, 1, sizeof(qstat));
    assert_int_equal(disq_qstat(client, "q", 0, &qstat), 0);
    assert_memory_equal(&qstat, &(struct disq_qstat_result){0}, sizeof(qstat));
}

TEST(values_are_not_mistaken_for_field_names, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct disq_show_result show;
    struct disq_qstat_result qstat;

    scripted_reply(f->a, "*6\r\n+queue\r\n$5\r\nstate\r\n+id\r\n$4\r\nbody\r\n+state\r\n$2\r\nid\r\n");
    assert_int_equal(disq_show(client, ID, &show), 0);
    assert_string_equal(show.queue.data, "state");
    assert_string_equal(show.state, "id");
    assert_string_equal(show.id, "body");
    assert_int_equal(show.body.size, 0);

    scripted_reply(f->a, "*4\r\n+name\r\n$3\r\nlen\r\n+len\r\n:7\r\n");
    assert_int_equal(disq_qstat(client, "len", 0, &qstat), 0);
    assert_string_equal(qstat.name.data, "len");
    assert_int_equal(qstat.length, 7);
}

TEST(info_fields_are_found_by_name, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    const struct disq_reply *text;
    struct disq_bytes value;

    scripted_reply(f->a, "$37\r\n# Clients\r\nblocked:12\r\nblocked_by:3\r\n\r\n");

    assert_int_equal(disq_info(client, "clients", &text), 0);
    value = disq_info_field(text, "blocked");
    assert_int_equal(value.size, 2);
    assert_memory_equal(value.data, "12", 2);
    assert_null(disq_info_field(text, "block").data);
    assert_int_equal(disq_info_field(text, "blocked_by").size, 1);
    assert_string_equal(scripted_requests(f->a), "INFO clients|");
}

TEST(pause_query_is_not_broadcast, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_reply(f->a, "+none\r\n");
    assert_int_equal(disq_pause(client, "q", 0, DISQ_PAUSE_ASK, true, NULL), 0);
    assert_string_equal(scripted_requests(f->a), "PAUSE q state|");
}

TEST(scan_fails_when_home_node_changes, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct disq_scan *queues = disq_qscan(client, NULL);
    const struct disq_reply *item;

    scripted_reply(f->a, "*2\r\n$2\r\n17\r\n*1\r\n$1\r\nx\r\n");
    scripted_reply(f->b, "*2\r\n$1\r\n0\r\n*1\r\n$1\r\ny\r\n");
    assert_int_equal(disq_scan_next(queues, &item), 0);
    assert_string_equal(item->text, "x");
    scripted_refuse(f->a, false);
    scripted_advance(f->net, 2 * SECONDS);

    assert_int_equal(disq_scan_next(queues, &item), DISQ_CLOSED);
    assert_null(item);
    assert_string_equal(disq_error_text(client), disq_strerror(DISQ_CLOSED));
    disq_scan_free(queues);
}

TEST(scan_fails_after_reconnecting_to_same_node, struct client_fixture *f)
{
    struct disq_scan *jobs = disq_jscan(fixture_connected_client(f, (struct disq_options){0}), NULL);
    const struct disq_reply *item;

    scripted_reply(f->a, "*2\r\n$2\r\n17\r\n*1\r\n$1\r\nx\r\n");
    scripted_reply_and_close(f->a, "");
    scripted_reply(f->a, "*2\r\n$1\r\n0\r\n*1\r\n$1\r\ny\r\n");
    assert_string_equal(next_item(jobs)->text, "x");

    assert_int_equal(disq_scan_next(jobs, &item), DISQ_CLOSED);
    assert_string_equal(scripted_requests(f->a), "JSCAN 0|JSCAN 17|HELLO|JSCAN 17|");
    disq_scan_free(jobs);
}

TEST(scan_survives_reconnection_before_first_page, struct client_fixture *f)
{
    struct disq_scan *jobs = disq_jscan(fixture_connected_client(f, (struct disq_options){0}), NULL);

    scripted_reply_and_close(f->a, "");
    scripted_reply(f->a, "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nx\r\n");

    assert_string_equal(next_item(jobs)->text, "x");
    disq_scan_free(jobs);
}

/* The page fills exactly one read buffer, so the client receives the page and EOF together. */
TEST(scan_detects_node_change_after_eof, struct client_fixture *f)
{
    enum { READ_SIZE = 16384, FRAMING = 26 };
    char page[READ_SIZE + 1];
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct disq_scan *queues = disq_qscan(client, NULL);
    const struct disq_reply *item;

    snprintf(page, sizeof(page), "*2\r\n$2\r\n17\r\n*1\r\n$%d\r\n%0*d\r\n", READ_SIZE - FRAMING,
             READ_SIZE - FRAMING, 0);
    scripted_reply_and_close(f->a, page);
    scripted_reply(f->b, "*2\r\n$1\r\n0\r\n*1\r\n$1\r\ny\r\n");
    assert_int_equal(disq_scan_next(queues, &item), 0);
    assert_string_equal(disq_home_node_id(client), "");
    scripted_refuse(f->a, false);

    assert_int_equal(disq_scan_next(queues, &item), DISQ_CLOSED);
    assert_string_equal(scripted_requests(f->b), "HELLO|QSCAN 17|");
    disq_scan_free(queues);
}

/* ---- Passwords and addresses ---- */

TEST(later_connections_use_new_password, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){.password = "old"});

    scripted_reply(f->a, "+OK\r\n");
    scripted_reply(f->a, "+OK\r\n");
    assert_int_equal(disq_hello(client, NULL), 0);
    assert_int_equal(disq_auth(client, "secret"), 0);
    scripted_clear_requests(f->a);
    scripted_close_all(f->a);
    scripted_advance(f->net, 2 * SECONDS);
    scripted_reply(f->a, "+OK\r\n");
    scripted_reply(f->a, "+PONG\r\n");

    assert_int_equal(disq_ping(client), 0);
    assert_string_equal(scripted_requests(f->a), "AUTH secret|HELLO|PING|");
}

TEST(auth_preserves_calls_in_flight, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    const char *id = "D-bbbbbbbb-000000000000000000000007-05a1";

    scripted_reply_after(f->b, 1 * SECONDS, ":1\r\n");
    scripted_reply(f->a, "+OK\r\n");
    assert_int_equal(disq_nack_start(client, &id, 1), 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(disq_process(client), DISQ_AGAIN);
    assert_int_equal(disq_auth(client, "secret"), 0);
    disq_wait(client);
    assert_int_equal(disq_finish(client), 0);
    assert_string_equal(scripted_requests(f->b), "HELLO|NACK D-bbbbbbbb-000000000000000000000007-05a1|");
}

TEST(auth_closes_other_connections, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    const char *id = "D-bbbbbbbb-000000000000000000000007-05a1";

    scripted_reply(f->b, ":1\r\n");
    assert_int_equal(disq_nack(client, &id, 1, NULL), 0);
    assert_int_equal(scripted_open_count(f->net), 2);
    scripted_reply(f->a, "+OK\r\n");
    assert_int_equal(disq_auth(client, "secret"), 0);

    assert_int_equal(scripted_open_count(f->net), 1);
}

static bool map_private_address(void *ctx, const char *address, char *mapped)
{
    if (strncmp(address, "10.0.0.", 7) != 0)
        return false;
    snprintf(mapped, DISQ_ADDRESS_SIZE, "%c:1", address[7]);
    return true;
}

TEST(address_mapping_callback_rewrites_node_addresses, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){.map_address = map_private_address});
    struct disq_hello_result hello;

    scripted_set_node_list(f->a, "a - 1 1,b 10.0.0.b 7711 1,c c 1 5");
    assert_int_equal(disq_hello(client, &hello), 0);
    assert_string_equal(hello.nodes[0].address, "a:1");
    assert_string_equal(hello.nodes[1].address, "b:1");
    assert_string_equal(hello.nodes[2].address, "c:1");
    scripted_refuse(f->a, false);
    scripted_reply(f->b, "+PONG\r\n");
    scripted_advance(f->net, 2 * SECONDS);

    assert_int_equal(disq_ping(client), 0);
    assert_string_equal(disq_home_node_id(client), "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb");
}

TEST(handshake_does_not_overwrite_hello_result, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    const char *id = scripted_job_id(f->net, 'b', 7);
    struct disq_hello_result hello;

    scripted_set_node_list(f->b, "b b 1 1");
    scripted_reply(f->a, ":1\r\n");
    scripted_reply(f->b, ":1\r\n");

    assert_int_equal(disq_hello_start(client), 0);
    disq_wait(client);
    assert_int_equal(disq_ackjob_start(client, &id, 1), 0);
    for (int i = 0; i < 5; i++)
        disq_process(client);
    assert_int_equal(disq_finish_hello(client, &hello), 0);
    assert_string_equal(scripted_requests(f->b), "HELLO|ACKJOB D-bbbbbbbb-000000000000000000000007-05a1|");
    assert_string_equal(hello.id, "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa");
    assert_int_equal(hello.node_count, 3);
    assert_int_equal(disq_finish_number(client, NULL), 0);
}

RUN_TESTS
