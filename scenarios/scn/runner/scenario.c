/* SPDX-License-Identifier: MIT */
/* Scenario parser. Splits a file into steps and expected replies, using the step table in steps.c. */
#include "scenarios/scn/runner/mock_steps.h"
#include "scenarios/scn/runner/steps.h"

#include "mockd/base/node_name.h"

#include <assert.h>
#include <ctype.h>
#include <stdlib.h>

bool parse_end_of_line(struct parser *parser)
{
    struct cursor *cursor = &parser->cursor;

    cursor_skip_spaces(cursor);
    return cursor_is_at_end(cursor) ||
           cursor_fail(cursor, cursor->at, "expected the end of the line, got %.*s",
                       (int)(cursor->end - cursor->at), cursor->at);
}

static void add_error(struct parser *parser)
{
    struct scenario *scenario = parser->scenario;
    const char *source = scenario->source.data;
    struct bytes before = {source, (size_t)(parser->cursor.error_at - source)}, line;
    int number = 1;

    while (bytes_split(&before, '\n', &line))
        number++;
    buffer_printf(&scenario->error, "%s:%d:%zu: %s\n", scenario->path, number, line.size + 1,
                  parser->cursor.error);
}

int scenario_find_client(const struct scenario *scenario, struct bytes name)
{
    int i = (int)scenario->client_count - 1;

    while (i >= 0 && !bytes_equal(scenario->clients[i].name, name))
        i--;
    return i;
}

int scenario_add_client(struct scenario *scenario, struct bytes name, int node)
{
    assert(scenario_find_client(scenario, name) < 0);
    scenario->clients =
        arena_grow(&scenario->arena, scenario->clients, scenario->client_count, sizeof(*scenario->clients));
    scenario->clients[scenario->client_count] =
        (struct scenario_client){arena_copy(&scenario->arena, name), node};
    return (int)scenario->client_count++;
}

/* Parses the operator after a connection or client name: a symbol such as `>` or `:`, or a keyword. */
static struct bytes parse_operator(struct cursor *cursor)
{
    const char *begin = cursor->at;

    if (!cursor_consume(cursor, ">>") && (cursor_is_at_end(cursor) || strchr("<>:?", *begin) == NULL))
        return cursor_next_word(cursor);
    cursor->at += cursor->at == begin;
    return (struct bytes){begin, (size_t)(cursor->at - begin)};
}

static bool fail_unknown_step(struct parser *parser)
{
    struct cursor *cursor = &parser->cursor;
    struct bytes word;

    cursor->at = parser->step->source.data;
    word = cursor_next_word(cursor);
    cursor_fail(cursor, word.data, "unknown step: %.*s%s", word.size < 60 ? (int)word.size : 60, word.data,
                !isalpha((unsigned char)*word.data) ? "; indent it if it is a reply"
                : islower((unsigned char)*word.data) && memchr(word.data, '>', word.size) != NULL
                    ? "; node names must be uppercase"
                    : "");
    error_add_suggestion(cursor->error, sizeof(cursor->error), word, get_step_usage);
    return false;
}

/* Parses NODE, NODE.CONN or the name of a disq client, and the operator that follows. */
static bool parse_client(struct parser *parser)
{
    struct scenario *scenario = parser->scenario;
    struct cursor *cursor = &parser->cursor;
    struct bytes letters = {cursor->at, strspn(cursor->at, "ABCDEFGHIJKLMNOPQRSTUVWXYZ")}, name = letters;
    int node = letters.size > 0 ? node_name_parse(letters) : -1;

    cursor->at += letters.size;
    if (node < 0) {
        cursor->at += scan_lowercase_name(cursor->at);
    } else if (cursor_consume(cursor, ".")) {
        size_t digits = strspn(cursor->at, "0123456789"); /* transcripts use numeric names */

        cursor->at += digits > 0 ? digits : scan_lowercase_name(cursor->at);
        if (cursor->at[-1] == '.')
            return cursor_fail(cursor, cursor->at,
                               "a connection name must be a number or start with a lowercase letter");
    }
    name.size = (size_t)(cursor->at - name.data);
    parser->step->kind = line_kind_find(node < 0 ? STEP_CLIENT : STEP_NODE, parse_operator(cursor));
    if (parser->step->kind == NULL || name.size == 0)
        return fail_unknown_step(parser);
    if (node >= scenario->cluster.nodes)
        return cursor_fail(cursor, name.data, "no node '%.*s' in a cluster of %d", BYTES_ARG(letters),
                           scenario->cluster.nodes);
    parser->step->client = scenario_find_client(scenario, name);
    if (parser->step->client < 0 && node >= 0)
        parser->step->client = scenario_add_client(scenario, name, node);
    return parser->step->client >= 0 || cursor_fail(cursor, name.data, "no client %.*s", BYTES_ARG(name));
}

