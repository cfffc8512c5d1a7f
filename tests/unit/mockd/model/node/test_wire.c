/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/wire.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/model/node/node.h"
#include "tests/support/cluster.h"
#include "tests/support/nodes.h"
#include "tests/support/recording.h"

#include <fnmatch.h>

enum { HEADER_SIZE = 144, FIRST_JOB_OFFSET = 152 };

static const char *const recordings[] = {
    "addjob-ackjob",        "async-fastack",   "fail",      "federation",
    "foreign-ack",          "gossip",          "handshake", "hard-reset",
    "late-replica",         "leaving-enqueue", "pause",     "requeue",
    "working-nack-enqueue",
};

/* IDs of nodes A, B and C in the recordings. */
static const char *const node_ids[] = {
    "c3d82b69f58b1baf50eea45f0b932ed1d1cace1d",
    "dc968d8c326aecd5e79a28c4f68cb16e0ce4e12d",
    "02e67dd09ff29c800098185b0c0fb63c70cbfcad",
};

/* ---- Messages recorded from real Disque nodes ---- */

static char node_letter(const char *id)
{
    for (size_t i = 0; i < ARRAY_LEN(node_ids); i++)
        if (memcmp(id, node_ids[i], NODE_ID_SIZE) == 0)
            return (char)('A' + i);
    fail_msg("unknown node %.*s", NODE_ID_SIZE, id);
    return '?';
}

/* Returns a copy of the first message whose title matches the pattern. It is valid until the test ends. */
static struct buffer load_message(const char *recording_name, const char *title_pattern)
{
    struct recording recording = recording_load(recording_name);
    struct buffer copy = {0};
    size_t index = 0;

    while (fnmatch(title_pattern, recording.messages[index].title, 0) != 0) {
        index++;
        assert_true(index < recording.count);
    }
    buffer_add_bytes(&copy, buffer_bytes(&recording.messages[index].bytes));
    free_after_test(copy.data);
    recording_fini(&recording);
    return copy;
}

/* Creates a node whose peers are the recorded nodes from `first` to `last`. */
static struct nodes *new_reader_knowing(int first, int last)
{
    struct nodes *nodes = nodes_new(1, 1);
    struct address no_address = {.bus_index = -1};
    struct node_id id = {0};

    for (int i = first; i <= last; i++) {
        memcpy(id.text, node_ids[i], NODE_ID_SIZE);
        peer_add(nodes->at[0], &id, &no_address);
    }
    return nodes;
}

static void describe_job(struct buffer *text, const struct job *job)
{
    buffer_printf(text, " %.*s state %u gc %u flags %u repl %u ttl %u", JOB_ID_SIZE, job->id.text, job->state,
                  job->gc_count, job->flags, job->repl, job->etime_s);
    buffer_printf(text, " ctime %lld delay %u retry %u nacks %u deliveries %u", (long long)job->ctime_ns,
                  job->delay_s, job->retry_s, job->nacks, job->redeliveries);
    buffer_printf(text, " %.*s ", BYTES_ARG(job_queue_name(job)));
    buffer_add_quoted(text, job_body(job), SIZE_MAX);
    NODE_SET_FOR_EACH (index, &job->holders)
        buffer_printf(text, " %c", node_letter(job_node(job)->peers[index]->id.text));
}

static void describe_jobs(struct buffer *text, const struct message *message)
{
    struct nodes *reader = new_reader_knowing(NODE_A, NODE_C);
    struct bytes jobs = buffer_bytes(&message->data);

    for (uint32_t i = 0; i < message->number; i++) {
        struct job *job = wire_read_job(reader->at[0], &jobs, 0);

        assert_non_null(job);
        if (jobs.size == 0) /* the message carries the ID of its last job */
            assert_memory_equal(message->job_id.text, job->id.text, JOB_ID_SIZE);
        describe_job(text, job);
        job_free(job);
    }
    assert_int_equal(jobs.size, 0);
    nodes_free(reader);
}

