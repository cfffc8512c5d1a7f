/* SPDX-License-Identifier: MIT */
#include "mockd/steps/args.h"

#include "mockd/base/duration.h"
#include "mockd/base/node_name.h"
#include "mockd/base/words.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

int args_split(const char *line, struct arena *arena, const char *const **argv, struct mockd_outcome *outcome)
{
    struct cursor cursor = {.at = line, .end = line + strlen(line), .arena = arena, .has_comment = true};
    struct words words = {0};

    *outcome = (struct mockd_outcome){0};
    if (!words_take_step(&words, &cursor)) {
        snprintf(outcome->text, sizeof(outcome->text), "%s", cursor.error);
        return -1;
    }
    *argv = words_text(&words, NULL, arena);
    return (int)words.count;
}

const char *args_peek(const struct args *args)
{
    return args->at < args->argc ? args->argv[args->at] + args->value_at : NULL;
}

/* The next word, or "" at the end. */
static struct bytes next_word(const struct args *args)
{
    return bytes_of(args_peek(args) != NULL ? args_peek(args) : "");
}

bool args_advance(struct args *args, bool is_read)
{
    if (is_read)
        args->value_at = 0;
    args->at += is_read;
    return is_read;
}

bool args_fail(const struct args *args, const char *format, ...)
{
    va_list rest;

    args->outcome->word = args->at;
    va_start(rest, format);
    vsnprintf(args->outcome->text, sizeof(args->outcome->text), format, rest);
    va_end(rest);
    return false;
}

bool args_expected(const struct args *args, const char *what)
{
    if (args->at == args->argc)
        return args_fail(args, "expected %s", what);
    return args_fail(args, "expected %s, got \"%s\"", what, args->argv[args->at]);
}

bool args_unknown(const struct args *args, const char *what, const char *(*usage)(int index))
{
    struct bytes word = next_word(args);

    args_expected(args, what);
    error_add_similar(args->outcome->text, sizeof(args->outcome->text), bytes_cut(&word, '='), usage);
    return false;
}

bool args_is_next(const struct args *args, const char *word)
{
    return args_peek(args) != NULL && strcasecmp(args_peek(args), word) == 0;
}

bool args_take(struct args *args, const char *word)
{
    return args_advance(args, args_is_next(args, word));
}

bool args_take_key(struct args *args, const char *key)
{
    const char *next = args_peek(args);
    size_t size = strlen(key);

    if (next == NULL || strncasecmp(next, key, size) != 0 || next[size] != '=')
        return false;
    args->value_at = size + 1;
    return true;
}

const char *args_take_any(struct args *args)
{
    const char *word = args_peek(args);

    args_advance(args, true);
    return word;
}

bool args_take_text(struct args *args, const char **text)
{
    *text = arena_copy(args->arena, bytes_of(args_take_any(args))).data;
    return true;
}

bool args_cut(struct args *args, const char *word, struct args *rest)
{
    int at = args->at;

    while (at < args->argc && strcasecmp(args->argv[at], word) != 0)
        at++;
    *rest = *args;
    rest->at = at < args->argc ? at + 1 : at;
    if (at == args->argc)
        return false;
    args->argc = at;
    return true;
}

bool args_end(const struct args *args)
{
    return args_peek(args) == NULL || args_expected(args, "no more words");
}

/* Reads the digits that a text begins with. Returns how many; 0 if there are none, or more than 15. */
static size_t read_digits(struct bytes text, uint64_t *number)
{
    size_t size = 0;

    for (*number = 0; size < text.size && isdigit((unsigned char)text.data[size]); size++)
        *number = *number * 10 + (uint64_t)(text.data[size] - '0');
    return size <= 15 ? size : 0;
}

/* Splits a text at the first occurrence of a sign. Returns false if there is none. */
static bool split(struct bytes text, const char *sign, struct bytes *left, struct bytes *right)
{
    const char *at = memmem(text.data, text.size, sign, strlen(sign));

    if (at == NULL)
        return false;
    *left = (struct bytes){text.data, (size_t)(at - text.data)};
    *right = bytes_after(text, left->size + strlen(sign));
    return true;
}

/* ---- Nodes and links ---- */

bool args_read_node(const struct args *args, struct bytes name, int *node)
{
    *node = node_name_parse(name);
    if (*node < 0)
        return args_expected(args, "the name of a node, such as A");
    return *node < args->nodes ||
           args_fail(args, "there is no node '%.*s' in a cluster of %d", BYTES_ARG(name), args->nodes);
}

bool args_take_node(struct args *args, int *node)
{
    return args_advance(args, args_read_node(args, next_word(args), node));
}

bool args_check_once(struct args *args, int first)
{
    const char *name = args->argv[args->at - 1];

    for (int i = first; i < args->at - 1; i++)
        if (strcasecmp(args->argv[i], name) == 0)
            return args_fail(args_back(args), "node %s is named twice", name);
    return true;
}

/* Splits HOST:PORT or [HOST]:PORT. */
static bool split_address(struct bytes text, struct bytes *host, int64_t *port)
{
    const char *colon = text.size > 0 ? memrchr(text.data, ':', text.size) : NULL;

    if (colon == NULL)
        return false;
    *host = (struct bytes){text.data, (size_t)(colon - text.data)};
    if (host->size > 2 && host->data[0] == '[' && host->data[host->size - 1] == ']')
        *host = (struct bytes){host->data + 1, host->size - 2};
    return bytes_to_integer((struct bytes){colon + 1, (size_t)(text.data + text.size - colon - 1)}, port);
}

