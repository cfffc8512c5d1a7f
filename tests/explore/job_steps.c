/* SPDX-License-Identifier: MIT */
/* Commands about jobs in a cluster without faults. A model of the life of a job (docs/disque.md §6) knows
 * what each node must reply. While it cannot know, because a random time has to pass first, nothing is asked.
 */
#include "tests/explore/generator.h"

#include <ctype.h>
#include <inttypes.h>

enum {
    BLOCKED_LINKS = 2,      /* messages for which `blocked` waits */
    TOLD_LINKS = 5,         /* messages one after the other, until all nodes know of a change */
    WARNING_MS = 500,       /* how long before it queues a job a node asks the others (WILLQUEUE) */
    EXPIRY_EARLY_MS = 1000, /* how much earlier or later than its TTL says a job may expire */
    EXPIRY_LATE_MS = 3000,
    COLLECT_MS = 50000, /* after which a waiting client has got any job of the cluster */
};

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* ---- What happens to a job by itself ---- */

static int64_t tolerance_ms(const struct generator *gen, const struct generator_job *job)
{
    return gen->jitter_ms + (job->is_everywhere ? TOLD_LINKS * gen->link_ms : 0);
}

/* The job was queued, or its retry time began again, at a time in this range. */
static void restart_retry(const struct generator *gen, struct generator_job *job, int64_t from_ms,
                          int64_t to_ms)
{
    job->due_from_ms = from_ms + job->retry_ms - tolerance_ms(gen, job);
    job->due_to_ms = to_ms + job->retry_ms + tolerance_ms(gen, job);
}

static void change(const struct generator *gen, struct generator_job *job, int node)
{
    job->told_ms = gen->now_ms + TOLD_LINKS * gen->link_ms;
    job->changed_at = node;
}

/* The job's time has come: its creator queues it for the first time, or a node that has it queues it again.
 * If several nodes have it, any of them may do so first. */
static void come_due(const struct generator *gen, struct generator_job *job)
{
    if (job->is_everywhere && !job->is_delayed) {
        job->place = LOCATION_UNKNOWN;
        return;
    }
    job->queued_at = job->home;
    job->deliveries += !job->is_delayed;
    job->is_delayed = false;
    restart_retry(gen, job, job->due_from_ms, job->due_to_ms);
}

static void catch_up(const struct generator *gen, struct generator_job *job)
{
    if (job->place <= LOCATION_UNKNOWN && job->ttl_ms > 0 &&
        gen->now_ms >= job->created_ms + job->ttl_ms + EXPIRY_LATE_MS)
        job->place = LOCATION_DELETED;
    if (job->place == LOCATION_KNOWN && job->queued_at < 0 && gen->now_ms >= job->due_to_ms)
        come_due(gen, job);
}

/* A queued job was taken from the queue. While it was there its retry time may have begun again. */
static void leave_queue(const struct generator *gen, struct generator_job *job)
{
    int64_t now_ms = gen->now_ms;

    job->queued_at = -1;
    if (job->is_everywhere && now_ms >= job->due_from_ms - WARNING_MS) {
        restart_retry(gen, job, now_ms, now_ms);
        job->due_from_ms = now_ms;
        return;
    }
    while (now_ms >= job->due_to_ms)
        restart_retry(gen, job, job->due_from_ms, job->due_to_ms);
    if (now_ms >= job->due_from_ms) {
        restart_retry(gen, job, now_ms, now_ms);
        job->due_from_ms = now_ms;
    }
}

/* True if it is certain where the job is, and will be until a message has gone to another node and back. */
static bool is_certain(const struct generator *gen, const struct generator_job *job)
{
    bool may_have_expired = job->ttl_ms > 0 && gen->now_ms >= job->created_ms + job->ttl_ms - EXPIRY_EARLY_MS;

    if (job->place == LOCATION_DELETED)
        return true;
    return job->place == LOCATION_KNOWN && !may_have_expired &&
           (job->queued_at >= 0 || gen->now_ms + 3 * gen->link_ms < job->due_from_ms);
}

