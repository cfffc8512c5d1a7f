/* SPDX-License-Identifier: MIT */
/* The `expect` step, which asserts that a node received a command, optionally with specific arguments. */
#include "mockd/base/lang/passwords.h"
#include "mockd/base/lang/typed_text.h"
#include "mockd/base/lang/words.h"
#include "mockd/base/utf8.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/steps/checks/request_pattern.h"
#include "mockd/harness/steps/step.h"
#include "mockd/model/command/command.h"
#include "mockd/model/command/handlers.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    SHOWN_REQUEST_SIZE_MAX = 400, /* in bytes, after escaping */
    SCORED_PATTERNS_MAX = 16,     /* each pattern takes one bit of a score, which must fit in an int */
};

struct expect_step {
    int node; /* node index, or -1 for any node */
    const struct command *command;
    uint64_t count;                 /* expected number of matching requests */
    struct request_pattern pattern; /* if it is not empty, only the recording can match it */
    bool matches_subset;            /* see request_pattern_matches_subset */

    /* The previous attempt's result, to which a waiting step only has to add the newer requests. */
    struct {
        uint64_t matches;
        uint64_t event_count; /* see struct recording */
        uint64_t consumption_count;
    } counted;
};

/* The caller frees `events`. */
struct request_list {
    struct recorded_event **events;
    size_t count;
};

static bool has_arguments(const struct expect_step *expected)
{
    return expected->pattern.count > 0;
}

static struct request_words get_words(const struct recorded_event *request)
{
    return (struct request_words){request->words, request->word_count};
}

static bool node_matches(const struct expect_step *expected, int node)
{
    return expected->node < 0 || expected->node == node;
}

/* Returns true if the step that consumed the request described everything that `expected` forbids. A broader
 * step, such as `expect A ADDJOB`, has not approved of the request's options. */
static bool is_excused(const struct expect_step *expected, const struct recorded_event *request)
{
    if (request->outline != NULL)
        return request_pattern_matches_subset(
            &expected->pattern, (struct request_words){request->outline, request->outline_count});
    if (request->is_expected) /* another event stands for the request */
        return true;

    /* A step without arguments has consumed it. */
    struct argument_pattern ellipsis = {.kind = ARGUMENT_ELLIPSIS};
    size_t count;
    struct bytes *outline =
        request_pattern_outline(&(struct request_pattern){&ellipsis, 1}, get_words(request), &count);
    bool is_match =
        request_pattern_matches_subset(&expected->pattern, (struct request_words){outline, count});

    free(outline);
    return is_match;
}

/* Returns true if the event is a request with the step's command that no earlier step has accounted for. */
static bool is_candidate(const struct recording *recording, const struct expect_step *expected,
                         const struct recorded_event *event)
{
    if (event->kind != RECORDED_REQUEST && event->kind != RECORDED_WAITING)
        return false;
    if (command_find(event->words[0]) != expected->command)
        return false;
    if (!recording_is_consumed(recording, event, expected->command))
        return true;
    return expected->matches_subset && !is_excused(expected, event);
}

/* Returns true if the event is a candidate that also has the step's node and arguments. */
static bool is_new_match(const struct recording *recording, const struct expect_step *expected,
                         const struct recorded_event *event)
{
    if (!is_candidate(recording, expected, event))
        return false;
    if (!node_matches(expected, event->conn->node))
        return false;
    if (expected->matches_subset)
        return request_pattern_matches_subset(&expected->pattern, get_words(event));
    return request_pattern_matches_exactly(&expected->pattern, get_words(event));
}

static uint64_t *get_command_counter(const struct mockd *cluster, const struct expect_step *expected,
                                     int node)
{
    return &cluster->processes[node].command_counts[expected->command - command_table];
}

/* Makes the requests that have arrived but have not run count too. Returns NULL, or the name of a node whose
 * count may be too low because it has stopped taking a client's input. */
