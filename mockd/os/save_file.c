/* SPDX-License-Identifier: MIT */
/* Implements mockd_save, which is declared in serve.h. */
#include "mockd/cluster/cluster.h"
#include "mockd/os/output_file.h"
#include "mockd/serve.h"
#include "mockd/steps/save.h"

static const struct output_kind recording = {.header_pattern = "^" SAVE_TITLE,
                                             .mismatch_error = "file exists and is not a recording"};

/* Returns NULL on success, or an error message without the path. */
static const char *save_file_write(struct mockd *cluster, const char *path)
{
    struct buffer text = {0};

    recording_write_scenario(cluster, &text);

    const char *error = output_write(path, &recording, buffer_bytes(&text));

    buffer_fini(&text);
    return error;
}

int mockd_save(struct mockd *cluster, const char *path, char *error, size_t error_size)
{
    const char *reason = save_file_write(cluster, path);

    if (reason == NULL)
        return 0;
    snprintf(error, error_size, "cannot save %s: %s", path, reason);
    return MOCKD_FAILED;
}