static void describe_body(struct buffer *text, const struct message *message)
{
    /* The meaning of `message->number` depends on the type. */
    static const char *const labels[MSG_IGNORED + 1] = {
        [MSG_ENQUEUE] = "delay",  [MSG_SETACK] = "holders",    [MSG_GOTACK] = "has-job",
        [MSG_NEEDJOBS] = "count", [MSG_PAUSE] = "pause-flags",
    };
    const char *label = labels[message->type] != NULL ? labels[message->type] : "unused";

    for (size_t i = 0; i < message->gossip_count; i++) {
        const struct gossip *gossip = &message->gossip[i];

        assert_int_equal(gossip->address.bus_index, -1);
        buffer_printf(text, " %c %s:%d flags %u ping %u pong %u", node_letter(gossip->id.text),
                      gossip->address.host, gossip->address.port, gossip->flags, gossip->ping_sent_ms,
                      gossip->pong_received_ms);
    }
    if (message->type == MSG_REPLJOB || message->type == MSG_YOURJOBS)
        describe_jobs(text, message);
    else if (message->data.size > 0)
        buffer_printf(text, " %s %s %u", message->data.data, label, message->number);
    else if (message->type == MSG_FAIL)
        buffer_printf(text, " %c", node_letter(message->node_id.text));
    else if (!message_is_heartbeat(message))
        buffer_printf(text, " %.*s %s %u", JOB_ID_SIZE, message->job_id.text, label, message->number);
}

/* Asserts that a recorded message decodes to `type` and to the description "SENDER:PORT flags N: BODY". */
static void assert_decodes_to(struct buffer encoded, enum message_type type, const char *description)
{
    struct message *message = wire_read_message(buffer_bytes(&encoded));
    struct buffer text = {0};

    buffer_printf(&text, "%c:%u%s flags %u:", node_letter(message->sender.text), message->sender_port,
                  message->sender_is_leaving ? " leaving" : "", message->flags);
    describe_body(&text, message);

    assert_string_equal(text.data, description);
    assert_int_equal(message->type, type);
    assert_int_equal(message->base.kind, type);
    buffer_fini(&text);
    message->base.free(&message->base);
}

TEST_NO_FIXTURE(decodes_membership_messages)
{
    assert_decodes_to(load_message("gossip", "*MEET*"), MSG_MEET,
                      "A:8650 flags 0: B 127.0.0.12:8651 flags 0 ping 0 pong 2255161002");
    assert_decodes_to(load_message("gossip", "+106 ms*PONG*"), MSG_PONG,
                      "A:8650 flags 0: B 127.0.0.12:8651 flags 0 ping 0 pong 2255161002");
    assert_decodes_to(load_message("leaving-enqueue", "*PING*"), MSG_PING,
                      "A:8650 leaving flags 0: B 127.0.0.12:8651 flags 0 ping 2255172030 pong 2255171029");
    assert_decodes_to(load_message("fail", "*PING*"), MSG_PING,
                      "B:8651 flags 0: C 127.0.0.13:8652 flags 1 ping 2255175047 pong 2255174147");
    assert_decodes_to(load_message("fail", "*FAIL*"), MSG_FAIL, "A:8650 flags 0: C");
}

/* The description of a job ends with its queue, body and holders. */
TEST_NO_FIXTURE(decodes_messages_that_carry_jobs)
{
    assert_decodes_to(
        load_message("addjob-ackjob", "*REPLJOB*"), MSG_REPLJOB,
        "A:8650 flags 0: D-c3d82b69-pVbIyPQFBRRS0nZ4uAC6usoU-003d state 0 gc 0 flags 0 repl 3 ttl 3601 "
        "ctime 1797551493956000000 delay 0 retry 60 nacks 0 deliveries 0 mail \"hello\" A B C");
    assert_decodes_to(
        load_message("async-fastack", "*REPLJOB*"), MSG_REPLJOB,
        "A:8650 flags 1: D-c3d82b69-2gwJCf4xMYjkpORwMHosrBSA-0001 state 1 gc 0 flags 0 repl 2 ttl 101 "
        "ctime 1797551494360000000 delay 30 retry 7 nacks 0 deliveries 0 mail \"\\x00\\xff\\r\\n\" A B");
    assert_decodes_to(
        load_message("federation", "*YOURJOBS*"), MSG_YOURJOBS,
        "A:8650 flags 0: D-c3d82b69-68Dd3cDe3tnCgktkpIos7GBG-05a1 state 1 gc 0 flags 3 repl 1 ttl 86401 "
        "ctime 1797551494864000000 delay 0 retry 60 nacks 0 deliveries 0 fed \"job 0\" A");
}

