/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_DAEMON_WEB_H
#define MOCKD_HOST_DAEMON_WEB_H

/* The web UI (--web), which displays a running cluster's events live and lets the user run steps. */

#include "mockd/host/daemon/instance.h"

/* Starts the web UI on the configured port. On failure, writes a message to `error` and returns false. */
bool web_start(struct instance *instance, char error[NODE_PORTS_ERROR_SIZE]);

/* Sends an event log line to every stream, and keeps it for the pages. */
void web_publish(struct instance *instance, const char *event);

/* Ends every event stream and frees the backlog. Call this when the cluster is replaced, so that the pages
 * start over, and when the instance stops. */
void web_end_events(struct instance *instance);

/* The web UI's HTML, which page.cmake generates from mockd/web. */
extern const unsigned char page_html[];
extern const size_t page_size;

#endif
