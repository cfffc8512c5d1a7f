/* SPDX-License-Identifier: MIT */
#include "mockd/real/host/processes.h"

#include "mockd/base/list.h"
#include "mockd/base/printable.h"
#include "mockd/real/directory.h"
#include "mockd/real/frame.h"
#include "mockd/real/host/keeper.h"
#include "mockd/real/protocol.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

/* No turn takes nearly this long, so a test fails instead of hanging if Disque is stuck in a loop. */
enum { TURN_TIMEOUT_S = 60 };

struct real_process {
    pid_t child; /* the process or its keeper, or 0 if there is no child to reap */
    bool has_keeper;
    pid_t owner;             /* the process that started it, as opposed to a fork of that */
    int input;               /* this end of its input socket, or -1 */
    int output;              /* likewise */
    struct buffer directory; /* empty until the process has created it */
};

/* libmockd-clock overrides close, and would take these descriptors for the program's. */
static void close_descriptor(int fd)
{
    if (fd >= 0)
        syscall(SYS_close, fd);
}

/* Replaces `fd` by a descriptor that those of the new process cannot overwrite. Returns -1 if `fd` is -1. */
static int move_out_of_the_way(int fd)
{
    if (fd < 0 || fd > REAL_LIBRARY_FD)
        return fd;

    int moved = fcntl(fd, F_DUPFD_CLOEXEC, REAL_LIBRARY_FD + 1);

    close_descriptor(fd);
    return moved;
}

static bool write_all(int fd, struct bytes bytes)
{
    while (bytes.size > 0) {
        long written = syscall(SYS_write, fd, bytes.data, bytes.size);

        if (written < 0 && errno != EINTR)
            return false;
        if (written > 0)
            bytes = bytes_skip_prefix(bytes, (size_t)written);
    }
    return true;
}

/* ---- Files ---- */

static int open_file(const struct real_process *process, const char *name, int flags)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer path = {0};

    buffer_printf(&path, "%s/%s", process->directory.data, name);

    return (int)syscall(SYS_openat, AT_FDCWD, path.data, flags | O_CLOEXEC, 0600);
}

static bool write_files(const struct real_process *process, const struct real_launch *launch)
{
    for (size_t i = 0; i < REAL_FILES_MAX; i++) {
        if (launch->files[i].name == NULL)
            continue;

        int fd = open_file(process, launch->files[i].name, O_WRONLY | O_CREAT);
        bool is_written = fd >= 0 && write_all(fd, launch->files[i].contents);

        close_descriptor(fd);
        if (!is_written)
            return false;
    }
    return true;
}

static bool read_file(struct real_process *process, const char *name, struct buffer *contents)
{
    enum { READ_SIZE = 65536 };
    int fd = open_file(process, name, O_RDONLY);
    long size;

    if (fd < 0)
        return false;

    while ((size = syscall(SYS_read, fd, buffer_reserve(contents, READ_SIZE), READ_SIZE)) > 0)
        contents->size += (size_t)size;
    close_descriptor(fd);
    return size == 0;
}

/* ---- Processes ---- */

/* The descriptors that the new process inherits. */
struct inherited {
    int input;
    int output;
    int library;
    int errors; /* a file in memory for its stderr, until the library redirects that to the log */
};

