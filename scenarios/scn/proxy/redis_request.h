/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_REDIS_REQUEST_H
#define SCN_PROXY_REDIS_REQUEST_H

/* Splits a Redis client's byte stream into requests without modifying the input. */

#include "mockd/base/bytes.h"

#include <sys/types.h>

/* A parsed request; must be zero-initialized. `argv` is valid until the next parse or input modification. */
struct redis_request {
    struct bytes *argv;
    size_t argc; /* argument count; 0 for an empty request, which Redis ignores */
    size_t capacity;
    struct buffer line; /* storage for the unquoted arguments of an inline request */
};

/* Parses the first request in `bytes` and returns its size. Returns 0 if the request is incomplete, or -1 on
 * a protocol error, which causes Redis to close the connection. */
ssize_t redis_request_parse(struct redis_request *request, struct bytes bytes);

void redis_request_fini(struct redis_request *request);

#endif
