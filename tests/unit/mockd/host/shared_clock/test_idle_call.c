/* SPDX-License-Identifier: MIT */
/* Tests system calls that the shared clock replaces, and that only a program without it can block in. Each
 * test describes a call of its own thread, so that nothing has to block. */
#define SET_UP    NULL
#define TEAR_DOWN NULL
#include "mockd/host/shared_clock/idle_call.h"
#include "tests/support/test.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/select.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

enum select_set { READ_SET = 1, WRITE_SET, EXCEPT_SET }; /* indexes into the call's arguments */

static const struct timespec one_second = {.tv_sec = 1};

static bool is_select_idle(int fd, enum select_set position, const struct timespec *timeout)
{
    struct blocked_call call = {
        .tid = getpid(),
        .number = SYS_pselect6,
        .args = {[0] = (unsigned long)fd + 1, [4] = (unsigned long)timeout},
    };
    fd_set set;

    assert_in_range(fd, 0, FD_SETSIZE - 1);
    FD_ZERO(&set);
    FD_SET((uint16_t)fd, &set);
    call.args[position] = (unsigned long)&set;
    return idle_call_classify(&call) == PROC_IDLE;
}

TEST(select_on_eventfd_is_idle_only_without_timeout)
{
    int fd = eventfd(0, 0);

    assert_true(is_select_idle(fd, READ_SET, NULL));
    assert_false(is_select_idle(fd, READ_SET, &one_second));
    close(fd);
}

TEST(select_on_signalfd_is_idle)
{
    sigset_t signals;

    sigemptyset(&signals);

    int fd = signalfd(-1, &signals, 0);

    assert_true(is_select_idle(fd, READ_SET, NULL));
    close(fd);
}

TEST(timer_in_any_set_of_select_is_not_idle)
{
    int fd = timerfd_create(CLOCK_MONOTONIC, 0);

    assert_false(is_select_idle(fd, READ_SET, NULL));
    assert_false(is_select_idle(fd, WRITE_SET, NULL));
    assert_false(is_select_idle(fd, EXCEPT_SET, NULL));
    close(fd);
}

TEST(select_on_closed_descriptor_is_not_idle)
{
    int fd = eventfd(0, 0);

    close(fd);
    assert_false(is_select_idle(fd, READ_SET, NULL));
}

static enum proc_state classify_read(int fd)
{
    const struct blocked_call call = {.tid = getpid(), .number = SYS_read, .args = {(unsigned long)fd}};
    enum proc_state state = idle_call_classify(&call);

    close(fd);
    return state;
}

TEST(read_of_file_is_work_but_read_of_timer_is_not)
{
    assert_int_equal(classify_read(open("/proc/self/exe", O_RDONLY)), PROC_WORKING);
    assert_int_equal(classify_read(timerfd_create(CLOCK_MONOTONIC, 0)), PROC_WAITING);
}

static enum proc_state classify_number(long number)
{
    return idle_call_classify(&(struct blocked_call){.tid = getpid(), .number = number});
}

TEST(wait_for_file_lock_is_work)
{
    assert_int_equal(classify_number(SYS_flock), PROC_WORKING);
    assert_int_equal(classify_number(SYS_fcntl), PROC_WORKING);
}

#ifdef SYS_futex /* as in idle_call.c */
TEST(sleep_and_connect_are_waits)
{
    static const long numbers[] = {SYS_nanosleep, SYS_clock_nanosleep, SYS_restart_syscall, SYS_connect};

    FOR_EACH_ROW (i, numbers)
        assert_int_equal(classify_number(numbers[i]), PROC_WAITING);
}

TEST(wait_for_signal_is_idle_only_without_timeout)
{
    struct blocked_call call = {.tid = getpid(), .number = SYS_rt_sigtimedwait};

    assert_int_equal(idle_call_classify(&call), PROC_IDLE);
    call.args[2] = (unsigned long)&one_second;
    assert_int_equal(idle_call_classify(&call), PROC_WAITING);
}
#endif

RUN_TESTS
