/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_H
#define MOCKD_H

/* mockd: a simulated cluster of Disque 1.0-rc1 nodes, in your process and in virtual time.
 *
 * Create a cluster, connect to its nodes, send requests in the Redis protocol, and let time pass:
 *
 *     struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 3, .seed = 7});
 *     struct mockd_conn *conn = mockd_connect(cluster, "A");
 *     mockd_send(conn, "ADDJOB q body 0\r\n", 17);
 *     mockd_advance(cluster, 2000);                        // 2 ms of cluster time
 *     ssize_t n = mockd_recv(conn, bytes, sizeof bytes);   // "+D-...\r\n"
 *     return mockd_free(cluster) != 0;                     // fails if a step is unfinished
 *
 * Time: the cluster has its own clock. Nodes work only during mockd_run, mockd_advance and mockd_step. All
 * times are in microseconds. The same seed and the same calls give the same bytes.
 *
 * Nodes are named A, B ... Z, AA, AB ... and numbered from 0.
 *
 * Threads: use a cluster, and everything that belongs to it, from one thread at a time. mockd/serve.h runs a
 * cluster on its own thread, for clients that block, and connects clients that need descriptors.
 *
 * Memory: pointers that you pass in are copied or used only during the call, unless the function says
 * otherwise. Out of memory ends the process. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default) /* the library hides all other symbols */

struct mockd;         /* a cluster */
struct mockd_conn;    /* a client's connection to a node */
struct mockd_outcome; /* why something failed */

/* ---- Errors ---- */

/* Functions that return int or ssize_t return one of these if they fail. */
enum mockd_error {
    MOCKD_AGAIN = -1,    /* nothing to read yet, or the step is not finished */
    MOCKD_RESET = -2,    /* the connection was reset, or the server has ended */
    MOCKD_TIMEOUT = -3,  /* the deadline was reached first */
    MOCKD_LIVELOCK = -4, /* the nodes and clients never stop working at one instant of time */
    MOCKD_INVALID = -5,  /* an argument is invalid, or does not fit the state of the cluster */
    MOCKD_FAILED = -6,   /* a step found something other than expected, or a node cannot start */
};

/* Marks a destructor whose result is the test's verdict. GCC warns even if the call is cast to void, so write
 * `(void)!mockd_free(cluster)` to discard one result, or compile with -DMOCKD_CHECK_RESULT= to discard all.
 */
#ifndef MOCKD_CHECK_RESULT
#define MOCKD_CHECK_RESULT __attribute__((warn_unused_result))
#endif

/* ---- Creating a cluster ---- */

/* The cluster's clock starts at this time: microseconds since 1970. */
#define MOCKD_EPOCH_US INT64_C(1700000000000000)

/* How time passes in a cluster that the daemon or mockd_serve serves. mockd_run needs no clock. */
enum mockd_clock {
    MOCKD_WALL,   /* as on the machine's clock */
    MOCKD_MANUAL, /* only while a step waits, such as `advance` at the control port */
    MOCKD_AUTO,   /* also while a client waits for a reply that only needs time: the clock jumps to it */
};

/* 0 means the default, which each comment names first. */
struct mockd_options {
    int nodes;             /* 1; at most 1000 */
    uint64_t seed;         /* 1; of everything random, such as IDs */
    int64_t link_delay_us; /* 1000; how long a message takes from node to node. Negative: no time. If the
                              cluster is served: 20, or no time if its clock can stand still */
    int base_port;         /* 7711; node i has the port base_port + i, at most 65535 */
    bool no_jitter;        /* true: without the random +-250 ms that Disque adds to some times */
    bool no_join;          /* true: the nodes do not know each other; false: they have already met */
    bool check_delivery;   /* true: records all jobs, which the steps `check delivery` and `drain` need */
    bool record;           /* true: records requests, replies and steps, which mockd_save needs, and the step
                                   `expect` if it has arguments */
    bool allow_unfinished; /* true: mockd_free succeeds even if a step is unfinished */
    const char *config;    /* the configuration file of each node: lines of NAME VALUE, as CONFIG SET accepts
                              them. NULL: the nodes have no file, and CONFIG REWRITE fails */

