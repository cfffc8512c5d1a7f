/* SPDX-License-Identifier: MIT */
#include "mockd/harness/steps/args.h"

#include "mockd/base/duration.h"
#include "mockd/base/lang/step_words.h"
#include "mockd/base/node_name.h"
#include "mockd/base/utf8.h"
#include "mockd/model/sim/rng.h"

#include <stdio.h>

bool args_split(struct args *args, const char *line, struct arena *arena)
{
    struct step_outcome *outcome = args->outcome;
    struct cursor cursor = {.at = line, .end = line + strlen(line), .arena = arena, .allow_comments = true};
    struct bytes text = bytes_trim(bytes_of(line));
    struct words words = {0};
    const char *error = NULL;

    *outcome = (struct step_outcome){0};

    /* Reject several lines before parsing, because a comment or a status reply would swallow the rest. */
    if (memchr(text.data, '\n', text.size) != NULL)
        error = "expected one line, got several; run each step separately";
    else if (!step_words_parse(&words, &cursor))
        error = cursor.error;
    else if (words_contain_nul(&words, NULL))
        error = WORDS_NUL_ERROR;

    if (error != NULL) {
        snprintf(outcome->message, sizeof(outcome->message), "%s", error);
        return false;
    }

    args->argc = (int)words.count;
    args->argv = words_to_strings(&words, NULL, arena);
    args->is_quoted = words_list_quoted(&words, arena);
    return true;
}

struct args args_get_rest(const struct args *args)
{
    return (struct args){.nodes = args->nodes,
                         .argc = args->argc - args->index,
                         .argv = args->argv + args->index,
                         .is_quoted = args->is_quoted != NULL ? args->is_quoted + args->index : NULL,
                         .outcome = args->outcome,
                         .arena = args->arena};
}

static bool is_quoted_at(const struct args *args, int index)
{
    return args->is_quoted != NULL && index < args->argc && args->is_quoted[index];
}

bool args_next_is_quoted(const struct args *args)
{
    return is_quoted_at(args, args->index);
}

const char *args_peek(const struct args *args)
{
    if (args->index >= args->argc)
        return NULL;
    return args->argv[args->index] + args->value_offset;
}

struct bytes args_peek_bytes(const struct args *args)
{
    const char *next = args_peek(args);

    return bytes_of(next != NULL ? next : "");
}

bool args_fail(const struct args *args, const char *format, ...)
{
    va_list rest;

    args->outcome->word = args->index;
    va_start(rest, format);
    utf8_vformat(args->outcome->message, sizeof(args->outcome->message), format, rest);
    va_end(rest);
    if (!args->is_recognized)
        error_omit_value(args->outcome->message, args_peek_bytes(args));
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
    struct bytes word = args_peek_bytes(args);
    struct bytes key = bytes_next_token(&word, '=');

    args_fail_expected(args, what);
    error_add_suggestion(args->outcome->message, sizeof(args->outcome->message), key, usage);
    return false;
}

bool args_check_not_spaced(const struct args *args)
{
    struct args ahead = *args;
    const char *name = args_next(&ahead);
    bool is_equals_next = bytes_has_prefix(args_peek_bytes(&ahead), "=") && !args_next_is_quoted(&ahead);

    if (is_equals_next && args_is_name(name))
        return args_fail(&ahead, "write %s=VALUE without spaces", name);
    return true;
}

bool args_next_equals(const struct args *args, const char *word)
{
    return args_peek(args) != NULL && bytes_equal_text_nocase(bytes_of(args_peek(args)), word);
}

bool args_consume_keyword(struct args *args, const char *word)
{
    if (!args_next_equals(args, word))
        return false;
    args_next(args);
    return true;
}

static bool has_key(const char *word, const char *key)
{
    size_t size = strcspn(word, "=");

    return word[size] == '=' && bytes_equal_text_nocase((struct bytes){word, size}, key);
}

bool args_consume_key(struct args *args, const char *key)
{
    const char *next = args_peek(args);

    if (next == NULL || !has_key(next, key))
        return false;

    /* Returning false would mean that the key did not match, so args_expect_end reports a repetition. */
    for (int i = args->index - 1; i >= 0; i--) {
        bool is_name = is_quoted_at(args, i) && args->has_quoted_names;

        if (!is_name && has_key(args->argv[i], key)) {
            args->repeated_key = key;
            break;
        }
    }

    args->value_offset = strlen(key) + strlen("=");
    return true;
}

const char *args_next(struct args *args)
{
    const char *word = args_peek(args);

    args->index++;
    args->value_offset = 0;
    return word;
}

bool args_parse_text(struct args *args, const char **text)
{
    *text = arena_copy(args->arena, bytes_of(args_next(args))).data;
    return true;
}

