/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_REPLIES_H
#define TESTS_SUPPORT_REPLIES_H

/* Builds replies in RESP, for tests that play the part of a node. They are valid until the test ends. */

#include "tests/support/test.h"

/* The ID of a job from the node that node_id_of('a') identifies. `digit` is a literal from 0 to 9. */
#define JOB_ID(digit) "D-aaaaaaaa-00000000000000000000000" #digit "-05a1"

/* Returns a node ID in which every character is `letter`. */
const char *node_id_of(char letter);

const char *resp_bulk(const char *text);

/* Builds an array from elements that are already encoded. */
#define RESP_ARRAY(...) resp_array((const char *const[]){__VA_ARGS__, NULL})

const char *resp_array(const char *const *elements);

/* Returns one element of a reply to GETJOB. */
const char *job_row(const char *queue, const char *id, const char *body);

/* Builds a reply to HELLO from the node that `letter` identifies. Each other argument is a hello_row. */
#define HELLO_REPLY(letter, ...) RESP_ARRAY(":1\r\n", resp_bulk(node_id_of(letter)), __VA_ARGS__)

const char *hello_row(char letter, const char *host, const char *port, const char *priority);

#endif
