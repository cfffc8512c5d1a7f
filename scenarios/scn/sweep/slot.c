/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/slot.h"

#include "scenarios/scn/sweep/cause.h"
#include "scenarios/scn/sweep/verdict.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

#define CHECK_US    100000  /* how often a run is checked */
#define SLOW_US     100000  /* a run is slow after twice its usual time plus this */
#define WAITING_US  1000000 /* a run only waits if it does nothing new for twice its usual time plus this */
#define IDLE_US     250000  /* likewise with a real server, if it has not used a processor for so long */
#define BUSY_FACTOR 2       /* how much longer a run with a real server may take on a busy machine */
#define COMPUTES_US 5000000 /* it may use processors for five times as long as usual, plus this */
#define JUMP_US     120000000
#define ENDLESS_US  60000000 /* a run ends after ten times its usual time plus this, whatever it does */

/* Clients may send these again and again while they wait in vain. */
#define IDLE "GETJOB,HELLO,PING,INFO"

/* How much the page of --html has of each run. */
enum {
    PRINTED_MAX = 4000,      /* bytes at the end of what the test prints */
    SAID_AFTER_FAILURE = 40, /* requests after the fault */
    SAID_AFTER = 12,         /* the same, if the run has not failed */
};

/* ---- The begin ---- */

static bool start_test(struct sweep *sweep, struct slot *slot)
{
    struct arena arena = {0};
    char url[64];
    int rc;

    setenv("DISQUE_NODES", slot->server.nodes.data, true);
    setenv("DISQUE_CONTROL", slot->server.control, true);
    setenv("DISQUE_CLUSTER", sweep->options.cluster, true);
    setenv("SCN_FAULT", slot->trial->title, true);
    setenv("COLUMNS", "160", false); /* pytest cuts errors at this width; its default is 80 */
    setenv("NO_COLOR", "1", false);  /* Vitest colours its errors in CI, and in a pipe too */
    if (sweep->options.spawn != NULL) {
        snprintf(url, sizeof(url), "redis://%s", slot->server.nodes.data);
        setenv("REDIS_URL", url, true);
    }
    rc = subprocess_start(&slot->test, subprocess_expand(&slot->server.placeholders, sweep->argv, &arena),
                          sweep->shows_all);
    if (rc != 0)
        buffer_printf(&sweep->error, "cannot start another process: %s", strerror(rc));
    arena_fini(&arena);
    return rc == 0;
}

bool slot_start(struct sweep *sweep, struct slot *slot, struct trial *trial)
{
    int64_t now = real_now_us();

    *slot = (struct slot){.server = slot->server,
                          .test = slot->test,
                          .trial = trial,
                          .start_us = now,
                          .checked_us = now,
                          .worked_at_us = now};
    if (!server_new_cluster(&slot->server, sweep->options.cluster, trial->step) || !start_test(sweep, slot))
        slot->trial = NULL;
    return slot->trial != NULL;
}

/* ---- The result ---- */

/* What the test says. */
static enum trial_result judge_ending(const struct slot *slot, int status, struct buffer *why)
{
    if (slot->is_late) {
        buffer_add_text(why, slot->is_endless ? "still busy after " : "still running after ");
        text_add_duration(why, slot->trial->took_us);
        buffer_add_text(why,
                        slot->is_endless ? ", with far more work than usual"
                        : trial_is_open_ended(slot->trial)
                            ? ": give its connections a time limit, or the sweep a longer --timeout"
                            : " of real time: what it waits for will not come, or needs a longer --timeout");
        return TRIAL_HUNG;
    }
    if (status == 0)
        return TRIAL_PASSED;
    if (WIFSIGNALED(status))
        buffer_printf(why, "ended by signal %d, %s", WTERMSIG(status), strsignal(WTERMSIG(status)));
    else
        buffer_printf(why, "exit status %d", WEXITSTATUS(status));
    return TRIAL_FAILED;
}

