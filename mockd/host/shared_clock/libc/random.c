/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/libc/random.h"

#include "mockd/host/net/meter.h"
#include "mockd/host/shared_clock/libc/libc.h"

#include <pthread.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Per-thread state. It must be global because the libc functions take no context argument. */
static thread_local struct {
    bool is_started;
    uint64_t value;
    uint64_t forks;
} state;

static void count_fork(void)
{
    state.forks++;
}

/* Jumps to an unrelated point of the sequence, using the output function of SplitMix64. */
static void reseed_child(void)
{
    uint64_t value = state.value + state.forks * UINT64_C(0x9e3779b97f4a7c15);

    value = (value ^ (value >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    value = (value ^ (value >> 27)) * UINT64_C(0x94d049bb133111eb);
    state.value = value ^ (value >> 31);
}

static void register_fork_handlers(void)
{
    pthread_atfork(count_fork, NULL, reseed_child);
}

void clock_random_start(uint64_t seed)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, register_fork_handlers);
    state.is_started = true;
    state.value = seed;
    state.forks = 0;
}

void clock_random_stop(void)
{
    state.is_started = false;
}

static void fill_from_seed(unsigned char *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        /* Knuth's linear congruential generator. Only the high bits are used, as the low bits are weak. */
        state.value = state.value * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
        bytes[i] = (unsigned char)(state.value >> 56);
    }
}

/* The overrides overwrite the real bytes, so that the arguments are checked as usual. */
#pragma GCC visibility push(default)

ssize_t getrandom(void *bytes, size_t size, unsigned flags)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    ssize_t filled = LIBC(syscall)(SYS_getrandom, bytes, size, flags);

    if (state.is_started && filled > 0)
        fill_from_seed(bytes, (size_t)filled);
    return filled;
}

int getentropy(void *bytes, size_t size)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    int rc = LIBC(getentropy)(bytes, size);

    if (state.is_started && rc == 0)
        fill_from_seed(bytes, size);
    return rc;
}

#pragma GCC visibility pop