bool args_split_at(struct args *args, const char *word, struct args *rest)
{
    *rest = *args;

    for (int i = args->index; i < args->argc; i++) {
        if (!is_quoted_at(args, i) && bytes_equal_text_nocase(bytes_of(args->argv[i]), word)) {
            args->argc = i;
            rest->index = i + 1;
            return true;
        }
    }

    rest->index = rest->argc;
    return false;
}

bool args_expect_end(const struct args *args)
{
    if (args->repeated_key != NULL)
        return args_fail(args, "%s= is given twice", args->repeated_key);
    if (args_peek(args) != NULL)
        return args_fail_expected(args, "no more arguments");
    return true;
}

/* Splits `text` at the first `separator`. If there is none, returns false and leaves both parts unchanged. */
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
    if (*node >= args->nodes)
        return args_fail(args, "no node '%.*s' in a %d-node cluster", BYTES_ARG(name), args->nodes);
    return true;
}

bool args_parse_node(struct args *args, int *node)
{
    if (!args_convert_node(args, args_peek_bytes(args), node))
        return false;
    args_next(args);
    return true;
}

bool args_check_unique(struct args *args, int first)
{
    int last = args->index - 1;

    for (int i = first; i < last; i++) {
        if (bytes_equal_text_nocase(bytes_of(args->argv[i]), args->argv[last]))
            return args_fail(args_unget(args), "node %s is listed twice", args->argv[last]);
    }
    return true;
}

/* Parses HOST:PORT or [HOST]:PORT. Returns false if either part is missing or invalid. */
static bool parse_address(struct bytes text, struct address *address)
{
    /* Split at the last colon, because an IPv6 address contains others. */
    const char *colon = memrchr(text.data, ':', text.size);
    struct bytes host;
    int64_t port;

    if (colon == NULL)
        return false;
    host = (struct bytes){text.data, (size_t)(colon - text.data)};

    if (!bytes_to_integer(bytes_skip_prefix(text, host.size + 1), &port))
        return false;
    if (port < 1 || port > UINT16_MAX)
        return false;

    if (host.size > 2 && host.data[0] == '[' && host.data[host.size - 1] == ']')
        host = (struct bytes){host.data + 1, host.size - 2};
    if (!address_is_valid_host(host))
        return false;

    *address = (struct address){.port = (int)port};
    memcpy(address->host, host.data, host.size);
    return true;
}

bool args_parse_address(struct args *args, struct address *address)
{
    if (!parse_address(args_peek_bytes(args), address))
        return args_fail_expected(args, "an address such as 127.0.0.1:32768");
    args_next(args);
    return true;
}

/* Parses one endpoint of a link. The wildcard `*` yields the node index -1. */
static bool parse_endpoint(const struct args *args, struct bytes name, int *node)
{
    if (bytes_equal_text(name, "*")) {
        *node = -1;
        return true;
    }
    return args_convert_node(args, name, node);
}

bool args_parse_link(struct args *args, int *from, int *to, bool *is_bidirectional)
{
    struct bytes text = args_peek_bytes(args);
    struct bytes left;
    struct bytes right;

    /* Try the longer arrow first, because it contains the shorter one. */
    if (split_once(text, "<->", &left, &right))
        *is_bidirectional = true;
    else if (split_once(text, "->", &left, &right))
        *is_bidirectional = false;
    else
        return args_fail_expected(args, "a link such as A->B, A<->B or *->B");

    if (!parse_endpoint(args, left, from) || !parse_endpoint(args, right, to))
        return false;
    if (*from == *to && !bytes_equal_text(left, "*"))
        return args_fail_expected(args, "two different nodes");

    args_next(args);
    return true;
}

/* ---- Names ---- */

bool args_is_name(const char *text)
{
    return text[0] != '\0' && text[scan_lowercase_name(text)] == '\0';
}

bool args_is_conn_name(const char *text)
{
    size_t name_size = scan_lowercase_name(text);
    const char *number = text;

    if (args_is_name(text))
        return true;

    if (name_size > 0 && text[name_size] == '.')
        number = text + name_size + 1;
    return number[0] != '\0' && strspn(number, "0123456789") == strlen(number);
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
    bool has_label = args->index + 1 < args->argc && strcmp(args->argv[args->index + 1], "=") == 0;

    if (!has_label)
        return true;
    if (!args_parse_name(args, name))
        return false;
    args_next(args); /* the equals sign */
    return true;
}

/* ---- Numbers ---- */

enum { DIGITS_MAX = 15 }; /* few enough to rule out an overflow */

/* Parses an unsigned decimal number. Returns false if `text` is empty, too long or not all digits. */
static bool parse_number(struct bytes text, uint64_t *number)
{
    if (text.size == 0 || text.size > DIGITS_MAX)
        return false;
    return is_digit(text.data[0]) && bytes_to_integer(text, (int64_t *)number);
}

/* Like args_fail_expected, but names the limit instead if `text` has too many digits in a row. */
static bool fail_number(const struct args *args, struct bytes text, const char *what)
{
    size_t digits = 0;

    for (size_t i = 0; i < text.size; i++) {
        digits = is_digit(text.data[i]) ? digits + 1 : 0;
        if (digits > DIGITS_MAX)
            return args_fail_expected(args, "a number with up to 15 digits");
    }
    return args_fail_expected(args, what);
}

