/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_JOB_ID_H
#define MOCKD_MODEL_NODE_JOB_ID_H

#include "mockd/base/bytes.h"
#include "mockd/model/sim/rng.h"

#define JOB_ID_SIZE      40
#define NODE_ID_SIZE     40
#define NODE_PREFIX_SIZE 8

/* Position of the random characters in a job ID. */
enum { JOB_ID_RANDOM_OFFSET = 11, JOB_ID_RANDOM_SIZE = 24 };

/* A job ID of the form D-PPPPPPPP-RRRRRRRRRRRRRRRRRRRRRRRR-TTTT (§4), not NUL-terminated. P is a prefix of
 * the creating node's ID, R is random, and T is the TTL in minutes, in hexadecimal. */
struct job_id {
    char text[JOB_ID_SIZE];
};

/* A node ID, stored as a NUL-terminated string of 40 hexadecimal digits. */
struct node_id {
    char text[NODE_ID_SIZE + 1];
};

struct node_id node_id_new(struct rng *rng);

/* Generates a node ID that is unique even across processes with the same seed, provided that `salt` is
 * nonzero. The first three characters do not depend on the salt, so that HELLO and CLUSTER NODES list this
 * process's nodes in the same order on every run. */
struct node_id node_id_new_salted(struct rng *rng, uint64_t salt);

struct job_id job_id_new(struct rng *rng, const struct node_id *creator, int64_t ttl_s, bool at_most_once);

/* Parses a job ID, or returns false. As in Disque, only the length, prefix and dashes are validated. */
bool job_id_parse(struct bytes bytes, struct job_id *id);

/* Parses the first job ID in `text`, and advances `text` past it. Returns false if there is none. */
bool job_id_find_next(struct bytes *text, struct job_id *id);

/* Returns the TTL encoded in the ID. Invalid hexadecimal digits are treated as 0. */
unsigned job_id_ttl_minutes(const struct job_id *id);

/* Returns true if the ID's TTL field is odd, which denotes at-least-once delivery. */
bool job_id_is_at_least_once(const struct job_id *id);

static inline struct bytes job_id_bytes(const struct job_id *id)
{
    return (struct bytes){id->text, JOB_ID_SIZE};
}

#endif
