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
    CRLF_SIZE = 2,
};

void resp_fini(struct resp *resp)
{
    buffer_fini(&resp->in);
    free(resp->argv);
    *resp = (struct resp){0};
}

void resp_feed(struct resp *resp, const void *bytes, size_t size)
{
    struct buffer *in = &resp->in;
    bool is_full = in->capacity - in->size <= size;

    /* Compact the buffer only if at least half has been consumed, which keeps the cost per byte constant. */
    if (is_full && resp->start >= resp_unread_size(resp)) {
        buffer_consume(in, resp->start);
        resp->start = 0;
    }
    buffer_add(in, bytes, size);
}

#define UNBALANCED_QUOTES        "ERR Protocol error: unbalanced quotes in request"
#define INVALID_BULK_LENGTH      "ERR Protocol error: invalid bulk length"
#define INVALID_MULTIBULK_LENGTH "ERR Protocol error: invalid multibulk length"

struct bytes resp_get_invalid_input(const struct resp *resp)
{
    assert(resp->error != NULL);
    if (strcmp(resp->error, UNBALANCED_QUOTES) == 0)
        return bytes_of("\"\r\n");
    return bytes_skip_prefix(buffer_bytes(&resp->in), resp->start);
}

void resp_add_minimal_invalid_input(const struct resp *resp, struct buffer *out)
{
    assert(resp->error != NULL);
    if (resp->error == resp->error_text) {
        buffer_add_text(out, "*1\r\n");
        buffer_add_char(out, resp->in.data[resp->start + resp->at]);
    } else if (strcmp(resp->error, INVALID_BULK_LENGTH) == 0) {
        buffer_add_text(out, "*1\r\n$-1\r\n");
    } else if (strcmp(resp->error, INVALID_MULTIBULK_LENGTH) == 0) {
        buffer_add_text(out, "*x\r\n");
    } else if (strcmp(resp->error, UNBALANCED_QUOTES) == 0) {
        buffer_add_text(out, "\"\r\n");
    } else {
        buffer_printf(out, "%0*d", RESP_LINE_MAX + 1, 0); /* an inline request that is too big */
    }
}

static enum resp_result protocol_error(struct resp *resp, const char *error)
{
    resp->error = error;
    return RESP_ERROR;
}

static inline void add_arg(struct resp *resp, struct bytes arg)
{
    if (resp->argc == resp->capacity)
        resp->argv = array_grow(resp->argv, resp->capacity++, sizeof(*resp->argv));
    resp->argv[resp->argc++] = arg;
}

/* Parses a request that is a line of words, as typed into telnet. */
static enum resp_result parse_inline_request(struct resp *resp)
{
    char *start = resp->in.data + resp->start;
    char *newline = memchr(start, '\n', resp_unread_size(resp));
    struct line_words line = {start, newline};

    if (newline == NULL) {
        if (resp_unread_size(resp) > RESP_LINE_MAX)
            return protocol_error(resp, "ERR Protocol error: too big inline request");
        return RESP_MORE;
    }
    if (newline > start && newline[-1] == '\r')
        line.end--;
    resp->start += (size_t)(newline + 1 - start);

    /* Disque skips two bytes at the end of a line, even after a bare LF (§1.1). */
    if (line.end == newline && resp_unread_size(resp) > 0 && !resp->is_lenient) {
        resp->start++;
        resp->has_skipped_byte = true;
    }

    for (;;) {
        struct bytes word;
        enum line_result result = line_next_word(&line, &word);

        if (result == LINE_END)
            return RESP_REQUEST;
        if (result == LINE_BAD)
            return protocol_error(resp, UNBALANCED_QUOTES);
        if (word.size > 0) /* Disque drops empty inline arguments (S-02) */
            add_arg(resp, word);
    }
}

/* The fast path of parse_length, which takes a third as many instructions. Returns false without consuming
 * anything unless the header is short, complete and valid. */
static inline bool parse_short_length(struct bytes *rest, int64_t max, int64_t *length)
{
    int64_t number = 0;
    size_t i = 1; /* skip the type byte */

    for (; i < rest->size && i < FAST_HEADER_MAX && is_digit(rest->data[i]); i++)
        number = number * 10 + rest->data[i] - '0';
    if (i == 1 || number > max || (i > 2 && rest->data[1] == '0'))
        return false;
    if (i + 1 >= rest->size || memcmp(rest->data + i, "\r\n", CRLF_SIZE) != 0)
        return false;

    *length = number;
    *rest = bytes_skip_prefix(*rest, i + CRLF_SIZE);
    return true;
}

/* Returns true if an integer has a plus sign or a leading zero, which Disque rejects in a length (§1.1). */
static bool is_padded(struct bytes digits)
{
    bool has_leading_zero = digits.size > 1 && digits.data[0] == '0';

    return has_leading_zero || bytes_has_prefix(digits, "+") || bytes_has_prefix(digits, "-0");
}