/* ---- Commands ---- */

/* Writes a command about a job to the node. Now and then a client of the library sends it, but only to the
 * node that created the job: the library may prefer that one. */
static void command(struct generator *gen, const struct generator_job *job, int node, const char *name,
                    const char *what)
{
    char client = (char)('a' + node), call[20];
    size_t size = 0;

    if (!choose_rarely(gen->choices, 20) || node != job->home || gen->had_fault_phase) {
        generator_line(gen, "%c> %s %s%d", GENERATOR_NODE(node), name, what, job->number);
        return;
    }
    if (!gen->has_client[node])
        generator_line(gen, "client %c nodes=%c", client, GENERATOR_NODE(node));
    gen->has_client[node] = true;
    for (; name[size] != '\0'; size++)
        call[size] = (char)tolower((unsigned char)name[size]);
    call[size] = '\0';
    generator_line(gen, "%c: %s %s%d", client, call, what, job->number);
}

static bool has_copy(const struct generator_job *job, int node)
{
    return job->place == LOCATION_KNOWN && (job->is_everywhere || job->home == node);
}

static void add_job(struct generator *gen, int node)
{
    struct choices *choices = gen->choices;
    struct generator_job *job = &gen->jobs[gen->job_count];
    int copies = gen->nodes < 3 ? gen->nodes : 3;
    struct buffer options = {0};

    *job =
        (struct generator_job){.number = ++gen->job_count,
                               .home = node,
                               .queued_at = node,
                               .changed_at = node,
                               .is_everywhere = choose(choices, 2) == 1 && gen->nodes > 1,
                               .retry_ms = 1000 * (1 + choose(choices, 10)),
                               .ttl_ms = choose_rarely(choices, 20) ? 1000 * (3 + choose(choices, 30)) : 0};
    job->delay_ms = choose_rarely(choices, 20) ? 1000 * (1 + choose(choices, 2)) : 0;
    if ((job->is_everywhere ? gen->nodes : 1) != copies)
        buffer_printf(&options, " REPLICATE %d", job->is_everywhere ? gen->nodes : 1);
    if (job->ttl_ms > 0)
        buffer_printf(&options, " TTL %" PRId64, job->ttl_ms / 1000);
    if (job->delay_ms > 0)
        buffer_printf(&options, " DELAY %" PRId64, job->delay_ms / 1000);
    generator_line(gen, "%c> ADDJOB q%d body 0 RETRY %" PRId64 "%s\n  $job%d", GENERATOR_NODE(node),
                   job->number, job->retry_ms / 1000, buffer_bytes(&options).data, job->number);
    buffer_fini(&options);
    job->created_ms = gen->now_ms;
    if (job->is_everywhere)
        gen->now_ms += 2 * gen->link_ms;
    restart_retry(gen, job, job->created_ms, gen->now_ms);
    if (job->delay_ms > 0) {
        job->is_delayed = true;
        job->queued_at = -1;
        job->due_from_ms = job->due_to_ms = job->created_ms + job->delay_ms;
    }
}

static void ask_length(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    command(gen, job, node, name, "q");
    generator_line(gen, "  %d", job->place == LOCATION_KNOWN && job->queued_at == node);
}

static void show(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    command(gen, job, node, name, "$job");
    if (has_copy(job, node))
        generator_line(gen, "  {\"state\": \"%s\", \"nacks\": %d, \"additional-deliveries\": %d, ...}",
                       job->queued_at == node ? "queued" : "active", job->nacks, job->deliveries);
    else
        generator_line(gen, "  nil");
}

