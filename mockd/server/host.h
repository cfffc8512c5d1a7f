/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_HOST_H
#define MOCKD_SERVER_HOST_H

#include <stdint.h>

struct event_base;
struct loop;

typedef void host_set_clock(int64_t now_us, uint64_t seed);

/* Runs a cluster's loop on sockets and in real time, through libevent. It belongs to the loop, and is made by
 * the first of these functions, so a cluster without sockets makes no system call. */
struct host;

/* Returns NULL, or an error message if libev's functions of the same names override libevent's. */
const char *host_check_libevent(void);

/* Returns libevent's base. */
struct event_base *host_base(struct loop *loop);

/* Serves the cluster until host_stop. */
void host_serve(struct loop *loop);
void host_stop(struct loop *loop);

/* Serves the cluster whenever the program runs this base, which is borrowed. Call it before the cluster has
 * any socket, and before its clock begins. With set_clock, begins the virtual time that all in the base
 * share: see serve.h. Returns NULL, or why that is impossible. */
const char *host_attach(struct loop *loop, struct event_base *base, host_set_clock *set_clock, uint64_t seed);

/* Call it after reading from a client. Without TCP_NODELAY, its system holds more bytes back until the last
 * ones are acknowledged, which takes up to 40 ms of real time. If time jumps, that is too long. */
void host_set_quickack(struct loop *loop, int fd);

/* Call it first in each callback of libevent. Moves the cluster's time to the present, and has the cluster
 * served once libevent's other callbacks have run. */
void host_enter(struct loop *loop);

#endif
