/* SPDX-License-Identifier: MIT */
/* Each program has a supervisor, a process that adopts what the program leaves behind and kills it. The
 * supervisor gets SIGTERM when scn ends, for whatever reason. */
#include "scenarios/scn/runner/subprocess.h"

#include "scenarios/scn/runner/process_pool.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    LEAVE_MS = 200,            /* in which processes that the program has left may end by themselves */
    KILL_EVERY_MS = 10,        /* how often the others are killed: they may start more */
    KILLS_MAX = 500,           /* then the supervisor gives up */
    OUTPUT_MAX_BYTES = 1 << 16 /* how much of what a program prints is kept */
};

extern char **environ;

/* ---- The supervisor ---- */

/* Reaps the children that have ended. Returns true if others are left. */
static bool has_children(void)
{
    pid_t pid;

    do
        pid = waitpid(-1, NULL, WNOHANG);
    while (pid > 0);
    return pid == 0;
}

static FILE *open_thread_file(int process, int thread, const char *name)
{
    char path[64];

    snprintf(path, sizeof(path), "/proc/%d/task/%d/%s", process, thread, name);
    return fopen(path, "re");
}

static void kill_children(void)
{
    FILE *children = open_thread_file(getpid(), getpid(), "children");
    int pid;

    while (children != NULL && fscanf(children, "%d", &pid) == 1)
        kill(pid, SIGKILL);
    if (children != NULL)
        fclose(children);
}

static int wait_for_signal(const sigset_t *signals, int timeout_ms)
{
    return sigtimedwait(signals, NULL, &(struct timespec){.tv_nsec = timeout_ms * 1000000L});
}

/* Unless the program was killed, those that it has left may end by themselves. */
static void end_children(const sigset_t *signals, bool is_killed)
{
    while (!is_killed && has_children() && wait_for_signal(signals, LEAVE_MS) == SIGCHLD)
        ;
    for (int i = 0; i < KILLS_MAX && has_children(); i++) {
        kill_children();
        wait_for_signal(signals, KILL_EVERY_MS);
    }
}

int subprocess_spawn(char *const *argv, int output_fd, int error_fd, pid_t *pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;
    int error;

    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes,
                             POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    if (output_fd >= 0) {
        posix_spawn_file_actions_adddup2(&files, output_fd, STDOUT_FILENO);
        posix_spawn_file_actions_adddup2(&files, error_fd, STDERR_FILENO);
    }
    error = posix_spawnp(pid, argv[0], &files, &attributes, argv, environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attributes);
    return error;
}

/* Runs the program to its end, or to a SIGTERM. All signals are blocked: SIGINT, SIGHUP and SIGQUIT, which a
 * terminal sends to this process too, end scn, and then SIGTERM comes. */
static struct exit_info supervise(char *const *argv, int output_fd, pid_t parent)
{
    struct exit_info ending = {0};
    bool is_killed = false;
    sigset_t signals;
    pid_t pid;

    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGTERM);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent)
        return ending;
    ending.error = subprocess_spawn(argv, output_fd, output_fd, &pid);
    if (ending.error != 0)
        return ending;
    while (!is_killed && waitpid(pid, &ending.status, WNOHANG) == 0)
        is_killed = sigwaitinfo(&signals, NULL) == SIGTERM;
    end_children(&signals, is_killed);
    return ending;
}

/* Closes the files of scn but this one. Else a connection that the parent closes would stay open. The others
 * are for the program. */
static void close_inherited(int kept)
{
    DIR *files = opendir("/proc/self/fd");
    struct dirent *entry;

    while (files != NULL && (entry = readdir(files)) != NULL) {
        int fd = atoi(entry->d_name);

        if (fd != dirfd(files) && fd != kept && fcntl(fd, F_GETFD) == FD_CLOEXEC)
            close(fd);
    }
    if (files != NULL)
        closedir(files);
}

/* ---- The program ---- */

