/* SPDX-License-Identifier: MIT */
#include "mockd/model/command/receipts.h"

#include "mockd/model/command/client.h"

struct receipt {
    struct job_id id;
    enum node_event sent_event;

    /* Set when the receipt is sealed. */
    uint64_t reply_end;    /* position in the output stream */
    uint64_t reply_number; /* number of the reply's event in the log, or 0 */
};

static size_t count_receipts(const struct receipts *receipts)
{
    return receipts->items.size / sizeof(struct receipt);
}

static struct receipt *get_receipt(const struct receipts *receipts, size_t index)
{
    return (struct receipt *)(void *)receipts->items.data + index;
}

void receipts_add(struct receipts *receipts, const struct job *job, enum node_event sent_event)
{
    if (node_reports_event(job_node(job), sent_event)) {
        struct receipt receipt = {.id = job->id, .sent_event = sent_event};

        buffer_add(&receipts->items, &receipt, sizeof(receipt));
    }
}

void receipts_seal(struct receipts *receipts, const struct node *node, size_t unsent_bytes)
{
    for (; receipts->sealed_count < count_receipts(receipts); receipts->sealed_count++) {
        struct receipt *receipt = get_receipt(receipts, receipts->sealed_count);

        receipt->reply_end = receipts->sent_bytes + unsent_bytes;
        receipt->reply_number = node->log->count;
        log_set_reply_delivery(node->log, receipt->reply_number, DELIVERY_PENDING);
    }
}

void receipts_release_jobs(const struct receipts *receipts, const struct node *node)
{
    for (size_t i = receipts->sealed_count; i < count_receipts(receipts); i++) {
        const struct receipt *receipt = get_receipt(receipts, i);
        struct job *job = node_find_job(node, &receipt->id);

        if (job != NULL && receipt->sent_event == GETJOB_REPLY_SENT)
            job->client = 0;
    }
}

void receipts_discard_unsealed(struct receipts *receipts, const struct node *node)
{
    receipts_release_jobs(receipts, node);
    for (size_t i = receipts->sealed_count; i < count_receipts(receipts); i++)
        node_event(node, REPLY_DESTROYED, &get_receipt(receipts, i)->id);
    receipts->items.size = receipts->sealed_count * sizeof(struct receipt);
}

const struct job_id *receipts_find_unsent_id(const struct receipts *receipts)
{
    if (!receipts_are_pending(receipts))
        return NULL;

    const struct receipt *latest = get_receipt(receipts, receipts->sealed_count - 1);

    return latest->sent_event == ADDJOB_REPLY_SENT ? &latest->id : NULL;
}

void receipts_advance(struct receipts *receipts, const struct client *client, size_t size)
{
    const struct node *node = client->node;

    receipts->sent_bytes += size;
    if (receipts->sealed_count == 0)
        return;

    for (; receipts->sent_count < receipts->sealed_count; receipts->sent_count++) {
        const struct receipt *receipt = get_receipt(receipts, receipts->sent_count);

        if (receipt->reply_end > receipts->sent_bytes)
            break;
        node_event(node, receipt->sent_event, &receipt->id);
        if (receipt->sent_event == GETJOB_REPLY_SENT)
            client_emit_worker_event(client, WORKER_RECEIVED_JOB, &receipt->id);
        log_set_reply_delivery(node->log, receipt->reply_number, DELIVERY_DONE);
    }

    /* Remove the sent receipts when they fill half of the array, which takes amortized constant time. */
    if (2 * receipts->sent_count >= count_receipts(receipts)) {
        buffer_consume(&receipts->items, receipts->sent_count * sizeof(struct receipt));
        receipts->sealed_count -= receipts->sent_count;
        receipts->sent_count = 0;
    }
}

void receipts_fini(struct receipts *receipts, const struct node *node)
{
    for (size_t i = receipts->sent_count; i < count_receipts(receipts); i++) {
        const struct receipt *receipt = get_receipt(receipts, i);

        node_event(node, REPLY_DESTROYED, &receipt->id);
        log_set_reply_delivery(node->log, receipt->reply_number, DELIVERY_NONE);
    }

    buffer_fini(&receipts->items);
    *receipts = (struct receipts){0};
}
