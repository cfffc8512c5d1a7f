/* SPDX-License-Identifier: MIT */
/* Implements mockd_new, mockd_options_check and mockd_free, which are declared in mockd.h. They are outside
 * the core, because they print errors, and MOCKD_REAL makes them start processes. */
#include "mockd/base/printable.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/real/host/selection.h"

#include <stdio.h>
#include <stdlib.h>

/* Returns an error message or NULL. */
static const char *configure_cluster(struct cluster_options *params, const struct mockd_options *options)
{
    const char *error = mockd_options_error(options);

    *params = (struct cluster_options){0};
    if (error != NULL)
        return error;

    if (options != NULL)
        params->options = *options;
    return real_select_host(&params->options, REAL_CHILDREN, &params->real_host);
}

int mockd_options_check(const struct mockd_options *options, char *error, size_t size)
{
    struct cluster_options params;
    const char *message = configure_cluster(&params, options);

    if (size > 0)
        snprintf(error, size, "%s", message != NULL ? message : "");
    return message != NULL ? MOCKD_INVALID : 0;
}

const char *mockd_selected_real_version(void)
{
    struct cluster_options params;

    configure_cluster(&params, NULL);
    return params.real_host != NULL ? params.real_host->version : NULL;
}

void mockd_print_real_variable(struct buffer *command)
{
    const char *name = getenv("MOCKD_REAL");

    if (name == NULL || name[0] == '\0')
        return;

    /* The command may be pasted in another directory than the one in which a test runner ran the test. */
    bool is_relative_path = name[0] != '/' && strchr(name, '/') != NULL;
    char *absolute = is_relative_path ? realpath(name, NULL) : NULL;

    buffer_add_text(command, "MOCKD_REAL=");
    buffer_add_shell_word(command, absolute != NULL ? absolute : name);
    buffer_add_char(command, ' ');
    free(absolute);
}

struct mockd *mockd_new(const struct mockd_options *options)
{
    struct cluster_options params;

    if (mockd_options_error(options) != NULL)
        return NULL;

    const char *error = configure_cluster(&params, options);

    /* A test whose options are valid has no reason to call mockd_options_check. */
    if (error != NULL) {
        fprintf(stderr, "mockd: %s\n", error);
        return NULL;
    }
    return cluster_new(&params);
}

int mockd_free(struct mockd *cluster)
{
    const char *step;
    const char *reason;
    int rc = 0;

    if (cluster == NULL)
        return 0;

    step = mockd_unfinished(cluster, &reason);
    if (step != NULL && !cluster->options.allow_unfinished) {
        fprintf(stderr, "mockd: unfinished step: %s: %s\n", step, reason);
        rc = MOCKD_FAILED;
    }

    if (mockd_crash_error(cluster) != NULL) {
        fprintf(stderr, "mockd: %s\n", mockd_crash_error(cluster));
        rc = MOCKD_FAILED;
    }

    mockd_end_log(cluster);
    cluster_free(cluster);
    return rc;
}
