/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_INTERNAL_CMOCKA_MESSAGE_H
#define MOCKD_INTERNAL_CMOCKA_MESSAGE_H

/* Private to mockd/cmocka.h. Fails a test with a message that is valid in all of cmocka's output formats. */

enum {
    /* cmocka prints only 1,024 bytes of a message, which ends with the file and line. */
    MOCKD_INTERNAL_MESSAGE_SIZE = 800,
    MOCKD_INTERNAL_CHAR_SIZE_MAX = 4,   /* size of the longest UTF-8 character, and of an escaped byte */
    MOCKD_INTERNAL_STEP_SIZE_MAX = 200, /* leaves room for the reason */
};

/* Returns true for a byte of the form 10xxxxxx, which continues a UTF-8 character. */
static inline bool mockd_internal_is_continuation(char byte)
{
    return (byte & 0xc0) == 0x80;
}

/* Returns the size of the UTF-8 character at `text`, or 0 if it is malformed or XML 1.0 forbids it. */
static inline int mockd_internal_xml_char_size(const char *text)
{
    static const uint32_t min_code[] = {[2] = 0x80, [3] = 0x800, [4] = 0x10000}; /* for each size */
    uint32_t code = (unsigned char)text[0];
    int size = 0;

    if (code < 0x80)
        return code >= ' ' || code == '\t' || code == '\n' || code == '\r' ? 1 : 0;

    /* The first byte starts with as many one bits as the character has bytes. */
    while ((code & 0x80u >> size) != 0)
        size++;
    if (size < 2 || size > MOCKD_INTERNAL_CHAR_SIZE_MAX)
        return 0;

    code &= 0x7fu >> size;
    for (int i = 1; i < size; i++) {
        if (!mockd_internal_is_continuation(text[i]))
            return 0;
        code = code << 6 | (text[i] & 0x3f);
    }

    if (code < min_code[size] || code > 0x10ffff)
        return 0;
    if (code >= 0xd800 && code <= 0xdfff) /* UTF-16 surrogates */
        return 0;
    return code != 0xfffe && code != 0xffff ? size : 0;
}

/* Copies `text` to `message`, writing \xHH for each byte that cannot appear in the CDATA section of cmocka's
 * XML. A text that does not fit is cut between characters, and ends with "...". */
static inline void mockd_internal_escape(const char *text, char message[MOCKD_INTERNAL_MESSAGE_SIZE])
{
    const char *limit = message + MOCKD_INTERNAL_MESSAGE_SIZE - MOCKD_INTERNAL_CHAR_SIZE_MAX - sizeof("...");
    char *end = message;

    while (*text != '\0' && end <= limit) {
        int size = mockd_internal_xml_char_size(text);

        if (size == 0 || strncmp(text, "]]>", 3) == 0) {
            end += sprintf(end, "\\x%02x", (unsigned char)*text);
            text++;
        } else {
            memcpy(end, text, (size_t)size);
            end += size;
            text += size;
        }
    }
    strcpy(end, *text != '\0' ? "..." : "");
}

/* Returns `size`, or the size of the whole characters in the first `limit` bytes if `size` is greater. */
static inline int mockd_internal_limit_size(const char *text, size_t size, size_t limit)
{
    if (size <= limit)
        return (int)size;

    while (limit > 0 && mockd_internal_is_continuation(text[limit]))
        limit--;
    return (int)limit;
}

/* Fails the test. Unlike fail_msg in cmocka 1.1, this puts the message in the XML and TAP output. */
__attribute__((format(printf, 3, 4))) static inline void mockd_internal_fail(const char *file, int line,
                                                                             const char *format, ...)
{
    char text[2 * MOCKD_INTERNAL_MESSAGE_SIZE]; /* larger, so that vsnprintf's cut never shows */
    char message[MOCKD_INTERNAL_MESSAGE_SIZE];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    mockd_internal_escape(text, message);

    global_expecting_assert = 0; /* cmocka leaves this set if a test fails inside expect_assert_failure */
    mock_assert(0, message, file, line);
}

#endif
