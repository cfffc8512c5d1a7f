/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/libc/timed_wait.h"

#include "mockd/host/net/meter.h"
#include "mockd/host/shared_clock/libc/libc.h"
#include "mockd/host/shared_clock/libc/syscalls.h"
#include "mockd/host/shared_clock/libc/timespec.h"
#include "mockd/host/shared_clock/virtual_net.h"

#include <errno.h>
#include <linux/futex.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <threads.h>
#include <unistd.h>

enum { REAL_POLL_US = 1000 };

/* This must be global because the libc functions take no context argument. */
static thread_local bool is_in_virtual_time;

void clock_timed_waits_set_virtual(bool is_virtual)
{
    is_in_virtual_time = is_virtual;
}

/* ---- Waiting ---- */

/* Tries an operation without blocking. Returns 0, ETIMEDOUT if it would have to wait, or another error. */
typedef int attempt_fn(void *object);

struct wait {
    attempt_fn *attempt;
    void *object;
    int result; /* of the last attempt */
};

/* Returns false if libc has to serve the call, either in real time or by rejecting its arguments. */
static bool is_virtual_deadline(clockid_t id, const struct timespec *deadline)
{
    if (!is_in_virtual_time || deadline == NULL)
        return false;
    return (id == CLOCK_REALTIME || id == CLOCK_MONOTONIC) && timespec_has_valid_fraction(deadline);
}

/* The caller must not ask again after true, because the attempt may have acquired something. */
static bool try_operation(void *ctx)
{
    struct wait *wait = ctx;

    wait->result = wait->attempt(wait->object);
    return wait->result != ETIMEDOUT;
}

/* Repeats `attempt` until the deadline, and returns its last result. */
static int wait_until(int64_t deadline_us, attempt_fn *attempt, void *object)
{
    struct wait wait = {.attempt = attempt, .object = object};

    /* libc makes no system call unless it has to wait. */
    if (try_operation(&wait))
        return wait.result;

    METER_PAUSE(METER_SYSTEM_CALL);
    const struct blocking_call call = {.awaits = AWAITS_THREAD,
                                       .is_over = try_operation,
                                       .ctx = &wait,
                                       .timeout_us = timespec_get_left_us(deadline_us)};

    if (mockd_internal_block(&call))
        return wait.result;

    /* The cluster cannot run, so these sleeps take real time. */
    while (!try_operation(&wait) && timespec_now_us() < deadline_us)
        usleep(REAL_POLL_US);
    return wait.result;
}

/* Converts an error number to the result of a function that uses errno. */
static int report_in_errno(int error)
{
    if (error == 0)
        return 0;
    errno = error;
    return -1;
}

/* ---- Condition variables ----
 *
 * libc does not know of a wait in virtual time, so the functions that signal a condition variable mark its
 * waiters themselves. The list needs no lock, which a fork could leave locked, because it never shrinks. */

struct waiter {
    struct waiter *next;
    _Atomic(const void *) cond; /* NULL if the entry is free, or the entry itself once it has been signaled */
};

static _Atomic(struct waiter *) waiters;

static bool replace_cond(struct waiter *waiter, const void *expected, const void *replacement)
{
    return atomic_compare_exchange_strong(&waiter->cond, &expected, replacement);
}

static struct waiter *add_waiter(const void *cond)
{
    for (struct waiter *waiter = waiters; waiter != NULL; waiter = waiter->next) {
        if (replace_cond(waiter, NULL, cond))
            return waiter;
    }

    struct waiter *added = calloc(1, sizeof(*added));

    if (added == NULL) {
        fputs("mockd-clock: out of memory\n", stderr);
        abort();
    }
    added->cond = cond;
    while (!atomic_compare_exchange_weak(&waiters, &added->next, added))
        continue;
    return added;
}

/* A signal may wake more than one waiter, so it is treated like a broadcast. */
static void wake_waiters(const void *cond)
{
    for (struct waiter *waiter = waiters; waiter != NULL; waiter = waiter->next)
        replace_cond(waiter, cond, waiter);
}

static int check_signal(void *object)
{
    const struct waiter *waiter = object;

    return waiter->cond == waiter ? 0 : ETIMEDOUT;
}

/* Unlocks the mutex meanwhile, as usual, so that the `stop` function of a program can signal it. */
static int wait_for_signal(const void *cond, pthread_mutex_t *mutex, const struct timespec *deadline)
{
    struct waiter *waiter = add_waiter(cond);
    int error = pthread_mutex_unlock(mutex);

    if (error != 0) {
        waiter->cond = NULL;
        return error;
    }

    int result = wait_until(timespec_to_us(deadline), check_signal, waiter);

    waiter->cond = NULL;
    error = pthread_mutex_lock(mutex);
    return error != 0 ? error : result;
}