static const char *add_waiting_requests(struct mockd *cluster, const struct expect_step *expected)
{
    const char *congested_node = NULL;

    LIST_FOR_EACH (struct session, session, &cluster->loop->sessions, in_loop) {
        const struct node *node = session->client.node;

        if (session->observer == NULL || session->is_closed)
            continue;
        recording_add_waiting_requests(cluster->recording, session);

        bool may_have_more = !session_accepts_input(session) && !session->has_input_ended;

        if (may_have_more && node_matches(expected, node->self->address.bus_index))
            congested_node = node->name;
    }
    return congested_node;
}

/* Returns the recorded requests for which is_new_match holds, from sequence number `first_sequence` on. */
static struct request_list find_matches(struct mockd *cluster, const struct expect_step *expected,
                                        uint64_t first_sequence)
{
    struct recording *recording = cluster->recording;
    struct buffer events = {0};
    struct bytes *words = xcalloc(expected->pattern.count, sizeof(*words));
    struct request_query query = {.command = expected->command,
                                  .words = words,
                                  .includes_consumed = expected->matches_subset,
                                  .first_sequence = first_sequence};

    for (size_t i = 0; i < expected->pattern.count; i++) {
        const struct argument_pattern *argument = &expected->pattern.arguments[i];

        if (argument->kind == ARGUMENT_BARE || argument->kind == ARGUMENT_QUOTED)
            words[query.word_count++] = argument->text;
    }

    recording_index_requests(recording);
    for (query.node = 0; query.node < cluster->process_count; query.node++) {
        if (node_matches(expected, query.node))
            request_index_find(&recording->request_index, &query, &events);
    }

    struct request_list found = {(void *)events.data, events.size / sizeof(struct recorded_event *)};
    size_t match_count = 0;

    for (size_t i = 0; i < found.count; i++) {
        struct recorded_event *request = found.events[i];

        /* A step without arguments consumes requests without visiting them, so update the index only here. */
        if (!query.includes_consumed && recording_is_consumed(recording, request, expected->command))
            request_index_mark_consumed(&recording->request_index, request, recording->count);
        else if (is_new_match(recording, expected, request))
            found.events[match_count++] = request;
    }

    free(words);
    found.count = match_count;
    return found;
}

/* Appends a key that is the same for steps that select the same requests. */
static void add_step_key(const struct expect_step *expected, struct buffer *key)
{
    buffer_printf(key, "%d %s", expected->node, expected->command->name);
    for (size_t i = 0; i < expected->pattern.count; i++) {
        const struct argument_pattern *argument = &expected->pattern.arguments[i];

        buffer_printf(key, " %d %zu ", (int)argument->kind, argument->text.size);
        buffer_add_bytes(key, argument->text);
    }
}

/* Counts the matches of an `x0` step. A request that such a step has let pass can never match it later, so
 * the same step need only look at newer requests the next time. */
static uint64_t count_forbidden_requests(struct mockd *cluster, const struct expect_step *expected)
{
    struct recording *recording = cluster->recording;
    [[gnu::cleanup(buffer_fini)]] struct buffer key = {0};

    add_step_key(expected, &key);

    uint64_t *checked_count =
        table_find_or_add(&recording->checked_counts, buffer_bytes(&key), sizeof(uint64_t));
    struct request_list matches = find_matches(cluster, expected, *checked_count);

    if (matches.count == 0)
        *checked_count = recording->count;

    free(matches.events);
    return matches.count;
}

static uint64_t count_recorded_requests(struct mockd *cluster, struct expect_step *expected)
{
    const struct recording *recording = cluster->recording;

    if (expected->matches_subset)
        return count_forbidden_requests(cluster, expected);

    /* Another step may have consumed some of the requests that this one has counted. */
    if (expected->counted.consumption_count != recording->consumption_count) {
        expected->counted.matches = 0;
        expected->counted.event_count = 0;
    }

    struct request_list matches = find_matches(cluster, expected, expected->counted.event_count);

    free(matches.events);
    expected->counted.matches += matches.count;
    expected->counted.event_count = recording->count;
    expected->counted.consumption_count = recording->consumption_count;
    return expected->counted.matches;
}

