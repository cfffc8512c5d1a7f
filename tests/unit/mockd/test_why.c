/* SPDX-License-Identifier: MIT */
/* Tests diagnoses for truncated logs and for blocked or failed clients. See also scenarios/why. */
#include "mockd/why/why.h"

#include "mockd/why/history.h"
#include "mockd/why/why_clients.h"
#include "tests/support/oldest_job.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct fixture {
    struct mockd *cluster;
    struct mockd view; /* shallow copy of the cluster, whose log the tests truncate from the front */
    char id[41];
};

static void on_event(void *ctx, const char *line)
{
}

static void send_request(struct fixture *f, struct mockd_conn *conn, const char *request)
{
    mockd_send(conn, request, strlen(request));
    assert_int_equal(mockd_advance(f->cluster, 10000), 0);
}

/* Creates a job that is delivered twice because the first worker does not acknowledge it within RETRY. */
static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    struct mockd_conn *worker, *other;

    f->cluster = mockd_new(&(struct mockd_options){.nodes = 2, .on_event = on_event});
    worker = mockd_connect(f->cluster, "A.worker");
    other = mockd_connect(f->cluster, "A.other");
    send_request(f, worker, "GETJOB FROM q\r\n");
    send_request(f, other, "ADDJOB q body 5000 RETRY 2\r\n");
    send_request(f, other, "GETJOB FROM q\r\n");
    assert_int_equal(mockd_advance(f->cluster, 5000000), 0);
    f->view = *f->cluster;
    for (const struct log_event *event = log_events(&f->view.log, &(size_t){0}); f->id[0] == '\0'; event++)
        if (event->kind == EVENT_JOB)
            memcpy(f->id, event->job, sizeof(f->id));
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    free(f);
    return 0;
}

static void explain_job(const struct fixture *f, struct buffer *out)
{
    out->size = 0;
    assert_true(why_explain(&f->view, bytes_of(f->id), out));
}

TEST_WITH(truncated_log_keeps_diagnosis_or_reports_gap, setup, teardown, struct fixture *f)
{
    struct buffer all = {0}, out = {0};
    bool has_request = true;
    size_t count;

    explain_job(f, &all);
    assert_contains(all.data, "RETRY 2 s");
    for (const struct log_event *first = log_events(&f->view.log, &count); count > 0; first++, count--) {
        explain_job(f, &out);
        if (has_request)
            assert_string_equal(out.data, all.data);
        else
            assert_contains(out.data, " may predate the log");
        has_request &= first->kind != EVENT_REQUEST || strcmp(first->word, "ADDJOB") != 0;
        f->view.log.events.data += sizeof(*first);
        f->view.log.events.size -= sizeof(*first);
    }
    buffer_fini(&all);
    buffer_fini(&out);
}

TEST_WITH(truncated_log_reports_minimum_delivery_count, setup, teardown, struct fixture *f)
{
    struct mockd_conn *worker = mockd_connect(f->cluster, "B.worker");
    struct buffer out = {0};
    bool is_delivered = false;

    for (int i = 0; i < 2; i++) {
        send_request(f, worker, "GETJOB FROM q\r\n");
        assert_int_equal(mockd_advance(f->cluster, 5000000), 0);
    }
    f->view = *f->cluster;
    explain_job(f, &out);
    assert_contains(out.data, "delivered 4 times");

    while (!is_delivered) {
        const struct log_event *first = log_events(&f->view.log, &(size_t){0});

        is_delivered = first->kind == EVENT_JOB && strcmp(first->by, "GETJOB") == 0;
        f->view.log.events.data += sizeof(*first);
        f->view.log.events.size -= sizeof(*first);
    }
    explain_job(f, &out);
    assert_contains(out.data, "at least 3 times");
    buffer_fini(&out);
}

TEST_WITH(explain_fails_for_unknown_job, setup, teardown, struct fixture *f)
{
    struct buffer out = {0};

    f->id[3] = f->id[3] == 'a' ? 'b' : 'a';

    assert_false(why_explain(&f->view, bytes_of(f->id), &out));
}

/* Drops all events before the first request for `command`. */
static void drop_events_before(struct log *log, const char *command)
{
    const struct log_event *first;

    while (first = log_events(log, &(size_t){0}),
           first->kind != EVENT_REQUEST || strcmp(first->word, command) != 0) {
        log->events.data += sizeof(*first);
        log->events.size -= sizeof(*first);
    }
}

