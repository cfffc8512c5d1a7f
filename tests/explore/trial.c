/* SPDX-License-Identifier: MIT */
#include "tests/explore/trial.h"

#include "scenarios/scn/runner/process_pool.h"
#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/steps.h"

#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

static void set_verdict(struct verdict *verdict, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static void set_verdict(struct verdict *verdict, const char *name, const char *format, ...)
{
    va_list args;

    snprintf(verdict->name, sizeof(verdict->name), "%s", name);
    va_start(args, format);
    vsnprintf(verdict->title, sizeof(verdict->title), format, args);
    va_end(args);
}

/* ---- Naming a failure ---- */

/* Failures that are known by a word of what the step expected, or of its error. The first that matches
 * counts. */
static const struct {
    const char *step;
    const char *word;
    const char *name;
    const char *title;
} known[] = {
    {"check", "imported-ack-lost=", "ack-lost", "A node has forgotten the ACK of an imported job."},
    {"check", "lost=", "job-lost", "A job is lost."},
    {"check", "unexpected=", "job-unexpected", "A job is delivered that nobody has added."},
    {"check", "at-most-once=", "delivered-twice", "A job with RETRY 0 is delivered twice."},
    {"check", "resurrected=", "job-resurrected", "A job is delivered again after its ACKJOB."},
    {"check", "duplicates=", "job-duplicated", "A job is delivered twice in a cluster without faults."},
    {"settle", "no job left", "job-left", "After its faults a job is never delivered."},
    {"settle", "know every other", "nodes-apart", "After its faults the nodes do not find each other."},
    {"settle", "", "not-settled", "After its faults the cluster does not come to rest."},
    {"", "the call timed out", "call-endless", "A call of the client library does not end."},
    {"", "livelock", "cluster-stuck", "The nodes never stop working at one instant of time."},
    {"", "of real time", "too-slow", "A scenario of a few steps takes very long."},
};

/* "A> GETJOB FROM q" is about GETJOB, and so is a later "A<". */
static struct bytes command_of(const struct run *run, const struct step *step)
{
    const struct step *at = step;
    struct bytes command = {"", 0};

    for (; at >= run->scenario->steps && command.size == 0; at--) {
        struct cursor cursor = {.at = at->source.data, .end = at->source.data + at->source.size};

        if (at->kind->subject != step->kind->subject || at->client != step->client)
            continue;
        cursor_take_word(&cursor);
        command = cursor_take_word(&cursor);
    }
    return command;
}

/* What is wrong with a reply: the code of an error, the key whose value is another one, or the type. */
static struct bytes wrong_part(const struct failure *failure)
{
    static const struct {
        const char *begins;
        const char *type;
    } types[] = {{"[", "array"}, {"\"", "string"}, {"nil", "nil"}, {"+", "status"}};
    struct bytes got = bytes_of(failure->got);
    const char *key = strstr(failure->difference, "at [\"");

    if (key != NULL)
        return (struct bytes){key + 5, strcspn(key + 5, "\"")};
    if (got.size > 1 && (got.data[0] == '-' || got.data[0] == '!') && !is_digit(got.data[1]))
        return (struct bytes){got.data + 1, strcspn(got.data + 1, " ")};
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (bytes_has_prefix(got, types[i].begins))
            return bytes_of(types[i].type);
    return bytes_of(got.size > 0 && (is_digit(got.data[0]) || got.data[0] == '-') ? "integer" : "none");
}

static void name_failure(const struct run *run, struct verdict *verdict)
{
    const struct failure *failure = &run->failure;
    struct bytes source = failure->step->source, command, part;
    const char *why = failure->error[0] != '\0' ? failure->error : failure->expected;
    char name[sizeof(verdict->name)];

    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        if (!bytes_has_prefix(source, known[i].step) || strstr(why, known[i].word) == NULL)
            continue;
        set_verdict(verdict, known[i].name, "%s", known[i].title);
        return;
    }
    if (failure->step->kind->subject == STEP_BARE) {
        set_verdict(verdict, "step-failed", "`%.*s` fails.", (int)strcspn(source.data, " \n"), source.data);
        return;
    }
    command = command_of(run, failure->step);
    part = wrong_part(failure);
    snprintf(name, sizeof(name), "wrong-reply-%.*s-%.*s", BYTES_ARG(command), BYTES_ARG(part));
    set_verdict(verdict, name, "Wrong reply to %.*s: %.*s.", BYTES_ARG(command), BYTES_ARG(part));
}

