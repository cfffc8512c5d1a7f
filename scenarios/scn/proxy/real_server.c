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

#define START_US 20000000 /* for a server to answer PING; scn waits for the proxy a little longer */
#define ASK_US   5000000

enum {
    LOOK_EVERY_MS = 5,
    FOLDERS_OPEN_MAX = 16,
    ERROR_LINES = 3, /* of what the server has printed before it ended */
};

/* ---- Port and folder ---- */

/* A second socket is bound to the port that the system has chosen for the first: it keeps the port when it
 * does not listen. */
int bind_free_port(char address[32])
{
    struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(own);
    int fds[2];

    for (int i = 0; i < 2; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        setsockopt(fds[i], SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
        if (bind(fds[i], (struct sockaddr *)&own, size) != 0)
            abort(); /* no port of 127.0.0.1 is free */
        getsockname(fds[i], (struct sockaddr *)&own, &size);
    }
    close(fds[0]);
    snprintf(address, 32, "127.0.0.1:%d", ntohs(own.sin_port));
    return fds[1];
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *place)
{
    return remove(path);
}

static void remove_folder(struct real_server *server)
{
    if (server->dir[0] != '\0')
        nftw(server->dir, remove_entry, FOLDERS_OPEN_MAX, FTW_DEPTH | FTW_PHYS);
    server->dir[0] = '\0';
}

/* ---- The server ---- */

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
    size_t count = 0;

    for (; words.size > 0; count++)
        reply_bulk(&request, bytes_cut(&words, ' '));
    if (last != NULL)
        reply_bulk(&request, *last);
    reply_array_at(&request, 0, count + (last != NULL));
    arena_fini(&server->arena);
    conn_ask(&server->env, server->address, buffer_bytes(&request), 1, ASK_US, &server->arena, &reply);
    buffer_fini(&request);
    return reply;
}

/* An error is an answer too, unless the server still loads its data. */
static bool answers_ping(struct real_server *server)
{
    struct value reply = real_server_query(server, "PING", NULL);

    return reply.kind != VALUE_FAILURE &&
           !(reply.kind == VALUE_ERROR && bytes_has_prefix(reply.text, "LOADING"));
}

/* True if the server would not do it, although it knows the command. */
static bool is_refusal(const struct value *reply)
{
    return reply->kind == VALUE_FAILURE ||
           (reply->kind == VALUE_ERROR && !bytes_has_prefix(reply->text, "ERR unknown command"));
}

static bool fail(struct real_server *server, const char *what, struct buffer *error)
{
    buffer_printf(error, "the command of --spawn %s%s", what, server->process.output.size > 0 ? ":" : "");
    text_add_lines(error, buffer_bytes(&server->process.output), ERROR_LINES, " ");
    return false;
}

/* SAVE must not overwrite data that are not of this sweep. Disque does not know all of these commands, and
 * the disque-server of mockd has no folder. */
static bool is_own_and_empty(struct real_server *server, struct buffer *error)
{
    struct value reply = real_server_query(server, "CONFIG GET dir", NULL);
    char own[PATH_MAX] = ""; /* the server's folder, without symbolic links, as the server says it */

    getcwd(own, sizeof(own));
    if (reply.count == 2 && reply.items[1].text.size > 0 && !bytes_is(reply.items[1].text, own)) {
        buffer_printf(
            error, "the server of --spawn must keep its data in the folder in which it starts, not in %.*s",
            BYTES_ARG(reply.items[1].text));
        return false;
    }
    if (!is_refusal(&reply))
        reply = real_server_query(server, "DBSIZE", NULL);
    if (is_refusal(&reply))
        buffer_printf(error, "the server of --spawn must answer without a password, and says: %.*s",
                      BYTES_ARG(reply.text));
    else if (reply.kind == VALUE_INTEGER && reply.integer > 0)
        buffer_printf(error, "the server of --spawn must start without data, and has %" PRId64 " keys",
                      reply.integer);
    return error->size == 0;
}