TEST_NO_FIXTURE(reports_fault_that_predates_log)
{
    struct fixture f = {.cluster = mockd_new(&(struct mockd_options){.nodes = 2, .on_event = on_event})};
    struct mockd_conn *worker = mockd_connect(f.cluster, "A.w");
    struct buffer out = {0};
    char id[JOB_ID_SIZE + 1];
    char request[64], expected[300];

    assert_int_equal(mockd_step(f.cluster, "hold A->B only=DELJOB", NULL), 0);
    send_request(&f, worker, "ADDJOB q body 5000 RETRY 2\r\nGETJOB FROM q\r\n");
    get_oldest_job_id(f.cluster, id);
    snprintf(request, sizeof(request), "FASTACK %s\r\n", id);
    send_request(&f, worker, request);
    send_request(&f, mockd_connect(f.cluster, "B.w"), "GETJOB FROM q\r\n");
    assert_int_equal(mockd_advance(f.cluster, 3000000), 0);
    f.view = *f.cluster;
    drop_events_before(&f.view.log, "ADDJOB");

    assert_true(why_explain(&f.view, bytes_of(id), &out));
    snprintf(expected, sizeof(expected),
             "duplicate %s in queue \"q\": A.w acknowledged the job with FASTACK, but DELJOB from A to B was "
             "blocked (a fault "
             "that predates the log), so B requeued it\n",
             id);
    assert_string_equal(out.data, expected);
    buffer_fini(&out);
    mockd_free(f.cluster);
}

/* A dropped event may be a GETJOB for the job's queue, or a PAUSE. */
TEST_NO_FIXTURE(truncated_log_claims_nothing_about_dropped_requests)
{
    static const struct {
        const char *dropped, *kept, *expected;
    } rows[] = {
        {"GETJOB NOHANG FROM q\r\n", "GETJOB NOHANG FROM other\r\n", "from \"q\" since the job was queued\n"},
        {"PAUSE q out\r\n", "GETJOB NOHANG FROM q\r\n", "no single cause"},
        {"PAUSE q out\r\n", "GETJOB FROM q\r\n", "no single cause"},
    };

    FOR_EACH_ROW (i, rows) {
        struct fixture f = {.cluster = mockd_new(&(struct mockd_options){.on_event = on_event})};
        struct mockd_conn *conn = mockd_connect(f.cluster, "A.w");
        struct buffer out = {0};

        send_request(&f, conn, rows[i].dropped);
        send_request(&f, conn, "ADDJOB q body 0\r\n");
        send_request(&f, conn, rows[i].kept);
        f.view = *f.cluster;
        drop_events_before(&f.view.log, "ADDJOB");

        assert_true(why_explain(&f.view, bytes_of(""), &out));
        assert_contains(buffer_bytes(&out).data, rows[i].expected);
        buffer_fini(&out);
        mockd_free(f.cluster);
    }
}

TEST_NO_FIXTURE(promptly_acked_job_has_no_diagnosis)
{
    struct fixture f = {.cluster = mockd_new(&(struct mockd_options){.on_event = on_event})};
    struct mockd_conn *worker = mockd_connect(f.cluster, "A.w");
    struct buffer out = {0};
    char id[JOB_ID_SIZE + 1];
    char request[64], expected[100];

    send_request(&f, worker, "ADDJOB q body 0\r\nGETJOB FROM q\r\n");
    get_oldest_job_id(f.cluster, id);
    snprintf(request, sizeof(request), "ACKJOB %s\r\n", id);
    send_request(&f, worker, request);
    f.view = *f.cluster;
    assert_true(why_explain(&f.view, bytes_of(id), &out));
    assert_int_equal(out.size, 0);

    /* Once the ADDJOB is dropped from the log, an earlier delivery cannot be ruled out. */
    drop_events_before(&f.view.log, "GETJOB");
    assert_true(why_explain(&f.view, bytes_of(id), &out));
    snprintf(expected, sizeof(expected), "unknown %s: the job may predate the log\n", id);
    assert_string_equal(out.data, expected);
    buffer_fini(&out);
    mockd_free(f.cluster);
}

/* The HTML report highlights the events that a diagnosis cites (see diagnosis.js). */
TEST_WITH(diagnosis_lists_supporting_events, setup, teardown, struct fixture *f)
{
    struct buffer out = {0}, address = {0};
    const struct job_history history = {.citations = &address};
    size_t count;
    const struct log_event *events = log_events(&f->view.log, &count),
                           *requeue =
                               log_find_first(events, events + count, FILTER(EVENT_JOB, "queued", "RETRY"));

    assert_non_null(requeue);
    history_cite(&history, requeue);
    buffer_add_text(&address, " advice=no-ack\n");
    why_explain_failures_and_jobs(&f->view, &out);

    assert_contains(out.data, ", so B requeued it\nevents ");
    assert_contains(strstr(out.data, "\nevents "), address.data);
    buffer_fini(&out);
    buffer_fini(&address);
}