/* A client that finds the queue empty makes its node ask the others for jobs. */
static void get(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    if (job->place == LOCATION_KNOWN && job->queued_at >= 0 && job->queued_at != node)
        return;
    generator_line(gen, "%c> GETJOB NOHANG WITHCOUNTERS FROM q%d", GENERATOR_NODE(node), job->number);
    if (job->place == LOCATION_KNOWN && job->queued_at == node) {
        generator_line(gen, "  [[\"q%d\", $job%d, \"body\", \"nacks\", %d, \"additional-deliveries\", %d]]",
                       job->number, job->number, job->nacks, job->deliveries);
        leave_queue(gen, job);
    } else {
        generator_line(gen, "  nil[]");
        change(gen, job, -1);
    }
}

/* ENQUEUE or NACK. Two nodes may queue the same job if one of them is asked while the other has it queued
 * (S-29). */
static void queue_again(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    int *counter = strcmp(name, "NACK") == 0 ? &job->nacks : &job->deliveries;
    bool can_queue = has_copy(job, node) && job->queued_at < 0;

    if (job->place == LOCATION_KNOWN && (job->is_delayed || (job->queued_at >= 0 && job->queued_at != node)))
        return;
    command(gen, job, node, name, "$job");
    generator_line(gen, "  %d", can_queue);
    if (!can_queue)
        return;
    job->queued_at = node;
    ++*counter;
    restart_retry(gen, job, gen->now_ms, gen->now_ms);
    change(gen, job, node);
}

static void dequeue(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    bool is_queued = job->place == LOCATION_KNOWN && job->queued_at == node;

    command(gen, job, node, name, "$job");
    generator_line(gen, "  %d", is_queued);
    if (is_queued)
        leave_queue(gen, job);
}

static void work(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    if (job->place == LOCATION_KNOWN &&
        (job->is_delayed ||
         (job->ttl_ms > 0 && gen->now_ms - job->created_ms > (job->ttl_ms - EXPIRY_EARLY_MS) / 2)))
        return;
    generator_line(gen, "%c> WORKING $job%d", GENERATOR_NODE(node), job->number);
    if (!has_copy(job, node)) {
        generator_line(gen, "  -NOJOB");
        return;
    }
    generator_line(gen, "  %" PRId64, job->retry_ms / 1000);
    if (job->queued_at >= 0 && job->queued_at != node && job->is_everywhere)
        job->place =
            LOCATION_UNTRACKED; /* its QUEUED may be on the way, and end a NACK that comes next (§8.6) */
    job->queued_at = -1;
    restart_retry(gen, job, gen->now_ms, gen->now_ms);
    change(gen, job, node);
}

/* ACKJOB or FASTACK. Both reach all copies, even if the node has none. */
static void end_job(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    command(gen, job, node, name, "$job");
    generator_line(gen, "  %d", has_copy(job, node));
    job->place = LOCATION_DELETED;
    change(gen, job, -1);
}

/* A paused queue gives no job, and takes none. */
static void pause(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    generator_line(gen, "%c> PAUSE q%d all\n  +all", GENERATOR_NODE(node), job->number);
    generator_line(gen, "%c> GETJOB NOHANG FROM q%d\n  nil[]", GENERATOR_NODE(node), job->number);
    generator_line(gen, "%c> ADDJOB q%d another 0 REPLICATE 1\n  -PAUSED", GENERATOR_NODE(node), job->number);
    generator_line(gen, "%c> PAUSE q%d none\n  +none", GENERATOR_NODE(node), job->number);
    change(gen, job, -1);
    if (job->place == LOCATION_KNOWN && job->queued_at >= 0 && job->queued_at != node)
        job->place = LOCATION_UNTRACKED; /* GETJOB fetches it from the other node, which may not notice its
                                            end (S-05) */
}

/* Whatever node has the job, a client that waits gets it. How long that takes is not known. Another node may
 * have queued the job too, and sent it to this one, before it can be deleted. */
