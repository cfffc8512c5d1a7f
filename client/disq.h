/* SPDX-License-Identifier: MIT */
#ifndef DISQ_H
#define DISQ_H

/* disq: a client library for Disque.
 *
 * A handle (struct disq) is a client of one cluster. You give it the addresses of some nodes; it connects to
 * one of them when you make the first call, and to another when that node fails or leaves the cluster.
 *
 *     struct disq *client = disq_new(&(struct disq_options){.nodes = "127.0.0.1:7711,127.0.0.1:7712"});
 *     struct disq_job *job = NULL;
 *     char id[DISQ_ID_SIZE + 1];
 *
 *     rc = disq_addjob(client, "mail", "hello", 5, &(struct disq_addjob_options){.retry_s = 10}, id);
 *     rc = disq_getjob(client, "mail", &(struct disq_getjob_options){.timeout_ms = 1000}, &job);
 *     if (job != NULL) // NULL: none came in time
 *         rc = disq_ackjob(client, &job->id, 1, NULL);
 *     disq_job_free(client, job);
 *     disq_free(client);
 *
 * - Calls return 0 or a negative code of enum disq_error. Results are written through pointers.
 * - A client or worker may be NULL: its calls then return DISQ_INVALID. Options may be NULL: all defaults.
 * - disq_getjob waits for the reply; disq_getjob_start does not. See "Calls that do not block".
 * - Pointers that you pass in are only read until the function returns.
 * - Zero-initialise option structs as a whole. 0 means the default: the one in the field's comment, or
 *   Disque's if there is none.
 * - A handle must be used by one thread at a time.
 * - The library has no global variables, installs no signal handlers and reads no environment variables. It
 *   starts threads only to resolve names for a client in an event loop: see disq_use_event_loop.
 *
 * A program that was built with this header runs with every later libdisq.so of the same number. A later
 * version may have new functions; new error codes and other values at the end of an enum; new fields where
 * `reserved` begins, which change nothing if they are 0; and new fields at the end of struct disq_job,
 * disq_event and disq_reply, which only the library creates. After any other change the library has a new
 * number. An older library refuses a new field where `reserved` begins unless it is 0.
 *
 * Two nodes have names in this manual. The home node is the one that the client has chosen to connect to;
 * most commands go there. If it is lost, another one becomes the home node. The reading node is the one that
 * GETJOB goes to. It is the home node too, unless options.count_origins is set and another node creates most
 * of the jobs.
 */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default) /* everything else in the library is hidden */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wshadow" /* in C++, of a function and a struct with the same name */

/* The version of this header, for #if: 10203 is 1.2.3. */
#define DISQ_VERSION 100

#define DISQ_ID_SIZE      40        /* length of a job ID or node ID, without the NUL */
#define DISQ_PREFIX_SIZE  8         /* a job ID contains the start of its creator's node ID */
#define DISQ_ADDRESS_SIZE 256       /* room for an address and its NUL */
#define DISQ_NEVER        INT64_MAX /* a deadline that is never reached */
#define DISQ_NO_TIMEOUT   (-1)      /* wait without limit, where a timeout of 0 means the default */

/* ---- Errors ---- */

enum disq_error {
    DISQ_OK = 0,

    /* Returned by the functions of struct disq_env. */
    DISQ_AGAIN = -1,   /* it would block; also: the call has not finished yet */
    DISQ_RESET = -2,   /* the connection is broken */
    DISQ_REFUSED = -3, /* the address refused the connection or cannot be reached */

    /* Found by the library. */
    DISQ_INVALID = -4,        /* an argument is invalid; nothing was sent */
    DISQ_UNKNOWN = -5,        /* there is no option with this name */
    DISQ_NO_MEMORY = -6,      /* out of memory; the handle can still be used */
    DISQ_CANNOT_CONNECT = -7, /* no node accepted a connection before the deadline */
    DISQ_TIMEOUT = -8,        /* no reply before the deadline; the connection was closed */
    DISQ_CLOSED = -9,         /* the connection was lost before the reply came */
    DISQ_PROTOCOL = -10,      /* the reply was malformed; the connection was closed */
    DISQ_MAYBE_SENT = -11,    /* ADDJOB got no reply: the job may or may not have been added */
    DISQ_CANCELLED = -12,     /* disq_cancel ended the call */

    /* Error replies of Disque. disq_error_text returns the whole line. */
    DISQ_ERR = -13,     /* -ERR, or a code that is not in this list */
    DISQ_NOREPL = -14,  /* not enough nodes took a copy of the job: they are down, or have no memory left */
    DISQ_PAUSED = -15,  /* the queue is paused */
    DISQ_MAXLEN = -16,  /* the queue already has MAXLEN jobs */
    DISQ_LEAVING = -17, /* the node is leaving the cluster, and no other node was found */
    DISQ_NOJOB = -18,   /* the node does not know the job */
    DISQ_BADID = -19,   /* this is not a job ID */
    DISQ_OOM = -20,     /* the node is out of memory */
    DISQ_NOAUTH = -21,  /* the nodes need a password, or refuse ours */
    DISQ_TOOLATE = -22, /* WORKING: the job has used up half of its time to live */
    DISQ_LOADING = -23, /* the node is still loading its append-only file */
    DISQ_MISCONF = -24, /* the node cannot write its append-only file */

    DISQ_NODE_FAILED = -25,  /* only in events: another node says that this one has failed or is leaving */
    DISQ_BACKLOG_FULL = -26, /* options.max_pending calls are pending; nothing was sent */
    DISQ_ERROR_END = -27     /* not an error: one below the last code */
};

/* Describes an error in English. Accepts any number. */
const char *disq_strerror(int error);