TEST_WITH(diagnosis_check_requires_exact_match, setup, teardown, struct fixture *f)
{
    struct mockd_outcome outcome;
    static const struct {
        const char *kind, *diagnosis;
        int rc;
    } rows[] = {
        {"duplicate", "A.worker did not acknowledge the job within RETRY 2 s, so B requeued it", 0},
        {"lost", "A.worker did not acknowledge the job within RETRY 2 s, so B requeued it", MOCKD_FAILED},
        {"duplicate", "A.worker did not acknowledge the job within RETRY 3 s, so B requeued it",
         MOCKD_FAILED},
        {"duplicate", "A.worker did not acknowledge the job within RETRY 2 s", MOCKD_FAILED},
        {"duplicate", "A.worker did not acknowledge the job within RETRY 2 s, so B requeued it twice",
         MOCKD_FAILED},
    };

    FOR_EACH_ROW (i, rows) {
        char step[200];

        snprintf(step, sizeof(step), "check why %s %s \"%s\"", f->id, rows[i].kind, rows[i].diagnosis);
        assert_int_equal(mockd_step(f->cluster, step, &outcome), rows[i].rc);
        if (rows[i].rc != 0)
            assert_contains(outcome.actual, rows[0].diagnosis);
    }
}

TEST_NO_FIXTURE(diagnosis_check_fails_without_diagnosis)
{
    static const struct mockd_options options[] = {{.on_event = on_event}, {.on_event = NULL}};

    FOR_EACH_ROW (i, options) {
        struct mockd *cluster = mockd_new(&options[i]);
        struct mockd_outcome outcome;

        assert_int_equal(mockd_step(cluster, "check why D-unknown lost expired", &outcome), MOCKD_FAILED);
        mockd_free(cluster);
    }
}

TEST_NO_FIXTURE(lists_longest_held_job_of_each_queue)
{
    static const struct {
        const char *client, *requests;
    } workers[] = {
        {"A.mail", "ADDJOB mail x 0\r\nGETJOB FROM mail\r\n"},
        {"A.busy", "ADDJOB mail y 0\r\nGETJOB FROM mail\r\n"},
        {"A.sms", "ADDJOB sms z 0\r\nGETJOB FROM sms\r\n"},
    };
    struct mockd *cluster = mockd_new(&(struct mockd_options){.on_event = on_event});
    struct buffer out = {0};

    FOR_EACH_ROW (i, workers) {
        struct mockd_conn *conn = mockd_connect(cluster, workers[i].client);

        mockd_send(conn, workers[i].requests, strlen(workers[i].requests));
        assert_int_equal(mockd_advance(cluster, 1000000), 0);
        mockd_close(conn);
    }

    assert_true(why_explain(cluster, bytes_of(""), &out));
    assert_contains(buffer_bytes(&out).data, "A.mail received");
    assert_contains(out.data, "A.sms received");
    assert_null(strstr(out.data, "A.busy"));

    buffer_fini(&out);
    mockd_free(cluster);
}

TEST_NO_FIXTURE(redelivered_job_is_left_over_only_if_held_past_retry)
{
    static const struct {
        const char *before_redelivery, *after_redelivery;
        bool sends_nack;
        bool is_left_over;
    } rows[] = {
        {"wait 6s", "wait 5s", .is_left_over = false},
        {"wait 6s", "wait 5001ms", .is_left_over = true},
        {"wait 6s", "wait 6s", .sends_nack = true, .is_left_over = false},
        {"wait 6s\nfault A on GETJOB : execute-then reset", "wait 6s", .is_left_over = false},
    };
    static const char addjob[] = "ADDJOB mail x 0 RETRY 5\r\n";
    static const char getjob[] = "GETJOB FROM mail\r\n";

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = mockd_new(&(struct mockd_options){.on_event = on_event});
        struct mockd_conn *conn = mockd_connect(cluster, "A.w");
        struct buffer out = {0};

        mockd_send(conn, addjob, strlen(addjob));
        mockd_send(conn, getjob, strlen(getjob));
        assert_int_equal(mockd_step(cluster, rows[i].before_redelivery, NULL), 0);
        mockd_send(conn, getjob, strlen(getjob));
        assert_int_equal(mockd_advance(cluster, 0), 0);
        if (rows[i].sends_nack) {
            char id[JOB_ID_SIZE + 1], nack[64];

            get_oldest_job_id(cluster, id);
            snprintf(nack, sizeof(nack), "NACK %s\r\n", id);
            mockd_send(conn, nack, strlen(nack));
        }
        assert_int_equal(mockd_step(cluster, rows[i].after_redelivery, NULL), 0);

        assert_true(why_explain(cluster, bytes_of(""), &out));
        assert_contains(buffer_bytes(&out).data, "duplicate D-");
        assert_int_equal(strstr(out.data, "leftover D-") != NULL, rows[i].is_left_over);
        buffer_fini(&out);
        assert_int_equal(mockd_free(cluster), 0); /* fails unless the fault was triggered */
    }
}