/* Counts the matching requests. Without arguments, uses the nodes' counters, which are never truncated. */
static uint64_t count_requests(struct mockd *cluster, struct expect_step *expected)
{
    uint64_t count = 0;

    if (has_arguments(expected))
        return count_recorded_requests(cluster, expected);

    for (int i = 0; i < cluster->process_count; i++) {
        if (node_matches(expected, i))
            count += *get_command_counter(cluster, expected, i);
    }
    return count;
}

/* Excludes the matching requests from the counts of later `expect` steps. Updates both the recording and the
 * counters, because a later step may use either. */
static void consume_requests(struct mockd *cluster, const struct expect_step *expected)
{
    struct recording *recording = cluster->recording;

    recording->consumption_count++;
    if (!has_arguments(expected)) {
        for (int i = 0; i < cluster->process_count; i++) {
            if (!node_matches(expected, i))
                continue;
            *get_command_counter(cluster, expected, i) = 0;

            struct expect_state *state = recording_get_expect_state(recording, i, expected->command);

            state->consumed_before = recording->count;
            state->dropped_unconsumed = 0;
        }
        return;
    }

    if (expected->count == 0)
        return;

    struct request_list matches = find_matches(cluster, expected, 0 /* first_sequence */);

    for (size_t i = 0; i < matches.count; i++) {
        struct recorded_event *event = matches.events[i];
        size_t outline_count;

        event->is_expected = true;
        event->outline = request_pattern_outline(&expected->pattern, get_words(event), &outline_count);
        event->outline_count = (uint32_t)outline_count;
        *get_command_counter(cluster, expected, event->conn->node) -= 1;
        request_index_mark_consumed(&recording->request_index, event, recording->count);
    }
    free(matches.events);
}

static bool contains_word(const struct recorded_event *request, const struct argument_pattern *argument)
{
    if (argument->kind == ARGUMENT_ELLIPSIS)
        return false;

    for (size_t i = 1; i < request->word_count; i++) {
        if (request_pattern_matches_word(argument, get_words(request), i))
            return true;
    }
    return false;
}

/* Scores the request by the patterns that it contains. Each outweighs all later ones, so for ADDJOB, the
 * right queue counts for more than the right options. */
static int score_request(const struct expect_step *expected, const struct recorded_event *request)
{
    int score = 0;

    for (size_t i = 0; i < expected->pattern.count && i < SCORED_PATTERNS_MAX; i++) {
        score *= 2;
        if (contains_word(request, &expected->pattern.arguments[i]))
            score++;
    }
    return score;
}

/* Returns the closest unconsumed request that has the same command but other arguments or another node, or
 * NULL. The latest one wins a tie. */
static const struct recorded_event *find_closest_request(struct mockd *cluster,
                                                         const struct expect_step *expected)
{
    const struct recording *recording = cluster->recording;
    const struct recorded_event *closest = NULL;
    int best_score = 0;

    LIST_FOR_EACH (struct recorded_event, event, &recording->events, in_list) {
        int score;

        if (!is_candidate(recording, expected, event) || is_new_match(recording, expected, event))
            continue;
        score = score_request(expected, event);
        if (score >= best_score) {
            best_score = score;
            closest = event;
        }
    }
    return closest;
}

/* Returns NULL if the recording has no match, as for the requests of background clients. */
static const struct recorded_event *find_first_match(struct mockd *cluster,
                                                     const struct expect_step *expected)
{
    recording_parse_requests(cluster->recording);
    LIST_FOR_EACH (struct recorded_event, event, &cluster->recording->events, in_list) {
        if (is_new_match(cluster->recording, expected, event))
            return event;
    }
    return NULL;
}

