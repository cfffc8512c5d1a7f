/* SPDX-License-Identifier: MIT */
/* Writes scenarios at random: a cluster, jobs and their commands, and faults from which it must recover. */
#include "tests/explore/generator.h"

#include "mockd/base/duration.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

void generator_line(struct generator *gen, const char *format, ...)
{
    va_list args;

    if (gen->waiting_ms > 0) {
        buffer_add_text(gen->out, "wait ");
        duration_print(gen->waiting_ms * 1000, gen->out);
        buffer_add_char(gen->out, '\n');
        gen->waiting_ms = 0;
    }
    va_start(args, format);
    buffer_vprintf(gen->out, format, args);
    va_end(args);
    buffer_add_char(gen->out, '\n');
}

void generator_wait(struct generator *gen, int64_t ms)
{
    gen->now_ms += ms;
    gen->waiting_ms += ms;
}

static void generator_cluster(struct generator *gen)
{
    struct choices *choices = gen->choices;
    bool has_jitter = choose(choices, 2) == 1;
    unsigned seed = 1 + choose(choices, 1000);

    gen->nodes = 1 + (int)choose(choices, GENERATOR_NODES_MAX);
    gen->jitter_ms = has_jitter ? 250 : 0;
    gen->link_ms = 1 + choose_rarely(choices, 20) * 9;
    buffer_printf(gen->out, "cluster %d allow_unfinished=yes", gen->nodes);
    if (seed != 1)
        buffer_printf(gen->out, " seed=%u", seed);
    if (!has_jitter)
        buffer_add_text(gen->out, " jitter=off");
    if (gen->link_ms != 1)
        buffer_printf(gen->out, " link_delay=%" PRId64 "ms", gen->link_ms);
    gen->has_file = choose_rarely(choices, 20);
    if (gen->has_file)
        buffer_add_text(gen->out, " config.appendonly=yes");
    buffer_add_char(gen->out, '\n');
}

/* A node forgets another one, or all others, and meets them again. This comes before the first job, since
 * nodes do not tell a node that they have forgotten about their jobs (S-18). */
static void generator_membership(struct generator *gen)
{
    struct choices *choices = gen->choices;
    unsigned nodes = (unsigned)gen->nodes;
    unsigned node = choose(choices, nodes), other = (node + 1 + choose(choices, nodes - 1)) % nodes;

    if (choose(choices, 2) == 0)
        generator_line(gen, "%c> CLUSTER FORGET $%c.id\n  +OK", GENERATOR_NODE(node), GENERATOR_NODE(other));
    else
        generator_line(gen, "%c> CLUSTER RESET\n  +OK", GENERATOR_NODE(node));
    generator_wait(gen, choose(choices, 2000));
    generator_line(gen, "%c> CLUSTER MEET $%c.host $%c.port\n  +OK", GENERATOR_NODE(node),
                   GENERATOR_NODE(other), GENERATOR_NODE(other));
    generator_line(gen, "check converged within 1m");
}

static void generator_job_steps(struct generator *gen)
{
    while (choose_step(gen->choices, 16))
        generator_job_step(gen);
}

void generator_scenario(struct choices *choices, struct buffer *out)
{
    struct generator gen = {.choices = choices, .out = out};

    generator_cluster(&gen);
    if (gen.nodes > 1 && choose_rarely(choices, 10))
        generator_membership(&gen);
    generator_job_steps(&gen);
    if (choose_rarely(choices, 30)) {
        generator_fault_phase(&gen);
        generator_job_steps(&gen);
    }
}