/* ---- Client diagnoses ---- */

static void assert_client_notes(struct mockd *cluster, const char *expected)
{
    struct buffer out = {0};

    why_explain_client_problems(cluster, WHY_LIST_IDLE_WORKERS, &out);
    assert_string_equal(buffer_bytes(&out).data, expected);
    buffer_fini(&out);
}

/* Creates a three-node cluster, connects `client`, runs `step`, sends `request` and waits one second. */
static struct mockd *start_cluster(const char *step, const char *client, const char *request,
                                   struct mockd_conn **conn)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 3, .on_event = on_event});

    *conn = mockd_connect(cluster, client);
    assert_int_equal(mockd_step(cluster, step, NULL), 0);
    mockd_send(*conn, request, strlen(request));
    assert_int_equal(mockd_advance(cluster, 1000000), 0);
    return cluster;
}

TEST_NO_FIXTURE(errors_of_other_connections_are_counted_separately)
{
    static const struct {
        const char *first_requests, *step, *second_client, *second_requests, *expected;
    } cases[] = {
        {"ACKJOB x\r\n", "wait 1s", "B", "ACKJOB x\r\nACKJOB x\r\nACKJOB x\r\n",
         "(once, and 3 times on other connections)"},

        /* The second connection is also A.1, because the numbers start over. */
        {"ACKJOB x\r\nACKJOB x\r\n", "crash A\nrestart A", "A", "ACKJOB x\r\n",
         "(2 times, and once on another connection)"},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd_conn *first, *second;
        struct mockd *cluster = start_cluster("wait 1s", "A", cases[i].first_requests, &first);
        char expected[200];

        assert_int_equal(mockd_step(cluster, cases[i].step, NULL), 0);
        second = mockd_connect(cluster, cases[i].second_client);
        mockd_send(second, cases[i].second_requests, strlen(cases[i].second_requests));
        assert_int_equal(mockd_advance(cluster, 1000000), 0);

        snprintf(expected, sizeof(expected),
                 "note A.1: ACKJOB was rejected (-BADID Invalid Job ID format.) %s\n", cases[i].expected);
        assert_client_notes(cluster, expected);
        mockd_free(cluster);
    }
}

TEST_NO_FIXTURE(reports_only_errors_from_nodes)
{
    static const struct {
        const char *step, *requests, *expected;
    } cases[] = {
        {"wait 1s", "ACKJOB x\r\nACKJOB y\r\n",
         "note C.w: ACKJOB was rejected (-BADID Invalid Job ID format.) (2 times)\n"},
        {"wait 1s", "GETJOB mail\r\nADDJOB mail x 0 y\r\n",
         "note C.w: GETJOB was rejected (-ERR syntax error)\n"
         "note C.w: ADDJOB was rejected (-ERR syntax error)\n"},
        {"wait 1s", "CONFIG SET requirepass right\r\nAUTH wrong\r\nAUTH right\r\n",
         "note C.w: AUTH was rejected (-ERR invalid password)\n"},
        {"wait 1s", "CLIENT SETINFO LIB-NAME x\r\n", ""},
        {"fault C on GETJOB : error \"-ERR injected\"", "GETJOB FROM mail\r\n", ""},
        {"fault C : error \"-NOREPL Not enough reachable nodes\"", "ADDJOB mail x 0\r\n", ""},
        {"fault C : reply -OOM command not allowed", "ADDJOB mail x 0\r\n", ""},
        {"fault C : execute-then error \"-ERR injected\"", "ACKJOB x\r\n", ""},
        {"fault C : delay 1ms", "ACKJOB x\r\n",
         "note C.w: ACKJOB was rejected (-BADID Invalid Job ID format.)\n"},
        {"fault C : error \"-NOREPL Not enough reachable nodes\"",
         "ADDJOB mail x 0\r\nADDJOB mail x 0 REPLICATE 4\r\n",
         "note C.w: ADDJOB needs more replicas than there are available nodes: "
         "start more nodes or lower REPLICATE\n"},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd_conn *conn;
        struct mockd *cluster = start_cluster(cases[i].step, "C.w", cases[i].requests, &conn);

        assert_client_notes(cluster, cases[i].expected);
        mockd_close(conn);
        assert_int_equal(mockd_free(cluster), 0);
    }
}

