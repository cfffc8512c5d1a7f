/* SPDX-License-Identifier: MIT */
#ifndef TESTS_BENCH_COUNTERS_DICT_COUNTER_H
#define TESTS_BENCH_COUNTERS_DICT_COUNTER_H

/* What the counters that ours is compared with have in common: a Python dict, in C. It finds its keys by a
 * hash and lists them in the order of their creation. */

#include "client/base/counter.h"

struct dict_key {
    uint64_t name;
    bool is_dropped;
    uint32_t next; /* the index of the next key in the same bucket */
    size_t count;
    int64_t *times; /* of the lists only: when each of them was counted */
    size_t capacity;
};

struct disq_counter {
    int64_t window_us;
    int64_t now_us; /* the latest time seen */
    struct dict_key *keys;
    uint32_t size; /* dropped keys included */
    uint32_t live;
    uint32_t capacity;
    uint32_t *buckets;     /* the index of the latest key of each */
    struct dict_key *best; /* of the counter without expiry only */
};

/* Each of these counters has its own: moves time on, and drops what has left the window. */
void dict_counter_expire(struct disq_counter *counter, int64_t now_us);

/* The key, or NULL. */
struct dict_key *dict_find(const struct disq_counter *counter, const char *prefix);

/* A new key, with a count of 0. NULL: out of memory. Keys may have moved. */
struct dict_key *dict_make(struct disq_counter *counter, const char *prefix);

void dict_drop(struct disq_counter *counter, struct dict_key *key);

/* The key created after this one, or the first one (NULL). NULL: there is none. */
struct dict_key *dict_next(const struct disq_counter *counter, const struct dict_key *key);

/* Writes the key and its count. False if key is NULL. */
bool dict_write(const struct dict_key *key, struct disq_origin *origin);

/* Of the lists only, whose two versions differ in it: the index at which a new time is inserted. */
size_t list_counter_place(const int64_t *times, size_t count, int64_t now_us);

#endif
