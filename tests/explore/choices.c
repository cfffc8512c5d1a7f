/* SPDX-License-Identifier: MIT */
#include "tests/explore/choices.h"

#include <stdlib.h>

/* Limits shrinking by attempts rather than by time, so that the result does not depend on machine speed. */
enum { MAX_ATTEMPTS = 10000 };

struct choices choices_from_seed(uint64_t seed)
{
    return (struct choices){.is_random = true, .state = seed};
}

void choices_fini(struct choices *choices)
{
    free(choices->list);
    free(choices->spans);
    *choices = (struct choices){0};
}

/* Returns 32 random bits using the SplitMix64 algorithm (Steele, Lea and Flood, 2014). */
static uint32_t next_random(struct choices *choices)
{
    uint64_t bits = choices->state += UINT64_C(0x9e3779b97f4a7c15);

    bits = (bits ^ bits >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    bits = (bits ^ bits >> 27) * UINT64_C(0x94d049bb133111eb);
    return (uint32_t)(bits >> 32);
}

unsigned choose(struct choices *choices, unsigned bound)
{
    uint32_t number;

    if (choices->position == choices->count) {
        if (!choices->is_random)
            return 0;
        choices->list = array_grow(choices->list, choices->count, sizeof(*choices->list));
        choices->list[choices->count++] = (uint32_t)((uint64_t)next_random(choices) * bound >> 32);
    }
    number = choices->list[choices->position++];
    return number < bound ? number : bound - 1;
}

bool choose_percent(struct choices *choices, unsigned percent)
{
    return choose(choices, 100) >= 100 - percent;
}

size_t choose_weighted(struct choices *choices, const unsigned *weights, size_t count)
{
    unsigned total = 0;
    size_t index = 0;

    for (size_t i = 0; i < count; i++)
        total += weights[i];

    for (unsigned roll = choose(choices, total); roll >= weights[index]; index++)
        roll -= weights[index];
    return index;
}

bool choose_step(struct choices *choices, unsigned bound)
{
    size_t begin = choices->position;

    if (choices->is_in_span)
        choices->spans[choices->span_count - 1].end = begin;
    choices->is_in_span = choose(choices, bound) > 0;
    if (choices->is_in_span) {
        choices->spans = array_grow(choices->spans, choices->span_count, sizeof(*choices->spans));
        choices->spans[choices->span_count++].begin = begin;
    }
    return choices->is_in_span;
}

/* ---- Shrinking ---- */

size_t count_lines(const struct buffer *text)
{
    size_t count = 0;

    for (size_t i = 0; i < text->size; i++)
        if (text->data[i] == '\n')
            count++;
    return count;
}

struct shrinker {
    struct choices *choices; /* simplest failing sequence found so far */
    int attempts;
    shrink_predicate_fn *predicate;
    void *ctx;
};

/* Returns a rewound copy of the sequence, omitting `remove_count` values starting at index `from`. */
static struct choices copy_without_range(const struct choices *choices, size_t from, size_t remove_count)
{
    struct choices copy = {.count = choices->count - remove_count};

    copy.list = xcalloc(copy.count, sizeof(*copy.list));
    for (size_t i = 0; i < copy.count; i++)
        copy.list[i] = choices->list[i < from ? i : i + remove_count];
    return copy;
}

/* Adopts the candidate and returns true if the predicate accepts it. Otherwise frees the candidate. */
static bool try_candidate(struct shrinker *shrinker, struct choices candidate)
{
    if (++shrinker->attempts > MAX_ATTEMPTS || !shrinker->predicate(shrinker->ctx, &candidate)) {
        choices_fini(&candidate);
        return false;
    }
    choices_fini(shrinker->choices);
    *shrinker->choices = candidate;
    return true;
}

/* Tries to remove each run of `size` consecutive steps, last run first. Returns true if any was removed. */
static bool remove_steps(struct shrinker *shrinker, size_t size)
{
    const struct choices *choices = shrinker->choices;
    bool changed = false;

    for (size_t end = choices->span_count; end >= size; end--) {
        /* A successful removal regenerates the scenario, which may leave fewer than `end` steps. */
        if (end > choices->span_count)
            continue;

        struct span removed = {choices->spans[end - size].begin, choices->spans[end - 1].end};

        if (try_candidate(shrinker, copy_without_range(choices, removed.begin, removed.end - removed.begin)))
            changed = true;
    }
    return changed;
}

/* Tries smaller values for one choice, smallest first. Returns true if one was accepted. */
static bool reduce_value(struct shrinker *shrinker, size_t index)
{
    uint32_t value = shrinker->choices->list[index];

    if (value == 0)
        return false;

    const uint32_t smaller[] = {0, value / 2, value - 1};

    for (size_t i = 0; i < ARRAY_LEN(smaller); i++) {
        if (i > 0 && smaller[i] == smaller[i - 1])
            continue;

        struct choices candidate = copy_without_range(shrinker->choices, 0, 0);

        candidate.list[index] = smaller[i];
        if (try_candidate(shrinker, candidate))
            return true;
    }
    return false;
}

void shrink(struct choices *choices, shrink_predicate_fn *predicate, void *ctx)
{
    struct shrinker shrinker = {.choices = choices, .predicate = predicate, .ctx = ctx};
    bool changed;

    do {
        changed = false;
        for (size_t size = choices->span_count; size > 0; size /= 2)
            changed |= remove_steps(&shrinker, size);
        for (size_t i = 0; i < choices->count; i++)
            changed |= reduce_value(&shrinker, i);
    } while (changed && shrinker.attempts < MAX_ATTEMPTS);
}
