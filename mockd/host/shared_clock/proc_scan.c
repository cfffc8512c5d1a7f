/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/proc_scan.h"

#include "mockd/base/bytes.h"

#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { PATH_SIZE = 64, TEXT_SIZE = 8192 };

/* ---- Files ---- */

/* Reads the start of a file as a string. Returns false if that fails, as it does once a process has ended. */
[[gnu::format(printf, 2, 3)]]
static bool read_text(char text[TEXT_SIZE], const char *format, ...)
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

static bool id_list_contains(const struct id_list *list, pid_t id)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->ids[i] == id)
            return true;
    }
    return false;
}

/* ---- Threads ---- */

static enum proc_state examine_sleeping_thread(const struct proc_scan *scan, pid_t tid)
{
    struct blocked_call call = {.tid = tid, .children = scan->children};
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

    enum proc_state state = idle_call_classify(&call);

    if (state != PROC_WAITING)
        return state;

    /* A thread that has woken meanwhile may have closed or replaced what we were examining. */
    char later_text[TEXT_SIZE];
    bool is_still_blocked = read_text(later_text, "/proc/%d/syscall", tid) && strcmp(text, later_text) == 0;

    return is_still_blocked ? PROC_WAITING : PROC_WORKING;
}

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
        raise_state(scan, examine_sleeping_thread(scan, tid));
    else if (state != 'Z' && state != 'T') /* neither a zombie nor stopped */
        raise_state(scan, PROC_WORKING);
}

void proc_scan_add_process(struct proc_scan *scan, pid_t pid)
{
    struct id_list threads = process_tree_list_threads(pid);

    for (size_t i = 0; i < threads.count; i++)
        add_thread(scan, threads.ids[i]);
    free(threads.ids);
}

void proc_scan_add_other_threads(struct proc_scan *scan, pid_t ignored_tid)
{
    struct id_list threads = process_tree_list_ids("/proc/self/task");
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

void proc_scan_list_descendants(struct id_list *list, const struct id_list *ignored)
{
    struct process_list all = process_tree_list_all();
    pid_t own_id = getpid();

    /* A child that the program cannot wait for belongs to the cluster; see real/host/keeper.h. */
    for (size_t i = 0; i < all.count; i++) {
        struct proc_stat *process = &all.items[i];
        bool is_keeper = process->parent == own_id && process->exit_signal != SIGCHLD;

        if (is_keeper || id_list_contains(ignored, process->id))
            *process = (struct proc_stat){0};
    }

    struct process_list descendants = process_tree_select_descendants(&all, own_id);

    list->count = 0;
    for (size_t i = 0; i < descendants.count; i++)
        id_list_add(list, descendants.items[i].id);
    free(descendants.items);
    free(all.items);
}

long proc_scan_read_last_pid(void)
{
    char text[TEXT_SIZE];
    const char *last_field = read_text(text, "/proc/loadavg") ? strrchr(text, ' ') : NULL;

    return last_field != NULL ? strtol(last_field, NULL, 10) : 0;
}
