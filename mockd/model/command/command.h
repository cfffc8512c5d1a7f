/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_COMMAND_COMMAND_H
#define MOCKD_MODEL_COMMAND_COMMAND_H

#include "mockd/model/command/client.h"

/* Command lookup and dispatch. The dependency between command.c and the handler files is circular, because
 * the command table refers to every handler and the handlers call the helpers declared here. */

/* Validates (§1.3) and executes one request, then delivers any newly queued jobs to blocked clients. The
 * reply is appended to client->out. The client must not be blocked or closing on entry, but may be either on
 * return. `argc` must be at least 1. */
void command_run(struct client *client, const struct bytes *argv, size_t argc);

/* Looks up a command and increments its request counter. Returns NULL if the command is unknown. Call this
 * directly only when an injected fault replies to the request and command_run is bypassed. */
const struct command *command_find_and_count_call(struct client *client, struct bytes name);

/* Command handler. argv[0] is the command name, and `argc` has already been checked against the arity. */
typedef void command_fn(struct client *client, const struct bytes *argv, size_t argc);

/* Applies a command to a single job. Returns true if the job was affected. */
typedef bool command_job_fn(struct node *node, const struct job_id *id);

/* Command flags, as reported by COMMAND. Only CMD_DENYOOM and CMD_LOADING affect execution. */
enum command_flag {
    CMD_WRITE = 1,
    CMD_READONLY = 2,
    CMD_DENYOOM = 4, /* rejected when the node is out of memory */
    CMD_ADMIN = 8,
    CMD_LOADING = 16, /* allowed while the node is loading its append-only file */
    CMD_FAST = 32,
};

struct command {
    const char *name; /* lowercase command name */
    command_fn *run;
    int arity; /* argument count including the name; -N means at least N, and 0 means any number */
    unsigned flags;
    /* Keyword that precedes the queue names, "" if argv[1] is the queue, or NULL if no queue is named. */
    const char *queue_keyword;
    command_job_fn *job_fn; /* callback that cmd_for_each_job invokes for each job ID */
};

/* All commands, sorted by name. */
extern const struct command command_table[];
extern const size_t command_count;

/* Looks up a command by name, ignoring case. Returns NULL if the command is unknown. */
const struct command *command_find(struct bytes name);

/* A subcommand table entry, matched against argv[1] and the argument count. */
struct subcommand {
    const char *name;
    size_t argc_min;
    size_t argc_max;
    command_fn *run;
};

/* Runs the first subcommand that matches. Returns false if none does. */
bool command_run_subcommand(const struct subcommand *subcommands, size_t count, struct client *client,
                            const struct bytes *argv, size_t argc);

/* Returns true if `name` is "POST" or "Host:", a header that browsers always send. Like Redis, mockd closes
 * such connections so that a malicious web page cannot send commands in an HTTP request body. */
bool command_looks_like_http(struct bytes name);

/* Returns a request's queue names and sets `*count`, which is 0 if there are none or argv[0] is unknown. */
const struct bytes *command_get_queue_names(const struct bytes *argv, size_t argc, size_t *count);

bool command_uses_queue(const struct bytes *argv, size_t argc, struct bytes queue);

/* Returns true if all the arguments of the command are job IDs. */
bool command_takes_job_ids(const struct command *command);

/* Parses a non-negative timeout in milliseconds. Returns NULL on success, or an error reply. */
const char *command_parse_timeout(struct bytes text, int64_t *timeout_ms);

/* Converts a relative timeout to an absolute deadline. Returns 0 (no deadline) if `timeout_ms` is 0. As in
 * Disque, a timeout that overflows produces a deadline in the past. */
int64_t command_deadline_ms(const struct client *client, int64_t timeout_ms);

#endif
