/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_PROTOCOL_H
#define TESTS_SUPPORT_PROTOCOL_H

/* Builds requests in RESP, and expected replies in scenario syntax, such as [+OK, 42, "text", nil]. */

#include "tests/support/test.h"

enum { NODE_A, NODE_B, NODE_C, NODE_D };

#define RESP_REQUEST(...) encode_request((const char *const[]){__VA_ARGS__, NULL})

/* ARRAY("hits", 0) is the text ["hits", 0], and FIELDS omits the brackets. Arguments are not evaluated. */
#define ARRAY(...)  "[" #__VA_ARGS__ "]"
#define FIELDS(...) #__VA_ARGS__

/* Joins ARRAYs into a nested array. */
#define ROWS(...) join_rows((const char *const[]){__VA_ARGS__, NULL})

/* An element of the reply to `requests`. */
struct request_row {
    int conn;
    int opened_after;
    const char *node;
    const char *command;
    const char *fault; /* optional */
    const char *queue; /* optional */
};

#define REQUEST_ROW(...) format_request_row((struct request_row){__VA_ARGS__})
#define UNKNOWN_COMMAND  ""

const char *format_request_row(struct request_row row);
const char *encode_request(const char *const *words);
const char *join_rows(const char *const *rows);

/* These macros work with any fixture that provides `query` and `receive_reply`. */
#define assert_received(conn, reply)    assert_string_equal(receive_reply(conn), reply)
#define assert_query(conn, line, reply) assert_string_equal(query(conn, line), reply)
#define assert_ok(conn, line)           assert_query(conn, line, "+OK")

/* Sends a command such as ACKJOB for one job, and asserts that it took effect. */
#define apply_to_job(conn, command, id) assert_query(conn, formatted("%s %s", command, id), "1")

/* These macros assert success and return the job's ID. */
#define add_job(conn, queue) add_job_with(conn, queue, "")
#define add_job_with(conn, queue, options)                                                                   \
    parse_added_id(query(conn, formatted("ADDJOB %s body 0 %s", queue, options)))
#define fetch_job(conn, queues) parse_fetched_id(query(conn, formatted("GETJOB FROM %s", queues)))

const char *parse_added_id(const char *reply);
const char *parse_fetched_id(const char *reply);

#endif
