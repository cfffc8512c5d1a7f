/* SPDX-License-Identifier: MIT */
#include "mockd/host/daemon/web_state.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/job_index.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/log_facts.h"
#include "mockd/harness/cluster/outages.h"
#include "mockd/model/command/client.h"
#include "mockd/model/node/job.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/queue.h"

#include <inttypes.h>

enum { LISTED_MAX = 12 }; /* limit for the jobs of a node, and for the failed producers */

/* Appends the comma that every element of an array needs, except for the first. */
static void begin_element(struct buffer *out)
{
    if (out->data[out->size - 1] != '[')
        buffer_add_char(out, ',');
}

static void print_text_member(struct buffer *out, const char *name, struct bytes text)
{
    buffer_printf(out, ",\"%s\":", name);
    buffer_add_json(out, text);
}

static void print_queue_member(struct buffer *out, const char *name, struct bytes queue)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer quoted = {0};

    log_facts_print_queue(queue, &quoted);
    print_text_member(out, name, buffer_bytes(&quoted));
}

/* ---- Nodes ---- */

static void print_queues(const struct node *node, struct buffer *out)
{
    buffer_add_text(out, "\"queues\":[");
    AGE_LIST_FOR_EACH (const struct queue, queue, &node->queues_by_age, by_age) {
        begin_element(out);
        buffer_printf(out, "{\"length\":%zu", (size_t)queue->jobs.count);
        print_queue_member(out, "name", queue_name(queue));
        buffer_add_char(out, '}');
    }
    buffer_add_char(out, ']');
}

/* Returns the connected client that has fetched the job, or NULL. */
static const struct client *find_worker(const struct job *job)
{
    return job->state == JOB_ACTIVE && job->client != 0 ? client_find_worker(job) : NULL;
}

static void print_job(const struct job_index *index, const struct job *job, struct buffer *out)
{
    const struct indexed_job *entry = job_index_find(index, &job->id);
    const struct client *worker = find_worker(job);

    begin_element(out);
    buffer_printf(out, "{\"state\":\"%s\"", job_state_name(job->state));
    print_text_member(out, "id", job_id_bytes(&job->id));
    if (entry != NULL) {
        buffer_printf(out, ",\"number\":%" PRIu64, entry->number);
        print_queue_member(out, "queue", entry->queue);
    }
    if (worker != NULL && worker->label != NULL)
        print_text_member(out, "worker", bytes_of(worker->label));
    if (worker != NULL && worker->naming.current != NULL)
        print_text_member(out, "workerName", bytes_of(worker->naming.current->name));
    buffer_add_char(out, '}');
}

static void print_jobs(const struct job_index *index, const struct node *node, struct buffer *out)
{
    int count = 0;

    buffer_printf(out, "\"jobCount\":%zu,\"jobs\":[", node->jobs.count);

    /* Fetched jobs come first, because any backlog would otherwise hide who is working on what. */
    AGE_LIST_FOR_EACH (const struct job, job, &node->jobs_by_age, by_age) {
        if (count == LISTED_MAX)
            break;
        if (find_worker(job) != NULL) {
            print_job(index, job, out);
            count++;
        }
    }
    AGE_LIST_FOR_EACH (const struct job, job, &node->jobs_by_age, by_age) {
        if (count == LISTED_MAX)
            break;
        if (find_worker(job) == NULL) {
            print_job(index, job, out);
            count++;
        }
    }
    buffer_add_char(out, ']');
}

static void print_address(const struct mockd *cluster, int index, struct buffer *out)
{
    const struct address *announced = &cluster->announced[index];
    bool is_announced = announced->port != 0;

    print_text_member(out, "host",
                      bytes_of(is_announced ? announced->host : mockd_node_host(cluster, index)));
    buffer_printf(out, ",\"port\":%d", is_announced ? announced->port : mockd_node_port(cluster, index));
}

static void print_node(const struct mockd *cluster, int index, struct buffer *out)
{
    const struct node *node = cluster->processes[index].node;
    struct outages outages = outages_get(&cluster->processes[index]);

    buffer_printf(out, "{\"name\":\"%s\"", mockd_node_name(cluster, index));
    print_address(cluster, index, out);

    buffer_add_text(out, ",\"outages\":[");
    for (int i = 0; i < outages.count; i++) {
        begin_element(out);
        buffer_add_json(out, bytes_of(outages.names[i]));
    }
    buffer_add_text(out, "],");

    if (node == NULL) {
        buffer_add_text(out, "\"queues\":[],\"jobCount\":0,\"jobs\":[]}");
        return;
    }
    print_queues(node, out);
    buffer_add_char(out, ',');
    print_jobs(cluster->ledger->job_index, node, out);
    buffer_add_char(out, '}');
}

/* ---- Faults and background clients ---- */

static void print_activity(const struct activity *entry, struct buffer *out)
{
    begin_element(out);
    buffer_printf(out, "{\"number\":%" PRIu64 ",\"hits\":%" PRIu64, entry->number, entry->hits);
    print_text_member(out, "step", bytes_of(entry->text));
    print_text_member(out, "error", buffer_bytes(&entry->last_error));
    buffer_add_char(out, '}');
}

/* Lists the latest of them, newest first. */
static void print_failed_producers(const struct mockd *cluster, struct buffer *out)
{
    int count = 0;

    buffer_add_text(out, "\"failedProducers\":[");
    LIST_FOR_EACH_REVERSE (struct unconfirmed_producer, producer, &cluster->unconfirmed_producers, in_list) {
        if (count == LISTED_MAX)
            break;
        count++;

        print_activity(&(struct activity){.number = producer->activity,
                                          .hits = producer->confirmed,
                                          .text = producer->text.data,
                                          .last_error = producer->last_error},
                       out);
    }
    buffer_add_char(out, ']');
}

void web_state_print(const struct mockd *cluster, struct buffer *out)
{
    bool can_advance = cluster->options.clock != MOCKD_CLOCK_WALL;

    buffer_printf(out, "{\"canAdvance\":%s,\"nodes\":[", can_advance ? "true" : "false");
    for (int i = 0; i < mockd_node_count(cluster); i++) {
        begin_element(out);
        print_node(cluster, i, out);
    }

    buffer_printf(out, "],\"activityCount\":%" PRIu64 ",\"activities\":[", cluster->activities.count);
    LIST_FOR_EACH (const struct activity, entry, &cluster->activities.entries, in_list) {
        if (!entry->done)
            print_activity(entry, out);
    }
    buffer_add_text(out, "],");

    print_failed_producers(cluster, out);
    buffer_add_text(out, "}\n");
}
