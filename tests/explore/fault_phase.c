/* SPDX-License-Identifier: MIT */
/* Faults, and commands that run during them. Any reply is accepted, but there must be one. Afterwards the
 * cluster must come to rest, and no job may be lost. */
#include "tests/explore/generator.h"

#include <stdio.h>

/* In these lines %A is any node, %a another one, %W and %w are nodes that serve clients, %j is a job, %t a
 * duration and %n a small number. All other jobs are in the queue `storm`. */
static const char *const commands[] = {
    "%W> ADDJOB storm body 500 RETRY %n",
    "%W> ADDJOB storm body 500 RETRY %n REPLICATE 1",
    "%W> ADDJOB storm body 500 RETRY 0 REPLICATE 1",
    "%W> ADDJOB storm body 500 RETRY 0 REPLICATE 1\n  _\n%w> GETJOB TIMEOUT 100 FROM storm",
    "%W> ADDJOB storm body 500 RETRY %n DELAY %n",
    "%W> ADDJOB storm body 500 RETRY %n TTL 1%n",
    "%W> GETJOB NOHANG FROM storm",
    "%W> GETJOB TIMEOUT 100 COUNT %n FROM storm",
    "%W> ACKJOB $job%j",
    "%W> FASTACK $job%j",
    "%W> NACK $job%j",
    "%W> ENQUEUE $job%j",
    "%W> DEQUEUE $job%j",
    "%W> WORKING $job%j",
    "w: addjob storm body timeout=500ms retry=%ns",
    "w: getjob storm timeout=100ms",
    "w: getjob storm nohang=yes count=%n",
    "w: ackjob $job%j",
    "w: nack $job%j",
    "w: working $job%j",
    "w: ping",
    "%W> QPEEK storm %n",
    "%W> QSTAT storm",
    "%W> JSCAN QUEUE storm REPLY all",
    "%W> CLUSTER NODES",
    "%W> DEBUG SLEEP 0.%n",
};

static const char *const faults[] = {
    "partition %A | %a",
    "link %A->%a delay=1ms..%t loss=20%%",
    "link *->* loss=%n%%",
    "hold %A->%a",
    "hold %A->%a only=GOTJOB,GOTACK",
    "link %A->%a loss=50%% only=PING,PONG",
    "link %A->%a loss=50%% only=SETACK,DELJOB",
    "link %A->%a loss=50%% only=YOURJOBS",
    "heal",
    "skew %W +%ns",
    "skew %W -%ns",
    "fault w optional : close",
    "fault w optional : execute-then close",
    "fault w optional : reset",
    "fault w optional : no-reply",
    "fault w optional : truncate 3",
    "fault w optional : delay %t",
    "fault w optional : error \"-LEAVING no\"",
};

static const char *const loads[] = {
    "produce %A queue=storm count=%n0 every=%t retry=%n",
    "produce %A queue=storm count=%n0 every=%t retry=0 replicate=1",
    "consume %A queue=storm work=%t",
    "consume %A queue=storm",
};

/* What a node can suffer, and how it ends. */
static const char *const troubles[][2] = {
    {"crash", "restart"},
    {"stop", "restart"},
    {"freeze", "thaw"},
    {"refuse", "accept"},
};

struct storm {
    struct generator *draft;
    const char *cures[GENERATOR_NODES_MAX]; /* the step that ends a node's trouble, or NULL */
    bool is_leaving[GENERATOR_NODES_MAX];
    bool has_client;
    bool has_jobs; /* in the queue `storm` */
};

static int generator_well_node(struct storm *storm)
{
    int nodes = storm->draft->nodes;
    int first = (int)choose(storm->draft->choices, (unsigned)nodes);

    for (int i = 0; i < nodes; i++)
        if (storm->cures[(first + i) % nodes] == NULL)
            return (first + i) % nodes;
    return -1;
}

/* A node that is leaving forgets an ACKJOB for a job of another node (§5.3). */
static bool may_lose_acks(const struct storm *storm, const char *format)
{
    bool is_any_leaving = false;

    for (int i = 0; i < storm->draft->nodes; i++)
        is_any_leaving |= storm->is_leaving[i];
    return is_any_leaving && (strstr(format, "ACKJOB") != NULL || strstr(format, "ackjob") != NULL);
}

