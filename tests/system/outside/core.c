/* SPDX-License-Identifier: MIT */
/* Adds a job on one node and fetches it from another, without sockets, threads, files or system clocks. */
#include "mockd/harness/cluster/cluster.h"
#include "tests/support/durations.h"

#include <stdio.h>
#include <string.h>

int main(void)
{
    struct mockd *cluster = cluster_new(&(struct cluster_options){.options.nodes = 2});
    struct mockd_conn *producer = mockd_connect(cluster, "A");
    struct mockd_conn *consumer = mockd_connect(cluster, "B");
    const char *addjob = "ADDJOB mail hello 0\r\n";
    const char *getjob = "GETJOB FROM mail\r\n";
    char reply[256] = "";

    mockd_send(producer, addjob, strlen(addjob));
    mockd_send(consumer, getjob, strlen(getjob));
    mockd_advance(cluster, 10 * SECONDS);

    mockd_recv(consumer, reply, sizeof(reply) - 1);
    puts(reply);
    cluster_free(cluster);
    return 0;
}
