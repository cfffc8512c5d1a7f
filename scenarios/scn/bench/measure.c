/* SPDX-License-Identifier: MIT */
/* The cost of strlen, memcpy and malloc depends on addresses, so counts only repeat if the memory layout
 * does. The child therefore gets a fixed environment, aligns its stack, and reads the scenario from standard
 * input, which keeps the path off the heap. */
#include "scenarios/scn/bench/measure.h"

#include "scenarios/scn/runner/files.h"
#include "scenarios/scn/runner/meter.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdalign.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { EXIT_NOT_FOUND = 127 };

struct bench_run {
    struct run run; /* must be first: on_step casts the pointer */
    struct line_cost *lines;
    int line; /* of the step in progress */
};

static void on_step(struct run *run, const struct step *step)
{
    struct bench_run *bench = (struct bench_run *)run;

    meter_report(bench->line);
    bench->line = step->line;
    bench->lines[step->line].hits++;
}

/* Runs the scenario and fills in hits and jobs. Reports a failure as `scn run` does. */
static bool run_once(struct measurement *result, const struct scenario *scenario,
                     const struct measure_options *options)
{
    struct bench_run bench = {.run = {.on_step = on_step, .client_option = options->client_option}};
    struct report report = {.out = stdout, .is_quiet = true, .uses_libevent = options->uses_libevent};
    struct mockd_options cluster = scenario->cluster;
    struct buffer error = {0};
    struct target *target = NULL;
    bool has_passed = false;

    cluster.seed = cluster.seed > 0 ? cluster.seed : 1;
    report_start(&report, scenario, cluster.seed);
    if (scenario->error.size == 0)
        target = target_mock_new(&cluster, options->uses_libevent, &error);
    if (target == NULL) {
        report_add(&report, scenario, NULL, RESULT_FAILED,
                   error.size > 0 ? error.data : scenario->error.data);
    } else {
        bench.lines =
            xcalloc((size_t)scenario->steps[scenario->step_count - 1].line + 1, sizeof(*bench.lines));
        has_passed = run_scenario(&bench.run, scenario, target);
        result->lines = bench.lines;
        result->jobs = bench.run.jobs_got > bench.run.jobs_added ? bench.run.jobs_got : bench.run.jobs_added;
        meter_report(bench.line);
        report_run(&report, &bench.run);
        run_fini(&bench.run);
    }
    target_free(target);
    buffer_fini(&report.hint);
    buffer_fini(&error);
    return has_passed;
}

int measure_child(const char *transport, const char *option)
{
    alignas(4096) char aligned_option[4096]; /* also aligns every frame below this one */
    struct measure_options options = {.client_option = aligned_option,
                                      .uses_libevent = strcmp(transport, "libevent") == 0};
    struct measurement unused;

    COUNTED((void)0); /* reported as line 0: the cost of one probe */
    meter_report(0);
    snprintf(aligned_option, sizeof(aligned_option), "%s", option);
    return run_once(&unused, load_scenario("/dev/stdin"), &options) ? EXIT_PASSED : EXIT_FAILED;
}

/* In a forked process: replaces it with this program under callgrind. All output goes to `log_fd`. */
static void exec_child(const struct scenario *scenario, const struct measure_options *options, int log_fd)
{
    /* Bind symbols at startup, and make glibc choose the same string functions on every x86-64. */
    char *environment[] = {"LD_BIND_NOW=1",
                           "GLIBC_TUNABLES=glibc.cpu.hwcaps=-AVX2,-ERMS,-AVX_Fast_Unaligned_Load", NULL};
    char *self = realpath("/proc/self/exe", NULL);
    FILE *source = tmpfile();
    struct buffer out_file = {0};

    buffer_printf(&out_file, "--callgrind-out-file=%s", options->profile);
    dup2(log_fd, STDOUT_FILENO);
    dup2(log_fd, STDERR_FILENO);
    if (self == NULL || source == NULL ||
        fwrite(scenario->source.data, scenario->source.size, 1, source) != 1 || fflush(source) != 0 ||
        dup2(fileno(source), STDIN_FILENO) < 0) {
        perror("scn");
        _exit(EXIT_INVALID);
    }
    execvpe("valgrind",
            (char *[]){"valgrind", "--tool=callgrind", "--command-line-only=yes", "--quiet", "--vgdb=no",
                       "--collect-atstart=no", out_file.data, self, "bench", MEASURE_CHILD,
                       options->uses_libevent ? "libevent" : "memory",
                       (char *)(uintptr_t)options->client_option, NULL},
            environment);
    _exit(EXIT_NOT_FOUND);
}

/* Reads what meter_report wrote, and subtracts the cost of the probes. The last lines of the log are kept in
 * `tail`, in case the child fails. */
static void read_log(FILE *log, struct measurement *result, int last_line, struct buffer *tail)
{
    char text[1000];
    int line = 0;
    int64_t probes = 0, probe_cost = 0, previous = 0, total;

    while (fgets(text, sizeof(text), log) != NULL) {
        if (sscanf(text, "**%*d** line %d probes %" SCNd64, &line, &probes) == 2) {
            tail->size = 0;
        } else if (sscanf(text, "events-1: %" SCNd64, &total) == 1 && line >= 0 && line <= last_line) {
            probe_cost = line == 0 ? total : probe_cost;
            result->lines[line].instructions += total - previous - probes * probe_cost;
            result->instructions += total - previous - probes * probe_cost;
            previous = total;
        }
        buffer_add_text(tail, text);
    }
}

int measure(struct measurement *result, const struct scenario *scenario,
            const struct measure_options *options)
{
    struct buffer tail = {0}, shown = {0};
    int ends[2], status = -1;
    FILE *log;
    pid_t pid;

    if (!run_once(result, scenario, options))
        return EXIT_FAILED;
    fflush(stdout);
    if (pipe2(ends, O_CLOEXEC) != 0 || (log = fdopen(ends[0], "r")) == NULL || (pid = fork()) < 0) {
        perror("scn");
        return EXIT_INVALID;
    }
    if (pid == 0)
        exec_child(scenario, options, ends[1]);
    close(ends[1]);
    read_log(log, result, scenario->steps[scenario->step_count - 1].line, &tail);
    fclose(log);
    waitpid(pid, &status, 0);
    text_add_lines(&shown, buffer_bytes(&tail), 10, "    ");
    if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_NOT_FOUND)
        fputs("scn: bench needs valgrind, which is not in PATH. Install it: apt-get install valgrind\n",
              stderr);
    else if (status != 0)
        fprintf(stderr, "scn: valgrind failed on %s:\n%s\n", scenario->path, buffer_bytes(&shown).data);
    else if (result->instructions == 0)
        fprintf(stderr, "scn: nothing was counted in %s: only `client` steps and their calls are measured\n",
                scenario->path);
    buffer_fini(&tail);
    buffer_fini(&shown);
    return status == 0 && result->instructions > 0 ? EXIT_PASSED : EXIT_INVALID;
}