/* Returns the index of the first request that a fault has hit, or the number of requests. */
static size_t find_hit(const struct value *requests)
{
    size_t i = 0;

    while (i < requests->count && value_field(&requests->items[i], "fault")->text.size == 0)
        i++;
    return i;
}

/* Only the faults of `fault` mark the request that they hit. Nobody sees whom a node that refuses connections
 * has refused. */
static bool was_hit(const struct value *requests, const struct trial *trial)
{
    return find_hit(requests) < requests->count ||
           (requests->count > 0 && !bytes_has_prefix(bytes_of(trial->step), "fault "));
}

/* True if another worker has sent anything since one was killed: a new one, or one that was there before. */
static bool was_replaced(const struct value *requests)
{
    size_t hit = find_hit(requests);

    for (size_t i = hit + 1; i < requests->count; i++)
        if (value_field(&requests->items[i], "depth")->integer > 0 &&
            value_field(&requests->items[i], "process")->integer !=
                value_field(&requests->items[hit], "process")->integer)
            return true;
    return false;
}

/* True if the test has sent the command that the fault of a real server strikes. If it has failed before, the
 * reason is another one, such as a busy machine. */
static bool has_got_there(const struct value *requests)
{
    for (size_t i = 0; i < requests->count; i++)
        if (value_field(&requests->items[i], "is-chosen")->integer != 0)
            return true;
    return false;
}

/* Asks the cluster what has happened. */
static void judge_cluster(struct sweep *sweep, struct slot *slot, struct arena *arena)
{
    struct trial *trial = slot->trial;
    struct server *server = &slot->server;
    enum trial_result result = TRIAL_PASSED;
    struct value jobs, requests, reply = {0};
    bool kills_worker = trial->fault.kind != NULL && (trial->fault.kind->where & WORKERS) != 0;

    if (!server_query(server, "jobs", arena, &jobs) || !server_query(server, "requests", arena, &requests))
        return;
    if (sweep->has_stable_baseline) /* what is wrong with the jobs explains the result, unless the test has
                                       failed */
        result = verdict_of_jobs(&sweep->jobs, &jobs,
                                 trial->failure_summary.size == 0 ? &trial->failure_summary
                                                                  : &trial->job_diagnoses);
    if (trial->job_diagnoses.size > 0)
        buffer_add_char(&trial->job_diagnoses, '\n');
    if (requests.kind != VALUE_NIL_ARRAY && !was_hit(&requests, trial) && result == TRIAL_PASSED)
        result = TRIAL_MISSED;
    if (trial->result == TRIAL_PASSED)
        trial->result = result;
    if (trial_has_failed(trial) && kills_worker && !was_replaced(&requests))
        trial->result = TRIAL_UNSUPERVISED;
    if (sweep->plan.is_real && trial->fault.command.size > 0 && !has_got_there(&requests))
        trial->result = TRIAL_MISSED;
    if (!trial_has_failed(trial) && !sweep->shows_all && sweep->options.html == NULL)
        return;
    if (server_query(server, "transcript", arena, &reply)) {
        verdict_add_transcript(&trial->transcript, &reply, sweep->shows_all ? NULL : trial->step,
                               !sweep->plan.is_real);
        if (sweep->options.html != NULL)
            verdict_add_excerpt(&trial->excerpt, &reply, trial->step,
                                trial_has_failed(trial) ? SAID_AFTER_FAILURE : SAID_AFTER);
    }
    /* The next worker is meant to ask for a job too, and each connection begins with the same greetings. */
    trial->was_resent = trial->step[0] != '\0' && !kills_worker &&
                        !bytes_have_word(bytes_of(SETUP_COMMANDS), ',', trial->victim.data) &&
                        verdict_was_resent(&reply, &sweep->transcript, trial->step);
    if (server_query(server, "why", arena, &reply))
        verdict_add_reasons(&trial->job_diagnoses, &reply, &jobs);
}

