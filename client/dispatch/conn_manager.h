/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_CONN_MANAGER_H
#define DISQ_DISPATCH_CONN_MANAGER_H

/* All connections of a client. They are dialled and served here, and closed nowhere else but in disq_free, so
 * that no pointer to a closed one is left. */

#include "client/state/client.h"

/* Starts to connect to a node that has no connection. Its addresses are tried one after the other until one
 * replies to HELLO or the deadline is over. 0: node->conn is set. DISQ_AGAIN: its name is being resolved.
 * Otherwise the node is not dialled again for a while. */
int disq_conns_dial(struct disq *client, struct disq_node *node, int64_t deadline_us);

/* Sends HELLO to a node: on its idle connection, or on a new one. Not called if it is busy. 0, or the error.
 */
int disq_conns_ask(struct disq *client, struct disq_node *node, int64_t deadline_us);

/* Receives, handles replies and checks deadlines. May close and free the connection. */
void disq_conns_serve(struct disq *client, struct disq_conn *conn);

/* Sends the output of all connections. False if a connection was lost. */
bool disq_conns_flush(struct disq *client);

/* Closes and frees a connection. Requests without a reply learn why. */
void disq_conns_drop(struct disq *client, struct disq_conn *conn, int why);

/* True if the node has a connection that can be used now. Checks first whether an idle connection is still
 * alive, since a request on a dead one could be lost; closes it if not. */
bool disq_conns_check_ready(struct disq *client, struct disq_node *node);

/* Sets the password for later connections. 0; or DISQ_NO_MEMORY, and the old one stays. */
int disq_set_password(struct disq *client, const char *password);

/* Call before a request is added to the output: sends AUTH and HELLO again if necessary. */
void disq_conns_refresh(struct disq *client, struct disq_conn *conn);

#endif
