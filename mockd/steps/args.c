/* SPDX-License-Identifier: MIT */
#include "mockd/steps/args.h"

#include "mockd/base/duration.h"
#include "mockd/base/node_name.h"
#include "mockd/base/words.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

int args_split(const char *line, struct arena *arena, const char *const **argv, struct step_outcome *outcome)
{
    struct cursor cursor = {.at = line, .end = line + strlen(line), .arena = arena, .allow_comments = true};
    struct bytes text = bytes_trim(bytes_of(line));
    struct words words = {0};

    *outcome = (struct step_outcome){0};
    /* Otherwise, a comment or a status reply on the first line would swallow the following lines. */
    if (memchr(text.data, '\n', text.size) != NULL) {
        snprintf(outcome->message, sizeof(outcome->message),
                 "expected one line, got several; run each step separately");
        return -1;
    }
    if (!words_parse_step_args(&words, &cursor)) {
        snprintf(outcome->message, sizeof(outcome->message), "%s", cursor.error);
        return -1;
    }
    if (words_contain_nul(&words, NULL)) {
        snprintf(outcome->message, sizeof(outcome->message), "%s", WORDS_NUL_ERROR);
        return -1;
    }
    *argv = words_to_strings(&words, NULL, arena);
    return (int)words.count;
}

const char *args_peek(const struct args *args)
{
    return args->index < args->argc ? args->argv[args->index] + args->value_offset : NULL;
}

static struct bytes peek_bytes(const struct args *args)
{
    return bytes_of(args_peek(args) != NULL ? args_peek(args) : "");
}

bool args_advance_if(struct args *args, bool ok)
{
    if (ok)
        args->value_offset = 0;
    args->index += ok;
    return ok;
}

bool args_fail(const struct args *args, const char *format, ...)
{
    va_list rest;

    args->outcome->word = args->index;
    va_start(rest, format);
    vsnprintf(args->outcome->message, sizeof(args->outcome->message), format, rest);
    va_end(rest);
    return false;
}

bool args_fail_expected(const struct args *args, const char *what)
{
    if (args->index == args->argc)
        return args_fail(args, "expected %s", what);
    return args_fail(args, "expected %s, got \"%s\"", what, args->argv[args->index]);
}

bool args_fail_unknown(const struct args *args, const char *what, const char *(*usage)(int index))
{
    struct bytes word = peek_bytes(args);

    args_fail_expected(args, what);
    error_add_suggestion(args->outcome->message, sizeof(args->outcome->message), bytes_next_token(&word, '='),
                         usage);
    return false;
}

bool args_next_equals(const struct args *args, const char *word)
{
    return args_peek(args) != NULL && strcasecmp(args_peek(args), word) == 0;
}

bool args_consume_keyword(struct args *args, const char *word)
{
    return args_advance_if(args, args_next_equals(args, word));
}

static bool has_key(const char *word, const char *key)
{
    size_t size = strlen(key);

    return strncasecmp(word, key, size) == 0 && word[size] == '=';
}

bool args_consume_key(struct args *args, const char *key)
{
    const char *next = args_peek(args);

    if (next == NULL || !has_key(next, key))
        return false;
    for (int i = 0; i < args->index; i++)
        if (has_key(args->argv[i], key))
            args->repeated_key = key;
    args->value_offset = strlen(key) + 1;
    return true;
}

const char *args_next(struct args *args)
{
    const char *word = args_peek(args);

    args_advance_if(args, true);
    return word;
}

bool args_parse_text(struct args *args, const char **text)
{
    *text = arena_copy(args->arena, bytes_of(args_next(args))).data;
    return true;
}

bool args_split_at(struct args *args, const char *word, struct args *rest)
{
    int at = args->index;

    while (at < args->argc && strcasecmp(args->argv[at], word) != 0)
        at++;
    *rest = *args;
    rest->index = at < args->argc ? at + 1 : at;
    if (at == args->argc)
        return false;
    args->argc = at;
    return true;
}

