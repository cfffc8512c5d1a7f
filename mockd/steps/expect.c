/* SPDX-License-Identifier: MIT */
/* The step `expect`: a node has received a command, perhaps with certain arguments. */
#include "mockd/base/words.h"
#include "mockd/cluster/recording.h"
#include "mockd/command/command.h"
#include "mockd/steps/step.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

struct expect_step {
    int node; /* -1: any */
    const struct command *command;
    uint64_t count;         /* how often it is expected */
    size_t pattern_count;   /* 0: any arguments */
    const char *patterns[]; /* what the arguments must match */
};

/* ---- Arguments ---- */

/* An argument in quotes is a text; of the others, `_` matches anything. */
static bool matches(const char *pattern, struct bytes word)
{
    struct arena arena = {0};
    struct bytes text;
    bool is_same;

    if (pattern[0] != '"')
        return strcmp(pattern, "_") == 0 || bytes_is(word, pattern);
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
        if (i + 1 >= request->word_count || !matches(expected->patterns[i], request->words[i + 1]))
            return false;
    return i + 1 == request->word_count || i < expected->pattern_count || expected->pattern_count == 0;
}

/* ---- Requests since the last `expect` for them ---- */

static bool is_node(const struct expect_step *expected, int node)
{
    return expected->node < 0 || expected->node == node;
}

static uint64_t *received_by(const struct mockd *cluster, const struct expect_step *expected, int node)
{
    return &cluster->processes[node].received[expected->command - command_table];
}

/* Returns how many requests match. With `takes`, later steps do not count them. */
static uint64_t find_requests(struct mockd *cluster, const struct expect_step *expected, bool takes)
{
    uint64_t count = 0;

    recording_find_words(cluster->recording);
    LIST_FOR_EACH (struct recorded_event, event, &cluster->recording->events, in_list) {
        if (event->kind != RECORDED_REQUEST || event->is_expected || !is_node(expected, event->conn->node) ||
            !request_matches(expected, event))
            continue;
        count++;
        event->is_expected = takes;
        *received_by(cluster, expected, event->conn->node) -= takes;
    }
    return count;
}

/* Likewise, with any arguments and without a recording. */
static uint64_t count_received(struct mockd *cluster, const struct expect_step *expected, bool takes)
{
    uint64_t count = 0;

    for (int i = 0; i < cluster->process_count; i++) {
        if (!is_node(expected, i))
            continue;
        count += *received_by(cluster, expected, i);
        if (takes)
            *received_by(cluster, expected, i) = 0;
    }
    return count;
}

/* ---- The step ---- */

static bool ends_arguments(const char *word)
{
    return strcasecmp(word, "within") == 0 ||
           (tolower((unsigned char)word[0]) == 'x' && isdigit((unsigned char)word[1]));
}

static bool take_argument(struct args *args, struct expect_step *expected)
{
    const char *pattern = args_peek(args);
    struct bytes text;

    if (pattern[0] == '"' && !string_parse(pattern, args->arena, &text))
        return args_expected(args, "a string");
    return args_take_text(args, &expected->patterns[expected->pattern_count++]);
}

bool step_expect_parse(struct args *args, struct mockd_step *step)
{
    struct expect_step *expected =
        step_data_new(step, sizeof(*expected) + (size_t)args->argc * sizeof(expected->patterns[0]));

    expected->node = -1;
    if ((!args_take(args, "any") && !args_take_node(args, &expected->node)) ||
        !step_take_command(args, &expected->command))
        return false;
    while (args_peek(args) != NULL && !ends_arguments(args_peek(args)))
        if (!take_argument(args, expected))
            return false;
    return args_take_times(args, 0, &expected->count);
}

/* The count must be exact. It begins again after each `expect` that succeeds. */
int step_expect_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct expect_step *expected = step->data;
    bool has_arguments = expected->pattern_count > 0;
    uint64_t count;

    if (has_arguments && cluster->recording == NULL)
        return step_fail(outcome, MOCKD_INVALID, "arguments need a cluster with is_recorded");
    count =
        has_arguments ? find_requests(cluster, expected, false) : count_received(cluster, expected, false);
    if (count == expected->count) {
        if (cluster->recording != NULL)
            find_requests(cluster, expected, true);
        if (!has_arguments)
            count_received(cluster, expected, true);
        return 0;
    }
    snprintf(outcome->text, sizeof(outcome->text), "%s%s %" PRIu64 " times on %s", expected->command->name,
             has_arguments ? " with these arguments" : "", expected->count,
             expected->node >= 0 ? mockd_node_name(cluster, expected->node) : "all nodes together");
    snprintf(outcome->got, sizeof(outcome->got), "%" PRIu64 " times", count);
    return count < expected->count ? step_wait(cluster, step, outcome) : MOCKD_FAILED;
}