/* ---- Running ---- */

/* FNV-1a (Fowler, Noll, Vo). */
static void add_to_hash(void *hash, const char *line)
{
    uint64_t *sum = hash;

    for (; *line != '\0'; line++)
        *sum = (*sum ^ (unsigned char)*line) * UINT64_C(0x100000001b3);
}

/* Runs the scenario once. Returns a hash of its event log. */
static uint64_t run_once(const struct scenario *scenario, int64_t timeout_us, struct verdict *verdict)
{
    struct mockd_options options = scenario->cluster;
    struct run run = {.timeout_us = timeout_us};
    struct buffer error = {0};
    struct target *target;
    uint64_t hash = 0;

    options.on_event = add_to_hash;
    options.event_ctx = &hash;
    target = target_mock_new(&options, false, &error);
    if (target == NULL)
        set_verdict(verdict, "no-cluster", "The cluster cannot start: %s", error.data);
    else if (!run_scenario(&run, scenario, target))
        name_failure(&run, verdict);
    if (target != NULL)
        run_fini(&run);
    target_free(target);
    buffer_fini(&error);
    return hash;
}

void trial_run(const struct buffer *text, int64_t timeout_us, struct verdict *verdict)
{
    struct scenario *scenario = parse_scenario("random.scn", text->data, text->size);
    uint64_t hash;

    *verdict = (struct verdict){0};
    if (scenario->error.size > 0) {
        set_verdict(verdict, "invalid", "The scenario is invalid: %.*s",
                    (int)strcspn(scenario->error.data, "\n"), scenario->error.data);
    } else {
        hash = run_once(scenario, timeout_us, verdict);
        if (verdict->name[0] == '\0' && run_once(scenario, timeout_us, verdict) != hash)
            set_verdict(verdict, "not-repeatable", "A second run with the same seed is another one.");
    }
    scenario_free(scenario);
}

/* ---- In a process of its own ---- */

/* Names a crash by what the process has written before: an assertion, or a report of a sanitizer. */
static void name_crash(FILE *said, int status, struct verdict *verdict)
{
    static const char *const marks[] = {"Assertion ", "ERROR: ", "runtime error: "};
    char line[1000], *at = NULL;

    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM) {
        set_verdict(verdict, "endless", "The simulation never returns.");
        return;
    }
    rewind(said);
    while (at == NULL && fgets(line, sizeof(line), said) != NULL)
        for (size_t i = 0; i < ARRAY_LEN(marks) && at == NULL; i++)
            at = strstr(line, marks[i]);
    if (at == NULL) {
        set_verdict(verdict, "crash", "The simulation crashes: %s.",
                    WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "it ends the process");
        return;
    }
    at[strcspn(at, "\n")] = '\0';
    if (strstr(at, " on address") != NULL)
        *strstr(at, " on address") = '\0';
    set_verdict(verdict, "crash", "The simulation crashes: %s", at);
}

void trial_run_apart(const struct buffer *scenario, struct verdict *verdict)
{
    struct verdict *shared = shared_new(sizeof(*shared));
    FILE *said = tmpfile();
    pid_t child = -1;
    int status;

    *verdict = (struct verdict){0};
    if (said != NULL)
        child = fork();
    if (child == 0) {
        process_pool_watch();
        dup2(fileno(said), STDERR_FILENO);
        trial_run(scenario, TRIAL_US, shared);
        exit(0);
    }
    if (child > 0) {
        while (waitpid(child, &status, 0) < 0 && errno == EINTR)
            ;
        *verdict = *shared;
        if (status != 0)
            name_crash(said, status, verdict);
    }
    if (said != NULL)
        fclose(said);
    munmap(shared, sizeof(*shared));
}
