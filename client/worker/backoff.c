/* SPDX-License-Identifier: MIT */
#include "client/worker/backoff.h"

/* Returns true for an error that retrying cannot fix. */
static bool is_permanent_error(int rc)
{
    switch (rc) {
    case DISQ_NOAUTH:
    case DISQ_INVALID:
    case DISQ_SERVER_ERROR:
    case DISQ_BADID:
        return true;
    default:
        return false;
    }
}

void disq_worker_back_off(struct disq_worker *worker, int rc)
{
    const struct disq *client = worker->client;

    /* A permanent error stops the worker. Save its message, because later calls can replace the client's
     * copy before disq_worker_step returns the error. */
    if (is_permanent_error(rc))
        worker->rc = disq_format_error(worker->error_text, rc, "%s", disq_error_text(client));
    worker->failures++;

    /* Discovery has its own backoff, and a second one would add to it. However, discovery does not pause if
     * the node completes each handshake and then closes the connection. */
    if (rc == DISQ_CANNOT_CONNECT && client->discovery.pause_until_us != 0)
        worker->pause_until_us = client->discovery.pause_until_us;
    else
        worker->pause_until_us =
            client->now_us + disq_settings_backoff_us(&client->settings, worker->failures);
}
