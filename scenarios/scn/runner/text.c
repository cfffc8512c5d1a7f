/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/text.h"

#include <inttypes.h>

/* Returns the size of the UTF-8 character at `p`, or 0 if it is invalid, unprintable or illegal in XML. */
static size_t printable_char_size(const unsigned char *p, size_t size)
{
    size_t length = p[0] < 0x80 ? 1 : p[0] >= 0xf0 ? 4 : p[0] >= 0xe0 ? 3 : 2;
    uint32_t code = length == 1 ? p[0] : p[0] & (0x7fu >> length);
    static const uint32_t min_code[] = {0, 0, 0x80, 0x800, 0x10000};

    if (p[0] < ' ' || p[0] == 0x7f)
        return p[0] == '\n' || p[0] == '\t' || (p[0] == '\r' && size > 1 && p[1] == '\n');
    if (length > size || (p[0] >= 0x80 && p[0] < 0xc0) || p[0] >= 0xf8)
        return 0;
    for (size_t i = 1; i < length; i++) {
        if ((p[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (p[i] & 0x3f);
    }
    if (code < min_code[length] || (code >= 0x80 && code < 0xa0) || code > 0x10ffff ||
        (code >= 0xd800 && code <= 0xdfff))
        return 0;
    return code == 0xfffe || code == 0xffff ? 0 : length;
}

void text_add_printable(struct buffer *text, struct bytes bytes)
{
    size_t begin = 0, length;

    for (size_t i = 0; i < bytes.size; i += length) {
        length = printable_char_size((const unsigned char *)bytes.data + i, bytes.size - i);
        if (length > 0)
            continue;
        buffer_add_bytes(text, (struct bytes){bytes.data + begin, i - begin});
        buffer_printf(text, "\\x%02x", (unsigned char)bytes.data[i]);
        length = 1;
        begin = i + 1;
    }
    buffer_add_bytes(text, (struct bytes){bytes.data + begin, bytes.size - begin});
}

void text_print(struct bytes bytes, FILE *out)
{
    struct buffer text = {0};

    text_add_printable(&text, bytes);
    fwrite(buffer_bytes(&text).data, 1, text.size, out);
    buffer_fini(&text);
}

void text_add_shell_word(struct buffer *text, const char *word)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./+,:@%";
    bool is_plain = word[0] != '\0' && word[strspn(word, plain)] == '\0';

    if (!is_plain)
        buffer_add_char(text, '\'');
    for (const char *p = word; *p != '\0'; p++)
        buffer_add_text(text, *p == '\'' ? "'\\''" : (char[]){*p, '\0'});
    if (!is_plain)
        buffer_add_char(text, '\'');
}

void text_add_duration(struct buffer *text, int64_t duration_us)
{
    int64_t seconds = duration_us / 1000000, millis = duration_us / 1000 % 1000;

    if (seconds >= 3600)
        buffer_printf(text, "%" PRId64 " h ", seconds / 3600);
    if (seconds >= 60)
        buffer_printf(text, "%" PRId64 " min ", seconds / 60 % 60);
    buffer_printf(text, "%" PRId64 ".%03" PRId64 " s", seconds % 60, millis);
}

void text_add_lines(struct buffer *out, struct bytes text, size_t max, const char *margin)
{
    size_t count = 0;

    for (struct bytes rest = text; rest.size > 0; count++)
        bytes_next_token(&rest, '\n');
    if (count > max)
        buffer_printf(out, "%s... (%zu line%s omitted)", margin, count - max, count - max == 1 ? "" : "s");
    for (; count > 0; count--) {
        struct bytes line = bytes_next_token(&text, '\n');

        if (count <= max)
            buffer_printf(out, "%s%.*s", margin, BYTES_ARG(line));
    }
}
