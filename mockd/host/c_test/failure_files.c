/* SPDX-License-Identifier: MIT */
/* Implements mockd_server_print_failure, which is declared in serve.h. */
#include "mockd/base/printable.h"
#include "mockd/base/table.h"
#include "mockd/base/utf8.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "mockd/harness/report/failure_report.h"
#include "mockd/harness/report/save.h"
#include "mockd/harness/steps/step.h"
#include "mockd/host/c_test/serve_state.h"
#include "mockd/host/os/output_file.h"
#include "mockd/serve.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define DIRECTORY "mockd-failures"

enum { NAME_SIZE_MAX = 110 }; /* two such names, a number and an extension fit in a file name */

/* ---- File names ---- */

/* How often this process has used each file name, as an int. It must outlive each test's server. */
static struct table used_names;
static pthread_mutex_t used_names_mutex = PTHREAD_MUTEX_INITIALIZER;

[[gnu::destructor]] static void free_used_names(void)
{
    table_fini(&used_names);
}

/* Appends one part of a file name. Dots separate the parts, so they are replaced too. */
static void append_name_part(const char *part, struct buffer *name)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-";
    size_t size = utf8_head(bytes_of(part), NAME_SIZE_MAX).size;

    for (size_t i = 0; i < size; i++) {
        bool is_ascii = (unsigned char)part[i] < 0x80;

        buffer_add_char(name, is_ascii && strchr(plain, part[i]) == NULL ? '_' : part[i]);
    }
}

/* Stores PROGRAM.TEST in `name`, or PROGRAM.TEST.2 and so on if this process has used that already. */
static void choose_name(const char *test_name, struct buffer *name)
{
    append_name_part(program_invocation_short_name, name);
    buffer_add_char(name, '.');
    append_name_part(test_name, name);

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

/* ---- Saving and printing ---- */

struct failure {
    struct buffer summary;
    struct buffer report;
    struct buffer report_path;
    struct buffer scenario_path;
};

/* Creates the directory, and sets the absolute paths of both files. Returns an error message or NULL. */
static const char *prepare_paths(struct failure *failure, const char *test_name)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer name = {0};
    char *directory;

    if (mkdir(DIRECTORY, 0777) != 0 && errno != EEXIST)
        return strerror(errno);
    directory = realpath(DIRECTORY, NULL);
    if (directory == NULL)
        return strerror(errno);

    choose_name(test_name, &name);
    buffer_printf(&failure->report_path, "%s/%s.txt", directory, name.data);
    buffer_printf(&failure->scenario_path, "%s/%s.scn", directory, name.data);
    free(directory);
    return NULL;
}

/* Writes the summary, and saves both files. Returns an error message or NULL. */
static const char *save_failure(struct mockd *cluster, const char *test_name, struct failure *failure)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer scenario = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer details = {0};
    const char *error;

    if (!log_is_enabled(&cluster->log))
        return "the server needs set_clock, cluster.keep_log or cluster.on_event";

    error = prepare_paths(failure, test_name);
    if (error != NULL)
        return error;

    recording_write_scenario(cluster, &scenario);
    failure_summary_write(cluster, &failure->summary);
    buffer_printf(&details, "%s\n%s", failure->summary.data, failure->report.data);

    error = output_replace(failure->scenario_path.data, buffer_bytes(&scenario));
    if (error == NULL)
        error = output_replace(failure->report_path.data, buffer_bytes(&details));

    return error;
}

static void print_summary(const struct failure *failure)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer command = {0};

    mockd_print_real_variable(&command);
    buffer_add_text(&command, "scn run --html report.html ");
    buffer_add_shell_word(&command, failure->scenario_path.data);
    text_printf(stderr, "%sdetails: %s\nscenario: %s\ndiagram: %s\n", failure->summary.data,
                failure->report_path.data, failure->scenario_path.data, command.data);
}

/* Returns true if the log proves that no client sent a request. The recording cannot tell, because it omits
 * the requests of `produce` and `consume`. */
static bool has_no_requests(const struct log *log)
{
    size_t count;
    const struct log_event *events = log_events(log, &count);

    if (!log_is_enabled(log) || log_is_truncated(log))
        return false;

    /* A malformed request is not logged, but its error reply is. */
    for (size_t i = 0; i < count; i++) {
        enum log_event_kind kind = events[i].kind;

        if (kind == EVENT_REQUEST || kind == EVENT_UNREAD || kind == EVENT_REPLY)
            return false;
    }
    return true;
}

/* A service that crashes at startup is a likely reason why there were no requests. */
static void print_own_exits(const struct services *services)
{
    LIST_FOR_EACH (const struct supervised_service, service, &services->list, in_list) {
        [[gnu::cleanup(buffer_fini)]] struct buffer line = {0};

        if (service->own_exit_count == 0)
            continue;
        service_print_own_exits(service, &line);
        text_printf(stderr, "%s\n", line.data);
    }
}

void failure_files_print(struct mockd *cluster, const char *test_name)
{
    struct failure failure = {0};
    const char *error;

    cluster->recording->has_test_failed = true;
    if (has_no_requests(&cluster->log)) {
        fputs("no job was added, and no node received a request\n", stderr);
        print_own_exits(&cluster->services);
        return;
    }

    failure_report_write(cluster, &failure.report);
    error = save_failure(cluster, test_name, &failure);
    if (error == NULL)
        print_summary(&failure);
    else
        text_printf(stderr, "%smockd: cannot save the report in " DIRECTORY ": %s\n", failure.report.data,
                    error);

    buffer_fini(&failure.summary);
    buffer_fini(&failure.report);
    buffer_fini(&failure.report_path);
    buffer_fini(&failure.scenario_path);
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
    serve_report_ended_service(server);
    return mockd_server_call(server, print_failure, &test_name);
}