/* In a QUEUED message, flag 2 is MSG_INCR_NACKS and flag 4 is MSG_INCR_DELIV. */
TEST_NO_FIXTURE(decodes_messages_with_job_id_and_number)
{
    assert_decodes_to(load_message("addjob-ackjob", "*GOTJOB*"), MSG_GOTJOB,
                      "B:8651 flags 0: D-c3d82b69-pVbIyPQFBRRS0nZ4uAC6usoU-003d unused 0");
    assert_decodes_to(load_message("leaving-enqueue", "*ENQUEUE*"), MSG_ENQUEUE,
                      "A:8650 leaving flags 0: D-c3d82b69-ea/RkeOUFEWf30h9PQMT0zUY-05a1 delay 3");
    assert_decodes_to(load_message("working-nack-enqueue", "*WORKING*"), MSG_WORKING,
                      "A:8650 flags 0: D-c3d82b69-gPpPzwjjI2Jb29np6YZkpMpi-05a1 unused 0");
    assert_decodes_to(load_message("working-nack-enqueue", "*QUEUED*"), MSG_QUEUED,
                      "A:8650 flags 2: D-c3d82b69-gPpPzwjjI2Jb29np6YZkpMpi-05a1 unused 0");
    assert_decodes_to(load_message("working-nack-enqueue", "+202 ms*QUEUED*"), MSG_QUEUED,
                      "A:8650 flags 4: D-c3d82b69-gPpPzwjjI2Jb29np6YZkpMpi-05a1 unused 0");
    assert_decodes_to(load_message("requeue", "*WILLQUEUE*"), MSG_WILLQUEUE,
                      "B:8651 flags 0: D-c3d82b69-ka3xsZ209C3ubrkLi5mqqr6e-05a1 unused 0");
    assert_decodes_to(load_message("addjob-ackjob", "*SETACK*"), MSG_SETACK,
                      "A:8650 flags 0: D-c3d82b69-pVbIyPQFBRRS0nZ4uAC6usoU-003d holders 3");
    assert_decodes_to(load_message("foreign-ack", "*C -> A*GOTACK*"), MSG_GOTACK,
                      "C:8652 flags 0: D-c3d82b69-gPpPzwjjI2Jb29np6YZkpMpi-05a1 has-job 1");
    assert_decodes_to(load_message("async-fastack", "*DELJOB*"), MSG_DELJOB,
                      "A:8650 flags 0: D-c3d82b69-2gwJCf4xMYjkpORwMHosrBSA-0001 unused 0");
}

TEST_NO_FIXTURE(decodes_messages_with_queue_name_and_number)
{
    assert_decodes_to(load_message("federation", "+201 ms*NEEDJOBS*"), MSG_NEEDJOBS,
                      "B:8651 flags 0: fed count 5");
    assert_decodes_to(load_message("pause", "*PAUSE*"), MSG_PAUSE, "A:8650 flags 0: mail pause-flags 1");
}

static void assert_roundtrip(const struct recorded *recorded)
{
    struct bytes bytes = buffer_bytes(&recorded->bytes);
    struct message *message = wire_read_message(bytes);
    struct buffer encoded = {0};

    assert_int_equal(wire_message_size(bytes.data), bytes.size);
    assert_int_not_equal(message->type, MSG_IGNORED);
    wire_write_message(&encoded, message);
    if (!bytes_equal(buffer_bytes(&encoded), bytes))
        fail_msg("re-encoded message differs from the recording: %s", recorded->title);
    buffer_fini(&encoded);
    message->base.free(&message->base);
}

