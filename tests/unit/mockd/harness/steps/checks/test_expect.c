/* SPDX-License-Identifier: MIT */
/* Tests how the `expect` step counts requests, and which request it shows when it fails. */
#define TEAR_DOWN NULL

#include "mockd/harness/cluster/recording/recording.h"
#include "tests/support/cluster_output.h"
#include "tests/support/wildcard.h"

static void set_up(void **state)
{
    *state = create_cluster(&(struct mockd_options){.nodes = 3});
}

/* ---- Counting ---- */

static void send_pings_and_qlens(struct mockd *cluster)
{
    send_text(connect_client(cluster, "A"), "PING\r\nQLEN 5\r\nPING\r\nQLEN //\r\n");
    send_text(connect_client(cluster, "B"), "PING\r\nQLEN Mail\r\nQLEN 0\r\n");
    advance(cluster, COMMAND_TIME_US);
}

static void assert_wrong_count(struct mockd *cluster, const char *step, const char *expected,
                               const char *actual)
{
    const struct mockd_outcome *outcome = run_failing_steps(cluster, step);

    assert_string_equal(outcome->message, expected);
    assert_string_equal(outcome->actual, actual);
}

TEST(commands_are_counted, struct mockd *cluster)
{
    send_pings_and_qlens(cluster);
    assert_wrong_count(cluster, "expect A PING", "ping x1 on A", "x2");
    assert_wrong_count(cluster, "expect A ping", "ping x1 on A", "x2");
    assert_wrong_count(cluster, "expect any PING x2", "ping x2 on any node", "x3");
    assert_wrong_count(cluster, "expect B PING x0", "ping x0 on B", "x1; first request: B> PING");

    /* Only a passing step consumes the requests that it matches. */
    run_passing_steps(cluster, "expect B PING");
    run_passing_steps(cluster, "expect B PING x0");
    run_passing_steps(cluster, "expect any PING X2");
    run_passing_steps(cluster, "expect any PING x0");

    assert_int_equal(get_elapsed_us(cluster), COMMAND_TIME_US); /* none of the steps waited */
}

TEST(only_requests_with_matching_arguments_are_counted, struct mockd *cluster)
{
    send_pings_and_qlens(cluster);

    assert_wrong_count(cluster, "expect any QLEN 5 x0", "qlen with these arguments x0 on any node",
                       "x1; first request: A> QLEN 5");
    assert_wrong_count(cluster, "expect A QLEN _ x0", "qlen with these arguments x0 on A",
                       "x2; first request: A> QLEN 5");
    run_passing_steps(cluster, "expect B QLEN 5 x0");
    run_passing_steps(cluster, "expect B QLEN mail x0");
    run_passing_steps(cluster, "expect A QLEN 5 \"6\" x0");

    /* These steps consume one request each, which leaves none. */
    run_passing_steps(cluster, "expect B QLEN Mail");
    run_passing_steps(cluster, "expect B QLEN 0");
    run_passing_steps(cluster, "expect A QLEN // ");
    run_passing_steps(cluster, "expect A QLEN 5");
    run_passing_steps(cluster, "expect A QLEN ... x0");
    run_passing_steps(cluster, "expect A QLEN x0");

    assert_int_equal(get_elapsed_us(cluster), COMMAND_TIME_US); /* none of the steps waited */
}

TEST(step_without_arguments_consumes_only_earlier_requests_to_its_node, struct mockd *cluster)
{
    send_pings_and_qlens(cluster);
    run_passing_steps(cluster, "expect A QLEN x2");
    run_command(cluster, connect_client(cluster, "A"), "QLEN later");

    run_passing_steps(cluster, "expect A QLEN ...");
    run_passing_steps(cluster, "expect B QLEN ... x2");
    run_passing_steps(cluster, "expect A PING ... x2");
}