/* The short name of an error: "timeout", "maybe-sent", "leaving". */
const char *disq_error_name(int error);

/* True if the same call may succeed a little later and was certainly not carried out this time. True for
 * DISQ_CANNOT_CONNECT; false for DISQ_MAYBE_SENT, since a second ADDJOB could add a second job. */
bool disq_error_is_retriable(int error);

/* ---- The environment: sockets, clock and random numbers ----
 *
 * Most programs do not need this section: disq_new uses disq_env_default. Tests and simulations replace these
 * functions to control time and the network. */

enum disq_event_mask {
    DISQ_READABLE = 1,
    DISQ_WRITABLE = 2,
};

struct disq_ready {
    int handle;
    unsigned events;  /* DISQ_READABLE, DISQ_WRITABLE or both */
    unsigned revents; /* set by `wait`; a broken connection may set both */
};

struct disq_env {
    void *ctx; /* passed to each of these functions */

    /* A monotonic clock in microseconds. It may start anywhere. */
    int64_t (*now_us)(void *ctx);

    /* 64 random bits. */
    uint64_t (*random)(void *ctx);

    /* Starts to connect to "host:port", "[ipv6]:port" or "unix:/path", without blocking. Returns a handle,
     * which is not negative and becomes writable once it is connected. Or returns DISQ_REFUSED, DISQ_INVALID
     * or DISQ_NO_MEMORY. */
    int (*connect)(void *ctx, const char *address);

    /* Returns the number of bytes sent, at least 1; or DISQ_AGAIN, DISQ_RESET, or DISQ_REFUSED if the handle
     * was never connected. */
    ssize_t (*send)(void *ctx, int handle, const void *bytes, size_t size);

    /* Returns the number of bytes received, 0 at the end of the stream, or an error as `send` does. */
    ssize_t (*recv)(void *ctx, int handle, void *bytes, size_t size);

    void (*close)(void *ctx, int handle);

    /* Blocks until one of the handles is ready or now_us() reaches deadline_us (DISQ_NEVER: no deadline), and
     * sets `got` in each. With count 0 it only waits. Returns the number of ready handles, or a negative
     * code, with which the waiting calls then fail. Must not call the library. Only `wait`, `recv_until` and
     * `resolve` may block. */
    int (*wait)(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us);

    /* Resolves the host name in an address: writes up to `size` addresses for `connect` to `found` and
     * returns how many, at least 1; or an error as `connect` does. They are tried in this order. May be NULL:
     * addresses are then passed to `connect` unchanged. */
    int (*resolve)(void *ctx, const char *address, char (*found)[DISQ_ADDRESS_SIZE], int size);

    /* Waits until this handle is readable and receives, in one system call instead of two. Returns what
     * `recv` does, or DISQ_AGAIN at the deadline. May be NULL: `wait` and `recv` are then called. If you
     * replace `wait` or `recv` of the default environment, its `recv_until` is not used either. */
    ssize_t (*recv_until)(void *ctx, int handle, void *bytes, size_t size, int64_t deadline_us);

    /* NULL if an event loop can wait for the client: handles are file descriptors, and the clock runs by
     * itself. Otherwise a text that says why not; disq_use_event_loop then fails with it. */
    const char *no_loop;

    void *reserved[4]; /* NULL */
};

/* Fills in the default environment: sockets and CLOCK_MONOTONIC. There is nothing to free.
 *
 * Resolving a host name may block; numeric addresses never do. TCP keepalive detects within two minutes that
 * a node has vanished while a call waits without a timeout.
 *
 * Handles are sockets in blocking mode with a receive timeout of 100 ms. If you replace some of the
 * functions, pass MSG_DONTWAIT to send and recv. */
void disq_env_default(struct disq_env *env);

/* ---- Origins: reading from the node that creates most of our jobs ----
 *
 * Any node can deliver any job, but a job that was created elsewhere has to travel between the nodes first.
 * With options.count_origins the client counts which nodes created the jobs it received, and sends GETJOB to
 * the node that created most of them. It moves there before a GETJOB if that node created at least
 * options.move_min_jobs jobs, and move_margin_percent more than the reading node, and the last move was at
 * least move_dwell_ms ago; but only to a node that HELLO lists as healthy and that accepts a connection. */

/* Jobs count for options.origin_window_ms. This window moves in 32 steps, and the jobs of one step leave it
 * together: up to 1/32 of the window early, and never late. */
struct disq_origin {
    char prefix[DISQ_PREFIX_SIZE + 1]; /* the start of the ID of the node that created the jobs */
    int64_t jobs;                      /* received within options.origin_window_ms */
};

/* ---- Options and the handle ---- */

enum disq_event_kind {
    DISQ_EVENT_CONNECTED,    /* to: the node's address */
    DISQ_EVENT_DISCONNECTED, /* from: the node's address; error: the reason */
    DISQ_EVENT_UNREACHABLE,  /* to: the address that could not be connected to; error: the reason */
    DISQ_EVENT_MOVED,        /* calls go to another node. from, to: addresses; error: why `from` was left,
                                DISQ_CANCELLED by disq_move, or DISQ_OK if `to` creates most of our jobs */
    DISQ_EVENT_RESENT,       /* a request was sent a second time. to: address; error: why the first failed */
    DISQ_EVENT_DONE,         /* a call is done. command, took_us; error: the call's result */
};

struct disq_event {
    enum disq_event_kind kind;
    const char *from; /* NULL if the kind does not set it; likewise `to` and `command` */
    const char *to;
    int error;
    const char *command; /* such as "GETJOB"; "" for disq_command */
    int64_t took_us;     /* from the start of the call to its last reply */
    int64_t now_us;
};