TEST_NO_FIXTURE(blocked_addjob_reports_cause_and_fix)
{
    static const struct {
        const char *step, *cause;
    } cases[] = {
        {"crash A", "A is down: lower REPLICATE to 2"},
        {"crash A B", "A is down, and B is down: retry when more nodes are available"},
        {"freeze B", "B is frozen: lower REPLICATE to 2"},
        {"partition A | B C", "A is unreachable: lower REPLICATE to 2"},
        {"partition A B | C", "A is unreachable, and B is unreachable: add the job on A with REPLICATE 2"},
        {"partition A | B | C",
         "A is unreachable, and B is unreachable: retry when more nodes are available"},
        {"hold A->C", "A is unreachable: add the job on B"},
        {"hold C->A", "A is unreachable: add the job on B"},
        {"leave A", "A is leaving: lower REPLICATE to 2"},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd_conn *conn;
        struct mockd *cluster = start_cluster(cases[i].step, "C.w", "ADDJOB mail x 0\r\n", &conn);
        struct buffer out = {0};
        char expected[200];

        snprintf(expected, sizeof(expected), "note C.w: ADDJOB needs 3 replicas, but %s\n", cases[i].cause);
        assert_client_notes(cluster, expected);
        assert_true(why_explain(cluster, bytes_of(""), &out)); /* the job is not a leftover yet */
        assert_int_equal(out.size, 0);
        mockd_close(conn);
        assert_int_equal(mockd_advance(cluster, 1000000), 0);
        snprintf(expected, sizeof(expected), "note C.w: ADDJOB needs 3 replicas, but %s\n", cases[i].cause);
        assert_client_notes(cluster, expected);
        mockd_free(cluster);
    }
}

TEST_NO_FIXTURE(reports_node_that_rejects_replicas)
{
    static const struct {
        const char *request, *expected;
    } cases[] = {
        {"PAUSE mail in\r\n",
         "note C.w: ADDJOB needs 3 replicas, but A has paused the queue: lower REPLICATE to 2\n"},
        {"CONFIG SET maxmemory 1\r\n",
         "note C.w: ADDJOB needs 3 replicas, but A is out of memory: lower REPLICATE to 2\n"},
        {"PAUSE mail out\r\n", ""},
        {"PAUSE post in\r\n", ""},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd_conn *conn;
        struct mockd *cluster = start_cluster("heal", "A.admin", cases[i].request, &conn);

        conn = mockd_connect(cluster, "C.w");
        mockd_send(conn, "ADDJOB mail x 0\r\n", 17);
        assert_int_equal(mockd_advance(cluster, 1000000), 0);
        assert_client_notes(cluster, cases[i].expected);
        mockd_free(cluster);
    }
}

/* Node A confirms its replica before crashing, so the diagnosis must blame only node B. */
TEST_NO_FIXTURE(confirmed_replica_is_not_reported_missing)
{
    struct mockd_conn *conn;
    struct mockd *cluster = start_cluster("freeze B", "C.w", "ADDJOB mail x 0\r\n", &conn);

    assert_int_equal(mockd_step(cluster, "crash A", NULL), 0);
    assert_client_notes(cluster,
                        "note C.w: ADDJOB needs 3 replicas, but B is frozen: lower REPLICATE to 2\n");
    mockd_free(cluster);
}

