/* SPDX-License-Identifier: MIT */
/* The options of a cluster as text: "3 seed=7 link_delay=5ms". */
#include "mockd/steps/args.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#define CONFIG_PREFIX "config."

static bool take_seed(struct args *args, uint64_t *seed)
{
    const char *text = args_peek(args);
    char *end;

    errno = 0;
    *seed = strtoull(text, &end, 10);
    return args_advance(args, isdigit((unsigned char)text[0]) && *end == '\0' && errno == 0 && *seed > 0) ||
           args_fail(args, "seed must be a number from 1 to 2^64 - 1, got \"%s\"", text);
}

/* In struct mockd_options, 0 is the default. */
static bool take_duration(struct args *args, int64_t *duration_us)
{
    if (!args_take_duration(args, duration_us))
        return false;
    if (*duration_us == 0)
        *duration_us = -1;
    return true;
}

static bool take_clock(struct args *args, enum mockd_clock *clock)
{
    static const char *const clocks[] = {
        [MOCKD_WALL] = "wall", [MOCKD_MANUAL] = "manual", [MOCKD_AUTO] = "auto"};

    for (*clock = MOCKD_WALL; *clock <= MOCKD_AUTO; ++*clock)
        if (args_take(args, clocks[*clock]))
            return true;
    return args_fail(args, "expected wall, manual or auto, got \"%s\"", args_peek(args));
}

/* Takes one of two words. `field` becomes what the first stands for, or the opposite. */
static bool take_switch(struct args *args, const char *yes, const char *no, bool *field, bool is_set_by_yes)
{
    bool is_yes = args_take(args, yes);

    *field = is_yes == is_set_by_yes;
    return is_yes || args_take(args, no) ||
           args_fail(args, "expected %s or %s, got \"%s\"", yes, no, args_peek(args));
}

/* Appends the line "NAME VALUE" for the word "config.NAME=VALUE". */
static bool take_config(struct args *args, struct buffer *config)
{
    const char *word = args_peek(args), *name = word + strlen(CONFIG_PREFIX), *equals = strchr(word, '=');
    size_t old_size = config->size;

    if (equals == NULL)
        return args_fail(args, "expected config.NAME=VALUE, got \"%s\"", word);
    buffer_printf(config, "%.*s %s\n", (int)(equals - name), name, equals + 1);
    if (mockd_options_check(&(struct mockd_options){.config = config->data + old_size}) != NULL)
        return args_fail(args, "CONFIG SET does not accept %.*s %s", (int)(equals - name), name, equals + 1);
    return args_advance(args, true);
}

/* The usage from each option on. */
static const char *option_usage(int index)
{
    const char *at = strchr(MOCKD_SERVED_OPTIONS_USAGE, '[');

    while (at != NULL && index-- > 0)
        at = strchr(at + 1, '[');
    return at != NULL ? at + 1 : NULL;
}

static bool take_option(struct args *args, struct mockd_options *options, struct buffer *config)
{
    if (strncmp(args_peek(args), CONFIG_PREFIX, strlen(CONFIG_PREFIX)) == 0)
        return take_config(args, config);
    if (args_take_key(args, "seed"))
        return take_seed(args, &options->seed);
    if (args_take_key(args, "clock"))
        return take_clock(args, &options->clock);
    if (args_take_key(args, "link_delay"))
        return take_duration(args, &options->link_delay_us);
    if (args_take_key(args, "idle_timeout"))
        return take_duration(args, &options->idle_timeout_us);
    if (args_take_key(args, "jitter"))
        return take_switch(args, "on", "off", &options->no_jitter, false);
    if (args_take_key(args, "joined"))
        return take_switch(args, "yes", "no", &options->no_join, false);
    if (args_take_key(args, "check_delivery"))
        return take_switch(args, "yes", "no", &options->check_delivery, true);
    return args_unknown(args, MOCKD_SERVED_OPTIONS_USAGE, option_usage);
}

static bool take_nodes(struct args *args, struct mockd_options *options)
{
    const char *problem;
    uint64_t nodes;

    if (!args_take_number(args, &nodes))
        return args_expected(args, "the number of nodes first, such as 3");
    options->nodes = nodes > 0 && nodes < INT_MAX ? (int)nodes : -1;
    problem = mockd_options_check(options);
    return problem == NULL || args_fail(args_back(args), "%s", problem);
}

int mockd_options_parse(struct mockd_options *options, char **config, int argc, const char *const *argv,
                        struct mockd_outcome *outcome)
{
    struct args args = {.argc = argc, .argv = argv, .outcome = outcome};
    struct buffer lines = {0};
    bool is_read;

    *outcome = (struct mockd_outcome){0};
    is_read = take_nodes(&args, options);
    while (is_read && args_peek(&args) != NULL)
        is_read = take_option(&args, options, &lines);
    *config = lines.data;
    if (lines.data != NULL)
        options->config = lines.data;
    return is_read ? 0 : MOCKD_INVALID;
}