/* Says what is wrong in the words of the test, and what was wrong in the conversation. */
static void explain(struct sweep *sweep, struct trial *trial, struct bytes output)
{
    struct bytes error = cause_find_error(output, &sweep->output);

    if (trial->result == TRIAL_FAILED && error.size > 0 && trial->step[0] != '\0') {
        trial->failure_summary.size = 0;
        text_add_printable(&trial->failure_summary, error);
    }
    cause_write(trial, error);
}

static void end_trial(struct sweep *sweep, struct slot *slot)
{
    const struct exit_info *ending = slot->test.exit_info;
    struct trial *trial = slot->trial;
    struct bytes output = buffer_bytes(&slot->test.output);
    struct arena arena = {0};

    if (ending->error != 0)
        buffer_printf(&sweep->error, "cannot run %s: %s", sweep->argv[0], strerror(ending->error));
    trial->took_us = real_now_us() - slot->start_us;
    verdict_add_new_lines(&trial->output, output, &sweep->output);
    if (sweep->options.html != NULL)
        buffer_add_bytes(&trial->printed,
                         bytes_after(output, output.size > PRINTED_MAX ? output.size - PRINTED_MAX : 0));
    trial->result = judge_ending(slot, ending->status, &trial->failure_summary);
    judge_cluster(sweep, slot, &arena);
    arena_fini(&arena);
    if (trial_has_failed(trial))
        explain(sweep, trial, output);
    slot->trial = NULL;
}

/* ---- The time between ---- */

static void advance(struct slot *slot, int64_t duration_us)
{
    struct arena arena = {0};
    struct value reply;
    char line[48];

    snprintf(line, sizeof(line), "advance %" PRId64 "ms", duration_us / 1000);
    server_query(&slot->server, line, &arena, &reply);
    arena_fini(&arena);
}

/* For how long the test had run when it was last checked, without stalled_us. */
static int64_t effective_us(const struct slot *slot)
{
    return slot->checked_us - slot->start_us - slot->stalled_us;
}

/* Grows when the test does anything new: it prints, or sends a command that is not idle. */
static uint64_t measure_progress(struct slot *slot)
{
    uint64_t progress = slot->test.output.size;
    struct value requests = {0};
    struct arena arena = {0};

    server_query(&slot->server, "requests", &arena, &requests);
    for (size_t i = 0; i < requests.count; i++) {
        struct bytes command = value_field(&requests.items[i], "command")->text;

        progress += command.size > 0 && !bytes_have_word(bytes_of(IDLE), ',', command.data);
    }
    slot->has_flooded = requests.kind == VALUE_NIL_ARRAY;
    slot->is_asking = requests.count > slot->request_count;
    slot->request_count = requests.count;
    if (slot->connect_us == 0 && requests.count > 0)
        slot->connect_us = effective_us(slot);
    arena_fini(&arena);
    return progress;
}

/* Time in which the test or mockd waited for a processor does not count: the run is slow, not hung. Nor
 * does time in which scn itself could not look. But a test that asks for jobs again and again has had its
 * time. */
static void measure_delay(struct slot *slot)
{
    struct cpu_usage activity = {0};
    int64_t now = real_now_us(), passed_us = now - slot->checked_us, counts_us;

    subprocess_observe(slot->test.supervisor, &activity);
    subprocess_observe(slot->server.process, &activity);
    counts_us = activity.is_ready ? activity.ran_us - slot->ran_us : 2 * CHECK_US;
    counts_us = counts_us > 0 ? counts_us : 0; /* threads that have ended are missing */
    if (counts_us < passed_us && !slot->is_asking)
        slot->stalled_us += passed_us - counts_us;
    if (activity.is_ready || activity.ran_us - slot->ran_us > passed_us / 5)
        slot->worked_at_us = now;
    slot->ran_us = activity.ran_us;
    slot->checked_us = now;
}

