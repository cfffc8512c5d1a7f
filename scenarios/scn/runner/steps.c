/* SPDX-License-Identifier: MIT */
/* The step table, and the implementation of `cluster`, `wait`, `done`, `within` and `repeat`. */
#include "scenarios/scn/runner/steps.h"

#include "mockd/base/node_name.h"
#include "scenarios/scn/runner/client_steps.h"
#include "scenarios/scn/runner/conn_steps.h"
#include "scenarios/scn/runner/mock_steps.h"
#include "scenarios/scn/runner/run.h"

#include <inttypes.h>
#include <stdlib.h>

#define CLUSTER_USAGE MOCKD_OPTIONS_USAGE " [reply_timeout=DURATION] [allow_unfinished=yes|no]"

void bind_node_variables(struct vars *vars, const struct target_node *nodes, int count)
{
    const struct target_node unknown = {.address = ":"};
    char name[NODE_NAME_SIZE], variable[16];

    for (int i = 0; i < count; i++) {
        const struct target_node *node = nodes != NULL ? &nodes[i] : &unknown;
        const char *port = strrchr(node->address, ':') + 1;
        const struct {
            const char *name;
            struct bytes value;
        } fields[] = {{"id", bytes_of(node->id)},
                      {"prefix", {node->id, strnlen(node->id, DISQ_PREFIX_LEN)}},
                      {"host", {node->address, (size_t)(port - node->address - 1)}},
                      {"port", bytes_of(port)}};

        node_name_format(i, name);
        for (size_t j = 0; j < ARRAY_LEN(fields); j++) {
            snprintf(variable, sizeof(variable), "%s.%s", name, fields[j].name);
            vars_bind(vars, bytes_of(variable), fields[j].value);
        }
    }
}

/* Returns the name of the `cluster` option at `index`, or NULL after the last one. */
static const char *get_cluster_option(int index)
{
    static const char *const names[] = {"seed",       "jitter",        "joined",           "link_delay",
                                        "track_jobs", "reply_timeout", "allow_unfinished", NULL};

    return names[index];
}

/* Rejects unknown options here, because mockd_options_parse would list those of a served cluster. */
static bool check_cluster_option(struct cursor *cursor, const struct word *word, struct bytes name)
{
    bool has_value = word_get_literal_prefix(word).size > name.size;

    if (bytes_has_prefix(name, "config."))
        return true;
    for (int i = 0; get_cluster_option(i) != NULL; i++)
        if (has_value && bytes_equal_text_nocase(name, get_cluster_option(i)))
            return true;
    cursor_fail(cursor, word->at, "expected " CLUSTER_USAGE ", got \"%.*s\"", BYTES_ARG(name));
    error_add_suggestion(cursor->error, sizeof(cursor->error), name, get_cluster_option);
    return false;
}

/* Parses the `cluster` options that belong to the runner and removes them from the argument list. */
static bool parse_runner_options(struct parser *parser)
{
    struct words *words = &parser->step->words;
    struct scenario *scenario = parser->scenario;
    size_t count = 0;

    for (size_t i = 0; i < words->count; i++) {
        struct bytes text = word_get_literal_prefix(&words->list[i]), name = bytes_next_token(&text, '=');

        if (i > 0 && !check_cluster_option(&parser->cursor, &words->list[i], name))
            return false;
        if (bytes_equal_text_nocase(name, "reply_timeout")) {
            if (!cursor_parse_duration(&parser->cursor, text, &scenario->reply_timeout_us))
                return false;
        } else if (bytes_equal_text_nocase(name, "allow_unfinished")) {
            scenario->allow_unfinished = bytes_equal_text(text, "yes");
            if (!scenario->allow_unfinished && !bytes_equal_text(text, "no"))
                return cursor_fail(&parser->cursor, text.data, "allow_unfinished must be yes or no");
        } else {
            words->list[count++] = words->list[i];
        }
    }
    words->count = count;
    return true;
}

static bool parse_cluster_options(struct parser *parser)
{
    const struct words *words = &parser->step->words;
    struct mockd_options *options = &parser->scenario->cluster;
    struct arena *arena = &parser->scenario->arena;
    struct step_outcome outcome;
    const char *at = parser->cursor.end;
    char *config;
    int rc = mockd_options_parse(options, &config, (int)words->count,
                                 words_to_strings(words, parser->cursor.names, arena), &outcome);

    if (config != NULL)
        options->config = arena_copy(arena, bytes_of(config)).data;
    free(config);
    if ((size_t)outcome.word < words->count)
        at = words->list[outcome.word].at;
    return rc == 0 || cursor_fail(&parser->cursor, at, "%s", outcome.message);
}

