/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CONTROL_CONTROL_H
#define MOCKD_HARNESS_CONTROL_CONTROL_H

#include "mockd/base/bytes.h"
#include "mockd/harness.h"

struct request_handler;

/* The request handler of the control port. The port speaks RESP, so it works with any Redis client. It
 * accepts scenario steps and the commands listed by `help`. */
struct control;

enum { CONTROL_ERROR_SIZE = 256 };

/* Callbacks that the program hosting the cluster provides to the control port. */
struct control_host {
    void *ctx;

    /* Replaces the cluster (the `new` command). The new cluster reuses the same ports unless `fresh_ports` is
     * set. On failure, keeps the old cluster, writes a message to `error` and returns false. */
    bool (*replace_cluster)(void *ctx, const struct mockd_options *options, bool fresh_ports,
                            char error[CONTROL_ERROR_SIZE]);

    /* Saves the recording to `path` (the `save` command) and writes the file's full path to `result`. On
     * failure, writes an error message to `result` instead and returns false. */
    bool (*save)(void *ctx, const char *path, struct buffer *result);

    /* Returns the port on which the node with the given index serves the helper (the `attach` command). On
     * failure, writes a message to `error` and returns -1. */
    int (*open_helper_port)(void *ctx, int node, char error[CONTROL_ERROR_SIZE]);

    /* Saves the files of a failed test (the `save-failure` command), and appends the text that its fixture
     * prints. Their name comes from the path of the test's `file`, the `test`'s name, and a `key` that tells
     * apart the clusters for which those are equal. Each may contain any bytes. This callback may be NULL. */
    void (*save_failure)(void *ctx, struct bytes file, struct bytes test, struct bytes key,
                         struct buffer *out);
};

/* Creates the handler. `cluster` and `host` are borrowed. `defaults` is copied, and serves both as the
 * current cluster's options and as the defaults for `new`. If `host` is NULL, the commands that need one
 * fail. */
struct control *control_new(struct mockd *cluster, const struct mockd_options *defaults,
                            const struct control_host *host);

/* Closes all control connections and frees the handler. Does nothing if `control` is NULL. */
void control_free(struct control *control);

/* Returns the request handler to use for clients that connect over a socket. */
const struct request_handler *control_get_request_handler(const struct control *control);

/* Opens an in-memory control connection for use with mockd_send, mockd_recv and mockd_close. */
struct mockd_conn *control_connect(struct control *control);

#endif
