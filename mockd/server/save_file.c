/* SPDX-License-Identifier: MIT */
/* Implements mockd_save, which is declared in serve.h. */
#include "mockd/server/save_file.h"

#include "mockd/cluster/cluster.h"
#include "mockd/serve.h"
#include "mockd/server/output_file.h"
#include "mockd/steps/save.h"

static const struct output_kind recording = {"^" SAVE_TITLE, "file exists and is not a recording"};

const char *save_file_check(const char *path)
{
    return output_check(path, &recording);
}

int mockd_save(struct mockd *cluster, const char *path)
{
    const char *error = "recording is not enabled for this cluster";
    struct output output;
    struct buffer text = {0};

    cluster->outcome = (struct mockd_outcome){0};
    if (cluster->recording != NULL)
        error = output_open(&output, path, &recording);
    if (error == NULL) {
        recording_write_scenario(cluster, &text);
        fwrite(text.data, 1, text.size, output.file);
        error = output_close(&output);
        buffer_fini(&text);
    }
    if (error != NULL)
        snprintf(cluster->outcome.text, sizeof(cluster->outcome.text), "cannot save %s: %s", path, error);
    return error == NULL ? 0 : MOCKD_FAILED;
}
