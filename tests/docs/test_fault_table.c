/* SPDX-License-Identifier: MIT */
/* Runs the service and the fault test of docs/c-tests.md in more cases than the guide has room for. */
int example_main(void);
#define main example_main
#include "client/examples/test_mail_complete.c"
#undef main

#include "tests/support/test.h"

#include <hiredis/adapters/libevent.h>
#include <hiredis/async.h>

/* ---- A hiredis worker, which unlike disq processes a job again if its ACKJOB is lost ---- */

static redisAsyncContext *connection; /* NULL once the worker is stopping */
static int processed_count;

static void on_job(redisAsyncContext *context, void *data, void *ctx)
{
    const redisReply *reply = data;
    const redisReply *fields; /* queue, ID and body */

    if (reply == NULL) /* the connection was closed */
        return;

    fields = reply->element[0];
    record_mail(NULL, NULL, &(struct disq_job){.body = fields->element[2]->str});
    processed_count++;

    redisAsyncCommand(context, NULL, NULL, "ACKJOB %s", fields->element[1]->str);
    redisAsyncCommand(context, on_job, NULL, "GETJOB FROM mail");
}

static void connect_worker(struct mockd_fixture *f);

static void on_disconnect(const redisAsyncContext *context, int status)
{
    if (connection != NULL)
        connect_worker(context->data);
}

static void connect_worker(struct mockd_fixture *f)
{
    connection = redisAsyncConnect("127.0.0.1", mockd_server_port(f->server, 0));
    connection->data = f;
    redisLibeventAttach(connection, f->base);
    redisAsyncSetDisconnectCallback(connection, on_disconnect);
    redisAsyncCommand(connection, NULL, NULL, "CLIENT SETNAME mailer");
    redisAsyncCommand(connection, on_job, NULL, "GETJOB FROM mail");
}

static int start_hiredis_worker(void **state)
{
    memset(is_sent, 0, sizeof(is_sent));
    connect_worker(*state);
    return 0;
}

static int stop_hiredis_worker(void **state)
{
    redisAsyncContext *context = connection;

    connection = NULL;
    redisAsyncFree(context);
    return 0;
}

static void fault_test_allows_duplicate(void **state)
{
    enum { MAILS = 4 }; /* as in survives_fault */

    survives_fault(state);

    assert_int_equal(processed_count, MAILS + 1);
}

int main(void)
{
    const char *requests[] = {"HELLO", "GETJOB", "GETJOB with-job", "ACKJOB"};
    const char *actions[] = {"close", "execute-then close", "hang", "crash here for 40s",
                             "freeze here for 40s"};
    char faults[ARRAY_LEN(requests)][ARRAY_LEN(actions)][100];
    struct CMUnitTest tests[TESTS_MAX];
    size_t count = 0;

    for (size_t i = 0; i < ARRAY_LEN(requests); i++) {
        for (size_t j = 0; j < ARRAY_LEN(actions); j++) {
            snprintf(faults[i][j], sizeof(faults[i][j]), "fault mailer on %s : %s", requests[i], actions[j]);
            tests[count++] = fault_test(faults[i][j]);
        }
    }
    tests[count++] = mockd_unit_test(fault_test_allows_duplicate, .data = "fault mailer on ACKJOB : close",
                                     .setup = start_hiredis_worker, .teardown = stop_hiredis_worker);

    return run_test_list(tests, count);
}
