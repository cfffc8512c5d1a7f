/* SPDX-License-Identifier: MIT */
/* Arguments point into the input buffer to avoid copying. Quoted arguments are unescaped in place. */
#include "mockd/base/resp.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    RETAINED_BYTES_MAX = 65536, /* largest input buffer retained between requests */
    RETAINED_ARGS_MAX = 1024,   /* largest argv capacity retained between requests */
    HEADER_MAX = 32,            /* maximum size of a length header, in bytes */
    FAST_HEADER_MAX = 10,       /* maximum header size for the fast path, excluding CRLF */
};

void resp_fini(struct resp *resp)
{
    buffer_fini(&resp->in);
    free(resp->argv);
    *resp = (struct resp){0};
}

/* Compacts a full buffer only if at least half has been consumed, which keeps the cost per byte constant. */
void resp_feed(struct resp *resp, const void *bytes, size_t size)
{
    struct buffer *in = &resp->in;

    if (in->capacity - in->size <= size && resp->start >= in->size - resp->start) {
        buffer_consume(in, resp->start);
        resp->start = 0;
    }
    buffer_add(in, bytes, size);
}

#define UNBALANCED_QUOTES "ERR Protocol error: unbalanced quotes in request"

struct bytes resp_get_invalid_input(const struct resp *resp)
{
    assert(resp->error != NULL);
    if (strcmp(resp->error, UNBALANCED_QUOTES) == 0)
        return bytes_of("\"\r\n");
    return bytes_skip_prefix(buffer_bytes(&resp->in), resp->start);
}

static enum resp_result protocol_error(struct resp *resp, const char *error)
{
    resp->error = error;
    return RESP_ERROR;
}

static void add_arg(struct resp *resp, struct bytes arg)
{
    if (resp->argc == resp->capacity) {
        resp->capacity = resp->capacity < 16 ? 16 : resp->capacity * 2;
        resp->argv = xrealloc(resp->argv, resp->capacity * sizeof(*resp->argv));
    }
    resp->argv[resp->argc++] = arg;
}

static enum resp_result parse_inline_request(struct resp *resp)
{
    char *start = resp->in.data + resp->start, *end = memchr(start, '\n', resp_unread_size(resp));
    struct line_words line = {start, end};
    enum line_result next;
    struct bytes word;

    if (end == NULL)
        return resp_unread_size(resp) <= RESP_LINE_MAX
                   ? RESP_MORE
                   : protocol_error(resp, "ERR Protocol error: too big inline request");
    if (end > start && end[-1] == '\r')
        line.end--;
    while ((next = line_next_word(&line, &word)) == LINE_WORD)
        if (word.size > 0) /* Disque drops empty inline arguments (S-02) */
            add_arg(resp, word);
    resp->start += (size_t)(end + 1 - start);
    return next == LINE_END ? RESP_REQUEST : protocol_error(resp, UNBALANCED_QUOTES);
}

/* Parses an array or bulk length header, such as "*3\r\n", into *count. */
static enum resp_result parse_length(struct resp *resp, struct bytes *rest, int64_t max, int64_t *count,
                                     const char *error)
{
    int64_t sum = 0;
    const char *end;
    struct bytes digits;
    size_t i = 1;

    /* Fast path for short, well-formed headers. It takes a third as many instructions as the code below. */
    for (; i < rest->size && i < FAST_HEADER_MAX && rest->data[i] >= '0' && rest->data[i] <= '9'; i++)
        sum = sum * 10 + rest->data[i] - '0';
    if (i > 1 && i + 1 < rest->size && rest->data[i] == '\r' && sum <= max) {
        *count = sum;
        *rest = bytes_skip_prefix(*rest, i + 2);
        return RESP_REQUEST;
    }
    end = memchr(rest->data, '\r', rest->size < HEADER_MAX ? rest->size : HEADER_MAX);
    digits = (struct bytes){rest->data + 1, end != NULL ? (size_t)(end - rest->data - 1) : 0};
    if (end == NULL ? rest->size < HEADER_MAX : digits.size + 3 > rest->size)
        return RESP_MORE;
    if (digits.size == 0 || !bytes_to_integer(digits, count) || *count > max)
        return protocol_error(resp, error);
    *rest = bytes_skip_prefix(*rest, digits.size + 3);
    return RESP_REQUEST;
}

/* Parses the arguments received so far, first adjusting argv if the input buffer has moved. */
static enum resp_result parse_multibulk(struct resp *resp)
{
    const char *request = resp->in.data + resp->start;
    struct bytes rest = bytes_skip_prefix(buffer_bytes(&resp->in), resp->start + resp->at);
    enum resp_result result = RESP_REQUEST;
    int64_t size;

    for (size_t i = 0; resp->request != request && i < resp->argc; i++)
        resp->argv[i].data = request + (resp->argv[i].data - resp->request);
    resp->request = request;
    if (resp->at == 0)
        result = parse_length(resp, &rest, RESP_ARGS_MAX, &resp->args_left,
                              "ERR Protocol error: invalid multibulk length");
    while (result == RESP_REQUEST && resp->args_left > 0) {
        resp->at = (size_t)(rest.data - request);
        if (rest.size > 0 && rest.data[0] != '$') {
            snprintf(resp->error_text, sizeof(resp->error_text), "ERR Protocol error: expected '$', got '%c'",
                     rest.data[0]);
            return protocol_error(resp, resp->error_text);
        }
        result = parse_length(resp, &rest, RESP_BULK_MAX, &size, "ERR Protocol error: invalid bulk length");
        if (result != RESP_REQUEST)
            return result;
        if (size < 0)
            return protocol_error(resp, "ERR Protocol error: invalid bulk length");
        if (rest.size < (size_t)size + 2)
            return RESP_MORE;
        add_arg(resp, (struct bytes){rest.data, (size_t)size});
        rest = bytes_skip_prefix(rest, (size_t)size + 2);
        resp->args_left--;
    }
    if (result == RESP_REQUEST) {
        resp->start = resp->in.size - rest.size;
        resp->at = 0;
    }
    return result;
}

/* Resets the parser for the next request. Buffers are reused unless they have grown too large. */
static void reset_request(struct resp *resp)
{
    if (resp->capacity > RETAINED_ARGS_MAX) {
        free(resp->argv);
        resp->argv = NULL;
        resp->capacity = 0;
    }
    resp->argc = 0;
    if (resp->start < resp->in.size)
        return;
    resp->start = resp->in.size = 0;
    if (resp->in.capacity > RETAINED_BYTES_MAX)
        buffer_fini(&resp->in);
}

enum resp_result resp_next_request(struct resp *resp, const struct bytes **argv, size_t *argc)
{
    enum resp_result result;

    if (resp->error != NULL)
        return RESP_ERROR;
    do {
        if (resp->at == 0)
            reset_request(resp);
        if (resp->in.size == 0)
            return RESP_MORE;
        result = resp->in.data[resp->start] == '*' ? parse_multibulk(resp) : parse_inline_request(resp);
    } while (result == RESP_REQUEST && resp->argc == 0);
    *argv = resp->argv;
    *argc = resp->argc;
    return result;
}
