/* gcov saves its counters only in exit(). Linked into a program, this also saves them in _exit() and when a
 * signal's default action ends the process. The program still sees SIG_DFL as that action, and can replace or
 * restore it. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define HIDDEN   __attribute__((visibility("hidden")))
#define OVERRIDE __attribute__((weak)) /* the program may have its own definition */

/* A shared library has its own copy of gcov, which its version script can hide from the program's. */
struct library {
    void (*dump)(void);
    void (*reset)(void);
    struct library *next;
};

void __real___gcov_dump(void);
void __real___gcov_reset(void);

/* gcov is not reentrant, and a partly written file would be corrupt. */
static void dump_uninterrupted(void)
{
    sigset_t blocked;
    sigset_t old;

    sigfillset(&blocked);
    sigdelset(&blocked, SIGALRM); /* ends a dump that hangs; see save_counters */
    sigprocmask(SIG_BLOCK, &blocked, &old);
    __real___gcov_dump();

    /* gcov saves nothing more until it is reset, and a parent shares that state with its child of vfork. */
    __real___gcov_reset();
    sigprocmask(SIG_SETMASK, &old, NULL);
}

#ifdef SHARED_LIBRARY

/* gcov calls these two around exec. */
HIDDEN void __wrap___gcov_dump(void)
{
    dump_uninterrupted();
}

HIDDEN void __wrap___gcov_reset(void)
{
    __real___gcov_reset();
}

/* An interpreter that loads the library has no such list. */
extern struct library *coverage_libraries __attribute__((weak));
static struct library self = {.dump = dump_uninterrupted, .reset = __real___gcov_reset};

__attribute__((constructor(101))) static void add_library(void)
{
    if (&coverage_libraries == NULL)
        return;
    self.next = coverage_libraries;
    coverage_libraries = &self;
}

__attribute__((destructor(101))) static void remove_library(void)
{
    struct library **link = &coverage_libraries;

    if (link == NULL)
        return;
    while (*link != &self)
        link = &(*link)->next;
    *link = self.next;
}

#else

enum { SAVE_TIMEOUT_S = 5, STANDARD_SIGNAL_MAX = 31 };

struct library *coverage_libraries;

static void (*real_exit)(int);
static int (*real_sigaction)(int, const struct sigaction *, struct sigaction *);

static void set_action(int number, sighandler_t handler)
{
    sigset_t set;

    real_sigaction(number, &(struct sigaction){.sa_handler = handler}, NULL);
    sigemptyset(&set);
    sigaddset(&set, number);
    sigprocmask(SIG_UNBLOCK, &set, NULL);
}

/* gcov also calls these two around exec. */
HIDDEN void __wrap___gcov_dump(void)
{
    dump_uninterrupted();
    for (struct library *library = coverage_libraries; library != NULL; library = library->next)
        library->dump();
}

HIDDEN void __wrap___gcov_reset(void)
{
    __real___gcov_reset();
    for (struct library *library = coverage_libraries; library != NULL; library = library->next)
        library->reset();
}

/* gcov allocates memory, which can crash or hang if a signal has interrupted malloc, so a copy of the process
 * runs it. The caller must then end the process. */
static void save_counters(void)
{
    static _Atomic pid_t saving_pid; /* not a flag, because a child may inherit or share it */
    sigset_t all;

    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);

    /* If another thread came first, it ends the process. */
    while (atomic_exchange(&saving_pid, getpid()) == getpid())
        pause();

    /* Unlike fork(), this takes no locks, runs no handlers, and hides the child from SIGCHLD and wait(). */
    pid_t pid = (pid_t)syscall(SYS_clone, 0L, 0L, 0L, 0L, 0L);

    if (pid == 0) {
        set_action(SIGABRT, SIG_DFL); /* abort() unblocks it, and a handler would start another copy */
        set_action(SIGALRM, SIG_DFL);
        alarm(SAVE_TIMEOUT_S);
        __wrap___gcov_dump();

        /* After an exit, Valgrind would flush the program's output again. */
        syscall(SYS_kill, getpid(), SIGKILL);
    }
    if (pid > 0)
        syscall(SYS_wait4, pid, NULL, __WALL, NULL);

    /* After vfork, the parent shares the counters, and must not save the same counts again. */
    __wrap___gcov_reset();
}

static void on_fatal_signal(int number)
{
    save_counters();
    set_action(number, SIG_DFL);
    raise(number);
}

/* This runs after the program's destructors, and just before gcov's, which must not be interrupted. */
__attribute__((destructor(101))) static void tear_down(void)
{
    set_action(SIGTERM, SIG_IGN);
    set_action(SIGINT, SIG_IGN);
}

static bool is_fatal_by_default(int number)
{
    static const int others[] = {SIGCHLD, SIGCONT, SIGTSTP, SIGTTIN, SIGTTOU, SIGURG, SIGWINCH};

    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        if (number == others[i])
            return false;
    }
    return getpid() != 1; /* a container's first process ignores it */
}

static sighandler_t to_real(int number, sighandler_t handler)
{
    return handler == SIG_DFL && is_fatal_by_default(number) ? on_fatal_signal : handler;
}

static sighandler_t to_visible(sighandler_t handler)
{
    return handler == on_fatal_signal ? SIG_DFL : handler;
}

/* The overrides call this too, because a library's constructor may use them first. */
__attribute__((constructor(101))) static void set_up(void)
{
    if (real_sigaction != NULL)
        return;
    real_exit = dlsym(RTLD_NEXT, "_exit");
    real_sigaction = dlsym(RTLD_NEXT, "sigaction");

    for (int number = 1; number <= STANDARD_SIGNAL_MAX; number++) {
        struct sigaction action;

        if (number == SIGKILL || number == SIGSTOP)
            continue;
        real_sigaction(number, NULL, &action);
        action.sa_handler = to_real(number, action.sa_handler);
        real_sigaction(number, &action, NULL);
    }
}

OVERRIDE int sigaction(int number, const struct sigaction *action, struct sigaction *old)
{
    struct sigaction copy;

    set_up();
    if (action != NULL) {
        copy = *action;
        copy.sa_handler = to_real(number, copy.sa_handler);
        action = &copy;
    }

    int rc = real_sigaction(number, action, old);

    if (rc == 0 && old != NULL)
        old->sa_handler = to_visible(old->sa_handler);
    return rc;
}

static sighandler_t call_signal(const char *name, int number, sighandler_t handler)
{
    sighandler_t (*real_signal)(int, sighandler_t) = dlsym(RTLD_NEXT, name);

    set_up();
    return to_visible(real_signal(number, to_real(number, handler)));
}

OVERRIDE sighandler_t signal(int number, sighandler_t handler)
{
    return call_signal("signal", number, handler);
}

/* glibc's name for signal() in a strict mode such as -std=c11. */
OVERRIDE sighandler_t __sysv_signal(int number, sighandler_t handler)
{
    return call_signal("__sysv_signal", number, handler);
}

OVERRIDE void _exit(int status)
{
    set_up();
    save_counters();
    real_exit(status);
    abort();
}

OVERRIDE void _Exit(int status)
{
    _exit(status);
}

#endif
