/* SPDX-License-Identifier: MIT */
#include "scn/runner/redaction.h"

#include "mockd/lang/password_text.h"
#include "mockd/lang/passwords.h"
#include "scn/runner/run.h"

void redaction_init_from_run(struct redaction *redaction, const struct run *run)
{
    *redaction = (struct redaction){0};

    if (run != NULL && run->target->mock != NULL) {
        const struct vars *logged = mockd_passwords(run->target->mock);

        for (size_t i = 0; i < logged->count; i++)
            password_add(&redaction->passwords, logged->entries[i]->name);
    }
}

void redaction_init(struct redaction *redaction, const struct scenario *scenario, const struct run *run)
{
    redaction_init_from_run(redaction, run);
    if (scenario->source.size > 0)
        password_text_redact_marked(&redaction->passwords, scenario->source, &redaction->arena);
}

void redaction_fini(struct redaction *redaction)
{
    vars_fini(&redaction->passwords);
    arena_fini(&redaction->arena);
}

struct bytes redaction_apply(struct redaction *redaction, struct bytes text)
{
    if (text.size == 0)
        return bytes_of("");
    return password_text_redact(&redaction->passwords, text, &redaction->arena);
}

struct bytes redaction_apply_to_output(struct redaction *redaction, struct bytes text)
{
    return password_text_redact_known(&redaction->passwords, text, &redaction->arena);
}

struct failure redaction_apply_to_failure(struct redaction *redaction, const struct failure *failure)
{
    struct failure redacted = *failure;

    redacted.error = redaction_apply(redaction, bytes_of(failure->error)).data;
    redacted.expected = redaction_apply(redaction, bytes_of(failure->expected)).data;
    redacted.got = redaction_apply(redaction, bytes_of(failure->got)).data;
    redacted.difference = redaction_apply(redaction, bytes_of(failure->difference)).data;

    /* The difference quotes fragments of both, in which a password cannot be recognized. */
    if (strcmp(redacted.expected, failure->expected) != 0 || strcmp(redacted.got, failure->got) != 0)
        redacted.difference = "";
    return redacted;
}
