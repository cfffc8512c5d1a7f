/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_RESP_H
#define MOCKD_BASE_RESP_H

#include "mockd/base/bytes.h"

/* An incremental parser for RESP requests (§1.1). The parser performs no I/O, and the caller can feed it
 * input in chunks of any size. A zero-initialized parser is ready to use. */
struct resp {
    struct buffer in;
    size_t start;        /* offset of the current request in `in` */
    size_t at;           /* offset of the next argument from `start`, or 0 if not inside an array */
    int64_t args_left;   /* number of arguments left to parse */
    const char *request; /* last known address of the request, used to detect that `in` has moved */
    bool is_regular;     /* true if it is an array, and every header so far had the usual form */

    bool is_lenient;       /* set by the owner to accept bare LFs and padded lengths, unlike Disque */
    bool has_skipped_byte; /* true once a bare LF has cost the next request a byte; the owner may clear it */

    struct bytes *argv; /* arguments of the current request */
    size_t argc;
    size_t capacity; /* largest argc since argv was allocated */

    const char *error; /* error reply, such as "ERR Protocol error: ..."; set on RESP_ERROR */
    char error_text[48];
};

enum {
    RESP_LINE_MAX = 65536,     /* maximum length of an inline request, in bytes */
    RESP_ARGS_MAX = 1048576,   /* maximum number of arguments in a request */
    RESP_BULK_MAX = 536870912, /* maximum length of an argument, in bytes */
    RESP_READ_SIZE = 16384,    /* bytes that Disque reads from one client before serving the next */

    /* Bytes that Disque executes before a failed write tells it that the client has closed the connection. */
    RESP_READ_AHEAD_SIZE = 2 * RESP_READ_SIZE,
};

enum resp_result {
    RESP_REQUEST, /* a complete request was parsed (or, within resp.c, a part of one) */
    RESP_MORE,    /* more input is needed */
    RESP_ERROR,   /* protocol error; all subsequent calls also return RESP_ERROR */
};

void resp_fini(struct resp *resp);

void resp_feed(struct resp *resp, const void *bytes, size_t size);

/* Parses the next request. Empty requests are skipped, so *argc is at least 1. The arguments remain valid
 * until the next call on this parser. */
enum resp_result resp_next_request(struct resp *resp, const struct bytes **argv, size_t *argc);

/* After RESP_REQUEST, returns the request as the client encoded it, if token_parse can read that. Otherwise,
 * as for an inline request, returns no bytes. */
static inline struct bytes resp_get_encoded_request(const struct resp *resp)
{
    if (!resp->is_regular)
        return (struct bytes){0};
    return (struct bytes){resp->request, (size_t)(resp->in.data + resp->start - resp->request)};
}

/* After RESP_ERROR, returns input that reproduces the error on a new connection. This is the client's own
 * input, except for quoting errors, where in-place unescaping has overwritten the original. */
struct bytes resp_get_invalid_input(const struct resp *resp);

/* Like resp_get_invalid_input, but appends input that has at most one of the client's bytes. */
void resp_add_minimal_invalid_input(const struct resp *resp, struct buffer *out);

/* Returns the number of buffered bytes that have not been consumed yet. */
static inline size_t resp_unread_size(const struct resp *resp)
{
    return resp->in.size - resp->start;
}

#endif
