/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_PROTOCOL_H
#define MOCKD_REAL_PROTOCOL_H

/* The protocol between the engine and the library that is preloaded into disque-server.
 *
 * Only one of the two runs at a time. The engine starts a turn by sending a frame of INPUT_* records, and
 * waits. The library lets Disque run until it has nothing left to do, and answers with a frame of OUTPUT_*
 * records, the last of which is a YIELD_* record. No time passes within a turn. Before the first turn,
 * the library sends a frame with only YIELD_DIRECTORY or YIELD_REFUSAL.
 *
 * A frame is a uint64_t size followed by that many bytes of records. A record is a struct record_header
 * followed by its data. Both sides come from the same build, so the protocol has no versions. */

#include "mockd/base/bytes.h"
#include "mockd/model/sim/rng.h"

/* The descriptors with which disque-server starts. Each direction has its own socket. With only one,
 * Linux would also wake the waiting side when its frame has been read. */
enum { REAL_INPUT_FD = 3, REAL_OUTPUT_FD, REAL_LIBRARY_FD };

/* The environment variable that the library reads. */
#define REAL_DIRECTORY_VARIABLE "MOCKD_NODE_DIRECTORY" /* a template for mkdtemp */

/* The file in a process's directory that receives its standard output and standard error. */
#define REAL_LOG_FILE "disque.log"

/* The address of every node, as far as Disque knows. */
#define REAL_NODE_HOST "127.0.0.1"

/* The size of the fields with which a serialized job starts; see docs/internals/bus-protocol.md. */
enum { REAL_JOB_FIELDS_SIZE = 68 };

enum record_type {
    INPUT_BOOT,        /* data: struct real_boot. Starts the first frame */
    INPUT_TIME,        /* value: the node's wall-clock time in microseconds */
    INPUT_OPEN,        /* a connection arrives; data: its source host, value: its source port */
    INPUT_DATA,        /* data: bytes for the socket */
    INPUT_CLOSE,       /* the other end has closed the socket */
    INPUT_CANCEL,      /* unblock the socket's client without a reply */
    INPUT_JOB_ID,      /* data: the random field for the ID of the job that this turn's ADDJOB creates */
    INPUT_LEAVE,       /* set the node's leaving flag */
    INPUT_SHUT_DOWN,   /* finish writing the files */
    INPUT_HAS_WAITERS, /* a client is blocked in GETJOB, so this turn may need YIELD_OFFER */
    INPUT_BACKLOG,     /* more input of the same pass may follow, so blocked clients are not served yet */
    INPUT_ASK_PEERS,   /* send OUTPUT_PEERS in this turn */

    OUTPUT_STEP,         /* value: the enum real_step that caused the following job and queue records */
    OUTPUT_NEW_JOB,      /* data: the serialized job, value: its requeue time in milliseconds */
    OUTPUT_JOB,          /* the same for a known job that may have changed, but with only its first fields */
    OUTPUT_JOB_GONE,     /* data: the job's ID */
    OUTPUT_QUEUE_PAUSE,  /* data: the name of a queue that may have changed, value: its enum queue_pause */
    OUTPUT_QUEUE_LENGTH, /* follows OUTPUT_QUEUE_PAUSE, with the queue's length */
    OUTPUT_QUEUE_GONE,   /* data: the name of a queue that does not exist */
    OUTPUT_OPEN,         /* Disque connects to a peer; data: the host, value: the cluster bus port */
    OUTPUT_DATA,         /* data: bytes that Disque wrote to the socket */
    OUTPUT_CLOSE,        /* Disque has closed the socket */
    OUTPUT_PEERS,        /* data: the text of CLUSTER NODES */
    OUTPUT_MEMORY_LEVEL, /* value: Disque's memory warning level, from 0 to 3. Sent when it changes */
    OUTPUT_AOF_STATE,    /* data: the aof_state of INFO. Sent when it changes */

    YIELD_DIRECTORY, /* data: the path of the directory that the process has created */
    YIELD_IDLE,      /* value: the wall-clock time in milliseconds at which Disque next needs a turn */
    YIELD_OFFER,     /* Disque may be about to serve blocked clients; the next frame continues the turn */
    YIELD_SLEEP,     /* value: the duration of a DEBUG SLEEP in microseconds */
    YIELD_EXIT,      /* value: the exit status */
    YIELD_REFUSAL,   /* data: why the executable cannot run in lockstep */
};

/* The parts of Disque's event loop that can change jobs and queues. */
enum real_step {
    REAL_STEP_COMMAND,
    REAL_STEP_MESSAGE,
    REAL_STEP_JOB_TIMERS,
    REAL_STEP_TICK,         /* a tick of the server's timer */
    REAL_STEP_CLUSTER_TICK, /* such a tick that also checks the peers */
    REAL_STEP_OTHER,        /* loading, eviction, closing a client or serving a blocked one */
};

static inline bool real_step_can_queue_jobs(enum real_step step)
{
    return step <= REAL_STEP_JOB_TIMERS;
}

enum socket_kind {
    SOCKET_CLIENT,   /* the number is the client's */
    SOCKET_INBOUND,  /* the number is the bus index of the node that connected */
    SOCKET_OUTBOUND, /* the library chooses the number */
};

struct socket_id {
    uint32_t kind; /* an enum socket_kind */
    uint32_t number;
};

struct real_boot {
    uint64_t seed;
    uint64_t entropy_seed; /* seed for /dev/urandom */
    struct rng jitter_rng;
    int32_t process_id;
    uint32_t no_jitter;
};

struct record_header {
    uint32_t type;
    uint32_t data_size;
    struct socket_id socket;
    int64_t value;
};

/* Fields that do not apply to the type are zero. */
struct record {
    enum record_type type;
    struct socket_id socket;
    int64_t value;
    struct bytes data;
};

static inline struct bytes socket_id_bytes(const struct socket_id *id)
{
    return (struct bytes){(const char *)id, sizeof(*id)};
}

void record_write(struct buffer *out, struct record record);

/* Consumes one record, whose data points into `records`. Returns false if no complete record is left. */
bool record_read(struct bytes *records, struct record *record);

#endif
