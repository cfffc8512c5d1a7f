/* SPDX-License-Identifier: MIT */
#define TEAR_DOWN NULL

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/client_fault.h"
#include "mockd/harness/conn/session.h"
#include "mockd/model/sim/rng.h"
#include "tests/support/cluster_output.h"

static void set_up(void **state)
{
    *state = create_cluster(NULL);
}

TEST(delay_canceled_while_command_is_blocked_has_no_effect, struct mockd *cluster)
{
    struct mockd_conn *worker = connect_client(cluster, "A.worker");

    run_passing_steps(cluster, "fault slow = any on GETJOB : delay 1h");
    send_command(cluster, worker, "GETJOB FROM q");
    run_passing_steps(cluster, LINES("hits slow 1", "cancel slow"));
    run_command(cluster, connect_client(cluster, "A.producer"), "ADDJOB q hello 0");

    assert_contains(receive_text(worker), "hello");
}

TEST(fault_can_be_canceled_after_its_client_disconnects, struct mockd *cluster)
{
    struct mockd_conn *worker = connect_client(cluster, "A.worker");

    run_passing_steps(cluster, "fault fake = any : reply 1");
    send_command(cluster, worker, "GETJOB FROM q");
    run_passing_steps(cluster, "hits fake 1");
    mockd_close(worker);
    run_passing_steps(cluster, LINES("cancel fake", "wait 10s"));
}

static void corrupt_reply(struct session *session, struct client_fault *fault, size_t start)
{
    session->client.out.data[start] = '?';
}

/* The action only edits the reply. mockd must notice by itself that the job did not reach the client. */
TEST(new_action_need_not_report_destroyed_reply, struct mockd *cluster)
{
    static const struct client_fault_action corrupt = {
        .name = "corrupt", .sends_reply = true, .act = corrupt_reply};
    static const char requests[] = "ADDJOB q hello 0 REPLICATE 1 RETRY 0\r\nGETJOB FROM q\r\n";
    struct client_fault_rule rule = {.node = -1,
                                     .client = "",
                                     .probability = PROBABILITY_ONE,
                                     .after = 1,
                                     .times = 1,
                                     .action = &corrupt,
                                     .bytes = bytes_of("")};

    client_fault_add(cluster->loop, &rule, NULL, "fault any after 1 : corrupt");
    send_text(connect_client(cluster, "A.worker"), requests);
    advance(cluster, 0);

    run_passing_steps(cluster, "drain q lost=1");
}

RUN_TESTS
