/* SPDX-License-Identifier: MIT */
#include "mockd/server/proc_scan.h"

#include "mockd/base/bytes.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

enum { PATH_SIZE = 64, TEXT_SIZE = 8192, POLLED_MAX = 64 };

/* ---- Files ---- */

/* Reads the start of a file as a string. Returns false if that fails, as it does once a process has ended. */
__attribute__((format(printf, 2, 3))) static bool read_text(char text[TEXT_SIZE], const char *format, ...)
{
    char path[PATH_SIZE];
    va_list args;

    va_start(args, format);
    vsnprintf(path, sizeof(path), format, args);
    va_end(args);

    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return false;

    ssize_t size = read(fd, text, TEXT_SIZE - 1);

    close(fd);
    text[size > 0 ? size : 0] = '\0';
    return size > 0;
}

/* Returns the value of a field in a status file, or "" if there is no such field. */
static const char *find_field(const char *status, const char *label)
{
    const char *found = strstr(status, label);

    return found != NULL ? found + strlen(label) : "";
}

static void id_list_add(struct id_list *list, pid_t id)
{
    list->ids = xrealloc(list->ids, (list->count + 1) * sizeof(id));
    list->ids[list->count++] = id;
}

static bool id_list_contains(const struct id_list *list, pid_t id)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->ids[i] == id)
            return true;
    }
    return false;
}

/* Returns the numbered entries of a directory. */
static struct id_list list_ids(const char *path)
{
    struct id_list list = {0};
    DIR *directory = opendir(path);
    const struct dirent *entry;

    if (directory == NULL)
        return list;

    while ((entry = readdir(directory)) != NULL) {
        if (is_digit(entry->d_name[0]))
            id_list_add(&list, (pid_t)strtol(entry->d_name, NULL, 10));
    }
    closedir(directory);
    return list;
}

/* ---- System calls ---- */

/* The system call in which a thread is blocked. */
struct blocked_call {
    pid_t tid;
    long number;
    unsigned long args[4];
};

static bool is_pipe_or_unix_socket(pid_t tid, int fd)
{
    char path[PATH_SIZE];
    char protocol[32] = "";
    struct stat status;

    snprintf(path, sizeof(path), "/proc/%d/fd/%d", tid, fd);
    if (stat(path, &status) == 0 && S_ISFIFO(status.st_mode))
        return true;

    getxattr(path, "system.sockprotoname", protocol, sizeof(protocol) - 1);
    return bytes_has_prefix(bytes_of(protocol), "UNIX");
}

/* Reads the array of a poll or ppoll from the thread's memory. */
static bool polls_only_pipes_and_unix_sockets(const struct blocked_call *call)
{
    struct pollfd polled[POLLED_MAX];
    size_t count = call->args[1];
    char path[PATH_SIZE];

    if (count > POLLED_MAX)
        return false;

    snprintf(path, sizeof(path), "/proc/%d/mem", call->tid);

    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return false;

    ssize_t size = pread(fd, polled, count * sizeof(polled[0]), (off_t)call->args[0]);

    close(fd);
    if (size != (ssize_t)(count * sizeof(polled[0])))
        return false;

    for (size_t i = 0; i < count; i++) {
        if (polled[i].fd >= 0 && !is_pipe_or_unix_socket(call->tid, polled[i].fd))
            return false;
    }
    return true;
}

static bool is_idle_call(const struct blocked_call *call)
{
    switch (call->number) {
    case SYS_read:
    case SYS_readv:
    case SYS_recvfrom:
    case SYS_recvmsg:
    case SYS_write:
    case SYS_writev:
        return is_pipe_or_unix_socket(call->tid, (int)call->args[0]);
#ifdef SYS_poll /* newer architectures have neither of these */
    case SYS_poll:
        return (int)call->args[2] < 0 && polls_only_pipes_and_unix_sockets(call);
    case SYS_pause:
        return true;
#endif
    case SYS_ppoll:
        return call->args[2] == 0 && polls_only_pipes_and_unix_sockets(call);
#ifdef SYS_futex /* 32-bit musl has other names for these */
    case SYS_futex:
        return call->args[3] == 0;
    case SYS_rt_sigtimedwait:
        return call->args[2] == 0;
#endif
    case SYS_rt_sigsuspend:
    case SYS_wait4:
    case SYS_waitid:
        return true;
    default:
        return false;
    }
}

static enum proc_state examine_sleeping_thread(pid_t tid)
{
    struct blocked_call call = {.tid = tid};
    char text[TEXT_SIZE];
    char *next;