    enum mockd_clock clock;

    /* For MOCKD_AUTO: 5000000. A connected client that has got a job may be at work on it. Before time jumps
     * past the RETRY of that job, all clients must have been silent for this much real time. Negative: none.
     */
    int64_t idle_timeout_us;

    /* Called with each line of the event log, which is described below. NULL: there is no log. The line has
     * no newline, and is valid until the function returns.
     *
     * The function may look at the cluster, but not change it: it is called in the middle of a change.
     * mockd_run, mockd_advance, mockd_step and mockd_step_run then do nothing and return MOCKD_INVALID, and
     * mockd_connect returns NULL. It must not use connections, end the log or free the cluster. */
    void (*on_event)(void *ctx, const char *line);
    void *event_ctx;
};

/* The event log has one line for each thing that happens. A line begins with the cluster's time, as
 * SECONDS.MICROSECONDS since 1970:
 *
 *     1700000000.002000 A.worker > "PING"
 *
 *     cluster 3                        the log begins: a new cluster of 3 nodes
 *
 * Steps and faults:
 *     step crash A                     a step was run
 *     chaos crash A                    the step `chaos` ran this step
 *     failed crash A                   the step that was run last has failed
 *     fault 1 begins partition A | B   a fault or a background client begins, and has the number 1
 *     fault 1 ends
 *
 * Nodes:
 *     A up                             A was started; `down`: it crashed or was shut down
 *     A down with a file               likewise; A has an append-only file, and may load jobs from it
 *     A frozen                         also `thawed`, `refuses` (new connections), `accepts`
 *     A skew MICROSECONDS              A's clock is that far ahead of the cluster's
 *     A cannot start: REASON
 *     A link B lost                    A's connection to B was closed, or A gave it up
 *     A node B fail                    A marked B as failing; also `fail?`, `well`, `known`, `noaddr`
 *                                      (B has no known address) and `forgotten`
 *     time waits for A.worker          the clock jumps no further: this client may be at work on a job
 *     A queue "q" made                 A created the queue; also `dropped`
 *     A job ID STATE in "q" by CAUSE   A has a new job, of the queue "q"
 *     A job ID STATE by CAUSE          STATE is new: `wait-repl`, `active`, `queued`, `acked` or `gone`
 *
 * Clients, by node and name, or by their number in CLIENT LIST if they have no name of their own:
 *     A.worker connected               also `closed` by the client, or `reset` by the node
 *     A.worker > "ADDJOB" "q" ...      a request, which A reads; long arguments are cut
 *     A.worker waits with "ACKJOB" ... a request that A reads later: it is frozen or has paused its clients
 *     A.worker refused with "..."   the node is down or refuses connections, so nothing was sent
 *     A.worker < $5 hello              a reply: its lines joined by blanks, unprintable bytes as \xHH
 *                                      ($A.port is the port of A, if the system has chosen it)
 *     A.worker fault close by fault 1  fault 1 was applied to its request, which did not run
 *     A.worker fault execute-then close by fault 1   it did run
 *     A.worker released                a reply that a fault has delayed continues
 *     A.worker failed: REASON          its ADDJOB got too few copies
 *
 * Messages between nodes, numbered by #N; PING and PONG are left out:
 *     A->B SETACK ID #7                A sent the message
 *     A=>B SETACK ID #7                B received it
 *     A->B lost #7 by CAUSE            CAUSE: a fault; `down` or `closed`; `unknown`: B does not know A
 *     A->B held #7 by fault 1          also `late`: B receives the message later
 *     A->B released #7                 the message continues
 *
 * The CAUSE of a job's state is one of:
 *     A.worker ACKJOB                  a client's command
 *     A.worker closed                  a client has disconnected; also `timeout`: its command took too long;
 *                                      and `fault`: a fault began while it waited
 *     SETACK #7                        a message
 *     DELAY, RETRY, TTL                this time has passed
 *     GC, maxmemory, appendonly        garbage collection, lack of memory, loading the append-only file
 *
 * The log ends with notes about clients, and a line for each job that was delivered twice or more, lost,
 * never delivered or left over, in the order in which the jobs were added. docs/troubleshooting.md explains
 * them:
 *
 *     why twice ID: ...                A.worker took longer than RETRY to acknowledge it, for instance
 *     why lost ID: ...                 no node has it any more, and no client ever got it
 *     why left ID: ...                 it is still queued or kept, and no client got it, or got it again
 *     why note A.worker: ...           its command failed, or it added a job twice
 *
 * Each is followed by the events that it speaks of. TIME+2 is the third event of that time:
 *     why events TIME TIME+2 ... [advice=TOPIC]   TOPIC selects the advice that the HTML report shows */