static void collect(struct generator *gen, struct generator_job *job, int node)
{
    generator_line(gen, "%c> GETJOB TIMEOUT %d FROM q%d\n  [[\"q%d\", $job%d, \"body\"]]",
                   GENERATOR_NODE(node), COLLECT_MS, job->number, job->number, job->number);
    generator_wait(gen, TOLD_LINKS * gen->link_ms);
    generator_line(gen, "%c> FASTACK $job%d\n  1", GENERATOR_NODE(node), job->number);
    for (int i = 0; i < gen->job_count; i++) {
        struct generator_job *other = &gen->jobs[i];

        if (other->place <= LOCATION_UNKNOWN)
            other->place = other->ttl_ms > 0 ? LOCATION_UNTRACKED : LOCATION_UNKNOWN;
    }
    job->place = LOCATION_DELETED;
    change(gen, job, -1);
}

/* ADDJOB replies only when there are enough copies. */
static void add_slowly(struct generator *gen, int node)
{
    struct generator_job *job = &gen->jobs[gen->job_count];
    char slow = GENERATOR_NODE((node + 1 + (int)choose(gen->choices, (unsigned)gen->nodes - 1)) % gen->nodes);

    generator_wait(gen, TOLD_LINKS * gen->link_ms); /* the link holds back the end of earlier jobs too */
    *job = (struct generator_job){.number = ++gen->job_count,
                                  .home = node,
                                  .queued_at = node,
                                  .is_everywhere = true,
                                  .retry_ms = 10000,
                                  .created_ms = gen->now_ms};
    generator_line(gen, "hold %c->%c", GENERATOR_NODE(node), slow);
    generator_line(gen, "%c.adding> ADDJOB q%d body 0 RETRY 10 REPLICATE %d\n  blocked", GENERATOR_NODE(node),
                   job->number, gen->nodes);
    generator_line(gen, "release %c->%c", GENERATOR_NODE(node), slow);
    generator_line(gen, "%c.adding<\n  $job%d", GENERATOR_NODE(node), job->number);
    gen->now_ms += (BLOCKED_LINKS + 2) * gen->link_ms; /* the job goes there, the reply comes back */
    restart_retry(gen, job, job->created_ms, gen->now_ms);
    change(gen, job, -1);
}

/* A client that waits gets the job as soon as it is queued. */
static void wait_for_nack(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    int64_t patience_ms = BLOCKED_LINKS * gen->link_ms;

    if (!has_copy(job, node) || job->is_delayed || job->queued_at >= 0 ||
        gen->now_ms + 6 * gen->link_ms >= job->due_from_ms)
        return;
    generator_line(gen, "%c.waiting> GETJOB FROM q%d\n  blocked", GENERATOR_NODE(node), job->number);
    gen->now_ms += patience_ms;
    generator_line(gen, "%c> NACK $job%d\n  1", GENERATOR_NODE(node), job->number);
    generator_line(gen, "%c.waiting<\n  [[\"q%d\", $job%d, \"body\"]]", GENERATOR_NODE(node), job->number,
                   job->number);
    job->nacks++;
    restart_retry(gen, job, gen->now_ms, gen->now_ms);
    change(gen, job, node);
}

/* Jobs come in the order in which they were added. */
static void add_several(struct generator *gen, int node)
{
    int count = 2 + (int)choose(gen->choices, 3), queue = ++gen->batch_count;
    struct buffer jobs = {0}, ids = {0};

    for (int i = 1; i <= count; i++) {
        generator_line(gen, "%c> ADDJOB batch%d %d 0 REPLICATE 1\n  $batch%d_%d", GENERATOR_NODE(node), queue,
                       i, queue, i);
        buffer_printf(&jobs, "%s[\"batch%d\", $batch%d_%d, \"%d\"]", i > 1 ? ", " : "", queue, queue, i, i);
        buffer_printf(&ids, " $batch%d_%d", queue, i);
    }
    generator_line(gen, "%c> GETJOB COUNT %d FROM batch%d\n  [%s]", GENERATOR_NODE(node), count, queue,
                   jobs.data);
    generator_line(gen, "%c> ACKJOB%s\n  %d", GENERATOR_NODE(node), ids.data, count);
    buffer_fini(&jobs);
    buffer_fini(&ids);
}

