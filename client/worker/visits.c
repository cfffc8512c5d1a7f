/* SPDX-License-Identifier: MIT */
#include "client/worker/visits.h"
#include "client/state/job.h"
#include "client/state/origins.h"
#include "client/state/pool.h"

/* A node that returns may queue jobs that are already done. Its peers repeat their acknowledgments at
 * intervals of up to three minutes (§9). */
#define UNHEALTHY_SKIP_US INT64_C(200000000)

#define FAILED_VISIT_REST_US INT64_C(10000000)
#define SLOW_VISIT_US        INT64_C(100000)
#define FOLLOW_AFTER_US      INT64_C(10000000)
#define SLOW_DOWNLOAD_US     INT64_C(1000000)
#define STAY_HOME_US         INT64_C(600000000)

/* A node rests for these multiples of its visit's duration. */
enum { FAILED_VISIT_REST_FACTOR = 10, SLOW_VISIT_REST_FACTOR = 3 };

void disq_visits_init(struct visits *visits, const char *const *queues, size_t queue_count,
                      bool is_strict_priority, int64_t now_us)
{
    visits->queues = queues;
    visits->queue_count = queue_count;
    visits->is_strict_priority = is_strict_priority;
    visits->check_at_us = now_us + DISQ_CHECK_INTERVAL_US;
    visits->own_job_at_us = now_us;
}

/* ---- Leads ---- */

static struct visit_lead *get_lead(struct visits *visits, uint64_t node_serial, size_t queue)
{
    for (size_t i = 0; i < visits->lead_count; i++) {
        if (visits->leads[i].node_serial == node_serial && visits->leads[i].queue == queue)
            return &visits->leads[i];
    }
    return NULL;
}

static void remove_lead(struct visits *visits, struct visit_lead *lead)
{
    size_t index = (size_t)(lead - visits->leads);

    visits->lead_count--;
    memmove(lead, lead + 1, (visits->lead_count - index) * sizeof(*lead));
}

/* If there is no room, the last lead gives way, because its turn is furthest off. A later check finds it. */
static void append_lead(struct visits *visits, struct visit_lead lead)
{
    if (visits->lead_count < DISQ_LEADS_MAX)
        visits->lead_count++;
    visits->leads[visits->lead_count - 1] = lead;
}

/* ---- Checking ---- */

static bool is_candidate(const struct disq *client, const struct disq_node *node)
{
    if (node == disq_get_read_node(client) || !disq_node_is_healthy(node))
        return false;
    return client->now_us >= node->visits.skip_until_us;
}

/* Returns the first candidate after the node with this serial number, wrapping around, or NULL. */
static struct disq_node *find_next_candidate(const struct disq *client, uint64_t serial)
{
    struct disq_node *first = NULL;

    for (struct disq_node *node = client->nodes; node != NULL; node = node->next) {
        if (!is_candidate(client, node))
            continue;
        if (node->serial > serial)
            return node;
        if (first == NULL)
            first = node;
    }
    return first;
}

int64_t disq_visits_get_check_time(const struct visits *visits, int64_t started_at_us, int64_t timeout_us)
{
    /* Any GETJOB may be ended by a job, so a worker that skipped its first second might never check. */
    if (visits->check_at_us <= started_at_us + DISQ_CHECK_INTERVAL_US)
        return visits->check_at_us;
    return disq_max(visits->check_at_us, started_at_us + timeout_us - DISQ_CHECK_INTERVAL_US);
}

void disq_visits_note_health(struct disq *client)
{
    for (struct disq_node *node = client->nodes; node != NULL; node = node->next) {
        if (node->is_listed && !disq_node_is_healthy(node))
            node->visits.skip_until_us = client->now_us + UNHEALTHY_SKIP_US;
        if (!is_candidate(client, node))
            node->visits.dial_count = 0;
    }
}

size_t disq_visits_choose_nodes(struct visits *visits, const struct disq *client,
                                struct disq_node *nodes[DISQ_NODES_PER_CHECK])
{
    size_t count = 0;

    while (count < DISQ_NODES_PER_CHECK) {
        struct disq_node *node = find_next_candidate(client, visits->checked_serial);

        if (node == NULL || (count > 0 && node == nodes[0]))
            break;
        visits->checked_serial = node->serial;
        nodes[count++] = node;
    }
    return count;
}

static bool is_paused_for_output(const struct disq_qstat_result *qstat)
{
    return qstat->pause != NULL && (strcmp(qstat->pause, "out") == 0 || strcmp(qstat->pause, "all") == 0);
}

void disq_visits_on_check_result(struct visits *visits, const struct disq_node *node, size_t queue,
                                 const struct disq_qstat_result *qstat)
{
    struct visit_lead *lead = get_lead(visits, node->serial, queue);

    /* A GETJOB on a paused queue, or one that empties an importing queue, makes its node import jobs. */
    bool is_worth_visit = qstat->length > 0 && qstat->import_rate == 0 && !is_paused_for_output(qstat);

    if (!is_worth_visit) {
        if (lead != NULL)
            remove_lead(visits, lead);
        return;
    }

    if (lead != NULL) {
        lead->length = qstat->length;
        return;
    }
    append_lead(visits,
                (struct visit_lead){
                    .node_serial = node->serial, .queue = queue, .length = qstat->length, .limit.count = 1});
}

/* ---- Visiting ---- */