/* The clock of `mockd --clock auto` stands still while no client waits for a reply. A client that sleeps
 * until a node is back would wait forever, so time passes in the clusters of slow runs, and of those in which
 * nodes refuse connections. If the run still does nothing new, time jumps by JUMP_US, and jobs whose RETRY is
 * then over come again. */
static void let_time_pass(struct slot *slot)
{
    uint64_t progress = measure_progress(slot);
    int64_t own = effective_us(slot), half_us = slot->trial->timeout_us / 2;
    int64_t real_us = slot->checked_us - slot->start_us; /* in which the test sleeps */

    if (trial_refuses_clients(slot->trial) && slot->passed_us == 0)
        slot->passed_us = real_us; /* that time was for the test to start */
    advance(slot, real_us - slot->passed_us);
    slot->passed_us = real_us;
    if (progress != slot->progress) {
        slot->progress = progress;
        slot->progress_us = own;
        slot->has_jumped = false;
    } else if (!slot->has_jumped && own - slot->progress_us > half_us && slot->server.spawn == NULL) {
        advance(slot, JUMP_US);
        slot->progress_us = own - half_us;
        slot->has_jumped = true;
    }
}

bool slot_is_busy(const struct sweep *sweep, const struct slot *slot)
{
    bool is_real = slot->server.spawn != NULL;

    if (slot->trial == NULL || (is_real && sweep->options.jobs == 1))
        return slot->trial != NULL;
    if (is_real && slot->trial->original == NULL && effective_us(slot) > sweep->baseline_us / 2 &&
        slot->checked_us - slot->worked_at_us > IDLE_US)
        return false;
    return effective_us(slot) - slot->progress_us < 2 * sweep->baseline_us + WAITING_US;
}

/* True if the test has run for so long that it may wait for time to pass. */
static bool is_slow(const struct slot *slot, int64_t baseline_us)
{
    return effective_us(slot) > 2 * baseline_us + SLOW_US;
}

/* True if time has to pass in the cluster. Nobody sees that a client was refused, so a node refuses
 * connections until each client has tried, and then for the time of the fault. */
static bool needs_time(const struct sweep *sweep, const struct slot *slot)
{
    if (trial_refuses_clients(slot->trial))
        return effective_us(slot) > 2 * sweep->connect_us;
    return slot->server.spawn == NULL && is_slow(slot, sweep->baseline_us);
}

/* True if the test has done nothing new for too long. That is known only once the run is slow, see
 * let_time_pass; a run without a fault has the time that it was given for everything, and so has one with a
 * real server. On a busy machine that gets some more, but not for ever: its failure is confirmed alone. */
static bool is_late(const struct slot *slot, int64_t baseline_us)
{
    int64_t ran_us = effective_us(slot), patience_us = slot->trial->timeout_us;

    if (slot->server.spawn != NULL)
        return ran_us > patience_us || slot->checked_us - slot->start_us > BUSY_FACTOR * patience_us;
    if (baseline_us > 0 && ran_us > 10 * baseline_us + ENDLESS_US)
        return true;
    return is_slow(slot, baseline_us) && ran_us - slot->progress_us > patience_us;
}

bool slot_is_done(struct sweep *sweep, struct slot *slot)
{
    if (subprocess_has_exited(&slot->test)) {
        end_trial(sweep, slot);
        return true;
    }
    if (slot->is_late || real_now_us() - slot->checked_us < CHECK_US)
        return false;
    measure_delay(slot);
    if (sweep->baseline_us == 0)
        measure_progress(slot);
    else if (needs_time(sweep, slot))
        let_time_pass(slot);
    slot->is_endless = sweep->baseline_us > 0 &&
                       (slot->has_flooded || (slot->server.spawn != NULL &&
                                              slot->ran_us > 5 * sweep->baseline_cpu_us + COMPUTES_US));
    slot->is_late = slot->is_endless || is_late(slot, sweep->baseline_us);
    if (slot->is_late)
        subprocess_kill(&slot->test);
    return false;
}