static bool open_socket_pair(int *own_end, int *inherited_end)
{
    const struct timeval timeout = {.tv_sec = TURN_TIMEOUT_S};
    int pair[2];

    if (syscall(SYS_socketpair, AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
        return false;

    syscall(SYS_setsockopt, pair[0], SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    syscall(SYS_setsockopt, pair[0], SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
    *own_end = pair[0];
    *inherited_end = move_out_of_the_way(pair[1]);
    return *inherited_end >= 0;
}

/* Returns false and sets errno on failure. The caller closes the descriptors in either case. */
static bool open_descriptors(struct real_process *process, struct inherited *inherited)
{
    if (!open_socket_pair(&process->input, &inherited->input))
        return false;
    if (!open_socket_pair(&process->output, &inherited->output))
        return false;

    inherited->errors = move_out_of_the_way(memfd_create("mockd-errors", MFD_CLOEXEC));
    if (inherited->errors < 0)
        return false;

    inherited->library = move_out_of_the_way(memfd_create("mockd-lockstep", MFD_CLOEXEC));
    if (inherited->library < 0)
        return false;
    return write_all(inherited->library, (struct bytes){(const char *)real_library, real_library_size});
}

struct spawn_request {
    const char *executable;
    const posix_spawn_file_actions_t *actions;
    const posix_spawnattr_t *attributes;
    const char *const *argv;
    const char *const *environment;
};

static int spawn_executable(void *ctx, pid_t *pid)
{
    const struct spawn_request *request = ctx;
    int rc = posix_spawnp(pid, request->executable, request->actions, request->attributes,
                          (char *const *)request->argv, (char *const *)request->environment);

    if (rc != 0)
        *pid = 0;
    return rc;
}

/* Returns 0 or an errno value. */
static int start_child(const struct process_host *host, const struct real_launch *launch,
                       const struct inherited *inherited, struct real_process *process)
{
    const char *argv[REAL_ARGUMENTS_MAX + 2] = {"disque-server"};
    const char *parent = getenv("TMPDIR");
    [[gnu::cleanup(buffer_fini)]] struct buffer directory = {0};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t no_signals;
    sigset_t all_signals;

    memcpy(argv + 1, launch->arguments, sizeof(launch->arguments));

    /* The path must stay valid when the process has entered the directory. */
    buffer_printf(&directory, REAL_DIRECTORY_VARIABLE "=%s/mockd-real-XXXXXX",
                  parent != NULL && parent[0] == '/' ? parent : "/tmp");

    /* Before glibc 2.34, the library's dlsym is in libdl, which Disque may not link. Later versions and musl
     * accept that name too. */
    static_assert(REAL_LIBRARY_FD == 5, "update LD_PRELOAD");
    const char *environment[] = {"LD_PRELOAD=/proc/self/fd/5 libdl.so.2",
                                 "JE_MALLOC_CONF=zero:true", /* see malloc in preload/system.c */
                                 "TZ=UTC0", directory.data, NULL};

    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, inherited->input, REAL_INPUT_FD);
    posix_spawn_file_actions_adddup2(&actions, inherited->output, REAL_OUTPUT_FD);
    posix_spawn_file_actions_adddup2(&actions, inherited->library, REAL_LIBRARY_FD);
    posix_spawn_file_actions_adddup2(&actions, inherited->errors, STDERR_FILENO);
    for (int fd = STDIN_FILENO; fd <= STDOUT_FILENO; fd++)
        posix_spawn_file_actions_addopen(&actions, fd, "/dev/null", O_RDWR, 0);

    /* In a group of its own, the process survives a signal to the test's group, and can remove its files. */
    sigemptyset(&no_signals);
    sigfillset(&all_signals);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &no_signals);
    posix_spawnattr_setsigdefault(&attributes, &all_signals);
    posix_spawnattr_setflags(&attributes,
                             POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);

    struct spawn_request request = {host->executable, &actions, &attributes, argv, environment};
    int rc = process->has_keeper ? keeper_start(spawn_executable, &request, &process->child)
                                 : spawn_executable(&request, &process->child);

    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    return rc;
}

static void end_process(struct real_process *process)
{
    if (process->owner == getpid()) {
        /* This comes first, so that the process can finish the removal if the host is killed meanwhile. */
        if (process->directory.size > 0)
            directory_remove(process->directory.data);

        /* A keeper's process kills itself when its input is shut down. */
        syscall(SYS_shutdown, process->input, SHUT_RDWR);
        if (process->child != 0 && !process->has_keeper)
            kill(-process->child, SIGKILL);
        while (process->child != 0 && syscall(SYS_wait4, process->child, NULL, __WALL, NULL) < 0 &&
               errno == EINTR)
            continue;
    }

    close_descriptor(process->input);
    close_descriptor(process->output);
    buffer_fini(&process->directory);
    free(process);
}

static void explain_missing_library(int errors_fd, struct buffer *error)
{
    char text[400];
    ssize_t size = pread(errors_fd, text, sizeof(text), 0);

    if (size <= 0) {
        buffer_add_text(error, "it does not load a preloaded library; use a dynamically linked "
                               "disque-server for this architecture that is not setuid");
        return;
    }
    buffer_add_text(error, "it does not start with a preloaded library, but prints: ");
    text_add_printable(error, bytes_trim((struct bytes){text, (size_t)size}));
}

/* The process creates its own directory, because nothing would remove one that the host had created just
 * before it was killed. Returns false and appends the reason to `error` on failure. */
static bool receive_directory(struct real_process *process, int errors_fd, struct buffer *error)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer frame = {0};
    struct record record;
    bool has_answered = frame_receive(process->output, &frame);
    struct bytes records = buffer_bytes(&frame);

    if (!has_answered || !record_read(&records, &record))
        explain_missing_library(errors_fd, error);
    else if (record.type == YIELD_DIRECTORY)
        buffer_add_bytes(&process->directory, record.data);
    else
        buffer_add_bytes(error, record.data);

    return process->directory.size > 0;
}

/* Returns false and appends the reason to `error` on failure. */
static bool start_process(const struct process_host *host, const struct real_launch *launch,
                          struct real_process *process, struct buffer *error)
{
    struct inherited inherited = {-1, -1, -1, -1};
    int rc = open_descriptors(process, &inherited) ? start_child(host, launch, &inherited, process) : errno;

    close_descriptor(inherited.input);
    close_descriptor(inherited.output);
    close_descriptor(inherited.library);
    if (rc != 0)
        buffer_add_text(error, strerror(rc));

    bool has_started = rc == 0 && receive_directory(process, inherited.errors, error);

    close_descriptor(inherited.errors);
    if (!has_started)
        return false;

    if (!write_files(process, launch)) {
        buffer_printf(error, "cannot write to %s: %s", process->directory.data, strerror(errno));
        return false;
    }
    return true;
}

static struct real_process *spawn_process(const struct real_host *base, const struct real_launch *launch,
                                          struct buffer *error)
{
    const struct process_host *host = container_of(base, const struct process_host, base);
    struct real_process *process = xcalloc(1, sizeof(*process));

    process->owner = getpid();
    process->has_keeper = host->parentage == REAL_DETACHED;
    process->input = -1;
    process->output = -1;
    if (start_process(host, launch, process, error))
        return process;

    end_process(process);
    return NULL;
}

static bool exchange_frames(struct real_process *process, struct bytes input, struct buffer *output)
{
    return frame_send(process->input, input) && frame_receive(process->output, output);
}

static bool has_died(const struct real_process *process)
{
    char byte;

    return syscall(SYS_recvfrom, process->output, &byte, 1, MSG_PEEK | MSG_DONTWAIT, NULL, NULL) == 0;
}

void process_host_init(struct process_host *host, const char *executable, enum real_parentage parentage)
{
    *host = (struct process_host){
        .base = {.spawn = spawn_process,
                 .exchange = exchange_frames,
                 .has_died = has_died,
                 .read_file = read_file,
                 .end = end_process},
        .executable = executable,
        .parentage = parentage,
    };
}