/* Adds the request, unless it is NULL, to the report that `count` requests matched. */
static void report_request(const struct mockd *cluster, uint64_t count, const char *label,
                           const struct recorded_event *request, struct step_outcome *outcome)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    if (request == NULL)
        return;

    request_print_redacted(request->words, request->word_count, &text);

    struct bytes shown = utf8_head_escaped(buffer_bytes(&text), SHOWN_REQUEST_SIZE_MAX);

    step_set_actual(outcome, "x%" PRIu64 "; %s: %s>%.*s%s", count, label,
                    mockd_node_name(cluster, request->conn->node), BYTES_ARG(shown),
                    shown.size < text.size ? "..." : "");
}

/* Checks that the recording still has every request that might match. Returns 0 or an error. */
static int check_recording(struct mockd *cluster, const struct expect_step *expected,
                           struct step_outcome *outcome)
{
    uint64_t dropped = 0;

    for (int i = 0; i < cluster->process_count; i++) {
        const struct expect_state *state =
            recording_get_expect_state(cluster->recording, i, expected->command);

        /* `x0` can also match a request that has been consumed. */
        if (node_matches(expected, i))
            dropped += expected->matches_subset ? state->dropped : state->dropped_unconsumed;
    }
    if (dropped == 0)
        return 0;

    return step_fail(outcome, MOCKD_FAILED,
                     "the recording was truncated and lacks %" PRIu64 " of the %s requests; "
                     "run `expect` earlier, or without arguments",
                     dropped, expected->command->name);
}

/* Returns true for `xN` and `within`, which end the list of argument patterns. */
static bool is_trailing_option(const struct args *args)
{
    if (args_next_is_quoted(args))
        return false;
    return args_is_repeat_count(args_peek_bytes(args)) || args_next_equals(args, "within");
}

/* Parses the pattern for one of the command's arguments. */
static bool parse_argument(struct args *args, struct expect_step *expected)
{
    struct argument_pattern *argument = &expected->pattern.arguments[expected->pattern.count++];
    const char *word = args_peek(args);

    if (word[0] == '"') {
        argument->kind = ARGUMENT_QUOTED;
        if (!string_parse(word, args->arena, &argument->text))
            return args_fail_expected(args, "a valid quoted string");
    } else {
        argument->text = arena_copy(args->arena, bytes_of(word));
        if (strcmp(word, "_") == 0)
            argument->kind = ARGUMENT_ANY;
        else if (strcmp(word, "...") == 0)
            argument->kind = ARGUMENT_ELLIPSIS;
        else
            argument->kind = ARGUMENT_BARE;
    }

    args_next(args);
    return true;
}

/* Rejects a character from a word processor in an unquoted pattern, which would never match. */
static bool check_no_unusual_characters(struct args args)
{
    for (; args_peek(&args) != NULL; args_next(&args)) {
        struct lookalike unusual = typed_text_find_unusual(args_peek_bytes(&args));
        bool is_quoted = args_next_is_quoted(&args) || args_peek(&args)[0] == '"';

        if (unusual.at != NULL && !is_quoted)
            return args_fail(&args, "%s", unusual.error);
    }
    return true;
}

/* Rejects a bare word that is not a job ID among the first `count` patterns. A test can still forbid an
 * invalid argument by quoting it. */
static bool check_job_ids(const struct args *args, const struct expect_step *expected, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct argument_pattern *pattern = &expected->pattern.arguments[i];
        struct job_id id;

        if (pattern->kind == ARGUMENT_BARE && !job_id_parse(pattern->text, &id))
            return args_fail(args, "%s takes a job ID, got \"%s\"; use ... to match any job",
                             expected->command->name, pattern->text.data);
    }
    return true;
}

