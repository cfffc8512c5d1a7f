/* SPDX-License-Identifier: MIT */
/* Tests HTTP server behavior that would take millions of events to trigger from test_web.c. */
#include "mockd/server/host_time.h"
#include "mockd/server/http.h"

#include "mockd/conn/loop.h"
#include "mockd/server/host.h"
#include "tests/support/test.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PART_BYTES = 1 << 20, BROWSERS = 16, LARGEST = 1 /* index of the browser that gets twice the data */ };

struct fixture {
    struct clock *clock;
    struct loop *loop;
    struct http_server *server;
    struct task task;                          /* appends data periodically once all browsers connect */
    struct http_response *responses[BROWSERS]; /* NULL once the connection has closed */
    int count;
    int next; /* round-robin counter that selects the next response */
    char *part;
    size_t added;      /* total bytes appended */
    int64_t add_at_us; /* time at which to append the next part */
};

static void on_response_closed(void *ctx)
{
    struct http_response **response = ctx;

    *response = NULL;
}

/* Appends data to the next response every 3 ms. Stops the loop once a browser has been disconnected. */
static int64_t add_part(struct task *task)
{
    struct fixture *f = container_of(task, struct fixture, task);
    int index;

    for (int i = 0; i < f->count; i++) {
        if (f->responses[i] != NULL)
            continue;
        host_stop(f->loop);
        return TASK_DONE;
    }
    if (clock_now_us(f->clock) < f->add_at_us)
        return f->add_at_us;
    index = f->next++ % f->count;
    for (int parts = index == LARGEST ? 2 : 1; parts > 0; parts--) {
        http_response_write(f->responses[index], (struct bytes){f->part, PART_BYTES});
        f->added += PART_BYTES;
    }
    f->add_at_us = clock_now_us(f->clock) + 3000;
    return f->add_at_us;
}

static void start_streaming_response(void *ctx, struct http_response *response, struct bytes body)
{
    struct fixture *f = ctx;

    f->responses[f->count] = response;
    http_response_set_abort_cb(response, on_response_closed, &f->responses[f->count]);
    if (++f->count == BROWSERS)
        loop_start_task(f->loop, &f->task);
}

static const struct http_resource resources[] = {{"/", NULL, "text/plain", start_streaming_response}, {0}};

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));
    const struct http_site site = {NULL, resources, f};
    char error[256];

    f->clock = clock_new(0);
    clock_follow_real_time(f->clock, 0, host_time(1).real_us, 1);
    f->loop = loop_new();
    f->loop->clock = f->clock;
    f->server = http_new(f->loop, "127.0.0.1", 0, &site, error, sizeof(error));
    f->task.run = add_part;
    f->part = calloc(1, PART_BYTES);
    *state = f;
    return f->server == NULL;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    http_free(f->server);
    loop_free(f->loop);
    clock_free(f->clock);
    free(f->part);
    free(f);
    return 0;
}

static int connect_browser(const struct fixture *f)
{
    static const char request[] = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n";
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)http_port(f->server)),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int rcvbuf_size = 65536;

    /* Limit the receive buffer, or the kernel could absorb up to 32 MB of unread data. */
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &rcvbuf_size, sizeof(rcvbuf_size)), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(write(fd, request, sizeof(request) - 1), sizeof(request) - 1);
    return fd;
}

#define SET_UP    setup
#define TEAR_DOWN teardown

/* The upper bound allows for the few megabytes that the kernel buffers for each connection. */
TEST(total_backlog_is_limited_to_64_mb, struct fixture *f)
{
    int browsers[BROWSERS];

    for (int i = 0; i < BROWSERS; i++)
        browsers[i] = connect_browser(f);
    host_serve(f->loop);

    assert_int_equal(f->count, BROWSERS);
    assert_true(f->added > 64 * PART_BYTES);
    assert_true(f->added < (64 + 8 * BROWSERS) * PART_BYTES);
    for (int i = 0; i < BROWSERS; i++) /* only the browser with the largest backlog is disconnected */
        assert_int_equal(f->responses[i] == NULL, i == LARGEST);
    for (int i = 0; i < BROWSERS; i++)
        close(browsers[i]);
}

TEST(freeing_server_closes_open_responses, struct fixture *f)
{
    int browser = connect_browser(f);

    while (f->count == 0)
        loop_run(f->loop, 0, NULL, NULL);
    http_free(f->server);
    f->server = NULL;

    assert_null(f->responses[0]);
    close(browser);
}

RUN_TESTS