/* The rest of parse_length. Like Disque, it does not check that a line feed follows the carriage return. */
static enum resp_result parse_any_length(struct resp *resp, struct bytes *rest, int64_t max, int64_t *length,
                                         const char *error)
{
    const char *line_end;
    struct bytes digits;
    size_t header_size;

    line_end = memchr(rest->data, '\r', rest->size < HEADER_MAX ? rest->size : HEADER_MAX);
    if (line_end == NULL) {
        if (rest->size >= HEADER_MAX)
            return protocol_error(resp, error);
        return RESP_MORE;
    }

    digits = (struct bytes){rest->data + 1, (size_t)(line_end - rest->data) - 1};
    header_size = 1 + digits.size + CRLF_SIZE;
    if (rest->size < header_size)
        return RESP_MORE;
    if (digits.size == 0 || !bytes_to_integer(digits, length) || *length > max)
        return protocol_error(resp, error);
    if (is_padded(digits) && !resp->is_lenient)
        return protocol_error(resp, error);

    resp->is_regular = false;
    *rest = bytes_skip_prefix(*rest, header_size);
    return RESP_REQUEST;
}

/* Consumes an array or bulk length header, such as "*3\r\n", from *rest. Returns RESP_REQUEST once the header
 * is complete. Fails with `error` if the length is not an integer or exceeds `max`. */
static inline enum resp_result parse_length(struct resp *resp, struct bytes *rest, int64_t max,
                                            int64_t *length, const char *error)
{
    if (parse_short_length(rest, max, length))
        return RESP_REQUEST;
    return parse_any_length(resp, rest, max, length, error);
}

/* Consumes one bulk string from *rest and adds it to argv. Returns RESP_REQUEST once it is complete. */
static enum resp_result parse_argument(struct resp *resp, struct bytes *rest)
{
    enum resp_result result;
    int64_t size;

    if (rest->size > 0 && rest->data[0] != '$') {
        snprintf(resp->error_text, sizeof(resp->error_text), "ERR Protocol error: expected '$', got '%c'",
                 rest->data[0]);
        return protocol_error(resp, resp->error_text);
    }

    result = parse_length(resp, rest, RESP_BULK_MAX, &size, INVALID_BULK_LENGTH);
    if (result != RESP_REQUEST)
        return result;
    if (size < 0)
        return protocol_error(resp, INVALID_BULK_LENGTH);
    if (rest->size < (size_t)size + CRLF_SIZE)
        return RESP_MORE;

    add_arg(resp, (struct bytes){rest->data, (size_t)size});
    *rest = bytes_skip_prefix(*rest, (size_t)size + CRLF_SIZE);
    return RESP_REQUEST;
}

/* Parses a request that is an array of bulk strings. If the request is incomplete, the next call resumes at
 * the first argument that is missing from argv. */
static enum resp_result parse_multibulk(struct resp *resp)
{
    const char *request = resp->in.data + resp->start;
    struct bytes rest = bytes_skip_prefix(buffer_bytes(&resp->in), resp->start + resp->at);
    enum resp_result result;

    /* argv points into the input buffer, which resp_feed may have moved since the last call. */
    if (request != resp->request) {
        for (size_t i = 0; i < resp->argc; i++)
            resp->argv[i].data = request + (resp->argv[i].data - resp->request);
        resp->request = request;
    }

    if (resp->at == 0) {
        resp->is_regular = true;
        result = parse_length(resp, &rest, RESP_ARGS_MAX, &resp->args_left, INVALID_MULTIBULK_LENGTH);
        if (result != RESP_REQUEST)
            return result;
    }

    while (resp->args_left > 0) {
        resp->at = (size_t)(rest.data - request);
        result = parse_argument(resp, &rest);
        if (result != RESP_REQUEST)
            return result;
        resp->args_left--;
    }

    resp->start = resp->in.size - rest.size;
    resp->at = 0;
    return RESP_REQUEST;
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
    resp->is_regular = false;

    /* Keep the input if it holds the start of another request. */
    if (resp->start < resp->in.size)
        return;
    resp->start = 0;
    resp->in.size = 0;
    if (resp->in.capacity > RETAINED_BYTES_MAX)
        buffer_fini(&resp->in);
}

enum resp_result resp_next_request(struct resp *resp, const struct bytes **argv, size_t *argc)
{
    enum resp_result result;

    if (resp->error != NULL)
        return RESP_ERROR;

    /* Repeat to skip empty requests, such as blank lines. */
    do {
        if (resp->at == 0) /* no request is partly parsed */
            reset_request(resp);
        if (resp->in.size == 0)
            return RESP_MORE;

        if (resp->in.data[resp->start] == '*')
            result = parse_multibulk(resp);
        else
            result = parse_inline_request(resp);
    } while (result == RESP_REQUEST && resp->argc == 0);

    *argv = resp->argv;
    *argc = resp->argc;
    return result;
}
