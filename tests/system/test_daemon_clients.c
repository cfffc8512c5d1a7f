/* SPDX-License-Identifier: MIT */
/* Tests for how the daemon handles client disconnects. */
#include "tests/support/daemon_control.h"
#include "tests/support/replies.h"

enum { MEGABYTE = 1 << 20 };

DAEMON_TEST(half_closed_client_receives_replies, struct daemon_fixture *f)
{
    int client = start_single_node(f);

    send_text(client, "PING\r\nPING two\r\n");
    shutdown(client, SHUT_WR);

    assert_raw_reply(client, "+PONG\r\n");
    assert_raw_reply(client, resp_bulk("two"));
    assert_eof(client);
}

/* Most of the reply is still buffered when the daemon reads EOF from the client. */
DAEMON_TEST(large_reply_is_flushed_after_half_close, struct daemon_fixture *f)
{
    const char *message = make_payload(16 * MEGABYTE);
    int client = start_single_node(f);

    send_text(client, RESP_REQUEST("PING", message));
    send_line(client, "PING");
    shutdown(client, SHUT_WR);

    assert_raw_reply(client, resp_bulk(message));
    assert_received(client, "+PONG");
    assert_eof(client);
}

/* Both clients have sent a FIN by the time that the node replies, but only one of them is still listening. */
DAEMON_TEST(job_reaches_half_closed_client_but_not_closed_one, struct daemon_fixture *f)
{
    int control = START_WITH_CONTROL(f, "--port", "0");
    int half_closed = new_client(f, NODE_A);
    int closed = new_client(f, NODE_A);

    send_text(half_closed, "ADDJOB received x 0 RETRY 0\r\nADDJOB abandoned x 0 RETRY 0\r\nPING\r\n");
    read_until(half_closed, "+PONG\r\n");
    assert_serving(closed);

    assert_ok(control, "freeze A");
    send_line(half_closed, "GETJOB FROM received");
    shutdown(half_closed, SHUT_WR);
    send_line(closed, "GETJOB FROM abandoned");
    close_socket(f, closed);
    assert_ok(control, "thaw A");

    assert_contains(read_to_end(half_closed), "received");
    assert_ok(control, "drain received");
    assert_ok(control, "drain abandoned lost=1");
}

DAEMON_TEST(quit_closes_connection, struct daemon_fixture *f)
{
    int client = start_single_node(f);

    assert_ok(client, "QUIT");
    assert_eof(client);
}

DAEMON_TEST(client_kill_matches_peer_address, struct daemon_fixture *f)
{
    int victim = start_single_node(f);

    assert_serving(victim);
    assert_ok(new_client(f, NODE_A), formatted("CLIENT KILL 127.0.0.1:%d", get_local_port(victim)));

    assert_eof(victim);
}

/* Asserts that the client's node is still running, and stops it. */
static void shut_down_node(int client)
{
    assert_serving(client);
    send_line(client, "SHUTDOWN");
    assert_eof(client);
}

/* SHUTDOWN stops only the node that receives it. The other nodes in the process keep running. */
TEST(process_exits_after_last_node_stops, struct daemon_fixture *f)
{
    START(f, "--port", "0", "--nodes", "3");

    shut_down_node(new_client(f, NODE_A));
    shut_down_node(new_client(f, NODE_C));
    shut_down_node(new_client(f, NODE_B));
    assert_clean_exit(f);
}

TEST(process_of_test_fixture_outlasts_its_nodes, struct daemon_fixture *f)
{
    int control = START_WITH_CONTROL(f, "--port", "0", "--exit-with-parent");

    shut_down_node(new_client(f, NODE_A));

    assert_ok(control, "finish");
}

TEST(first_node_alone_keeps_process_running, struct daemon_fixture *f)
{
    START(f, "--port", "0", "--nodes", "2");

    shut_down_node(new_client(f, NODE_B));
    shut_down_node(new_client(f, NODE_A));
    assert_clean_exit(f);
}

DAEMON_TEST(reports_protocol_error_while_client_sends, struct daemon_fixture *f)
{
    int client = start_single_node(f);

    /* The result is ignored because the daemon may close the connection before everything has been sent. */
    send(client, make_payload(MEGABYTE), MEGABYTE, MSG_NOSIGNAL | MSG_DONTWAIT);

    assert_raw_reply(client, "-ERR Protocol error: too big inline request\r\n");
}

