/* SPDX-License-Identifier: MIT */
/* Replaces what would make two runs of Disque differ: the time, random numbers, the process ID, the working
 * directory, resource usage and the contents of new memory. */
#include "mockd/base/time_units.h"
#include "mockd/model/sim/rng.h"
#include "mockd/real/preload/disque.h"
#include "mockd/real/preload/event_loop.h"
#include "mockd/real/preload/override.h"
#include "mockd/real/preload/rewrite.h"
#include "mockd/real/preload/turn.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

/* ---- Time ---- */

OVERRIDE(int, gettimeofday, (struct timeval * now, void *zone))
{
    int64_t now_us = event_loop_now_us();

    *now = (struct timeval){.tv_sec = now_us / SECOND_US, .tv_usec = now_us % SECOND_US};
    return 0;
}

OVERRIDE(time_t, time, (time_t *now))
{
    time_t now_s = event_loop_now_us() / SECOND_US;

    if (now != NULL)
        *now = now_s;
    return now_s;
}

/* ---- Randomness ---- */

/* Returns the next number of a stream, which is derived from the seed on first use. */
static int draw(struct rng *rng, const char *purpose)
{
    if (rng->state == 0)
        *rng = rng_derive_stream(turn.boot.seed, purpose, 0);
    return (int)rng_next_below(rng, (uint64_t)RAND_MAX + 1);
}

/* Disque calls rand to shuffle the nodes, and for its jitter. Link-time optimization copies the latter into
 * many functions, whereas at most one gets a copy of the shuffle. */
static bool is_in_shuffle(const void *address)
{
    Dl_info info;

    if (dladdr(address, &info) == 0 || info.dli_sname == NULL)
        return false;
    return strcmp(info.dli_sname, "clusterShuffleReachableNodes") == 0 ||
           strcmp(info.dli_sname, "clusterReplicateJob") == 0;
}

static bool is_call_for_jitter(const void *address)
{
    /* dladdr searches all symbols, so remember its answers. */
    static struct caller {
        const void *address;
        bool is_for_jitter;
    } callers[61];
    struct caller *caller = &callers[(uintptr_t)address % ARRAY_LEN(callers)];

    if (caller->address != address)
        *caller = (struct caller){address, !is_in_shuffle(address)};
    return caller->is_for_jitter;
}

OVERRIDE(int, rand, (void))
{
    enum { JITTER_RANGE_MS = 500 };
    static struct rng rng;

    if (!is_call_for_jitter(__builtin_return_address(0)))
        return draw(&rng, "rand");

    /* Disque subtracts half of the range. The stream is the model's, so that their runs are comparable. */
    if (turn.boot.no_jitter)
        return JITTER_RANGE_MS / 2;
    return (int)rng_next_below(&turn.boot.jitter_rng, JITTER_RANGE_MS);
}

OVERRIDE(long, random, (void))
{
    static struct rng rng;

    return draw(&rng, "random");
}

OVERRIDE(FILE *, fopen, (const char *path, const char *mode))
{
    static uint64_t entropy[4];
    FILE *(*libc_fopen)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen");

    if (strcmp(path, "/dev/urandom") != 0)
        return libc_fopen(path, mode);

    struct rng ids = rng_derive_stream(turn.boot.entropy_seed, "urandom", 0);
    struct rng hashes = {0};

    /* Disque has just seeded its hash function with the time, and has no hash table yet. */
    disque.dictSetHashFunctionSeed((unsigned)draw(&hashes, "hashes"));

    for (size_t i = 0; i < ARRAY_LEN(entropy); i++)
        entropy[i] = rng_next(&ids);
    return fmemopen(entropy, sizeof(entropy), "r");
}

OVERRIDE(FILE *, fopen64, (const char *path, const char *mode))
{
    return override_fopen(path, mode);
}

/* A dummy ACK has uninitialized fields, which SHOW prints and which decide whether Disque crashes (S-40). */
OVERRIDE(void *, malloc, (size_t size))
{
    enum { ZEROED_SIZE_MAX = 256 };
    static void *(*libc_malloc)(size_t size);

    if (libc_malloc == NULL)
        libc_malloc = dlsym(RTLD_NEXT, "malloc");

    void *memory = libc_malloc(size);

    if (memory != NULL && size <= ZEROED_SIZE_MAX)
        memset(memory, 0, size);
    return memory;
}

/* ---- The process ---- */

/* The child must have its real ID, because both processes derive the name of the new file from it. */
OVERRIDE(pid_t, getpid, (void))
{
    return rewrite_is_child() ? (pid_t)syscall(SYS_getpid) : turn.boot.process_id;
}

/* Disque's crash handler signals the ID that getpid returns, which belongs to another process. */
OVERRIDE(int, kill, (pid_t pid, int signal))
{
    return (int)syscall(SYS_kill, pid == turn.boot.process_id ? syscall(SYS_getpid) : pid, signal);
}

OVERRIDE(int, getrusage, (int who, struct rusage *usage))
{
    /* musl's struct has padding after this field, for which a Disque built with glibc has no room. */
    memset(usage, 0, offsetof(struct rusage, ru_nivcsw) + sizeof(usage->ru_nivcsw));
    return 0;
}

/* ---- Files ---- */

/* A name for the node's directory that is the same in every run, so that a rewritten configuration file is
 * valid after a restart. */
static const char own_directory[] = "/proc/self/cwd";

OVERRIDE(char *, getcwd, (char *path, size_t size))
{
    snprintf(path, size, "%s", own_directory);
    return path;
}

/* CONFIG SET dir must not make a test write files that nothing removes. */
OVERRIDE(int, chdir, (const char *path))
{
    if (strcmp(path, own_directory) == 0)
        return 0;
    errno = EACCES;
    return -1;
}

/* On every tick, Disque reads its resident set size from /proc/PID/stat. It uses 0 if that fails. */
OVERRIDE(int, open, (const char *path, int flags, mode_t mode))
{
    if (bytes_has_prefix(bytes_of(path), "/proc/") && is_digit(path[strlen("/proc/")])) {
        errno = ENOENT;
        return -1;
    }
    return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

OVERRIDE(int, open64, (const char *path, int flags, mode_t mode))
{
    return override_open(path, flags, mode);
}

/* The files only have to survive the process. */
OVERRIDE(int, fsync, (int fd))
{
    return 0;
}

OVERRIDE(int, fdatasync, (int fd))
{
    return 0;
}
