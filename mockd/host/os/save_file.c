/* SPDX-License-Identifier: MIT */
/* Implements mockd_save, which is declared in serve.h. */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/report/save.h"
#include "mockd/host/os/output_file.h"
#include "mockd/serve.h"

static const struct output_kind recording = {.header_pattern = "^" SAVE_TITLE,
                                             .mismatch_error = "file exists and is not a recording"};

int mockd_save(struct mockd *cluster, const char *path, char *error, size_t error_size)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    recording_write_scenario(cluster, &text);

    const char *reason = output_write(path, &recording, buffer_bytes(&text));

    if (reason == NULL)
        return 0;
    snprintf(error, error_size, "cannot save %s: %s", path, reason);
    return MOCKD_FAILED;
}
