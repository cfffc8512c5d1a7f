/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_BYTE_STRINGS_H
#define TESTS_SUPPORT_BYTE_STRINGS_H

#include "mockd/base/bytes.h"
#include "tests/support/test.h"

/* Converts a string literal, which may contain NULs, to a struct bytes. */
#define LITERAL_BYTES(literal) ((struct bytes){"" literal, sizeof(literal) - 1})

/* Takes ownership of the buffer's contents, and returns them as a string. */
static inline const char *take_text(struct buffer *buffer)
{
    return buffer->data != NULL ? free_after_test(buffer->data) : "";
}

#define assert_bytes_equal_text(bytes, text) assert_bytes_equal_text_at(bytes, text, __FILE__, __LINE__)

static inline void assert_bytes_equal_text_at(struct bytes bytes, const char *text, const char *file,
                                              int line)
{
    if (!bytes_equal_text(bytes, text))
        fail_msg("%s:%d: expected \"%s\", got \"%.*s\"", file, line, text, BYTES_ARG(bytes));
}

#endif