bool args_convert_number(const struct args *args, struct bytes text, uint64_t *number)
{
    if (!parse_number(text, number))
        return fail_number(args, text, "a number");
    return true;
}

bool args_parse_number(struct args *args, uint64_t *number)
{
    if (!args_convert_number(args, args_peek_bytes(args), number))
        return false;
    args_next(args);
    return true;
}

bool args_is_repeat_count(struct bytes word)
{
    return word.size > 1 && ascii_tolower(word.data[0]) == 'x' && is_digit(word.data[1]);
}

bool args_parse_repeat(struct args *args, uint64_t min, uint64_t *times)
{
    struct bytes text = args_peek_bytes(args);

    if (!bytes_has_prefix(text, "x") && !bytes_has_prefix(text, "X")) {
        *times = 1;
        return true;
    }

    if (!parse_number(bytes_skip_prefix(text, 1), times))
        return fail_number(args, text, "a repeat count such as x2");
    if (*times < min)
        return args_fail_expected(args, "x1 or more");

    args_next(args);
    return true;
}

bool args_check_count_can_wait(const struct args *args, uint64_t count)
{
    if (count == 0 && args_next_equals(args, "within"))
        return args_fail(args, "cannot use `within` with a count of 0; let the time pass before this step");
    return true;
}

static bool parse_range(struct bytes text, struct range *range)
{
    /* A single number is both ends of the range. */
    struct bytes low = text;
    struct bytes high = text;

    split_once(text, "..", &low, &high);
    if (!parse_number(low, &range->min) || !parse_number(high, &range->max))
        return false;
    return range->min <= range->max;
}

bool args_parse_range(struct args *args, struct range *range)
{
    if (!parse_range(args_peek_bytes(args), range))
        return fail_number(args, args_peek_bytes(args), "a number or range such as 3 or 3..5");
    args_next(args);
    return true;
}

/* Parses a percentage from 0% to 100% into parts per million. Returns false if `text` is anything else. */
static bool parse_percentage(struct bytes text, uint32_t *probability)
{
    enum { DECIMALS_MAX = 4 }; /* 0.0001% is one part per million */
    struct bytes number;
    struct bytes unit;
    struct bytes decimals = bytes_of("0");
    uint64_t percent;
    uint64_t fraction;

    if (!split_once(text, "%", &number, &unit) || unit.size > 0)
        return false;

    split_once(number, ".", &number, &decimals);
    if (!parse_number(number, &percent) || percent > 100)
        return false;
    if (!parse_number(decimals, &fraction) || decimals.size > DECIMALS_MAX)
        return false;

    /* Pad the fraction with zeros, so that .5 becomes 5000 parts per million. */
    for (size_t i = decimals.size; i < DECIMALS_MAX; i++)
        fraction *= 10;

    *probability = (uint32_t)(percent * (PROBABILITY_ONE / 100) + fraction);
    return *probability <= PROBABILITY_ONE;
}

bool args_parse_probability(struct args *args, uint32_t *probability)
{
    if (!parse_percentage(args_peek_bytes(args), probability))
        return args_fail_expected(args, "a probability from 0% to 100% with up to 4 decimals, such as 0.5%");
    args_next(args);
    return true;
}

bool args_parse_bool(struct args *args, bool *yes)
{
    if (args_consume_keyword(args, "yes"))
        *yes = true;
    else if (args_consume_keyword(args, "no"))
        *yes = false;
    else
        return args_fail_expected(args, "yes or no");
    return true;
}

/* ---- Durations ---- */

bool args_convert_duration(const struct args *args, struct bytes text, int64_t *duration_us)
{
    if (!duration_parse(text, duration_us))
        return args_fail_expected(args, DURATION_FORM);
    return true;
}

bool args_parse_duration(struct args *args, int64_t *duration_us)
{
    if (!args_convert_duration(args, args_peek_bytes(args), duration_us))
        return false;
    args_next(args);
    return true;
}

bool args_parse_positive_duration(struct args *args, int64_t *duration_us)
{
    if (!args_parse_duration(args, duration_us))
        return false;
    if (*duration_us == 0)
        return args_fail_expected(args_unget(args), "a positive duration");
    return true;
}

bool args_parse_duration_range(struct args *args, int64_t *min_us, int64_t *max_us)
{
    struct bytes text = args_peek_bytes(args);

    /* A single duration is both ends of the range. */
    struct bytes low = text;
    struct bytes high = text;

    split_once(text, "..", &low, &high);
    if (!args_convert_duration(args, low, min_us) || !args_convert_duration(args, high, max_us))
        return false;
    if (*min_us > *max_us)
        return args_fail_expected(args, "an ascending range such as 1ms..5ms");

    args_next(args);
    return true;
}