/* A scan of the recording would parse its requests, and make a test with many steps take quadratic time. */
TEST(step_without_arguments_does_not_scan_recording, struct mockd *cluster)
{
    int request_count = 0;

    send_pings_and_qlens(cluster);
    run_passing_steps(cluster, "expect any PING x3");

    LIST_FOR_EACH (const struct recorded_event, event, &cluster->recording->events, in_list) {
        if (event->kind != RECORDED_REQUEST)
            continue;
        assert_null(event->words);
        request_count++;
    }
    assert_int_equal(request_count, 3 + 4); /* PINGs and QLENs */
}

/* ---- Forbidden requests ---- */

#define ID_1 "D-aaaaaaaa-000000000000000000000001-05a1"
#define ID_2 "D-aaaaaaaa-000000000000000000000002-05a1"

TEST(count_of_0_matches_subset_of_request, struct mockd *cluster)
{
    static const struct {
        const char *request;
        const char *pattern;
    } rows[] = {
        {"GETJOB NOHANG FROM a", "GETJOB FROM a"},
        {"GETJOB NOHANG COUNT 2 FROM x b y", "GETJOB count 2 NOHANG FROM y b"},
        {"GETJOB TIMEOUT 1 FROM x c", "GETJOB _ _ FROM c _"},
        {"GETJOB COUNT 2 TIMEOUT 1 FROM d x", "GETJOB TIMEOUT ... COUNT _ ... d"},
        {"ADDJOB e x 0 TTL 9 ASYNC RETRY 1", "ADDJOB e x 0"},
        {"ADDJOB f x 0 TTL 9 ASYNC RETRY 1", "ADDJOB f _ _ RETRY 1 TTL 9"},
        {"ADDJOB g x 0 TTL 9 ASYNC RETRY 1", "ADDJOB g ... ASYNC TTL _"},
        {"ADDJOB h y 0 TTL 9 RETRY 2", "ADDJOB ... y 0 RETRY 2 TTL 9"},
        {"ADDJOB i x 0 TTL 9 RETRY 3", "ADDJOB i _ RETRY 3 ..."},
        {"ADDJOB j x 0 TTL 9 RETRY 4", "ADDJOB j retry 4"},
        {"ADDJOB k x 0 TTL 9 RETRY 5", "ADDJOB RETRY 5"},
        {"ADDJOB l x 0", "ADDJOB l"},
        {"ADDJOB retry x 0", "ADDJOB retry"},
        {"GETJOB NOHANG COUNT 3 FROM m", "GETJOB FROM m COUNT 3"},
        {"GETJOB NOHANG FROM x n", "GETJOB ... n NOHANG"},
        {"GETJOB NOHANG WITHCOUNTERS FROM o", "GETJOB WITHCOUNTERS"},
        {"ACKJOB " ID_1 " " ID_2, "ACKJOB " ID_2},
        {"NACK " ID_1 " " ID_2, "NACK " ID_2 " " ID_1},
        {"FASTACK " ID_1 " " ID_2, "FASTACK _ " ID_1},
        {"PAUSE i in bcast", "PAUSE i BCAST"},
        {"JSCAN 0 REPLY all QUEUE j", "JSCAN QUEUE j REPLY all"},
        {"CONFIG SET maxclients 100", "CONFIG SET maxclients"},
    };
    struct mockd_conn *conn = connect_client(cluster, "A");

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *forbid = formatted("expect A %s x0", rows[i].pattern);

        run_passing_steps(cluster, forbid);
        send_command(cluster, conn, rows[i].request);
        advance(cluster, 1 * SECONDS);
        assert_starts_with(get_failure(cluster, forbid), "x1; first request: A> ");
    }
}

