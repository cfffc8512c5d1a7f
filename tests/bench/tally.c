/* SPDX-License-Identifier: MIT */
/* Callgrind pauses counting inside the outside_* functions, because the code they call is not part of the
 * client. Allocations are intercepted with the linker's --wrap option, which requires a static hiredis. The
 * counts are global because malloc takes no context argument. */
#include "tests/bench/tally.h"

#include <stdbool.h>
#include <stdlib.h>

static struct tally counts;
static bool is_counting;

void *__real_malloc(size_t size);
void *__real_calloc(size_t count, size_t size);
void *__real_realloc(void *old, size_t size);
void *__wrap_malloc(size_t size);
void *__wrap_calloc(size_t count, size_t size);
void *__wrap_realloc(void *old, size_t size);

void *__wrap_malloc(size_t size)
{
    counts.allocations += is_counting;
    return __real_malloc(size);
}

void *__wrap_calloc(size_t count, size_t size)
{
    counts.allocations += is_counting;
    return __real_calloc(count, size);
}

void *__wrap_realloc(void *old, size_t size)
{
    counts.allocations += is_counting;
    return __real_realloc(old, size);
}

/* Counts one call in *calls and pauses counting. Returns the previous state for resume_counting(). */
static bool pause_counting(int64_t *calls)
{
    bool was_counting = is_counting;

    *calls += is_counting;
    is_counting = false;
    return was_counting;
}

static void resume_counting(bool was_counting)
{
    is_counting = was_counting;
}

static int64_t outside_now_us(void *ctx)
{
    const struct disq_env *real = ctx;
    bool was_counting = pause_counting(&counts.clock_reads);
    int64_t now_us = real->now_us(real->ctx);

    resume_counting(was_counting);
    return now_us;
}

static int outside_connect(void *ctx, const char *address)
{
    const struct disq_env *real = ctx;
    bool was_counting = pause_counting(&(int64_t){0});
    int handle = real->connect(real->ctx, address);

    resume_counting(was_counting);
    return handle;
}

static ssize_t outside_send(void *ctx, int handle, const void *bytes, size_t size)
{
    const struct disq_env *real = ctx;
    bool was_counting = pause_counting(&counts.sends);
    ssize_t sent = real->send(real->ctx, handle, bytes, size);

    resume_counting(was_counting);
    return sent;
}

static ssize_t outside_recv(void *ctx, int handle, void *bytes, size_t size)
{
    const struct disq_env *real = ctx;
    bool was_counting = pause_counting(&counts.receives);
    ssize_t received = real->recv(real->ctx, handle, bytes, size);

    resume_counting(was_counting);
    return received;
}

static void outside_close(void *ctx, int handle)
{
    const struct disq_env *real = ctx;
    bool was_counting = pause_counting(&(int64_t){0});

    real->close(real->ctx, handle);
    resume_counting(was_counting);
}

static int outside_wait(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us)
{
    const struct disq_env *real = ctx;
    bool was_counting = pause_counting(&counts.waits);
    int rc = real->wait(real->ctx, ready, count, deadline_us);

    resume_counting(was_counting);
    return rc;
}

static uint64_t outside_random(void *ctx)
{
    const struct disq_env *real = ctx;

    return real->random(real->ctx);
}

void tally_env(struct disq_env *env, const struct disq_env *real)
{
    *env = (struct disq_env){
        .ctx = (void *)(uintptr_t)real,
        .now_us = outside_now_us,
        .random = outside_random,
        .connect = outside_connect,
        .send = outside_send,
        .recv = outside_recv,
        .close = outside_close,
        .wait = outside_wait,
    };
}

static __attribute__((noinline)) void outside_work(void (*work)(void *ctx), void *ctx)
{
    bool was_counting = pause_counting(&(int64_t){0});

    work(ctx);
    resume_counting(was_counting);
}

void tally_outside(void (*work)(void *ctx), void *ctx)
{
    outside_work(work, ctx);
}

struct tally *tally_counts(void)
{
    return &counts;
}

void tally_start(void)
{
    counts = (struct tally){0};
    is_counting = true;
}

struct tally tally_stop(void)
{
    is_counting = false;
    return counts;
}