struct disq_options {
    /* Addresses separated by commas: "host:port,[ipv6]:port,unix:/path". The port is 7711 if it is missing.
     * Or one URL: disque://:password@host:port,host:port/?option=value&option=value, with the options of
     * disq_options_set. Default: 127.0.0.1. */
    const char *nodes;
    const char *password;
    const struct disq_env *env; /* copied. Default: disq_env_default */

    int64_t call_timeout_ms;    /* how long a node may take for a call: see "Calls". Default: 5000 */
    int64_t connect_timeout_ms; /* to find a node, with all attempts and pauses. Default: 5000 */
    int64_t backoff_initial_ms; /* the pause after no node could be connected to. Default: 100 */
    int64_t backoff_max_ms;     /* each pause is twice as long as the one before, up to this. Up to half of a
                                   pause is random. Default: 10000 */
    int64_t connect_attempts;   /* how often all nodes are tried. 0: until connect_timeout_ms is over */
    int64_t hello_interval_ms;  /* HELLO is sent again when the list of nodes is older. Default: 30000 */

    /* Larger replies fail with DISQ_PROTOCOL. */
    int64_t reply_max_bytes; /* Default: 1 GiB */
    int64_t elements_max;    /* elements in all arrays of a reply; each takes 64 bytes. Default: 4194304 */

    bool count_origins;          /* read from the node that creates most of our jobs: see "Origins" */
    int64_t origin_window_ms;    /* jobs received within this time count. Default: 5000 */
    int64_t move_margin_percent; /* Default: 20; -1: 0 */
    int64_t move_min_jobs;       /* Default: 5 */
    int64_t move_dwell_ms;       /* Default: 1000; -1: 0 */

    /* Acknowledge a job only to the node that delivered it. By default the node that created it is told as
     * well; otherwise that node could deliver the job again. */
    bool no_ack_origin;

    /* Replaces addresses that HELLO reports, for a cluster behind NAT. Writes the new address to `mapped`,
     * which has room for DISQ_ADDRESS_SIZE bytes, and returns true; or returns false to keep the old one. */
    bool (*map_address)(void *ctx, const char *address, char *mapped);
    void *map_ctx;

    /* For logs and metrics: called during calls when something happens. Must not call the library. */
    void (*on_event)(void *ctx, const struct disq_event *event);
    void *event_ctx;

    /* Sent with CLIENT SETNAME on every connection, including after a reconnect. Identifies the client in
     * CLIENT LIST and in mockd's faults and reports. Printable ASCII without spaces. Default: no name. */
    const char *name;

    /* Limit for disq_pending. At the limit, starting any call, blocking or not, fails immediately with
     * DISQ_BACKLOG_FULL; finish some calls and retry. Each pending call takes about 1 KiB plus up to four
     * times the size of its command. To bound latency, use the calls that the cluster completes per second
     * times the acceptable delay in seconds. disq_worker_new removes the limit, because in_flight bounds a
     * worker's calls. Default: 100000 */
    int64_t max_pending;

    int64_t reserved[6]; /* 0 */
};

/* Sets an option by name. Returns 0, DISQ_UNKNOWN if there is no such option, or DISQ_INVALID if it does not
 * accept the value. Strings are not copied and must outlive `options`.
 *
 *     nodes, password, name                                 a string
 *     call_timeout, connect_timeout, backoff_initial,
 *     backoff_max, hello_interval, origin_window,
 *     move_dwell                                            a time: 500ms, 10s, 5m, 1h, 1d; 500 is 500ms
 *     connect_attempts, reply_max, elements_max,
 *     max_pending, move_margin, move_min_jobs               a number
 *     count_origins, ack_origin                             yes or no, 1 or 0 */
int disq_options_set(struct disq_options *options, const char *name, const char *value);

/* Checks options before you use them. Returns 0 if disq_new accepts them, DISQ_INVALID or DISQ_NO_MEMORY.
 * Writes what is wrong into `why`, or "", if size is not 0. */
int disq_options_check(const struct disq_options *options, char *why, size_t size);

struct disq;

/* Creates a handle. It connects when the first call is made. Options and their strings are copied. If the
 * options are invalid, disq_error_text says why, and all calls fail with DISQ_INVALID. Returns NULL if there
 * is no memory. Free it with disq_free. */
struct disq *disq_new(const struct disq_options *options);

/* Changes options.call_timeout_ms for the calls that are started from now on. */
int disq_set_timeout(struct disq *client, int64_t call_timeout_ms);

/* Closes all connections and frees the handle; NULL is allowed. Free its jobs, scans and workers first. Calls
 * the functions that were set by disq_on_done. Pending calls are cancelled: see disq_flush. */
void disq_free(struct disq *client);

/* Explains why the last call has failed, or could not be started: the server's error line, or a sentence such
 * as "retry_s must be from 0 to 4294967295, got -1". "" if it succeeded. Valid until the next call. */
const char *disq_error_text(const struct disq *client);

/* The ID of the reading node: the next GETJOB goes there. "" if not known yet. */
const char *disq_node(const struct disq *client);

/* The ID of the home node. "" if the client is not connected. */
const char *disq_home(const struct disq *client);

/* Leaves the home node and the reading node: the next calls go to another node, if one can be reached. Calls
 * under way go on.
 *
 * The client does this by itself when its node is cut off from the others. If the node refuses a job with
 * -NOREPL, or if GETJOB has returned nothing for options.hello_interval_ms, the next call first asks another
 * node, which takes 1.5 s at most. If that node says that the client's node has failed, the client leaves it.
 * The client does not add the refused job again, since a copy of it may have survived. A GETJOB that waits
 * stays at its node: give it a timeout. */
