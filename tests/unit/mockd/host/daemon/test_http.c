/* SPDX-License-Identifier: MIT */
/* Tests HTTP server behavior that would take millions of events to trigger from test_web.c. */
#include "mockd/host/daemon/http.h"
#include "mockd/host/os/host_time.h"

#include "mockd/harness/conn/loop.h"
#include "mockd/host/net/host.h"
#include "tests/support/durations.h"
#include "tests/support/served.h"

#include <event2/event.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { BROWSERS = 3, HEADER_BYTES_MAX = 4096, TIMEOUT_US = 30 * SECONDS, MB = 1 << 20 };

/* A client that requests a streaming response and never reads it. */
struct browser {
    int fd;
    struct http_response *response; /* NULL before the request arrives and after the response is aborted */
};

struct fixture {
    struct clock *clock;
    struct loop *loop;
    struct http_server *server;
    struct browser browsers[BROWSERS];
    int count; /* number of requests received */
    int64_t deadline_us;
};

static void on_response_aborted(void *ctx)
{
    struct browser *browser = ctx;

    browser->response = NULL;
}

static void start_streaming_response(void *ctx, struct http_response *response, struct bytes body)
{
    struct fixture *f = ctx;
    struct browser *browser = &f->browsers[f->count++];

    browser->response = response;
    http_response_set_abort_cb(response, on_response_aborted, browser);
}

static const struct http_resource resources[] = {{"/", NULL, "text/plain", start_streaming_response}, {0}};

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));
    const struct http_site site = {NULL, resources, f};
    char error[256];

    f->clock = clock_new(0);
    f->loop = loop_new();
    f->loop->clock = f->clock;
    f->server = http_server_new(f->loop, "127.0.0.1", 0, &site, error, sizeof(error));
    f->deadline_us = host_monotonic_us() + TIMEOUT_US;
    assert_non_null(f->server);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    http_server_free(f->server);
    for (int i = 0; i < f->count; i++)
        close(f->browsers[i].fd);
    loop_free(f->loop);
    clock_free(f->clock);
}

/* Runs one event loop iteration without blocking. Fails the test if its deadline has passed. */
static void poll_server(const struct fixture *f)
{
    assert_true(host_monotonic_us() < f->deadline_us);
    event_base_loop(host_get_event_base(f->loop), EVLOOP_NONBLOCK);
}

/* Connects a browser and waits until the server has started its response. */
static struct browser *connect_browser(struct fixture *f)
{
    struct sockaddr_in address = loopback_address(http_server_port(f->server));
    struct browser *browser = &f->browsers[f->count];

    browser->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    /* Limit the receive buffer, or the kernel could absorb up to 32 MB of unread data. */
    set_option(browser->fd, SOL_SOCKET, SO_RCVBUF, 64 * 1024);
    assert_int_equal(connect(browser->fd, (struct sockaddr *)&address, sizeof(address)), 0);
    write_text(browser->fd, "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
    while (browser->response == NULL)
        poll_server(f);
    return browser;
}

/* Writes to the browser's response and waits until the server has flushed it, which is when the server checks
 * the backlog. */
static void send_megabytes(const struct fixture *f, const struct browser *browser, size_t megabytes)
{
    char *data = calloc(megabytes, MB);
    int received = 0;

    http_response_write(browser->response, (struct bytes){data, megabytes * MB});
    free(data);
    while (browser->response != NULL && received <= HEADER_BYTES_MAX) {
        poll_server(f);
        assert_int_equal(ioctl(browser->fd, FIONREAD, &received), 0);
    }
}

/* The sizes allow for up to 7 MB per connection in the kernel's send buffer, which holds 4 MB by default. */
TEST(largest_backlog_is_dropped_above_64_mb, struct fixture *f)
{
    struct browser *first = connect_browser(f);
    struct browser *largest = connect_browser(f);
    struct browser *last = connect_browser(f);

    send_megabytes(f, first, 26);
    send_megabytes(f, largest, 36);
    assert_non_null(first->response);
    assert_non_null(largest->response);

    send_megabytes(f, last, 26);
    assert_non_null(first->response);
    assert_null(largest->response);
    assert_non_null(last->response);
}

TEST(freeing_server_aborts_open_responses, struct fixture *f)
{
    struct browser *browser = connect_browser(f);

    http_server_free(f->server);
    f->server = NULL;

    assert_null(browser->response);
}

RUN_TESTS