/* Returns NULL if mockd_new accepts the options, or a constant string that says what is wrong. */
const char *mockd_options_check(const struct mockd_options *options);

/* Creates a cluster. NULL for `options` means all defaults. Returns NULL if the options are invalid, see
 * mockd_options_check. Free it with mockd_free. */
struct mockd *mockd_new(const struct mockd_options *options);

/* Frees a cluster with its connections and faults. Does nothing if `cluster` is NULL. Returns 0, or
 * MOCKD_FAILED if a step is unfinished (see mockd_unfinished) and options.allow_unfinished is not set. The
 * step is printed to stderr, and the test should fail because it did not exercise what it claims to. */
MOCKD_CHECK_RESULT int mockd_free(struct mockd *cluster);

/* Ends the event log with the lines that begin with `why`. Later events are not logged. mockd_free calls this
 * too. */
void mockd_end_log(struct mockd *cluster);

/* The syntax of options as text. The first step of a scenario, `new` at the control port and the functions
 * below take them. */
#define MOCKD_OPTIONS_USAGE                                                                                  \
    "N [seed=S] [jitter=on|off] [joined=yes|no] [link_delay=DURATION] "                                      \
    "[check_delivery=yes|no] [config.NAME=VALUE ...]"

/* The same for a cluster that is served. */
#define MOCKD_SERVED_OPTIONS_USAGE MOCKD_OPTIONS_USAGE " [clock=wall|manual|auto] [idle_timeout=DURATION]"

/* Sets the options that the words of such a line name; the others keep their values. Returns 0, or
 * MOCKD_INVALID: then outcome->word is the index of the wrong word, and outcome->text says what is wrong.
 * Always sets *config to the string that options->config points to, or NULL; free it with free(). */
int mockd_options_parse(struct mockd_options *options, char **config, int argc, const char *const *argv,
                        struct mockd_outcome *outcome);

/* ---- Time ---- */

/* The cluster's time: microseconds since 1970. */
int64_t mockd_now_us(const struct mockd *cluster);

/* Runs the cluster until done(ctx) returns true, or until the time is deadline_us.
 *
 * Repeats three steps: the nodes and clients do everything that can be done at this instant; done is called;
 * the clock jumps to the next timer. If the deadline has already passed, the clock does not move.
 *
 * Returns 0 if done returned true, MOCKD_TIMEOUT at the deadline, or MOCKD_LIVELOCK. If `done` is NULL the
 * cluster runs until the deadline, and the result is then 0. */
int mockd_run(struct mockd *cluster, int64_t deadline_us, bool (*done)(void *ctx), void *ctx);

/* Runs the cluster for duration_us. With 0 it handles the requests that were sent, and the clock stands
 * still. Returns 0, MOCKD_LIVELOCK, or MOCKD_INVALID if the duration is negative. */
int mockd_advance(struct mockd *cluster, int64_t duration_us);

/* ---- Nodes ---- */

int mockd_node_count(const struct mockd *cluster);

/* The name ("A"), the ID (40 hexadecimal digits), and the address of a node. The strings are valid until the
 * cluster is freed. For an index that is out of range they are NULL, and the port is -1. */
const char *mockd_node_name(const struct mockd *cluster, int index);
const char *mockd_node_id(const struct mockd *cluster, int index);
const char *mockd_node_host(const struct mockd *cluster, int index);
int mockd_node_port(const struct mockd *cluster, int index);