/* Writes one of the lines above. Writes nothing if it needs a node or a job that there is not. */
static void generator_from(struct storm *storm, const char *format, bool has_reply)
{
    struct generator *gen = storm->draft;
    struct choices *choices = gen->choices;
    struct buffer line = {0};
    int node = (int)choose(choices, (unsigned)gen->nodes);
    int well = generator_well_node(storm), other_well = generator_well_node(storm);
    const int nodes[] = {node, (node + 1) % gen->nodes, well, other_well};
    bool is_possible = !may_lose_acks(storm, format) && (gen->nodes > 1 || strstr(format, "%a") == NULL) &&
                       (well >= 0 || strstr(format, "%W") == NULL) &&
                       (gen->job_count > 0 || strstr(format, "%j") == NULL);

    for (const char *p = format; *p != '\0'; p++) {
        static const char kinds[] = "AaWw";
        const char *kind;

        if (*p != '%' || *++p == '%')
            buffer_add_char(&line, *p);
        else if ((kind = strchr(kinds, *p)) != NULL)
            buffer_add_char(&line, GENERATOR_NODE(nodes[kind - kinds]));
        else if (*p == 't')
            buffer_printf(&line, "%ums", 1 + choose(choices, 200));
        else
            buffer_printf(&line, "%u", 1 + choose(choices, *p == 'j' ? (unsigned)gen->job_count : 5));
    }
    if (is_possible && !storm->has_client && strchr("wf", format[0]) != NULL) {
        generator_line(gen, "client w nodes=A");
        storm->has_client = true;
    }
    if (is_possible)
        generator_line(gen, "%s%s", line.data, has_reply ? "\n  _" : "");
    storm->has_jobs |= strstr(format, "ADDJOB") != NULL || strstr(format, "addjob") != NULL ||
                       strstr(format, "produce") != NULL;
    buffer_fini(&line);
}

static void generator_storm_step(struct storm *storm)
{
    struct generator *gen = storm->draft;
    struct choices *choices = gen->choices;
    unsigned what = choose(choices, 20), kind;
    int node;

    if (what < 8) {
        generator_from(storm, commands[choose(choices, ARRAY_LEN(commands))], true);
    } else if (what < 11) {
        generator_wait(gen, INT64_C(1) << choose(choices, 14));
    } else if (what < 14) { /* a node's trouble begins or ends */
        kind = choose(choices, ARRAY_LEN(troubles));
        node = (int)choose(choices, (unsigned)gen->nodes);
        generator_line(gen, "%s %c", storm->cures[node] != NULL ? storm->cures[node] : troubles[kind][0],
                       GENERATOR_NODE(node));
        storm->cures[node] = storm->cures[node] != NULL ? NULL : troubles[kind][1];
    } else if (what < 17) {
        generator_from(storm, faults[choose(choices, ARRAY_LEN(faults))], false);
    } else if (what < 19) {
        generator_from(storm, loads[choose(choices, ARRAY_LEN(loads))], false);
    } else if ((node = generator_well_node(storm)) >= 0) {
        storm->is_leaving[node] = !storm->is_leaving[node];
        generator_line(gen, "%c> CLUSTER LEAVING %s", GENERATOR_NODE(node),
                       storm->is_leaving[node] ? "yes" : "no");
    }
}

/* A job that another node has fetched is not forgotten by its own node when it is acknowledged there (S-05).
 * So each node needs a consumer. */
static void consume(struct generator *gen, const char *queue)
{
    for (int i = 0; i < gen->nodes; i++)
        generator_line(gen, "consume %c queue=%s", GENERATOR_NODE(i), queue);
}

/* Ends what `settle` does not end, and has all jobs consumed. */
static void end_storm(struct storm *storm)
{
    struct generator *gen = storm->draft;

    for (int i = 0; i < gen->nodes; i++) {
        if (storm->cures[i] != NULL)
            generator_line(gen, "%s %c", storm->cures[i], GENERATOR_NODE(i));
        if (storm->is_leaving[i])
            generator_line(gen, "%c> CLUSTER LEAVING no", GENERATOR_NODE(i));
    }
    if (storm->has_jobs)
        consume(gen, "storm");
    for (int i = 0; i < gen->job_count; i++) {
        struct generator_job *job = &gen->jobs[i];
        char queue[16];

        snprintf(queue, sizeof(queue), "q%d", job->number);
        if (job->place != LOCATION_DELETED)
            consume(gen, queue);
        job->place = LOCATION_UNTRACKED;
    }
    generator_line(gen, "settle within 10m");
    generator_line(gen, "check delivery");
}

void generator_fault_phase(struct generator *gen)
{
    struct storm storm = {.draft = gen};

    for (int i = 0; i < gen->job_count; i++)
        if (gen->jobs[i].told_ms > gen->now_ms) /* a fault may keep nodes from learning of its end */
            gen->jobs[i].place = LOCATION_UNTRACKED;
    while (choose_step(gen->choices, 12))
        generator_storm_step(&storm);
    if (choose_rarely(gen->choices, 30)) /* a clock that changes brings timers forward */
        generator_from(&storm, "skew %W +%ns", false);
    end_storm(&storm);
    gen->had_fault_phase = true;
}
