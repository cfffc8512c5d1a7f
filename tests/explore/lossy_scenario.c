/* SPDX-License-Identifier: MIT */
/* Generates scenarios in which jobs and replies get lost. No step expects a particular reply, because the
 * oracle judges the run. Clients do not wait for replies either, so they can close a connection at any point.
 */
#include "tests/explore/generator.h"

enum { NODES_MAX = 4, KNOWN_JOBS_MAX = 4 };

/* Step templates. %A is any node, %a the next one and %C a connection. %j is the number of a job whose ID is
 * known, %t a duration, %n a small integer, and %o and %f an element of `job_options` and `fault_actions`. */

static const char *const job_options[] = {
    "REPLICATE 1 RETRY %n0",
    "REPLICATE 1 RETRY 0",
    "REPLICATE 1 RETRY 0 TTL %n",
    "REPLICATE 1 RETRY %n TTL 1%n",
    "RETRY %n",
    "RETRY %n",
    "RETRY %n TTL 1%n",
    "RETRY %n DELAY %n",
    "RETRY %n ASYNC",
};

static const char *const fault_actions[] = {
    "close",
    "reset",
    "hang",
    "late",
    "delay %t",
    "dribble 2%n every %t",
    "error -ERR",
    "truncate %n",
    "truncate %n00",
    "execute-then close",
    "execute-then reset",
    "execute-then hang",
    "execute-then error -ERR",
    "crash here for %t",
    "stop here for %t",
    "freeze here for %t",
};

static const char *const requests[] = {
    "%C> GETJOB FROM mail",
    "%C> GETJOB NOHANG FROM mail",
    "%C> GETJOB TIMEOUT %n00 COUNT %n FROM mail",
    "%C> ADDJOB mail body %n00 %o",
    "%C> ADDJOB mail body 0 %o",
    "%C> ACKJOB $job%j",
    "%C> ACKJOB $job%j",
    "%C> FASTACK $job%j",
    "%C> NACK $job%j",
    "%C> WORKING $job%j",
    "%C> DELJOB $job%j",
    "%C> DEQUEUE $job%j",
    "%C> ENQUEUE $job%j",
};

static const char *const disruptions[] = {
    "wait %t",
    "wait %n0s",
    /* Unlike a plain node step, one that `after` runs may find the node in any state. */
    "after 1us crash %A for %t\nwait 1us",
    "after 1us crash %A\nwait 1us",
    "after 1us stop %A for %t\nwait 1us",
    "after 1us freeze %A for %t\nwait 1us",
    "after 1us leave %A\nwait 1us",
    "heal",
};

static const char *const link_faults[] = {
    "partition %A | %a",  "link %A<->* loss=100%",       "link *->* delay=1ms..%t loss=%n0%", "hold %A->%a",
    "drop *->* YOURJOBS", "drop *->* SETACK,DELJOB x%n", "drop *->* REPLJOB,GOTJOB x%n",
};

/* Endings that leave a message buffered behind a `drop`, which it can use up when the cluster is freed. */
static const char *const faulty_endings[] = {
    "drop *->* REPLJOB\nhold *->*\nproduce %A queue=mail replicate=2\nwait %t",
    "drop *->* REPLJOB\npartition %A | %a\nproduce %A queue=mail replicate=2\nwait %t",
};

/* A name is inserted after the first word of these steps, so that they can be canceled. */
static const char *const activities[] = {
    "fault any on GETJOB : %f",
    "fault any on GETJOB x%n : %f",
    "fault any on ADDJOB : %f",
    "fault any on ACKJOB : %f",
    "consume %A queue=mail takes=%t",
    "consume %A queue=mail count=1 ack=no",
    "produce %A queue=mail count=%n every=%t retry=%ns ttl=1%ns",
    "produce %A queue=mail count=%n every=%t retry=0s replicate=1",
};

struct lossy_scenario {
    struct choices *choices;
    struct buffer *out;
    unsigned nodes;
    unsigned job_count;      /* jobs whose IDs are in $job1, $job2 and so on */
    unsigned activity_count; /* faults and background clients, named a1, a2 and so on */
    unsigned open_conns;     /* bit mask of the connections in use; see add_conn */
};

enum { CONNS_PER_NODE = 2 };

#define CHOOSE_FROM(scenario, list) ((list)[choose((scenario)->choices, ARRAY_LEN(list))])

static void add_conn(struct lossy_scenario *scenario, unsigned conn)
{
    buffer_printf(scenario->out, "%c.c%u", GENERATOR_NODE(conn / CONNS_PER_NODE), conn % CONNS_PER_NODE);
}

