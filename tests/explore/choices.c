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
        choices->list = xrealloc(choices->list, (choices->count + 1) * sizeof(*choices->list));
        choices->list[choices->count++] = (uint32_t)((uint64_t)next_random(choices) * bound >> 32);
    }
    number = choices->list[choices->position++];
    return number < bound ? number : bound - 1;
}

bool choose_percent(struct choices *choices, unsigned percent)
{
    return choose(choices, 100) >= 100 - percent;
}

bool choose_step(struct choices *choices, unsigned bound)
{
    size_t begin = choices->position;

    if (choices->is_in_span)
        choices->spans[choices->span_count - 1].end = begin;
    choices->is_in_span = choose(choices, bound) > 0;
    if (choices->is_in_span) {
        choices->spans = xrealloc(choices->spans, (choices->span_count + 1) * sizeof(*choices->spans));
        choices->spans[choices->span_count++].begin = begin;
    }
    return choices->is_in_span;
}

/* ---- Shrinking ---- */

size_t count_lines(const struct buffer *text)
{
    size_t count = 0;

    for (size_t i = 0; i < text->size; i++)
        count += text->data[i] == '\n';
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
        if (end <= choices->span_count) {
            size_t from = choices->spans[end - size].begin;

            changed |= try_candidate(shrinker,
                                     copy_without_range(choices, from, choices->spans[end - 1].end - from));
        }
    }
    return changed;
}

static bool reduce_values(struct shrinker *shrinker)
{
    bool changed = false;

    for (size_t i = 0; i < shrinker->choices->count; i++) {
        uint32_t number = shrinker->choices->list[i], smaller[] = {0, number / 2, number - 1};
        bool reduced = false;

        for (size_t j = 0; j < ARRAY_LEN(smaller) && number > 0 && !reduced; j++) {
            struct choices candidate;

            if (j > 0 && smaller[j] == smaller[j - 1])
                continue;
            candidate = copy_without_range(shrinker->choices, 0, 0);
            candidate.list[i] = smaller[j];
            reduced = try_candidate(shrinker, candidate);
        }
        changed |= reduced;
    }
    return changed;
}

void shrink(struct choices *choices, shrink_predicate_fn *predicate, void *ctx)
{
    struct shrinker shrinker = {.choices = choices, .predicate = predicate, .ctx = ctx};
    bool changed;

    do {
        changed = false;
        for (size_t size = choices->span_count; size > 0; size /= 2)
            changed |= remove_steps(&shrinker, size);
        changed |= reduce_values(&shrinker);
    } while (changed && shrinker.attempts < MAX_ATTEMPTS);
}