static bool parse_step_subject(struct parser *parser)
{
    struct cursor *cursor = &parser->cursor, ahead = *cursor;
    struct bytes word = cursor_next_word(&ahead);

    if (parser->scenario->cluster.nodes == 0 && !bytes_equal_text(word, "cluster")) {
        cursor_fail(cursor, word.data, "the first step must be `cluster N`");
        error_add_suggestion(cursor->error, sizeof(cursor->error), word, get_step_usage);
        return false;
    }
    parser->step->kind = line_kind_find(STEP_BARE, word);
    if (parser->step->kind == NULL)
        return parse_client(parser);
    if (parser->step->kind->parse != mock_step_parse) /* mock_step_parse consumes the step name itself */
        *cursor = ahead;
    return true;
}

/* Checks that `cluster` appears only once and that `within` is followed by a command. */
static bool check_order(struct parser *parser)
{
    const struct line_kind *kind = parser->step->kind;

    if (strcmp(kind->word, "cluster") == 0 && parser->scenario->cluster.nodes > 0)
        return cursor_fail(&parser->cursor, parser->step->source.data, "a scenario has only one cluster");
    return parser->within_at == NULL || (kind->flags & STEP_CAN_REPEAT) ||
           cursor_fail(&parser->cursor, parser->within_at, "within must be followed by a command");
}

static bool start_step(struct parser *parser, struct bytes source, int line)
{
    struct scenario *scenario = parser->scenario;

    scenario->steps =
        arena_grow(&scenario->arena, scenario->steps, scenario->step_count, sizeof(*scenario->steps));
    parser->step = &scenario->steps[scenario->step_count++];
    *parser->step = (struct step){.line = line, .source = source};
    parser->cursor.at = source.data;
    parser->cursor.end = source.data + source.size;
    if (!parse_step_subject(parser) || !check_order(parser))
        return false;
    /* In a command, # is literal text and does not start a comment. */
    parser->cursor.allow_comments = !(parser->step->kind->expects & EXPECTS(NO_ERROR));
    return parser->step->kind->parse(parser);
}

/* Parses the indented lines below a step, which contain either a reply pattern or a keyword. */
static bool parse_expectation(struct parser *parser)
{
    static const char *const words[EXPECT_KIND_COUNT] = {
        [EXPECT_BLOCKED] = "blocked", [EXPECT_NOTHING] = "nothing", [EXPECT_CLOSED] = "closed",
        [EXPECT_RESET] = "reset",     [EXPECT_REFUSED] = "refused", [EXPECT_LATER] = "later",
    };
    struct expect *expect = &parser->step->expect;
    struct cursor *cursor = &parser->cursor;

    if (expect->source.size == 0)
        return true;
    for (int i = 0; i < EXPECT_KIND_COUNT; i++) {
        if (words[i] != NULL && bytes_equal_text(expect->source, words[i])) {
            expect->kind = (enum expect_kind)i;
            return true;
        }
    }
    expect->kind = EXPECT_VALUE;
    cursor->allow_comments = false;
    cursor->at = expect->source.data;
    cursor->end = cursor->at + expect->source.size;
    return pattern_parse(&expect->pattern, cursor);
}

const char *variable_find(struct bytes text, struct bytes name)
{
    struct bytes before;

    while (bytes_split(&text, '$', &before))
        if (bytes_equal(scan_variable_name(text.data + bytes_has_prefix(text, "{"), text.data + text.size),
                        name))
            return text.data - 1;
    return NULL;
}

/* Detects misspelled variables, which would otherwise silently match any reply. A new variable is rejected if
 * it is used only once and its name resembles that of an existing variable (one of the first `known`). */
static bool reject_misspelled_variables(struct parser *parser, size_t known)
{
    const struct var *names = parser->cursor.names->entries;
    struct bytes source = parser->scenario->source;

    for (size_t i = known; i < parser->cursor.names->count; i++)
        for (size_t j = 0; j < known; j++) {
            struct bytes name = buffer_bytes(&names[i].name);
            const char *at;

            if (!bytes_differ_by_typo(name, buffer_bytes(&names[j].name)))
                continue;
            at = variable_find(source, name);
            if (variable_find(bytes_skip_prefix(source, (size_t)(at + 1 - source.data)), name) == NULL)
                return cursor_fail(&parser->cursor, at,
                                   "$%s is used only once; did you mean $%s? Use _ to match any value",
                                   name.data, names[j].name.data);
        }
    return true;
}