TEST_NO_FIXTURE(recorded_messages_round_trip)
{
    enum { RECORDED_MESSAGES = 108 };
    size_t count = 0;

    FOR_EACH_ROW (i, recordings) {
        struct recording recording = recording_load(recordings[i]);

        for (size_t k = 0; k < recording.count; k++)
            assert_roundtrip(&recording.messages[k]);
        count += recording.count;
        recording_fini(&recording);
    }
    assert_int_equal(count, RECORDED_MESSAGES);
}

/* ---- Outgoing messages ---- */

static void capture_first_repljob(void *receiver, struct bus_message *base)
{
    struct message **copy = receiver;

    if (base->kind == MSG_REPLJOB && *copy == NULL)
        *copy = container_of(base, struct message, base);
    else
        base->free(base);
}

/* Sends `requests` to node A of a three-node cluster and returns the first REPLJOB that node B receives. */
static struct message *capture_repljob(const char *requests)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 3});
    struct mockd_conn *producer = connect_client(cluster, "A");
    struct message *copy = NULL;

    bus_attach(cluster->processes[NODE_B].node->bus, NODE_B, capture_first_repljob, &copy);
    send_text(producer, requests);
    advance(cluster, COMMAND_TIME_US);
    mockd_close(producer);
    mockd_free(cluster);
    assert_non_null(copy);
    copy->on_event = NULL; /* the message outlives the ledger that it would report to */
    return copy;
}

static bool contains_sender_id(const struct message *message)
{
    return memmem(message->data.data, message->data.size, message->sender.text, NODE_ID_SIZE) != NULL;
}

/* The expected sizes match the messages that real nodes sent for the same requests in the addjob-ackjob and
 * leaving-enqueue recordings. */
TEST_NO_FIXTURE(repljob_includes_holders_and_original_delay)
{
    static const struct {
        const char *requests;
        size_t size;
        bool sender_is_holder;
        uint32_t ttl_s;
        uint32_t delay_s;
    } rows[] = {
        {.requests = "ADDJOB mail hello 1000 REPLICATE 3 RETRY 60 TTL 3600\r\n",
         .size = 365,
         .sender_is_holder = true,
         .ttl_s = 3600},
        {.requests = "CLUSTER LEAVING yes\r\nADDJOB ext x 1000 REPLICATE 2 DELAY 3 RETRY 60\r\n",
         .size = 320,
         .ttl_s = 24 * HOURS / SECONDS,
         .delay_s = 3},
    };

    FOR_EACH_ROW (i, rows) {
        struct message *message = capture_repljob(rows[i].requests);
        struct bytes jobs = buffer_bytes(&message->data);
        struct nodes *reader = nodes_new(1, 1);
        struct job *job = wire_read_job(reader->at[0], &jobs, 0);
        struct buffer bytes = {0};

        wire_write_message(&bytes, message);
        assert_int_equal(bytes.size, rows[i].size);
        assert_int_equal(contains_sender_id(message), rows[i].sender_is_holder);
        assert_int_equal(job->etime_s, rows[i].ttl_s + 1); /* a replica outlives the original by 1 s (§8.1) */
        assert_int_equal(job->delay_s, rows[i].delay_s);
        assert_int_equal(job->state, JOB_WAIT_REPL);
        assert_int_equal(job->flags, 0);
        job_free(job);
        nodes_free(reader);
        buffer_fini(&bytes);
        message->base.free(&message->base);
    }
}

TEST_NO_FIXTURE(job_decoder_skips_unknown_node_ids)
{
    struct buffer repljob = load_message("addjob-ackjob", "*REPLJOB*"); /* the job is held by A, B and C */
    struct bytes jobs = bytes_skip_prefix(buffer_bytes(&repljob), FIRST_JOB_OFFSET);
    struct nodes *reader = new_reader_knowing(NODE_B, NODE_C);
    struct job *job = wire_read_job(reader->at[0], &jobs, 0);

    assert_int_equal(node_set_size(&job->holders), 2);
    job_free(job);
    nodes_free(reader);
}