static bool parse_cluster_step(struct parser *parser)
{
    struct mockd_options *options = &parser->scenario->cluster;

    options->track_jobs = true;
    if (!words_parse(&parser->step->words, &parser->cursor, false) || !parse_runner_options(parser) ||
        !parse_cluster_options(parser))
        return false;
    bind_node_variables(parser->cursor.names, NULL, options->nodes);
    return true;
}

static bool parse_duration_arg(struct parser *parser, int64_t *duration_us)
{
    return cursor_parse_duration(&parser->cursor, cursor_next_word(&parser->cursor), duration_us) &&
           parse_end_of_line(parser);
}

static bool parse_wait_step(struct parser *parser)
{
    struct scenario *scenario = parser->scenario;
    double iterations = 1;

    for (size_t i = 0; i < parser->depth; i++)
        iterations *= (double)scenario->steps[parser->repeats[i].step].iterations;
    if (!parse_duration_arg(parser, &parser->step->duration_us))
        return false;
    scenario->wait_us += iterations * (double)parser->step->duration_us;
    return true;
}

static bool run_wait_step(struct run *run, const struct step *step)
{
    run_wait(run, step->duration_us, NULL, NULL);
    return !run->has_failed;
}

/* Parses `done JOB`, which tells `scn survive` that the worker has finished processing the job. */
static bool parse_done_step(struct parser *parser)
{
    return words_parse(&parser->step->words, &parser->cursor, false) &&
           (parser->step->words.count == 1 ||
            cursor_fail(&parser->cursor, parser->cursor.end, "expected a job, such as $job"));
}

static bool run_done_step(struct run *run, const struct step *step)
{
    return true;
}

static bool parse_within_clause(struct parser *parser)
{
    parser->within_at = parser->step->source.data;
    return parse_duration_arg(parser, &parser->within_us) &&
           (parser->within_us > 0 ||
            cursor_fail(&parser->cursor, parser->step->source.data, "within requires a positive duration"));
}

static bool parse_loop_variable(struct parser *parser)
{
    struct cursor *cursor = &parser->cursor;
    struct bytes word = cursor_next_word(cursor), name;

    if (word.size == 0)
        return true;
    if (!bytes_equal_text(word, "as"))
        return cursor_fail(cursor, word.data, "expected `as NAME`");
    word = cursor_next_word(cursor);
    name = scan_variable_name(word.data, word.data + word.size);
    if (word.size == 0 || name.size != word.size || memchr(name.data, '.', name.size) != NULL)
        return cursor_fail(cursor, word.data, "expected a variable name after `as`");
    if (vars_get(cursor->names, name, NULL))
        return cursor_fail(cursor, name.data, "$%.*s already has a value", BYTES_ARG(name));
    vars_bind(cursor->names, name, bytes_of(""));
    parser->step->counter = name;
    return parse_end_of_line(parser);
}

static bool parse_repeat_step(struct parser *parser)
{
    struct cursor *cursor = &parser->cursor;

    if (parser->depth == REPEATS_MAX)
        return cursor_fail(cursor, parser->step->source.data, "repeat is nested more than %d levels deep",
                           REPEATS_MAX);
    parser->repeats[parser->depth].step = parser->scenario->step_count - 1;
    parser->repeats[parser->depth++].mark = vars_checkpoint(cursor->names);
    return cursor_parse_bounded_integer(cursor, cursor_next_word(cursor), "the number of repetitions", 1,
                                        1000000000, &parser->step->iterations) &&
           parse_loop_variable(parser);
}

static bool parse_end_step(struct parser *parser)
{
    if (parser->depth == 0)
        return cursor_fail(&parser->cursor, parser->step->source.data, "end without repeat");
    parser->depth--;
    parser->scenario->steps[parser->repeats[parser->depth].step].end = parser->scenario->step_count - 1;
    vars_rollback(parser->cursor.names, parser->repeats[parser->depth].mark);
    return parse_end_of_line(parser);
}