void disq_visits_remove_unusable_leads(struct visits *visits, const struct disq *client)
{
    for (size_t i = visits->lead_count; i > 0; i--) {
        struct visit_lead *lead = &visits->leads[i - 1];
        const struct disq_node *node = disq_pool_find_serial(client, lead->node_serial);
        bool is_connected = node != NULL && node->conn != NULL && node->conn->is_ready;

        if (!is_connected || !is_candidate(client, node))
            remove_lead(visits, lead);
    }
}

const struct visit_lead *disq_visits_find_lead(const struct visits *visits, const struct disq *client)
{
    const struct visit_lead *best = NULL;

    for (size_t i = 0; i < visits->lead_count; i++) {
        const struct visit_lead *lead = &visits->leads[i];

        if (client->now_us < disq_pool_find_serial(client, lead->node_serial)->visits.rest_until_us)
            continue;
        if (!visits->is_strict_priority)
            return lead;
        if (best == NULL || lead->queue < best->queue)
            best = lead;
    }
    return best;
}

bool disq_visits_is_turn(const struct visits *visits, const struct visit_lead *lead)
{
    bool has_more_urgent_jobs = visits->is_strict_priority && visits->read_queue < lead->queue;

    return visits->has_read && !has_more_urgent_jobs;
}

void disq_visits_begin(struct visits *visits, const struct visit_lead *lead)
{
    visits->is_visiting = true;
    visits->visited_serial = lead->node_serial;
    visits->visited_queue = lead->queue;
    visits->has_read = false;
}

/* Moves the visited lead to the back, or removes it if it has no more jobs. */
static void update_visited_lead(struct visits *visits, const struct disq_call *getjob, int64_t requested,
                                int64_t received)
{
    struct visit_lead *lead = get_lead(visits, visits->visited_serial, visits->visited_queue);
    struct visit_lead updated;

    if (lead == NULL) /* a check has removed it meanwhile */
        return;
    updated = *lead;
    remove_lead(visits, lead);

    updated.length -= received;
    if (received < requested || updated.length <= 0)
        return;
    disq_batch_limit_on_reply(&updated.limit, getjob, received);
    append_lead(visits, updated);
}

/* Returns true if the node that delivered `jobs`, which may be NULL, has created any of them. */
static bool has_own_job(struct disq_job *jobs)
{
    for (struct disq_job *job = jobs; job != NULL; job = job->next) {
        if (memcmp(job->id + DISQ_ID_PREFIX_AT, disq_job_get_delivery(job)->receipt.node->id,
                   DISQ_PREFIX_LEN) == 0)
            return true;
    }
    return false;
}

static bool should_follow(const struct visits *visits, const struct disq_call *getjob)
{
    const struct disq *client = getjob->client;

    if (client->settings.options.count_origins) /* the counts choose the reading node instead */
        return false;
    if (client->now_us < visits->follow_from_us || disq_call_get_download_us(getjob) > SLOW_DOWNLOAD_US)
        return false;
    return client->now_us - visits->own_job_at_us >= FOLLOW_AFTER_US && has_own_job(getjob->jobs);
}

void disq_visits_end(struct visits *visits, const struct disq_call *getjob, int64_t requested,
                     int64_t received)
{
    struct disq *client = getjob->client;
    struct disq_node *node = disq_pool_find_serial(client, visits->visited_serial);
    int64_t took_us = client->now_us - getjob->started_at_us;

    visits->is_visiting = false;
    update_visited_lead(visits, getjob, requested, received);
    if (node == NULL)
        return;

    /* A visit to a node that has become unreachable is redirected to the reading node. */
    if (getjob->rc != 0 || node->conn == NULL) {
        node->visits.rest_until_us =
            client->now_us + FAILED_VISIT_REST_US + FAILED_VISIT_REST_FACTOR * took_us;
        return;
    }
    if (took_us > SLOW_VISIT_US)
        node->visits.rest_until_us = client->now_us + SLOW_VISIT_REST_FACTOR * took_us;

    if (should_follow(visits, getjob)) {
        client->origins.target = node; /* the next GETJOB makes the switch */
        visits->own_job_at_us = client->now_us;
    }
}

/* Returns the index of the job's queue, or the number of queues if `job` is NULL. */
static size_t get_queue_index(const struct visits *visits, const struct disq_job *job)
{
    if (job == NULL)
        return visits->queue_count;

    for (size_t i = 0; i < visits->queue_count - 1; i++) {
        if (strcmp(visits->queues[i], job->queue) == 0)
            return i;
    }
    return visits->queue_count - 1;
}

static bool is_following(const struct disq *client)
{
    bool reads_elsewhere = client->reading_node != NULL && client->reading_node != client->home;

    return reads_elsewhere && !client->settings.options.count_origins;
}

void disq_visits_on_read_result(struct visits *visits, const struct disq_call *getjob)
{
    struct disq *client = getjob->client;
    struct disq_job *jobs = getjob->rc == 0 ? getjob->jobs : NULL;

    visits->has_read = true;
    if (visits->is_strict_priority)
        visits->read_queue = get_queue_index(visits, jobs);
    if (has_own_job(jobs))
        visits->own_job_at_us = client->now_us;

    /* The home node may import the jobs faster than the worker can download them from their origin. */
    if (disq_call_get_download_us(getjob) > SLOW_DOWNLOAD_US && is_following(client)) {
        disq_pool_deselect_node(client, client->reading_node, DISQ_TIMEOUT);
        visits->follow_from_us = client->now_us + STAY_HOME_US;
    }
}
