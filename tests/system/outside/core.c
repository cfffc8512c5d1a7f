/* SPDX-License-Identifier: MIT */
/* Adds a job on one node and fetches it from another, without sockets, threads, files or system clocks. */
#include "mockd/mockd.h"

#include <stdio.h>

int main(void)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2});
    struct mockd_conn *conns[] = {mockd_connect(cluster, "A"), mockd_connect(cluster, "B")};
    char reply[256] = "";

    mockd_send(conns[0], "ADDJOB mail hello 0\r\n", 21);
    mockd_send(conns[1], "GETJOB FROM mail\r\n", 18);
    mockd_advance(cluster, 10000000);
    mockd_recv(conns[1], reply, sizeof(reply) - 1);
    puts(reply);
    return mockd_free(cluster) != 0;
}
