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

static int64_t tolerance_ms(const struct draft *draft, const struct draft_job *job)
{
    return draft->jitter_ms + (job->is_everywhere ? TOLD_LINKS * draft->link_ms : 0);
}

/* The job was queued, or its retry time began again, at a time in this range. */
static void restart_retry(const struct draft *draft, struct draft_job *job, int64_t from_ms, int64_t to_ms)
{
    job->due_from_ms = from_ms + job->retry_ms - tolerance_ms(draft, job);
    job->due_to_ms = to_ms + job->retry_ms + tolerance_ms(draft, job);
}

static void change(const struct draft *draft, struct draft_job *job, int node)
{
    job->told_ms = draft->now_ms + TOLD_LINKS * draft->link_ms;
    job->changed_at = node;
}

/* The job's time has come: its creator queues it for the first time, or a node that has it queues it again.
 * If several nodes have it, any of them may do so first. */
static void come_due(const struct draft *draft, struct draft_job *job)
{
    if (job->is_everywhere && !job->is_delayed) {
        job->place = PLACE_ASTRAY;
        return;
    }
    job->queued_at = job->home;
    job->deliveries += !job->is_delayed;
    job->is_delayed = false;
    restart_retry(draft, job, job->due_from_ms, job->due_to_ms);
}

static void catch_up(const struct draft *draft, struct draft_job *job)
{
    if (job->place <= PLACE_ASTRAY && job->ttl_ms > 0 &&
        draft->now_ms >= job->created_ms + job->ttl_ms + EXPIRY_LATE_MS)
        job->place = PLACE_NOWHERE;
    if (job->place == PLACE_KNOWN && job->queued_at < 0 && draft->now_ms >= job->due_to_ms)
        come_due(draft, job);
}

/* A queued job was taken from the queue. While it was there its retry time may have begun again. */
static void leave_queue(const struct draft *draft, struct draft_job *job)
{
    int64_t now_ms = draft->now_ms;

    job->queued_at = -1;
    if (job->is_everywhere && now_ms >= job->due_from_ms - WARNING_MS) {
        restart_retry(draft, job, now_ms, now_ms);
        job->due_from_ms = now_ms;
        return;
    }
    while (now_ms >= job->due_to_ms)
        restart_retry(draft, job, job->due_from_ms, job->due_to_ms);
    if (now_ms >= job->due_from_ms) {
        restart_retry(draft, job, now_ms, now_ms);
        job->due_from_ms = now_ms;
    }
}

/* True if it is certain where the job is, and will be until a message has gone to another node and back. */
static bool is_certain(const struct draft *draft, const struct draft_job *job)
{
    bool may_have_expired =
        job->ttl_ms > 0 && draft->now_ms >= job->created_ms + job->ttl_ms - EXPIRY_EARLY_MS;

    if (job->place == PLACE_NOWHERE)
        return true;
    return job->place == PLACE_KNOWN && !may_have_expired &&
           (job->queued_at >= 0 || draft->now_ms + 3 * draft->link_ms < job->due_from_ms);
}

/* ---- Commands ---- */

/* Writes a command about a job to the node. Now and then a client of the library sends it, but only to the
 * node that created the job: the library may prefer that one. */
static void command(struct draft *draft, const struct draft_job *job, int node, const char *name,
                    const char *what)
{
    char client = (char)('a' + node), call[20];
    size_t size = 0;

    if (!choose_rarely(draft->choices, 20) || node != job->home || draft->had_storm) {
        draft_line(draft, "%c> %s %s%d", DRAFT_NODE(node), name, what, job->number);
        return;
    }
    if (!draft->has_client[node])
        draft_line(draft, "client %c nodes=%c", client, DRAFT_NODE(node));
    draft->has_client[node] = true;
    for (; name[size] != '\0'; size++)
        call[size] = (char)tolower((unsigned char)name[size]);
    call[size] = '\0';
    draft_line(draft, "%c: %s %s%d", client, call, what, job->number);
}

static bool has_copy(const struct draft_job *job, int node)
{
    return job->place == PLACE_KNOWN && (job->is_everywhere || job->home == node);
}