void disq_move(struct disq *client);

/* Writes the nodes that created our jobs to `origins`, at most `size` of them, beginning with the one known
 * for longest. Returns how many there are; 0 without options.count_origins. */
size_t disq_origins(struct disq *client, struct disq_origin *origins, size_t size);

/* ---- Jobs ---- */

/* A received job. The caller owns it until disq_job_free. Each string is followed by a NUL that its size does
 * not include. */
struct disq_job {
    struct disq_job *next; /* the next job of the same reply, or NULL */
    const char *queue;
    size_t queue_size;
    const char *id; /* DISQ_ID_SIZE characters */
    const char *body;
    size_t body_size;
    int64_t nacks; /* 0 unless GETJOB was sent with .withcounters, as by a worker with deliveries_max */
    int64_t additional_deliveries; /* likewise */
};

/* Frees one job, but not the jobs after it in the list. The handle reuses its memory. NULL is allowed. */
void disq_job_free(struct disq *client, struct disq_job *job);

/* Frees a job and all jobs after it in the list. */
void disq_jobs_free(struct disq *client, struct disq_job *jobs);

/* ---- Calls ----
 *
 * Each of these sends a command and blocks until the reply is complete or a deadline passes. Queue names and
 * bodies may contain any byte. A queue_size of 0 means that the name is a C string. Pointers for results may
 * be NULL.
 *
 * Finding a node may take options.connect_timeout_ms. The node then has options.call_timeout_ms to reply;
 * disq_set_timeout changes that, and ADDJOB and GETJOB have timeouts of their own. This time begins when the
 * node has replied to the calls that were sent to it before: a slow call does not make those behind it late.
 * If a reply is late, its call fails with DISQ_TIMEOUT, or DISQ_MAYBE_SENT if it is ADDJOB, and the
 * connection is closed.
 *
 * If the connection is lost after a request was sent, the client sends the request again only if it does no
 * harm to execute the command twice. "Not repeated" below means that the call fails instead. */

struct disq_bytes {
    const void *data;
    size_t size;
};

struct disq_addjob_options {
    size_t queue_size;
    /* How long replication may take. The reply may take 1500 ms more. 0: options.call_timeout_ms;
     * DISQ_NO_TIMEOUT: no limit. */
    int64_t timeout_ms;
    /* The number of copies, 1 to 65535. 0: one on each node, at most 3; so no job can be added to a cluster
     * of three while one node is down. */
    int64_t replicate;
    int64_t ttl_s; /* then the job is deleted, even if nobody has got it. 0: a day */
    int64_t retry_s;
    bool at_most_once; /* RETRY 0; Disque then requires .replicate = 1 */
    int64_t delay_s;
    int64_t maxlen;
    bool async;
    bool allow_resend;   /* send again if the reply is lost, which may add the job twice */
    int64_t reserved[4]; /* 0 */
};

struct disq_getjob_options {
    size_t queue_size;
    const struct disq_bytes *queues; /* further queues; the queue argument may then be NULL */
    size_t queue_count;
    int64_t timeout_ms; /* how long to wait for a job. The reply may take 1500 ms more. 0: without limit, even
                           at a node that is cut off: see disq_move */
    int64_t count;      /* the most jobs to return. Default: 1 */
    bool nohang;
    bool withcounters;
    int64_t reserved[4]; /* 0 */
};

/* ADDJOB, to the home node. Writes the job's ID and a NUL, DISQ_ID_SIZE + 1 bytes, to id_out. Not repeated
 * unless .allow_resend is set: returns DISQ_MAYBE_SENT if the job may have been added although no reply
 * confirmed it. */
int disq_addjob(struct disq *client, const char *queue, const void *body, size_t body_size,
                const struct disq_addjob_options *options, char *id_out);

/* GETJOB, to the reading node. *jobs is a list for disq_jobs_free; NULL if no job came in time. Not repeated:
 * jobs in a lost reply are delivered again after their retry time. */
int disq_getjob(struct disq *client, const char *queue, const struct disq_getjob_options *options,
                struct disq_job **jobs);

/* ACKJOB and FASTACK. Each ID goes to the node that delivered the job and to the node that created it, or to
 * any node if neither can be reached. *acked is the sum of what the delivering nodes replied. Returns
 * DISQ_BADID, and sends nothing, if one of the IDs is malformed. */
int disq_ackjob(struct disq *client, const char *const *ids, size_t count, int64_t *acked);
int disq_fastack(struct disq *client, const char *const *ids, size_t count, int64_t *acked);

/* The next five go to the node that delivered the job. If that node is not known or cannot be reached, they
 * go to the node that created the job, or else to any node. IDs for the same node share one request. */

/* NACK: puts the jobs back into their queue at once. Not repeated. */
int disq_nack(struct disq *client, const char *const *ids, size_t count, int64_t *queued);

/* WORKING: postpones the next delivery of the job by its retry time, which is written to *retry_s; 0: the job
 * is never delivered again. Fails with DISQ_NOJOB or DISQ_TOOLATE. */
int disq_working(struct disq *client, const char *id, int64_t *retry_s);

/* ENQUEUE and DEQUEUE: not repeated. DELJOB deletes the jobs only on the nodes that it goes to. */
int disq_enqueue(struct disq *client, const char *const *ids, size_t count, int64_t *queued);
int disq_dequeue(struct disq *client, const char *const *ids, size_t count, int64_t *dequeued);
int disq_deljob(struct disq *client, const char *const *ids, size_t count, int64_t *deleted);

/* QLEN: the number of jobs in the queue on the home node. */
int disq_qlen(struct disq *client, const char *queue, size_t queue_size, int64_t *length);

