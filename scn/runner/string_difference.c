/* SPDX-License-Identifier: MIT */
#include "scn/runner/string_difference.h"

#include "mockd/base/lang/words.h"
#include "mockd/base/utf8.h"

#include <sys/param.h>

enum {
    EXCERPT_SIZE_MAX = 60,
    WHOLE_START_SIZE_MAX = 40, /* a longer common start is shortened to CONTEXT_SIZE */
    CONTEXT_SIZE = 20,
};

/* Returns the character at `offset` with its accents, or an empty string at the end of `text`. */
static struct bytes get_character(struct bytes text, size_t offset)
{
    struct bytes rest = bytes_skip_prefix(text, offset);

    if (rest.size > 0)
        rest.size -= utf8_tail(rest, rest.size - 1).size;
    return rest;
}

struct string_difference string_difference_find(struct bytes first, struct bytes second)
{
    size_t common = 0;

    while (common < MIN(first.size, second.size) && first.data[common] == second.data[common])
        common++;

    /* The character may continue in only one of the strings, for example with an accent. */
    size_t offset = MIN(utf8_head(first, common).size, utf8_head(second, common).size);

    return (struct string_difference){
        .offset = offset,
        .is_ascii =
            bytes_are_ascii(get_character(first, offset)) && bytes_are_ascii(get_character(second, offset)),
    };
}

void string_difference_print(const struct string_difference *difference, struct bytes text,
                             struct buffer *out)
{
    struct bytes character = get_character(text, difference->offset);
    struct bytes context = {text.data, difference->offset};

    if (context.size > WHOLE_START_SIZE_MAX) {
        context = utf8_tail(context, CONTEXT_SIZE);
        buffer_add_text(out, "…");
    }

    struct bytes rest = bytes_skip_prefix(text, difference->offset - context.size);
    struct bytes excerpt = utf8_head(rest, MAX(EXCERPT_SIZE_MAX, context.size + character.size));

    string_print(excerpt, out);
    if (excerpt.size < rest.size)
        buffer_add_text(out, "…");
    if (difference->is_ascii)
        return;

    [[gnu::cleanup(buffer_fini)]] struct buffer code_points = {0};

    utf8_print_code_points(character, &code_points);
    if (code_points.size > 0)
        buffer_printf(out, " (with %s)", code_points.data);
}
