/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_DAEMON_H
#define TESTS_SUPPORT_DAEMON_H

#include "tests/support/test.h"

#include <stdbool.h>
#include <sys/socket.h>
#include <sys/types.h>

/* A daemon as a process, and clients of it. Functions fail the test where something is not as they say. */
enum { NODES_MAX = 8, NODE_PORT_MAX = 55535, CLIENTS_MAX = 64 };

struct daemon_fixture {
    pid_t pid; /* 0: none runs */
    int out;
    int err;
    const char *program; /* which the next one is called as; NULL: mockd */
    int in;              /* its standard input; -1: that of this process */
    int ports[NODES_MAX];
    int control; /* 0: none */
    int web;     /* 0: none */
    int clients[CLIENTS_MAX];
    int client_count;
    char dir[64];       /* for files of the test */
    bool starts_in_dir; /* the next one does, not in the folder of this process */
};

int daemon_setup(void **state);
int daemon_teardown(void **state);

#define DAEMON_TEST(name) cmocka_unit_test_setup_teardown(name, daemon_setup, daemon_teardown)

/* Starts one with these words, which end with NULL. */
void start_process(struct daemon_fixture *world, const char *const *words);

/* The same, and waits until it is ready: ports, control and web are set. */
void start(struct daemon_fixture *world, const char *const *words);

#define START(world, ...) start(world, (const char *const[]){__VA_ARGS__, NULL})

void read_ports(struct daemon_fixture *world, const char *ready);

/* Waits until it has ended, and reads what it has said on standard error. Its exit code, or -1. */
int end_of(struct daemon_fixture *world, char *err, size_t err_size);

void close_streams(struct daemon_fixture *world);

/* Sends it a signal, of which it ends without a word. */
void assert_clean_shutdown(struct daemon_fixture *world, int number);

/* Waits until one of poll's events is there. */
void wait_for(int fd, short events);

/* Reads until that text has come, or the end of the stream; NULL is that end. */
void read_until(int fd, const char *text, char *got, size_t got_size);

/* Reads so many bytes. */
void read_bytes(int fd, char *bytes, size_t size);

/* A connection to a node or to a port; the world closes it. */
int new_client(struct daemon_fixture *world, int node);
int connect_to(struct daemon_fixture *world, const struct sockaddr *address, socklen_t size);
int connect_port(struct daemon_fixture *world, int port);
int connect_v6_port(struct daemon_fixture *world, int port);
void assert_refused(int port);

/* Returns the first of `count` ports in a row that nobody uses, nor the bus ports that belong to them. No
 * other test gets them before this process ends. */
int free_ports(int count);

/* The first of NODES_MAX such ports, as the word after --port; valid until the next call. For tests in which
 * a port is to be refused or opened again: port 0 gives one that another process may use by then. */
const char *own_ports(void);

/* Has this machine IPv6 at all? */
bool has_v6(void);

void say(int fd, const char *text);
void assert_reply(int fd, const char *expected);

/* Sends a line, and gets exactly that. */
void assert_roundtrip(int fd, const char *line, const char *expected);

/* Sends a line, and gets an error that starts with this code and has this text in it. */
void assert_error(int fd, const char *line, const char *code, const char *text);

void assert_end(int fd);

/* Closes the newest client with a reset instead of an end. */
void reset_newest(struct daemon_fixture *world);
void close_clients(struct daemon_fixture *world);

/* The path of a file in the world's folder, which goes with it. */
const char *path_in(struct daemon_fixture *world, const char *name, char *path, size_t path_size);

/* What a file holds; false if it is not there. */
bool read_file(const char *path, char *got, size_t got_size);

#endif
