/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_PRELOAD_DISQUE_H
#define MOCKD_REAL_PRELOAD_DISQUE_H

/* All that the library knows about the inside of disque-server: some of the symbols that it exports, and the
 * offsets of five fields. Its structs are otherwise opaque. engine/probe.c verifies this knowledge before any
 * node runs. */

#include <stdint.h>

typedef int disque_timer_fn(void *loop, long long id, void *ctx); /* returns its next delay in milliseconds */
typedef void disque_command_fn(void *client);
typedef unsigned disque_hash_fn(const void *key);

/* Each field has the name of its symbol. A string is a `char *` that must be freed with sdsfree. */
struct disque {
    char *server;
    char **myself;

    /* The event loop. */
    int (*aeGetFileEvents)(void *loop, int fd);
    long long (*aeCreateTimeEvent)(void *loop, long long delay_ms, disque_timer_fn *fire, void *ctx,
                                   void *finalize);
    int (*aeDeleteTimeEvent)(void *loop, long long id);
    void (*aeSetBeforeSleepProc)(void *loop, void (*before_sleep)(void *loop));
    void (*beforeSleep)(void *loop);
    void (*flushAppendOnlyFile)(int is_forced);
    int (*handleClientsWithPendingWrites)(void);
    disque_timer_fn *serverCron;
    disque_timer_fn *processJobs;

    /* Hash tables. Each of the two types starts with its hash function. */
    disque_hash_fn **jobsDictType;
    disque_hash_fn **queuesDictType;
    disque_hash_fn *dictJobHash;
    disque_hash_fn *dictObjHash;
    void (*dictSetHashFunctionSeed)(unsigned seed);

    /* Jobs and queues. A queue's name is an object with a reference count. */
    char *(*lookupJob)(const char *id);
    char *(*serializeJob)(char *string, void *job, int format);
    char *(*lookupQueue)(void *name);
    unsigned long (*queueLength)(void *queue);
    void (*incrRefCount)(void *object);
    void (*decrRefCount)(void *object);
    char *(*catAppendOnlyGenericCommand)(char *string, int argc, void **argv);
    char *(*sdsempty)(void);
    void (*sdsfree)(char *string);

    /* The rest of the server. */
    void *(*lookupCommandByCString)(const char *name);
    void (*unblockClient)(void *client);
    char *(*clusterGenNodesDescription)(int excluded_flags);
    int (*clusterSaveConfig)(int should_sync);
    int (*getMemoryWarningLevel)(void);
    const char *(*aofGetStateString)(void);
    unsigned long long (*bioPendingJobsOfType)(int type);
};

extern struct disque disque;

/* Fills in `disque`. Refuses the executable if a symbol is missing. */
void disque_find_symbols(void);

/* Returns the address of an exported symbol, or refuses the executable. */
void *disque_find_symbol(const char *name);

void *disque_get_loop(void);
void disque_set_leaving(void);
unsigned disque_get_queue_pause(const char *queue);
int64_t disque_get_requeue_time_ms(const char *job);
int64_t disque_get_wake_time_ms(const char *job);

#endif