DAEMON_TEST(clients_can_disconnect_at_any_byte, struct daemon_fixture *f)
{
    const char *pipeline = formatted("PING\r\n%sPING\r\n", RESP_REQUEST("GETJOB", "FROM", "q"));

    START(f, "--port", "0");
    for (size_t size = 0; size <= strlen(pipeline); size++) {
        int client = new_client(f, NODE_A);

        send_bytes(client, pipeline, size);
        reset_socket(f, client);
    }

    assert_serving(new_client(f, NODE_A));
}

DAEMON_TEST(reset_connection_is_removed_from_client_list, struct daemon_fixture *f)
{
    int watcher = start_single_node(f);
    int unnamed = new_client(f, NODE_A);
    int named = new_client(f, NODE_A);

    assert_serving(unnamed);
    reset_socket(f, unnamed);
    assert_ok(named, "CLIENT SETNAME departing");
    reset_socket(f, named);

    /* Poll, because the daemon may process the watcher's request before it notices the resets. */
    query_until(watcher, "INFO clients", "connected_clients:1");
    assert_int_equal(count_occurrences(query_text(watcher, "CLIENT LIST"), " cmd="), 1);
}

DAEMON_TEST(disconnect_unblocks_client, struct daemon_fixture *f)
{
    int watcher = start_single_node(f);
    int worker = new_client(f, NODE_A);

    /* The reply to PING shows that the daemon has also read the GETJOB. */
    assert_query(worker, "PING\r\nGETJOB FROM q", "+PONG");
    shutdown(worker, SHUT_WR);
    assert_eof(worker);

    assert_contains(query(watcher, "QSTAT q"), FIELDS("blocked", 0));
}

/* Leaves an ADDJOB blocked on A, which has imported its job from B, and returns the job's ID. */
static const char *fetch_job_of_blocked_addjob(struct daemon_fixture *f, int control, int worker)
{
    int producer = new_client(f, NODE_A);

    assert_query(new_client(f, NODE_C), "PAUSE mail in", "+in");
    assert_query(producer, "PING\r\nADDJOB mail hello 0 RETRY 1", "+PONG");
    query_until(worker, "INFO clients", "blocked_clients:1");
    assert_ok(control, "advance 2s");

    return formatted("D-%.38s", text_after(query(worker, "GETJOB FROM mail"), "D-"));
}

DAEMON_TEST(deleting_job_of_blocked_addjob_fails_check_at_once, struct daemon_fixture *f)
{
    int control = start_paused_cluster(f);
    int worker = new_client(f, NODE_A);
    const char *id = fetch_job_of_blocked_addjob(f, control, worker);

    assert_ok(control, "check finished");
    assert_query(worker, formatted("FASTACK %s", id), "1");

    assert_error(control, "check finished", "FAILED", "a timeout well below its DELAY plus RETRY of 1s");
}

DAEMON_TEST(allow_unfinished_does_not_excuse_node_crash, struct daemon_fixture *f)
{
    int control = start_paused_cluster(f);

    assert_ok(control, "new 3 allow_unfinished=yes");

    int worker = new_client(f, NODE_A);
    const char *id = fetch_job_of_blocked_addjob(f, control, worker);

    assert_query(worker, formatted("FASTACK %s", id), "1");

    assert_error(control, "finish", "FAILED", "a timeout well below its DELAY plus RETRY of 1s");
}

DAEMON_TEST(deleting_job_of_blocked_addjob_crashes_node_on_next_tick, struct daemon_fixture *f)
{
    int control = start_paused_cluster(f);
    int worker = new_client(f, NODE_A);
    const char *id = fetch_job_of_blocked_addjob(f, control, worker);

    assert_query(worker, formatted("ACKJOB %s", id), "1");
    assert_ok(control, "advance 100ms");
    assert_eof(worker);

    assert_ok(control, "restart A");
    assert_error(control, "check finished", "FAILED", id);
    read_until(f->err, "node A is down: a job was deleted");
}

RUN_TESTS
