/* SPDX-License-Identifier: MIT */
/* Parser for cluster options such as "3 seed=7 link_delay=5ms". */
#include "mockd/harness/steps/args.h"

#include "mockd/base/lang/passwords.h"
#include "mockd/model/node/config_file.h"

#include <errno.h>
#include <stdlib.h>

#define CONFIG_PREFIX "config."

/* Parses a seed. This does not use args_parse_number, because a seed may need all 64 bits. */
static bool parse_seed(struct args *args, uint64_t *seed)
{
    const char *text = args_peek(args);
    bool is_number;
    char *end;

    /* strtoull would also accept a leading sign or space. */
    errno = 0;
    *seed = strtoull(text, &end, 10);
    is_number = is_digit(text[0]) && *end == '\0' && errno == 0;
    if (!is_number || *seed == 0)
        return args_fail(args, "seed must be a number from 1 to 2^64 - 1, got \"%s\"", text);

    args_next(args);
    return true;
}

/* Parses a duration. Zero is stored as -1, because 0 selects the default in struct mockd_options. */
static bool parse_duration_option(struct args *args, int64_t *duration_us)
{
    if (!args_parse_duration(args, duration_us))
        return false;
    if (*duration_us == 0)
        *duration_us = -1;
    return true;
}

static bool parse_link_delay(struct args *args, struct mockd_options *options)
{
    options->link_delay_us = 0;
    options->internal_latency_clock = MOCKD_CLOCK_DEFAULT;

    if (args_consume_keyword(args, "wall"))
        options->internal_latency_clock = MOCKD_CLOCK_WALL;
    else if (args_consume_keyword(args, "auto"))
        options->internal_latency_clock = MOCKD_CLOCK_AUTO;
    else
        return parse_duration_option(args, &options->link_delay_us);
    return true;
}

static bool parse_clock(struct args *args, enum mockd_clock *clock)
{
    if (args_consume_keyword(args, "wall"))
        *clock = MOCKD_CLOCK_WALL;
    else if (args_consume_keyword(args, "manual"))
        *clock = MOCKD_CLOCK_MANUAL;
    else if (args_consume_keyword(args, "auto"))
        *clock = MOCKD_CLOCK_AUTO;
    else
        return args_fail(args, "expected wall, manual or auto, got \"%s\"", args_peek(args));
    return true;
}

/* Parses `yes` or `no` for a field that has the opposite meaning, such as no_jitter. */
static bool parse_inverted_bool(struct args *args, bool *is_no)
{
    bool is_yes;

    if (!args_parse_bool(args, &is_yes))
        return false;
    *is_no = !is_yes;
    return true;
}

/* Parses a "config.NAME=VALUE" argument and appends the line "NAME VALUE" to `config`. */
static bool parse_config(struct args *args, struct buffer *config)
{
    struct bytes value = bytes_skip_prefix(args_peek_bytes(args), strlen(CONFIG_PREFIX));
    struct bytes name;
    size_t line_start = config->size;
    struct mockd_options probe = {0};

    /* The errors omit the value, which may be a password under a mistyped name. */
    if (!bytes_split(&value, '=', &name))
        return args_fail(args, "expected config.NAME=VALUE");
    if (config_find(name) == CONFIG_REQUIREPASS && value.size == 0)
        return args_fail(args, "expected config.requirepass=PASSWORD");
    config_add_line(config, name, value);

    /* Validate the new line on its own, so that an error points at this argument. */
    probe.config = config->data + line_start;
    if (mockd_options_error(&probe) != NULL)
        return args_fail(args,
                         "invalid or unsupported CONFIG SET setting: %.*s "
                         "(docs/reference/differences.md lists what mockd does not support)",
                         BYTES_ARG(name));

    args_next(args);
    return true;
}

/* Returns the names that a misspelled option is compared with, and then NULL. */
static const char *get_option_name(int index)
{
    static const char *const names[] = {
        "seed",  "jitter",          "joined",       "link_delay",       "config.NAME",
        "clock", "handler_timeout", "idle_timeout", "allow_unfinished", "job_id_seed",
        NULL};

    return names[index];
}