/* Checks that this kind of step accepts the expectation, and applies any pending `within`. */
static bool validate_step_expectation(struct parser *parser)
{
    const struct line_kind *kind = parser->step->kind;
    const struct expect *expect = &parser->step->expect;
    struct cursor *cursor = &parser->cursor;

    if (kind->expects == 0)
        return true;
    if (!(kind->expects & (1u << expect->kind)) && expect->kind == EXPECT_NO_ERROR)
        return cursor_fail(cursor, parser->step->source.data, "expected an indented value below this line");
    if (!(kind->expects & (1u << expect->kind)))
        return cursor_fail(cursor, expect->source.data, "this step cannot expect `%.*s`",
                           BYTES_ARG(expect->source));
    if (expect->kind == EXPECT_VALUE && expect->pattern.kind == PATTERN_FAILURE &&
        !(kind->flags & STEP_CAN_FAIL))
        return cursor_fail(cursor, expect->source.data, "only a client call can fail with %.*s",
                           BYTES_ARG(expect->source));
    if (parser->within_at == NULL)
        return true;
    if (expect->kind == EXPECT_BLOCKED || expect->kind == EXPECT_NOTHING || expect->kind == EXPECT_LATER)
        return cursor_fail(cursor, parser->within_at,
                           "within repeats a command until its reply matches, so it cannot expect `%.*s`",
                           BYTES_ARG(expect->source));
    parser->step->duration_us = parser->within_us;
    parser->within_at = NULL;
    return true;
}

static bool finish_step(struct parser *parser)
{
    size_t known;

    if (parser->step == NULL)
        return true;
    known = vars_checkpoint(parser->cursor.names);
    if (!parse_expectation(parser) || !validate_step_expectation(parser) ||
        !reject_misspelled_variables(parser, known))
        return false;
    if (parser->scenario->mock_only_line == 0 && (parser->step->kind->flags & STEP_MOCK_ONLY))
        parser->scenario->mock_only_line = parser->step->line;
    parser->step = NULL;
    return true;
}

static bool add_reply_line(struct parser *parser, struct bytes line)
{
    struct bytes *reply;

    if (parser->step == NULL || parser->step->kind->expects == 0)
        return cursor_fail(&parser->cursor, line.data, "%s",
                           parser->depth > 0 ? "steps inside `repeat` must not be indented"
                                             : "an indented line must follow a command");
    reply = &parser->step->expect.source;
    if (reply->size == 0)
        reply->data = line.data;
    reply->size = (size_t)(line.data + line.size - reply->data);
    return true;
}

static bool parse_line(struct parser *parser, struct bytes raw_line, int line)
{
    struct bytes text = bytes_trim(raw_line);
    bool is_comment = text.size > 0 && text.data[0] == '#';

    if (text.data > raw_line.data && text.size > 0 && !is_comment) /* an indented line is an expected reply */
        return add_reply_line(parser, text);
    if (!finish_step(parser))
        return false;
    if (is_comment && parser->scenario->title.data == NULL)
        parser->scenario->title = bytes_trim((struct bytes){text.data + 1, text.size - 1});
    return text.size == 0 || is_comment || start_step(parser, text, line);
}

/* Checks at end of file that there is a `cluster` step and no unfinished `within` or `repeat`. */
static bool check_scenario_complete(struct parser *parser)
{
    struct cursor *cursor = &parser->cursor;

    if (!finish_step(parser))
        return false;
    if (parser->within_at != NULL)
        return cursor_fail(cursor, parser->within_at, "within must be followed by a command");
    if (parser->depth > 0)
        return cursor_fail(cursor,
                           parser->scenario->steps[parser->repeats[parser->depth - 1].step].source.data,
                           "repeat without end");
    return parser->scenario->cluster.nodes > 0 ||
           cursor_fail(cursor, parser->scenario->source.data + parser->scenario->source.size,
                       "the first step must be `cluster N`");
}

struct scenario *parse_scenario(const char *path, const void *bytes, size_t size)
{
    struct scenario *scenario = xcalloc(1, sizeof(*scenario));
    struct vars names = {0};
    struct parser parser = {.scenario = scenario, .cursor = {.arena = &scenario->arena, .names = &names}};
    struct bytes source = {bytes, size}, rest;
    bool ok = true;

    if (size >= 3 && memcmp(bytes, "\xef\xbb\xbf", 3) == 0) /* skip a UTF-8 byte order mark */
        source = (struct bytes){source.data + 3, size - 3};
    scenario->source = arena_copy(&scenario->arena, source);
    scenario->path = arena_copy(&scenario->arena, bytes_of(path)).data;
    scenario->reply_timeout_us = -1;
    rest = scenario->source;
    for (int line = 1; rest.size > 0 && ok; line++)
        ok = parse_line(&parser, bytes_next_token(&rest, '\n'), line);
    if (!ok || !check_scenario_complete(&parser))
        add_error(&parser);
    vars_fini(&names);
    return scenario;
}

void scenario_free(struct scenario *scenario)
{
    if (scenario == NULL)
        return;
    buffer_fini(&scenario->error);
    arena_fini(&scenario->arena);
    free(scenario);
}