TEST_NO_FIXTURE(resent_addjob_reports_lost_reply)
{
    static const struct {
        const char *step, *expected, *next; /* `next` is the name of the second connection */
    } cases[] = {
        {"fault A.shop on ADDJOB : execute-then close", "did not reach A.shop", "A.shop"},
        {"fault A.shop on ADDJOB : delay 5s", "did not reach A.shop", "A.shop.2"},
        {"fault A.shop on ADDJOB : close", NULL, NULL}, /* the first ADDJOB is never executed */
    };

    FOR_EACH_ROW (i, cases) {
        const char *request = "ADDJOB mail tea 5000\r\n";
        struct mockd_conn *conn;
        struct mockd *cluster = start_cluster(cases[i].step, "A.shop", request, &conn);
        char expected[300] = "", ids[2][41] = {0};
        size_t count;
        int found = 0;

        mockd_close(conn);
        conn = mockd_connect(cluster, "A.shop");
        mockd_send(conn, request, strlen(request));
        assert_int_equal(mockd_advance(cluster, 1000000), 0);
        for (const struct log_event *event = log_events(&cluster->log, &count), *end = event + count;
             event < end; event++)
            if (event->kind == EVENT_JOB && strcmp(event->word, "wait-repl") == 0)
                memcpy(ids[found++], event->job, 40);
        if (cases[i].expected != NULL)
            snprintf(expected, sizeof(expected),
                     "note A.shop: A's reply with %s %s (%s), and %s then added an identical job: %s\n",
                     ids[0], cases[i].expected, cases[i].step, cases[i].next, ids[1]);
        assert_client_notes(cluster, expected);
        assert_int_equal(mockd_free(cluster), 0);
    }
}

TEST_NO_FIXTURE(resend_detection_reports_its_limit)
{
    const char *request = "ADDJOB mail x 0\r\n";
    struct buffer notes = {0};
    struct mockd_conn *conn;
    struct mockd *cluster =
        start_cluster("fault A.shop on ADDJOB always : execute-then close", "A.shop", request, &conn);
    int resent_count = 0;

    for (int i = 0; i < 150; i++) {
        conn = mockd_connect(cluster, "A.shop");
        mockd_send(conn, request, strlen(request));
        assert_int_equal(mockd_advance(cluster, 10000), 0);
    }
    why_explain_client_problems(cluster, WHY_LIST_IDLE_WORKERS, &notes);

    for (const char *at = notes.data; (at = strstr(at, "identical job")) != NULL; at++)
        resent_count++;
    assert_int_equal(resent_count, 100);
    assert_contains(notes.data, "only the first 100");
    buffer_fini(&notes);
    mockd_free(cluster);
}

TEST_NO_FIXTURE(resend_detection_compares_entire_job_body)
{
    const char *requests[] = {
        "ADDJOB mail '{\"class\":\"App.Jobs.SendMail\",\"queue\":\"mail\",\"attempts\":30,\"to\":\"Ada\"}' "
        "0\r\n",
        "ADDJOB mail '{\"class\":\"App.Jobs.SendMail\",\"queue\":\"mail\",\"attempts\":30,\"to\":\"Bob\"}' "
        "0\r\n"};
    struct mockd_conn *conn;
    struct mockd *cluster =
        start_cluster("fault A.shop on ADDJOB : execute-then close", "A.shop", requests[0], &conn);

    conn = mockd_connect(cluster, "A.shop");
    mockd_send(conn, requests[1], strlen(requests[1]));
    assert_int_equal(mockd_advance(cluster, 1000000), 0);
    assert_client_notes(cluster, "");
    assert_int_equal(mockd_free(cluster), 0);
}

/* The job does not count as lost, because the producer never received its ID. */
TEST_NO_FIXTURE(unconfirmed_job_is_not_reported_lost)
{
    struct mockd_conn *conn;
    struct mockd *cluster = start_cluster("fault A.shop on ADDJOB : execute-then close", "A.shop",
                                          "ADDJOB mail tea 5000 REPLICATE 1\r\n", &conn);
    struct buffer out = {0};

    assert_int_equal(mockd_step(cluster, "crash A", NULL), 0);
    assert_true(why_explain(cluster, bytes_of(""), &out));
    assert_string_equal(buffer_bytes(&out).data, "");
    buffer_fini(&out);
    assert_int_equal(mockd_free(cluster), 0);
}

/* Whether the reply arrives does not follow from the fault's action. */
TEST_NO_FIXTURE(job_is_reported_lost_only_if_its_reply_is_cut)
{
    static const struct {
        const char *step;
        bool is_lost;
    } cases[] = {
        {"fault A.w on GETJOB : truncate 10", true},
        {"fault A.w on GETJOB : truncate 1000", false},
        {"fault A.w on GETJOB : dribble 1000 every 1h", false},
        {"fault A.w on GETJOB : delay 1h", false},
        {"fault A.w on GETJOB : crash A", true},
        {"fault A.w on GETJOB : crash B", false},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd_conn *conn;
        struct mockd *cluster = start_cluster(
            cases[i].step, "A.w", "ADDJOB mail x 0 REPLICATE 1 RETRY 0\r\nGETJOB FROM mail\r\n", &conn);
        struct buffer out = {0};

        assert_true(why_explain(cluster, bytes_of(""), &out));
        assert_int_equal(bytes_has_prefix(buffer_bytes(&out), "lost "), cases[i].is_lost);
        buffer_fini(&out);
        assert_int_equal(mockd_free(cluster), 0);
    }
}

