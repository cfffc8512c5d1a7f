/* SPDX-License-Identifier: MIT */
/* Tests timed waits on the shared clock. The expected results are those of libc on a thread in real time. */
#include "mockd/clock.h"
#include "tests/support/durations.h"
#include "tests/support/served.h"

#include <event2/event.h>

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <threads.h>
#include <time.h>

enum { FUTEX_WAIT_PRIVATE = 128, FUTEX_WAKE_PRIVATE = 129, FUTEX_WAIT_BITSET_PRIVATE = 137 };

#define LONG_WAIT_US (90 * SECONDS)

struct fixture {
    struct event_base *base;
    struct mockd_server *server;

    /* A wait on any of these ends once `release` has been called. */
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    pthread_cond_t monotonic_cond;
    mtx_t c11_mutex;
    cnd_t c11_cond;
    sem_t semaphore;
    _Atomic uint32_t is_released;

    /* The thread `holder` has these locks until then. */
    pthread_t holder;
    bool is_holder_joined;
    pthread_barrier_t barrier;
    pthread_mutex_t held_mutex;
    mtx_t held_c11_mutex;
    pthread_rwlock_t held_rwlock;

    int (*wait)(struct fixture *f, int64_t timeout_us);
    int64_t timeout_us;
    int result;
};

static int64_t now_us(clockid_t id)
{
    struct timespec now;

    clock_gettime(id, &now);
    return now.tv_sec * SECONDS + now.tv_nsec / 1000;
}

static struct timespec to_timespec(int64_t us)
{
    return (struct timespec){.tv_sec = (time_t)(us / SECONDS), .tv_nsec = (long)(us % SECONDS) * 1000};
}

static const struct timespec *deadline(clockid_t id, int64_t timeout_us)
{
    static thread_local struct timespec time;

    time = to_timespec(now_us(id) + timeout_us);
    return &time;
}

static void *hold_locks(void *ctx)
{
    struct fixture *f = ctx;

    pthread_mutex_lock(&f->held_mutex);
    mtx_lock(&f->held_c11_mutex);
    pthread_rwlock_wrlock(&f->held_rwlock);
    pthread_barrier_wait(&f->barrier);

    pthread_barrier_wait(&f->barrier);
    pthread_rwlock_unlock(&f->held_rwlock);
    mtx_unlock(&f->held_c11_mutex);
    pthread_mutex_unlock(&f->held_mutex);
    return NULL;
}

static void release(void *ctx)
{
    struct fixture *f = ctx;

    pthread_mutex_lock(&f->mutex);
    mtx_lock(&f->c11_mutex);
    f->is_released = true;
    pthread_cond_signal(&f->cond);
    pthread_cond_broadcast(&f->monotonic_cond);
    cnd_signal(&f->c11_cond);
    mtx_unlock(&f->c11_mutex);
    pthread_mutex_unlock(&f->mutex);

    sem_post(&f->semaphore);
    syscall(SYS_futex, &f->is_released, FUTEX_WAKE_PRIVATE, 1);
    pthread_barrier_wait(&f->barrier);
}

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));
    pthread_condattr_t monotonic;

    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&f->monotonic_cond, &monotonic);
    pthread_cond_init(&f->cond, NULL);
    pthread_mutex_init(&f->mutex, NULL);
    pthread_mutex_init(&f->held_mutex, NULL);
    pthread_rwlock_init(&f->held_rwlock, NULL);
    mtx_init(&f->c11_mutex, mtx_plain);
    mtx_init(&f->held_c11_mutex, mtx_timed);
    cnd_init(&f->c11_cond);
    sem_init(&f->semaphore, 0, 0);

    pthread_barrier_init(&f->barrier, NULL, 2);
    assert_int_equal(pthread_create(&f->holder, NULL, hold_locks, f), 0);
    pthread_barrier_wait(&f->barrier);

    f->base = event_base_new();
    f->server =
        mockd_serve(&(struct mockd_serve_options){.base = f->base, .set_clock = mockd_set_clock}, NULL, 0);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    if (!f->is_released)
        release(f);
    if (!f->is_holder_joined)
        pthread_join(f->holder, NULL);
    assert_int_equal(mockd_server_free(f->server), 0);
    event_base_free(f->base);
}

