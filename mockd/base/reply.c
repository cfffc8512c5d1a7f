/* SPDX-License-Identifier: MIT */
#include "mockd/base/reply.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum {
    HEADER_MAX = 24, /* room for a type byte, a 64-bit integer and CRLF */
    CRLF_SIZE = 2,
};

void reply_status_bytes(struct buffer *out, struct bytes text)
{
    size_t size = 1 + text.size + CRLF_SIZE;
    char *line = buffer_reserve(out, size);

    line[0] = '+';
    memcpy(line + 1, text.data, text.size);
    memcpy(line + 1 + text.size, "\r\n", CRLF_SIZE);
    out->size += size;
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
    [[gnu::cleanup(buffer_fini)]] struct buffer line = {0};
    va_list args;

    va_start(args, format);
    buffer_vprintf(&line, format, args);
    va_end(args);
    reply_error_bytes(out, buffer_bytes(&line));
}

/* Formats a RESP header such as "*3\r\n" and returns its length. This avoids snprintf, which takes longer
 * than executing most commands. */
static size_t format_any_header(char header[HEADER_MAX], char type, int64_t value)
{
    char reversed_digits[HEADER_MAX];
    uint64_t magnitude = value < 0 ? -(uint64_t)value : (uint64_t)value;
    size_t digit_count = 0;
    size_t size = 0;

    do {
        reversed_digits[digit_count++] = (char)('0' + magnitude % 10);
        magnitude /= 10;
    } while (magnitude > 0);

    header[size++] = type;
    if (value < 0)
        header[size++] = '-';
    while (digit_count > 0)
        header[size++] = reversed_digits[--digit_count];
    header[size++] = '\r';
    header[size++] = '\n';
    return size;
}

/* Like format_any_header, with fast paths for the lengths of most strings and arrays. */
static inline size_t format_header(char header[HEADER_MAX], char type, int64_t value)
{
    if (value < 0 || value >= 100)
        return format_any_header(header, type, value);

    header[0] = type;
    if (value < 10) {
        header[1] = (char)('0' + value);
        memcpy(header + 2, "\r\n", CRLF_SIZE);
        return 2 + CRLF_SIZE;
    }
    header[1] = (char)('0' + (unsigned)value / 10);
    header[2] = (char)('0' + (unsigned)value % 10);
    memcpy(header + 3, "\r\n", CRLF_SIZE);
    return 3 + CRLF_SIZE;
}

void reply_integer(struct buffer *out, int64_t value)
{
    out->size += format_header(buffer_reserve(out, HEADER_MAX), ':', value);
}

void reply_bulk(struct buffer *out, struct bytes bytes)
{
    char *start = buffer_reserve(out, HEADER_MAX + bytes.size + CRLF_SIZE);
    size_t header_size = format_header(start, '$', (int64_t)bytes.size);
    char *payload = start + header_size;

    out->size += header_size + bytes.size + CRLF_SIZE;
    memcpy(payload + bytes.size, "\r\n", CRLF_SIZE);
    if (bytes.size > 0)
        memcpy(payload, bytes.data, bytes.size);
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
    size_t at = out->size;
    size_t count = 0;

    for (; text.size > 0; count++)
        reply_bulk(out, bytes_next_token(&text, '\n'));
    reply_insert_array_header(out, at, count);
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

/* Returns the first CRLF in `bytes`, or NULL. memmem would do, but AddressSanitizer checks its whole input on
 * every call, which makes parsing a large reply quadratic. */
static const char *find_crlf(struct bytes bytes)
{
    for (size_t i = 0; i + 1 < bytes.size; i++) {
        if (bytes.data[i] == '\r' && bytes.data[i + 1] == '\n')
            return bytes.data + i;
    }
    return NULL;
}

int token_parse(struct bytes *bytes, struct token *token)
{
    const char *line_end;
    struct bytes rest;

    if (bytes->size == 0)
        return 0;
    if (!is_char_in_set(bytes->data[0], "+-:$*"))
        return -1;

    /* Every token starts with a line that consists of the type byte and some text. */
    line_end = find_crlf(*bytes);
    if (line_end == NULL)
        return 0;
    token->type = bytes->data[0];
    token->text = (struct bytes){bytes->data + 1, (size_t)(line_end - bytes->data) - 1};
    rest = bytes_skip_prefix(*bytes, 1 + token->text.size + CRLF_SIZE);

    /* Except in a status or error, the text is a number. */
    if (token->type != '+' && token->type != '-') {
        if (token->text.size == 0 || !bytes_to_integer(token->text, &token->number))
            return -1;
    }

    /* Unless it is null, a bulk string continues with its payload. */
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
    int64_t tokens_left = 1;

    while (tokens_left > 0) {
        struct token token;
        int rc = token_parse(&rest, &token);

        if (rc <= 0)
            return rc;
        tokens_left--;

        if (token.type == '*' && token.number > 0) {
            /* Each element needs at least one byte. This check also keeps tokens_left from overflowing. */
            if (token.number > (int64_t)rest.size)
                return 0;
            tokens_left += token.number;
        }
    }
    return (ssize_t)(bytes.size - rest.size);
}
