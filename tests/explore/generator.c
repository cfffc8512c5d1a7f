/* SPDX-License-Identifier: MIT */
/* Writes scenarios at random: a cluster, jobs and their commands, and faults from which it must recover. */
#include "tests/explore/generator.h"

#include "mockd/base/duration.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

void draft_line(struct draft *draft, const char *format, ...)
{
    va_list args;

    if (draft->waiting_ms > 0) {
        buffer_add_text(draft->out, "wait ");
        duration_print(draft->waiting_ms * 1000, draft->out);
        buffer_add_char(draft->out, '\n');
        draft->waiting_ms = 0;
    }
    va_start(args, format);
    buffer_vprintf(draft->out, format, args);
    va_end(args);
    buffer_add_char(draft->out, '\n');
}

void draft_wait(struct draft *draft, int64_t ms)
{
    draft->now_ms += ms;
    draft->waiting_ms += ms;
}

static void draft_cluster(struct draft *draft)
{
    struct choices *choices = draft->choices;
    bool has_jitter = choose(choices, 2) == 1;
    unsigned seed = 1 + choose(choices, 1000);

    draft->nodes = 1 + (int)choose(choices, DRAFT_NODES_MAX);
    draft->jitter_ms = has_jitter ? 250 : 0;
    draft->link_ms = 1 + choose_rarely(choices, 20) * 9;
    buffer_printf(draft->out, "cluster %d allow_unfinished=yes", draft->nodes);
    if (seed != 1)
        buffer_printf(draft->out, " seed=%u", seed);
    if (!has_jitter)
        buffer_add_text(draft->out, " jitter=off");
    if (draft->link_ms != 1)
        buffer_printf(draft->out, " link_delay=%" PRId64 "ms", draft->link_ms);
    draft->has_file = choose_rarely(choices, 20);
    if (draft->has_file)
        buffer_add_text(draft->out, " config.appendonly=yes");
    buffer_add_char(draft->out, '\n');
}

/* A node forgets another one, or all others, and meets them again. This comes before the first job, since
 * nodes do not tell a node that they have forgotten about their jobs (S-18). */
static void draft_membership(struct draft *draft)
{
    struct choices *choices = draft->choices;
    unsigned nodes = (unsigned)draft->nodes;
    unsigned node = choose(choices, nodes), other = (node + 1 + choose(choices, nodes - 1)) % nodes;

    if (choose(choices, 2) == 0)
        draft_line(draft, "%c> CLUSTER FORGET $%c.id\n  +OK", DRAFT_NODE(node), DRAFT_NODE(other));
    else
        draft_line(draft, "%c> CLUSTER RESET\n  +OK", DRAFT_NODE(node));
    draft_wait(draft, choose(choices, 2000));
    draft_line(draft, "%c> CLUSTER MEET $%c.host $%c.port\n  +OK", DRAFT_NODE(node), DRAFT_NODE(other),
               DRAFT_NODE(other));
    draft_line(draft, "check converged within 1m");
}

static void draft_job_steps(struct draft *draft)
{
    while (choose_step(draft->choices, 16))
        draft_job_step(draft);
}

void draft_scenario(struct choices *choices, struct buffer *out)
{
    struct draft draft = {.choices = choices, .out = out};

    draft_cluster(&draft);
    if (draft.nodes > 1 && choose_rarely(choices, 10))
        draft_membership(&draft);
    draft_job_steps(&draft);
    if (choose_rarely(choices, 30)) {
        draft_storm(&draft);
        draft_job_steps(&draft);
    }
}
