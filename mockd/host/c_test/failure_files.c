/* SPDX-License-Identifier: MIT */
/* Implements mockd_server_print_failure, which is declared in serve.h. */
#include "mockd/base/table.h"
#include "mockd/host/c_test/serve_state.h"
#include "mockd/host/os/failed_test.h"
#include "mockd/serve.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>

/* How often this process has used each file name, as an int. It must outlive each test's server. */
static struct table used_names;
static pthread_mutex_t used_names_mutex = PTHREAD_MUTEX_INITIALIZER;

[[gnu::destructor]] static void free_used_names(void)
{
    table_fini(&used_names);
}

/* Stores PROGRAM.TEST in `name`, or PROGRAM.TEST.2 and so on if this process has used that already. */
static void choose_name(const char *test_name, struct buffer *name)
{
    failed_test_add_name_part(bytes_of(program_invocation_short_name), name);
    failed_test_add_name_part(bytes_of(test_name), name);

    pthread_mutex_lock(&used_names_mutex);
    int *uses = table_find_or_add(&used_names, buffer_bytes(name), sizeof(*uses));

    (*uses)++;
    if (*uses > 1)
        buffer_printf(name, ".%d", *uses);
    pthread_mutex_unlock(&used_names_mutex);
}

void mockd_internal_reserve_failure_files(const char *test_name)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer name = {0};

    choose_name(test_name, &name);
}

void failure_files_print(struct mockd *cluster, const char *test_name)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer name = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    choose_name(test_name, &name);
    failed_test_save(cluster, name.data, &text);
    fputs(text.data, stderr);
}

static void print_failure(void *ctx, struct mockd *cluster)
{
    const char *const *test_name = ctx;

    failure_files_print(cluster, *test_name);
}

int mockd_server_print_failure(struct mockd_server *server, const char *test_name)
{
    assert(test_name != NULL);
    if (server->attachment != NULL) /* the sweep prints its own report */
        return 0;

    fflush(stdout); /* keep the summary below the test's own output if both go to the same file */
    serve_report_ended_program(server);
    return mockd_server_call(server, print_failure, &test_name);
}