static void add_job(struct draft *draft, int node)
{
    struct choices *choices = draft->choices;
    struct draft_job *job = &draft->jobs[draft->job_count];
    int copies = draft->nodes < 3 ? draft->nodes : 3;
    struct buffer options = {0};

    *job = (struct draft_job){.number = ++draft->job_count,
                              .home = node,
                              .queued_at = node,
                              .changed_at = node,
                              .is_everywhere = choose(choices, 2) == 1 && draft->nodes > 1,
                              .retry_ms = 1000 * (1 + choose(choices, 10)),
                              .ttl_ms = choose_rarely(choices, 20) ? 1000 * (3 + choose(choices, 30)) : 0};
    job->delay_ms = choose_rarely(choices, 20) ? 1000 * (1 + choose(choices, 2)) : 0;
    if ((job->is_everywhere ? draft->nodes : 1) != copies)
        buffer_printf(&options, " REPLICATE %d", job->is_everywhere ? draft->nodes : 1);
    if (job->ttl_ms > 0)
        buffer_printf(&options, " TTL %" PRId64, job->ttl_ms / 1000);
    if (job->delay_ms > 0)
        buffer_printf(&options, " DELAY %" PRId64, job->delay_ms / 1000);
    draft_line(draft, "%c> ADDJOB q%d body 0 RETRY %" PRId64 "%s\n  $job%d", DRAFT_NODE(node), job->number,
               job->retry_ms / 1000, buffer_bytes(&options).data, job->number);
    buffer_fini(&options);
    job->created_ms = draft->now_ms;
    if (job->is_everywhere)
        draft->now_ms += 2 * draft->link_ms;
    restart_retry(draft, job, job->created_ms, draft->now_ms);
    if (job->delay_ms > 0) {
        job->is_delayed = true;
        job->queued_at = -1;
        job->due_from_ms = job->due_to_ms = job->created_ms + job->delay_ms;
    }
}

static void ask_length(struct draft *draft, struct draft_job *job, int node, const char *name)
{
    command(draft, job, node, name, "q");
    draft_line(draft, "  %d", job->place == PLACE_KNOWN && job->queued_at == node);
}

static void show(struct draft *draft, struct draft_job *job, int node, const char *name)
{
    command(draft, job, node, name, "$job");
    if (has_copy(job, node))
        draft_line(draft, "  {\"state\": \"%s\", \"nacks\": %d, \"additional-deliveries\": %d, ...}",
                   job->queued_at == node ? "queued" : "active", job->nacks, job->deliveries);
    else
        draft_line(draft, "  nil");
}

/* A client that finds the queue empty makes its node ask the others for jobs. */
static void get(struct draft *draft, struct draft_job *job, int node, const char *name)
{
    if (job->place == PLACE_KNOWN && job->queued_at >= 0 && job->queued_at != node)
        return;
    draft_line(draft, "%c> GETJOB NOHANG WITHCOUNTERS FROM q%d", DRAFT_NODE(node), job->number);
    if (job->place == PLACE_KNOWN && job->queued_at == node) {
        draft_line(draft, "  [[\"q%d\", $job%d, \"body\", \"nacks\", %d, \"additional-deliveries\", %d]]",
                   job->number, job->number, job->nacks, job->deliveries);
        leave_queue(draft, job);
    } else {
        draft_line(draft, "  nil[]");
        change(draft, job, -1);
    }
}

/* ENQUEUE or NACK. Two nodes may queue the same job if one of them is asked while the other has it queued
 * (S-29). */
static void queue_again(struct draft *draft, struct draft_job *job, int node, const char *name)
{
    int *counter = strcmp(name, "NACK") == 0 ? &job->nacks : &job->deliveries;
    bool can_queue = has_copy(job, node) && job->queued_at < 0;

    if (job->place == PLACE_KNOWN && (job->is_delayed || (job->queued_at >= 0 && job->queued_at != node)))
        return;
    command(draft, job, node, name, "$job");
    draft_line(draft, "  %d", can_queue);
    if (!can_queue)
        return;
    job->queued_at = node;
    ++*counter;
    restart_retry(draft, job, draft->now_ms, draft->now_ms);
    change(draft, job, node);
}

static void dequeue(struct draft *draft, struct draft_job *job, int node, const char *name)
{
    bool is_queued = job->place == PLACE_KNOWN && job->queued_at == node;

    command(draft, job, node, name, "$job");
    draft_line(draft, "  %d", is_queued);
    if (is_queued)
        leave_queue(draft, job);
}

static void work(struct draft *draft, struct draft_job *job, int node, const char *name)
{
    if (job->place == PLACE_KNOWN &&
        (job->is_delayed ||
         (job->ttl_ms > 0 && draft->now_ms - job->created_ms > (job->ttl_ms - EXPIRY_EARLY_MS) / 2)))
        return;
    draft_line(draft, "%c> WORKING $job%d", DRAFT_NODE(node), job->number);
    if (!has_copy(job, node)) {
        draft_line(draft, "  -NOJOB");
        return;
    }
    draft_line(draft, "  %" PRId64, job->retry_ms / 1000);
    if (job->queued_at >= 0 && job->queued_at != node && job->is_everywhere)
        job->place = PLACE_UNKNOWN; /* its QUEUED may be on the way, and end a NACK that comes next (§8.6) */
    job->queued_at = -1;
    restart_retry(draft, job, draft->now_ms, draft->now_ms);
    change(draft, job, node);
}

