/* SPDX-License-Identifier: MIT */
/* Tests that a session recorded under heavy load can be replayed. */
#include "mockd/base/reply.h"
#include "tests/support/daemon.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define SET_UP    daemon_setup
#define TEAR_DOWN daemon_teardown

enum { WORKERS = 24 };

/* A client that keeps one request in flight at a time. */
struct worker {
    int fd;
    char reply[1 << 16];
    size_t size;
};

static void send_next(struct worker *worker, int number)
{
    const char *job = strstr(worker->reply, "\r\nD-");
    char line[128];

    if (job != NULL && number % 8 != 0) /* unacknowledged jobs are redelivered */
        snprintf(line, sizeof(line), "ACKJOB %.40s\r\n", job + 2);
    else if (number % 5 == 0)
        snprintf(line, sizeof(line), "QLEN mail\r\n");
    else if (number % 2 == 0)
        snprintf(line, sizeof(line), "ADDJOB mail %d 1000 RETRY %d\r\n", number, 1 + number % 3);
    else
        snprintf(line, sizeof(line), "GETJOB TIMEOUT %d FROM mail\r\n", 1 + number % 50);
    worker->size = 0;
    send_text(worker->fd, line);
}

static bool has_reply(struct worker *worker)
{
    ssize_t size =
        recv(worker->fd, worker->reply + worker->size, sizeof(worker->reply) - worker->size - 1, 0);

    assert_true(size > 0);
    worker->size += (size_t)size;
    worker->reply[worker->size] = '\0';

    /* A rejected request would replay too. Other errors, such as -NOREPL, can occur under load. */
    assert_int_not_equal(strncmp(worker->reply, "-ERR", 4), 0);
    return reply_size((struct bytes){worker->reply, worker->size}) > 0;
}

/* Sends about `requests` requests. Workers connect one at a time while the earlier ones are already busy. */
static void run_workers(struct daemon_fixture *f, int workers, int requests)
{
    static struct worker pool[WORKERS];
    struct pollfd pollfds[WORKERS];
    int sent = 0;

    for (int connected = 0; sent < requests;) {
        if (connected < workers && sent >= connected * 20) {
            pool[connected] = (struct worker){.fd = new_client(f, connected % 3)};
            pollfds[connected] = (struct pollfd){.fd = pool[connected].fd, .events = POLLIN};
            send_next(&pool[connected++], ++sent);
        }
        assert_true(poll(pollfds, (nfds_t)connected, 60000) > 0);
        for (int i = 0; i < connected; i++)
            if (pollfds[i].revents != 0 && has_reply(&pool[i]))
                send_next(&pool[i], ++sent);
    }
}

static void record_and_replay(struct daemon_fixture *f, int workers, int requests, const char *clock)
{
    char path[96], command[256];

    START(f, "--nodes", "3", "--port", "0", "--clock", clock, "--record",
          fixture_path(f, "session.scn", path, sizeof(path)));
    run_workers(f, workers, requests);
    assert_clean_shutdown(f, SIGTERM);
    snprintf(command, sizeof(command), SCN " run --timeout 0s %s >&2", path);
    assert_int_equal(system(command), 0);
}

TEST(replays_session_with_three_workers)
{
    record_and_replay(*state, 3, 10000, "wall");
}

/* With more than five clients, a node checks only a subset of its clients for timeouts on each tick. */
TEST(replays_session_with_many_workers)
{
    record_and_replay(*state, WORKERS, 10000, "wall");
}

/* With the automatic clock, messages between nodes have no latency, so many requests share a timestamp. */
TEST(replays_session_with_auto_clock)
{
    record_and_replay(*state, WORKERS, 2000, "auto");
}

RUN_TESTS