/* A single node has after a restart what is in its append-only file: all jobs that were not acknowledged, but
 * no queue. */
static void restart(struct generator *gen)
{
    if (gen->nodes > 1)
        return;
    generator_line(gen, choose(gen->choices, 2) == 0 ? "crash A" : "stop A");
    generator_line(gen, "restart A");
    for (int i = 0; i < gen->job_count; i++) {
        struct generator_job *job = &gen->jobs[i];

        catch_up(gen, job);
        if (!gen->has_file && job->place <= LOCATION_UNKNOWN)
            job->place = LOCATION_DELETED;
        if (job->place != LOCATION_KNOWN)
            continue;
        job->queued_at = -1;
        job->nacks = job->deliveries = 0;
        job->is_delayed = job->delay_ms > 0;
        restart_retry(gen, job, gen->now_ms + job->delay_ms, gen->now_ms + job->delay_ms);
    }
}

/* ---- Choosing ---- */

/* Lets time pass, if possible until just before or after something happens to the job. */
static void let_pass(struct generator *gen, const struct generator_job *job)
{
    const int64_t times_ms[] = {
        job->due_to_ms,
        job->due_from_ms - 3 * gen->link_ms - 1,
        job->created_ms + job->ttl_ms - EXPIRY_EARLY_MS - 1,
        job->created_ms + job->ttl_ms + EXPIRY_LATE_MS,
    };
    unsigned which = choose(gen->choices, ARRAY_LEN(times_ms) + 1);

    if (which < ARRAY_LEN(times_ms))
        generator_wait(gen, later(times_ms[which] - gen->now_ms, 0));
    else
        generator_wait(gen, INT64_C(1) << choose(gen->choices, 15));
}

/* Writes a command about a job, or lets time pass. */
static void generator_command(struct generator *gen, unsigned what, int node)
{
    static const struct {
        void (*write)(struct generator *gen, struct generator_job *job, int node, const char *name);
        const char *name;
    } commands[] = {
        {ask_length, "QLEN"}, {show, "SHOW"},          {get, "GETJOB"},       {get, "GETJOB"},
        {get, "GETJOB"},      {queue_again, "NACK"},   {queue_again, "NACK"}, {queue_again, "ENQUEUE"},
        {dequeue, "DEQUEUE"}, {work, "WORKING"},       {end_job, "ACKJOB"},   {end_job, "FASTACK"},
        {pause, "PAUSE"},     {wait_for_nack, "NACK"},
    };
    struct generator_job *job = &gen->jobs[choose(gen->choices, (unsigned)gen->job_count)];

    catch_up(gen, job);
    if (what >= ARRAY_LEN(commands)) {
        let_pass(gen, job);
        return;
    }
    if (node != job->changed_at && gen->now_ms < job->told_ms)
        generator_wait(gen, job->told_ms - gen->now_ms);
    catch_up(gen, job);
    if (is_certain(gen, job))
        commands[what].write(gen, job, node, commands[what].name);
    else if (job->place == LOCATION_UNKNOWN && job->ttl_ms == 0)
        collect(gen, job, node);
}

void generator_job_step(struct generator *gen)
{
    unsigned what = choose(gen->choices, 24);
    int node = (int)choose(gen->choices, (unsigned)gen->nodes);
    bool has_room = gen->job_count < GENERATOR_JOBS_MAX;

    if (what == 1)
        add_several(gen, node);
    else if (what == 2)
        restart(gen);
    else if (what == 3 && gen->nodes > 1 && has_room)
        add_slowly(gen, node);
    else if (gen->job_count == 0 || (what <= 4 && has_room))
        add_job(gen, node);
    else
        generator_command(gen, what <= 4 ? 0 : what - 5, node);
}
