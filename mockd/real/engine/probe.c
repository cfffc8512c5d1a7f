/* SPDX-License-Identifier: MIT */
#include "mockd/real/engine/probe.h"

#include "mockd/model/node/queue.h"
#include "mockd/model/node/wire.h"
#include "mockd/real/engine/files.h"
#include "mockd/real/protocol.h"

/* The values that Disque is made to store. They all differ, so that no two fields can be confused. */
#define NOW_MS INT64_C(1700000000000)
enum { DELAY_S = 11, RETRY_S = 7, TTL_S = 1000 };

struct probe {
    const struct real_host *host;
    struct real_process *process;
    struct buffer input;
    struct buffer output; /* of the latest turn */
    struct buffer *error;
};

static const struct socket_id client = {SOCKET_CLIENT, 1};

static bool start_probe(struct probe *probe, const struct real_launch *launch)
{
    const struct real_boot boot = {.process_id = 1, .no_jitter = true};

    record_write(&probe->input, (struct record){INPUT_BOOT, .data = {(const char *)&boot, sizeof(boot)}});
    probe->process = probe->host->spawn(probe->host, launch, probe->error);
    return probe->process != NULL;
}

static void end_probe(struct probe *probe)
{
    if (probe->process != NULL)
        probe->host->end(probe->process);
    buffer_fini(&probe->input);
    buffer_fini(&probe->output);
}

/* Returns false if the process has died. */
static bool run_turn(struct probe *probe, int64_t at_ms)
{
    record_write(&probe->input, (struct record){INPUT_TIME, .value = at_ms * 1000});
    probe->output.size = 0;

    bool has_answered = probe->host->exchange(probe->process, buffer_bytes(&probe->input), &probe->output);

    probe->input.size = 0;
    return has_answered;
}

/* Finds the last record of a type in the output of the latest turn. */
static bool find_record(const struct probe *probe, enum record_type type, struct record *found)
{
    struct record record;
    bool is_found = false;

    for (struct bytes rest = buffer_bytes(&probe->output); record_read(&rest, &record);) {
        if (record.type == type) {
            *found = record;
            is_found = true;
        }
    }
    return is_found;
}

static bool is_refused(const struct probe *probe)
{
    struct record refusal;

    if (!find_record(probe, YIELD_REFUSAL, &refusal))
        return false;
    buffer_add_bytes(probe->error, refusal.data);
    return true;
}

/* ---- Loading the library ---- */

/* This comes first, because an executable that ignores the library would open real ports if it were run. */
static bool check_version(struct probe *probe, struct buffer *version)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer log = {0};

    if (!start_probe(probe, &(struct real_launch){.arguments = {"--version"}}))
        return false;
    if (!run_turn(probe, NOW_MS)) {
        buffer_add_text(probe->error, "it crashed or stopped responding when run with --version");
        files_append_log_end(probe->host, probe->process, probe->error);
        return false;
    }
    if (is_refused(probe))
        return false;

    probe->host->read_file(probe->process, REAL_LOG_FILE, &log);

    struct bytes lines = buffer_bytes(&log);

    buffer_add_escaped(version, bytes_next_token(&lines, '\n'));
    return true;
}

/* ---- Reading Disque ---- */

static bool send_request(struct probe *probe, const char *request)
{
    record_write(&probe->input, (struct record){INPUT_DATA, client, .data = bytes_of(request)});
    return run_turn(probe, NOW_MS);
}

/* Checks the job in the latest turn's output, which is to be requeued in `requeue_s` seconds. */
static bool has_new_job(const struct probe *probe, enum job_state state, uint32_t delay_s, int64_t requeue_s)
{
    enum { SIZE_PREFIX = 4 };
    struct job fields = {0};
    struct record record;

    if (!find_record(probe, OUTPUT_NEW_JOB, &record))
        return false;
    if (!bytes_equal_text(wire_peek_job_queue(record.data), "probe"))
        return false;

    wire_read_job_fields(bytes_skip_prefix(record.data, SIZE_PREFIX), &fields);
    if (fields.state != state || fields.delay_s != delay_s || fields.retry_s != RETRY_S)
        return false;
    return fields.etime_s == NOW_MS / 1000 + TTL_S && record.value == NOW_MS + requeue_s * 1000;
}

