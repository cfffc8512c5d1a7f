/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_REAL_SERVER_H
#define SCN_PROXY_REAL_SERVER_H

/* Manages a real server, such as redis-server, started by the --spawn command. Each server has a private port
 * and data directory, and is killed when the process that started it exits. */

#include "client/disq.h"
#include "mockd/base/value.h"
#include "scenarios/scn/runner/subprocess.h"

struct real_server {
    const char *spawn; /* shell command, with {port} as a placeholder for the port */
    struct disq_env env;
    int port_holder;           /* bound socket that reserves the server's port */
    char address[32];          /* address in the form 127.0.0.1:PORT */
    char dir[64];              /* working directory, or "" if not created yet */
    struct subprocess process; /* server process; subprocess_fini kills it without saving */
    struct subprocess demoted; /* former primary after real_server_fail_over */
    struct arena arena;        /* storage for the most recent reply */
};

/* Returns a non-listening socket bound to a free port on 127.0.0.1, and stores its address. */
int bind_free_port(char address[32]);

/* Initializes `server` and reserves a port. The `spawn` string must outlive the server. */
void real_server_init(struct real_server *server, const char *spawn);

/* Replaces the current server, if any, with an empty one. Returns true once the new server replies to PING.
 * If it fails to start or already contains data, appends the reason to `error` and returns false. */
bool real_server_reset(struct real_server *server, struct buffer *error);

/* Starts the server with its saved data. The previous process must have been stopped by subprocess_fini. */
bool real_server_start(struct real_server *server, struct buffer *error);

void real_server_save(struct real_server *server, struct buffer *error);

/* Demotes the server to a read-only replica and starts a new primary with the same data on a different port.
 * Does nothing if the server rejects REPLICAOF. */
void real_server_fail_over(struct real_server *server, struct buffer *error);

/* Reads the server's output, so that the server does not block on a full pipe. */
void real_server_drain_output(struct real_server *server);

/* Sends a space-separated command on a new connection and waits for the reply, which remains valid until the
 * next query. If `last` is not NULL, it is appended as the final argument. */
struct value real_server_query(struct real_server *server, const char *command, const struct bytes *last);

void real_server_fini(struct real_server *server);

/* Sets or removes a memory limit that makes the server reject writes with -OOM. No keys are evicted. */
void real_server_limit_memory(struct real_server *server, struct buffer *error);
void real_server_restore_memory(struct real_server *server, struct buffer *error);

bool real_server_has_unsaved_changes(struct real_server *server);

/* Returns true if the client on `socket` is blocked (e.g. in BLPOP) or is missing from CLIENT LIST. */
bool real_server_is_client_blocked(struct real_server *server, int socket);

bool real_server_has_aof(struct real_server *server);

/* Returns true if COMMAND INFO reports that `command` can modify data. */
bool real_server_is_write_command(struct real_server *server, struct bytes command);

#endif
