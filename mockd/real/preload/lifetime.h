/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_PRELOAD_LIFETIME_H
#define MOCKD_REAL_PRELOAD_LIFETIME_H

/* Ties the process to the host's end of its input socket. Once that is closed, for example because the test
 * was killed, a thread removes the node's directory and kills the process and its children, whatever Disque
 * is doing. */

/* Closes the descriptors that the process inherited, creates and enters the node's directory, and starts that
 * thread. Returns the directory's path. */
const char *lifetime_begin(void);

/* Does the same as that thread. */
[[noreturn]] void lifetime_await_end(void);

#endif
