/* SPDX-License-Identifier: MIT */
#include "mockd/base/bytes.h"

#include <assert.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>

struct bytes bytes_trim(struct bytes bytes)
{
    while (bytes.size > 0 && is_space(bytes.data[0]))
        bytes = (struct bytes){bytes.data + 1, bytes.size - 1};
    while (bytes.size > 0 && is_space(bytes.data[bytes.size - 1]))
        bytes.size--;
    return bytes;
}

struct bytes bytes_next_token(struct bytes *bytes, char separator)
{
    const char *at = bytes->size > 0 ? memchr(bytes->data, separator, bytes->size) : NULL;
    struct bytes part = {bytes->data, at != NULL ? (size_t)(at - bytes->data) : bytes->size};
    size_t used = part.size + (at != NULL);

    *bytes = bytes_skip_prefix(*bytes, used);
    return part;
}

bool bytes_list_contains(struct bytes list, char separator, const char *word)
{
    while (list.size > 0)
        if (bytes_equal_text_nocase(bytes_next_token(&list, separator), word))
            return true;
    return false;
}

bool bytes_differ_by_typo(struct bytes a, struct bytes b)
{
    size_t matched = 0; /* length of the common prefix */

    if (a.size > b.size)
        return bytes_differ_by_typo(b, a);
    while (matched < a.size && a.data[matched] == b.data[matched])
        matched++;
    a = bytes_skip_prefix(a, matched);
    b = bytes_skip_prefix(b, matched);
    if (a.size == 0 || is_digit(a.data[0]) || is_digit(b.data[0]))
        return false;
    if (a.size == b.size)
        return a.size >= 2 && ((a.data[0] == b.data[1] && a.data[1] == b.data[0] &&
                                memcmp(a.data + 2, b.data + 2, a.size - 2) == 0) ||
                               (matched > 0 && memcmp(a.data + 1, b.data + 1, a.size - 1) == 0));
    return b.size == a.size + 1 && memcmp(a.data, b.data + 1, a.size) == 0;
}

bool bytes_split(struct bytes *bytes, char separator, struct bytes *part)
{
    size_t size = bytes->size;

    *part = bytes_next_token(bytes, separator);
    return part->size < size;
}

bool bytes_contain_nul(struct bytes bytes)
{
    return bytes.size > 0 && memchr(bytes.data, '\0', bytes.size) != NULL;
}

bool bytes_match(struct bytes bytes, const char *regex, char error[REGEX_ERROR_SIZE])
{
    struct buffer text = {0}; /* NUL-terminated copy for regexec */
    regex_t compiled;
    int rc = regcomp(&compiled, regex, REG_EXTENDED | REG_NOSUB);
    bool is_match;

    error[0] = '\0';
    if (rc != 0) {
        regerror(rc, &compiled, error, REGEX_ERROR_SIZE);
        return false;
    }
    buffer_add_bytes(&text, bytes);
    is_match = regexec(&compiled, text.data, 0, NULL, 0) == 0;
    buffer_fini(&text);
    regfree(&compiled);
    return is_match;
}

bool bytes_to_integer(struct bytes text, int64_t *value)
{
    bool is_negative = text.size > 0 && text.data[0] == '-';
    uint64_t limit = (uint64_t)INT64_MAX + is_negative;
    size_t i = text.size > 0 && (is_negative || text.data[0] == '+');
    uint64_t sum = 0;
    enum { SAFE_DIGITS = 18 }; /* an 18-digit number cannot overflow int64_t */

    if (i == text.size && i > 0)
        return false;
    for (; i < text.size; i++) {
        unsigned digit = (unsigned)(unsigned char)text.data[i] - '0';

        if (digit > 9 || (i >= SAFE_DIGITS && sum > (limit - digit) / 10))
            return false;
        sum = sum * 10 + digit;
    }
    *value = (int64_t)(is_negative ? 0 - sum : sum);
    return true;
}