/* ---- Malformed messages ---- */

/* A message starts with the signature "DbuZ" and its size as a big-endian 32-bit integer. */
TEST_NO_FIXTURE(message_size_is_zero_for_invalid_header)
{
    assert_int_equal(wire_message_size("DbuZ\x00\x00\x00\x90"), HEADER_SIZE);
    assert_int_equal(wire_message_size("DbuZ\x00\x00\x00\x8f"), 0); /* one byte too small */
    assert_int_equal(wire_message_size("DbuZ\x00\x00\x00\x00"), 0);

    assert_int_equal(wire_message_size("DbuZ\x20\x10\x00\x00"), WIRE_SIZE_MAX);
    assert_int_equal(wire_message_size("DbuZ\x20\x10\x00\x01"), 0); /* one byte too large */
    assert_int_equal(wire_message_size("DbuZ\xff\xff\xff\xff"), 0);

    assert_int_equal(wire_message_size("DbuX\x00\x00\x00\x90"), 0); /* wrong signature */
    assert_int_equal(wire_message_size("*1\r\n$4\r\n"), 0);         /* a client's request */
}

/* Parses an exact-size heap copy of the message so that ASan detects out-of-bounds reads. */
static bool is_ignored(const char *data, size_t size)
{
    char *copy = xmemdup(data, size);
    struct message *message = wire_read_message((struct bytes){copy, size});
    enum message_type type = message->type;

    free(copy);
    message->base.free(&message->base);
    return type == MSG_IGNORED;
}

TEST_NO_FIXTURE(truncated_or_padded_message_is_ignored)
{
    FOR_EACH_ROW (i, recordings) {
        struct recording recording = recording_load(recordings[i]);

        for (size_t k = 0; k < recording.count; k++) {
            struct buffer *bytes = &recording.messages[k].bytes;

            for (size_t size = HEADER_SIZE; size < bytes->size; size++)
                assert_true(is_ignored(bytes->data, size));
            buffer_add_char(bytes, '\0');
            assert_true(is_ignored(bytes->data, bytes->size));
        }
        recording_fini(&recording);
    }
}

TEST_NO_FIXTURE(message_with_corrupt_field_is_ignored)
{
    /* Numeric fields in the first message of a recording. The offsets are those in
     * docs/internals/bus-protocol.md. */
    static const struct {
        const char *recording;
        size_t offset;
        size_t size;
    } fields[] = {
        {"handshake", .offset = 8, .size = 2},       /* version */
        {"pause", .offset = 12, .size = 2},          /* message type */
        {"gossip", .offset = 14, .size = 2},         /* gossip count */
        {"pause", .offset = 148, .size = 4},         /* queue name length */
        {"addjob-ackjob", .offset = 144, .size = 4}, /* job count */
        {"addjob-ackjob", .offset = 148, .size = 4}, /* total size of the jobs */
        {"addjob-ackjob", .offset = 152, .size = 4}, /* job length */
        {"addjob-ackjob", .offset = 224, .size = 4}, /* queue name length */
        {"addjob-ackjob", .offset = 232, .size = 4}, /* body length */
        {"addjob-ackjob", .offset = 241, .size = 4}, /* holder count */
    };

    FOR_EACH_ROW (i, fields) {
        struct buffer message = load_message(fields[i].recording, "*");
        bool is_little_endian = fields[i].offset >= FIRST_JOB_OFFSET;
        char *field = message.data + fields[i].offset;
        char *low_byte = is_little_endian ? field : field + fields[i].size - 1;
        char original = *low_byte;

        *low_byte = (char)(original - 1);
        assert_true(is_ignored(message.data, message.size));
        *low_byte = (char)(original + 1);
        assert_true(is_ignored(message.data, message.size));
        memset(field, 0xff, fields[i].size);
        assert_true(is_ignored(message.data, message.size));
    }
}

RUN_TESTS