/* Returns the index of the node with this name ("A", also "A.worker") or address ("127.0.0.1:7711"), or -1.
 */
int mockd_node_index(const struct mockd *cluster, const char *name);

/* False after a crash or a stop, until the node is restarted. */
bool mockd_node_is_up(const struct mockd *cluster, int index);

/* ---- Client connections ---- */

/* Connects a client in memory. `node` is the node's name ("A"), its address ("127.0.0.1:7711"), or its name
 * and a name for the connection ("A.worker"). Returns NULL if there is no such node, or it is down or refuses
 * connections.
 * The connection belongs to the cluster; close it with mockd_close. */
struct mockd_conn *mockd_connect(struct mockd *cluster, const char *node);

/* Sends bytes to the node, which reads them when the cluster runs. Returns size, or MOCKD_RESET. */
ssize_t mockd_send(struct mockd_conn *conn, const void *bytes, size_t size);

/* Reads at most `size` bytes that the node has sent. Returns how many; 0 if the node has closed the
 * connection; MOCKD_AGAIN if there is nothing to read yet; or MOCKD_RESET. */
ssize_t mockd_recv(struct mockd_conn *conn, void *bytes, size_t size);

/* False if mockd_recv would return MOCKD_AGAIN. */
bool mockd_is_readable(const struct mockd_conn *conn);

/* Closes and frees the connection. The node notices when the cluster runs. NULL is fine. */
void mockd_close(struct mockd_conn *conn);

/* ---- Steps: faults and checks ----
 *
 * A step is a line of the scenario language: "partition A | B C", "drop A->B SETACK x2", "check converged
 * within 5s". Scenarios, the daemon's control port and these functions take the same steps. docs/scenarios.md
 * explains them. */

/* Runs a script of one or more steps, one per line; blank lines and # comments are skipped. The cluster runs
 * for as long as each step takes, and then finishes the work that is due at that instant. Stops at the first
 * step that fails. A script with a syntax error is rejected before any step runs.
 *
 * Returns 0, MOCKD_INVALID, MOCKD_FAILED or MOCKD_LIVELOCK. An invalid step changes nothing and is printed to
 * stderr with the reason. */
__attribute__((warn_unused_result)) int mockd_step(struct mockd *cluster, const char *script);

/* Returns the 1-based line number of the step at which the last mockd_step stopped, or 0 if it had no steps.
 */
int mockd_last_line(const struct mockd *cluster);

/* What came of the last step. After a failure mockd_last_message returns the reason or what was expected, and
 * mockd_last_actual returns what was found instead, or "". After success mockd_last_message returns the
 * result of a step that has one, such as `hits`, or "". Valid until the next step. Why a job was lost or came
 * twice is in the event log. */
const char *mockd_last_message(struct mockd *cluster);
const char *mockd_last_actual(struct mockd *cluster);

/* The syntax of step 0, 1 ...; NULL after the last. */
const char *mockd_step_usage(int index);

/* The end-of-run check that scn, mockd_free and `check finished` apply. Returns the text of an unfinished
 * step, or NULL if there is none: a fault that never triggered and is not `optional`, a running background
 * client, `chaos` without a `settle`, or a step that `after` has not run yet. mockd_last_message returns the
 * reason. The text is valid until the cluster is used again. */
const char *mockd_unfinished(struct mockd *cluster);

/* ---- Steps in parts, for programs that have their own loop ---- */

struct mockd_step;

/* The result of reading or running a step. */
struct mockd_outcome {
    int line;            /* mockd_server_step: 1-based line number of the step at which the script stopped */
    int word;            /* after MOCKD_INVALID: the index of the wrong word, from 0 */
    int offset;          /* where the error is in that word, if only a part of a value is wrong */
    int64_t again_at_us; /* after MOCKD_AGAIN: the cluster's time at which to run the step again */
    char text[300];      /* why the step failed, or what was expected; after success its result, or "" */
    char got[300];       /* after MOCKD_FAILED: what was found, or "" */
};

