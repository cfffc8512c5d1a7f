/* SPDX-License-Identifier: MIT */
/* Tests that each fault in the table of node actions behaves as its row says. */
#include "mockd/cluster/cluster.h"
#include "mockd/cluster/node_action.h"
#include "tests/support/test.h"

#include <stdio.h>

/* Returns the most recent change of a node's state. */
static const struct log_event *get_last_node_event(const struct mockd *cluster)
{
    size_t count;
    const struct log_event *events = log_events(&cluster->log, &count);

    while (count > 0 && events[count - 1].kind != EVENT_NODE)
        count--;
    assert_true(count > 0);
    return &events[count - 1];
}

static void check_fault(const struct node_action *fault)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2, .on_event = ignore_event});
    const struct process *process = &cluster->processes[0];
    int64_t injected_at_us = mockd_now_us(cluster);
    char line[32];

    assert_false(fault->is_in_effect(process));
    snprintf(line, sizeof(line), "%s A%s", fault->name, fault->undo_argument != NULL ? " +3s" : "");
    assert_int_equal(mockd_step(cluster, line, NULL), 0);
    assert_true(fault->is_in_effect(process));
    assert_ptr_equal(node_outage_begun_by(get_last_node_event(cluster)), fault->outage);

    assert_int_equal(mockd_step(cluster, "wait 1s", NULL), 0);
    assert_int_equal(cluster_is_fault_free_since(cluster, mockd_now_us(cluster)), !fault->excuses_redelivery);

    assert_int_equal(mockd_step(cluster, "settle\nwait 1s", NULL), 0);
    assert_false(fault->is_in_effect(process));
    assert_int_equal(node_outage_is_ended_by(get_last_node_event(cluster)), fault->outage != NULL);
    assert_int_equal(cluster_is_fault_free_since(cluster, injected_at_us + 1), !fault->excuses_redelivery);
    assert_true(cluster_is_fault_free_since(cluster, mockd_now_us(cluster)));

    mockd_free(cluster);
}

TEST_NO_FIXTURE(every_fault_matches_its_row)
{
    int checked = 0;

    for (size_t i = 0; i < node_action_count; i++) {
        if (node_actions[i].undo != NULL) {
            check_fault(&node_actions[i]);
            checked++;
        }
    }
    assert_true(checked > 0);
}

RUN_TESTS
