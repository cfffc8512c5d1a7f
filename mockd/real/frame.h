/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_FRAME_H
#define MOCKD_REAL_FRAME_H

/* Sends and receives the frames of protocol.h on a blocking socket. These functions make raw system calls,
 * because libc's are overridden at both ends: by libmockd-clock and by the preloaded library. */

#include "mockd/base/bytes.h"

/* Returns false if the other end has closed the socket, or a timeout has expired. */
bool frame_send(int fd, struct bytes records);

/* Appends the records of the next frame to `records`. Returns false as frame_send does. */
bool frame_receive(int fd, struct buffer *records);

#endif
