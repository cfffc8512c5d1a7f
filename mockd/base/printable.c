/* SPDX-License-Identifier: MIT */
#include "mockd/base/printable.h"

/* Decodes the UTF-8 sequence at the start of `text` into `code`. Returns its size in bytes, or 0 if it is
 * truncated, malformed or overlong. */
static size_t decode_utf8(struct bytes text, uint32_t *code)
{
    /* The smallest code point that needs a sequence of each size. */
    static const uint32_t min_code[] = {[1] = 0, [2] = 0x80, [3] = 0x800, [4] = 0x10000};
    const unsigned char *bytes = (const unsigned char *)text.data;
    size_t size;

    if (bytes[0] < 0x80) { /* 0xxxxxxx */
        size = 1;
        *code = bytes[0];
    } else if ((bytes[0] & 0xe0) == 0xc0) { /* 110xxxxx */
        size = 2;
        *code = bytes[0] & 0x1f;
    } else if ((bytes[0] & 0xf0) == 0xe0) { /* 1110xxxx */
        size = 3;
        *code = bytes[0] & 0x0f;
    } else if ((bytes[0] & 0xf8) == 0xf0) { /* 11110xxx */
        size = 4;
        *code = bytes[0] & 0x07;
    } else {
        return 0;
    }
    if (size > text.size)
        return 0;

    for (size_t i = 1; i < size; i++) {
        if ((bytes[i] & 0xc0) != 0x80) /* a continuation byte is 10xxxxxx */
            return 0;
        *code = *code << 6 | (bytes[i] & 0x3f);
    }
    return *code >= min_code[size] ? size : 0;
}

/* Returns the size of the UTF-8 character at the start of `text`, or 0 if it is invalid, unprintable or
 * illegal in XML. */
static size_t printable_char_size(struct bytes text)
{
    uint32_t code;
    size_t size = decode_utf8(text, &code);

    if (size == 0)
        return 0;
    if (code == '\n' || code == '\t' || bytes_has_prefix(text, "\r\n"))
        return 1;

    if (code < ' ' || (code >= 0x7f && code < 0xa0)) /* control characters */
        return 0;
    if (code >= 0xd800 && code <= 0xdfff) /* UTF-16 surrogates */
        return 0;
    if (code == 0xfffe || code == 0xffff) /* noncharacters that XML forbids */
        return 0;
    if (code > 0x10ffff) /* beyond Unicode */
        return 0;
    return size;
}

void text_add_printable(struct buffer *text, struct bytes bytes)
{
    size_t copied = 0; /* printable characters are copied in runs, because event logs can be large */
    size_t at = 0;

    while (at < bytes.size) {
        size_t char_size = printable_char_size(bytes_skip_prefix(bytes, at));

        if (char_size > 0) {
            at += char_size;
            continue;
        }

        buffer_add(text, bytes.data + copied, at - copied);
        buffer_printf(text, "\\x%02x", (unsigned char)bytes.data[at]);
        at++;
        copied = at;
    }
    buffer_add_bytes(text, bytes_skip_prefix(bytes, copied));
}

void text_print(struct bytes bytes, FILE *out)
{
    struct buffer text = {0};

    text_add_printable(&text, bytes);
    fwrite(buffer_bytes(&text).data, 1, text.size, out);
    buffer_fini(&text);
}

void text_printf(FILE *out, const char *format, ...)
{
    struct buffer text = {0};
    va_list args;

    va_start(args, format);
    buffer_vprintf(&text, format, args);
    va_end(args);
    text_print(buffer_bytes(&text), out);
    buffer_fini(&text);
}

void text_add_printable_line(struct buffer *text, struct bytes bytes)
{
    struct bytes line;

    while (bytes_split(&bytes, '\n', &line)) {
        text_add_printable(text, line);
        buffer_add_text(text, "\\x0a");
    }
    text_add_printable(text, line);
}

static bool is_printable(struct bytes bytes)
{
    while (bytes.size > 0) {
        size_t char_size = printable_char_size(bytes);

        if (char_size == 0)
            return false;
        bytes = bytes_skip_prefix(bytes, char_size);
    }
    return true;
}

/* Appends `word` as $'...', which is the only shell syntax that has escapes. */
static void add_escaped_shell_word(struct buffer *buffer, const char *word)
{
    buffer_add_text(buffer, "$'");
    for (const unsigned char *at = (const unsigned char *)word; *at != '\0'; at++) {
        bool is_plain = *at >= ' ' && *at <= '~' && !is_char_in_set((char)*at, "'\\");

        /* Unlike \x, an octal escape ends after three digits in every shell. */
        if (is_plain)
            buffer_add_char(buffer, (char)*at);
        else
            buffer_printf(buffer, "\\%03o", *at);
    }
    buffer_add_char(buffer, '\'');
}

void buffer_add_shell_word(struct buffer *buffer, const char *word)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./+,:@%";
    bool is_plain = word[0] != '\0' && word[strspn(word, plain)] == '\0';

    if (is_plain) {
        buffer_add_text(buffer, word);
        return;
    }
    if (!is_printable(bytes_of(word))) {
        add_escaped_shell_word(buffer, word);
        return;
    }

    buffer_add_char(buffer, '\'');
    for (const char *p = word; *p != '\0'; p++) {
        if (*p == '\'')
            buffer_add_text(buffer, "'\\''"); /* close the quotes, add an escaped quote and reopen them */
        else
            buffer_add_char(buffer, *p);
    }
    buffer_add_char(buffer, '\'');
}
