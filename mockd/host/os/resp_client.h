/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_OS_RESP_CLIENT_H
#define MOCKD_HOST_OS_RESP_CLIENT_H

/* A blocking connection to a port of mockd on 127.0.0.1. */

#include "mockd/base/lang/value.h"

enum resp_client_status {
    RESP_CLIENT_REPLY,
    RESP_CLIENT_TIMEOUT,
    RESP_CLIENT_CLOSED,
    RESP_CLIENT_RESET,
};

enum { RESP_CLIENT_NO_TIMEOUT = -1 };

struct resp_client {
    int fd;
    struct buffer input; /* received, but not yet parsed */
};

/* Returns 0 or an errno value. Call resp_client_close only after a success. */
int resp_client_connect(struct resp_client *client, int port);
void resp_client_close(struct resp_client *client);

/* Sends an encoded request. A broken connection shows in the next read. */
void resp_client_send(struct resp_client *client, struct bytes request);

/* Sends a line to the control port, which splits it into words as it would a step. */
void resp_client_send_line(struct resp_client *client, struct bytes line);

/* Reads one reply into `arena`, unless nothing arrives for `timeout_ms`. */
enum resp_client_status resp_client_read(struct resp_client *client, int timeout_ms, struct arena *arena,
                                         struct value *reply);

#endif
