/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CONN_MEMORY_CONN_H
#define MOCKD_HARNESS_CONN_MEMORY_CONN_H

struct loop;
struct node;
struct mockd_conn;
struct request_handler;

/* Opens an in-memory session that uses no sockets or system calls. Use the connection with mockd_send,
 * mockd_recv and the related functions in mockd.h, and close it with mockd_close. */
struct mockd_conn *memory_conn_open(struct loop *loop, struct node *node, const char *name);

/* Like memory_conn_open, but requests are served by `handler` instead of a node. `handler` is borrowed. */
struct mockd_conn *memory_conn_open_with_handler(struct loop *loop, const struct request_handler *handler);

/* Opens a connection that reaches no node and is never answered. */
struct mockd_conn *memory_conn_open_unanswered(struct loop *loop);

/* Tells the loop's observer about a new connection, even if it never sends a request. */
void memory_conn_report_open(struct mockd_conn *conn);

/* Gives the connection to one of the cluster's own clients. Hides it from the loop's observer, and
 * authenticates it without an AUTH request, which faults and `expect` would count. `resends_addjob` declares
 * that the client resends every ADDJOB that returns no job ID. */
void memory_conn_make_built_in(struct mockd_conn *conn, bool resends_addjob);

/* Returns true if the connection is readable, or will be without any further request. A reply that the node
 * has yet to write, such as that of a blocked command, does not count. */
bool memory_conn_is_reply_in_flight(const struct mockd_conn *conn);

#endif