#ifdef __GLIBC__

/* The signals of another process do not reach our list, so wait for them in real time first. */
static int wait_on_cond(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *deadline)
{
    bool is_process_shared = (cond->__data.__wrefs & 1) != 0; /* no function reveals this */

    if (is_process_shared) {
        struct timespec real;

        LIBC(syscall)(SYSCALL_CLOCK_GETTIME, CLOCK_MONOTONIC, &real);
        real = timespec_from_us(timespec_to_us(&real) + timespec_get_left_us(timespec_to_us(deadline)));

        int error = LIBC(pthread_cond_clockwait)(cond, mutex, CLOCK_MONOTONIC, &real);

        if (error != ETIMEDOUT)
            return error;
    }
    return wait_for_signal(cond, mutex, deadline);
}

#else
#define wait_on_cond wait_for_signal
#endif

static int to_thrd_result(int error)
{
    if (error == 0)
        return thrd_success;
    return error == ETIMEDOUT ? thrd_timedout : thrd_error;
}

/* ---- Other operations ---- */

/* With this deadline, a timed function does not wait, but still reports errors such as EDEADLK. */
static const struct timespec expired = {0};

static int try_semaphore(void *semaphore)
{
    int saved_errno = errno;
    int error = sem_trywait(semaphore) == 0 ? 0 : errno;

    errno = saved_errno;
    return error == EAGAIN ? ETIMEDOUT : error;
}

static int try_mutex(void *mutex)
{
    return LIBC(pthread_mutex_timedlock)(mutex, &expired);
}

static int try_read_lock(void *lock)
{
    return LIBC(pthread_rwlock_timedrdlock)(lock, &expired);
}

static int try_write_lock(void *lock)
{
    return LIBC(pthread_rwlock_timedwrlock)(lock, &expired);
}

struct join {
    pthread_t thread;
    void **result;
};

static int try_join(void *object)
{
    const struct join *join = object;

    return LIBC(pthread_timedjoin_np)(join->thread, join->result, &expired);
}

struct futex {
    const _Atomic uint32_t *word;
    uint32_t expected;
};

/* Whoever wakes a futex changes its word first, because the wakeup could otherwise be lost. */
static int check_futex(void *object)
{
    const struct futex *futex = object;

    return *futex->word != futex->expected ? 0 : ETIMEDOUT;
}

static int wait_on_futex(struct futex futex, int command, const struct timespec *timeout)
{
    int64_t deadline_us = timespec_to_us(timeout);

    if (check_futex(&futex) == 0)
        return EAGAIN;
    if (command == FUTEX_WAIT) /* the other command's timeout is absolute */
        deadline_us += timespec_now_us();
    return wait_until(deadline_us, check_futex, &futex);
}

/* ---- Overrides ----
 *
 * In glibc and musl, the C11 types are those of POSIX threads under another name. */

#pragma GCC visibility push(default)

int pthread_cond_signal(pthread_cond_t *cond)
{
    wake_waiters(cond);
    return LIBC(pthread_cond_signal)(cond);
}

int pthread_cond_broadcast(pthread_cond_t *cond)
{
    wake_waiters(cond);
    return LIBC(pthread_cond_broadcast)(cond);
}

int cnd_signal(cnd_t *cond)
{
    wake_waiters(cond);
    return LIBC(cnd_signal)(cond);
}

int cnd_broadcast(cnd_t *cond)
{
    wake_waiters(cond);
    return LIBC(cnd_broadcast)(cond);
}

/* The condition variable may use either clock, but they are equal in virtual time. */
int pthread_cond_timedwait(pthread_cond_t *restrict cond, pthread_mutex_t *restrict mutex,
                           const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(CLOCK_REALTIME, deadline))
        return LIBC(pthread_cond_timedwait)(cond, mutex, deadline);
    return wait_on_cond(cond, mutex, deadline);
}

int cnd_timedwait(cnd_t *restrict cond, mtx_t *restrict mutex, const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(CLOCK_REALTIME, deadline))
        return LIBC(cnd_timedwait)(cond, mutex, deadline);
    return to_thrd_result(wait_for_signal(cond, (pthread_mutex_t *)mutex, deadline));
}

int sem_timedwait(sem_t *restrict semaphore, const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(CLOCK_REALTIME, deadline))
        return LIBC(sem_timedwait)(semaphore, deadline);
    return report_in_errno(wait_until(timespec_to_us(deadline), try_semaphore, semaphore));
}