bool real_server_start(struct real_server *server, struct buffer *error)
{
    int64_t deadline_us = real_now_us() + START_US;
    char *argv[] = {"sh", "-c", (char *)server->spawn, NULL};
    struct vars places = {0};
    struct arena arena = {0};
    int rc;

    if (answers_ping(server))
        return fail(server, "has started a server that does not end with it", error);
    vars_bind(&places, bytes_of("port"), bytes_of(strchr(server->address, ':') + 1));
    rc = chdir(server->dir) != 0 ? errno : 0;
    if (rc == 0)
        rc = subprocess_start(&server->process, subprocess_expand(&places, argv, &arena), false);
    vars_fini(&places);
    arena_fini(&arena);
    if (rc != 0)
        return fail(server, strerror(rc), error);
    while (!answers_ping(server)) {
        if (subprocess_has_exited(&server->process))
            return fail(server, "has ended", error);
        if (real_now_us() > deadline_us)
            return fail(server, "does not answer PING at {port}, which must be a port without TLS", error);
        poll(NULL, 0, LOOK_EVERY_MS);
    }
    return true;
}

bool real_server_renew(struct real_server *server, struct buffer *error)
{
    subprocess_fini(&server->process);
    subprocess_fini(&server->demoted);
    remove_folder(server);
    strcpy(server->dir, "/tmp/scn-sweep-XXXXXX");
    if (mkdtemp(server->dir) == NULL) {
        buffer_printf(error, "cannot make a folder in /tmp: %s", strerror(errno));
        server->dir[0] = '\0';
        return false;
    }
    return real_server_start(server, error) && is_own_and_empty(server, error);
}

void real_server_save(struct real_server *server, struct buffer *error)
{
    struct value reply = real_server_query(server, "SAVE", NULL);

    if (is_refusal(&reply) && error->size == 0)
        buffer_printf(error, "the server of --spawn does not SAVE its data: %.*s", BYTES_ARG(reply.text));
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

/* ---- What it keeps ---- */

static void set_memory(struct real_server *server, const char *command, struct buffer *error)
{
    struct value reply = real_server_query(server, command, NULL);

    if (reply.kind != VALUE_STATUS && error->size == 0)
        buffer_printf(error, "the server of --spawn refuses %s: %.*s", command, BYTES_ARG(reply.text));
}

void real_server_fill(struct real_server *server, struct buffer *error)
{
    set_memory(server, "CONFIG SET maxmemory-policy noeviction", error);
    set_memory(server, "CONFIG SET maxmemory 1", error);
}

void real_server_give_memory(struct real_server *server, struct buffer *error)
{
    set_memory(server, "CONFIG SET maxmemory 0", error);
}

bool real_server_has_changed(struct real_server *server)
{
    static const char field[] = "rdb_changes_since_last_save:";
    struct value reply = real_server_query(server, "INFO persistence", NULL);
    const char *at = reply.kind == VALUE_BULK ? strstr(reply.text.data, field) : NULL;

    return at != NULL && atoi(at + strlen(field)) > 0;
}

bool real_server_blocks(struct real_server *server, int socket)
{
    struct sockaddr_in own = {0};
    struct value reply = real_server_query(server, "CLIENT LIST", NULL);
    const char *line, *flags;
    char address[32];

    getsockname(socket, (struct sockaddr *)&own, &(socklen_t){sizeof(own)});
    snprintf(address, sizeof(address), " addr=127.0.0.1:%u ", ntohs(own.sin_port));
    line = reply.kind == VALUE_BULK ? strstr(reply.text.data, address) : NULL;
    flags = line != NULL ? strstr(line, " flags=") : NULL;
    return flags == NULL || memchr(flags + 7, 'b', strcspn(flags + 7, " ")) != NULL;
}

bool real_server_has_log(struct real_server *server)
{
    struct value reply = real_server_query(server, "CONFIG GET appendonly", NULL);

    return reply.count == 2 && bytes_is(reply.items[1].text, "yes");
}

bool real_server_can_write(struct real_server *server, struct bytes command)
{
    struct value reply = real_server_query(server, "COMMAND INFO", &command);
    const struct value *flags =
        reply.count == 1 && reply.items[0].count > 2 ? &reply.items[0].items[2] : NULL;

    for (size_t i = 0; flags != NULL && i < flags->count; i++)
        if (bytes_is(flags->items[i].text, "write"))
            return true;
    return false;
}

/* ---- Its end ---- */

void real_server_drain(struct real_server *server)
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
    remove_folder(server);
    arena_fini(&server->arena);
    close(server->port_holder);
}