bool args_expect_end(const struct args *args)
{
    if (args->repeated_key != NULL)
        return args_fail(args, "%s= is given twice", args->repeated_key);
    return args_peek(args) == NULL || args_fail_expected(args, "no more arguments");
}

/* Parses the leading digits of `text`. Returns the digit count, or 0 if there are none or more than 15. */
static size_t parse_digits(struct bytes text, uint64_t *number)
{
    size_t size = 0;

    for (*number = 0; size < text.size && isdigit((unsigned char)text.data[size]); size++)
        *number = *number * 10 + (uint64_t)(text.data[size] - '0');
    return size <= 15 ? size : 0;
}

/* Splits `text` at the first occurrence of `separator`. Returns false if the separator is not found. */
static bool split_once(struct bytes text, const char *separator, struct bytes *left, struct bytes *right)
{
    const char *at = memmem(text.data, text.size, separator, strlen(separator));

    if (at == NULL)
        return false;
    *left = (struct bytes){text.data, (size_t)(at - text.data)};
    *right = bytes_skip_prefix(text, left->size + strlen(separator));
    return true;
}

/* ---- Nodes and links ---- */

bool args_convert_node(const struct args *args, struct bytes name, int *node)
{
    *node = node_name_parse(name);
    if (*node < 0)
        return args_fail_expected(args, "a node name such as A");
    return *node < args->nodes ||
           args_fail(args, "no node '%.*s' in a %d-node cluster", BYTES_ARG(name), args->nodes);
}

bool args_parse_node(struct args *args, int *node)
{
    return args_advance_if(args, args_convert_node(args, peek_bytes(args), node));
}

bool args_check_unique(struct args *args, int first)
{
    const char *name = args->argv[args->index - 1];

    for (int i = first; i < args->index - 1; i++)
        if (strcasecmp(args->argv[i], name) == 0)
            return args_fail(args_unget(args), "node %s is listed twice", name);
    return true;
}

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

bool args_parse_address(struct args *args, struct address *address)
{
    struct bytes host;
    int64_t port;

    if (!split_address(peek_bytes(args), &host, &port) || !address_is_valid_host(host) || port < 1 ||
        port > UINT16_MAX)
        return args_fail_expected(args, "an address such as 127.0.0.1:32768");
    *address = (struct address){.port = (int)port};
    memcpy(address->host, host.data, host.size);
    return args_advance_if(args, true);
}

/* Parses one endpoint of a link. The wildcard `*` yields the node index -1. */
static bool parse_endpoint(const struct args *args, struct bytes name, int *node)
{
    *node = -1;
    return bytes_equal_text(name, "*") || args_convert_node(args, name, node);
}

bool args_parse_link(struct args *args, int *from, int *to, bool *is_bidirectional)
{
    struct bytes text = peek_bytes(args), left, right;

    *is_bidirectional = split_once(text, "<->", &left, &right);
    if (!*is_bidirectional && !split_once(text, "->", &left, &right))
        return args_fail_expected(args, "a link such as A->B, A<->B or *->B");
    return parse_endpoint(args, left, from) && parse_endpoint(args, right, to) &&
           (args_advance_if(args, *from != *to || *from < 0) ||
            args_fail_expected(args, "two different nodes"));
}

/* ---- Names ---- */

bool args_is_name(const char *text)
{
    return text[0] != '\0' && text[scan_lowercase_name(text)] == '\0';
}

bool args_is_conn_name(const char *text)
{
    size_t size = scan_lowercase_name(text);
    const char *number = text + size + (size > 0 && text[size] == '.');

    return args_is_name(text) || (*number != '\0' && number[strspn(number, "0123456789")] == '\0');
}

bool args_parse_name(struct args *args, const char **name)
{
    const char *next = args_peek(args);

    if (next == NULL || !args_is_name(next))
        return args_fail_expected(args, "a name consisting of lowercase letters, digits, _ and -");
    return args_parse_text(args, name);
}