TEST_NO_FIXTURE(lost_jobs_are_reported_after_many_others_have_completed)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.track_jobs = true, .on_event = ignore_event});
    struct buffer out = {0};
    int lost_count = 0;

    cluster->ledger->closed_jobs_max = 7 - LEDGER_LOST_JOBS_KEPT;
    assert_int_equal(mockd_step(cluster, "produce A queue=expired count=7 ttl=1s", NULL), 0);
    assert_int_equal(mockd_advance(cluster, 5000000), 0);
    assert_int_equal(mockd_step(cluster, "produce A queue=mail count=10", NULL), 0);
    assert_int_equal(mockd_step(cluster, "consume A queue=mail count=10", NULL), 0);
    assert_int_equal(mockd_step(cluster, "drain mail", NULL), 0);
    assert_int_equal(mockd_advance(cluster, 1000000), 0);

    assert_true(why_explain(cluster, bytes_of(""), &out));
    for (struct bytes rest = buffer_bytes(&out); rest.size > 0; lost_count++)
        assert_true(bytes_has_prefix(bytes_next_token(&rest, '\n'), "lost "));
    assert_int_equal(lost_count, 7);
    buffer_fini(&out);
    mockd_free(cluster);
}

TEST_NO_FIXTURE(reports_blocked_clients_and_error_replies)
{
    static const struct {
        const char *step, *request, *expected;
    } cases[] = {
        {"crash B", "GETJOB FROM mail tea\r\n",
         "note A.w: GETJOB is waiting for a job from \"mail\" or \"tea\", but no node has one queued\n"},
        {"freeze A", "PING\r\n", "note A.w: A is frozen\n"},
        {"crash B C", "CONFIG SET maxmemory 1\r\nADDJOB q x 0\r\nADDJOB q x 0\r\n",
         "note A.w: the node is out of memory: acknowledge jobs or raise maxmemory (2 times)\n"},
        {"crash B C", "CONFIG SET maxmemory 1\r\nADDJOB q x 0\r\nHELLO 3\r\n",
         "note A.w: the node is out of memory: acknowledge jobs or raise maxmemory\n"
         "note A.w: Disque does not support RESP3: set the client library's protocol version to 2\n"},
        {"leave A", "ADDJOB q x 0 REPLICATE 3\r\n",
         "note A.w: a leaving node does not store new jobs: add them on another node\n"},
        {"crash B", "ADDJOB q x 0 REPLICATE 4\r\n",
         "note A.w: ADDJOB needs more replicas than there are available nodes: start more nodes or "
         "lower REPLICATE\n"},
        /* The job body looks like an error reply but must not be diagnosed as one. */
        {"crash B", "ADDJOB q \"I'm leaving the cluster\" 0 REPLICATE 1\r\nGETJOB FROM q\r\n", ""},
        {"crash B", "PING\r\n", ""},
        {"freeze A", "", ""},
        {"crash B", "DEBUG SLEEP 5\r\nPING\r\n", "note A.w: A is frozen\n"},
        {"crash B", "HELLO 3\r\nHELLO 3\r\n",
         "note A.w: Disque does not support RESP3: set the client library's protocol version to 2 (2 "
         "times)\n"},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd_conn *conn;
        struct mockd *cluster = start_cluster(cases[i].step, "A.w", cases[i].request, &conn);

        assert_client_notes(cluster, cases[i].expected);
        mockd_free(cluster);
    }
}

/* After node A has detected that its peers are unreachable, it rejects ADDJOB immediately. */
TEST_NO_FIXTURE(rejected_addjob_lists_unavailable_nodes)
{
    static const struct {
        const char *step, *request, *unavailable, *advice;
    } cases[] = {
        {"crash C", "ADDJOB mail x 0\r\n", "C is down, and ", "lower REPLICATE to no less than 2"},
        {"crash B C", "ADDJOB mail x 0\r\n", "C is down, and B is down, and ",
         "retry when more nodes are available"},
        {"freeze C", "ADDJOB mail x 0 REPLICATE 3\r\n", "C is frozen, and ",
         "lower REPLICATE to no less than 2"},
        {"partition A B | C", "ADDJOB mail x 0\r\n", "C is unreachable, and ",
         "try another node, or lower REPLICATE to no less than 2"},
        {"partition A | B C", "ADDJOB mail x 0 REPLICATE 2\r\n",
         "C is unreachable, and B is unreachable, and ", "try another node"},
        {"crash C", "ADDJOB mail x 0 REPLICATE 4\r\n", "", "start more nodes or lower REPLICATE"},
        {"leave C", "ADDJOB mail x 0\r\n", "", "lower REPLICATE to no less than 2"},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd_conn *conn;
        struct mockd *cluster = start_cluster(cases[i].step, "A.w", "", &conn);
        char expected[200];

        assert_int_equal(mockd_advance(cluster, 20000000), 0);
        mockd_send(conn, cases[i].request, strlen(cases[i].request));
        assert_int_equal(mockd_advance(cluster, 1000000), 0);
        snprintf(expected, sizeof(expected),
                 "note A.w: %sADDJOB needs more replicas than there are available nodes: %s\n",
                 cases[i].unavailable, cases[i].advice);
        assert_client_notes(cluster, expected);
        mockd_free(cluster);
    }
}