static struct bytes get_key(const char *option)
{
    return (struct bytes){option, strcspn(option, "=")};
}

/* Parses one KEY=VALUE option into `options`, or into `config` if it is a server setting. */
static bool parse_option(struct args *args, struct mockd_options *options, struct buffer *config)
{
    if (bytes_has_prefix(args_peek_bytes(args), CONFIG_PREFIX))
        return parse_config(args, config);
    if (args_consume_key(args, "seed"))
        return parse_seed(args, &options->seed);
    if (args_consume_key(args, "job_id_seed"))
        return parse_seed(args, &options->job_id_seed);
    if (args_consume_key(args, "clock"))
        return parse_clock(args, &options->clock);
    if (args_consume_key(args, "link_delay"))
        return parse_link_delay(args, options);
    if (args_consume_key(args, "handler_timeout"))
        return parse_duration_option(args, &options->handler_timeout_us);
    if (args_consume_key(args, "idle_timeout"))
        return parse_duration_option(args, &options->idle_timeout_us);
    if (args_consume_key(args, "allow_unfinished"))
        return args_parse_bool(args, &options->allow_unfinished);
    if (args_consume_key(args, "jitter"))
        return parse_inverted_bool(args, &options->no_jitter);
    if (args_consume_key(args, "joined"))
        return parse_inverted_bool(args, &options->no_join);
    if (mentions_password(get_key(args_peek(args))))
        return args_fail(args, "unknown option; to set a password, write config.requirepass=PASSWORD");
    return args_fail_unknown(args, MOCKD_SERVED_OPTIONS_USAGE, get_option_name);
}

/* Fails if the option that has just been parsed has the same name as an earlier one. */
static bool check_not_repeated(struct args *args)
{
    struct bytes name = get_key(args->argv[args->index - 1]);

    for (int i = 0; i < args->index - 1; i++) {
        if (bytes_equal_nocase(get_key(args->argv[i]), name))
            return args_fail(args_unget(args), "%.*s= is given twice", BYTES_ARG(name));
    }
    return true;
}

static bool parse_node_count(struct args *args, struct mockd_options *options)
{
    const char *error;
    uint64_t nodes;

    if (args_peek(args) != NULL && mentions_password(get_key(args_peek(args))))
        return args_fail(args, "expected the number of nodes as the first argument");
    if (!args_parse_number(args, &nodes))
        return args_fail_expected(args, "the number of nodes as the first argument");

    /* Storing 0 would select the default, so use a count that mockd_options_error rejects instead. */
    if (nodes == 0 || nodes >= INT_MAX)
        options->nodes = -1;
    else
        options->nodes = (int)nodes;

    error = mockd_options_error(options);
    if (error != NULL)
        return args_fail(args_unget(args), "%s", error);
    return true;
}

/* Returns true if the first argument is an option, and the caller has set the default number of nodes. */
static bool omits_node_count(const struct args *args, const struct mockd_options *options)
{
    return options->nodes > 0 && args_peek(args) != NULL && strchr(args_peek(args), '=') != NULL;
}

int mockd_options_parse(struct mockd_options *options, char **config, int argc, const char *const *argv,
                        struct step_outcome *outcome)
{
    struct args args = {.argc = argc, .argv = argv, .outcome = outcome};
    struct buffer config_lines = {0};
    bool ok;

    *outcome = (struct step_outcome){0};

    ok = omits_node_count(&args, options) || parse_node_count(&args, options);
    while (ok && args_peek(&args) != NULL) {
        ok = parse_option(&args, options, &config_lines);
        if (ok)
            ok = check_not_repeated(&args);
    }

    /* The caller frees the text, even after an error. */
    *config = config_lines.data;
    if (config_lines.data != NULL)
        options->config = config_lines.data;
    return ok ? 0 : MOCKD_INVALID;
}
