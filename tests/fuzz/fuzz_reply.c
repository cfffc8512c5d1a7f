/* SPDX-License-Identifier: MIT */
/* Fuzzes the reply parser and pattern matcher. The input is a pattern and a reply, separated by a NUL
 * byte. */
#include "scenarios/scn/runner/match.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool condition)
{
    if (!condition)
        abort();
}

/* Checks that parsing ignores trailing bytes and reports a truncated reply as incomplete. */
static void check_size(struct arena *arena, struct bytes bytes, ssize_t size)
{
    struct value value;
    struct buffer text = {0};

    require((size_t)size <= bytes.size);
    require(value_parse((struct bytes){bytes.data, (size_t)size - 1}, arena, &value) == 0);
    require(value_parse((struct bytes){bytes.data, (size_t)size}, arena, &value) == size);
    value_print(&value, &text);
    buffer_fini(&text);
}

static void check_match(struct arena *arena, struct bytes expected, const struct value *value)
{
    struct vars names = {0}, vars = {0};
    struct cursor cursor = {
        .at = expected.data, .end = expected.data + expected.size, .arena = arena, .names = &names};
    struct pattern pattern;

    if (pattern_parse(&pattern, &cursor)) {
        bool is_match = pattern_matches(&pattern, value, &vars);

        require(is_match || vars_checkpoint(&vars) == 0);
        require(!is_match || pattern_matches(&pattern, value, &vars));
    } else {
        require(cursor.error_at >= expected.data && cursor.error_at <= expected.data + expected.size);
    }
    vars_fini(&names);
    vars_fini(&vars);
}

/* Returns true if a regex may have stacked quantifiers (a+++), which make regcomp take exponential time. */
static bool may_compile_slowly(struct bytes expected)
{
    int repetitions = 0;

    if (memchr(expected.data, '/', expected.size) == NULL)
        return false;
    for (size_t i = 0; i < expected.size; i++)
        repetitions += memchr("*+?{", expected.data[i], 4) != NULL;
    return repetitions > 10;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *nul = size > 0 ? memchr(data, 0, size) : NULL;
    struct bytes expected = {(const char *)data, nul != NULL ? (size_t)(nul - data) : size};
    struct bytes reply = {"$-1\r\n", 5};
    struct arena arena = {0};
    struct value value;
    ssize_t used;

    if (nul != NULL)
        reply = (struct bytes){(const char *)nul + 1, size - expected.size - 1};
    if (expected.size > 0 && !may_compile_slowly(expected) &&
        (used = value_parse(reply, &arena, &value)) > 0) {
        check_size(&arena, reply, used);
        check_match(&arena, expected, &value);
    }
    arena_fini(&arena);
    return 0;
}
