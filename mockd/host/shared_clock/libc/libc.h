/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_LIBC_LIBC_H
#define MOCKD_HOST_SHARED_CLOCK_LIBC_LIBC_H

/* Access to the definitions that libmockd-clock overrides. LIBC(read)(fd, bytes, size) calls libc's read. */

#include <time.h>

/* A 32-bit libc has a second version of each function that takes a time, for a time_t of 64 bits. */
#if defined(__USE_TIME_BITS64) && __TIMESIZE == 32
#define LIBC_TIME_SYMBOL(name) "__" #name "64"
#elif defined(_REDIR_TIME64) && _REDIR_TIME64
#define LIBC_TIME_SYMBOL(name) "__" #name "_time64"
#else
#define LIBC_TIME_SYMBOL(name) #name
#endif

#define LIBC_FUNCTIONS(X, TIMED)                                                                             \
    X(connect)                                                                                               \
    X(read)                                                                                                  \
    X(recv)                                                                                                  \
    X(write)                                                                                                 \
    X(writev)                                                                                                \
    X(sendto)                                                                                                \
    X(sendmsg)                                                                                               \
    X(getentropy)                                                                                            \
    X(syscall)                                                                                               \
    X(pthread_cond_signal)                                                                                   \
    X(pthread_cond_broadcast)                                                                                \
    X(cnd_signal)                                                                                            \
    X(cnd_broadcast)                                                                                         \
    TIMED(clock_gettime)                                                                                     \
    TIMED(timespec_get)                                                                                      \
    TIMED(pthread_cond_timedwait)                                                                            \
    TIMED(pthread_cond_clockwait)                                                                            \
    TIMED(cnd_timedwait)                                                                                     \
    TIMED(sem_timedwait)                                                                                     \
    TIMED(sem_clockwait)                                                                                     \
    TIMED(pthread_mutex_timedlock)                                                                           \
    TIMED(pthread_mutex_clocklock)                                                                           \
    TIMED(mtx_timedlock)                                                                                     \
    TIMED(pthread_rwlock_timedrdlock)                                                                        \
    TIMED(pthread_rwlock_clockrdlock)                                                                        \
    TIMED(pthread_rwlock_timedwrlock)                                                                        \
    TIMED(pthread_rwlock_clockwrlock)                                                                        \
    TIMED(pthread_timedjoin_np)                                                                              \
    TIMED(pthread_clockjoin_np)

#define LIBC_ENUMERATOR(name) LIBC_##name,

enum libc_function { LIBC_FUNCTIONS(LIBC_ENUMERATOR, LIBC_ENUMERATOR) LIBC_FUNCTION_COUNT };

#define LIBC(name) ((typeof(&(name)))libc_find(LIBC_##name))

/* Returns the address of a function, or aborts if libc is linked statically. Safe in a signal handler. */
void *libc_find(enum libc_function function);

/* Reads a real clock, like clock_gettime. On x86-64 and arm64, this is safe even inside dlsym or malloc. */
int libc_read_clock(clockid_t id, struct timespec *now);

#endif
