/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_REAL_SERVER_H
#define SCN_PROXY_REAL_SERVER_H

/* A real server, such as redis-server, that the command of --spawn starts. It has a port and a folder of its
 * own, and ends with the process that has started it. */

#include "client/disq.h"
#include "mockd/base/value.h"
#include "scenarios/scn/runner/subprocess.h"

struct real_server {
    const char *spawn; /* the command; {port} in it stands for the port */
    struct disq_env env;
    int port_holder;           /* a socket that is bound to the port, so that nobody else gets it */
    char address[32];          /* 127.0.0.1:PORT */
    char dir[64];              /* the folder in which it runs; "": there is none yet */
    struct subprocess process; /* subprocess_fini kills it as a power failure would: it saves nothing */
    struct subprocess demoted; /* the process before real_server_fail_over */
    struct arena arena;        /* keeps its last reply */
};

/* Binds a free port of 127.0.0.1. Returns a socket that does not listen yet, and stores the address. */
int bind_free_port(char address[32]);

/* Chooses a port. Borrows `spawn`. */
void real_server_init(struct real_server *server, const char *spawn);

/* Starts the server without any data, in place of the one before. Returns true once it answers PING; else
 * appends the reason to `error`. A server that has other data is an error too. */
bool real_server_renew(struct real_server *server, struct buffer *error);

/* Starts it after subprocess_fini, with what it has left in its folder. */
bool real_server_start(struct real_server *server, struct buffer *error);

/* Tells it to save its data in its folder. Appends the reason to `error` if it refuses. */
void real_server_save(struct real_server *server, struct buffer *error);

/* Makes it a replica, which can only read, and starts another server in its place, with the same data and at
 * another address. Does nothing if the server refuses to become a replica. */
void real_server_fail_over(struct real_server *server, struct buffer *error);

/* Reads what it prints: else it would stop at a full pipe. */
void real_server_drain(struct real_server *server);

/* Sends a command, whose words have one blank between them, on a connection of its own, and waits for the
 * reply. It is valid until the next one. `last` is one more argument, or NULL. */
struct value real_server_query(struct real_server *server, const char *command, const struct bytes *last);

/* Kills it and removes its folder. */
void real_server_fini(struct real_server *server);

/* Leaves the server no memory, so that it refuses what needs some, and deletes nothing; and gives it as much
 * as it wants. */
void real_server_fill(struct real_server *server, struct buffer *error);
void real_server_give_memory(struct real_server *server, struct buffer *error);

/* True if its data have changed since it has saved them. */
bool real_server_has_changed(struct real_server *server);

/* True if the client at the other end of this socket waits, as in BLPOP; or if the server does not tell. */
bool real_server_blocks(struct real_server *server, int socket);

/* True if it has an append-only file, from which it restores its data. */
bool real_server_has_log(struct real_server *server);

/* True if this command can change data. */
bool real_server_can_write(struct real_server *server, struct bytes command);

#endif