bool args_take_announced(struct args *args, struct address *address)
{
    struct bytes host;
    int64_t port;

    if (!split_address(next_word(args), &host, &port) || !address_is_host(host) || port < 1 ||
        port > UINT16_MAX)
        return args_expected(args, "where clients reach the node, such as 127.0.0.1:32768");
    *address = (struct address){.port = (int)port};
    memcpy(address->host, host.data, host.size);
    return args_advance(args, true);
}

/* `*` gives -1. */
static bool read_end(const struct args *args, struct bytes name, int *node)
{
    *node = -1;
    return bytes_is(name, "*") || args_read_node(args, name, node);
}

bool args_take_link(struct args *args, int *from, int *to, bool *is_both_ways)
{
    struct bytes text = next_word(args), left, right;

    *is_both_ways = split(text, "<->", &left, &right);
    if (!*is_both_ways && !split(text, "->", &left, &right))
        return args_expected(args, "a link, such as A->B, A<->B or *->B");
    return read_end(args, left, from) && read_end(args, right, to) &&
           (args_advance(args, *from != *to || *from < 0) || args_expected(args, "a link between two nodes"));
}

/* ---- Names ---- */

bool args_is_name(const char *text)
{
    return text[0] != '\0' && text[lowercase_name_size(text)] == '\0';
}

bool args_is_conn_name(const char *text)
{
    size_t size = lowercase_name_size(text);
    const char *number = text + size + (size > 0 && text[size] == '.');

    return args_is_name(text) || (*number != '\0' && number[strspn(number, "0123456789")] == '\0');
}

bool args_take_name(struct args *args, const char **name)
{
    const char *next = args_peek(args);

    if (next == NULL || !args_is_name(next))
        return args_expected(args, "a name of lower case letters, digits, _ and -");
    return args_take_text(args, name);
}

bool args_take_label(struct args *args, const char **name)
{
    if (args->at + 1 >= args->argc || strcmp(args->argv[args->at + 1], "=") != 0)
        return true;
    return args_take_name(args, name) && args_advance(args, true);
}

/* ---- Numbers ---- */

static bool number_read(struct bytes text, uint64_t *number)
{
    return text.size > 0 && read_digits(text, number) == text.size;
}

bool args_read_number(const struct args *args, struct bytes text, uint64_t *number)
{
    return number_read(text, number) || args_expected(args, "a number");
}

bool args_take_number(struct args *args, uint64_t *number)
{
    return args_advance(args, args_read_number(args, next_word(args), number));
}

bool args_take_times(struct args *args, uint64_t min, uint64_t *times)
{
    struct bytes text = next_word(args);

    *times = 1;
    if (text.size == 0 || (text.data[0] != 'x' && text.data[0] != 'X'))
        return true;
    if (!number_read((struct bytes){text.data + 1, text.size - 1}, times))
        return args_expected(args, "how often, such as x2");
    return args_advance(args, *times >= min) || args_expected(args, "x1 or more");
}

bool range_parse(struct bytes text, struct range *range)
{
    struct bytes low = text, high = text;

    split(text, "..", &low, &high);
    return number_read(low, &range->min) && number_read(high, &range->max) && range->min <= range->max;
}

bool args_take_range(struct args *args, struct range *range)
{
    return args_advance(args, range_parse(next_word(args), range)) ||
           args_expected(args, "a number or a range, such as 3 or 3..5");
}

bool args_take_probability(struct args *args, uint32_t *chance)
{
    struct bytes text = next_word(args);
    uint64_t whole, part = 0;
    size_t size = read_digits(text, &whole), part_size = 0;

    if (size > 0 && size < text.size && text.data[size] == '.') {
        part_size = read_digits((struct bytes){text.data + size + 1, text.size - size - 1}, &part);
        size = part_size > 0 && part_size <= 4 ? size + 1 + part_size : 0;
    }
    for (; part_size < 4; part_size++)
        part *= 10;
    *chance = (uint32_t)(whole * 10000 + part);
    return args_advance(args, size > 0 && size + 1 == text.size && text.data[size] == '%' && whole <= 100 &&
                                  *chance <= 1000000) ||
           args_expected(args, "a chance from 0% to 100%, such as 0.5%");
}

bool args_take_yes(struct args *args, bool *yes)
{
    *yes = args_take(args, "yes");
    return *yes || args_take(args, "no") || args_expected(args, "yes or no");
}

/* ---- Durations ---- */

bool args_read_duration(const struct args *args, struct bytes text, int64_t *duration_us)
{
    return duration_parse(text, duration_us) ||
           args_expected(args, "a duration with its unit, such as 50ms, 10s, 5m, 2h or 1d");
}

bool args_take_duration(struct args *args, int64_t *duration_us)
{
    return args_advance(args, args_read_duration(args, next_word(args), duration_us));
}

bool args_take_positive_duration(struct args *args, int64_t *duration_us)
{
    return args_read_duration(args, next_word(args), duration_us) &&
           (args_advance(args, *duration_us > 0) || args_expected(args, "a duration above 0"));
}

bool args_take_durations(struct args *args, int64_t *min_us, int64_t *max_us)
{
    struct bytes low = next_word(args), high = low;

    split(low, "..", &low, &high);
    return args_read_duration(args, low, min_us) && args_read_duration(args, high, max_us) &&
           (args_advance(args, *min_us <= *max_us) ||
            args_expected(args, "the shorter duration first, such as 1ms..5ms"));
}
