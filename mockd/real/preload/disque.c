/* SPDX-License-Identifier: MIT */
#include "mockd/real/preload/disque.h"

#include "mockd/real/preload/turn.h"

#include <dlfcn.h>

/* Offsets in bytes. They are the same in 1.0-rc1 and the latest commit, on x86-64 and arm64. */
enum {
    SERVER_LOOP_OFFSET = 56,
    NODE_FLAGS_OFFSET = 48,
    QUEUE_PAUSE_OFFSET = 104,
    JOB_REQUEUE_TIME_OFFSET = 104,
    JOB_WAKE_TIME_OFFSET = 112,
};

enum { NODE_FLAG_LEAVING = 128 }; /* as in a message header; see docs/internals/bus-protocol.md */

struct disque disque;

void *disque_find_symbol(const char *name)
{
    void *address = dlsym(RTLD_DEFAULT, name);

    if (address == NULL)
        turn_refuse(
            "it does not export Disque's symbol %s; name the real executable, not a script, a wrapper, "
            "mockd's own disque-server or another server",
            name);
    return address;
}

#define FIND(name) (disque.name = disque_find_symbol(#name))

void disque_find_symbols(void)
{
    FIND(processJobs);
    FIND(server);
    FIND(myself);
    FIND(aeGetFileEvents);
    FIND(aeCreateTimeEvent);
    FIND(aeDeleteTimeEvent);
    FIND(aeSetBeforeSleepProc);
    FIND(beforeSleep);
    FIND(flushAppendOnlyFile);
    FIND(handleClientsWithPendingWrites);
    FIND(serverCron);
    FIND(jobsDictType);
    FIND(queuesDictType);
    FIND(dictJobHash);
    FIND(dictObjHash);
    FIND(dictSetHashFunctionSeed);
    FIND(lookupJob);
    FIND(serializeJob);
    FIND(lookupQueue);
    FIND(queueLength);
    FIND(incrRefCount);
    FIND(decrRefCount);
    FIND(catAppendOnlyGenericCommand);
    FIND(sdsempty);
    FIND(sdsfree);
    FIND(lookupCommandByCString);
    FIND(unblockClient);
    FIND(clusterGenNodesDescription);
    FIND(clusterSaveConfig);
    FIND(getMemoryWarningLevel);
    FIND(aofGetStateString);
    FIND(bioPendingJobsOfType);
}

void *disque_get_loop(void)
{
    return *(void **)(disque.server + SERVER_LOOP_OFFSET);
}

void disque_set_leaving(void)
{
    *(int *)(*disque.myself + NODE_FLAGS_OFFSET) |= NODE_FLAG_LEAVING;
    disque.clusterSaveConfig(false);
}

unsigned disque_get_queue_pause(const char *queue)
{
    return *(const uint32_t *)(queue + QUEUE_PAUSE_OFFSET);
}

int64_t disque_get_requeue_time_ms(const char *job)
{
    return *(const int64_t *)(job + JOB_REQUEUE_TIME_OFFSET);
}

int64_t disque_get_wake_time_ms(const char *job)
{
    return *(const int64_t *)(job + JOB_WAKE_TIME_OFFSET);
}