TEST(count_of_0_fails_for_invalid_option_or_value, struct mockd *cluster)
{
    static const char *const patterns[] = {
        "ADDJOB ... TYPO 1", "ADDJOB q _ _ TYPO 1", "ADDJOB q x TYPO 1",       "ADDJOB q RETRY TYPO",
        "GETJOB ... TYPO",   "PAUSE q TYPO",        "JSCAN STATE queued TYPO",
    };

    for (size_t i = 0; i < ARRAY_LEN(patterns); i++) {
        const char *step = formatted("expect A %s x0", patterns[i]);

        assert_starts_with(run_failing_steps(cluster, step)->message, "\"TYPO\" is no valid option");
    }
    run_passing_steps(cluster, "expect A ADDJOB ... \"TYPO\" 1 x0");
}

TEST(count_of_0_fails_for_word_in_backticks, struct mockd *cluster)
{
    assert_starts_with(run_failing_steps(cluster, "expect A ADDJOB `mail` x0")->message, "\"`mail`\" is no");
    run_passing_steps(cluster, "expect A ADDJOB \"`mail`\" x0");
}

TEST(count_of_0_fails_for_more_words_than_command_takes, struct mockd *cluster)
{
    assert_starts_with(run_failing_steps(cluster, "expect A QLEN my queue x0")->message, "\"queue\" is no");
    run_passing_steps(cluster, LINES("expect A QLEN \"my queue\" x0", "expect A QLEN ... mail x0",
                                     "expect A QLEN mail \"surplus\" x0"));
}

TEST(count_of_0_does_not_print_part_of_password, struct mockd *cluster)
{
    run_passing_steps(cluster, "expect A AUTH two words x0");
}

TEST(broader_step_does_not_excuse_request_from_count_of_0, struct mockd *cluster)
{
    struct mockd_conn *conn = connect_client(cluster, "A");

    run_command(cluster, conn, "ADDJOB a x 0 REPLICATE 1");
    run_command(cluster, conn, "ADDJOB b x 0 RETRY 1 TTL 9");
    run_passing_steps(cluster, LINES("expect A ADDJOB b ... RETRY 1 TTL _", "expect A ADDJOB"));

    assert_contains(get_failure(cluster, "expect A ADDJOB ... REPLICATE 1 x0"), "ADDJOB a x");
    assert_contains(get_failure(cluster, "expect A ADDJOB ... TTL 9 x0"), "ADDJOB b x");
}

TEST(step_that_lists_as_much_excuses_request_from_count_of_0, struct mockd *cluster)
{
    run_command(cluster, connect_client(cluster, "A"), "ADDJOB b x 0 RETRY 1 TTL 9");
    run_passing_steps(cluster, "expect A ADDJOB b ... RETRY 1 TTL _");

    run_passing_steps(cluster, LINES("expect A ADDJOB b ... RETRY 1 TTL _ x0", "expect A ADDJOB RETRY 1 x0",
                                     "expect A ADDJOB b _ _ x0", "expect A ADDJOB x0"));
}

TEST(other_counts_match_exactly, struct mockd *cluster)
{
    run_command(cluster, connect_client(cluster, "A"), "GETJOB NOHANG FROM mail");

    assert_contains(get_failure(cluster, "expect A GETJOB FROM mail"), "x0");
}

/* ---- Requests that have not run ---- */

TEST(request_counts_once_its_last_byte_has_arrived, struct mockd *cluster)
{
    struct mockd_conn *conn = connect_client(cluster, "A");

    run_passing_steps(cluster, "freeze A");
    send_text(conn, "TYPO\r\nPING\r\n*1\r\n$4\r\nPI");
    run_passing_steps(cluster, LINES("expect A PING", "expect A PING x0"));

    send_text(conn, "NG\r\n");
    run_passing_steps(cluster, LINES("expect A PING", "thaw A", "wait 1s", "expect A PING x0"));
}

TEST(count_is_unknown_while_node_has_stopped_taking_input, struct mockd *cluster)
{
    struct mockd_conn *conn = connect_client(cluster, "A");

    run_passing_steps(cluster, "freeze A");
    for (size_t size = 0; size < SESSION_WAITING_MAX; size += strlen("PING\r\n"))
        send_text(conn, "PING\r\n");

    assert_contains(get_failure(cluster, "expect A QLEN x0"), "too much unread input");
    run_passing_steps(cluster, "expect B QLEN x0");
}