/* ---- The waits, each of which returns 0 or an error number ---- */

static int wait_on_cond_with(struct fixture *f, pthread_cond_t *cond, const struct timespec *until)
{
    pthread_mutex_lock(&f->mutex);

    int error = f->is_released ? 0 : pthread_cond_timedwait(cond, &f->mutex, until);

    pthread_mutex_unlock(&f->mutex);
    return error;
}

static int cond_timedwait(struct fixture *f, int64_t timeout_us)
{
    return wait_on_cond_with(f, &f->cond, deadline(CLOCK_REALTIME, timeout_us));
}

static int monotonic_cond_timedwait(struct fixture *f, int64_t timeout_us)
{
    return wait_on_cond_with(f, &f->monotonic_cond, deadline(CLOCK_MONOTONIC, timeout_us));
}

static int from_thrd_result(int result)
{
    if (result == thrd_success)
        return 0;
    return result == thrd_timedout ? ETIMEDOUT : EINVAL;
}

static int c11_timedwait(struct fixture *f, int64_t timeout_us)
{
    const struct timespec *until = deadline(CLOCK_REALTIME, timeout_us);

    mtx_lock(&f->c11_mutex);

    int result = f->is_released ? thrd_success : cnd_timedwait(&f->c11_cond, &f->c11_mutex, until);

    mtx_unlock(&f->c11_mutex);
    return from_thrd_result(result);
}

static int semaphore_timedwait(struct fixture *f, int64_t timeout_us)
{
    return sem_timedwait(&f->semaphore, deadline(CLOCK_REALTIME, timeout_us)) == 0 ? 0 : errno;
}

static int wait_on_futex(struct fixture *f, int operation, const struct timespec *timeout)
{
    long rc = syscall(SYS_futex, &f->is_released, operation, false, timeout, NULL, UINT32_MAX);

    return rc == 0 || errno == EAGAIN ? 0 : errno;
}

/* As in GLib. */
static int relative_futex_wait(struct fixture *f, int64_t timeout_us)
{
    const struct timespec timeout = to_timespec(timeout_us);

    return wait_on_futex(f, FUTEX_WAIT_PRIVATE, &timeout);
}

/* As in std::future::wait_for. */
static int absolute_futex_wait(struct fixture *f, int64_t timeout_us)
{
    return wait_on_futex(f, FUTEX_WAIT_BITSET_PRIVATE, deadline(CLOCK_MONOTONIC, timeout_us));
}

static int mutex_timedlock(struct fixture *f, int64_t timeout_us)
{
    int error = pthread_mutex_timedlock(&f->held_mutex, deadline(CLOCK_REALTIME, timeout_us));

    return error != 0 ? error : pthread_mutex_unlock(&f->held_mutex);
}

static int c11_timedlock(struct fixture *f, int64_t timeout_us)
{
    int result = mtx_timedlock(&f->held_c11_mutex, deadline(CLOCK_REALTIME, timeout_us));

    return from_thrd_result(result != thrd_success ? result : mtx_unlock(&f->held_c11_mutex));
}

static int unlock_rwlock_unless(struct fixture *f, int error)
{
    return error != 0 ? error : pthread_rwlock_unlock(&f->held_rwlock);
}

static int timedrdlock(struct fixture *f, int64_t timeout_us)
{
    return unlock_rwlock_unless(
        f, pthread_rwlock_timedrdlock(&f->held_rwlock, deadline(CLOCK_REALTIME, timeout_us)));
}

static int timedwrlock(struct fixture *f, int64_t timeout_us)
{
    return unlock_rwlock_unless(
        f, pthread_rwlock_timedwrlock(&f->held_rwlock, deadline(CLOCK_REALTIME, timeout_us)));
}

static int timedjoin(struct fixture *f, int64_t timeout_us)
{
    int error = pthread_timedjoin_np(f->holder, NULL, deadline(CLOCK_REALTIME, timeout_us));

    f->is_holder_joined = error == 0;
    return error;
}

#ifdef __GLIBC__

