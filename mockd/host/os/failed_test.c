/* SPDX-License-Identifier: MIT */
#include "mockd/host/os/failed_test.h"

#include "mockd/base/lang/redaction.h"
#include "mockd/base/printable.h"
#include "mockd/base/utf8.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "mockd/harness/report/failure_report.h"
#include "mockd/harness/report/save.h"
#include "mockd/host/os/kernel_io.h"
#include "mockd/host/os/output_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NAME_PART_SIZE_MAX = 110, NOTICE_SIZE_MAX = 4000 /* fits in any pipe that is writable */ };

void failed_test_add_name_part(struct bytes part, struct buffer *name)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-";
    struct bytes head = utf8_head(part, NAME_PART_SIZE_MAX);
    bool is_visible = utf8_is_visible(head); /* otherwise, the printed path would have escapes */

    if (head.size > 0 && name->size > 0)
        buffer_add_char(name, '.');

    for (size_t i = 0; i < head.size; i++) {
        char byte = head.data[i];
        bool is_ascii = (unsigned char)byte < 0x80;
        bool is_kept = is_ascii ? memchr(plain, byte, strlen(plain)) != NULL : is_visible;

        if (is_kept)
            buffer_add_char(name, byte);
        else
            buffer_add_char(name, '_');
    }
}

struct failure {
    struct buffer summary;
    struct buffer report;
    struct buffer report_path;
    struct buffer scenario_path;
};

/* Creates the directory, and sets the absolute paths of both files. Returns an error message or NULL. */
static const char *prepare_paths(struct failure *failure, const char *name)
{
    char *directory;

    if (mkdir(FAILED_TEST_DIRECTORY, 0777) != 0 && errno != EEXIST)
        return strerror(errno);
    directory = realpath(FAILED_TEST_DIRECTORY, NULL);
    if (directory == NULL)
        return strerror(errno);

    buffer_printf(&failure->report_path, "%s/%s.txt", directory, name);
    buffer_printf(&failure->scenario_path, "%s/%s.scn", directory, name);
    free(directory);
    return NULL;
}

/* Writes the summary, and saves both files. Returns an error message or NULL. */
static const char *save_files(struct mockd *cluster, const char *name, struct failure *failure)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer scenario = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer details = {0};
    const char *error;

    if (!log_is_enabled(&cluster->log))
        return "the server needs set_clock, cluster.keep_log or cluster.on_event";

    error = prepare_paths(failure, name);
    if (error != NULL)
        return error;

    recording_write_scenario(cluster, &scenario);
    failure_summary_write(cluster, &failure->summary);

    /* pytest collects test_*.txt as doctests, and one byte that is not UTF-8 would abort every later run. */
    text_add_printable(&details, buffer_bytes(&failure->summary));
    buffer_add_char(&details, '\n');
    text_add_printable(&details, buffer_bytes(&failure->report));

    error = output_replace(failure->scenario_path.data, buffer_bytes(&scenario));
    if (error == NULL)
        error = output_replace(failure->report_path.data, buffer_bytes(&details));

    return error;
}

static void append_summary(const struct failure *failure, struct buffer *out)
{
    buffer_printf(out, "%sdetails: %s\nscenario: %s\ndiagram: ", failure->summary.data,
                  failure->report_path.data, failure->scenario_path.data);
    mockd_print_real_variable(out);
    buffer_add_text(out, "scn run --html report.html ");
    buffer_add_shell_word(out, failure->scenario_path.data);
    buffer_add_char(out, '\n');
}

static void save_and_summarize(struct mockd *cluster, const char *name, struct buffer *out)
{
    struct failure failure = {0};
    const char *error;

    failure_report_write(cluster, &failure.report);
    error = save_files(cluster, name, &failure);
    if (error == NULL)
        append_summary(&failure, out);
    else
        buffer_printf(out, "%smockd: cannot save the report in " FAILED_TEST_DIRECTORY ": %s\n",
                      failure.report.data, error);

    buffer_fini(&failure.summary);
    buffer_fini(&failure.report);
    buffer_fini(&failure.report_path);
    buffer_fini(&failure.scenario_path);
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
static void append_own_exits(const struct services *services, struct buffer *out)
{
    LIST_FOR_EACH (const struct supervised_service, service, &services->list, in_list) {
        if (service->own_exit_count == 0)
            continue;
        service_print_own_exits(service, out);
        buffer_add_char(out, '\n');
    }
}

void failed_test_save(struct mockd *cluster, const char *name, struct buffer *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    cluster->recording->has_test_failed = true;
    if (has_no_requests(&cluster->log)) {
        buffer_add_text(&text, "no job was added, and no node received a request\n");
        append_own_exits(&cluster->services, &text);
    } else {
        save_and_summarize(cluster, name, &text);
    }
    text_add_printable(out, buffer_bytes(&text));
}

void failed_test_print_stall(const struct mockd *cluster, struct buffer *notice)
{
    if (cluster->recording->keeps_summaries) /* as in a sweep, which prints its own report */
        return;

    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    [[gnu::cleanup(redaction_fini)]] struct redaction redaction;

    if (log_is_enabled(&cluster->log))
        failure_summary_write(cluster, notice);
    redaction_init(&redaction, &cluster->log.passwords);
    text_add_printable(&text, redaction_apply(&redaction, buffer_bytes(notice), &redaction.arena));

    struct bytes shown = bytes_trim(utf8_head(buffer_bytes(&text), NOTICE_SIZE_MAX));

    /* A test runner may be in the middle of a line, and Jest and node:test erase the last one. */
    if (kernel_poll(STDERR_FILENO, POLLOUT) == POLLOUT)
        dprintf(STDERR_FILENO, "\nmockd: %.*s\n\n", BYTES_ARG(shown));
}