int pthread_mutex_timedlock(pthread_mutex_t *restrict mutex, const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(CLOCK_REALTIME, deadline))
        return LIBC(pthread_mutex_timedlock)(mutex, deadline);
    return wait_until(timespec_to_us(deadline), try_mutex, mutex);
}

int mtx_timedlock(mtx_t *restrict mutex, const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(CLOCK_REALTIME, deadline))
        return LIBC(mtx_timedlock)(mutex, deadline);
    return to_thrd_result(wait_until(timespec_to_us(deadline), try_mutex, mutex));
}

int pthread_rwlock_timedrdlock(pthread_rwlock_t *restrict lock, const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(CLOCK_REALTIME, deadline))
        return LIBC(pthread_rwlock_timedrdlock)(lock, deadline);
    return wait_until(timespec_to_us(deadline), try_read_lock, lock);
}

int pthread_rwlock_timedwrlock(pthread_rwlock_t *restrict lock, const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(CLOCK_REALTIME, deadline))
        return LIBC(pthread_rwlock_timedwrlock)(lock, deadline);
    return wait_until(timespec_to_us(deadline), try_write_lock, lock);
}

int pthread_timedjoin_np(pthread_t thread, void **result, const struct timespec *deadline)
{
    if (!is_virtual_deadline(CLOCK_REALTIME, deadline))
        return LIBC(pthread_timedjoin_np)(thread, result, deadline);
    return wait_until(timespec_to_us(deadline), try_join, &(struct join){thread, result});
}

#ifdef __GLIBC__ /* musl lacks the variants that take a clock */

int pthread_cond_clockwait(pthread_cond_t *restrict cond, pthread_mutex_t *restrict mutex, clockid_t id,
                           const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(id, deadline))
        return LIBC(pthread_cond_clockwait)(cond, mutex, id, deadline);
    return wait_on_cond(cond, mutex, deadline);
}

int sem_clockwait(sem_t *restrict semaphore, clockid_t id, const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(id, deadline))
        return LIBC(sem_clockwait)(semaphore, id, deadline);
    return report_in_errno(wait_until(timespec_to_us(deadline), try_semaphore, semaphore));
}

int pthread_mutex_clocklock(pthread_mutex_t *restrict mutex, clockid_t id,
                            const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(id, deadline))
        return LIBC(pthread_mutex_clocklock)(mutex, id, deadline);
    return wait_until(timespec_to_us(deadline), try_mutex, mutex);
}

int pthread_rwlock_clockrdlock(pthread_rwlock_t *restrict lock, clockid_t id,
                               const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(id, deadline))
        return LIBC(pthread_rwlock_clockrdlock)(lock, id, deadline);
    return wait_until(timespec_to_us(deadline), try_read_lock, lock);
}

int pthread_rwlock_clockwrlock(pthread_rwlock_t *restrict lock, clockid_t id,
                               const struct timespec *restrict deadline)
{
    if (!is_virtual_deadline(id, deadline))
        return LIBC(pthread_rwlock_clockwrlock)(lock, id, deadline);
    return wait_until(timespec_to_us(deadline), try_write_lock, lock);
}

int pthread_clockjoin_np(pthread_t thread, void **result, clockid_t id, const struct timespec *deadline)
{
    if (!is_virtual_deadline(id, deadline))
        return LIBC(pthread_clockjoin_np)(thread, result, id, deadline);
    return wait_until(timespec_to_us(deadline), try_join, &(struct join){thread, result});
}

#endif

/* C++ futures and semaphores, and GLib's condition variables, wait on a futex through this function. */
long syscall(long number, ...)
{
    long args[6]; /* like libc, read the most that a system call can have */
    va_list list;

    va_start(list, number);
    for (size_t i = 0; i < sizeof(args) / sizeof(args[0]); i++)
        args[i] = va_arg(list, long);
    va_end(list);

    int command = (int)args[1] & ~(FUTEX_PRIVATE_FLAG | FUTEX_CLOCK_REALTIME);
    bool is_futex_wait = number == SYSCALL_FUTEX && (command == FUTEX_WAIT || command == FUTEX_WAIT_BITSET);
    const struct timespec *timeout = (const struct timespec *)args[3];

    if (!is_futex_wait || !is_virtual_deadline(CLOCK_MONOTONIC, timeout) || timeout->tv_sec < 0)
        return LIBC(syscall)(number, args[0], args[1], args[2], args[3], args[4], args[5]);

    const struct futex futex = {.word = (const _Atomic uint32_t *)args[0], .expected = (uint32_t)args[2]};

    return report_in_errno(wait_on_futex(futex, command, timeout));
}

#pragma GCC visibility pop
