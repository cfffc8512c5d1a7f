/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_DIRECTORY_H
#define MOCKD_REAL_DIRECTORY_H

/* Removes a node's directory and the files in it. The host does that when it ends the process, and the
 * preloaded library does it if the host has been killed. */
void directory_remove(const char *path);

#endif
