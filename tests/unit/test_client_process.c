/* SPDX-License-Identifier: MIT */
/* Tests how the proxy identifies the process behind a connection and how it kills workers. */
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

enum { TIMEOUT_S = 300 }; /* processes exit after this time if the test fails to kill them */

static struct sockaddr_in listen_on_free_port(int *listener)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

    *listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(*listener, (struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(listen(*listener, 8), 0);
    getsockname(*listener, (struct sockaddr *)&address, &(socklen_t){sizeof(address)});
    return address;
}

/* Forks a chain of `workers` descendants. Each process in the chain, including the caller, connects to
 * `address` (unless it is NULL) and then sleeps until it is killed. */
static _Noreturn void run_client(const struct sockaddr_in *address, int workers)
{
    signal(SIGTERM, SIG_IGN); /* ignore SIGTERM, like a worker that finishes its jobs first */
    do {
        alarm(TIMEOUT_S);
        if (address != NULL)
            connect(socket(AF_INET, SOCK_STREAM, 0), (const struct sockaddr *)address, sizeof(*address));
    } while (workers-- > 0 && fork() == 0);
    for (;;)
        pause();
}

/* Workers inherit the connections of their ancestors, so killing a client must also kill its descendants. */
TEST_NO_FIXTURE(kill_terminates_client_and_descendants)
{
    struct client_processes processes = {0};
    int listener, fds[3], alive[2], status;
    struct sockaddr_in address = listen_on_free_port(&listener);
    pid_t sibling, pid;

    if (!can_identify_client_processes())
        skip();
    assert_int_equal(pipe(alive), 0);
    sibling = fork();
    if (sibling == 0)
        run_client(NULL, 0);
    pid = fork();
    if (pid == 0)
        run_client(&address, 2);
    close(alive[1]);
    for (int i = 0; i < 3; i++) {
        fds[i] = accept(listener, NULL, NULL);
        assert_int_equal(client_processes_find(&processes, fds[i], getpid()), i);
        assert_int_equal(client_processes_depth(&processes, i), i);
    }
    assert_int_equal(processes.list[0].pid, pid);
    assert_int_equal(processes.list[0].parents[0], 0);
    assert_int_equal(processes.list[2].parents[0], processes.list[1].pid);
    assert_int_equal(processes.list[2].parents[1], pid);
    assert_int_equal(processes.list[2].parents[2], 0);
    assert_int_equal(client_processes_find(&processes, fds[1], getpid()), 1);
    assert_int_equal(processes.count, 3);

    client_process_kill(&processes.list[1]);
    assert_int_equal(waitpid(pid, &status, WNOHANG), 0);
    client_process_kill(&processes.list[0]);
    kill(sibling, SIGKILL);
    waitpid(sibling, NULL, 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(WTERMSIG(status), SIGKILL);
    /* The pipe reports a hangup once every child process has exited. */
    assert_int_equal(poll(&(struct pollfd){.fd = alive[0]}, 1, TIMEOUT_S * 250), 1);

    for (int i = 0; i < 3; i++)
        close(fds[i]);
    close(alive[0]);
    close(listener);
    client_processes_fini(&processes);
}

/* A process's depth counts its connected ancestors, regardless of the order in which they connected. A shell
 * between two processes does not count. */
TEST_NO_FIXTURE(process_depth_counts_only_ancestors_that_are_clients)
{
    struct client_process list[] = {
        {.pid = 30, .parents = {20, 15, 10}}, {.pid = 10}, {.pid = 20, .parents = {15, 10}}, {.pid = 40}};
    const struct client_processes processes = {.list = list, .count = ARRAY_LEN(list)};

    assert_int_equal(client_processes_depth(&processes, 0), 2);
    assert_int_equal(client_processes_depth(&processes, 1), 0);
    assert_int_equal(client_processes_depth(&processes, 2), 1);
    assert_int_equal(client_processes_depth(&processes, 3), 0);
    assert_int_equal(client_processes_depth(&processes, -1), 0); /* unidentified process */
}

/* Hands the socket to a new child process and closes it in the parent. Returns the child's PID. */
static pid_t fork_with_socket(int client)
{
    pid_t pid = fork();

    if (pid == 0)
        run_client(NULL, 0);
    close(client);
    return pid;
}

/* Java clients use IPv6 sockets even when they connect to an IPv4 address. */
TEST_NO_FIXTURE(finds_client_with_ipv6_socket)
{
    struct client_processes processes = {0};
    struct sockaddr_in6 address = {.sin6_family = AF_INET6};
    int listener, fd, client = socket(AF_INET6, SOCK_STREAM, 0);
    pid_t pid;

    address.sin6_port = listen_on_free_port(&listener).sin_port;
    inet_pton(AF_INET6, "::ffff:127.0.0.1", &address.sin6_addr);
    if (!can_identify_client_processes() || client < 0 ||
        connect(client, (struct sockaddr *)&address, sizeof(address)) != 0)
        skip();
    fd = accept(listener, NULL, NULL);
    pid = fork_with_socket(client);
    assert_int_equal(client_processes_find(&processes, fd, getpid()), 0);
    assert_int_equal(processes.list[0].pid, pid);
    client_process_kill(&processes.list[0]);
    waitpid(pid, NULL, 0);
    assert_int_equal(client_processes_find(&processes, fd, getpid()), -1); /* the process has exited */
    close(fd);
    close(listener);
    client_processes_fini(&processes);
}

/* The kernel may assign the same source port to connections with different destinations. */
TEST_NO_FIXTURE(distinguishes_clients_with_same_source_port)
{
    struct client_processes processes = {0};
    struct sockaddr_in source = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int listeners[2], fds[2];
    pid_t pids[2];

    if (!can_identify_client_processes())
        skip();
    for (int i = 0; i < 2; i++) {
        struct sockaddr_in address = listen_on_free_port(&listeners[i]);
        int client = socket(AF_INET, SOCK_STREAM, 0);

        setsockopt(client, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
        assert_int_equal(bind(client, (struct sockaddr *)&source, sizeof(source)), 0);
        getsockname(client, (struct sockaddr *)&source, &(socklen_t){sizeof(source)});
        assert_int_equal(connect(client, (struct sockaddr *)&address, sizeof(address)), 0);
        fds[i] = accept(listeners[i], NULL, NULL);
        pids[i] = fork_with_socket(client);
    }
    for (int i = 0; i < 2; i++) {
        assert_int_equal(client_processes_find(&processes, fds[i], getpid()), i);
        assert_int_equal(processes.list[i].pid, pids[i]);
    }
    for (int i = 0; i < 2; i++) {
        client_process_kill(&processes.list[i]);
        waitpid(pids[i], NULL, 0);
        close(fds[i]);
        close(listeners[i]);
    }
    client_processes_fini(&processes);
}

struct launcher {
    struct sockaddr_in address;
    pid_t client;
    int exit_pipe[2]; /* pipe that tells the thread to exit */
};

static void *start_client(void *context)
{
    struct launcher *launcher = context;

    launcher->client = fork();
    if (launcher->client == 0)
        run_client(&launcher->address, 2);
    poll(&(struct pollfd){.fd = launcher->exit_pipe[0], .events = POLLIN}, 1, TIMEOUT_S * 1000);
    return NULL;
}

TEST_NO_FIXTURE(kills_process_tree_forked_from_thread)
{
    struct client_processes processes = {0};
    struct launcher launcher;
    int listener, alive[2], fds[3];
    pthread_t thread;

    if (!can_identify_client_processes())
        skip();
    launcher.address = listen_on_free_port(&listener);
    assert_int_equal(pipe(launcher.exit_pipe), 0);
    assert_int_equal(pipe(alive), 0);
    assert_int_equal(pthread_create(&thread, NULL, start_client, &launcher), 0);
    for (int i = 0; i < 3; i++)
        fds[i] = accept(listener, NULL, NULL);
    close(alive[1]);
    assert_int_equal(client_processes_find(&processes, fds[0], getpid()), 0);
    client_process_kill(&processes.list[0]);
    assert_int_equal(write(launcher.exit_pipe[1], "", 1), 1);
    pthread_join(thread, NULL);
    close(launcher.exit_pipe[1]);
    assert_int_equal(processes.list[0].pid, launcher.client);
    waitpid(launcher.client, NULL, 0);
    /* The pipe reports a hangup once every child process has exited. */
    assert_int_equal(poll(&(struct pollfd){.fd = alive[0]}, 1, TIMEOUT_S * 250), 1);
    for (int i = 0; i < 3; i++)
        close(fds[i]);
    close(launcher.exit_pipe[0]);
    close(alive[0]);
    close(listener);
    client_processes_fini(&processes);
}

RUN_TESTS