    if (!read_text(text, "/proc/%d/syscall", tid))
        return read_text(text, "/proc/%d/stat", tid) ? PROC_WAITING : PROC_WORKING;

    /* The file says "running" if the thread has woken since, and -1 if it is waiting for a page. */
    if (!is_digit(text[0]))
        return PROC_WORKING;

    call.number = strtol(text, &next, 10);
    for (size_t i = 0; i < ARRAY_LEN(call.args); i++)
        call.args[i] = strtoul(next, &next, 16);

    if (call.number == SYS_exit_group || call.number == SYS_execve)
        return PROC_WORKING;
    return is_idle_call(&call) ? PROC_IDLE : PROC_WAITING;
}

/* ---- Threads ---- */

static void raise_state(struct proc_scan *scan, enum proc_state state)
{
    if (state > scan->state)
        scan->state = state;
}

static void add_thread(struct proc_scan *scan, pid_t tid)
{
    char status[TEXT_SIZE];

    /* A thread that has just ended may have woken another. */
    if (!read_text(status, "/proc/%d/task/%d/status", tid, tid)) {
        raise_state(scan, PROC_WORKING);
        return;
    }

    char state = *find_field(status, "\nState:\t");
    uint64_t sleeps = strtoull(find_field(status, "\nvoluntary_ctxt_switches:"), NULL, 10);

    scan->fingerprint = (scan->fingerprint * 31 + (uint64_t)tid) * 31 + sleeps + (uint64_t)state;
    if (state == 'S')
        raise_state(scan, examine_sleeping_thread(tid));
    else if (state != 'Z' && state != 'T') /* neither a zombie nor stopped */
        raise_state(scan, PROC_WORKING);
}

void proc_scan_add_process(struct proc_scan *scan, pid_t pid)
{
    char path[PATH_SIZE];
    struct timespec used;
    clockid_t clock;

    snprintf(path, sizeof(path), "/proc/%d/task", pid);

    struct id_list threads = list_ids(path);

    for (size_t i = 0; i < threads.count; i++)
        add_thread(scan, threads.ids[i]);
    free(threads.ids);

    if (clock_getcpuclockid(pid, &clock) == 0 && clock_gettime(clock, &used) == 0)
        scan->cpu_us += (int64_t)used.tv_sec * 1000000 + used.tv_nsec / 1000;
}

void proc_scan_add_other_threads(struct proc_scan *scan, pid_t ignored_tid)
{
    struct id_list threads = list_ids("/proc/self/task");
    pid_t own_tid = gettid();

    if (threads.count == 0) /* /proc is not mounted */
        raise_state(scan, PROC_WAITING);

    for (size_t i = 0; i < threads.count; i++) {
        if (threads.ids[i] != own_tid && threads.ids[i] != ignored_tid)
            add_thread(scan, threads.ids[i]);
    }
    free(threads.ids);
}

/* ---- Processes ---- */

/* Returns 0 if the process has ended. */
static pid_t read_parent(pid_t pid)
{
    char text[TEXT_SIZE];

    if (!read_text(text, "/proc/%d/stat", pid))
        return 0;

    /* The line is "PID (NAME) STATE PARENT ...", and the name may contain anything. */
    const char *name_end = strrchr(text, ')');

    return name_end != NULL ? (pid_t)strtol(name_end + strlen(") S "), NULL, 10) : 0;
}

/* Not every kernel has /proc/PID/task/TID/children. */
void proc_scan_list_descendants(struct id_list *list, const struct id_list *ignored)
{
    struct id_list all = list_ids("/proc");
    pid_t *parents = xcalloc(all.count + 1, sizeof(*parents));
    pid_t parent = getpid();

    for (size_t i = 0; i < all.count; i++)
        parents[i] = read_parent(all.ids[i]);

    list->count = 0;
    for (size_t visited = 0;; visited++) {
        for (size_t i = 0; i < all.count; i++) {
            if (parents[i] == parent && !id_list_contains(ignored, all.ids[i]))
                id_list_add(list, all.ids[i]);
        }
        if (visited == list->count)
            break;
        parent = list->ids[visited];
    }

    free(parents);
    free(all.ids);
}

long proc_scan_read_last_pid(void)
{
    char text[TEXT_SIZE];
    const char *last_field = read_text(text, "/proc/loadavg") ? strrchr(text, ' ') : NULL;

    return last_field != NULL ? strtol(last_field, NULL, 10) : 0;
}
