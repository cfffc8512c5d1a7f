/* SPDX-License-Identifier: MIT */
/* Generates a random mix of faults and commands. Every command must get a reply, but any reply is accepted.
 * Once the faults are cleared, the cluster must settle without losing any jobs. */
#include "tests/explore/generator.h"

#include <stdio.h>

/* Step templates. %A is any node and %a a different node; %W and %w are nodes that can serve clients. %j is
 * an existing job's number, %t a duration and %n a small integer. New jobs go to the queue `stress`. */
static const char *const commands[] = {
    "%W> ADDJOB stress body 500 RETRY %n",
    "%W> ADDJOB stress body 500 RETRY %n REPLICATE 1",
    "%W> ADDJOB stress body 500 RETRY 0 REPLICATE 1",
    "%W> ADDJOB stress body 500 RETRY 0 REPLICATE 1\n  _\n%w> GETJOB TIMEOUT 100 FROM stress",
    "%W> ADDJOB stress body 500 RETRY %n DELAY %n",
    "%W> ADDJOB stress body 500 RETRY %n TTL 1%n",
    "%W> GETJOB NOHANG FROM stress",
    "%W> GETJOB TIMEOUT 100 COUNT %n FROM stress",
    "%W> ACKJOB $job%j",
    "%W> FASTACK $job%j",
    "%W> NACK $job%j",
    "%W> ENQUEUE $job%j",
    "%W> DEQUEUE $job%j",
    "%W> WORKING $job%j",
    "w: addjob stress body timeout=500ms retry=%ns",
    "w: getjob stress timeout=100ms",
    "w: getjob stress nohang=yes count=%n",
    "w: ackjob $job%j",
    "w: nack $job%j",
    "w: working $job%j",
    "w: ping",
    "%W> QPEEK stress %n",
    "%W> QSTAT stress",
    "%W> JSCAN QUEUE stress REPLY all",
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

static const char *const workloads[] = {
    "produce %A queue=stress count=%n0 every=%t retry=%ns",
    "produce %A queue=stress attempts=%n0 every=%t retry=%ns replicate=auto",
    "produce %A queue=stress count=%n0 every=%t retry=0s replicate=1",
    "consume %A queue=stress takes=%t",
    "consume %A queue=stress",
};

static const struct outage {
    const char *start;    /* step that takes a node out of service */
    const char *recovery; /* step that restores it */
} outages[] = {
    {"crash", "restart"},
    {"stop", "restart"},
    {"freeze", "thaw"},
    {"refuse", "accept"},
};

struct fault_phase {
    struct generator *gen;
    const char *recovery[GENERATOR_NODES_MAX]; /* step that restores each node, or NULL if healthy */
    bool is_leaving[GENERATOR_NODES_MAX];
    bool has_client;
    bool has_jobs; /* true if the queue `stress` may contain jobs */
};

static int choose_healthy_node(struct fault_phase *phase)
{
    int nodes = phase->gen->nodes;
    int first = (int)choose(phase->gen->choices, (unsigned)nodes);

    for (int i = 0; i < nodes; i++)
        if (phase->recovery[(first + i) % nodes] == NULL)
            return (first + i) % nodes;
    return -1;
}

/* Returns true if the step is an ACKJOB and any node is leaving. A leaving node drops acknowledgments of jobs
 * that it does not hold (§5.3). */
static bool may_lose_acks(const struct fault_phase *phase, const char *format)
{
    bool is_any_leaving = false;

    for (int i = 0; i < phase->gen->nodes; i++)
        is_any_leaving |= phase->is_leaving[i];
    return is_any_leaving && (strstr(format, "ACKJOB") != NULL || strstr(format, "ackjob") != NULL);
}

static bool can_emit(const struct fault_phase *phase, const char *format, bool has_healthy_node)
{
    if (strstr(format, "%a") != NULL && phase->gen->nodes == 1)
        return false;
    if (strstr(format, "%W") != NULL && !has_healthy_node)
        return false;
    if (strstr(format, "%j") != NULL && phase->gen->job_count == 0)
        return false;
    return !may_lose_acks(phase, format);
}

/* Expands a step template into `line`. Returns false if the step cannot run in the current state. */
static bool expand_template(struct fault_phase *phase, const char *format, struct buffer *line)
{
    struct generator *gen = phase->gen;
    int node = (int)choose(gen->choices, (unsigned)gen->nodes);
    int healthy = choose_healthy_node(phase);
    int other_healthy = choose_healthy_node(phase);

    for (const char *at = format; *at != '\0'; at++) {
        if (*at != '%') {
            buffer_add_char(line, *at);
            continue;
        }

        at++;
        switch (*at) {
        case '%':
            buffer_add_char(line, '%');
            break;
        case 'A':
            buffer_add_char(line, GENERATOR_NODE(node));
            break;
        case 'a':
            buffer_add_char(line, GENERATOR_NODE((node + 1) % gen->nodes));
            break;
        case 'W':
            buffer_add_char(line, GENERATOR_NODE(healthy));
            break;
        case 'w':
            buffer_add_char(line, GENERATOR_NODE(other_healthy));
            break;
        case 't':
            buffer_printf(line, "%ums", 1 + choose(gen->choices, 200));
            break;
        case 'j':
            buffer_printf(line, "%u", 1 + choose(gen->choices, (unsigned)gen->job_count));
            break;
        case 'n':
            buffer_printf(line, "%u", 1 + choose(gen->choices, 5));
            break;
        }
    }
    return can_emit(phase, format, healthy >= 0);
}

/* Expands a step template and emits it. Returns false, and emits nothing, if the step cannot run. */
static bool emit_template(struct fault_phase *phase, const char *format)
{
    bool uses_client = strstr(format, "w: ") != NULL || strstr(format, "fault w ") != NULL;
    struct buffer line = {0};

    if (strcasestr(format, "addjob") != NULL || strstr(format, "produce") != NULL)
        phase->has_jobs = true;
    if (!expand_template(phase, format, &line)) {
        buffer_fini(&line);
        return false;
    }

    if (uses_client && !phase->has_client) {
        generator_emit(phase->gen, "client w nodes=A");
        phase->has_client = true;
    }
    generator_emit(phase->gen, "%s", line.data);
    buffer_fini(&line);
    return true;
}

/* Takes a random node out of service, or restores it. */
static void toggle_outage(struct fault_phase *phase)
{
    struct generator *gen = phase->gen;
    const struct outage *outage = &outages[choose(gen->choices, ARRAY_LEN(outages))];
    unsigned node = choose(gen->choices, (unsigned)gen->nodes);

    if (phase->recovery[node] == NULL) {
        generator_emit(gen, "%s %c", outage->start, GENERATOR_NODE(node));
        phase->recovery[node] = outage->recovery;
    } else {
        generator_emit(gen, "%s %c", phase->recovery[node], GENERATOR_NODE(node));
        phase->recovery[node] = NULL;
    }
}

static void toggle_leaving(struct fault_phase *phase)
{
    int node = choose_healthy_node(phase);

    if (node < 0)
        return;
    phase->is_leaving[node] = !phase->is_leaving[node];
    generator_emit(phase->gen, "%c> CLUSTER LEAVING %s", GENERATOR_NODE(node),
                   phase->is_leaving[node] ? "yes" : "no");
}

static void emit_random_step(struct fault_phase *phase)
{
    enum { COMMAND, WAIT, OUTAGE, FAULT, WORKLOAD, LEAVING };
    static const unsigned weights[] = {[COMMAND] = 8, [WAIT] = 3,     [OUTAGE] = 3,
                                       [FAULT] = 3,   [WORKLOAD] = 2, [LEAVING] = 1};
    struct choices *choices = phase->gen->choices;

    switch (choose_weighted(choices, weights, ARRAY_LEN(weights))) {
    case COMMAND:
        if (emit_template(phase, commands[choose(choices, ARRAY_LEN(commands))]))
            generator_emit(phase->gen, "  _"); /* accept any reply */
        break;
    case WAIT:
        generator_wait(phase->gen, INT64_C(1) << choose(choices, 14)); /* 1 ms to 8 s */
        break;
    case OUTAGE:
        toggle_outage(phase);
        break;
    case FAULT:
        emit_template(phase, faults[choose(choices, ARRAY_LEN(faults))]);
        break;
    case WORKLOAD:
        emit_template(phase, workloads[choose(choices, ARRAY_LEN(workloads))]);
        break;
    case LEAVING:
        toggle_leaving(phase);
        break;
    }
}

/* Starts a consumer on every node. A single consumer is not enough, because the original node may miss the
 * acknowledgment of a job that another node imported (S-05). */
static void emit_consumers(struct generator *gen, const char *queue)
{
    for (int i = 0; i < gen->nodes; i++)
        generator_emit(gen, "consume %c queue=%s", GENERATOR_NODE(i), queue);
}

/* Restores all nodes, consumes the remaining jobs and checks delivery. `settle` clears any other faults. */
static void emit_recovery(struct fault_phase *phase)
{
    struct generator *gen = phase->gen;

    for (int i = 0; i < gen->nodes; i++) {
        if (phase->recovery[i] != NULL)
            generator_emit(gen, "%s %c", phase->recovery[i], GENERATOR_NODE(i));
        if (phase->is_leaving[i])
            generator_emit(gen, "%c> CLUSTER LEAVING no", GENERATOR_NODE(i));
    }
    if (phase->has_jobs)
        emit_consumers(gen, "stress");
    for (int i = 0; i < gen->job_count; i++) {
        struct generator_job *job = &gen->jobs[i];
        char queue[16];

        snprintf(queue, sizeof(queue), "q%d", job->number);
        if (job->location != LOCATION_DELETED)
            emit_consumers(gen, queue);
        job->location = LOCATION_UNTRACKED;
    }
    generator_emit(gen, "settle lost=0..1000000 within 10m");
    generator_emit(gen, "check guarantees");
}

void generator_emit_fault_phase(struct generator *gen)
{
    struct fault_phase phase = {.gen = gen};

    for (int i = 0; i < gen->job_count; i++)
        if (gen->jobs[i].synced_at_ms > gen->now_ms) /* a fault could block the in-flight update */
            gen->jobs[i].location = LOCATION_UNTRACKED;
    while (choose_step(gen->choices, 12))
        emit_random_step(&phase);
    if (choose_percent(gen->choices, 30)) /* a forward clock jump makes timers fire early */
        emit_template(&phase, "skew %W +%ns");
    emit_recovery(&phase);
    gen->had_fault_phase = true;
}
