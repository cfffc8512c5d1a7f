/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_BYTES_H
#define MOCKD_BASE_BYTES_H

#include <ctype.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

static inline bool is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static inline bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* The value of a hexadecimal digit, or -1 if it is none. */
int hex_value(char c);

/* Borrowed bytes. They may contain NULs and need not end with one. */
struct bytes {
    const char *data;
    size_t size;
};

static inline struct bytes bytes_of(const char *text)
{
    return (struct bytes){text, strlen(text)};
}

static inline bool bytes_equal(struct bytes a, struct bytes b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

static inline bool bytes_is(struct bytes bytes, const char *text)
{
    return bytes_equal(bytes, bytes_of(text));
}

static inline bool bytes_has_prefix(struct bytes bytes, const char *with)
{
    size_t size = strlen(with);

    return bytes.size >= size && memcmp(bytes.data, with, size) == 0;
}

/* All but the first `size` bytes. */
static inline struct bytes bytes_after(struct bytes bytes, size_t size)
{
    return (struct bytes){bytes.data + size, bytes.size - size};
}

/* The bytes without the blanks at both ends. */
struct bytes bytes_trim(struct bytes bytes);

/* Returns the bytes before the first separator, and removes them and the separator from *bytes. Without a
 * separator it returns all bytes. */
struct bytes bytes_cut(struct bytes *bytes, char separator);

/* Like bytes_cut, but stores the result in *part. Returns false if there was no separator. */
bool bytes_split(struct bytes *bytes, char separator, struct bytes *part);

/* True if the word, in any case, is in a list with this separator. */
bool bytes_have_word(struct bytes list, char separator, const char *word);

/* True if one word may be a misspelling of the other: two neighbouring letters are swapped, one is missing
 * that is not the last, or one between the first and the last is another. A digit is never a mistake: job12
 * is another one than job2. */
bool bytes_are_similar(struct bytes a, struct bytes b);

/* True if the bytes are this word in any case. How long strncasecmp takes for that depends on where the words
 * are in memory. */
static inline bool bytes_is_word(struct bytes bytes, const char *word)
{
    size_t same = 0;

    while (same < bytes.size && word[same] != '\0' &&
           tolower((unsigned char)bytes.data[same]) == tolower((unsigned char)word[same]))
        same++;
    return same == bytes.size && word[same] == '\0';
}

enum { REGEX_ERROR_SIZE = 100 };

/* True if the POSIX extended regular expression matches anywhere in the bytes before the first NUL. If it is
 * invalid, `error` says why; otherwise that is "". */
bool bytes_match(struct bytes bytes, const char *regex, char error[REGEX_ERROR_SIZE]);

/* Reads a decimal integer, as Disque does: blanks are not allowed, and an empty text is 0
 * (§1.4). Returns false if the text is not an integer, or does not fit into 64 bits. */
bool bytes_to_integer(struct bytes bytes, int64_t *value);

static inline int bytes_print_size(struct bytes bytes)
{
    return bytes.size < INT_MAX ? (int)bytes.size : INT_MAX;
}

/* The two arguments of printf's "%.*s", which stops at the first NUL. */
#define BYTES_ARG(bytes) bytes_print_size(bytes), (bytes).data

/* Bytes that can grow. All zero is an empty buffer. Functions that add or remove bytes write a NUL after the
 * last one, which is not part of the size: then `data` is also a C string. */
struct buffer {
    char *data;
    size_t size;
    size_t capacity;
};

void buffer_fini(struct buffer *buffer);

/* For buffer_reserve only: allocates room for `size` more bytes. */
void buffer_grow(struct buffer *buffer, size_t size);

/* Makes room for `size` more bytes and a NUL, and returns where to write them. The caller adds to
 * buffer->size, and needs to write the NUL only for itself. */
static inline char *buffer_reserve(struct buffer *buffer, size_t size)
{
    if (buffer->capacity - buffer->size <= size)
        buffer_grow(buffer, size);
    return buffer->data + buffer->size;
}

void buffer_add(struct buffer *buffer, const void *bytes, size_t size);
void buffer_add_bytes(struct buffer *buffer, struct bytes bytes);
void buffer_add_text(struct buffer *buffer, const char *text);
void buffer_add_char(struct buffer *buffer, char c);
void buffer_printf(struct buffer *buffer, const char *format, ...) __attribute__((format(printf, 2, 3)));
void buffer_vprintf(struct buffer *buffer, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));

/* All bytes of the buffer, until it changes. The data is never NULL. */
static inline struct bytes buffer_bytes(const struct buffer *buffer)
{
    return (struct bytes){buffer->data != NULL ? buffer->data : "", buffer->size};
}

/* Appends the bytes as they are written between the quotes of a C string. */
void buffer_add_escaped(struct buffer *buffer, struct bytes bytes);

/* Appends the bytes as a quoted C string. Only the first `limit` bytes are written; "..." follows if there
 * are more. */
void buffer_add_quoted(struct buffer *buffer, struct bytes bytes, size_t limit);

/* Appends text as a JSON string. `<` is escaped too, so that the string cannot end a script in a web page. */
void buffer_add_json(struct buffer *buffer, struct bytes text);

enum { TEXT_WIDTH = 80 }; /* columns */

/* Appends a text for people, which is broken at blanks where a line would get longer than this. Further lines
 * begin with `indent` blanks. */
void buffer_add_wrapped(struct buffer *buffer, const char *text, size_t indent, size_t width);

/* Removes the first `size` bytes. */
void buffer_consume(struct buffer *buffer, size_t size);

/* Reads what follows a backslash in a string: \xHH, \n, \r, \t, \a, \b, \\ or \". Returns its size without
 * the backslash, or 0 if it is anything else. */
size_t bytes_read_escape(struct bytes bytes, char *c);

/* The part of a line that is still to be read: of an inline request, or of a configuration file. It must not
 * contain a NUL. */
struct line_words {
    char *at;
    char *end;
};

enum line_result {
    LINE_WORD,
    LINE_END,
    LINE_BAD, /* a quote is not closed, or is followed by something else than a blank */
};

/* Reads the next word as Disque's sdssplitargs does (§1.1). Quotes and escapes are removed in place: the line
 * is overwritten, and `word` points into it. */
enum line_result line_next_word(struct line_words *line, struct bytes *word);

/* Like malloc, calloc and realloc, but they abort the process when it is out of memory. */
void *xmalloc(size_t size);
void *xcalloc(size_t count, size_t size);
void *xrealloc(void *old, size_t size);
void *xmemdup(const void *bytes, size_t size);

#define ARRAY_LEN(array) (sizeof(array) / sizeof((array)[0]))

#endif