/* QPEEK: returns jobs of the home node's queue without delivering them. The first `count`, oldest first; or,
 * if count is negative, the last -count, newest first. *jobs is a list for disq_jobs_free. */
int disq_qpeek(struct disq *client, const char *queue, size_t queue_size, int64_t count,
               struct disq_job **jobs);

enum disq_pause_state {
    DISQ_PAUSE_NONE = 0,
    DISQ_PAUSE_IN = 1,
    DISQ_PAUSE_OUT = 2,
    DISQ_PAUSE_ALL = 3,
    DISQ_PAUSE_ASK = 4, /* do not change the state, only return it */
};

/* PAUSE: sets the state of the queue on the home node, or on all nodes if `broadcast`. Writes the state that
 * the queue has now to *now. Not repeated if it changes only the home node. */
int disq_pause(struct disq *client, const char *queue, size_t queue_size, unsigned state, bool broadcast,
               int64_t *now);

int disq_ping(struct disq *client);

/* TIME: the home node's wall clock, in microseconds since 1970. */
int disq_time(struct disq *client, int64_t *unix_us);

struct disq_hello_node {
    char id[DISQ_ID_SIZE + 1];
    char address[DISQ_ADDRESS_SIZE];
    int priority; /* 1: healthy. 10 and above: avoid this node. 100: it is failing or leaving */
};

struct disq_hello {
    int64_t version;
    char id[DISQ_ID_SIZE + 1]; /* the node that replied */
    const struct disq_hello_node *nodes;
    size_t node_count;
};

/* HELLO: the nodes of the cluster as the home node knows them. hello->nodes belongs to the handle and is
 * valid until the next call finishes. */
int disq_hello(struct disq *client, struct disq_hello *hello);

enum disq_reply_type {
    DISQ_REPLY_NIL,       /* $-1 */
    DISQ_REPLY_NIL_ARRAY, /* *-1 */
    DISQ_REPLY_STATUS,
    DISQ_REPLY_ERROR,
    DISQ_REPLY_INTEGER,
    DISQ_REPLY_STRING,
    DISQ_REPLY_ARRAY,
};

struct disq_reply {
    enum disq_reply_type type;
    const char *text; /* the text of a status, error or string; followed by a NUL */
    size_t size;      /* of the text, without the NUL */
    int64_t integer;
    size_t count;                   /* elements of an array */
    const struct disq_reply *first; /* the first element */
    const struct disq_reply *next;  /* the element after this one, or NULL */
};

/* Finds a value by name in an array [name, value, name, value…]. NULL: there is no such name. */
const struct disq_reply *disq_reply_field(const struct disq_reply *reply, const char *name);

/* Sends any command to the home node. An error reply does not make the call fail: it is returned as a reply.
 * *reply belongs to the handle and is valid until the next call finishes. Not repeated. */
int disq_command(struct disq *client, const struct disq_bytes *args, size_t count,
                 const struct disq_reply **reply);

/* ---- Inspecting jobs and queues ----
 *
 * Strings and arrays in these results belong to the handle and are valid until the next call finishes. */

struct disq_show {
    const char *id;
    struct disq_bytes queue; /* .data is NULL if the node only knows that the job was acknowledged */
    const char *state;       /* "wait-repl", "active", "queued" or "acked" */
    int64_t replicate;
    int64_t ttl_s;
    int64_t created_at_ns; /* orders jobs by age; do not compare it with a clock */
    int64_t delay_s;
    int64_t retry_s;
    int64_t nacks;
    int64_t additional_deliveries;
    const struct disq_reply *nodes_delivered; /* an array of node IDs; likewise nodes_confirmed */
    const struct disq_reply *nodes_confirmed;
    int64_t next_requeue_ms; /* from now; -1: never */
    int64_t next_awake_ms;   /* from now */
    struct disq_bytes body;  /* .data is NULL if .queue.data is */
    int64_t reserved[4];     /* 0 */
};

/* SHOW: to the node that delivered the job, or else as described at disq_nack. DISQ_NOJOB: the node does not
 * know the job. */
int disq_show(struct disq *client, const char *id, struct disq_show *show);

struct disq_qstat {
    struct disq_bytes name; /* .data is NULL, and all other fields are 0, if the node has no such queue */
    int64_t length;         /* jobs */
    int64_t age_s;
    int64_t idle_s;
    int64_t blocked;                      /* clients that wait for a job */
    const struct disq_reply *import_from; /* an array of node IDs */
    int64_t import_rate;                  /* jobs per second */
    int64_t jobs_in;
    int64_t jobs_out;
    const char *pause;   /* "none", "in", "out" or "all" */
    int64_t reserved[4]; /* 0 */
};

/* QSTAT, to the home node. */
int disq_qstat(struct disq *client, const char *queue, size_t queue_size, struct disq_qstat *qstat);

struct disq_qscan_options {
    int64_t count;       /* roughly how many queues each request returns. Default: 100 */
    int64_t min_length;  /* only queues with at least this many jobs */
    int64_t max_length;  /* only queues with at most this many jobs. 0: no limit */
    int64_t import_rate; /* only queues that import at least this many jobs per second */
    bool busyloop;       /* one request for everything, during which the node serves nobody else */
    int64_t reserved[4]; /* 0 */
};

enum disq_state {
    DISQ_STATE_WAIT_REPL = 1,
    DISQ_STATE_ACTIVE = 2,
    DISQ_STATE_QUEUED = 4,
    DISQ_STATE_ACKED = 8,
    DISQ_STATE_ALL = 15,
};