bool args_parse_label(struct args *args, const char **name)
{
    if (args->index + 1 >= args->argc || strcmp(args->argv[args->index + 1], "=") != 0)
        return true;
    return args_parse_name(args, name) && args_advance_if(args, true);
}

/* ---- Numbers ---- */

static bool parse_number(struct bytes text, uint64_t *number)
{
    return text.size > 0 && parse_digits(text, number) == text.size;
}

bool args_convert_number(const struct args *args, struct bytes text, uint64_t *number)
{
    return parse_number(text, number) || args_fail_expected(args, "a number");
}

bool args_parse_number(struct args *args, uint64_t *number)
{
    return args_advance_if(args, args_convert_number(args, peek_bytes(args), number));
}

bool args_parse_repeat(struct args *args, uint64_t min, uint64_t *times)
{
    struct bytes text = peek_bytes(args);

    *times = 1;
    if (text.size == 0 || (text.data[0] != 'x' && text.data[0] != 'X'))
        return true;
    if (!parse_number((struct bytes){text.data + 1, text.size - 1}, times))
        return args_fail_expected(args, "a repeat count such as x2");
    return args_advance_if(args, *times >= min) || args_fail_expected(args, "x1 or more");
}

bool args_check_count_can_wait(const struct args *args, uint64_t count)
{
    if (count == 0 && args_next_equals(args, "within"))
        return args_fail(args, "cannot use `within` with a count of 0; let the time pass before this step");
    return true;
}

static bool range_parse(struct bytes text, struct range *range)
{
    struct bytes low = text, high = text;

    split_once(text, "..", &low, &high);
    return parse_number(low, &range->min) && parse_number(high, &range->max) && range->min <= range->max;
}

bool args_parse_range(struct args *args, struct range *range)
{
    return args_advance_if(args, range_parse(peek_bytes(args), range)) ||
           args_fail_expected(args, "a number or range such as 3 or 3..5");
}

bool args_parse_probability(struct args *args, uint32_t *probability)
{
    struct bytes text = peek_bytes(args);
    uint64_t whole, part = 0;
    size_t size = parse_digits(text, &whole), part_size = 0;

    if (size > 0 && size < text.size && text.data[size] == '.') {
        part_size = parse_digits((struct bytes){text.data + size + 1, text.size - size - 1}, &part);
        size = part_size > 0 && part_size <= 4 ? size + 1 + part_size : 0;
    }
    for (; part_size < 4; part_size++)
        part *= 10;
    *probability = (uint32_t)(whole * 10000 + part);
    return args_advance_if(args, size > 0 && size + 1 == text.size && text.data[size] == '%' &&
                                     whole <= 100 && *probability <= 1000000) ||
           args_fail_expected(args, "a probability from 0% to 100%, such as 0.5%");
}

bool args_parse_bool(struct args *args, bool *yes)
{
    *yes = args_consume_keyword(args, "yes");
    return *yes || args_consume_keyword(args, "no") || args_fail_expected(args, "yes or no");
}

/* ---- Durations ---- */

bool args_convert_duration(const struct args *args, struct bytes text, int64_t *duration_us)
{
    return duration_parse(text, duration_us) ||
           args_fail_expected(args, "a duration such as 50ms, 10s, 5m, 2h or 1d");
}

bool args_parse_duration(struct args *args, int64_t *duration_us)
{
    return args_advance_if(args, args_convert_duration(args, peek_bytes(args), duration_us));
}

bool args_parse_positive_duration(struct args *args, int64_t *duration_us)
{
    return args_convert_duration(args, peek_bytes(args), duration_us) &&
           (args_advance_if(args, *duration_us > 0) || args_fail_expected(args, "a positive duration"));
}

bool args_parse_duration_range(struct args *args, int64_t *min_us, int64_t *max_us)
{
    struct bytes low = peek_bytes(args), high = low;

    split_once(low, "..", &low, &high);
    return args_convert_duration(args, low, min_us) && args_convert_duration(args, high, max_us) &&
           (args_advance_if(args, *min_us <= *max_us) ||
            args_fail_expected(args, "an ascending range such as 1ms..5ms"));
}
