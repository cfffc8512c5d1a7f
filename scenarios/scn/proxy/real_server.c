/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/real_server.h"

#include "mockd/base/reply.h"
#include "scenarios/scn/runner/run.h"

#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <limits.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define START_TIMEOUT_US 20000000 /* startup timeout; must be shorter than scn's control port timeout */
#define QUERY_TIMEOUT_US 5000000

enum {
    POLL_INTERVAL_MS = 5,
    OPEN_DIRS_MAX = 16,
    ERROR_LINES = 3, /* lines of server output to include in an error message */
};

/* ---- Port and data directory ---- */

/* The first socket obtains a free port from the kernel. The second socket binds to that port explicitly, so
 * that it keeps the port even after it stops listening. */
int bind_free_port(char address[32])
{
    struct sockaddr_in local = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(local);
    int fds[2];

    for (int i = 0; i < 2; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        setsockopt(fds[i], SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
        if (bind(fds[i], (struct sockaddr *)&local, size) != 0)
            abort(); /* no free port on 127.0.0.1 */
        getsockname(fds[i], (struct sockaddr *)&local, &size);
    }
    close(fds[0]);
    snprintf(address, 32, "127.0.0.1:%d", ntohs(local.sin_port));
    return fds[1];
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *ftw)
{
    return remove(path);
}

static void remove_data_dir(struct real_server *server)
{
    if (server->dir[0] != '\0')
        nftw(server->dir, remove_entry, OPEN_DIRS_MAX, FTW_DEPTH | FTW_PHYS);
    server->dir[0] = '\0';
}

/* ---- Server process ---- */

void real_server_init(struct real_server *server, const char *spawn)
{
    *server = (struct real_server){.spawn = spawn};
    disq_env_default(&server->env);
    server->port_holder = bind_free_port(server->address);
}

struct value real_server_query(struct real_server *server, const char *command, const struct bytes *last)
{
    struct bytes words = bytes_of(command);
    struct buffer request = {0};
    struct value reply;

    while (words.size > 0)
        reply_bulk(&request, bytes_next_token(&words, ' '));
    if (last != NULL)
        reply_bulk(&request, *last);
    reply_wrap_in_array(&request, 0);
    arena_fini(&server->arena);
    conn_query(&server->env, server->address, buffer_bytes(&request), 1, QUERY_TIMEOUT_US, &server->arena,
               &reply);
    buffer_fini(&request);
    return reply;
}

/* Returns true if the server replies to PING. Any reply counts, including an error, except for -LOADING. */
static bool responds_to_ping(struct real_server *server)
{
    struct value reply = real_server_query(server, "PING", NULL);

    return reply.kind != VALUE_FAILURE &&
           !(reply.kind == VALUE_ERROR && bytes_has_prefix(reply.text, "LOADING"));
}

static bool is_query_error(const struct value *reply)
{
    return reply->kind == VALUE_FAILURE ||
           (reply->kind == VALUE_ERROR && !bytes_has_prefix(reply->text, "ERR unknown command"));
}

static bool fail_server_start(struct real_server *server, const char *reason, struct buffer *error)
{
    buffer_printf(error, "the --spawn command %s%s", reason, server->process.output.size > 0 ? ":" : "");
    text_add_lines(error, buffer_bytes(&server->process.output), ERROR_LINES, " ");
    return false;
}

/* Checks that the server is empty and uses the temporary directory, so that SAVE cannot overwrite user data.
 * Tolerates Disque, which lacks some of these commands, and mockd's disque-server, which has no directory. */
static bool check_data_isolation(struct real_server *server, struct buffer *error)
{
    struct value reply = real_server_query(server, "CONFIG GET dir", NULL);
    char cwd[PATH_MAX] = ""; /* data directory with symlinks resolved, as CONFIG GET reports it */

    getcwd(cwd, sizeof(cwd));
    if (reply.count == 2 && reply.items[1].text.size > 0 && !bytes_equal_text(reply.items[1].text, cwd)) {
        buffer_printf(error,
                      "the --spawn server must store its data in its initial working directory, not in %.*s",
                      BYTES_ARG(reply.items[1].text));
        return false;
    }
    if (!is_query_error(&reply))
        reply = real_server_query(server, "DBSIZE", NULL);
    if (is_query_error(&reply))
        buffer_printf(error, "the --spawn server must not require a password, but replied: %.*s",
                      BYTES_ARG(reply.text));
    else if (reply.kind == VALUE_INTEGER && reply.integer > 0)
        buffer_printf(error, "the --spawn server must start empty, but DBSIZE returned %" PRId64,
                      reply.integer);
    return error->size == 0;
}

bool real_server_start(struct real_server *server, struct buffer *error)
{
    int64_t deadline_us = real_now_us() + START_TIMEOUT_US;
    char *argv[] = {"sh", "-c", (char *)server->spawn, NULL};
    struct vars placeholders = {0};
    struct arena arena = {0};
    int rc;

    if (responds_to_ping(server))
        return fail_server_start(server, "left a server running after it was killed", error);
    vars_bind(&placeholders, bytes_of("port"), bytes_of(strchr(server->address, ':') + 1));
    rc = chdir(server->dir) != 0 ? errno : 0;
    if (rc == 0)
        rc = subprocess_start(&server->process, subprocess_expand_argv(&placeholders, argv, &arena), false);
    vars_fini(&placeholders);
    arena_fini(&arena);
    if (rc != 0)
        return fail_server_start(server, strerror(rc), error);
    while (!responds_to_ping(server)) {
        if (subprocess_has_exited(&server->process))
            return fail_server_start(server, "exited during startup", error);
        if (real_now_us() > deadline_us)
            return fail_server_start(server, "did not reply to PING on {port}, which must not use TLS",
                                     error);
        poll(NULL, 0, POLL_INTERVAL_MS);
    }
    return true;
}

bool real_server_reset(struct real_server *server, struct buffer *error)
{
    subprocess_fini(&server->process);
    subprocess_fini(&server->demoted);
    remove_data_dir(server);
    strcpy(server->dir, "/tmp/scn-sweep-XXXXXX");
    if (mkdtemp(server->dir) == NULL) {
        buffer_printf(error, "cannot create a directory in /tmp: %s", strerror(errno));
        server->dir[0] = '\0';
        return false;
    }
    return real_server_start(server, error) && check_data_isolation(server, error);
}

void real_server_save(struct real_server *server, struct buffer *error)
{
    struct value reply = real_server_query(server, "SAVE", NULL);

    if (is_query_error(&reply) && error->size == 0)
        buffer_printf(error, "SAVE failed on the --spawn server: %.*s", BYTES_ARG(reply.text));
}

void real_server_fail_over(struct real_server *server, struct buffer *error)
{
    if (real_server_query(server, "REPLICAOF 127.0.0.1 1", NULL).kind != VALUE_STATUS)
        return;
    real_server_save(server, error);
    server->demoted = server->process;
    server->process = (struct subprocess){0};
    close(server->port_holder);
    server->port_holder = bind_free_port(server->address);
    real_server_start(server, error);
}

/* ---- Memory limit and server state ---- */

static void set_config(struct real_server *server, const char *command, struct buffer *error)
{
    struct value reply = real_server_query(server, command, NULL);

    if (reply.kind != VALUE_STATUS && error->size == 0)
        buffer_printf(error, "%s failed on the --spawn server: %.*s", command, BYTES_ARG(reply.text));
}

void real_server_limit_memory(struct real_server *server, struct buffer *error)
{
    set_config(server, "CONFIG SET maxmemory-policy noeviction", error);
    set_config(server, "CONFIG SET maxmemory 1", error);
}

void real_server_restore_memory(struct real_server *server, struct buffer *error)
{
    set_config(server, "CONFIG SET maxmemory 0", error);
}

bool real_server_has_unsaved_changes(struct real_server *server)
{
    static const char field[] = "rdb_changes_since_last_save:";
    struct value reply = real_server_query(server, "INFO persistence", NULL);
    const char *at = reply.kind == VALUE_BULK ? strstr(reply.text.data, field) : NULL;

    return at != NULL && atoi(at + strlen(field)) > 0;
}

bool real_server_is_client_blocked(struct real_server *server, int socket)
{
    struct sockaddr_in local = {0};
    struct value reply = real_server_query(server, "CLIENT LIST", NULL);
    const char *line, *flags;
    char address[32];

    getsockname(socket, (struct sockaddr *)&local, &(socklen_t){sizeof(local)});
    snprintf(address, sizeof(address), " addr=127.0.0.1:%u ", ntohs(local.sin_port));
    line = reply.kind == VALUE_BULK ? strstr(reply.text.data, address) : NULL;
    flags = line != NULL ? strstr(line, " flags=") : NULL;
    return flags == NULL || memchr(flags + 7, 'b', strcspn(flags + 7, " ")) != NULL;
}

bool real_server_has_aof(struct real_server *server)
{
    struct value reply = real_server_query(server, "CONFIG GET appendonly", NULL);

    return reply.count == 2 && bytes_equal_text(reply.items[1].text, "yes");
}

bool real_server_is_write_command(struct real_server *server, struct bytes command)
{
    struct value reply = real_server_query(server, "COMMAND INFO", &command);
    const struct value *flags =
        reply.count == 1 && reply.items[0].count > 2 ? &reply.items[0].items[2] : NULL;

    for (size_t i = 0; flags != NULL && i < flags->count; i++)
        if (bytes_equal_text(flags->items[i].text, "write"))
            return true;
    return false;
}

/* ---- Output and cleanup ---- */

void real_server_drain_output(struct real_server *server)
{
    if (server->process.supervisor > 0)
        subprocess_has_exited(&server->process);
    if (server->demoted.supervisor > 0)
        subprocess_has_exited(&server->demoted);
}

void real_server_fini(struct real_server *server)
{
    subprocess_fini(&server->process);
    subprocess_fini(&server->demoted);
    remove_data_dir(server);
    arena_fini(&server->arena);
    close(server->port_holder);
}
