/* SPDX-License-Identifier: MIT */
#include "mockd/harness/control/fixture_queries.h"

#include "mockd/base/lang/redaction.h"
#include "mockd/base/printable.h"
#include "mockd/base/reply.h"
#include "mockd/harness/report/save.h"
#include "mockd/harness/steps/step.h"
#include "mockd/model/node/config_file.h"

#include <stdlib.h>

/* ---- Showing a step ---- */

/* Returns true if the line consists of valid steps, none of which has a password. */
static bool is_safe_to_show(int nodes, struct bytes line, struct arena *arena)
{
    struct step_outcome outcome;
    struct args rest = {.nodes = nodes, .outcome = &outcome};
    [[gnu::cleanup(redaction_fini)]] struct redaction redaction;
    bool is_safe = args_split(&rest, arena_copy(arena, line).data, arena);

    redaction_init(&redaction, &(struct vars){0});
    while (is_safe && args_peek(&rest) != NULL) {
        struct args words = rest;

        args_split_at(&words, "then", &rest);

        struct mockd_step *step = step_new(&words);

        if (step != NULL)
            mockd_step_mark_passwords(&redaction, bytes_of(step->text));
        is_safe = step != NULL && redaction.marks.count == 0;
        mockd_step_free(step);
    }
    return is_safe;
}

/* Returns the size of the words before the first one whose name suggests that a password follows. */
static size_t get_size_before_password(struct bytes line, struct arena *arena)
{
    size_t size = 0;

    for (struct bytes rest = line; rest.size > 0;) {
        struct bytes word = plain_word_next(&rest, arena).value;
        bool is_auth = bytes_equal_text_nocase(word, "auth");

        /* Any other word may include the password. */
        if (!is_auth && mentions_password(bytes_next_token(&word, '=')))
            break;
        size = (size_t)(rest.data - line.data);
        if (is_auth)
            break;
    }

    while (size > 0 && is_space(line.data[size - 1]))
        size--;
    return size;
}

size_t fixture_get_shown_size(int nodes, struct bytes line)
{
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    return is_safe_to_show(nodes, line, &arena) ? line.size : get_size_before_password(line, &arena);
}

static void reply_with_shown_step(int nodes, struct bytes line, struct buffer *out)
{
    struct bytes shown = {line.data, fixture_get_shown_size(nodes, line)};
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    buffer_add_bytes(&text, shown);
    if (shown.size < line.size)
        buffer_add_text(&text, " ...");
    reply_bulk(out, buffer_bytes(&text));
}

/* ---- Comparing cluster options ---- */

static const struct mockd_options fixture_defaults = {.nodes = 3, .clock = MOCKD_CLOCK_AUTO};

/* The caller must call config_fini. */
static void load_config(const struct mockd_options *options, struct config *config)
{
    config_init(config);
    if (options->config != NULL)
        config_apply_lines(config, bytes_of(options->config));
}

static struct bytes get_password(const struct mockd_options *options, struct arena *arena)
{
    [[gnu::cleanup(config_fini)]] struct config config;

    load_config(options, &config);
    return arena_copy(arena, config_get_text(&config, CONFIG_REQUIREPASS));
}

static void print_config_options(const struct mockd_options *options, struct buffer *out)
{
    [[gnu::cleanup(config_fini)]] struct config config;

    load_config(options, &config);
    for (enum config_name name = 0; name < CONFIG_FIRST_FIXED; name++) {
        if (config_is_default(&config, name))
            continue;

        buffer_printf(out, " config.%s=", config_parameter_name(name));
        if (name == CONFIG_REQUIREPASS)
            buffer_add_text(out, "PASSWORD");
        else
            config_format(&config, name, out);
    }
}

/* Returns the options in the syntax of `scn sweep --cluster`. Options that mean the same get the same text,
 * and so do those that differ only in their password, or in allow_unfinished, as a sweep has no final check.
 */
static struct bytes format_options(const struct mockd_options *options, struct arena *arena)
{
    struct buffer text = {0};

