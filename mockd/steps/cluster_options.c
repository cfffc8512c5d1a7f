/* SPDX-License-Identifier: MIT */
/* Parser for cluster options such as "3 seed=7 link_delay=5ms". */
#include "mockd/steps/args.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#define CONFIG_PREFIX "config."

static bool parse_seed(struct args *args, uint64_t *seed)
{
    const char *text = args_peek(args);
    char *end;

    errno = 0;
    *seed = strtoull(text, &end, 10);
    return args_advance_if(args,
                           isdigit((unsigned char)text[0]) && *end == '\0' && errno == 0 && *seed > 0) ||
           args_fail(args, "seed must be a number from 1 to 2^64 - 1, got \"%s\"", text);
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

static bool parse_clock(struct args *args, enum mockd_clock *clock)
{
    static const char *const clocks[] = {
        [MOCKD_CLOCK_WALL] = "wall", [MOCKD_CLOCK_MANUAL] = "manual", [MOCKD_CLOCK_AUTO] = "auto"};

    for (*clock = MOCKD_CLOCK_WALL; *clock <= MOCKD_CLOCK_AUTO; ++*clock)
        if (args_consume_keyword(args, clocks[*clock]))
            return true;
    return args_fail(args, "expected wall, manual or auto, got \"%s\"", args_peek(args));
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
    const char *word = args_peek(args), *name = word + strlen(CONFIG_PREFIX), *equals = strchr(word, '=');
    size_t old_size = config->size;

    if (equals == NULL)
        return args_fail(args, "expected config.NAME=VALUE, got \"%s\"", word);
    buffer_printf(config, "%.*s %s\n", (int)(equals - name), name, equals + 1);
    if (mockd_options_error(&(struct mockd_options){.config = config->data + old_size}) != NULL)
        return args_fail(args, "invalid CONFIG SET setting: %.*s %s", (int)(equals - name), name, equals + 1);
    return args_advance_if(args, true);
}

/* Returns a pointer to option number `index` within the usage string, or NULL if there is no such option. */
static const char *find_option_usage(int index)
{
    const char *at = strchr(MOCKD_SERVED_OPTIONS_USAGE, '[');

    while (at != NULL && index-- > 0)
        at = strchr(at + 1, '[');
    return at != NULL ? at + 1 : NULL;
}

static bool parse_option(struct args *args, struct mockd_options *options, struct buffer *config)
{
    if (strncmp(args_peek(args), CONFIG_PREFIX, strlen(CONFIG_PREFIX)) == 0)
        return parse_config(args, config);
    if (args_consume_key(args, "seed"))
        return parse_seed(args, &options->seed);
    if (args_consume_key(args, "clock"))
        return parse_clock(args, &options->clock);
    if (args_consume_key(args, "link_delay"))
        return parse_duration_option(args, &options->link_delay_us);
    if (args_consume_key(args, "idle_timeout"))
        return parse_duration_option(args, &options->idle_timeout_us);
    if (args_consume_key(args, "jitter"))
        return parse_inverted_bool(args, &options->no_jitter);
    if (args_consume_key(args, "joined"))
        return parse_inverted_bool(args, &options->no_join);
    if (args_consume_key(args, "track_jobs"))
        return args_parse_bool(args, &options->track_jobs);
    return args_fail_unknown(args, MOCKD_SERVED_OPTIONS_USAGE, find_option_usage);
}

static bool parse_node_count(struct args *args, struct mockd_options *options)
{
    const char *error;
    uint64_t nodes;

    if (!args_parse_number(args, &nodes))
        return args_fail_expected(args, "the number of nodes as the first argument");
    options->nodes = nodes > 0 && nodes < INT_MAX ? (int)nodes : -1;
    error = mockd_options_error(options);
    return error == NULL || args_fail(args_unget(args), "%s", error);
}

int mockd_options_parse(struct mockd_options *options, char **config, int argc, const char *const *argv,
                        struct step_outcome *outcome)
{
    struct args args = {.argc = argc, .argv = argv, .outcome = outcome};
    struct buffer lines = {0};
    bool ok;

    *outcome = (struct step_outcome){0};
    ok = parse_node_count(&args, options);
    while (ok && args_peek(&args) != NULL)
        ok = parse_option(&args, options, &lines);
    *config = lines.data;
    if (lines.data != NULL)
        options->config = lines.data;
    return ok ? 0 : MOCKD_INVALID;
}
