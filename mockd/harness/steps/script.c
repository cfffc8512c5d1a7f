/* SPDX-License-Identifier: MIT */
/* Parses and runs scripts, which have one step per line. */
#include "mockd/harness/steps/step.h"

#include "mockd/base/printable.h"

#include <stdio.h>

int step_parse_script(int nodes, const char *script, struct mockd_step **steps, struct step_outcome *outcome)
{
    struct mockd_step **tail = steps;
    struct bytes rest = bytes_of(script);
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};

    *steps = NULL;
    *outcome = (struct step_outcome){0};

    for (int line = 1; rest.size > 0; line++) {
        struct bytes text = bytes_trim(bytes_next_token(&rest, '\n'));
        struct mockd_step *step;

        if (text.size == 0 || text.data[0] == '#')
            continue;

        step = step_parse_line(nodes, arena_copy(&arena, text).data, outcome);
        if (step == NULL) {
            outcome->line = line;
            return MOCKD_INVALID;
        }

        step->line = line;
        *tail = step;
        tail = &step->next;
    }
    return 0;
}

/* Prints a message such as "mockd: line 2: failed step: crash A: A is down" to stderr. */
static void print_failure(const char *script, int rc, const struct step_outcome *outcome)
{
    struct bytes rest = bytes_of(script);
    struct bytes step_text = rest;
    [[gnu::cleanup(buffer_fini)]] struct buffer message = {0};
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    [[gnu::cleanup(vars_fini)]] struct vars passwords = {0};
    bool has_several_lines;

    for (int line = 1; line <= outcome->line; line++)
        step_text = bytes_trim(bytes_next_token(&rest, '\n'));

    has_several_lines = outcome->line > 1 || (outcome->line == 1 && rest.size > 0);
    if (has_several_lines)
        buffer_printf(&message, "line %d: ", outcome->line);

    /* Nothing can tell which arguments of an invalid step are passwords. */
    if (rc == MOCKD_INVALID)
        buffer_add_text(&message, "invalid step: ");
    else
        buffer_printf(&message, "failed step: %s: ", step_redact(&passwords, step_text, &arena));
    if (rc == MOCKD_FAILED)
        step_print_failure(outcome, &message);
    else
        buffer_add_text(&message, outcome->message);

    text_printf(stderr, "mockd: %s\n", message.data);
}

void step_report_outcome(const char *script, int rc, const struct step_outcome *outcome,
                         struct mockd_outcome *report)
{
    if (report == NULL) {
        if (rc != 0)
            print_failure(script, rc, outcome);
        return;
    }

    report->line = outcome->line;
    snprintf(report->message, sizeof(report->message), "%s", outcome->message);

    /* A step that was interrupted while it waited has left an actual value too. */
    report->actual[0] = '\0';
    if (rc == MOCKD_FAILED) {
        struct step_outcome whole = *outcome;

        if (outcome->remedy[0] != '\0')
            step_append_actual(&whole, ". %s", outcome->remedy);
        memcpy(report->actual, whole.actual, sizeof(report->actual));
    }
}

/* Runs a step until it finishes, then fires all due timers so that the next step sees their effects. */
static int run_to_completion(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    int rc = mockd_step_run(cluster, step, outcome);

    while (rc == MOCKD_AGAIN) {
        rc = mockd_run_until(cluster, outcome->again_at_us, NULL, NULL);
        if (rc != 0)
            return rc;
        rc = mockd_step_run(cluster, step, outcome);
    }

    if (rc != 0)
        return rc;
    return mockd_advance(cluster, 0);
}

int mockd_step(struct mockd *cluster, const char *script, struct mockd_outcome *outcome)
{
    struct step_outcome result;
    struct mockd_step *steps;
    int rc = step_parse_script(mockd_node_count(cluster), script, &steps, &result);

    for (struct mockd_step *step = steps; step != NULL && rc == 0; step = step->next) {
        rc = run_to_completion(cluster, step, &result);
        result.line = step->line;
    }
    mockd_step_free(steps);

    step_report_outcome(script, rc, &result, outcome);
    return rc;
}
