/* SPDX-License-Identifier: MIT */
/* Who has connected to a real server, and how a worker is killed. */
#include "scenarios/scn/proxy/client_process.h"
#include "tests/support/test.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { GIVEN_UP_S = 300 }; /* a process that was not killed ends by itself */

static struct sockaddr_in listen_somewhere(int *listener)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

    *listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(*listener, (struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(listen(*listener, 8), 0);
    getsockname(*listener, (struct sockaddr *)&address, &(socklen_t){sizeof(address)});
    return address;
}

/* Connects, unless `address` is NULL, starts a worker that does the same, and so on, and waits for ever. */
static _Noreturn void be_client(const struct sockaddr_in *address, int workers)
{
    signal(SIGTERM, SIG_IGN); /* as workers do that first finish their jobs */
    do {
        alarm(GIVEN_UP_S);
        if (address != NULL)
            connect(socket(AF_INET, SOCK_STREAM, 0), (const struct sockaddr *)address, sizeof(*address));
    } while (workers-- > 0 && fork() == 0);
    for (;;)
        pause();
}

/* A worker has inherited the connections of those that have started it, and ends with them. */
TEST_NO_FIXTURE(a_client_is_killed_with_all_that_it_has_started)
{
    struct client_processes all = {0};
    int listener, fds[3], alive[2], status;
    struct sockaddr_in address = listen_somewhere(&listener);
    pid_t beside, pid;

    if (!client_processes_are_known())
        skip();
    assert_int_equal(pipe(alive), 0);
    beside = fork();
    if (beside == 0)
        be_client(NULL, 0);
    pid = fork();
    if (pid == 0)
        be_client(&address, 2);
    close(alive[1]);
    for (int i = 0; i < 3; i++) {
        fds[i] = accept(listener, NULL, NULL);
        assert_int_equal(client_processes_find(&all, fds[i], getpid()), i);
        assert_int_equal(client_processes_depth(&all, i), i);
    }
    assert_int_equal(all.list[0].pid, pid);
    assert_int_equal(all.list[0].parents[0], 0);
    assert_int_equal(all.list[2].parents[0], all.list[1].pid);
    assert_int_equal(all.list[2].parents[1], pid);
    assert_int_equal(all.list[2].parents[2], 0);
    assert_int_equal(client_processes_find(&all, fds[1], getpid()), 1);
    assert_int_equal(all.count, 3);

    client_process_kill(&all.list[1]);
    assert_int_equal(waitpid(pid, &status, WNOHANG), 0);
    client_process_kill(&all.list[0]);
    kill(beside, SIGKILL);
    waitpid(beside, NULL, 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(WTERMSIG(status), SIGKILL);
    /* Nobody has the other end any more. */
    assert_int_equal(poll(&(struct pollfd){.fd = alive[0]}, 1, GIVEN_UP_S * 250), 1);

    for (int i = 0; i < 3; i++)
        close(fds[i]);
    close(alive[0]);
    close(listener);
    client_processes_fini(&all);
}

/* Processes between them that do not connect, such as a shell, do not count. Some connect before their
 * parents. */
TEST_NO_FIXTURE(a_worker_is_known_by_its_parents)
{
    struct client_process list[] = {
        {.pid = 30, .parents = {20, 15, 10}}, {.pid = 10}, {.pid = 20, .parents = {15, 10}}, {.pid = 40}};
    const struct client_processes all = {.list = list, .count = ARRAY_LEN(list)};

    assert_int_equal(client_processes_depth(&all, 0), 2);
    assert_int_equal(client_processes_depth(&all, 1), 0);
    assert_int_equal(client_processes_depth(&all, 2), 1);
    assert_int_equal(client_processes_depth(&all, 3), 0);
    assert_int_equal(client_processes_depth(&all, -1), 0); /* nobody knows who it is */
}

/* Starts a process that has this connection. The test closes its own end. */
static pid_t give_away(int client)
{
    pid_t pid = fork();

    if (pid == 0)
        be_client(NULL, 0);
    close(client);
    return pid;
}

/* As Java does: it uses IPv6 for IPv4 too. */
TEST_NO_FIXTURE(a_client_with_an_address_of_version_6_is_found)
{
    struct client_processes all = {0};
    struct sockaddr_in6 address = {.sin6_family = AF_INET6};
    int listener, fd, client = socket(AF_INET6, SOCK_STREAM, 0);
    pid_t pid;

    address.sin6_port = listen_somewhere(&listener).sin_port;
    inet_pton(AF_INET6, "::ffff:127.0.0.1", &address.sin6_addr);
    if (!client_processes_are_known() || client < 0 ||
        connect(client, (struct sockaddr *)&address, sizeof(address)) != 0)
        skip();
    fd = accept(listener, NULL, NULL);
    pid = give_away(client);
    assert_int_equal(client_processes_find(&all, fd, getpid()), 0);
    assert_int_equal(all.list[0].pid, pid);
    client_process_kill(&all.list[0]);
    waitpid(pid, NULL, 0);
    assert_int_equal(client_processes_find(&all, fd, getpid()), -1); /* it has gone */
    close(fd);
    close(listener);
    client_processes_fini(&all);
}

/* The system gives the same port to connections that go to different ones. */
TEST_NO_FIXTURE(clients_with_the_same_port_are_told_apart)
{
    struct client_processes all = {0};
    struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int listeners[2], fds[2];
    pid_t pids[2];

    if (!client_processes_are_known())
        skip();
    for (int i = 0; i < 2; i++) {
        struct sockaddr_in address = listen_somewhere(&listeners[i]);
        int client = socket(AF_INET, SOCK_STREAM, 0);

        setsockopt(client, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
        assert_int_equal(bind(client, (struct sockaddr *)&own, sizeof(own)), 0);
        getsockname(client, (struct sockaddr *)&own, &(socklen_t){sizeof(own)});
        assert_int_equal(connect(client, (struct sockaddr *)&address, sizeof(address)), 0);
        fds[i] = accept(listeners[i], NULL, NULL);
        pids[i] = give_away(client);
    }
    for (int i = 0; i < 2; i++) {
        assert_int_equal(client_processes_find(&all, fds[i], getpid()), i);
        assert_int_equal(all.list[i].pid, pids[i]);
    }
    for (int i = 0; i < 2; i++) {
        client_process_kill(&all.list[i]);
        waitpid(pids[i], NULL, 0);
        close(fds[i]);
        close(listeners[i]);
    }
    client_processes_fini(&all);
}

struct starter {
    struct sockaddr_in address;
    pid_t client;
    int ends[2]; /* the thread waits until something is in this pipe */
};

static void *start_client(void *context)
{
    struct starter *starter = context;

    starter->client = fork();
    if (starter->client == 0)
        be_client(&starter->address, 2);
    poll(&(struct pollfd){.fd = starter->ends[0], .events = POLLIN}, 1, GIVEN_UP_S * 1000);
    return NULL;
}

/* Here another thread of the test has started the client. */
TEST_NO_FIXTURE(all_that_a_client_has_started_is_killed_at_once)
{
    struct client_processes all = {0};
    struct starter starter;
    int listener, alive[2], fds[3];
    pthread_t thread;

    if (!client_processes_are_known())
        skip();
    starter.address = listen_somewhere(&listener);
    assert_int_equal(pipe(starter.ends), 0);
    assert_int_equal(pipe(alive), 0);
    assert_int_equal(pthread_create(&thread, NULL, start_client, &starter), 0);
    for (int i = 0; i < 3; i++)
        fds[i] = accept(listener, NULL, NULL);
    close(alive[1]);
    assert_int_equal(client_processes_find(&all, fds[0], getpid()), 0);
    client_process_kill(&all.list[0]);
    assert_int_equal(write(starter.ends[1], "", 1), 1);
    pthread_join(thread, NULL);
    close(starter.ends[1]);
    assert_int_equal(all.list[0].pid, starter.client);
    waitpid(starter.client, NULL, 0);
    /* Nobody has the other end any more. */
    assert_int_equal(poll(&(struct pollfd){.fd = alive[0]}, 1, GIVEN_UP_S * 250), 1);
    for (int i = 0; i < 3; i++)
        close(fds[i]);
    close(starter.ends[0]);
    close(alive[0]);
    close(listener);
    client_processes_fini(&all);
}

RUN_TESTS
