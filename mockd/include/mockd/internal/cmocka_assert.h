/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_INTERNAL_CMOCKA_ASSERT_H
#define MOCKD_INTERNAL_CMOCKA_ASSERT_H

/* Private to mockd/cmocka.h. Implements the mockd_assert macros. */

#include <mockd/internal/cmocka_cluster.h>
#include <mockd/internal/cmocka_message.h>

static inline void mockd_internal_assert_step(const struct mockd_fixture *f, const char *script,
                                              const struct mockd_program *program, const char *file, int line)
{
    const char *step = script;
    struct mockd_outcome outcome;
    char remedy[MOCKD_INTERNAL_REMEDY_SIZE];
    char position[32] = "";
    int step_size, reason_size;
    int rc;

    if (program != NULL && f->server_thread)
        mockd_internal_fail(file, line,
                            "mockd_assert_step_during is not available with .server_thread; run the program "
                            "on a thread that the setup starts, and use mockd_assert_step");

    rc = mockd_internal_step(f->server, script, program, &outcome, remedy);
    if (rc == 0)
        return;

    for (int i = 1; i < outcome.line; i++)
        step = strchr(step, '\n') + 1;
    step_size = mockd_internal_limit_size(step, mockd_internal_get_shown_size(f->server, step),
                                          MOCKD_INTERNAL_STEP_SIZE_MAX);
    if (outcome.line > 0 && strchr(script, '\n') != NULL)
        snprintf(position, sizeof(position), "line %d: ", outcome.line);

    /* A message that fills its buffer may end in part of a character. */
    reason_size =
        mockd_internal_limit_size(outcome.message, strlen(outcome.message), sizeof(outcome.message) - 2);

    /* cmocka prints the whole message after the teardown, so the line before the teardown need not repeat it.
     */
    if (remedy[0] != '\0')
        snprintf(mockd_internal_current.short_reason, sizeof(mockd_internal_current.short_reason),
                 "%s%.*s: expected %.*s", position, step_size, step, reason_size, outcome.message);

    if (outcome.actual[0] == '\0')
        mockd_internal_fail(file, line, "%s%.*s: %.*s", position, step_size, step, reason_size,
                            outcome.message);
    else
        mockd_internal_fail(file, line, "%s%.*s: %s%s %.*s, got %s", position, step_size, step, remedy,
                            remedy[0] != '\0' ? " Expected" : "expected", reason_size, outcome.message,
                            outcome.actual);
}

static inline void mockd_internal_assert_run(const struct mockd_fixture *f, int64_t limit_us,
                                             bool (*done)(void *ctx), void *ctx, const char *done_name,
                                             const char *file, int line)
{
    int rc = mockd_server_run(f->server, limit_us, done, ctx);
    double limit_s = (double)limit_us / 1e6;

    if (rc == MOCKD_TIMEOUT)
        mockd_internal_fail(file, line, "%s is still false after %.12g s", done_name, limit_s);
    else if (rc == MOCKD_LIVELOCK)
        mockd_internal_fail(file, line, "%s", MOCKD_INTERNAL_BUSY_LOOP);
    else if (limit_us < 0)
        mockd_internal_fail(file, line, "the limit must not be negative, got %.12g s", limit_s);
    else if (rc != 0)
        mockd_internal_fail(file, line, "cannot run the event loop in a callback, or after one has failed");
}

static inline void mockd_internal_start_service(const struct mockd_fixture *f,
                                                const struct mockd_service *service, const char *file,
                                                int line)
{
    char error[MOCKD_INTERNAL_MESSAGE_SIZE];

    if (!f->server_thread)
        mockd_internal_fail(file, line, "a service runs in real time, so it requires .server_thread = true");
    if (mockd_server_start_service(f->server, service, error, sizeof(error)) != 0)
        mockd_internal_fail(file, line, "%s", error);
}

#endif
