/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/redis_request.h"

#include <stdlib.h>

enum {
    LINE_MAX_BYTES = 65536,
    ARGS_MAX = 1048576, /* Redis allows more after AUTH; larger requests are forwarded unparsed */
};

static void add_argument(struct redis_request *request, struct bytes word)
{
    if (request->argc == request->capacity) {
        request->capacity = request->capacity > 0 ? 2 * request->capacity : 8;
        request->argv = xrealloc(request->argv, request->capacity * sizeof(*request->argv));
    }
    request->argv[request->argc++] = word;
}

/* Parses a length line that starts with `type`. Returns 1 on success, 0 if incomplete or -1 if invalid. */
static int parse_length(struct bytes *rest, char type, int64_t *number)
{
    const char *end = memmem(rest->data, rest->size, "\r\n", 2);
    struct bytes digits;

    if (rest->size > 0 && rest->data[0] != type)
        return -1;
    if (end == NULL)
        return rest->size > LINE_MAX_BYTES ? -1 : 0;
    digits = (struct bytes){rest->data + 1, (size_t)(end - rest->data) - 1};
    *rest = bytes_skip_prefix(*rest, digits.size + 3);
    return digits.size > 0 && bytes_to_integer(digits, number) ? 1 : -1;
}

static ssize_t parse_multibulk(struct redis_request *request, struct bytes bytes)
{
    struct bytes rest = bytes;
    int64_t count, size;
    int rc = parse_length(&rest, '*', &count);

    if (rc <= 0 || count > ARGS_MAX)
        return rc <= 0 ? rc : -1;
    for (; count > 0; count--) {
        rc = parse_length(&rest, '$', &size);
        if (rc <= 0 || size < 0)
            return rc <= 0 ? rc : -1;
        if (rest.size < 2 || rest.size - 2 < (size_t)size)
            return 0;
        add_argument(request, (struct bytes){rest.data, (size_t)size});
        rest = bytes_skip_prefix(rest, (size_t)size + 2);
    }
    return (ssize_t)(bytes.size - rest.size);
}

/* Parses an inline request, which is a single line of space-separated arguments. */
static ssize_t parse_inline(struct redis_request *request, struct bytes bytes)
{
    const char *end = memchr(bytes.data, '\n', bytes.size);
    struct line_words words;
    enum line_result result;
    struct bytes word;

    if (end == NULL)
        return bytes.size > LINE_MAX_BYTES ? -1 : 0;
    request->line.size = 0;
    buffer_add(&request->line, bytes.data, (size_t)(end - bytes.data));
    if (memchr(request->line.data, '\0', request->line.size) != NULL)
        return -1;
    words = (struct line_words){request->line.data, request->line.data + request->line.size};
    while ((result = line_next_word(&words, &word)) == LINE_WORD)
        add_argument(request, word);
    return result == LINE_END ? end + 1 - bytes.data : -1;
}

ssize_t redis_request_parse(struct redis_request *request, struct bytes bytes)
{
    request->argc = 0;
    if (bytes.size == 0)
        return 0;
    return bytes.data[0] == '*' ? parse_multibulk(request, bytes) : parse_inline(request, bytes);
}

void redis_request_fini(struct redis_request *request)
{
    free(request->argv);
    buffer_fini(&request->line);
    *request = (struct redis_request){0};
}