    save_print_cluster_options(options, &text);
    if (options->clock != MOCKD_CLOCK_AUTO)
        buffer_printf(&text, " clock=%s", options->clock == MOCKD_CLOCK_WALL ? "wall" : "manual");
    save_print_duration_option("handler_timeout", options->handler_timeout_us, &text);
    save_print_duration_option("idle_timeout", options->idle_timeout_us, &text);

    print_config_options(options, &text);
    return arena_move_buffer(arena, &text);
}

/* Parses the remaining arguments, of which there may be none. The configuration is allocated in `arena`. */
static bool parse_options(const struct args *args, struct mockd_options *options, struct arena *arena)
{
    struct args rest = args_get_rest(args);
    char *config;

    *options = fixture_defaults;
    if (rest.argc == 0)
        return true;

    int rc = mockd_options_parse(options, &config, rest.argc, rest.argv, args->outcome);

    if (config != NULL)
        options->config = arena_copy(arena, bytes_of(config)).data;
    free(config);
    return rc == 0;
}

bool fixture_must_skip(const struct mockd_options *wanted, const char *sweep_options, struct buffer *reason)
{
    struct mockd_options provided = fixture_defaults;
    struct step_outcome outcome;
    struct args args = {.outcome = &outcome};
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};

    if (args_split(&args, sweep_options, &arena))
        parse_options(&args, &provided, &arena); /* the sweep's mockd has accepted them */

    struct bytes wanted_text = format_options(wanted, &arena);
    bool is_same = bytes_equal(wanted_text, format_options(&provided, &arena)) &&
                   bytes_equal(get_password(wanted, &arena), get_password(&provided, &arena));

    if (!is_same)
        buffer_printf(reason, "requires a different cluster; run scn sweep --cluster '%s'", wanted_text.data);
    return !is_same;
}

/* ---- Queries ---- */

/* Parses a `new` request. Leaves `args` at its options, and `steps` at the words after `then`. */
static bool parse_new_request(struct args *args, struct mockd_options *options, struct args *steps,
                              struct arena *arena)
{
    *args = args_get_rest(args);
    if (args->argc == 1 && !args_split(args, args->argv[0], arena))
        return false;
    if (!args_consume_keyword(args, "new"))
        return args_fail(args, "expected a new request");
    args_consume_keyword(args, "fresh-ports");
    args_split_at(args, "then", steps);
    return parse_options(args, options, arena);
}

static bool reply_with_password(struct args *args, struct buffer *out, struct arena *arena)
{
    struct mockd_options options = {0};
    struct args steps;

    if (!parse_new_request(args, &options, &steps, arena))
        return false;

    if (args_peek(args) == NULL)
        reply_nil(out);
    else
        reply_bulk(out, get_password(&options, arena));
    return true;
}

static bool reply_with_skip_reason(struct args *args, struct buffer *out, struct arena *arena)
{
    const char *sweep_options = args_next(args);
    struct mockd_options wanted = {0};
    struct args steps;
    [[gnu::cleanup(buffer_fini)]] struct buffer reason = {0};

    if (!parse_new_request(args, &wanted, &steps, arena))
        return false;

    /* The sweep creates the cluster, so these steps would never run. */
    if (args_peek(&steps) != NULL) {
        reply_text(out, "has steps in its new request; run them separately");
        return true;
    }

    /* A test without options runs on any cluster. */
    if (args_peek(args) != NULL && fixture_must_skip(&wanted, sweep_options, &reason))
        reply_text(out, reason.data);
    else
        reply_nil(out);
    return true;
}

bool fixture_answer_query(const struct args *words, struct buffer *out)
{
    struct args args = *words;
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer error = {0};
    bool is_valid = true;

    if (args.argc < 2)
        return false;

    if (args_consume_keyword(&args, "redact"))
        reply_with_shown_step(args.nodes, bytes_trim(args_peek_bytes(&args)), out);
    else if (args_consume_keyword(&args, "password"))
        is_valid = reply_with_password(&args, out, &arena);
    else if (args_consume_keyword(&args, "skip-reason"))
        is_valid = reply_with_skip_reason(&args, out, &arena);
    else
        return false;

    if (!is_valid) {
        text_add_printable(&error, bytes_of(args.outcome->message));
        reply_error(out, "ERR %s", error.data);
    }
    return true;
}
