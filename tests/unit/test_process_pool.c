/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/process_pool.h"
#include "tests/support/test.h"

#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

enum { NUMBERS = 20 };

/* What the processes share with this one. */
struct tally {
    int tried[NUMBERS]; /* how often each number was tried; of a large one, the last digit counts */
    uint64_t failing, crashing;
    uint64_t failed; /* the sum of the numbers for which on_failure was called */
    uint64_t progress;
};

static bool try(void *ctx, uint64_t number)
{
    struct tally *tally = ctx;

    __atomic_fetch_add(&tally->tried[number % NUMBERS], 1, __ATOMIC_RELAXED);
    if (number == tally->crashing)
        raise(SIGKILL);
    return number != tally->failing;
}

static void on_failure(void *ctx, uint64_t number)
{
    struct tally *tally = ctx;

    tally->failed += number;
}

static void on_progress(void *ctx, uint64_t tried)
{
    struct tally *tally = ctx;

    tally->progress = tried;
}

static int setup(void **state)
{
    *state = shared_new(sizeof(struct tally));
    return 0;
}

static int teardown(void **state)
{
    return munmap(*state, sizeof(struct tally));
}

static struct process_pool processes(struct tally *tally, uint64_t count)
{
    return (struct process_pool){
        .count = count, .ctx = tally, .try = try, .on_failure = on_failure, .on_progress = on_progress};
}

#define SET_UP    setup
#define TEAR_DOWN teardown

/* After a failure, even a single process is followed by another one. */
TEST(each_number_is_tried_once_whatever_fails, struct tally *tally)
{
    for (uint64_t count = 1; count <= 3; count++) {
        const struct process_pool some = processes(tally, count);

        *tally = (struct tally){.failing = 5, .crashing = 12};
        assert_int_equal(process_pool_run(&some, 3, 12), 10);
        for (int i = 0; i < NUMBERS; i++)
            assert_int_equal(tally->tried[i], i >= 3 && i <= 12);
        assert_int_equal(tally->failed, 5 + 12);
        assert_int_equal(tally->progress, 10);
    }
}

TEST(the_largest_number_is_the_last, struct tally *tally)
{
    const struct process_pool one = processes(tally, 1);

    assert_int_equal(process_pool_run(&one, UINT64_MAX - 1, UINT64_MAX), 2);
}

TEST(it_may_end_at_the_first_failure_or_at_a_time, struct tally *tally)
{
    struct process_pool one = processes(tally, 1);

    tally->failing = 5;
    one.ends_early = true;
    assert_int_equal(process_pool_run(&one, 1, 1000), 5);
    assert_int_equal(tally->failed, 5);
    one.over_at_us = 1; /* long ago */
    assert_int_equal(process_pool_run(&one, 1, 1000), 0);
}

static bool talk(void *ctx, uint64_t number)
{
    fprintf(stderr, "%d", (int)number);
    return number != 2;
}

/* What was printed before comes once, and what a process says of its end not at all. */
TEST(processes_print_nothing)
{
    struct process_pool some = processes(*state, 2);
    int out = dup(STDOUT_FILENO), err = dup(STDERR_FILENO);
    FILE *said = tmpfile();
    char text[20] = "";

    some.try = talk;
    fflush(stdout);
    dup2(fileno(said), STDOUT_FILENO);
    dup2(fileno(said), STDERR_FILENO);
    printf("once ");
    process_pool_run(&some, 1, 3);
    fflush(stdout);
    dup2(out, STDOUT_FILENO);
    dup2(err, STDERR_FILENO);
    close(out);
    close(err);
    rewind(said);
    assert_non_null(fgets(text, sizeof(text), said));
    assert_string_equal(text, "once ");
    fclose(said);
}

TEST(there_is_a_process_for_each_processor)
{
    assert_int_equal(process_pool_default_size(), sysconf(_SC_NPROCESSORS_ONLN));
}

RUN_TESTS
