/* SPDX-License-Identifier: MIT */
#include "scn/bench/own_cluster.h"

#include "mockd/base/meter_report.h"

#include <inttypes.h>

struct job_counts {
    int64_t created;
    int64_t received;
    int64_t completed;
};

bool own_cluster_check_supported(struct bytes report, struct buffer *error)
{
    if (!bytes_list_contains(report, '\n', METER_UNSUPPORTED))
        return true;
    buffer_add_text(error, "libmockd was built without valgrind's headers; install valgrind, and then "
                           "rebuild and reinstall libmockd");
    return false;
}

static bool parse_queue(struct bytes line, struct job_counts *counts)
{
    if (!bytes_equal_text(bytes_next_token(&line, ' '), "queue"))
        return false;
    if (!bytes_to_integer(bytes_next_token(&line, ' '), &counts->created))
        return false;
    if (!bytes_to_integer(bytes_next_token(&line, ' '), &counts->received))
        return false;
    return bytes_to_integer(line, &counts->completed);
}

bool own_cluster_check_jobs(struct bytes report, int64_t jobs, struct buffer *error)
{
    struct job_counts total = {0};

    while (report.size > 0) {
        struct job_counts queue;

        if (!parse_queue(bytes_next_token(&report, '\n'), &queue))
            continue;

        /* In a pipeline, each job gives rise to others in further queues. */
        if (queue.completed == jobs)
            return true;
        total.created += queue.created;
        total.received += queue.received;
        total.completed += queue.completed;
    }

    bool is_producer = total.received == 0 && total.completed == 0;

    if (jobs == (is_producer ? total.created : total.completed))
        return true;

    buffer_printf(error,
                  "the command's own cluster reported %" PRId64 " jobs added, %" PRId64
                  " received and %" PRId64 " completed, but {jobs} is %" PRId64
                  "; the command must handle that many",
                  total.created, total.received, total.completed, jobs);

    /* A process that ends in any other way reports no queues. */
    if (total.created == 0)
        buffer_add_text(error, ", and then call exit or mockd_server_free");
    return false;
}