TEST_NO_FIXTURE(note_for_blocked_getjob_mentions_holder)
{
    struct mockd_conn *conn;
    struct mockd *cluster = start_cluster("partition A | B C", "A.w", "GETJOB FROM tea mail\r\n", &conn);

    assert_int_equal(mockd_step(cluster, "produce B queue=mail count=1 replicate=1", NULL), 0);
    assert_int_equal(mockd_advance(cluster, 1000000), 0);

    assert_client_notes(
        cluster, "note A.w: GETJOB is waiting for a job from \"tea\" or \"mail\", and B has one queued\n");
    mockd_free(cluster);
}

/* The notes are written one second after the requests are sent. */
TEST_NO_FIXTURE(note_reports_requests_behind_long_getjob)
{
    static const struct {
        const char *requests;
        const char *later_step;
        bool is_reported;
    } cases[] = {
        {"GETJOB FROM sms\r\nGETJOB FROM mail\r\n", "", true},
        {"GETJOB FROM sms\r\nGETJOB FROM mail\r\n", "freeze C", false},
        {"GETJOB FROM sms\r\n", "", false},
        {"GETJOB TIMEOUT 2001 FROM sms\r\nGETJOB FROM mail\r\n", "", true},
        {"GETJOB TIMEOUT 2000 FROM sms\r\nGETJOB FROM mail\r\n", "", false},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd_conn *conn;
        struct mockd *cluster = start_cluster("wait 1s", "C.w", cases[i].requests, &conn);
        struct buffer notes = {0};

        assert_int_equal(mockd_step(cluster, cases[i].later_step, NULL), 0);
        why_explain_client_problems(cluster, WHY_LIST_IDLE_WORKERS, &notes);

        assert_contains(buffer_bytes(&notes).data, "note C.w: GETJOB is waiting");
        assert_int_equal(strstr(notes.data, "wait behind") != NULL, cases[i].is_reported);
        buffer_fini(&notes);
        mockd_free(cluster);
    }
}

TEST_NO_FIXTURE(each_blocked_client_gets_separate_note)
{
    struct mockd_conn *conn;
    struct mockd *cluster = start_cluster("crash B", "A.w", "GETJOB FROM mail\r\n", &conn);
    struct mockd_conn *other = mockd_connect(cluster, "A.v");

    mockd_send(other, "GETJOB FROM post\r\n", 18);
    assert_int_equal(mockd_advance(cluster, 1000000), 0);

    assert_client_notes(cluster,
                        "note A.w: GETJOB is waiting for a job from \"mail\", but no node has one queued\n"
                        "note A.v: GETJOB is waiting for a job from \"post\", but no node has one queued\n");
    mockd_free(cluster);
}

/* ---- Ending the log ---- */

static void count_lines(void *ctx, const char *line)
{
    ++*(int *)ctx;
}

TEST_NO_FIXTURE(no_events_are_logged_after_log_ends)
{
    int lines = 0, lines_before;
    struct mockd *cluster = mockd_new(&(struct mockd_options){.on_event = count_lines, .event_ctx = &lines});
    struct mockd_conn *conn = mockd_connect(cluster, "A.w");

    mockd_send(conn, "ADDJOB q body 0\r\n", 17);
    assert_int_equal(mockd_advance(cluster, 1000), 0);
    lines_before = lines;
    mockd_end_log(cluster);
    assert_int_equal(lines, lines_before + 2); /* the leftover job's diagnosis and the events it cites */
    assert_int_equal(mockd_step(cluster, "crash A", NULL), 0);
    mockd_free(cluster);
    assert_int_equal(lines, lines_before + 2);
}

RUN_TESTS