static bool run_repeat_step(struct run *run, const struct step *step)
{
    size_t index = (size_t)(step - run->scenario->steps), mark = vars_checkpoint(&run->vars);
    char number[24];

    for (int64_t iteration = 1; iteration <= step->iterations; iteration++) {
        if (!run_check_timeout(run))
            return false;
        snprintf(number, sizeof(number), "%" PRId64, iteration);
        if (step->counter.size > 0)
            vars_bind(&run->vars, step->counter, bytes_of(number));
        if (!run_steps(run, index + 1, step->end))
            return false; /* keep the variables bound for the failure report */
        vars_rollback(&run->vars, mark);
    }
    return true;
}

/* Sets of allowed expectations. REPLY and COMMAND apply to steps that read from or send on a connection;
 * RESULT and CALL apply to steps that read a result from or call a disq client. */
#define REPLY   (EXPECTS(VALUE) | EXPECTS(NOTHING) | EXPECTS(CLOSED) | EXPECTS(RESET) | EXPECTS(REFUSED))
#define COMMAND (REPLY | EXPECTS(NO_ERROR) | EXPECTS(BLOCKED) | EXPECTS(LATER))
#define RESULT  EXPECTS(VALUE)
#define CALL    (RESULT | EXPECTS(NO_ERROR) | EXPECTS(BLOCKED))

/* Table key for all steps that mockd implements. It contains a space, so it cannot match a real keyword. */
#define MOCK_STEP "mockd step"

/* clang-format off */
static const struct line_kind kinds[] = {
    {STEP_BARE,   "cluster", 0,               0,       parse_cluster_step, NULL,
     "cluster " CLUSTER_USAGE},
    {STEP_NODE,   ">",       STEP_CAN_REPEAT, COMMAND, parse_send_step, run_send_step,
     "NODE[.CONN]> COMMAND ARG ..."},
    {STEP_NODE,   "<",       STEP_COLLECTS,   REPLY,   parse_end_of_line, run_recv_step,
     "NODE[.CONN]<"},
    {STEP_NODE,   ">>",      0,               0,       parse_raw_step, run_raw_step,
     "NODE[.CONN]>> \"bytes\""},
    {STEP_NODE,   "close",   0,               0,       parse_end_of_line, run_close_step,
     "NODE[.CONN] close"},
    {STEP_BARE,   "wait",    0,               0,       parse_wait_step, run_wait_step,
     NULL}, /* mockd_step_usage already lists `wait` */
    {STEP_BARE,   "done",    0,               0,       parse_done_step, run_done_step,
     "done JOB"},
    {STEP_BARE,   "within",  0,               0,       parse_within_clause, NULL,
     "within DURATION"},
    {STEP_BARE,   "repeat",  0,               0,       parse_repeat_step, run_repeat_step,
     "repeat N [as NAME]"},
    {STEP_BARE,   "end",     0,               0,       parse_end_step, NULL,
     "end"},
    {STEP_BARE,   "client",  0,               0,       parse_client_step, run_client_step,
     "client NAME [OPTION=VALUE ...]"},
    {STEP_CLIENT, ":",       STEP_CAN_FAIL,   CALL,    parse_call_step, run_call_step,
     "NAME: CALL ARG ... [OPTION=VALUE ...]"},
    {STEP_CLIENT, "?",       0,               RESULT,  parse_client_query_step, run_client_query_step,
     "NAME? reading|home|error|origins"},
    {STEP_CLIENT, "<",       STEP_CAN_FAIL | STEP_COLLECTS, RESULT | EXPECTS(NOTHING), parse_end_of_line, run_collect_step,
     "NAME<"},
    {STEP_CLIENT, "close",   0,               0,       parse_end_of_line, run_close_step,
     "NAME close"},
    {STEP_BARE,   MOCK_STEP, STEP_MOCK_ONLY,  0,       mock_step_parse, mock_step_run,
     NULL},
};
/* clang-format on */

const struct line_kind *line_kind_find(enum line_subject subject, struct bytes word)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (kinds[i].subject == subject && bytes_equal_text(word, kinds[i].word))
            return &kinds[i];
    return subject == STEP_BARE && is_mock_step(word) ? line_kind_find(subject, bytes_of(MOCK_STEP)) : NULL;
}

const char *get_step_usage(int index)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (kinds[i].usage != NULL && index-- == 0)
            return kinds[i].usage;
    return mockd_step_usage(index);
}