TEST(recording_comments_out_step_that_a_replay_cannot_satisfy, struct mockd *cluster)
{
    struct mockd_conn *conn = connect_client(cluster, "A");

    run_passing_steps(cluster, LINES("expect A QLEN x0", "fault A on PING : hang"));
    send_text(conn, "PING\r\nPING\r\n");
    run_passing_steps(cluster, "expect A PING x2");
    char *transcript = mockd_transcript(cluster);

    assert_contains(transcript, "\nexpect A QLEN x0\n");
    assert_contains(transcript, "\n# expect A PING x2\n");
    free(transcript);
}

/* ---- The closest request ---- */

/* Sends an inline request on a new connection, and checks that the node replies. */
static void send_request(struct mockd *cluster, const char *node, const char *request)
{
    struct mockd_conn *conn = connect_client(cluster, node);

    run_command(cluster, conn, request);
    mockd_close(conn);
}

TEST(closest_request_follows_count, struct mockd *cluster)
{
    send_request(cluster, "A", "ADDJOB q x 0 REPLICATE 2");
    send_request(cluster, "A", "ADDJOB q y 0 REPLICATE 3");

    assert_string_equal(get_failure(cluster, "expect any ADDJOB q ... REPLICATE 3 x2"),
                        "x1; closest other request: A> ADDJOB q x 0 REPLICATE 2");
}

TEST(right_queue_outranks_right_options, struct mockd *cluster)
{
    send_request(cluster, "A", "ADDJOB mail x 0");
    send_request(cluster, "A", "ADDJOB sms x 0 REPLICATE 3 RETRY 7");

    assert_contains(get_failure(cluster, "expect A ADDJOB mail ... REPLICATE 3 RETRY 7"), "ADDJOB mail x 0");
}

TEST(options_rank_requests_for_same_queue, struct mockd *cluster)
{
    send_request(cluster, "A", "ADDJOB mail first 0 RETRY 8");
    send_request(cluster, "A", "ADDJOB mail second 0");

    assert_contains(get_failure(cluster, "expect A ADDJOB mail ... RETRY 7"), "ADDJOB mail first");
}

TEST(latest_request_wins_tie, struct mockd *cluster)
{
    send_request(cluster, "A", "ADDJOB mail first 0");
    send_request(cluster, "A", "ADDJOB mail second 0");

    assert_contains(get_failure(cluster, "expect A ADDJOB mail ... RETRY 7"), "ADDJOB mail second");
}

TEST(request_on_another_node_is_shown_with_that_node, struct mockd *cluster)
{
    send_request(cluster, "B", "QLEN mail");
    send_request(cluster, "A", "QLEN sms");

    assert_contains(get_failure(cluster, "expect A QLEN mail"), "B> QLEN mail");
}

TEST(matching_request_is_not_shown, struct mockd *cluster)
{
    send_request(cluster, "A", "QLEN mail");

    assert_string_equal(get_failure(cluster, "expect A QLEN mail x2"), "x1");
}

TEST(consumed_request_is_not_shown, struct mockd *cluster)
{
    send_request(cluster, "A", "QLEN sms");
    run_passing_steps(cluster, "expect A QLEN sms");

    assert_string_equal(get_failure(cluster, "expect A QLEN mail"), "x0");
}

TEST(other_command_is_not_shown, struct mockd *cluster)
{
    send_request(cluster, "A", "QSTAT mail");

    assert_string_equal(get_failure(cluster, "expect A QLEN mail"), "x0");
}

TEST(step_without_arguments_shows_only_count, struct mockd *cluster)
{
    send_request(cluster, "B", "QLEN mail");

    assert_string_equal(get_failure(cluster, "expect A QLEN"), "x0");
}

