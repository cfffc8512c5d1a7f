/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/libc/libc.h"

#include "mockd/host/shared_clock/libc/syscalls.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define SYMBOL_ROW(name)      #name,
#define TIME_SYMBOL_ROW(name) LIBC_TIME_SYMBOL(name),

static const char *const symbols[] = {LIBC_FUNCTIONS(SYMBOL_ROW, TIME_SYMBOL_ROW)};
static void *_Atomic addresses[LIBC_FUNCTION_COUNT];

static void *look_up(const char *symbol)
{
    void *address = dlsym(RTLD_NEXT, symbol);

#if defined(__GLIBC__) && __GLIBC_MINOR__ < 36
    /* This dlsym finds the oldest version, whose condition variables have another layout. The address may
     * also be a sanitizer's, which must not be bypassed. */
    void *current = dlvsym(RTLD_NEXT, symbol, "GLIBC_2.3.2");
    Dl_info found;
    Dl_info libc;

    if (dladdr(address, &found) != 0 && dladdr(current, &libc) != 0 && found.dli_fbase == libc.dli_fbase)
        return current;
#endif
    return address;
}

/* dlsym must not be called from a signal handler, where a program may make its first write. */
[[gnu::constructor]] static void look_up_all(void)
{
    for (int i = 0; i < LIBC_FUNCTION_COUNT; i++)
        addresses[i] = look_up(symbols[i]);
    dlerror(); /* musl lacks some functions, and the program must not see that error */
}

static void *find_before_constructor(enum libc_function function)
{
    void *address = look_up(symbols[function]);

    if (address == NULL) {
        fprintf(stderr, "mockd-clock: cannot find libc's %s; link the test without -static\n",
                symbols[function]);
        abort();
    }
    return address;
}

void *libc_find(enum libc_function function)
{
    void *address = addresses[function];

    return address != NULL ? address : find_before_constructor(function);
}

/* AddressSanitizer's allocator reads the clock, which can happen inside dlsym, before look_up_all has found
 * `syscall`. dlsym is not reentrant, so make the system call without libc. */
static int read_clock_in_kernel(clockid_t id, struct timespec *now)
{
#if defined(__x86_64__) && defined(__LP64__)
    long result = SYSCALL_CLOCK_GETTIME;

    __asm__ volatile("syscall" : "+a"(result) : "D"((long)id), "S"(now) : "rcx", "r11", "memory");
#elif defined(__aarch64__)
    register long number __asm__("x8") = SYSCALL_CLOCK_GETTIME;
    register long result __asm__("x0") = id;
    register struct timespec *destination __asm__("x1") = now;

    __asm__ volatile("svc 0" : "+r"(result) : "r"(number), "r"(destination) : "memory");
#else
    long result = LIBC(syscall)(SYSCALL_CLOCK_GETTIME, id, now) == 0 ? 0 : -errno;
#endif
    int error = (int)-result;

    if (error == 0)
        return 0;
    errno = error;
    return -1;
}

int libc_read_clock(clockid_t id, struct timespec *now)
{
    /* libc's function reads the clock without a system call. */
    if (addresses[LIBC_clock_gettime] != NULL)
        return LIBC(clock_gettime)(id, now);
    return read_clock_in_kernel(id, now);
}