static void expand_template(struct lossy_scenario *scenario, const char *template)
{
    struct choices *choices = scenario->choices;
    struct buffer *out = scenario->out;
    unsigned node = choose(choices, scenario->nodes);
    unsigned conn;

    for (const char *at = template; *at != '\0'; at++) {
        if (at[0] != '%' || at[1] == '\0') {
            buffer_add_char(out, *at);
            continue;
        }

        switch (*++at) {
        case 'A':
            buffer_add_char(out, GENERATOR_NODE(node));
            break;
        case 'a':
            buffer_add_char(out, GENERATOR_NODE((node + 1) % scenario->nodes));
            break;
        case 'C':
            conn = node * CONNS_PER_NODE + choose(choices, CONNS_PER_NODE);
            scenario->open_conns |= 1u << conn;
            add_conn(scenario, conn);
            break;
        case 'j':
            buffer_printf(out, "%u", 1 + choose(choices, scenario->job_count));
            break;
        case 't':
            buffer_printf(out, "%ums", 1u << choose(choices, 14));
            break;
        case 'n':
            buffer_printf(out, "%u", 1 + choose(choices, 5));
            break;
        case 'o':
            expand_template(scenario, CHOOSE_FROM(scenario, job_options));
            break;
        case 'f':
            expand_template(scenario, CHOOSE_FROM(scenario, fault_actions));
            break;
        }
    }
}

static void emit_template(struct lossy_scenario *scenario, const char *template)
{
    expand_template(scenario, template);
    buffer_add_char(scenario->out, '\n');
}

static void expand_with_name(struct lossy_scenario *scenario, const char *template)
{
    int name_offset = (int)strcspn(template, " ");

    buffer_printf(scenario->out, "%.*s a%u =", name_offset, template, ++scenario->activity_count);
    expand_template(scenario, template + name_offset);
}

static void emit_link_fault(struct lossy_scenario *scenario)
{
    const char *template = CHOOSE_FROM(scenario, link_faults);

    /* Only some faults are named, because the others are freed as soon as they end. */
    if (choose_percent(scenario->choices, 50))
        expand_with_name(scenario, template);
    else
        expand_template(scenario, template);
    emit_template(scenario, choose_percent(scenario->choices, 30) ? " for %t" : "");
}

static void emit_close(struct lossy_scenario *scenario, unsigned conn)
{
    if ((scenario->open_conns & (1u << conn)) == 0)
        return;
    scenario->open_conns &= ~(1u << conn);
    add_conn(scenario, conn);
    buffer_add_text(scenario->out, " close\n");
}

static void emit_random_step(struct lossy_scenario *scenario)
{
    enum { REQUEST, DISRUPTION, ACTIVITY, CLOSE, CANCEL, LINK_FAULT };
    static const unsigned weights[] = {[REQUEST] = 8, [DISRUPTION] = 4, [ACTIVITY] = 3,
                                       [CLOSE] = 2,   [CANCEL] = 1,     [LINK_FAULT] = 2};
    struct choices *choices = scenario->choices;
    size_t action = choose_weighted(choices, weights, ARRAY_LEN(weights));

    if (action == CANCEL && scenario->activity_count == 0)
        action = LINK_FAULT;

    switch (action) {
    case REQUEST:
        emit_template(scenario, CHOOSE_FROM(scenario, requests));
        buffer_add_text(scenario->out, "  later\n");
        break;
    case DISRUPTION:
        emit_template(scenario, CHOOSE_FROM(scenario, disruptions));
        break;
    case ACTIVITY:
        expand_with_name(scenario, CHOOSE_FROM(scenario, activities));
        buffer_add_char(scenario->out, '\n');
        break;
    case CLOSE:
        emit_close(scenario, choose(choices, scenario->nodes * CONNS_PER_NODE));
        break;
    case CANCEL:
        buffer_printf(scenario->out, "cancel a%u\n", 1 + choose(choices, scenario->activity_count));
        break;
    case LINK_FAULT:
        if (scenario->nodes > 1)
            emit_link_fault(scenario);
        break;
    }
}

/* Ends every remaining fault and background client, and then fetches whatever is left. */
static void emit_recovery(struct lossy_scenario *scenario)
{
    for (unsigned i = 1; i <= scenario->activity_count; i++)
        buffer_printf(scenario->out, "cancel a%u\n", i);
    for (unsigned node = 0; node < scenario->nodes; node++)
        buffer_printf(scenario->out, "consume %c queue=mail\n", GENERATOR_NODE(node));
    buffer_add_text(scenario->out, "settle lost=0..1000000 within 20m\ncheck guarantees\n");
}

void generate_lossy_scenario(struct choices *choices, struct buffer *out)
{
    struct lossy_scenario scenario = {.choices = choices, .out = out};

    scenario.nodes = 1 + choose(choices, NODES_MAX);
    scenario.job_count = 1 + choose(choices, KNOWN_JOBS_MAX);

    buffer_printf(out, "cluster %u allow_unfinished=yes seed=%u", scenario.nodes, 1 + choose(choices, 1000));
    buffer_add_text(out, choose_percent(choices, 20) ? " config.appendonly=yes\n" : "\n");

    for (unsigned job = 1; job <= scenario.job_count; job++) {
        emit_template(&scenario, "%A> ADDJOB mail body 0 %o");
        buffer_printf(out, "  $job%u\n", job);
    }
    while (choose_step(choices, 16))
        emit_random_step(&scenario);
    for (unsigned conn = 0; conn < scenario.nodes * CONNS_PER_NODE; conn++)
        emit_close(&scenario, conn);

    /* A failed test asks `why` about a cluster that has not recovered, so some scenarios end here. */
    if (choose_percent(choices, 70))
        emit_recovery(&scenario);
    else if (scenario.nodes > 1 && choose_percent(choices, 50))
        emit_template(&scenario, CHOOSE_FROM(&scenario, faulty_endings));
}
