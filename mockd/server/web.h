/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_WEB_H
#define MOCKD_SERVER_WEB_H

/* The page of a running cluster (--web): it draws events as they happen, and runs steps. */

#include "mockd/server/service.h"

/* Serves the page at the port in the settings. Returns false, with a reason in `error`, if that fails. */
bool web_start(struct service *service, char error[NODE_PORTS_ERROR_SIZE]);

/* Sends an event of the cluster to all pages. NULL: another cluster is about to begin. */
void web_publish(struct service *service, const char *event);

/* The page: mockd/html with the files web.* of this folder. Made by page.cmake. */
extern const unsigned char page_html[];
extern const size_t page_size;

#endif
