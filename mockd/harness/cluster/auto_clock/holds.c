/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/auto_clock/holds.h"

#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/session.h"

#include <assert.h>
#include <stdlib.h>

void holds_init(struct holds *holds, struct ledger *ledger)
{
    holds->ledger = ledger;
    list_init(&holds->by_receipt);
    list_init(&holds->by_start);
}

void holds_fini(struct holds *holds)
{
    LIST_FOR_EACH_SAFE (struct hold, hold, &holds->by_receipt, by_receipt)
        free(hold);
}

const struct hold *holds_find_latest(const struct holds *holds)
{
    if (list_is_empty(&holds->by_start))
        return NULL;
    return container_of(holds->by_start.prev, const struct hold, by_start);
}

static bool is_holder_silent(const struct hold *hold, const struct loop *loop)
{
    LIST_FOR_EACH (const struct session, session, &loop->sessions, in_loop) {
        if (session->connection != hold->connection)
            continue;
        return !session->is_closed && !session->has_input_ended && session->input_count == hold->input_count;
    }
    return false;
}

bool holds_have_silent_holder(const struct holds *holds, const struct loop *loop)
{
    LIST_FOR_EACH (const struct hold, hold, &holds->by_receipt, by_receipt) {
        if (is_holder_silent(hold, loop))
            return true;
    }
    return false;
}

struct hold *holds_add(struct holds *holds, const struct job_id *id, const struct session *session,
                       int64_t real_us)
{
    const struct client *client = &session->client;
    const char *holder = client->label != NULL ? client->label : client->address;
    size_t holder_size = strlen(holder) + 1;
    struct ledger_job *job = ledger_find_open_job(holds->ledger, id);
    struct hold *hold = xmalloc(sizeof(*hold) + holder_size);

    *hold = (struct hold){
        .id = *id,
        .received_real_us = real_us,
        .started_real_us = real_us,
        .connection = session->connection,
        .input_count = session->input_count,
        .service = session->service,
    };
    memcpy(hold->holder, holder, holder_size);

    if (job->hold != NULL)
        holds_remove(holds, job->hold);
    job->hold = hold;
    list_append(&holds->by_receipt, &hold->by_receipt);
    list_append(&holds->by_start, &hold->by_start);
    return hold;
}

/* Returns a job that may have been waiting for its turn behind `hold`, or NULL. That is one which arrived
 * later or in the same batch. An older job does not count, or steady traffic would prolong its hold forever.
 */
static struct hold *find_next_in_line(const struct holds *holds, const struct hold *hold)
{
    if (hold->by_receipt.next != &holds->by_receipt)
        return container_of(hold->by_receipt.next, struct hold, by_receipt);
    if (hold->by_receipt.prev == &holds->by_receipt)
        return NULL;

    struct hold *previous = container_of(hold->by_receipt.prev, struct hold, by_receipt);

    return previous->received_real_us == hold->received_real_us ? previous : NULL;
}

void holds_finish(struct holds *holds, struct hold *hold, int64_t real_us)
{
    assert(hold->by_receipt.next != NULL);

    struct hold *next = find_next_in_line(holds, hold);

    if (next != NULL) {
        next->started_real_us = real_us;
        list_remove(&next->by_start);
        list_append(&holds->by_start, &next->by_start);
    }
    holds_remove(holds, hold);
}

void holds_remove(struct holds *holds, struct hold *hold)
{
    struct ledger_job *job = ledger_find_open_job(holds->ledger, &hold->id);

    /* The event that ends the hold may have closed the record. */
    if (job != NULL)
        job->hold = NULL;
    list_remove(&hold->by_receipt);
    list_remove(&hold->by_start);
    free(hold);
}