struct disq_jscan_options {
    int64_t count;     /* roughly how many jobs each request returns. Default: 100 */
    const char *queue; /* only jobs of this queue */
    size_t queue_size;
    unsigned states;     /* only jobs in these states: DISQ_STATE_ACTIVE | DISQ_STATE_QUEUED. 0: all */
    bool full_jobs;      /* items are whole jobs, for disq_show_parse, instead of IDs */
    bool busyloop;       /* as in disq_qscan_options */
    int64_t reserved[4]; /* 0 */
};

struct disq_scan;

/* QSCAN and JSCAN: iterate over the names of all queues, or over all jobs, of the home node:
 *
 *     scan = disq_qscan(client, NULL);
 *     while ((rc = disq_scan_next(scan, &name)) == 0 && name != NULL)
 *         printf("%s\n", name->text);
 *     disq_scan_free(scan);
 *
 * disq_qscan and disq_jscan return NULL if there is no memory. You may make other calls during a scan. An
 * item is valid until the next disq_scan_next. Queues and jobs that are created or deleted during the scan
 * may be missing or appear twice. disq_scan_next returns DISQ_CLOSED if the client had to change its home
 * node: start again. */
struct disq_scan *disq_qscan(struct disq *client, const struct disq_qscan_options *options);
struct disq_scan *disq_jscan(struct disq *client, const struct disq_jscan_options *options);
int disq_scan_next(struct disq_scan *scan, const struct disq_reply **item);
void disq_scan_free(struct disq_scan *scan);

/* INFO of the home node: one section, or the default ones if `section` is NULL. *text is a string of lines
 * "name:value"; it belongs to the handle and is valid until the next call finishes. */
int disq_info(struct disq *client, const char *section, const struct disq_reply **text);

/* Finds a value in the text of INFO, or of CLUSTER INFO by disq_command. No NUL follows the value; .data is
 * NULL if there is none. */
struct disq_bytes disq_info_field(const struct disq_reply *text, const char *name);

/* AUTH: changes the password for this connection and for all later ones. A wrong password is DISQ_ERR, or
 * DISQ_NOAUTH if no node accepts a connection with it. */
int disq_auth(struct disq *client, const char *password);

/* ---- Calls that do not block ----
 *
 * Every call above has a disq_…_start, which takes the same arguments but no pointer for the result. It
 * returns 0, or an error if the call could not be started. Then drive the client until the call is done, and
 * fetch its result with the disq_finish_… for its type:
 *
 *     rc = disq_getjob_start(client, "mail", NULL);
 *     while (!disq_is_done(client)) {
 *         count = disq_poll_handles(client, ready, 8);
 *         ... poll these connections, at most until disq_next_deadline(client) ...
 *         disq_process(client);
 *     }
 *     rc = disq_finish_jobs(client, &jobs);
 *
 * You can start up to options.max_pending calls before you finish the first one. Requests for the same node
 * go out in one write. Calls finish in the order in which they were started. Nothing is sent before
 * disq_process or disq_wait.
 *
 * A node handles the calls of a connection one after the other, so a GETJOB that waits for a job delays those
 * behind it. If that GETJOB has no timeout, the timeouts of the calls behind it begin at once. Give GETJOB a
 * short timeout, or a handle of its own.
 *
 * You may make a blocking call while others are under way. It waits only for its own reply. */

int disq_addjob_start(struct disq *client, const char *queue, const void *body, size_t body_size,
                      const struct disq_addjob_options *options);
int disq_getjob_start(struct disq *client, const char *queue, const struct disq_getjob_options *options);
int disq_ackjob_start(struct disq *client, const char *const *ids, size_t count);
int disq_fastack_start(struct disq *client, const char *const *ids, size_t count);
int disq_nack_start(struct disq *client, const char *const *ids, size_t count);
int disq_working_start(struct disq *client, const char *id);
int disq_enqueue_start(struct disq *client, const char *const *ids, size_t count);
int disq_dequeue_start(struct disq *client, const char *const *ids, size_t count);
int disq_deljob_start(struct disq *client, const char *const *ids, size_t count);
int disq_qlen_start(struct disq *client, const char *queue, size_t queue_size);
int disq_qpeek_start(struct disq *client, const char *queue, size_t queue_size, int64_t count);
int disq_pause_start(struct disq *client, const char *queue, size_t queue_size, unsigned state,
                     bool broadcast);
int disq_ping_start(struct disq *client);
int disq_time_start(struct disq *client);
int disq_hello_start(struct disq *client);
int disq_command_start(struct disq *client, const struct disq_bytes *args, size_t count);
int disq_show_start(struct disq *client, const char *id);
int disq_qstat_start(struct disq *client, const char *queue, size_t queue_size);
int disq_qscan_start(struct disq *client, const char *cursor, const struct disq_qscan_options *options);
int disq_jscan_start(struct disq *client, const char *cursor, const struct disq_jscan_options *options);
int disq_info_start(struct disq *client, const char *section);
int disq_auth_start(struct disq *client, const char *password);

/* Finish the call that was started first and return what the blocking call would. DISQ_AGAIN: it is not done
 * yet. DISQ_INVALID: no call was started, or it has a result of another type. disq_finish accepts every call
 * and drops its result. */
int disq_finish(struct disq *client);
int disq_finish_number(struct disq *client, int64_t *number);
int disq_finish_id(struct disq *client, char *id_out); /* the ID of the job that addjob has added */
int disq_finish_jobs(struct disq *client, struct disq_job **jobs); /* the jobs of getjob or qpeek */
int disq_finish_hello(struct disq *client, struct disq_hello *hello);