void buffer_fini(struct buffer *buffer)
{
    free(buffer->data);
    *buffer = (struct buffer){0};
}

void buffer_grow(struct buffer *buffer, size_t size)
{
    size_t capacity = buffer->capacity < 64 ? 64 : buffer->capacity * 2;

    assert(size < SIZE_MAX / 2 - buffer->size);
    if (capacity < buffer->size + size + 1)
        capacity = buffer->size + size + 1;
    buffer->data = xrealloc(buffer->data, capacity);
    buffer->capacity = capacity;
}

void buffer_add(struct buffer *buffer, const void *bytes, size_t size)
{
    char *end = buffer_reserve(buffer, size);

    assert(size == 0 || bytes != NULL);
    if (size > 0)
        memcpy(end, bytes, size);
    end[size] = '\0';
    buffer->size += size;
}

void buffer_add_bytes(struct buffer *buffer, struct bytes bytes)
{
    buffer_add(buffer, bytes.data, bytes.size);
}

void buffer_add_text(struct buffer *buffer, const char *text)
{
    buffer_add(buffer, text, strlen(text));
}

void buffer_add_char(struct buffer *buffer, char c)
{
    buffer_add(buffer, &c, 1);
}

void buffer_vprintf(struct buffer *buffer, const char *format, va_list args)
{
    va_list args_copy;
    int size;

    va_copy(args_copy, args);
    size = vsnprintf(NULL, 0, format, args_copy);
    va_end(args_copy);
    if (size < 0)
        abort();
    vsnprintf(buffer_reserve(buffer, (size_t)size), (size_t)size + 1, format, args);
    buffer->size += (size_t)size;
}

void buffer_printf(struct buffer *buffer, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    buffer_vprintf(buffer, format, args);
    va_end(args);
}

void buffer_add_escaped(struct buffer *buffer, struct bytes bytes)
{
    static const char names[256] = {
        ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't', ['\a'] = 'a', ['\b'] = 'b', ['\\'] = '\\', ['"'] = '"'};

    for (size_t i = 0; i < bytes.size; i++) {
        unsigned char c = (unsigned char)bytes.data[i];

        if (names[c] != '\0')
            buffer_printf(buffer, "\\%c", names[c]);
        else if (c < ' ' || c > '~')
            buffer_printf(buffer, "\\x%02x", c);
        else
            buffer_add_char(buffer, (char)c);
    }
}

void buffer_add_quoted(struct buffer *buffer, struct bytes bytes, size_t limit)
{
    buffer_add_char(buffer, '"');
    buffer_add_escaped(buffer, (struct bytes){bytes.data, bytes.size > limit ? limit : bytes.size});
    buffer_add_text(buffer, bytes.size > limit ? "\"..." : "\"");
}

void buffer_add_json(struct buffer *buffer, struct bytes text)
{
    buffer_add_char(buffer, '"');
    for (size_t i = 0; i < text.size; i++) {
        char c = text.data[i];

        if (c == '"' || c == '\\')
            buffer_add_char(buffer, '\\');
        if (c == '<' || (unsigned char)c < ' ')
            buffer_printf(buffer, "\\u%04x", c);
        else
            buffer_add_char(buffer, c);
    }
    buffer_add_char(buffer, '"');
}

static size_t current_column(const struct buffer *buffer)
{
    size_t column = 0;

    for (size_t i = buffer->size; i > 0 && buffer->data[i - 1] != '\n'; i--)
        column += (buffer->data[i - 1] & 0xc0) != 0x80;
    return column;
}

void buffer_add_wrapped_text(struct buffer *buffer, const char *text, size_t indent, size_t width)
{
    while (*text != '\0') {
        bool is_break = *text == '\n';
        size_t spaces = strspn(text + is_break, " "), size = strcspn(text + is_break + spaces, " \n");

        text += is_break + spaces;
        if (is_break || current_column(buffer) + spaces + size > width)
            buffer_printf(buffer, "\n%*s", (int)indent, "");
        else
            buffer_printf(buffer, "%*s", (int)spaces, "");
        buffer_add(buffer, text, size);
        text += size;
    }
}

