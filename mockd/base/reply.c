/* SPDX-License-Identifier: MIT */
#include "mockd/base/reply.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum { HEADER_MAX = 24 };

void reply_status_bytes(struct buffer *out, struct bytes text)
{
    char *line = buffer_reserve(out, text.size + 3);

    line[0] = '+';
    memcpy(line + 1, text.data, text.size);
    memcpy(line + 1 + text.size, "\r\n", 2);
    out->size += text.size + 3;
}

void reply_status(struct buffer *out, const char *text)
{
    reply_status_bytes(out, bytes_of(text));
}

void reply_error_bytes(struct buffer *out, struct bytes line)
{
    size_t at = out->size;

    buffer_add_char(out, '-');
    buffer_add_bytes(out, line);
    for (size_t i = at; i < out->size; i++)
        if (out->data[i] == '\r' || out->data[i] == '\n')
            out->data[i] = ' ';
    buffer_add_text(out, "\r\n");
}

void reply_error(struct buffer *out, const char *format, ...)
{
    struct buffer line = {0};
    va_list args;

    va_start(args, format);
    buffer_vprintf(&line, format, args);
    va_end(args);
    reply_error_bytes(out, buffer_bytes(&line));
    buffer_fini(&line);
}

/* Formats a RESP header such as "*3\r\n" and returns its length. This avoids snprintf, which takes longer
 * than executing most commands. */
static size_t format_header(char header[HEADER_MAX], char type, int64_t value)
{
    char digits[HEADER_MAX];
    uint64_t rest = value < 0 ? -(uint64_t)value : (uint64_t)value;
    size_t count = 0, size = 0;

    if (value >= 0 && value < 10) { /* fast path for a single digit */
        memcpy(header, (char[]){type, (char)('0' + value), '\r', '\n'}, 4);
        return 4;
    }
    do
        digits[count++] = (char)('0' + rest % 10);
    while ((rest /= 10) > 0);
    header[size++] = type;
    if (value < 0)
        header[size++] = '-';
    while (count > 0)
        header[size++] = digits[--count];
    header[size++] = '\r';
    header[size++] = '\n';
    return size;
}

void reply_integer(struct buffer *out, int64_t value)
{
    out->size += format_header(buffer_reserve(out, HEADER_MAX), ':', value);
}

void reply_bulk(struct buffer *out, struct bytes bytes)
{
    char *end;

    out->size += format_header(buffer_reserve(out, HEADER_MAX), '$', (int64_t)bytes.size);
    end = buffer_reserve(out, bytes.size + 2);
    if (bytes.size > 0)
        memcpy(end, bytes.data, bytes.size);
    memcpy(end + bytes.size, "\r\n", 2);
    out->size += bytes.size + 2;
}

void reply_text(struct buffer *out, const char *text)
{
    reply_bulk(out, bytes_of(text));
}

void reply_bulk_integer(struct buffer *out, int64_t number)
{
    char text[24];

    snprintf(text, sizeof(text), "%" PRId64, number);
    reply_text(out, text);
}

void reply_nil(struct buffer *out)
{
    buffer_add(out, "$-1\r\n", 5);
}

void reply_nil_array(struct buffer *out)
{
    buffer_add(out, "*-1\r\n", 5);
}

void reply_array(struct buffer *out, size_t count)
{
    out->size += format_header(buffer_reserve(out, HEADER_MAX), '*', (int64_t)count);
}

void reply_insert_array_header(struct buffer *out, size_t at, size_t count)
{
    char header[HEADER_MAX];
    size_t size = format_header(header, '*', (int64_t)count);

    assert(at <= out->size);
    buffer_reserve(out, size);
    memmove(out->data + at + size, out->data + at, out->size - at);
    memcpy(out->data + at, header, size);
    out->size += size;
}

void reply_wrap_in_array(struct buffer *out, size_t at)
{
    struct bytes rest = bytes_skip_prefix(buffer_bytes(out), at);
    size_t count = 0;

    for (; rest.size > 0; count++) {
        ssize_t size = reply_size(rest);

        assert(size > 0);
        rest = bytes_skip_prefix(rest, (size_t)size);
    }
    reply_insert_array_header(out, at, count);
}

void reply_bulk_array(struct buffer *out, const struct bytes *list, size_t count)
{
    reply_array(out, count);
    for (size_t i = 0; i < count; i++)
        reply_bulk(out, list[i]);
}

void reply_lines(struct buffer *out, struct bytes text)
{
    size_t at = out->size, count = 0;

    for (; text.size > 0; count++)
        reply_bulk(out, bytes_next_token(&text, '\n'));
    reply_insert_array_header(out, at, count);
}

void reply_lines_truncated(struct buffer *out, struct bytes text, uint64_t count, const char *gap)
{
    size_t at = out->size, line_count = 0;

    for (struct bytes rest = text; rest.size > 0; line_count++)
        bytes_next_token(&rest, '\n');
    for (size_t i = 0; i < line_count; i++) {
        struct bytes line = bytes_next_token(&text, '\n');

        if (i < count || line_count - i <= count)
            reply_bulk(out, line);
        else if (i == count)
            reply_text(out, gap);
    }
    reply_wrap_in_array(out, at);
}

void reply_add_bytes_field(struct buffer *out, const char *name, struct bytes value)
{
    reply_text(out, name);
    reply_bulk(out, value);
}

void reply_add_text_field(struct buffer *out, const char *name, const char *value)
{
    reply_add_bytes_field(out, name, bytes_of(value));
}

void reply_add_integer_field(struct buffer *out, const char *name, int64_t value)
{
    reply_text(out, name);
    reply_integer(out, value);
}

/* ---- Reply parsing for background clients and transcripts ---- */

enum { CRLF_SIZE = 2 }; /* length of the CRLF terminator */

int token_parse(struct bytes *bytes, struct token *token)
{
    const char *end;
    struct bytes rest;

    if (bytes->size == 0)
        return 0;
    if (memchr("+-:$*", bytes->data[0], 5) == NULL)
        return -1;
    if ((end = memmem(bytes->data, bytes->size, "\r\n", CRLF_SIZE)) == NULL)
        return 0;
    token->type = bytes->data[0];
    token->text = (struct bytes){bytes->data + 1, (size_t)(end - bytes->data) - 1};
    rest = bytes_skip_prefix(*bytes, token->text.size + 1 + CRLF_SIZE);
    if (strchr(":$*", token->type) != NULL &&
        (token->text.size == 0 || !bytes_to_integer(token->text, &token->number)))
        return -1;
    if (token->type == '$' && token->number >= 0) {
        token->text = (struct bytes){rest.data, (size_t)token->number};
        if (rest.size < token->text.size + CRLF_SIZE)
            return 0;
        rest = bytes_skip_prefix(rest, token->text.size + CRLF_SIZE);
    }
    *bytes = rest;
    return 1;
}

ssize_t reply_size(struct bytes bytes)
{
    struct bytes rest = bytes;
    struct token token;

    for (int64_t remaining = 1; remaining > 0; remaining--) {
        int rc = token_parse(&rest, &token);

        if (rc <= 0)
            return rc;
        if (token.type == '*' && token.number > (int64_t)rest.size)
            return 0; /* incomplete, because each element needs at least one byte */
        if (token.type == '*' && token.number > 0)
            remaining += token.number;
    }
    return (ssize_t)(bytes.size - rest.size);
}