/* For command and info. Also for show and qstat, whose replies disq_show_parse and disq_qstat_parse read; and
 * for qscan and jscan, whose replies are [cursor, [item…]]. A scan begins with the cursor "0", and ends when
 * a reply has the cursor "0". */
int disq_finish_reply(struct disq *client, const struct disq_reply **reply);
int disq_show_parse(const struct disq_reply *reply, struct disq_show *show);
int disq_qstat_parse(const struct disq_reply *reply, struct disq_qstat *qstat);

/* ---- A function for each call ----
 *
 * Instead of finishing the calls in your loop, you can give each a function and its context:
 *
 *     static void on_added(void *ctx, struct disq *client)
 *     {
 *         struct order *order = ctx;
 *         int rc = disq_finish_id(client, order->job_id);
 *         ...
 *     }
 *
 *     rc = disq_on_done(client, disq_addjob_start(client, "orders", body, size, NULL), on_added, order);
 *
 * Then call disq_dispatch after disq_process. The libevent adapter does that. */

/* Called once the call is done. May finish it with a disq_finish_… to get its result; otherwise the call is
 * finished afterwards. May start calls, make blocking ones, and free the client. */
typedef void disq_done(void *ctx, struct disq *client);

/* Sets the function of the call that was just started. `rc` is the result of its disq_…_start: if that is an
 * error there is no call, and `done` is never called. Returns rc.
 *
 * Otherwise `done` is called exactly once. If the client is freed before, disq_free calls it: the result is
 * then DISQ_CANCELLED, as it is for calls that `done` tries to start. */
int disq_on_done(struct disq *client, int rc, disq_done *done, void *ctx);

/* Calls the functions of the calls that are done, in the order in which they were started. Returns true if it
 * has stopped at one that is done but has no function: finish it. False if the first call is not done, there
 * is none, or a function has freed the client. */
bool disq_dispatch(struct disq *client);

/* ---- Driving the client ---- */

/* Does everything that can be done without blocking: connects, sends, receives, checks deadlines. Returns 0
 * if the first call is done or there is none, else DISQ_AGAIN. You may call it at any time. */
int disq_process(struct disq *client);

/* True if the first call is done or there is none. */
bool disq_is_done(const struct disq *client);

/* The number of calls that were started and not finished. */
size_t disq_pending(const struct disq *client);

/* The clock that deadlines refer to, in microseconds. */
int64_t disq_now_us(const struct disq *client);

/* Writes the connections to poll to `ready`, at most `size` of them. Returns how many there are, which may be
 * more. */
size_t disq_poll_handles(const struct disq *client, struct disq_ready *ready, size_t size);

/* When to call disq_process even if no connection is ready, on the clock of disq_now_us. Or DISQ_NEVER. Check
 * disq_is_done before you wait: a blocking call or disq_cancel may have completed the first call. */
int64_t disq_next_deadline(const struct disq *client);

/* Call it before you drive the client in an event loop; the libevent adapter does. From then on, host names
 * are resolved on threads, so that the loop is not blocked. DISQ_INVALID: an event loop cannot wait for this
 * environment, and disq_error_text says why. */
int disq_use_event_loop(struct disq *client);

/* Blocks until the first call is done. */
void disq_wait(struct disq *client);

/* Blocks until all calls are done, for at most timeout_ms (0: do not block; DISQ_NO_TIMEOUT: no limit). Call
 * it before disq_free so that no ADDJOB or ACKJOB is dropped. Runs callbacks as disq_dispatch does, and also
 * waits for the calls that they start. Calls without a callback still have to be finished to get their
 * results.
 *
 * Returns 0 if all calls are done, even if some failed. DISQ_TIMEOUT: the remaining calls stay pending and
 * their connections stay open. DISQ_CANCELLED: a callback freed the client. DISQ_INVALID: timeout_ms is out
 * of range.
 *
 * Do not block an event loop with it. Instead, stop starting calls, and keep the loop running until
 * disq_pending returns 0 or your own timer expires. To shut down a worker, use disq_worker_stop. */
int disq_flush(struct disq *client, int64_t timeout_ms);

/* Cancels all calls. Those that were not done fail with DISQ_CANCELLED, though the node may have carried them
 * out; finish them as usual. Connections on which a reply is still expected are closed. */
void disq_cancel(struct disq *client);

/* ---- A worker ----
 *
 * A worker fetches jobs, passes them to your function and acknowledges them:
 *
 *     static enum disq_outcome handle(void *ctx, struct disq_worker *worker, const struct disq_job *job)
 *     {
 *         if (!is_address(job->body))
 *             return DISQ_JOB_DEAD; // moves to dead_queue
 *         return send_mail(job->body) ? DISQ_JOB_DONE : disq_worker_retry(worker, job, 60);
 *     }
 *
 *     const struct disq_worker_options options = {
 *         .queue = "mail", .handle = handle, .dead_queue = "mail-dead", .in_flight = 1000};
 *
 *     worker = disq_worker_new(client, &options);
 *     rc = disq_worker_run(worker); // until disq_worker_stop
 *     disq_worker_free(worker);
 *
 * Jobs are fetched and acknowledged in batches; the acknowledgements of one batch and the request for the
 * next go out in one write. If a node fails, the worker goes on with another one. A job is acknowledged only
 * after it was handled: it may be handled twice, but it is never lost.
 *
 * Disque may deliver a job again after its acknowledgement, when another node had fetched it. The worker
 * remembers most of the last 8192 jobs that it has finished. If one of them comes again, it is neither
 * handled nor moved to dead_queue, but acknowledged at one more node. */

struct disq_worker;

/* What the worker does with a job that was handled. If the work may succeed later, return the result of
 * disq_worker_retry instead. */
