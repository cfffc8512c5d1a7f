/* SPDX-License-Identifier: MIT */
/* Tests order_service.c unchanged. It restarts the service while its outbox's ADDJOB hangs, and later crashes
 * node A. To see the test fail, set `.replicate = 1` in handle_order. To build the file:
 *
 *     cc test_orders.c $(pkg-config --cflags --libs disq mockd-clock libevent_core cmocka) */
#define NO_MAIN
#include "order_service.c"
#include <mockd/cmocka.h>

static struct service shop;

static int start_service(void **state)
{
    struct mockd_fixture *f = *state;

    return service_start(&shop, f->base, f->nodes);
}

static int stop_service(void **state)
{
    service_free(&shop);
    return 0;
}

static void mail_survives_crashes(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_assert_step(f, "fault stuck = shop on ADDJOB : hang");
    mockd_assert_step(f, "produce A queue=orders\nhits stuck 1 within 1m\nwait 2s");
    stop_service(state); /* like a crash, this discards the outbox */
    assert_int_equal(start_service(state), 0);

    mockd_assert_step(f, "drain orders\ncrash A");
    assert_true(mockd_server_count_outstanding(f->server, "mail", NULL) > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        mockd_unit_test(mail_survives_crashes, .setup = start_service, .teardown = stop_service),
    };
    return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