static bool reads_new_jobs(struct probe *probe)
{
    if (!send_request(probe, "ADDJOB probe a 0 DELAY 11 RETRY 7 TTL 1000\r\n"))
        return false;
    if (!has_new_job(probe, JOB_ACTIVE, DELAY_S, DELAY_S))
        return false;
    if (!send_request(probe, "ADDJOB probe b 0 RETRY 7 TTL 1000\r\n"))
        return false;
    return has_new_job(probe, JOB_QUEUED, 0, RETRY_S);
}

static bool reads_queue(struct probe *probe)
{
    struct record pause;
    struct record length;

    if (!send_request(probe, "PAUSE probe out\r\n"))
        return false;
    if (!find_record(probe, OUTPUT_QUEUE_PAUSE, &pause) || !find_record(probe, OUTPUT_QUEUE_LENGTH, &length))
        return false;
    return pause.value == PAUSED_OUT && length.value == 1 && bytes_equal_text(length.data, "probe");
}

static bool sets_leaving_flag(struct probe *probe)
{
    static const char flags[] = " myself,leaving 0 0 ";
    struct record peers;

    record_write(&probe->input, (struct record){.type = INPUT_LEAVE});
    record_write(&probe->input, (struct record){.type = INPUT_ASK_PEERS});
    if (!run_turn(probe, NOW_MS) || !find_record(probe, OUTPUT_PEERS, &peers))
        return false;
    return memmem(peers.data.data, peers.data.size, flags, strlen(flags)) != NULL;
}

/* The queued job's timer is due half a second before its requeue time, and then clears a flag. */
static bool reads_job_timer(struct probe *probe)
{
    const int64_t wake_at_ms = NOW_MS + RETRY_S * INT64_C(1000) - JOB_WILLQUEUE_LEAD_MS;
    struct job fields = {0};
    struct record record;

    if (!run_turn(probe, wake_at_ms - 2) || !find_record(probe, YIELD_IDLE, &record))
        return false;
    if (record.value != wake_at_ms)
        return false;
    if (!run_turn(probe, wake_at_ms) || !find_record(probe, OUTPUT_JOB, &record))
        return false;

    wire_read_job_fields(record.data, &fields);
    return fields.state == JOB_QUEUED && fields.flags == JOB_WAS_QUEUED && fields.retry_s == RETRY_S;
}

static bool check_layout(struct probe *probe)
{
    static const struct {
        bool (*passes)(struct probe *probe);
        const char *subject;
    } checks[] = {
        {reads_new_jobs, "jobs"},
        {reads_queue, "queues"},
        {sets_leaving_flag, "nodes"},
        {reads_job_timer, "job timers"},
    };
    struct record idle;

    if (!start_probe(probe, &(struct real_launch){.arguments = {"--port", "7711"}}))
        return false;

    bool has_started = run_turn(probe, NOW_MS) && find_record(probe, YIELD_IDLE, &idle);

    if (is_refused(probe))
        return false;
    if (!has_started) {
        buffer_add_text(probe->error, "it does not start as Disque 1.0-rc1 does; its log ends with:");
        files_append_log_end(probe->host, probe->process, probe->error);
        return false;
    }

    record_write(&probe->input, (struct record){INPUT_OPEN, client, .data = bytes_of(REAL_NODE_HOST)});
    for (size_t i = 0; i < ARRAY_LEN(checks); i++) {
        if (!checks[i].passes(probe)) {
            buffer_printf(probe->error,
                          "its %s have another layout than in Disque 1.0-rc1; use an unmodified build",
                          checks[i].subject);
            return false;
        }
    }
    return true;
}

bool probe_executable(const struct real_host *host, struct buffer *version, struct buffer *error)
{
    struct probe first = {.host = host, .error = error};
    [[gnu::cleanup(end_probe)]] struct probe second = first;
    bool has_loaded = check_version(&first, version);

    end_probe(&first);
    if (!has_loaded)
        return false;
    return check_layout(&second);
}
