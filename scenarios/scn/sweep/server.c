/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/server.h"

#include "mockd/base/reply.h"
#include "scenarios/scn/runner/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define QUERY_TIMEOUT_US 30000000 /* timeout for a reply from the control port */

/* ---- Server process ---- */

/* Stores the path of the mockd executable next to scn, falling back to "mockd" for a PATH lookup. */
static void find_mockd(char *path, size_t size)
{
    ssize_t length = readlink("/proc/self/exe", path, size);
    char *slash = length > 0 && (size_t)length < size ? memrchr(path, '/', (size_t)length) : NULL;

    if (slash != NULL)
        snprintf(slash + 1, size - (size_t)(slash + 1 - path), "mockd");
    if (slash == NULL || access(path, X_OK) != 0)
        snprintf(path, size, "mockd");
}

bool server_start(struct server *server, struct buffer *error)
{
    static const char key[] = "\"control\": ";
    char path[4096], line[4096] = "";
    char *argv[] = {path,   "--port",         "0",    "--control",          "0", "--clock",
                    "auto", "--idle-timeout", "50ms", "--exit-with-parent", NULL};
    int pipe_fds[2], rc;
    const char *port;
    FILE *output;

    *server = (struct server){.error = error};
    disq_env_default(&server->env);

    find_mockd(path, sizeof(path));
    rc = pipe2(pipe_fds, O_CLOEXEC) == 0
             ? subprocess_spawn(argv, pipe_fds[1], STDERR_FILENO, &server->process)
             : errno;
    if (rc != 0) {
        buffer_printf(server->error, "cannot run mockd, which must be in scn's directory or in PATH: %s",
                      strerror(rc));
        return false;
    }
    close(pipe_fds[1]);
    output = fdopen(pipe_fds[0], "r");
    fgets(line, sizeof(line), output); /* mockd prints one line when it is ready */
    fclose(output);
    port = strstr(line, key);
    if (port == NULL) {
        buffer_printf(server->error, "%s failed to start: %s", path, line);
        server_stop(server);
        return false;
    }
    snprintf(server->control, sizeof(server->control), "127.0.0.1:%d", atoi(port + strlen(key)));
    return true;
}

void server_stop(struct server *server)
{
    if (server->process > 0) {
        kill(server->process, SIGTERM);
        waitpid(server->process, NULL, 0);
    }
    buffer_fini(&server->nodes);
    buffer_fini(&server->names);
    vars_fini(&server->placeholders);
    *server = (struct server){0};
}

/* ---- Control port ---- */

bool server_query(struct server *server, const char *line, struct arena *arena, struct value *reply)
{
    struct buffer request = {0};
    bool has_reply;

    if (server->error->size > 0)
        return false;
    reply_bulk_array(&request, &(struct bytes){line, strlen(line)}, 1);
    has_reply =
        conn_query(&server->env, server->control, buffer_bytes(&request), 1, QUERY_TIMEOUT_US, arena, reply);
    buffer_fini(&request);
    if (!has_reply)
        buffer_printf(server->error, "mockd did not reply to %s", line);
    else if (reply->kind == VALUE_ERROR)
        buffer_printf(server->error, "%s: %.*s", line, BYTES_ARG(reply->text));
    return has_reply && reply->kind != VALUE_ERROR;
}

static void store_node_addresses(struct server *server, const struct value *reply)
{
    vars_fini(&server->placeholders);
    server->nodes.size = server->names.size = 0;
    for (size_t i = 0; i < reply->count; i++) {
        const struct value *node = &reply->items[i];
        char name[32], port[24];

        snprintf(name, sizeof(name), "port%zu", i + 1);
        snprintf(port, sizeof(port), "%" PRId64, value_get_field(node, "port")->integer);
        vars_bind(&server->placeholders, bytes_of(name), bytes_of(port));
        if (i == 0)
            vars_bind(&server->placeholders, bytes_of("port"), bytes_of(port));
        buffer_printf(&server->nodes, "%s%.*s:%s", i > 0 ? "," : "",
                      BYTES_ARG(value_get_field(node, "host")->text), port);
        buffer_printf(&server->names, "%s%.*s", i > 0 ? " " : "",
                      BYTES_ARG(value_get_field(node, "name")->text));
    }
    vars_bind(&server->placeholders, bytes_of("nodes"), buffer_bytes(&server->nodes));
    vars_bind(&server->placeholders, bytes_of("control"), bytes_of(server->control));
}

bool server_new_cluster(struct server *server, const char *options, const char *step)
{
    struct arena arena = {0};
    struct buffer line = {0};
    struct value reply;
    bool ok;

    buffer_printf(&line, "new %s%s%s", options, step[0] != '\0' ? " then " : "", step);
    /* Clear any addresses that the previous run set with `announce`, so that new clients do not see them. */
    ok = server_query(server, "announce none", &arena, &reply) &&
         server_query(server, line.data, &arena, &reply) &&
         server_query(server, "keep-requests", &arena, &reply);
    if (ok)
        ok = server_query(server, "nodes", &arena, &reply);
    if (ok)
        store_node_addresses(server, &reply);
    buffer_fini(&line);
    arena_fini(&arena);
    return ok;
}