int subprocess_start(struct subprocess *program, char *const *argv, bool shows_output)
{
    int outputs[2] = {-1, -1};
    sigset_t all, earlier;
    pid_t parent = getpid();

    if (!shows_output && pipe2(outputs, O_CLOEXEC) != 0)
        return errno;
    if (program->exit_info == NULL)
        program->exit_info = shared_new(sizeof(*program->exit_info));
    *program->exit_info = (struct exit_info){.error = ECHILD}; /* if the supervisor is killed */
    fflush(NULL);
    sigfillset(&all); /* else subprocess_kill could end the supervisor before it is ready */
    sigprocmask(SIG_BLOCK, &all, &earlier);
    program->supervisor = fork();
    if (program->supervisor != 0)
        sigprocmask(SIG_SETMASK, &earlier, NULL);
    if (program->supervisor < 0)
        return errno;
    if (program->supervisor == 0) {
        close_inherited(outputs[1]);
        *program->exit_info = supervise(argv, outputs[1], parent);
        program->exit_info->done = true;
        exit(0);
    }
    if (!shows_output) {
        close(outputs[1]);
        fcntl(outputs[0], F_SETFL, O_NONBLOCK);
    }
    program->output_fd = outputs[0];
    program->output.size = 0;
    return 0;
}

static void read_output(struct subprocess *program)
{
    ssize_t size;

    while (program->output_fd >= 0 &&
           (size = read(program->output_fd, buffer_reserve(&program->output, 4096), 4096)) > 0) {
        program->output.size += (size_t)size;
        if (program->output.size > 2 * OUTPUT_MAX_BYTES)
            buffer_consume(&program->output, program->output.size - OUTPUT_MAX_BYTES);
    }
}

bool subprocess_has_exited(struct subprocess *program)
{
    read_output(program);
    if (!program->exit_info->done && waitpid(program->supervisor, NULL, WNOHANG) == 0)
        return false;
    waitpid(program->supervisor, NULL, 0); /* only once it has ended, all is written */
    read_output(program);
    if (program->output_fd >= 0)
        close(program->output_fd);
    program->supervisor = 0;
    return true;
}

static void observe_thread(int process, int thread, struct cpu_usage *activity)
{
    FILE *stat = open_thread_file(process, thread, "stat");
    FILE *children = open_thread_file(process, thread, "children");
    unsigned long user, system;
    char state;
    int child;

    if (stat != NULL && fscanf(stat, "%*d (%*[^)]) %c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %lu %lu",
                               &state, &user, &system) == 3) {
        activity->is_ready |= state == 'R' || state == 'D';
        activity->ran_us += (int64_t)(user + system) * 1000000 / sysconf(_SC_CLK_TCK);
    }
    while (children != NULL && fscanf(children, "%d", &child) == 1)
        subprocess_observe(child, activity);
    if (stat != NULL)
        fclose(stat);
    if (children != NULL)
        fclose(children);
}

void subprocess_observe(pid_t process, struct cpu_usage *activity)
{
    char path[64];
    struct dirent *thread;
    DIR *threads;

    snprintf(path, sizeof(path), "/proc/%d/task", (int)process);
    threads = opendir(path);
    while (threads != NULL && (thread = readdir(threads)) != NULL)
        if (thread->d_name[0] != '.')
            observe_thread(process, atoi(thread->d_name), activity);
    if (threads != NULL)
        closedir(threads);
}

void subprocess_kill(const struct subprocess *program)
{
    kill(program->supervisor, SIGTERM);
}

void subprocess_fini(struct subprocess *program)
{
    if (program->supervisor > 0) {
        subprocess_kill(program);
        waitid(P_PID, (id_t)program->supervisor, &(siginfo_t){0}, WEXITED | WNOWAIT);
        subprocess_has_exited(program);
    }
    if (program->exit_info != NULL)
        munmap(program->exit_info, sizeof(*program->exit_info));
    program->exit_info = NULL;
    buffer_fini(&program->output);
}

/* ---- The arguments ---- */

static char *fill_in(const struct vars *places, const char *word, struct arena *arena)
{
    struct buffer out = {0};

    while (*word != '\0') {
        const char *end = *word == '{' ? strchr(word, '}') : NULL;
        struct bytes address;

        if (end != NULL && vars_get(places, (struct bytes){word + 1, (size_t)(end - word - 1)}, &address)) {
            buffer_add_bytes(&out, address);
            word = end + 1;
        } else {
            buffer_add_char(&out, *word++);
        }
    }
    return (char *)arena_take(arena, &out).data;
}

char **subprocess_expand(const struct vars *places, char *const *argv, struct arena *arena)
{
    size_t count = 0;
    char **filled;

    while (argv[count] != NULL)
        count++;
    filled = arena_new(arena, count + 1, sizeof(*filled));
    for (size_t i = 0; i < count; i++)
        filled[i] = fill_in(places, argv[i], arena);
    return filled;
}