/* As in std::condition_variable::wait_for. */
static int cond_clockwait(struct fixture *f, int64_t timeout_us)
{
    const struct timespec *until = deadline(CLOCK_MONOTONIC, timeout_us);

    pthread_mutex_lock(&f->mutex);

    int error = f->is_released ? 0 : pthread_cond_clockwait(&f->cond, &f->mutex, CLOCK_MONOTONIC, until);

    pthread_mutex_unlock(&f->mutex);
    return error;
}

static int semaphore_clockwait(struct fixture *f, int64_t timeout_us)
{
    return sem_clockwait(&f->semaphore, CLOCK_MONOTONIC, deadline(CLOCK_MONOTONIC, timeout_us)) == 0 ? 0
                                                                                                     : errno;
}

static int mutex_clocklock(struct fixture *f, int64_t timeout_us)
{
    int error =
        pthread_mutex_clocklock(&f->held_mutex, CLOCK_MONOTONIC, deadline(CLOCK_MONOTONIC, timeout_us));

    return error != 0 ? error : pthread_mutex_unlock(&f->held_mutex);
}

static int clockrdlock(struct fixture *f, int64_t timeout_us)
{
    const struct timespec *until = deadline(CLOCK_MONOTONIC, timeout_us);

    return unlock_rwlock_unless(f, pthread_rwlock_clockrdlock(&f->held_rwlock, CLOCK_MONOTONIC, until));
}

static int clockwrlock(struct fixture *f, int64_t timeout_us)
{
    const struct timespec *until = deadline(CLOCK_MONOTONIC, timeout_us);

    return unlock_rwlock_unless(f, pthread_rwlock_clockwrlock(&f->held_rwlock, CLOCK_MONOTONIC, until));
}

static int clockjoin(struct fixture *f, int64_t timeout_us)
{
    int error = pthread_clockjoin_np(f->holder, NULL, CLOCK_MONOTONIC, deadline(CLOCK_MONOTONIC, timeout_us));

    f->is_holder_joined = error == 0;
    return error;
}

#endif

static const struct {
    int (*wait)(struct fixture *f, int64_t timeout_us);
    bool needs_holder; /* only that thread can end the wait */
} waits[] = {
    {cond_timedwait, false},
    {monotonic_cond_timedwait, false},
    {c11_timedwait, false},
    {semaphore_timedwait, false},
    {relative_futex_wait, false},
    {absolute_futex_wait, false},
    {mutex_timedlock, true},
    {c11_timedlock, true},
    {timedrdlock, true},
    {timedwrlock, true},
    {timedjoin, true},
#ifdef __GLIBC__
    {cond_clockwait, false},
    {semaphore_clockwait, false},
    {mutex_clocklock, true},
    {clockrdlock, true},
    {clockwrlock, true},
    {clockjoin, true},
#endif
};

/* ---- Tests ---- */

static int64_t elapsed_us(void)
{
    return now_us(CLOCK_REALTIME) - MOCKD_EPOCH_US;
}

static struct fixture *restart_fixture(void **state)
{
    tear_down(state);
    set_up(state);
    return *state;
}

static void run_wait(void *ctx)
{
    struct fixture *f = ctx;

    f->result = f->wait(f, f->timeout_us);
}

static void *run_wait_thread(void *f)
{
    run_wait(f);
    return NULL;
}

TEST(wait_on_other_thread_expires_in_real_time, struct fixture *f)
{
    FOR_EACH_ROW (i, waits) {
        pthread_t thread;

        f->wait = waits[i].wait;
        f->timeout_us = 1 * MILLISECONDS;
        assert_int_equal(pthread_create(&thread, NULL, run_wait_thread, f), 0);
        pthread_join(thread, NULL);
        assert_int_equal(f->result, ETIMEDOUT);
        assert_int_equal(elapsed_us(), 0);
    }
}

/* The holder is idle, so it does not keep the clock from skipping. */
TEST(expired_wait_takes_its_virtual_time, struct fixture *f)
{
    FOR_EACH_ROW (i, waits) {
        assert_int_equal(waits[i].wait(f, LONG_WAIT_US), ETIMEDOUT);
        assert_int_equal(elapsed_us(), (i + 1) * LONG_WAIT_US);
    }
}

