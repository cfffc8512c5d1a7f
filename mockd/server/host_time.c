/* SPDX-License-Identifier: MIT */
#include "mockd/server/host_time.h"

#include "mockd/conn/loop.h"

#include <time.h>

enum {
    SPIN_US = 50,  /* waits shorter than this are cheaper to spin than to sleep */
    SPINS_MAX = 8, /* maximum number of consecutive busy-waits before sockets are polled again */
};

static int64_t read_clock_us(clockid_t id)
{
    struct timespec now;

    clock_gettime(id, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

int64_t host_monotonic_us(void)
{
    return read_clock_us(CLOCK_MONOTONIC);
}

struct real_time host_sample_real_time(double speed)
{
    return (struct real_time){
        .speed = speed, .unix_time_us = read_clock_us(CLOCK_REALTIME), .real_us = host_monotonic_us()};
}

int64_t host_run_loop_once(struct loop *loop)
{
    int64_t now_us = host_monotonic_us();
    int64_t wakeup_at_us = loop_run_once(loop, now_us);

    for (int i = 0; i < SPINS_MAX; i++) {
        bool is_worth_spinning = wakeup_at_us > now_us && wakeup_at_us - now_us < SPIN_US;

        if (!is_worth_spinning)
            break;
        while (now_us < wakeup_at_us)
            now_us = host_monotonic_us();
        wakeup_at_us = loop_run_once(loop, now_us);
    }
    return wakeup_at_us;
}