/* Rejects the likely mistakes with which `x0` could never fail, such as `GETJOB mail` and `NACK mail`. */
static bool check_patterns_can_match(const struct args *args, const struct expect_step *expected)
{
    const struct command *command = expected->command;

    if (!has_arguments(expected))
        return true;

    if (command->run == cmd_getjob && !request_pattern_can_match_getjob(&expected->pattern))
        return args_fail(args, "no valid GETJOB has these arguments; write GETJOB ... FROM QUEUE");
    if (command->run == cmd_for_each_job)
        return check_job_ids(args, expected, expected->pattern.count);
    if (command->run == cmd_working)
        return check_job_ids(args, expected, 1);
    return true;
}

bool step_parse_expect(struct args *args, struct mockd_step *step)
{
    struct expect_step *expected = step_alloc_data(step, sizeof(*expected));

    expected->pattern.arguments = arena_new(args->arena, (size_t)args->argc, sizeof(struct argument_pattern));
    expected->node = -1;
    if (!args_consume_keyword(args, "any") && !args_parse_node(args, &expected->node))
        return false;
    if (!step_parse_command(args, &expected->command))
        return false;

    struct args patterns = *args;

    while (args_peek(args) != NULL && !is_trailing_option(args)) {
        if (!parse_argument(args, expected))
            return false;
    }

    /* Replace the message, because the word that it quotes may be a password. */
    if (!args_parse_repeat(args, 0, &expected->count)) {
        if (is_password_command(bytes_of(expected->command->name)))
            return args_fail(args, "expected a count such as x2; quote a password that starts like one");
        return false;
    }
    /* With any other count, the test may be checking that a client sent an invalid request. */
    if (expected->count == 0 && !check_no_unusual_characters(patterns))
        return false;
    if (expected->count == 0 && !check_patterns_can_match(args, expected))
        return false;
    return args_check_count_can_wait(args, expected->count);
}

/* Succeeds if the expected number of requests match. Later `expect` steps ignore all of the matches, so that
 * a surplus cannot pass for a new request. */
int step_run_expect(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    struct expect_step *expected = step->data;
    const char *node_name;
    uint64_t count;
    int rc;

    /* Matching exactly would let a forbidden request slip through with one more option. */
    expected->matches_subset = expected->count == 0;

    /* This is no syntax error, because a recording may contain the step, and must keep its result. */
    const struct argument_pattern *mistake =
        request_pattern_find_mistake(&expected->pattern, expected->command->name);

    if (expected->count == 0 && mistake != NULL && !cluster->replays_recording)
        return step_fail(outcome, MOCKD_FAILED,
                         "\"%s\" is no valid option or value of %s, so x0 would always pass; correct it, or "
                         "quote it to match it as written",
                         mistake->text.data, expected->command->name);

    const char *congested_node = add_waiting_requests(cluster, expected);

    if (has_arguments(expected)) {
        rc = check_recording(cluster, expected, outcome);
        if (rc != 0)
            return rc;
    }

    count = count_requests(cluster, expected);

    bool is_exact = count == expected->count && congested_node == NULL;

    /* More requests can arrive before a waiting step next looks. */
    if (step->has_within ? count >= expected->count : is_exact) {
        consume_requests(cluster, expected);
        return 0;
    }

    node_name = expected->node >= 0 ? mockd_node_name(cluster, expected->node) : "any node";
    step_set_expected(outcome, "%s%s x%" PRIu64 " on %s", expected->command->name,
                      has_arguments(expected) ? " with these arguments" : "", expected->count, node_name);
    step_set_actual(outcome, "x%" PRIu64, count);

    if (expected->count == 0 && count > 0)
        report_request(cluster, count, "first request", find_first_match(cluster, expected), outcome);

    if (count > expected->count)
        return MOCKD_FAILED;

    rc = step_wait(cluster, step, outcome);
    if (congested_node != NULL) {
        step_set_actual(outcome, "x%" PRIu64 " so far, but %s has too much unread input to count it all",
                        count, congested_node);
        return rc;
    }
    if (rc == MOCKD_FAILED && has_arguments(expected))
        report_request(cluster, count, "closest other request", find_closest_request(cluster, expected),
                       outcome);
    return rc;
}
