/* SPDX-License-Identifier: MIT */
/* The `expect` step, which asserts that a node received a command, optionally with specific arguments. */
#include "mockd/base/words.h"
#include "mockd/cluster/recording.h"
#include "mockd/command/command.h"
#include "mockd/steps/step.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

struct expect_step {
    int node; /* node index, or -1 for any node */
    const struct command *command;
    uint64_t count;     /* expected number of matching requests */
    bool has_arguments; /* true if the step lists arguments, which only the recording can match */
    bool allows_more;   /* true if a request may have more arguments than there are patterns */
    size_t pattern_count;
    const char *patterns[]; /* one pattern per command argument, without a final `...` */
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

/* Returns true if the request has the expected command and its arguments match the patterns. */
static bool request_matches(const struct expect_step *expected, const struct recorded_event *request)
{
    const struct bytes *arguments = request->words + 1;
    size_t count = request->word_count - 1;

    if (command_find(request->words[0]) != expected->command)
        return false;
    if (count < expected->pattern_count)
        return false;
    if (count > expected->pattern_count && !expected->allows_more)
        return false;

    for (size_t i = 0; i < expected->pattern_count; i++) {
        if (!argument_matches(expected->patterns[i], arguments[i]))
            return false;
    }
    return true;
}

static bool node_matches(const struct expect_step *expected, int node)
{
    return expected->node < 0 || expected->node == node;
}

/* Returns true if the event is a matching request that no earlier `expect` step has consumed. */
static bool is_new_match(const struct expect_step *expected, const struct recorded_event *event)
{
    if (event->kind != RECORDED_REQUEST || event->is_expected)
        return false;
    return node_matches(expected, event->conn->node) && request_matches(expected, event);
}

static uint64_t *get_command_counter(const struct mockd *cluster, const struct expect_step *expected,
                                     int node)
{
    return &cluster->processes[node].command_counts[expected->command - command_table];
}

/* Counts the matching requests. Without arguments, uses the nodes' counters, which are never truncated. */
static uint64_t count_requests(struct mockd *cluster, const struct expect_step *expected)
{
    uint64_t count = 0;

    if (!expected->has_arguments) {
        for (int i = 0; i < cluster->process_count; i++) {
            if (node_matches(expected, i))
                count += *get_command_counter(cluster, expected, i);
        }
        return count;
    }

    recording_parse_requests(cluster->recording);
    LIST_FOR_EACH (struct recorded_event, event, &cluster->recording->events, in_list) {
        if (is_new_match(expected, event))
            count++;
    }
    return count;
}

/* Excludes the matching requests from the counts of later `expect` steps. */
static void consume_requests(struct mockd *cluster, const struct expect_step *expected)
{
    struct recording *recording = cluster->recording;

    /* Update both the recording and the counters, because a later step may use either. */
    if (recording != NULL) {
        recording_parse_requests(recording);
        LIST_FOR_EACH (struct recorded_event, event, &recording->events, in_list) {
            if (!is_new_match(expected, event))
                continue;
            event->is_expected = true;
            *get_command_counter(cluster, expected, event->conn->node) -= 1;
        }
    }
    if (expected->has_arguments)
        return;

    /* A step without arguments also counted the requests that were evicted or never recorded. */
    for (int i = 0; i < cluster->process_count; i++) {
        if (!node_matches(expected, i))
            continue;
        *get_command_counter(cluster, expected, i) = 0;
        if (recording != NULL)
            *recording_dropped_unexpected(recording, i, expected->command) = 0;
    }
}

/* Checks that the recording still has every request that might match. Returns 0 or an error. */
static int check_recording(struct mockd *cluster, const struct expect_step *expected,
                           struct step_outcome *outcome)
{
    uint64_t dropped = 0;

    if (cluster->recording == NULL)
        return step_fail(outcome, MOCKD_INVALID, "matching arguments requires options.record to be set");

