/* SPDX-License-Identifier: MIT */
/* The `expect` step, which asserts that a node received a command, optionally with specific arguments. */
#include "mockd/base/words.h"
#include "mockd/cluster/recording.h"
#include "mockd/command/command.h"
#include "mockd/steps/step.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

struct expect_step {
    int node; /* node index, or -1 for any node */
    const struct command *command;
    uint64_t count;         /* expected number of matching requests */
    size_t pattern_count;   /* number of patterns, or 0 to accept any arguments */
    const char *patterns[]; /* one pattern per command argument */
};

/* Returns true if `word` equals `pattern`. An unquoted `_` is a wildcard that matches any word. */
static bool argument_matches(const char *pattern, struct bytes word)
{
    struct arena arena = {0};
    struct bytes text;
    bool is_same;

    if (pattern[0] != '"')
        return strcmp(pattern, "_") == 0 || bytes_equal_text(word, pattern);
    is_same = string_parse(pattern, &arena, &text) && bytes_equal(text, word);
    arena_fini(&arena);
    return is_same;
}

static bool request_matches(const struct expect_step *expected, const struct recorded_event *request)
{
    size_t i = 0;

    if (command_find(request->words[0]) != expected->command)
        return false;
    for (; i < expected->pattern_count && strcmp(expected->patterns[i], "...") != 0; i++)
        if (i + 1 >= request->word_count || !argument_matches(expected->patterns[i], request->words[i + 1]))
            return false;
    return i + 1 == request->word_count || i < expected->pattern_count || expected->pattern_count == 0;
}

static bool node_matches(const struct expect_step *expected, int node)
{
    return expected->node < 0 || expected->node == node;
}

static uint64_t *get_command_counter(const struct mockd *cluster, const struct expect_step *expected,
                                     int node)
{
    return &cluster->processes[node].command_counts[expected->command - command_table];
}

/* Counts the matching requests in the recording. If `consume` is set, excludes them from future counts. */
static uint64_t count_recorded_requests(struct mockd *cluster, const struct expect_step *expected,
                                        bool consume)
{
    uint64_t count = 0;

    recording_parse_requests(cluster->recording);
    LIST_FOR_EACH (struct recorded_event, event, &cluster->recording->events, in_list) {
        if (event->kind != RECORDED_REQUEST || event->is_expected ||
            !node_matches(expected, event->conn->node) || !request_matches(expected, event))
            continue;
        count++;
        event->is_expected = consume;
        *get_command_counter(cluster, expected, event->conn->node) -= consume;
    }
    return count;
}

/* Counts requests by command name, without using the recording. If `consume` is set, resets the counters. */
static uint64_t count_received_requests(struct mockd *cluster, const struct expect_step *expected,
                                        bool consume)
{
    uint64_t count = 0;

    for (int i = 0; i < cluster->process_count; i++) {
        if (!node_matches(expected, i))
            continue;
        count += *get_command_counter(cluster, expected, i);
        if (consume)
            *get_command_counter(cluster, expected, i) = 0;
    }
    return count;
}

static bool is_trailing_option(const char *word)
{
    return strcasecmp(word, "within") == 0 ||
           (tolower((unsigned char)word[0]) == 'x' && isdigit((unsigned char)word[1]));
}

static bool parse_argument(struct args *args, struct expect_step *expected)
{
    const char *pattern = args_peek(args);
    struct bytes text;

    if (pattern[0] == '"' && !string_parse(pattern, args->arena, &text))
        return args_fail_expected(args, "a valid quoted string");
    return args_parse_text(args, &expected->patterns[expected->pattern_count++]);
}

bool step_parse_expect(struct args *args, struct mockd_step *step)
{
    struct expect_step *expected =
        step_alloc_data(step, sizeof(*expected) + (size_t)args->argc * sizeof(expected->patterns[0]));

    expected->node = -1;
    if ((!args_consume_keyword(args, "any") && !args_parse_node(args, &expected->node)) ||
        !step_parse_command(args, &expected->command))
        return false;
    while (args_peek(args) != NULL && !is_trailing_option(args_peek(args)))
        if (!parse_argument(args, expected))
            return false;
    return args_parse_repeat(args, 0, &expected->count);
}

/* Succeeds if exactly the expected number of requests match. Later `expect` steps ignore those requests. */
int step_run_expect(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct expect_step *expected = step->data;
    bool has_arguments = expected->pattern_count > 0;
    uint64_t count;

    if (has_arguments && cluster->recording == NULL)
        return step_fail(outcome, MOCKD_INVALID, "matching arguments requires options.record to be set");
    count = has_arguments ? count_recorded_requests(cluster, expected, false)
                          : count_received_requests(cluster, expected, false);
    if (count == expected->count) {
        if (cluster->recording != NULL)
            count_recorded_requests(cluster, expected, true);
        if (!has_arguments)
            count_received_requests(cluster, expected, true);
        return 0;
    }
    snprintf(outcome->message, sizeof(outcome->message), "%s%s x%" PRIu64 " on %s", expected->command->name,
             has_arguments ? " with these arguments" : "", expected->count,
             expected->node >= 0 ? mockd_node_name(cluster, expected->node) : "any node");
    snprintf(outcome->actual, sizeof(outcome->actual), "x%" PRIu64, count);
    return count < expected->count ? step_wait(cluster, step, outcome) : MOCKD_FAILED;
}
