/* SPDX-License-Identifier: MIT */
#ifndef TESTS_BENCH_COUNTERS_DICT_COUNTER_H
#define TESTS_BENCH_COUNTERS_DICT_COUNTER_H

/* Insertion-ordered hash table, modeled on Python's dict. It is the basis of the alternative counters that
 * the benchmarks compare with the client's counter. */

#include "client/base/counter.h"

struct dict_key {
    uint64_t name;
    bool is_dropped;
    uint32_t next; /* index of the next key in the same bucket */
    size_t count;
    int64_t *times; /* event timestamps, oldest first */
    size_t capacity;
};

struct disq_counter {
    int64_t window_us;
    int64_t now_us; /* latest timestamp seen */
    struct dict_key *keys;
    uint32_t size; /* number of entries in `keys`, including dropped keys */
    uint32_t live;
    uint32_t capacity;
    uint32_t *buckets; /* index of the first key in each hash chain */
};

/* Advances the window to `now_us` and drops expired events. Implemented by list_counter.c. */
void dict_counter_expire(struct disq_counter *counter, int64_t now_us);

/* Returns the key with this prefix, or NULL if there is none. */
struct dict_key *dict_find(const struct disq_counter *counter, const char *prefix);

/* Adds a key with a count of 0. Returns NULL if out of memory. May invalidate pointers to other keys. */
struct dict_key *dict_add(struct disq_counter *counter, const char *prefix);

void dict_drop(struct disq_counter *counter, struct dict_key *key);

/* Returns the key after `key` in insertion order, or NULL at the end. Pass NULL to get the first key. */
struct dict_key *dict_next(const struct disq_counter *counter, const struct dict_key *key);

/* Copies the key's prefix and count to *origin. Returns false if `key` is NULL. */
bool dict_key_to_origin(const struct dict_key *key, struct disq_origin *origin);

/* Returns the index at which to insert `now_us`. Implemented by append_list.c and sorted_list.c. */
size_t list_counter_insert_index(const int64_t *times, size_t count, int64_t now_us);

#endif