/* Reads a step from its words, for a cluster of that many nodes. Returns NULL if it is invalid; the outcome
 * says why. Free it with mockd_step_free. */
struct mockd_step *mockd_step_new(int nodes, int argc, const char *const *argv,
                                  struct mockd_outcome *outcome);

/* Reads a step from a line, which is split at blanks; quotes, "..." or '...', keep blanks in a word. */
struct mockd_step *mockd_step_parse(const struct mockd *cluster, const char *line,
                                    struct mockd_outcome *outcome);

/* Frees a step. What the step began continues. NULL is fine. */
void mockd_step_free(struct mockd_step *step);

/* Runs a step without running the cluster. Returns 0 if it is finished, after which it must not run again;
 * MOCKD_AGAIN if it has to be run again at outcome->again_at_us; or an error. */
int mockd_step_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome);

/* The number of the fault or background client that the step has begun, from 1; 0: none. */
uint64_t mockd_step_fault(const struct mockd_step *step);

/* Returns why a test should not end yet because of this fault or client, such as "it was never hit"; or NULL.
 */
const char *mockd_fault_unfinished(const struct mockd *cluster, uint64_t fault);

/* ---- What has happened ---- */

/* Returns what has happened so far, as a scenario that `scn run` replays: requests, replies, steps, and the
 * time between them. Passwords are replaced by password1, password2 ... Free it with free(). Returns NULL
 * without options.record. mockd_save of mockd/serve.h writes it to a file. */
char *mockd_transcript(struct mockd *cluster);

/* Notes a request that a client could not send, because the node of this name has refused the connection:
 * mockd_connect has returned NULL. The request is an array of the Redis protocol. It is then in the event
 * log, and in the recording. */
void mockd_record_refused(struct mockd *cluster, const char *name, const void *request, size_t size);

/* Bytes that may contain NULs. No NUL follows them. */
struct mockd_bytes {
    const char *data;
    size_t size;
};

/* Returns the event log so far, with a NUL after each line. Of a long log it has only the first event and the
 * last 16 MB. It is empty without options.on_event. Valid until the cluster is used again. */
struct mockd_bytes mockd_events(struct mockd *cluster);

/* ---- Looking inside ----
 *
 * These functions also work if a node is down or frozen. They change nothing. Strings and bytes are valid
 * until the cluster is used again. They return 0, or MOCKD_INVALID if there is no such thing. */

/* A node. If it is down, all fields are 0. */
struct mockd_node {
    bool is_up;
    bool is_frozen;   /* the step `freeze` has frozen it */
    bool is_refusing; /* the step `refuse` has made it refuse connections */
};
int mockd_inspect_node(const struct mockd *cluster, int node, struct mockd_node *seen);

/* A node's copy of a job. */
struct mockd_job {
    char id[41];
    struct mockd_bytes queue;
    const char *state; /* "wait-repl", "active", "queued" or "acked" */
    uint32_t retry_s;
    int64_t requeued_at_us; /* when it will be queued again, in the cluster's time; -1: never */
};
int mockd_inspect_job(const struct mockd *cluster, int node, const char *id, struct mockd_job *seen);

/* Iterates over the jobs of a node, the oldest first. Start with *seen set to zero, and pass the same struct
 * again. Returns false after the last job, and if the job in *seen no longer exists. */
bool mockd_next_job(const struct mockd *cluster, int node, struct mockd_job *seen);

enum mockd_event_kind {
    MOCKD_EVENT_OTHER,   /* also a message about nodes, such as FAIL */
    MOCKD_EVENT_SENT,    /* `from` sends a message to the node */
    MOCKD_EVENT_REQUEST, /* the node reads a request of the client `from` */
    MOCKD_EVENT_CHANGE,  /* the node gets a message, replies, changes a job, or its view of another node */
};

/* What the last line of the event log says. Call it in on_event only. */
struct mockd_event {
    enum mockd_event_kind kind;
    const char *node, *from, *word; /* `word` is the type of the message, or the command */
};
void mockd_inspect_event(const struct mockd *cluster, struct mockd_event *seen);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
