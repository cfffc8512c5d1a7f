/* SPDX-License-Identifier: MIT */
/* Tests that each fault in the table of node actions behaves as its row says. */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/node_action.h"
#include "tests/support/cluster.h"

/* Calls `check` for each fault, with a new cluster in which that fault has just been injected into node A. */
static void for_each_fault(void (*check)(struct mockd *cluster, const struct node_action *fault))
{
    int checked = 0;

    for (size_t i = 0; i < node_action_count; i++) {
        const struct node_action *action = &node_actions[i];

        if (action->undo == NULL)
            continue; /* not a fault */

        struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2, .on_event = ignore_event});
        const char *argument = action->undo_argument != NULL ? " +3s" : ""; /* `skew` needs an offset */

        assert_false(action->is_in_effect(&cluster->processes[NODE_A]));
        run_passing_steps(cluster, formatted("%s A%s", action->name, argument));
        check(cluster, action);
        mockd_free(cluster);
        checked++;
    }
    assert_true(checked > 0);
}

static void assert_fault_lasts_until_settle(struct mockd *cluster, const struct node_action *fault)
{
    assert_true(fault->is_in_effect(&cluster->processes[NODE_A]));

    run_passing_steps(cluster, "wait 1s");
    assert_true(fault->is_in_effect(&cluster->processes[NODE_A]));

    run_passing_steps(cluster, LINES("settle", "wait 1s"));
    assert_false(fault->is_in_effect(&cluster->processes[NODE_A]));
}

TEST_NO_FIXTURE(every_fault_lasts_until_settle)
{
    for_each_fault(assert_fault_lasts_until_settle);
}

static void assert_disruption_is_tracked(struct mockd *cluster, const struct node_action *fault)
{
    bool is_harmless = !fault->excuses_redelivery;
    int64_t after_injection_us = mockd_now_us(cluster) + 1;

    run_passing_steps(cluster, "wait 1s");
    assert_int_equal(cluster_is_fault_free_since(cluster, mockd_now_us(cluster)), is_harmless);

    /* Once the fault is cleared, it affects only the periods that overlap it. */
    run_passing_steps(cluster, LINES("settle", "wait 1s"));
    assert_int_equal(cluster_is_fault_free_since(cluster, after_injection_us), is_harmless);
    assert_true(cluster_is_fault_free_since(cluster, mockd_now_us(cluster)));
}

TEST_NO_FIXTURE(only_faults_that_excuse_redelivery_count_as_disruptions)
{
    for_each_fault(assert_disruption_is_tracked);
}

static void record_accepting(void *has_accepted, int index, bool is_accepting)
{
    if (is_accepting)
        *(bool *)has_accepted = true;
}

/* A client in another thread or process can connect while a port is open, however briefly. */
TEST_NO_FIXTURE(refuse_and_ignore_replace_each_other_without_accepting)
{
    struct mockd *cluster = create_cluster(&(struct mockd_options){.nodes = 1});
    bool has_accepted = false;

    cluster->on_accepting = record_accepting;
    cluster->accepting_ctx = &has_accepted;

    run_passing_steps(cluster, LINES("refuse A", "refuse A", "ignore A", "ignore A", "refuse A"));
    assert_false(has_accepted);

    run_passing_steps(cluster, "accept A");
    assert_true(has_accepted);
}

RUN_TESTS
