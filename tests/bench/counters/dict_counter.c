/* SPDX-License-Identifier: MIT */
#include "tests/bench/counters/dict_counter.h"

#include <stdlib.h>
#include <string.h>

enum { INITIAL_CAPACITY = 8 };

/* ---- Hash table ---- */

static uint64_t load_name(const char *prefix)
{
    uint64_t name;

    memcpy(&name, prefix, sizeof(name));
    return name;
}

static uint32_t *bucket_of(const struct disq_counter *counter, uint64_t name)
{
    return &counter->buckets[(name * UINT64_C(0x9e3779b97f4a7c15) >> 32) & (counter->capacity - 1)];
}

static void link_key(struct disq_counter *counter, uint32_t index)
{
    uint32_t *bucket = bucket_of(counter, counter->keys[index].name);

    counter->keys[index].next = *bucket;
    *bucket = index;
}

/* Compacts the key array by removing dropped keys, and rebuilds the hash buckets. */
static void compact(struct disq_counter *counter)
{
    uint32_t live = 0;

    memset(counter->buckets, 0xff, counter->capacity * sizeof(*counter->buckets));
    for (uint32_t i = 0; i < counter->size; i++) {
        if (counter->keys[i].is_dropped)
            continue;
        counter->keys[live] = counter->keys[i];
        link_key(counter, live++);
    }
    counter->size = live;
}

static bool resize(struct disq_counter *counter, uint32_t capacity)
{
    struct dict_key *keys = realloc(counter->keys, capacity * sizeof(*keys));
    uint32_t *buckets;

    if (keys == NULL)
        return false;
    counter->keys = keys;
    if ((buckets = realloc(counter->buckets, capacity * sizeof(*buckets))) == NULL)
        return false;
    counter->buckets = buckets;
    counter->capacity = capacity;
    compact(counter);
    return true;
}

struct dict_key *dict_find(const struct disq_counter *counter, const char *prefix)
{
    uint64_t name = load_name(prefix);

    for (uint32_t i = *bucket_of(counter, name); i != UINT32_MAX; i = counter->keys[i].next) {
        if (counter->keys[i].name == name)
            return &counter->keys[i];
    }
    return NULL;
}

struct dict_key *dict_add(struct disq_counter *counter, const char *prefix)
{
    uint32_t capacity = counter->capacity;

    if (counter->size == capacity && !resize(counter, counter->live > capacity / 2 ? 2 * capacity : capacity))
        return NULL;
    counter->keys[counter->size] = (struct dict_key){.name = load_name(prefix)};
    link_key(counter, counter->size);
    counter->live++;
    return &counter->keys[counter->size++];
}

void dict_drop(struct disq_counter *counter, struct dict_key *key)
{
    uint32_t index = (uint32_t)(key - counter->keys);
    uint32_t *link = bucket_of(counter, key->name);

    while (*link != index)
        link = &counter->keys[*link].next;
    *link = key->next;
    free(key->times);
    *key = (struct dict_key){.is_dropped = true};
    counter->live--;
}

struct dict_key *dict_next(const struct disq_counter *counter, const struct dict_key *key)
{
    for (size_t i = key == NULL ? 0 : (size_t)(key - counter->keys) + 1; i < counter->size; i++) {
        if (!counter->keys[i].is_dropped)
            return &counter->keys[i];
    }
    return NULL;
}

/* ---- Functions from client/base/counter.h that all alternative counters share ---- */

struct disq_counter *disq_counter_new(int64_t window_us)
{
    struct disq_counter *counter = calloc(1, sizeof(*counter));

    if (counter == NULL || !resize(counter, INITIAL_CAPACITY))
        abort();
    counter->window_us = window_us;
    return counter;
}

void disq_counter_free(struct disq_counter *counter)
{
    if (counter == NULL)
        return;
    for (struct dict_key *key = dict_next(counter, NULL); key != NULL; key = dict_next(counter, key))
        free(key->times);
    free(counter->keys);
    free(counter->buckets);
    free(counter);
}

bool dict_key_to_origin(const struct dict_key *key, struct disq_origin *origin)
{
    if (key == NULL)
        return false;
    memcpy(origin->prefix, &key->name, DISQ_PREFIX_LEN);
    origin->prefix[DISQ_PREFIX_LEN] = '\0';
    origin->jobs = (int64_t)key->count;
    return true;
}

int64_t disq_counter_get_job_count(struct disq_counter *counter, const char *prefix, int64_t now_us)
{
    const struct dict_key *key;

    dict_counter_expire(counter, now_us);
    key = dict_find(counter, prefix);
    return key != NULL ? (int64_t)key->count : 0;
}

size_t disq_counter_list_origins(struct disq_counter *counter, int64_t now_us, struct disq_origin *origins,
                                 size_t size)
{
    size_t count = 0;

    dict_counter_expire(counter, now_us);
    for (const struct dict_key *key = dict_next(counter, NULL); key != NULL; key = dict_next(counter, key)) {
        if (count++ < size)
            dict_key_to_origin(key, &origins[count - 1]);
    }
    return count;
}