/* ACKJOB or FASTACK. Both reach all copies, even if the node has none. */
static void end_job(struct draft *draft, struct draft_job *job, int node, const char *name)
{
    command(draft, job, node, name, "$job");
    draft_line(draft, "  %d", has_copy(job, node));
    job->place = PLACE_NOWHERE;
    change(draft, job, -1);
}

/* A paused queue gives no job, and takes none. */
static void pause(struct draft *draft, struct draft_job *job, int node, const char *name)
{
    draft_line(draft, "%c> PAUSE q%d all\n  +all", DRAFT_NODE(node), job->number);
    draft_line(draft, "%c> GETJOB NOHANG FROM q%d\n  nil[]", DRAFT_NODE(node), job->number);
    draft_line(draft, "%c> ADDJOB q%d another 0 REPLICATE 1\n  -PAUSED", DRAFT_NODE(node), job->number);
    draft_line(draft, "%c> PAUSE q%d none\n  +none", DRAFT_NODE(node), job->number);
    change(draft, job, -1);
    if (job->place == PLACE_KNOWN && job->queued_at >= 0 && job->queued_at != node)
        job->place =
            PLACE_UNKNOWN; /* GETJOB fetches it from the other node, which may not notice its end (S-05) */
}

/* Whatever node has the job, a client that waits gets it. How long that takes is not known. Another node may
 * have queued the job too, and sent it to this one, before it can be deleted. */
static void collect(struct draft *draft, struct draft_job *job, int node)
{
    draft_line(draft, "%c> GETJOB TIMEOUT %d FROM q%d\n  [[\"q%d\", $job%d, \"body\"]]", DRAFT_NODE(node),
               COLLECT_MS, job->number, job->number, job->number);
    draft_wait(draft, TOLD_LINKS * draft->link_ms);
    draft_line(draft, "%c> FASTACK $job%d\n  1", DRAFT_NODE(node), job->number);
    for (int i = 0; i < draft->job_count; i++) {
        struct draft_job *other = &draft->jobs[i];

        if (other->place <= PLACE_ASTRAY)
            other->place = other->ttl_ms > 0 ? PLACE_UNKNOWN : PLACE_ASTRAY;
    }
    job->place = PLACE_NOWHERE;
    change(draft, job, -1);
}

/* ADDJOB replies only when there are enough copies. */
static void add_slowly(struct draft *draft, int node)
{
    struct draft_job *job = &draft->jobs[draft->job_count];
    char slow =
        DRAFT_NODE((node + 1 + (int)choose(draft->choices, (unsigned)draft->nodes - 1)) % draft->nodes);

    draft_wait(draft, TOLD_LINKS * draft->link_ms); /* the link holds back the end of earlier jobs too */
    *job = (struct draft_job){.number = ++draft->job_count,
                              .home = node,
                              .queued_at = node,
                              .is_everywhere = true,
                              .retry_ms = 10000,
                              .created_ms = draft->now_ms};
    draft_line(draft, "hold %c->%c", DRAFT_NODE(node), slow);
    draft_line(draft, "%c.adding> ADDJOB q%d body 0 RETRY 10 REPLICATE %d\n  blocked", DRAFT_NODE(node),
               job->number, draft->nodes);
    draft_line(draft, "release %c->%c", DRAFT_NODE(node), slow);
    draft_line(draft, "%c.adding<\n  $job%d", DRAFT_NODE(node), job->number);
    draft->now_ms += (BLOCKED_LINKS + 2) * draft->link_ms; /* the job goes there, the reply comes back */
    restart_retry(draft, job, job->created_ms, draft->now_ms);
    change(draft, job, -1);
}

/* A client that waits gets the job as soon as it is queued. */
static void wait_for_nack(struct draft *draft, struct draft_job *job, int node, const char *name)
{
    int64_t patience_ms = BLOCKED_LINKS * draft->link_ms;

    if (!has_copy(job, node) || job->is_delayed || job->queued_at >= 0 ||
        draft->now_ms + 6 * draft->link_ms >= job->due_from_ms)
        return;
    draft_line(draft, "%c.waiting> GETJOB FROM q%d\n  blocked", DRAFT_NODE(node), job->number);
    draft->now_ms += patience_ms;
    draft_line(draft, "%c> NACK $job%d\n  1", DRAFT_NODE(node), job->number);
    draft_line(draft, "%c.waiting<\n  [[\"q%d\", $job%d, \"body\"]]", DRAFT_NODE(node), job->number,
               job->number);
    job->nacks++;
    restart_retry(draft, job, draft->now_ms, draft->now_ms);
    change(draft, job, node);
}