void buffer_consume(struct buffer *buffer, size_t size)
{
    assert(size <= buffer->size);
    if (size == 0)
        return;
    buffer->size -= size;
    if (buffer->size > 0)
        memmove(buffer->data, buffer->data + size, buffer->size);
    buffer->data[buffer->size] = '\0';
}

/* ---- Line tokenizer ---- */

/* Returns true if `c` terminates a word. Vertical tabs and form feeds are skipped only between words. */
static bool is_word_terminator(char c)
{
    return is_space(c) && c != '\v' && c != '\f';
}

int hex_digit_value(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c = (char)(c | 0x20);
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

size_t bytes_decode_escape(struct bytes bytes, char *c)
{
    static const char names[] = "nrtab\\\"", decoded[] = "\n\r\t\a\b\\\"";
    const char *text = bytes.data, *name;

    if (bytes.size >= 3 && text[0] == 'x' && hex_digit_value(text[1]) >= 0 && hex_digit_value(text[2]) >= 0) {
        *c = (char)(hex_digit_value(text[1]) << 4 | hex_digit_value(text[2]));
        return 3;
    }
    name = bytes.size > 0 ? memchr(names, text[0], strlen(names)) : NULL;
    if (name == NULL)
        return 0;
    *c = decoded[name - names];
    return 1;
}

/* Decodes one byte of a quoted word. Inside single quotes, the only escape sequence is \'. Inside double
 * quotes, an unknown escape sequence yields the byte after the backslash. */
static char decode_quoted_byte(struct line_words *line, char quote)
{
    char c = *line->at++;
    size_t size;

    if (c != '\\' || line->at == line->end || (quote == '\'' && *line->at != '\''))
        return c;
    c = *line->at;
    size = bytes_decode_escape((struct bytes){line->at, (size_t)(line->end - line->at)}, &c);
    line->at += size > 0 ? size : 1;
    return c;
}

/* Decodes a quoted string. The closing quote must be followed by whitespace or the end of the line. */
static bool decode_quoted(struct line_words *line, char **out)
{
    char quote = *line->at++;

    while (line->at < line->end && *line->at != quote)
        *(*out)++ = decode_quoted_byte(line, quote);
    if (line->at == line->end)
        return false;
    line->at++;
    return line->at == line->end || is_space(*line->at);
}

enum line_result line_next_word(struct line_words *line, struct bytes *word)
{
    char *start, *out;

    assert(line->at <= line->end);
    while (line->at < line->end && is_space(*line->at))
        line->at++;
    if (line->at == line->end)
        return LINE_END;
    start = out = line->at;
    while (line->at < line->end && !is_word_terminator(*line->at) && *line->at != '"' && *line->at != '\'')
        *out++ = *line->at++;
    if (line->at < line->end && !is_word_terminator(*line->at) && !decode_quoted(line, &out))
        return LINE_BAD;
    *word = (struct bytes){start, (size_t)(out - start)};
    return LINE_WORD;
}

/* ---- Memory allocation ---- */

static void *abort_if_null(void *memory)
{
    if (memory == NULL)
        abort();
    return memory;
}

void *xmalloc(size_t size)
{
    return abort_if_null(malloc(size > 0 ? size : 1));
}

void *xcalloc(size_t count, size_t size)
{
    return abort_if_null(calloc(count > 0 ? count : 1, size > 0 ? size : 1));
}

void *xrealloc(void *old, size_t size)
{
    return abort_if_null(realloc(old, size > 0 ? size : 1));
}

void *xmemdup(const void *bytes, size_t size)
{
    void *copy = xmalloc(size);

    if (size > 0)
        memcpy(copy, bytes, size);
    return copy;
}
