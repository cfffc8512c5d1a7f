/* SPDX-License-Identifier: MIT */
/* Runs a C test's services under `mockd supervise`. A server opens a control port only for them. */
#include "mockd/base/printable.h"
#include "mockd/base/utf8.h"
#include "mockd/harness/conn/session.h"
#include "mockd/host/c_test/serve_state.h"
#include "mockd/host/net/listener.h"
#include "mockd/host/net/socket.h"
#include "mockd/host/os/process_tree.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>

/* ---- The control port ---- */

static void accept_supervisor(struct loop *loop, void *control, int fd)
{
    socket_start_session(loop, NULL, fd, "")->handler = control_get_request_handler(control);
}

struct port_request {
    struct mockd_server *server;
    char error[CONTROL_ERROR_SIZE];
};

static void open_control_port(void *ctx, struct mockd *cluster)
{
    struct port_request *request = ctx;
    struct mockd_server *server = request->server;

    server->control_listener = listener_bind(server->loop, "127.0.0.1", 0 /* any port */, accept_supervisor,
                                             request->error, sizeof(request->error));
    if (server->control_listener == NULL)
        return;

    server->control = control_new(cluster, &cluster->options, NULL /* host */);
    server->control_port = server->control_listener->port;
    listener_open(server->control_listener, server->control);
}

static void close_control_port(void *ctx, struct mockd *cluster)
{
    struct mockd_server *server = ctx;

    listener_free(server->control_listener);
    control_free(server->control);
}

/* ---- Supervisors ---- */

/* Returns the supervisor's command line, which is allocated in `arena` and borrows from `service`. */
static char **build_command(const struct mockd_service *service, int control_port, struct arena *arena)
{
    enum { OWN_WORDS_MAX = 12, PORT_SIZE = 8 };
    const char *override = getenv("MOCKD");
    char *port = arena_new(arena, PORT_SIZE, 1);
    size_t argc = 0;

    while (service->argv[argc] != NULL)
        argc++;
    snprintf(port, PORT_SIZE, "%d", control_port);

    const char **words = arena_new(arena, OWN_WORDS_MAX + argc + 1, sizeof(*words));
    size_t count = 0;

    words[count++] = override != NULL && override[0] != '\0' ? override : "mockd";
    words[count++] = "supervise";
    words[count++] = "--control";
    words[count++] = port;
    words[count++] = "--name";
    words[count++] = service->name;
    if (service->output != NULL) {
        words[count++] = "--output";
        words[count++] = service->output;
    }
    if (service->grace_period_us != 0) {
        struct buffer duration = {0};

        buffer_printf(&duration, "%" PRId64 "us", service->grace_period_us);
        words[count++] = "--grace-period";
        words[count++] = arena_move_buffer(arena, &duration).data;
    }
    if (service->restart)
        words[count++] = "--restart";
    words[count++] = "--";
    memcpy(words + count, service->argv, argc * sizeof(*words));
    return (char **)words;
}

/* Appends the next line of the supervisor's reports. Returns false at their end. */
static bool read_report(const struct supervisor_process *supervisor, struct buffer *out)
{
    for (;;) {
        int byte = fgetc(supervisor->reports);

        if (byte == EOF && ferror(supervisor->reports) && errno == EINTR) {
            clearerr(supervisor->reports);
            continue;
        }
        if (byte == EOF)
            return false;

        buffer_add_char(out, (char)byte);
        if (byte == '\n')
            return true;
    }
}

/* Appends the remaining reports, and waits for the supervisor to exit. */
static void finish_supervisor(const struct supervisor_process *supervisor, struct buffer *out)
{
    while (read_report(supervisor, out))
        continue;
    if (out->size == 0)
        buffer_add_text(out, "mockd supervise exited without a result\n");
    fclose(supervisor->reports);

    /* If the program reaps its children itself, this fails with ECHILD. */
    while (waitpid(supervisor->pid, NULL, 0) < 0 && errno == EINTR)
        continue;
}

/* Returns once the service is running, or else appends the reason to `error`. */
static void start_supervisor(struct mockd_server *server, char *const *command, struct buffer *error)
{
    struct supervisor_process supervisor;

    supervisor.reports = process_tree_spawn_piped(command, &supervisor.pid);
    if (supervisor.reports == NULL) {
        buffer_printf(error,
                      "cannot run %s: %s; set MOCKD to the path of mockd, or add its directory to PATH",
                      command[0], strerror(errno));
        return;
    }

    read_report(&supervisor, error);
    if (!bytes_equal_text(buffer_bytes(error), "started\n")) {
        finish_supervisor(&supervisor, error);
        return;
    }

    error->size = 0;
    server->supervisors = array_grow(server->supervisors, server->supervisor_count, sizeof(supervisor));
    server->supervisors[server->supervisor_count++] = supervisor;
}

/* Writes the failures, if any, to `error`, frees them and returns the result of a public function. */
static int return_failures(struct buffer *failures, char *error, size_t error_size)
{
    bool has_failed = failures->size > 0;

    if (error_size > 0)
        snprintf(error, error_size, "%.*s",
                 BYTES_ARG(utf8_head(bytes_trim(buffer_bytes(failures)), error_size - 1)));
    buffer_fini(failures);
    return has_failed ? MOCKD_FAILED : 0;
}

int mockd_server_start_service(struct mockd_server *server, const struct mockd_service *service, char *error,
                               size_t error_size)
{
    struct port_request request = {.server = server, .error = "cannot start a service from a callback"};
    struct buffer failure = {0};
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};

    if (server->options.base != NULL) {
        snprintf(error, error_size, "a service runs in real time, so it requires a server thread");
        return MOCKD_INVALID;
    }

    if (server->control_port == 0)
        mockd_server_call(server, open_control_port, &request);
    if (server->control_port == 0 || serve_is_on_thread(server))
        buffer_add_text(&failure, request.error);
    else
        start_supervisor(server, build_command(service, server->control_port, &arena), &failure);

    return return_failures(&failure, error, error_size);
}

int mockd_internal_stop_services(struct mockd_server *server, bool has_test_failed, char *error,
                                 size_t error_size)
{
    struct buffer failures = {0};

    server->teardown_limit.is_paused = true;
    for (size_t i = 0; i < server->supervisor_count; i++)
        kill(server->supervisors[i].pid, has_test_failed ? SIGQUIT : SIGTERM);

    for (size_t i = 0; i < server->supervisor_count; i++) {
        [[gnu::cleanup(buffer_fini)]] struct buffer result = {0};

        finish_supervisor(&server->supervisors[i], &result);
        if (!bytes_equal_text(buffer_bytes(&result), "stopped\n"))
            buffer_add_bytes(&failures, buffer_bytes(&result));
    }

    free(server->supervisors);
    server->supervisors = NULL;
    server->supervisor_count = 0;
    server->teardown_limit.is_paused = false;
    return return_failures(&failures, error, error_size);
}

int mockd_server_stop_services(struct mockd_server *server)
{
    char error[4096];
    int rc = mockd_internal_stop_services(server, false /* has_test_failed */, error, sizeof(error));

    if (rc != 0)
        text_printf(stderr, "mockd: %s\n", error);
    return rc;
}

void serve_close_control_port(struct mockd_server *server)
{
    if (server->control != NULL)
        mockd_server_call(server, close_control_port, server);
}
