/* coverage-wrap merges this into each object. Its constructor maps a file over the object's counters, so they
 * survive however the process ends. It avoids libc, whose functions the project may have mocked. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

/* coverage-wrap defines these two. */
#ifndef COUNTERS_PATH
#define COUNTERS_PATH "counters"
#define PAGE_BYTES    4096
#endif

#ifdef SYS_mmap2
#define MMAP_CALL SYS_mmap2
#else
#define MMAP_CALL SYS_mmap
#endif

enum { ERRNO_MAX = 4095 };

/* counters.ld places the counters between these, which gives them pages of their own. */
static _Alignas(PAGE_BYTES) uint64_t mockd_counters_start;
static _Alignas(PAGE_BYTES) uint64_t mockd_counters_end;

/* Makes a system call whose sixth argument, if any, is 0. Returns its result, or a negated errno. */
static long call_kernel(long number, long a, long b, long c, long d, long e)
{
#if defined(__x86_64__) && defined(__LP64__)
    register long r10 __asm__("r10") = d;
    register long r8 __asm__("r8") = e;
    register long r9 __asm__("r9") = 0;
    long result;

    __asm__ volatile("syscall"
                     : "=a"(result)
                     : "a"(number), "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
                     : "rcx", "r11", "memory");
    return result;
#elif defined(__aarch64__)
    register long x8 __asm__("x8") = number;
    register long x0 __asm__("x0") = a;
    register long x1 __asm__("x1") = b;
    register long x2 __asm__("x2") = c;
    register long x3 __asm__("x3") = d;
    register long x4 __asm__("x4") = e;
    register long x5 __asm__("x5") = 0;

    __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5) : "memory");
    return x0;
#else
    long result = syscall(number, a, b, c, d, e, 0L);

    return result == -1 ? -errno : result;
#endif
}

/* If the process went on after a failure, the lines that it ran would seem untested. */
static long require(long result)
{
    static const char message[] =
        "mockd-coverage: this process cannot map its counters; let it read and write " COUNTERS_PATH "\n";

    if (result < 0 && result >= -ERRNO_MAX) {
        call_kernel(SYS_write, STDERR_FILENO, (long)message, sizeof(message) - 1, 0, 0);
        __builtin_trap();
    }
    return result;
}

__attribute__((constructor(101))) static void map_counters(void)
{
    long start = (long)&mockd_counters_start;
    long size = (long)&mockd_counters_end - start;
    long access = PROT_READ | PROT_WRITE;
    long fd = require(call_kernel(SYS_openat, AT_FDCWD, (long)COUNTERS_PATH, O_RDWR | O_CLOEXEC, 0, 0));
    uint64_t *file = (uint64_t *)require(call_kernel(MMAP_CALL, 0, size, access, MAP_SHARED, fd));
    const uint64_t *end = (const uint64_t *)(start + size);

    /* Another constructor may have called this object's functions already. */
    for (const uint64_t *counter = (const uint64_t *)start; counter < end; counter++) {
        if (*counter != 0)
            __atomic_fetch_add(&file[counter - (const uint64_t *)start], *counter, __ATOMIC_RELAXED);
    }

    require(call_kernel(SYS_mremap, (long)file, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, start));
    call_kernel(SYS_close, fd, 0, 0, 0, 0);
}

/* A project may call these two from libgcov, which is not linked. There is nothing to save or to forget. */
__attribute__((weak, visibility("hidden"))) void __gcov_dump(void)
{
}

__attribute__((weak, visibility("hidden"))) void __gcov_reset(void)
{
}
