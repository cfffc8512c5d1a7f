/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_REDIS_REQUEST_H
#define SCN_PROXY_REDIS_REQUEST_H

/* Finds the requests in what a client sends to Redis, without changing a byte of it. */

#include "mockd/base/bytes.h"

#include <sys/types.h>

/* The words of a request. All zero at first; they are valid until the next call, and while the bytes are. */
struct redis_request {
    struct bytes *argv;
    size_t argc; /* 0: an empty request, which gets no reply */
    size_t capacity;
    struct buffer line; /* an inline request, whose quotes are removed */
};

/* Reads the first request in the bytes. Returns its size; 0 if it is not complete; or -1 if Redis will refuse
 * it, and close the connection. */
ssize_t redis_request_read(struct redis_request *request, struct bytes bytes);

void redis_request_fini(struct redis_request *request);

#endif
