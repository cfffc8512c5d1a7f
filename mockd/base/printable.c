/* SPDX-License-Identifier: MIT */
#include "mockd/base/printable.h"

#include "mockd/base/utf8.h"

/* Like utf8_visible_size, but also accepts tabs and line breaks. */
static size_t printable_char_size(struct bytes text)
{
    if (text.data[0] == '\n' || text.data[0] == '\t' || bytes_has_prefix(text, "\r\n"))
        return 1;
    return utf8_visible_size(text);
}

/* Returns the size of the prefix that needs no escapes. */
static size_t measure_printable(struct bytes text)
{
    size_t size = 0;

    while (size < text.size) {
        size_t char_size = printable_char_size(bytes_skip_prefix(text, size));

        if (char_size == 0)
            break;
        size += char_size;
    }
    return size;
}

void text_add_printable(struct buffer *text, struct bytes bytes)
{
    for (;;) {
        size_t size = measure_printable(bytes); /* copied as one run, because event logs can be large */

        buffer_add(text, bytes.data, size);
        if (size == bytes.size)
            return;
        buffer_printf(text, "\\x%02x", (unsigned char)bytes.data[size]);
        bytes = bytes_skip_prefix(bytes, size + 1);
    }
}

void text_print(struct bytes bytes, FILE *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    text_add_printable(&text, bytes);
    fwrite(buffer_bytes(&text).data, 1, text.size, out);
}

void text_printf(FILE *out, const char *format, ...)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    va_list args;

    va_start(args, format);
    buffer_vprintf(&text, format, args);
    va_end(args);
    text_print(buffer_bytes(&text), out);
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
    if (measure_printable(bytes_of(word)) < strlen(word)) {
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