/* Jobs come in the order in which they were added. */
static void add_several(struct draft *draft, int node)
{
    int count = 2 + (int)choose(draft->choices, 3), queue = ++draft->batch_count;
    struct buffer jobs = {0}, ids = {0};

    for (int i = 1; i <= count; i++) {
        draft_line(draft, "%c> ADDJOB batch%d %d 0 REPLICATE 1\n  $batch%d_%d", DRAFT_NODE(node), queue, i,
                   queue, i);
        buffer_printf(&jobs, "%s[\"batch%d\", $batch%d_%d, \"%d\"]", i > 1 ? ", " : "", queue, queue, i, i);
        buffer_printf(&ids, " $batch%d_%d", queue, i);
    }
    draft_line(draft, "%c> GETJOB COUNT %d FROM batch%d\n  [%s]", DRAFT_NODE(node), count, queue, jobs.data);
    draft_line(draft, "%c> ACKJOB%s\n  %d", DRAFT_NODE(node), ids.data, count);
    buffer_fini(&jobs);
    buffer_fini(&ids);
}

/* A single node has after a restart what is in its append-only file: all jobs that were not acknowledged, but
 * no queue. */
static void restart(struct draft *draft)
{
    if (draft->nodes > 1)
        return;
    draft_line(draft, choose(draft->choices, 2) == 0 ? "crash A" : "stop A");
    draft_line(draft, "restart A");
    for (int i = 0; i < draft->job_count; i++) {
        struct draft_job *job = &draft->jobs[i];

        catch_up(draft, job);
        if (!draft->has_file && job->place <= PLACE_ASTRAY)
            job->place = PLACE_NOWHERE;
        if (job->place != PLACE_KNOWN)
            continue;
        job->queued_at = -1;
        job->nacks = job->deliveries = 0;
        job->is_delayed = job->delay_ms > 0;
        restart_retry(draft, job, draft->now_ms + job->delay_ms, draft->now_ms + job->delay_ms);
    }
}

/* ---- Choosing ---- */

/* Lets time pass, if possible until just before or after something happens to the job. */
static void let_pass(struct draft *draft, const struct draft_job *job)
{
    const int64_t times_ms[] = {
        job->due_to_ms,
        job->due_from_ms - 3 * draft->link_ms - 1,
        job->created_ms + job->ttl_ms - EXPIRY_EARLY_MS - 1,
        job->created_ms + job->ttl_ms + EXPIRY_LATE_MS,
    };
    unsigned which = choose(draft->choices, ARRAY_LEN(times_ms) + 1);

    if (which < ARRAY_LEN(times_ms))
        draft_wait(draft, later(times_ms[which] - draft->now_ms, 0));
    else
        draft_wait(draft, INT64_C(1) << choose(draft->choices, 15));
}

/* Writes a command about a job, or lets time pass. */
static void draft_command(struct draft *draft, unsigned what, int node)
{
    static const struct {
        void (*write)(struct draft *draft, struct draft_job *job, int node, const char *name);
        const char *name;
    } commands[] = {
        {ask_length, "QLEN"}, {show, "SHOW"},          {get, "GETJOB"},       {get, "GETJOB"},
        {get, "GETJOB"},      {queue_again, "NACK"},   {queue_again, "NACK"}, {queue_again, "ENQUEUE"},
        {dequeue, "DEQUEUE"}, {work, "WORKING"},       {end_job, "ACKJOB"},   {end_job, "FASTACK"},
        {pause, "PAUSE"},     {wait_for_nack, "NACK"},
    };
    struct draft_job *job = &draft->jobs[choose(draft->choices, (unsigned)draft->job_count)];

    catch_up(draft, job);
    if (what >= ARRAY_LEN(commands)) {
        let_pass(draft, job);
        return;
    }
    if (node != job->changed_at && draft->now_ms < job->told_ms)
        draft_wait(draft, job->told_ms - draft->now_ms);
    catch_up(draft, job);
    if (is_certain(draft, job))
        commands[what].write(draft, job, node, commands[what].name);
    else if (job->place == PLACE_ASTRAY && job->ttl_ms == 0)
        collect(draft, job, node);
}

void draft_job_step(struct draft *draft)
{
    unsigned what = choose(draft->choices, 24);
    int node = (int)choose(draft->choices, (unsigned)draft->nodes);
    bool has_room = draft->job_count < DRAFT_JOBS_MAX;

    if (what == 1)
        add_several(draft, node);
    else if (what == 2)
        restart(draft);
    else if (what == 3 && draft->nodes > 1 && has_room)
        add_slowly(draft, node);
    else if (draft->job_count == 0 || (what <= 4 && has_room))
        add_job(draft, node);
    else
        draft_command(draft, what <= 4 ? 0 : what - 5, node);
}
