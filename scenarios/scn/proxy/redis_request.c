/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/redis_request.h"

#include <stdlib.h>

enum {
    LINE_MAX_BYTES = 65536,
    ARGS_MAX = 1048576, /* Redis allows more to clients with a password; the rest is then passed on unread */
};

static void add_word(struct redis_request *request, struct bytes word)
{
    if (request->argc == request->capacity) {
        request->capacity = request->capacity > 0 ? 2 * request->capacity : 8;
        request->argv = xrealloc(request->argv, request->capacity * sizeof(*request->argv));
    }
    request->argv[request->argc++] = word;
}

/* Takes the number behind `type` and the end of its line. Returns 1; 0 if it is not complete; or -1. */
static int take_number(struct bytes *rest, char type, int64_t *number)
{
    const char *end = memmem(rest->data, rest->size, "\r\n", 2);
    struct bytes digits;

    if (rest->size > 0 && rest->data[0] != type)
        return -1;
    if (end == NULL)
        return rest->size > LINE_MAX_BYTES ? -1 : 0;
    digits = (struct bytes){rest->data + 1, (size_t)(end - rest->data) - 1};
    *rest = bytes_after(*rest, digits.size + 3);
    return digits.size > 0 && bytes_to_integer(digits, number) ? 1 : -1;
}

static ssize_t read_array(struct redis_request *request, struct bytes bytes)
{
    struct bytes rest = bytes;
    int64_t count, size;
    int rc = take_number(&rest, '*', &count);

    if (rc <= 0 || count > ARGS_MAX)
        return rc <= 0 ? rc : -1;
    for (; count > 0; count--) {
        rc = take_number(&rest, '$', &size);
        if (rc <= 0 || size < 0)
            return rc <= 0 ? rc : -1;
        if (rest.size < 2 || rest.size - 2 < (size_t)size)
            return 0;
        add_word(request, (struct bytes){rest.data, (size_t)size});
        rest = bytes_after(rest, (size_t)size + 2);
    }
    return (ssize_t)(bytes.size - rest.size);
}

/* A line as people type it. */
static ssize_t read_line(struct redis_request *request, struct bytes bytes)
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
        add_word(request, word);
    return result == LINE_END ? end + 1 - bytes.data : -1;
}

ssize_t redis_request_read(struct redis_request *request, struct bytes bytes)
{
    request->argc = 0;
    if (bytes.size == 0)
        return 0;
    return bytes.data[0] == '*' ? read_array(request, bytes) : read_line(request, bytes);
}

void redis_request_fini(struct redis_request *request)
{
    free(request->argv);
    buffer_fini(&request->line);
    *request = (struct redis_request){0};
}
