/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/regex_limits.h"

#include <limits.h>
#include <sys/param.h>

enum {
    DEPTH_MAX = 32,
    STACKED_MAX = 2,
    CHARACTERS_MAX = 200000,
    OPERATORS_MAX = 4500,
    ANCHORS_MAX = 100,   /* regcomp copies everything that can follow an anchor */
    EMPTY_LOOPS_MAX = 8, /* each can double the time that regcomp takes */
};

/* The size of part of a regex, with its repetitions written out. */
struct size {
    int64_t characters;
    int64_t operators;
    int64_t anchors;
    int64_t empty_loops; /* unbounded repetitions of something that can match nothing */
    bool can_be_empty;
};

struct scanner {
    struct bytes rest;
    const char *error;
};

static char peek(const struct scanner *scanner)
{
    return scanner->rest.size > 0 ? scanner->rest.data[0] : '\0';
}

static void skip(struct scanner *scanner)
{
    scanner->rest = bytes_skip_prefix(scanner->rest, MIN(scanner->rest.size, 1));
}

static bool consume(struct scanner *scanner, char c)
{
    if (peek(scanner) != c)
        return false;
    skip(scanner);
    return true;
}

/* Skips the rest of a bracket expression, in which the first character and a class may contain a ]. */
static void skip_brackets(struct scanner *scanner)
{
    consume(scanner, '^');
    consume(scanner, ']');
    while (scanner->rest.size > 0 && !consume(scanner, ']')) {
        bool is_bracket = peek(scanner) == '[';

        skip(scanner);
        if (is_bracket && is_char_in_set(peek(scanner), ":.="))
            bytes_next_token(&scanner->rest, ']');
    }
}

static int64_t scan_repetition_count(struct scanner *scanner)
{
    int64_t number = 0;

    for (; is_digit(peek(scanner)); skip(scanner))
        number = MIN(number * 10 + peek(scanner) - '0', INT32_MAX);

    if (number > RE_DUP_MAX)
        scanner->error = "a repetition count is over 32767, or 255 in the static binaries";
    return number;
}

/* Returns the size of `required` copies of an item, followed by `optional` ones. */
static struct size repeat(struct size item, int64_t required, int64_t optional)
{
    int64_t copies = MAX(required + optional, 1); /* even x{0} is compiled before it is dropped */

    return (struct size){.characters = item.characters * copies,
                         .operators = item.operators * copies + optional,
                         .anchors = item.anchors * copies,
                         .empty_loops = item.empty_loops * copies,
                         .can_be_empty = item.can_be_empty || required == 0};
}

/* Returns the size of `required` copies of an item, followed by any number of them. */
static struct size loop(struct size item, int64_t required)
{
    struct size size = repeat(item, required, 1);

    if (item.can_be_empty)
        size.empty_loops += 1 + item.anchors;
    return size;
}

/* Consumes a quantifier, and returns the size of the item with it. */
static struct size scan_quantifier(struct scanner *scanner, struct size item)
{
    if (consume(scanner, '+'))
        return loop(item, 1);
    if (consume(scanner, '*'))
        return loop(item, 0);
    if (consume(scanner, '?'))
        return repeat(item, 0, 1);

    consume(scanner, '{');

    int64_t min = scan_repetition_count(scanner);
    bool has_comma = consume(scanner, ',');

    if (has_comma && consume(scanner, '}'))
        return loop(item, min);

    int64_t max = scan_repetition_count(scanner);

    consume(scanner, '}');
    return repeat(item, min, MAX(max - min, 0));
}

static bool check_size(struct scanner *scanner, struct size size)
{
    if (size.operators > OPERATORS_MAX)
        scanner->error =
            "over 4500 groups, alternatives and optional repetitions; use * or + instead of a range";
    else if (size.characters > CHARACTERS_MAX)
        scanner->error = "over 200000 characters once its repetitions are written out";
    else if (size.anchors > ANCHORS_MAX)
        scanner->error = "over 100 of the anchors ^ and $";
    else if (size.empty_loops > EMPTY_LOOPS_MAX)
        scanner->error = "over 8 uses of * or + on a group that can match nothing";
    return scanner->error == NULL;
}

static struct size scan_sequence(struct scanner *scanner, int depth);

static struct size scan_atom(struct scanner *scanner, int depth)
{
    char c = peek(scanner);

    skip(scanner);
    if (c == '(') {
        struct size group = scan_sequence(scanner, depth + 1);

        consume(scanner, ')');
        group.operators++;
        return group;
    }

    if (c == '^' || c == '$')
        return (struct size){.anchors = 1, .can_be_empty = true};

    if (c == '[')
        skip_brackets(scanner);
    else if (c == '\\')
        skip(scanner);
    return (struct size){.characters = 1};
}

/* Returns the size of an atom with its quantifiers. */
static struct size scan_item(struct scanner *scanner, int depth)
{
    struct size item = scan_atom(scanner, depth);

    for (int count = 1; is_char_in_set(peek(scanner), "*+?{") && check_size(scanner, item); count++) {
        if (count > STACKED_MAX)
            scanner->error = "over 2 quantifiers in a row";
        item = scan_quantifier(scanner, item);
    }
    return item;
}

/* Returns the size of everything up to the end of the regex or of the enclosing group. */
static struct size scan_sequence(struct scanner *scanner, int depth)
{
    struct size total = {0};
    bool is_branch_empty = true;

    if (depth > DEPTH_MAX)
        scanner->error = "groups are nested over 32 deep";

    while (check_size(scanner, total) && scanner->rest.size > 0) {
        if (depth > 0 && peek(scanner) == ')')
            break;

        if (consume(scanner, '|')) {
            total.operators++;
            total.can_be_empty = total.can_be_empty || is_branch_empty;
            is_branch_empty = true;
            continue;
        }

        struct size item = scan_item(scanner, depth);

        total.characters += item.characters;
        total.operators += item.operators;
        total.anchors += item.anchors;
        total.empty_loops += item.empty_loops;
        is_branch_empty = is_branch_empty && item.can_be_empty;
    }

    total.can_be_empty = total.can_be_empty || is_branch_empty;
    return total;
}

const char *regex_check_limits(struct bytes regex)
{
    struct scanner scanner = {.rest = regex};

    scan_sequence(&scanner, 0);
    return scanner.error;
}
