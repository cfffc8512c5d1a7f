/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_NET_PEER_OWNER_H
#define MOCKD_HOST_NET_PEER_OWNER_H

/* Finds the service at the other end of a TCP connection. The kernel's socket diagnostics give the inode of
 * the client's socket, and /proc shows which process has it open. */

struct loop;

/* Returns the name of the service that has opened the accepted connection `fd`, or "" if none has. If
 * permission to find out is denied, it also calls services_record_hidden, which fails the test. */
const char *peer_owner_find_service(struct loop *loop, int fd);

#endif
