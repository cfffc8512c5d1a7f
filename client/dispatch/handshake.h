/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_HANDSHAKE_H
#define DISQ_DISPATCH_HANDSHAKE_H

/* Every connection starts with AUTH (if a password is set), CLIENT SETNAME (if a name is set) and HELLO. The
 * HELLO reply provides the node's ID and the node list. The CLIENT SETNAME reply is ignored. */

#include "client/base/conn.h"
#include "client/state/client.h"

/* Buffers HELLO, preceded by the setup commands that the connection needs. Returns 0 or DISQ_NO_MEMORY. */
int disq_handshake_send(const struct disq *client, struct disq_conn *conn, int64_t deadline_us);

/* Buffers only AUTH, for a connection that needs it. Returns 0 or DISQ_NO_MEMORY. */
int disq_handshake_send_auth(const struct disq *client, struct disq_conn *conn, int64_t deadline_us);

/* Handles the reply to one of these commands. Returns 0, or the reason to close the connection. */
int disq_handshake_on_reply(struct disq *client, struct disq_conn *conn, const struct disq_expected *expected,
                            const struct disq_reply *reply);

/* Sets the password for future connections. Returns 0, or DISQ_NO_MEMORY with the password unchanged. */
int disq_set_password(struct disq *client, const char *password);

/* Resends AUTH and HELLO if necessary. Call this before adding a request to the output buffer. */
void disq_handshake_refresh(struct disq *client, struct disq_conn *conn);

/* Records a connection error, unless doing so would hide an authentication failure during discovery. */
void disq_set_connect_error(struct disq *client, const struct disq_node *node, const char *text);

#endif
