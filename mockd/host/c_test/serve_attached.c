/* SPDX-License-Identifier: MIT */
/* Lets a cmocka test use the cluster of `scn sweep` through its control port, in place of a server thread. */
#include "mockd/base/node_name.h"
#include "mockd/harness/control/fixture_queries.h"
#include "mockd/harness/steps/step.h"
#include "mockd/host/c_test/serve_state.h"
#include "mockd/host/os/resp_client.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

/* Sends a line over a new connection. Returns the reply, which is an error if mockd cannot be reached. */
static struct value query(const struct mockd_server *server, const char *line, struct arena *arena)
{
    const struct value unreachable = {.kind = VALUE_ERROR,
                                      .text = bytes_of("FAILED cannot reach the sweep's mockd")};
    struct resp_client client;
    struct value reply;

    if (resp_client_connect(&client, server->control_port) != 0)
        return unreachable;

    /* mockd enforces the time limit of each step. */
    resp_client_send_line(&client, bytes_of(line));
    if (resp_client_read(&client, RESP_CLIENT_NO_TIMEOUT, arena, &reply) != RESP_CLIENT_REPLY)
        reply = unreachable;
    resp_client_close(&client);
    return reply;
}

/* ---- The server's functions ---- */

static int convert_step_reply(const struct value *reply, struct step_outcome *outcome)
{
    struct bytes text = reply->text;

    if (reply->kind == VALUE_INTEGER)
        step_set_output(outcome, "%" PRId64, reply->integer);
    if (reply->kind == VALUE_BULK)
        step_set_output(outcome, "%.*s", BYTES_ARG(text));
    if (reply->kind != VALUE_ERROR)
        return 0;

    int rc = bytes_equal_text(bytes_next_token(&text, ' '), "FAILED") ? MOCKD_FAILED : MOCKD_INVALID;
    const char *separator = memmem(text.data, text.size, ", got ", strlen(", got "));

    /* Undo step_print_failure as far as that is possible, because only the actual value has room to be long.
     */
    if (rc == MOCKD_INVALID || separator == NULL || !bytes_has_prefix(text, "expected "))
        return step_fail(outcome, rc, "%.*s", BYTES_ARG(text));

    struct bytes expected = {text.data, (size_t)(separator - text.data)};

    step_set_expected(outcome, "%.*s", BYTES_ARG(bytes_skip_prefix(expected, strlen("expected "))));
    step_set_actual(outcome, "%.*s", BYTES_ARG(bytes_skip_prefix(text, expected.size + strlen(", got "))));
    return rc;
}

int attached_run_steps(struct mockd_server *server, const struct mockd_step *steps,
                       struct step_outcome *outcome)
{
    int rc = 0;

    for (const struct mockd_step *step = steps; step != NULL && rc == 0; step = step->next) {
        [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
        struct value reply = query(server, step->text, &arena);

        *outcome = (struct step_outcome){.line = step->line};
        rc = convert_step_reply(&reply, outcome);
    }
    return rc;
}

int attached_find_node(const struct mockd_server *server, const char *name)
{
    for (int i = 0; i < server->options.cluster.nodes; i++) {
        char node[NODE_NAME_SIZE];
        char address[32];

        node_name_format(i, node);
        snprintf(address, sizeof(address), "127.0.0.1:%d", server->attachment->ports[i]);
        if (strcmp(name, address) == 0 || bytes_equal_text((struct bytes){name, strcspn(name, ".")}, node))
            return i;
    }
    return -1;
}

/* The helper's ports are exempt from the sweep's connection faults. */
void attached_send_command(struct mockd_server *server, int node, struct bytes request, int timeout_ms,
                           struct buffer *out)
{
    static const char *const failures[] = {
        [RESP_CLIENT_TIMEOUT] = "nothing", [RESP_CLIENT_CLOSED] = "closed", [RESP_CLIENT_RESET] = "reset"};
    struct resp_client client;
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    struct value reply;

    if (resp_client_connect(&client, server->attachment->helper_ports[node]) != 0) {
        buffer_add_text(out, "refused");
        return;
    }

    resp_client_send(&client, request);

    enum resp_client_status status = resp_client_read(&client, timeout_ms, &arena, &reply);

    if (status == RESP_CLIENT_REPLY)
        value_print(&reply, out);
    else
        buffer_add_text(out, failures[status]);
    resp_client_close(&client);
}

int64_t attached_count_outstanding(struct mockd_server *server, const char *queue, const char *body)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer line = {0};
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};

    buffer_add_text(&line, "outstanding ");
    string_print(bytes_of(queue), &line);
    if (body != NULL) {
        buffer_add_char(&line, ' ');
        string_print(bytes_of(body), &line);
    }

    struct value reply = query(server, line.data, &arena);

    return reply.kind == VALUE_INTEGER ? reply.integer : MOCKD_RESET;
}

void attached_write_report(struct mockd_server *server, struct buffer *out)
{
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    struct value lines = query(server, "report", &arena);

    for (size_t i = 0; i < lines.count; i++)
        buffer_printf(out, "%.*s\n", BYTES_ARG(lines.items[i].text));
}

/* ---- Attaching ---- */

bool mockd_internal_is_in_sweep(void)
{
    const char *address = getenv("MOCKD_CONTROL");

    return address != NULL && address[0] != '\0';
}

bool mockd_internal_skips_sweep(const struct mockd_options *options, const char *test_name)
{
    const char *skip_path = getenv("SCN_SKIP_FILE");
    const char *sweep_options = getenv("MOCKD_CLUSTER_OPTIONS");
    [[gnu::cleanup(buffer_fini)]] struct buffer reason = {0};

    /* As in the other fixtures, a test without options runs on any cluster. */
    if (!fixture_must_skip(options, "", &reason))
        return false;

    reason.size = 0;
    if (!fixture_must_skip(options, sweep_options != NULL ? sweep_options : "", &reason))
        return false;

    FILE *skips = skip_path != NULL ? fopen(skip_path, "ae") : NULL;

    fprintf(skips != NULL ? skips : stderr, "%s %s\n", test_name, reason.data);
    if (skips != NULL)
        fclose(skips);
    return true;
}

struct mockd_server *mockd_internal_attach(char *error, size_t error_size)
{
    const char *address = getenv("MOCKD_CONTROL");
    const char *real = getenv("MOCKD_REAL");

    assert(address != NULL);

    const char *colon = strrchr(address, ':');
    bool needs_real = real != NULL && real[0] != '\0';
    struct mockd_server *server = serve_allocate();
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};

    server->attachment = xcalloc(1, sizeof(*server->attachment));
    server->control_port = (int)strtol(colon != NULL ? colon + 1 : address, NULL, 10);

    struct value nodes = query(server, "nodes", &arena);
    struct value helper_ports = query(server, needs_real ? "attach real" : "attach", &arena);

    if (helper_ports.kind != VALUE_ARRAY || helper_ports.count != nodes.count) {
        snprintf(error, error_size, "attach: %.*s", BYTES_ARG(helper_ports.text));
        (void)!mockd_server_free(server);
        return NULL;
    }

    server->options.cluster.nodes = (int)nodes.count;
    for (size_t i = 0; i < nodes.count; i++) {
        server->attachment->ports[i] = (int)value_get_field(&nodes.items[i], "port")->integer;
        server->attachment->helper_ports[i] = (int)helper_ports.items[i].integer;
    }
    return server;
}
