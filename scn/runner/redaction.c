/* SPDX-License-Identifier: MIT */
#include "scn/runner/redaction.h"

#include "mockd/base/lang/typed_text.h"
#include "scn/runner/run.h"
#include "scn/runner/steps.h"

#define REQUIREPASS_ITEM "\"requirepass\"" /* precedes the password in the reply to CONFIG GET */

/* Marks the passwords in a step, of which `arguments` is the part that its kind parses. */
static void mark_step(struct redaction *redaction, const struct line_kind *kind, struct bytes arguments)
{
    struct bytes rest = arguments;
    struct plain_word first = plain_word_next(&rest, &redaction->arena);

    if (kind->parse == parse_call_step && bytes_equal_text_nocase(first.value, "command"))
        redaction_mark_request(redaction, rest);
    else if (kind->parse == parse_call_step || kind->parse == parse_send_step)
        redaction_mark_request(redaction, arguments);
    else if (kind->parse == parse_raw_step)
        redaction_mark_resp(redaction, first.source, first.value);
    else if (kind->parse == mock_step_parse)
        mockd_step_mark_passwords(redaction, arguments);
    else
        redaction_mark_options(redaction, arguments);
}

static void mark_reply(struct redaction *redaction, struct bytes reply)
{
    const char *item = memmem(reply.data, reply.size, REQUIREPASS_ITEM, strlen(REQUIREPASS_ITEM));

    if (item == NULL)
        return;
    reply = bytes_skip_prefix(reply, (size_t)(item - reply.data) + strlen(REQUIREPASS_ITEM));

    /* An array has a comma before the value, and a map has a colon. */
    while (reply.size > 0 && (is_space(reply.data[0]) || is_char_in_set(reply.data[0], ",:")))
        reply = bytes_skip_prefix(reply, 1);
    if (bytes_has_prefix(reply, "\""))
        redaction_mark_word(redaction, reply);
}

static void mark_trailing_comment(struct redaction *redaction, const struct step *step)
{
    bool is_command = step->kind->expects & EXPECTS(NO_ERROR); /* in which # starts no comment */

    for (struct bytes rest = step->source; !is_command && rest.size > 0;) {
        if (bytes_has_prefix(bytes_trim(rest), "#")) {
            redaction_mark_options(redaction, rest);
            return;
        }
        plain_word_next(&rest, &redaction->arena);
    }
}

void redaction_init_scenario(struct redaction *redaction, const struct scenario *scenario,
                             const struct run *run)
{
    bool has_log = run != NULL && run->target->mock != NULL;

    redaction_init(redaction, has_log ? mockd_passwords(run->target->mock) : &(struct vars){0});
    for (size_t i = 0; i < scenario->step_count; i++) {
        const struct step *step = &scenario->steps[i];

        for (size_t j = 0; j < step->words.count; j++) {
            const struct word *word = &step->words.list[j];
            struct bytes rest = bytes_skip_prefix(step->source, (size_t)(word->at - step->source.data));

            if (j == 0)
                mark_step(redaction, step->kind, rest);

            /* No call has such an option, but its value is still secret. */
            if (word->count > 0 && is_password_option(word->key))
                redaction_mark_word(redaction, bytes_skip_prefix(rest, word->key.size + strlen("=")));
        }
        if (step->kind != NULL) /* the last step may be unknown */
            mark_trailing_comment(redaction, step);
        if (step->expect.source.size > 0)
            mark_reply(redaction, step->expect.source);
    }

    /* A step keeps its password when it is commented out. Prose may also start like a step. */
    for (struct line_reader lines = line_reader_start(scenario->source); line_reader_next(&lines);) {
        if (!bytes_has_prefix(lines.text, "#"))
            continue;

        struct bytes comment = bytes_trim(bytes_skip_prefix(lines.text, strspn(lines.text.data, "#")));
        struct bytes arguments = comment;
        const struct line_kind *kind = parse_step_kind(&arguments);

        if (kind != NULL)
            mark_step(redaction, kind, arguments);
        redaction_mark_options(redaction, comment);
        mark_reply(redaction, comment);
    }
}

const char *redaction_apply_to_reply(struct redaction *redaction, const char *reply, struct arena *arena)
{
    struct bytes text = bytes_of(reply);

    if (strstr(reply, REQUIREPASS_ITEM) != NULL) {
        text = arena_copy(&redaction->arena, text); /* marked text must outlive the redaction */
        mark_reply(redaction, text);
    }
    return redaction_apply(redaction, text, arena).data;
}

struct failure redaction_apply_to_failure(struct redaction *redaction, const struct failure *failure,
                                          struct arena *arena)
{
    struct failure redacted = *failure;

    redacted.error = redaction_apply(redaction, bytes_of(failure->error), arena).data;
    redacted.expected = redaction_apply_to_reply(redaction, failure->expected, arena);
    redacted.got = redaction_apply_to_reply(redaction, failure->got, arena);
    redacted.difference = redaction_apply(redaction, bytes_of(failure->difference), arena).data;

    /* The difference quotes fragments of both, in which a password cannot be recognized. */
    if (strcmp(redacted.expected, failure->expected) != 0 || strcmp(redacted.got, failure->got) != 0)
        redacted.difference = "";
    return redacted;
}