enum disq_outcome {
    DISQ_JOB_DONE,    /* acknowledge it */
    DISQ_JOB_FAILED,  /* put it back at once, as disq_worker_retry does with a pause of 0 */
    DISQ_JOB_DEAD,    /* it can never succeed: move it to dead_queue, or without one, do nothing */
    DISQ_JOB_UNACKED, /* do nothing: Disque delivers it again after its retry time */
    DISQ_JOB_PENDING, /* nothing yet: you will call disq_worker_done */
};

struct disq_worker_options {
    const char *queue; /* queues as in struct disq_getjob_options; there must be at least one */
    size_t queue_size;
    const struct disq_bytes *queues;
    size_t queue_count;

    /* Required. Handles one job, which is valid until the worker has its outcome. May make blocking calls on
     * the client, but start no others, and not free the worker. */
    enum disq_outcome (*handle)(void *ctx, struct disq_worker *worker, const struct disq_job *job);
    void *ctx;

    int64_t batch;     /* the most jobs to fetch at a time. Default: 16 */
    int64_t in_flight; /* the most jobs to hold at a time. More than `batch` is only useful with
                          DISQ_JOB_PENDING. Default: `batch` */
    int64_t poll_ms;   /* how long each GETJOB waits, if no WORKING is due before. Stopping an idle worker
                          takes as long, and so may sending the outcome of a DISQ_JOB_PENDING. Default: 1000 */
    bool fast_ack;     /* acknowledge with FASTACK instead of ACKJOB */

    /* While it holds a job, the worker sends WORKING: first after half a second, then each time half of the
     * job's retry time has passed. */
    bool no_heartbeat; /* never send WORKING */

    /* Gets the jobs that are DISQ_JOB_DEAD. If the reply to ADDJOB is lost, a job may be there twice. */
    const char *dead_queue;
    size_t dead_queue_size;

    /* A job that was delivered more often than this is not handled but moved to dead_queue. 0: no limit. When
     * nodes pass a job on, some deliveries are not counted, and it is handled more often. */
    int64_t deliveries_max;

    /* For jobs in dead_queue; queue_size and delay_s are ignored. The default of replicate is 2 here, or 1 if
     * there is one node. Set ttl_s: by default these jobs too are deleted after a day. */
    struct disq_addjob_options add;
    int64_t reserved[8]; /* 0 */
};

/* Creates a worker, which borrows the client: free the worker first, and have no other calls under way when
 * it runs. Options and names are copied. Returns NULL if the options are invalid or there is no memory:
 * disq_error_text(client) says why, also after disq_worker_run(NULL). */
struct disq_worker *disq_worker_new(struct disq *client, const struct disq_worker_options *options);

/* Frees the worker. Jobs that it still holds are neither acknowledged nor put back. NULL is allowed. */
void disq_worker_free(struct disq_worker *worker);

/* Works until disq_worker_stop, and then returns 0. Returns an error only if a retry cannot help, such as
 * DISQ_NOAUTH. */
int disq_worker_run(struct disq_worker *worker);

/* For your own event loop: does what can be done without blocking and handles at most one job. Returns
 * DISQ_AGAIN while the worker runs: poll the connections of disq_poll_handles, at most until
 * disq_worker_next_deadline, and call it again. Otherwise returns what disq_worker_run does. */
int disq_worker_step(struct disq_worker *worker);
int64_t disq_worker_next_deadline(struct disq_worker *worker);

/* Stops the worker once the jobs that it holds are handled and acknowledged. You may call this from a signal
 * handler or another thread. Stopping takes up to poll_ms, and 1.5 s more if a node does not reply. If no
 * node replies any more, it takes up to call_timeout_ms and connect_timeout_ms more. */
void disq_worker_stop(struct disq_worker *worker);

/* Ends a job that was DISQ_JOB_PENDING. Call disq_worker_step afterwards, or disq_libevent_update.
 * DISQ_INVALID: the job is not pending, or the outcome is DISQ_JOB_PENDING again. */
int disq_worker_done(struct disq_worker *worker, const struct disq_job *job, enum disq_outcome outcome);

/* Has a job tried again after a pause, without blocking. Call it in the handler, and return its result, which
 * is DISQ_JOB_PENDING; or call it for a job that is pending already, as disq_worker_done.
 *
 * The worker keeps the job for that time, and then puts it back into its queue by NACK; sooner if the worker
 * stops. Disque delivers the oldest job first: after a pause of 0 the worker mostly gets it again at once,
 * and newer jobs wait. deliveries_max counts these tries. The job takes one of the in_flight places
 * meanwhile. If all are taken by such jobs, one of them comes again after its retry time instead, to make
 * room: set in_flight to more than the number of jobs that may wait. This needs heartbeats, and so does a
 * pause that is longer than the retry time. If all nodes that have the job crash meanwhile, it is lost, like
 * any other job. */
enum disq_outcome disq_worker_retry(struct disq_worker *worker, const struct disq_job *job, int64_t pause_s);

/* Sends the WORKING commands that are due. Call it from a handler that takes longer than half a second, as
 * often as you can: the retry time of the job began when it was queued. */
void disq_worker_heartbeat(struct disq_worker *worker);

struct disq_worker_counts {
    int64_t done;
    int64_t failed;  /* put back, to be tried again */
    int64_t unacked; /* includes jobs that could not be put back or moved to dead_queue */
    int64_t dead;    /* moved to dead_queue */
    int64_t heartbeats;
    int64_t held;        /* jobs that the worker holds now */
    int64_t reserved[4]; /* 0 */
};

struct disq_worker_counts disq_worker_counts(const struct disq_worker *worker);

#pragma GCC diagnostic pop
#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
