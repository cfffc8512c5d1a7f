/* SPDX-License-Identifier: MIT */
/* Runs the example of `chaos` in docs/c-tests.md. */
#include "disq/libevent.h"
#include "mockd/cmocka.h"

static struct disq *producer, *consumer;
static struct disq_libevent *producer_adapter, *consumer_adapter;
static struct disq_worker *worker;

#include <chaos_example.h> /* extracted by CMakeLists.txt */

static enum disq_outcome send_mail(void *ctx, struct disq_worker *self, const struct disq_job *job)
{
    return DISQ_JOB_DONE;
}

static int start_service(void **state)
{
    struct mockd_fixture *f = *state;
    const struct disq_options options = {.nodes = f->nodes, .start_in_order = true};

    producer = disq_new(&options);
    producer_adapter = disq_libevent_new(f->base, producer, NULL, NULL);

    consumer = disq_new(&options);
    worker = disq_worker_new(consumer, &(struct disq_worker_options){.queue = "mail", .handler = send_mail});
    consumer_adapter = disq_libevent_new_worker(f->base, consumer, worker, NULL, NULL);
    return producer_adapter != NULL && consumer_adapter != NULL ? 0 : -1;
}

static int stop_service(void **state)
{
    disq_libevent_free(producer_adapter);
    disq_libevent_free(consumer_adapter);
    disq_free(producer);
    disq_worker_free(worker);
    disq_free(consumer);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        mockd_unit_test(survives_chaos, .setup = start_service, .teardown = stop_service,
                        .cluster.config = "appendonly yes"),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
