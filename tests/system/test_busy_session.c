/* SPDX-License-Identifier: MIT */
/* A daemon records a busy session, and the recording is replayed. */
#include "mockd/base/reply.h"
#include "tests/support/daemon.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { WORKERS = 24 };

/* A worker sends its next request when it has the reply to the last one. */
struct worker {
    int fd;
    char got[1 << 16];
    size_t size;
};

static void send_next(struct worker *worker, int number)
{
    const char *job = strstr(worker->got, "\r\nD-");
    char line[128];

    if (job != NULL && number % 8 != 0) /* the others come again */
        snprintf(line, sizeof(line), "ACKJOB %.40s\r\n", job + 2);
    else if (number % 5 == 0)
        snprintf(line, sizeof(line), "QLEN mail\r\n");
    else if (number % 2 == 0)
        snprintf(line, sizeof(line), "ADDJOB mail %d 1000 RETRY %d\r\n", number, 1 + number % 3);
    else
        snprintf(line, sizeof(line), "GETJOB TIMEOUT %d FROM mail\r\n", 1 + number % 50);
    worker->size = 0;
    say(worker->fd, line);
}

static bool has_reply(struct worker *worker)
{
    ssize_t size = recv(worker->fd, worker->got + worker->size, sizeof(worker->got) - worker->size - 1, 0);

    assert_true(size > 0);
    worker->size += (size_t)size;
    worker->got[worker->size] = '\0';
    return reply_size((struct bytes){worker->got, worker->size}) > 0;
}

/* Each worker connects when it is its turn to begin, while others are at work. */
static void work(struct daemon_fixture *world, int workers, int requests)
{
    static struct worker all[WORKERS];
    struct pollfd ready[WORKERS];
    int sent = 0;

    for (int open = 0; sent < requests;) {
        if (open < workers && sent >= open * 20) {
            all[open] = (struct worker){.fd = new_client(world, open % 3)};
            ready[open] = (struct pollfd){.fd = all[open].fd, .events = POLLIN};
            send_next(&all[open++], ++sent);
        }
        assert_true(poll(ready, (nfds_t)open, 60000) > 0);
        for (int i = 0; i < open; i++)
            if (ready[i].revents != 0 && has_reply(&all[i]))
                send_next(&all[i], ++sent);
    }
}

static void record_and_replay(struct daemon_fixture *world, int workers, int requests, const char *clock)
{
    char path[96], command[256];

    START(world, "--nodes", "3", "--port", "0", "--clock", clock, "--record",
          path_in(world, "session.scn", path, sizeof(path)));
    work(world, workers, requests);
    assert_clean_shutdown(world, SIGTERM);
    snprintf(command, sizeof(command), SCN " run --timeout 0s %s >&2", path);
    assert_int_equal(system(command), 0);
}

static void a_session_of_three_workers_is_replayed(void **state)
{
    record_and_replay(*state, 3, 10000, "wall");
}

/* The clients of a node take turns to time out if it has more than five. */
static void a_session_of_many_workers_is_replayed(void **state)
{
    record_and_replay(*state, WORKERS, 10000, "wall");
}

/* Messages between nodes take no time, and many requests come at the same instant. */
static void a_session_in_which_time_jumps_is_replayed(void **state)
{
    record_and_replay(*state, WORKERS, 2000, "auto");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAEMON_TEST(a_session_of_three_workers_is_replayed),
        DAEMON_TEST(a_session_of_many_workers_is_replayed),
        DAEMON_TEST(a_session_in_which_time_jumps_is_replayed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