TEST(stop_function_ends_wait, struct fixture *f)
{
    FOR_EACH_ROW (i, waits) {
        if (waits[i].needs_holder)
            continue;

        f = restart_fixture(state);
        f->wait = waits[i].wait;
        f->timeout_us = LONG_WAIT_US;

        const struct mockd_program program = {.run = run_wait, .stop = release, .ctx = f};

        assert_int_equal(mockd_server_step_during(f->server, "wait 5s", &program, NULL), 0);
        assert_int_equal(f->result, 0);
        assert_int_equal(elapsed_us(), 5 * SECONDS);
    }
}

static void *release_after_sleep(void *f)
{
    usleep(5 * MILLISECONDS);
    release(f);
    return NULL;
}

TEST(other_thread_ends_wait_in_no_virtual_time, struct fixture *f)
{
    FOR_EACH_ROW (i, waits) {
        pthread_t thread;

        f = restart_fixture(state);
        assert_int_equal(pthread_create(&thread, NULL, release_after_sleep, f), 0);

        int result = waits[i].wait(f, LONG_WAIT_US);

        pthread_join(thread, NULL);
        assert_int_equal(result, 0);
        assert_int_equal(elapsed_us(), 0);
    }
}

TEST(wait_beside_thread_with_timeout_takes_its_virtual_time, struct fixture *f)
{
    pthread_t thread;

    f->wait = semaphore_timedwait;
    f->timeout_us = LONG_WAIT_US;
    assert_int_equal(pthread_create(&thread, NULL, run_wait_thread, f), 0);

    int result = cond_timedwait(f, 10 * MILLISECONDS);

    release(f);
    pthread_join(thread, NULL);
    assert_int_equal(result, ETIMEDOUT);
    assert_int_equal(elapsed_us(), 10 * MILLISECONDS);
}

TEST(invalid_deadline_is_rejected, struct fixture *f)
{
    assert_int_equal(wait_on_cond_with(f, &f->cond, &(struct timespec){.tv_nsec = -1}), EINVAL);
}

TEST(unlocked_mutex_is_rejected, struct fixture *f)
{
    pthread_mutexattr_t checked;
    pthread_mutex_t mutex;

    pthread_mutexattr_init(&checked);
    pthread_mutexattr_settype(&checked, PTHREAD_MUTEX_ERRORCHECK);
    pthread_mutex_init(&mutex, &checked);
    assert_int_equal(pthread_cond_timedwait(&f->cond, &mutex, deadline(CLOCK_REALTIME, SECONDS)), EPERM);
}

TEST(wait_in_forked_child_takes_its_time, struct fixture *f)
{
    int status = -1;
    pid_t child = fork();

    if (child == 0) {
        bool has_expired = monotonic_cond_timedwait(f, 2 * MILLISECONDS) == ETIMEDOUT;

        _exit(has_expired && elapsed_us() >= 2 * MILLISECONDS ? 0 : 1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

#ifdef __GLIBC__
TEST(other_process_signals_shared_cond)
{
    struct {
        pthread_mutex_t mutex;
        pthread_cond_t cond;
    } *shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t mutex_attributes;
    pthread_condattr_t cond_attributes;

    pthread_mutexattr_init(&mutex_attributes);
    pthread_mutexattr_setpshared(&mutex_attributes, PTHREAD_PROCESS_SHARED);
    pthread_mutex_init(&shared->mutex, &mutex_attributes);
    pthread_condattr_init(&cond_attributes);
    pthread_condattr_setpshared(&cond_attributes, PTHREAD_PROCESS_SHARED);
    pthread_cond_init(&shared->cond, &cond_attributes);
    pthread_mutex_lock(&shared->mutex);

    pid_t child = fork();

    if (child == 0) {
        pthread_mutex_lock(&shared->mutex);
        pthread_cond_signal(&shared->cond);
        _exit(pthread_mutex_unlock(&shared->mutex));
    }

    int result = pthread_cond_timedwait(&shared->cond, &shared->mutex, deadline(CLOCK_REALTIME, 9 * SECONDS));

    pthread_mutex_unlock(&shared->mutex);
    waitpid(child, NULL, 0);
    munmap(shared, sizeof(*shared));
    assert_int_equal(result, 0);
}
#endif

RUN_TESTS