    for (int i = 0; i < cluster->process_count; i++) {
        if (node_matches(expected, i))
            dropped += *recording_dropped_unexpected(cluster->recording, i, expected->command);
    }
    if (dropped == 0)
        return 0;

    return step_fail(outcome, MOCKD_FAILED,
                     "the recording was truncated and lacks %" PRIu64 " of the %s requests; "
                     "run `expect` earlier, or without arguments",
                     dropped, expected->command->name);
}

/* Returns true for `xN` and `within`, which end the list of argument patterns. */
static bool is_trailing_option(const char *word)
{
    bool is_repeat_count = tolower((unsigned char)word[0]) == 'x' && is_digit(word[1]);

    return is_repeat_count || strcasecmp(word, "within") == 0;
}

/* Parses the pattern for one of the command's arguments, or a final `...`. */
static bool parse_argument(struct args *args, struct expect_step *expected)
{
    const char *pattern = args_peek(args);
    struct bytes text;

    if (expected->allows_more)
        return args_fail_expected(args, "no argument after ..., which matches all remaining arguments");
    if (args_consume_keyword(args, "...")) {
        expected->allows_more = true;
        return true;
    }
    if (pattern[0] == '"' && !string_parse(pattern, args->arena, &text))
        return args_fail_expected(args, "a valid quoted string");
    return args_parse_text(args, &expected->patterns[expected->pattern_count++]);
}

/* Rejects fewer patterns than the command has arguments. `expect A ADDJOB mail x0` reads as if it forbade
 * adding to the queue, but it would pass whatever jobs the client added. Extra patterns are fine, because
 * clients do send requests that Disque rejects, such as HELLO 3. */
static bool check_enough_patterns(const struct args *args, const struct expect_step *expected)
{
    int required = abs(expected->command->arity) - 1; /* the arity includes the command's name */
    int given = (int)expected->pattern_count;

    if (given >= required || expected->allows_more)
        return true;
    return args_fail(args, "%s takes at least %d argument%s, got %d; use ... to match the remaining ones",
                     expected->command->name, required, required == 1 ? "" : "s", given);
}

bool step_parse_expect(struct args *args, struct mockd_step *step)
{
    struct expect_step *expected =
        step_alloc_data(step, sizeof(*expected) + (size_t)args->argc * sizeof(expected->patterns[0]));

    expected->node = -1;
    if (!args_consume_keyword(args, "any") && !args_parse_node(args, &expected->node))
        return false;
    if (!step_parse_command(args, &expected->command))
        return false;

    while (args_peek(args) != NULL && !is_trailing_option(args_peek(args))) {
        if (!parse_argument(args, expected))
            return false;
        expected->has_arguments = true;
    }
    if (!expected->has_arguments)
        expected->allows_more = true;

    if (!args_parse_repeat(args, 0, &expected->count))
        return false;
    /* With any other count, the test may be checking that a client sent an invalid request. */
    if (expected->count == 0 && !check_enough_patterns(args, expected))
        return false;
    return args_check_count_can_wait(args, expected->count);
}

/* Succeeds if exactly the expected number of requests match. Later `expect` steps ignore those requests. */
int step_run_expect(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct expect_step *expected = step->data;
    const char *node_name;
    uint64_t count;

    if (expected->has_arguments) {
        int rc = check_recording(cluster, expected, outcome);

        if (rc != 0)
            return rc;
    }

    count = count_requests(cluster, expected);
    if (count == expected->count) {
        consume_requests(cluster, expected);
        return 0;
    }

    node_name = expected->node >= 0 ? mockd_node_name(cluster, expected->node) : "any node";
    step_set_expected(outcome, "%s%s x%" PRIu64 " on %s", expected->command->name,
                      expected->has_arguments ? " with these arguments" : "", expected->count, node_name);
    step_set_actual(outcome, "x%" PRIu64, count);

    /* Waiting cannot help if there are already too many requests. */
    if (count > expected->count)
        return MOCKD_FAILED;
    return step_wait(cluster, step, outcome);
}
