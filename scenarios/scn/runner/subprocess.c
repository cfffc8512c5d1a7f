/* SPDX-License-Identifier: MIT */
/* Each program runs under a supervisor process, which adopts and kills the program's orphaned descendants.
 * The supervisor receives SIGTERM when scn exits for any reason. */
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
    GRACE_MS = 200,            /* grace period for orphans to exit */
    KILL_INTERVAL_MS = 10,     /* interval between kill attempts, since orphans may fork */
    KILLS_MAX = 500,           /* maximum number of kill attempts */
    OUTPUT_MAX_BYTES = 1 << 16 /* amount of recent output to keep */
};

/* ---- Supervisor ---- */

/* Reaps all exited children. Returns true if any children are still running. */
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

/* Kills all remaining children. Unless the program itself is being killed, they first get a grace period. */
static void terminate_children(const sigset_t *signals, bool is_killed)
{
    while (!is_killed && has_children() && wait_for_signal(signals, GRACE_MS) == SIGCHLD)
        ;
    for (int i = 0; i < KILLS_MAX && has_children(); i++) {
        kill_children();
        wait_for_signal(signals, KILL_INTERVAL_MS);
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

/* Runs the program until it exits or the supervisor receives SIGTERM. The supervisor blocks all signals, so
 * SIGINT, SIGHUP and SIGQUIT from the terminal kill only scn, whose exit then delivers the SIGTERM. */
static struct exit_info supervise_program(char *const *argv, int output_fd, pid_t parent)
{
    struct exit_info result = {0};
    bool is_killed = false;
    sigset_t signals;
    pid_t pid;

    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGTERM);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent)
        return result;
    result.error = subprocess_spawn(argv, output_fd, output_fd, &pid);
    if (result.error != 0)
        return result;
    while (!is_killed && waitpid(pid, &result.status, WNOHANG) == 0)
        is_killed = sigwaitinfo(&signals, NULL) == SIGTERM;
    terminate_children(&signals, is_killed);
    return result;
}

/* Closes all close-on-exec descriptors except `kept`, so that the supervisor does not hold scn's connections
 * open. The remaining descriptors are inherited by the program. */
static void close_cloexec_fds(int kept)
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

/* ---- Starting and stopping programs ---- */

int subprocess_start(struct subprocess *program, char *const *argv, bool show_output)
{
    int outputs[2] = {-1, -1};
    sigset_t all, old_mask;
    pid_t parent = getpid();

    if (!show_output && pipe2(outputs, O_CLOEXEC) != 0)
        return errno;
    if (program->exit_info == NULL)
        program->exit_info = shared_memory_new(sizeof(*program->exit_info));
    *program->exit_info = (struct exit_info){.error = ECHILD}; /* reported if the supervisor is killed */
    fflush(NULL);
    sigfillset(&all); /* keep subprocess_kill from killing the supervisor during setup */
    sigprocmask(SIG_BLOCK, &all, &old_mask);
    program->supervisor = fork();
    if (program->supervisor != 0)
        sigprocmask(SIG_SETMASK, &old_mask, NULL);
    if (program->supervisor < 0)
        return errno;
    if (program->supervisor == 0) {
        close_cloexec_fds(outputs[1]);
        *program->exit_info = supervise_program(argv, outputs[1], parent);
        program->exit_info->done = true;
        exit(0);
    }
    if (!show_output) {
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
    waitpid(program->supervisor, NULL, 0); /* the output is complete only after the supervisor exits */
    read_output(program);
    if (program->output_fd >= 0)
        close(program->output_fd);
    program->supervisor = 0;
    return true;
}

static void add_thread_usage(int process, int thread, struct cpu_usage *usage)
{
    FILE *stat = open_thread_file(process, thread, "stat");
    FILE *children = open_thread_file(process, thread, "children");
    unsigned long user, system;
    char state;
    int child;

    if (stat != NULL && fscanf(stat, "%*d (%*[^)]) %c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %lu %lu",
                               &state, &user, &system) == 3) {
        usage->is_runnable |= state == 'R' || state == 'D';
        usage->cpu_time_us += (int64_t)(user + system) * 1000000 / sysconf(_SC_CLK_TCK);
    }
    while (children != NULL && fscanf(children, "%d", &child) == 1)
        subprocess_add_cpu_usage(child, usage);
    if (stat != NULL)
        fclose(stat);
    if (children != NULL)
        fclose(children);
}

void subprocess_add_cpu_usage(pid_t process, struct cpu_usage *usage)
{
    char path[64];
    struct dirent *thread;
    DIR *threads;

    snprintf(path, sizeof(path), "/proc/%d/task", (int)process);
    threads = opendir(path);
    while (threads != NULL && (thread = readdir(threads)) != NULL)
        if (thread->d_name[0] != '.')
            add_thread_usage(process, atoi(thread->d_name), usage);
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

/* ---- Placeholder expansion ---- */

static char *expand_placeholders(const struct vars *placeholders, const char *word, struct arena *arena)
{
    struct buffer out = {0};

    while (*word != '\0') {
        const char *end = *word == '{' ? strchr(word, '}') : NULL;
        struct bytes value;

        if (end != NULL &&
            vars_get(placeholders, (struct bytes){word + 1, (size_t)(end - word - 1)}, &value)) {
            buffer_add_bytes(&out, value);
            word = end + 1;
        } else {
            buffer_add_char(&out, *word++);
        }
    }
    return (char *)arena_move_buffer(arena, &out).data;
}

char **subprocess_expand_argv(const struct vars *placeholders, char *const *argv, struct arena *arena)
{
    size_t count = 0;
    char **expanded;

    while (argv[count] != NULL)
        count++;
    expanded = arena_new(arena, count + 1, sizeof(*expanded));
    for (size_t i = 0; i < count; i++)
        expanded[i] = expand_placeholders(placeholders, argv[i], arena);
    return expanded;
}
