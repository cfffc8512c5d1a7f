/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_LIBC_SYSCALLS_H
#define MOCKD_HOST_SHARED_CLOCK_LIBC_SYSCALLS_H

/* The numbers of the system calls that take a struct timespec. A 32-bit kernel has two versions of each, and
 * the right one depends on the size of time_t. */

#include <sys/syscall.h>
#include <time.h>

#if !defined(SYS_clock_gettime64) /* a 64-bit system */
#define SYSCALL_FOR_TIME_T(original, time64) (original)
#elif !defined(SYS_clock_gettime) /* a 32-bit system whose time_t always has 64 bits, as in musl */
#define SYSCALL_FOR_TIME_T(original, time64) (time64)
#else
#define SYSCALL_FOR_TIME_T(original, time64) (sizeof(time_t) == 8 ? (time64) : (original))
#endif

#define SYSCALL_CLOCK_GETTIME   SYSCALL_FOR_TIME_T(SYS_clock_gettime, SYS_clock_gettime64)
#define SYSCALL_CLOCK_NANOSLEEP SYSCALL_FOR_TIME_T(SYS_clock_nanosleep, SYS_clock_nanosleep_time64)
#define SYSCALL_FUTEX           SYSCALL_FOR_TIME_T(SYS_futex, SYS_futex_time64)
#define SYSCALL_PPOLL           SYSCALL_FOR_TIME_T(SYS_ppoll, SYS_ppoll_time64)
#define SYSCALL_TIMERFD_SETTIME SYSCALL_FOR_TIME_T(SYS_timerfd_settime, SYS_timerfd_settime64)

#endif