TEST(step_with_too_many_matches_shows_only_count, struct mockd *cluster)
{
    send_request(cluster, "A", "QLEN mail");
    send_request(cluster, "A", "QLEN mail");
    send_request(cluster, "A", "QLEN sms");

    assert_string_equal(get_failure(cluster, "expect A QLEN mail"), "x2");
}

TEST(password_is_hidden, struct mockd *cluster)
{
    send_request(cluster, "A", "AUTH sesame");
    const char *actual = get_failure(cluster, "expect A AUTH swordfish");

    assert_contains(actual, "A> AUTH ");
    assert_not_contains(actual, "sesame");
}

TEST(binary_argument_is_escaped, struct mockd *cluster)
{
    send_request(cluster, "A", "ADDJOB sms \"a\\x00\\xff\\r\\n\" 0");

    assert_contains(get_failure(cluster, "expect A ADDJOB mail ..."), "ADDJOB sms \"a\\x00\\xff\\r\\n\" 0");
}

TEST(argument_over_64_bytes_is_shortened, struct mockd *cluster)
{
    const char *longest_shown = repeated("0123456789abcdef", 4);

    send_request(cluster, "A", formatted("ADDJOB %s %sx 0", longest_shown, longest_shown));

    assert_contains(get_failure(cluster, "expect A ADDJOB mail ..."),
                    formatted("ADDJOB %s \"%s\"... 0", longest_shown, longest_shown));
}

TEST(request_with_many_arguments_is_shortened, struct mockd *cluster)
{
    const size_t message_size = sizeof((struct mockd_outcome){0}.actual);
    const char *queues = repeated(" sms", message_size / strlen(" sms"));

    send_request(cluster, "A", formatted("GETJOB NOHANG FROM%s", queues));

    assert_matches(get_failure(cluster, "expect A GETJOB ... FROM mail"),
                   "*A> GETJOB NOHANG FROM sms sms*...");
}

/* ---- Waiting ---- */

TEST(within_allows_more_requests, struct mockd *cluster)
{
    send_pings_and_qlens(cluster);
    run_passing_steps(cluster, "expect any PING x2 WITHIN 5s");
    run_passing_steps(cluster, "expect any QLEN _ within 0s");
    assert_int_equal(get_elapsed_us(cluster), COMMAND_TIME_US);
}

TEST(within_does_not_allow_fewer_requests, struct mockd *cluster)
{
    send_pings_and_qlens(cluster);
    assert_wrong_count(cluster, "expect A PING x3 within 5s", "ping x3 on A", "x2");
}

TEST(surplus_requests_do_not_satisfy_later_step, struct mockd *cluster)
{
    send_pings_and_qlens(cluster);
    run_passing_steps(cluster, LINES("expect A PING within 5s", "expect any QLEN _ within 5s"));
    assert_wrong_count(cluster, "expect A PING within 5s", "ping x1 on A", "x0");
    assert_wrong_count(cluster, "expect any QLEN _ within 5s", "qlen with these arguments x1 on any node",
                       "x0");
}

TEST(waiting_step_does_not_count_request_that_another_has_consumed, struct mockd *cluster)
{
    struct mockd_conn *conn = connect_client(cluster, "A");
    struct step_outcome outcome;
    struct mockd_step *waiting = mockd_step_parse(cluster, "expect A QLEN mail x2 within 1s", &outcome);

    run_command(cluster, conn, "QLEN mail");
    assert_int_equal(mockd_step_run(cluster, waiting, &outcome), MOCKD_AGAIN);
    run_passing_steps(cluster, "expect A QLEN mail");

    run_command(cluster, conn, "QLEN mail");
    assert_int_equal(mockd_step_run(cluster, waiting, &outcome), MOCKD_AGAIN);
    run_command(cluster, conn, "QLEN mail");
    assert_int_equal(mockd_step_run(cluster, waiting, &outcome), 0);
    mockd_step_free(waiting);
}

RUN_TESTS
