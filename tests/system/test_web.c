/* SPDX-License-Identifier: MIT */
/* What `mockd --web` answers. tests/browser/test_web.py uses the page in a browser. */
#include "tests/support/daemon.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define LOCAL "Host: localhost\r\n"
#define STEP  "Content-Type: application/x-mockd-step\r\n"

static int send_request(struct daemon_fixture *world, const char *what, const char *headers, const char *body)
{
    int browser = connect_port(world, world->web);
    char request[1024];

    snprintf(request, sizeof(request), "%s HTTP/1.1\r\n%sContent-Length: %zu\r\n\r\n%s", what, headers,
             strlen(body), body);
    say(browser, request);
    return browser;
}

/* Sends a request and expects this status and this text. */
static void assert_web(struct daemon_fixture *world, const char *what, const char *headers, const char *body,
                       int status, const char *text)
{
    int browser = send_request(world, what, headers, body);
    char expected[32], answer[1 << 18];

    snprintf(expected, sizeof(expected), "HTTP/1.1 %d ", status);
    read_until(browser, NULL, answer, sizeof(answer));
    if (strncmp(answer, expected, strlen(expected)) != 0 || strstr(answer, text) == NULL)
        fail_msg("expected %d with \"%s\" after %s\n%s\ngot %.999s", status, text, what, headers, answer);
}

static void assert_step(struct daemon_fixture *world, const char *step, const char *reply)
{
    assert_web(world, "POST /step", LOCAL STEP, step, 200, reply);
}

static void assert_up(struct daemon_fixture *world, int node)
{
    assert_roundtrip(new_client(world, node), "PING", "+PONG\r\n");
}

/* Sends so many PINGs, and reads the replies. */
static void ping(int client, int count)
{
    for (int size; count > 0; count -= size) {
        size = count < 100 ? count : 100;
        for (int i = 0; i < size; i++)
            say(client, "PING\r\n");
        for (int i = 0; i < size; i++)
            assert_reply(client, "+PONG\r\n");
    }
}

static void the_page_may_only_talk_to_its_own_server(void **state)
{
    struct daemon_fixture *world = *state;

    START(world, "--port", "0", "--web", "0");

    assert_web(world, "GET /", LOCAL, "", 200, "connect-src 'self'");
    assert_web(world, "GET /", LOCAL, "", 200, "X-Frame-Options: DENY\r\n");
    assert_web(world, "GET /", LOCAL, "", 200, "X-Content-Type-Options: nosniff\r\n");
    assert_web(world, "GET /other", LOCAL, "", 404, "");
    assert_clean_shutdown(world, SIGTERM);
}

/* What an answer has, without the line of its status and its date. */
static void assert_answer(struct daemon_fixture *world, const char *what, const char *headers,
                          const char *body, int status, const char *type, const char *content)
{
    static char answer[1 << 18];
    char expected[1024], *rest, *date;

    read_until(send_request(world, what, headers, body), NULL, answer, sizeof(answer));
    snprintf(expected, sizeof(expected), "HTTP/1.1 %d ", status);
    assert_memory_equal(answer, expected, strlen(expected));
    rest = strchr(answer, '\n') + 1;
    date = strstr(rest, "Date: ");
    assert_non_null(date);
    memmove(date, strchr(date, '\n') + 1, strlen(strchr(date, '\n')));
    snprintf(expected, sizeof(expected),
             "Content-Type: %s; charset=utf-8\r\nCache-Control: no-store\r\nConnection: close\r\n"
             "Cross-Origin-Resource-Policy: same-origin\r\nX-Content-Type-Options: nosniff\r\n"
             "X-Frame-Options: DENY\r\nTransfer-Encoding: chunked\r\n\r\n%zx\r\n%s\r\n0\r\n\r\n",
             type, strlen(content), content);
    assert_string_equal(rest, expected);
}

static void each_answer_says_what_it_is(void **state)
{
#define FOREIGN "Host: example.com\r\n"
#define NO_PAGE "not found\n"
#define NO_NAME "host or origin not allowed; use localhost, an IP address or a name in --web-hosts\n"
    static const struct {
        const char *what, *headers, *body;
        int status;
        const char *content;
    } rows[] = {
        {"POST /step", LOCAL STEP, "heal", 200, "+OK"},
        {"POST /step", LOCAL STEP, "crash A then crash A", 200, "-FAILED A is down"},
        {"POST /step", LOCAL, "heal", 415, "unsupported content type\n"},
        {"GET /step", LOCAL STEP, "", 404, NO_PAGE},
        {"POST /events", LOCAL STEP, "", 404, NO_PAGE},
        {"POST /", LOCAL STEP, "", 404, NO_PAGE},
        {"GET /other", LOCAL, "", 404, NO_PAGE},
        {"GET /other", FOREIGN, "", 403, NO_NAME},
        {"GET /", FOREIGN, "", 403, NO_NAME},
        {"POST /step", FOREIGN, "heal", 403, NO_NAME},
    };
    struct daemon_fixture *world = *state;

    START(world, "--port", "0", "--web", "0");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_answer(world, rows[i].what, rows[i].headers, rows[i].body, rows[i].status, "text/plain",
                      rows[i].content);
    assert_web(world, "PUT /", LOCAL, "", 501, "");
    assert_clean_shutdown(world, SIGTERM);
}

static void a_step_runs_without_a_control_port(void **state)
{
    struct daemon_fixture *world = *state;

    START(world, "--port", own_ports(), "--nodes", "3", "--web", "0");

    assert_int_equal(world->control, 0);
    assert_step(world, "crash A", "\r\n+OK\r\n");
    assert_refused(world->ports[0]);
    assert_step(world, "craash A", "\r\n-ERR ");
    assert_step(world, "craash A", "mean crash?\r\n");
    assert_step(world, "", "\r\n-ERR ");
    assert_step(world, "post", "closed");
    assert_clean_shutdown(world, SIGTERM);
}

static void time_passes_when_the_page_says_so(void **state)
{
    struct daemon_fixture *world = *state;

    START(world, "--port", "0", "--clock", "manual", "--web", "0");

    assert_step(world, "advance 1h", "\r\n+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void pages_of_other_sites_are_refused(void **state)
{
    static const char *const headers[] = {
        "Host: example.com\r\n" STEP,
        "Host: example.com:7710\r\n" STEP,
        "Host: localhost.example.com\r\n" STEP,
        "Host: 127.0.0.1.example.com\r\n" STEP,
        "Host: [::1.example.com]\r\n" STEP,
        LOCAL "Origin: http://example.com\r\n" STEP,
        LOCAL "Origin: https://localhost\r\n" STEP,
        LOCAL "Origin: http://localhost:1\r\n" STEP,
        LOCAL "Origin: null\r\n" STEP,
        STEP,
    };
    struct daemon_fixture *world = *state;

    START(world, "--port", "0", "--web", "0");

    for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++) {
        assert_web(world, "POST /step", headers[i], "crash A", 403, "localhost");
        assert_web(world, "GET /events", headers[i], "", 403, "localhost");
    }
    assert_up(world, 0);
    assert_clean_shutdown(world, SIGTERM);
}

static void the_page_may_be_opened_at_any_address(void **state)
{
    static const char *const headers[] = {
        "Host: localhost:80\r\nOrigin: http://localhost:80\r\n" STEP,
        "Host: 127.0.0.1\r\n" STEP,
        "Host: 192.0.2.1:8080\r\n" STEP,
        "Host: [::1]:8080\r\nOrigin: http://[::1]:8080\r\n" STEP,
    };
    struct daemon_fixture *world = *state;

    START(world, "--port", "0", "--web", "0");

    for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++)
        assert_web(world, "POST /step", headers[i], "heal", 200, "+OK");
    assert_clean_shutdown(world, SIGTERM);
}

static void the_page_may_be_opened_at_names_that_are_allowed(void **state)
{
    struct daemon_fixture *world = *state;

    START(world, "--port", "0", "--web", "0", "--web-hosts", "mockd,Disque.test");

    assert_web(world, "POST /step", "Host: mockd:8080\r\nOrigin: http://mockd:8080\r\n" STEP, "heal", 200,
               "+OK");
    assert_web(world, "POST /step", "Host: mockd\r\nOrigin: https://mockd\r\n" STEP, "heal", 200, "+OK");
    assert_web(world, "POST /step", "Host: mockd\r\nOrigin: https://other\r\n" STEP, "heal", 403, "");
    assert_web(world, "POST /step", "Host: disque.test\r\n" STEP, "heal", 200, "+OK");
    assert_web(world, "POST /step", "Host: disque\r\n" STEP, "heal", 403, "");
    assert_web(world, "POST /step", "Host: mockd,Disque.test\r\n" STEP, "heal", 403, "");
    assert_web(world, "POST /step", "Host: \r\n" STEP, "heal", 403, "");
    assert_clean_shutdown(world, SIGTERM);
}

static void a_form_cannot_send_a_step(void **state)
{
    static const char *const headers[] = {
        LOCAL,
        LOCAL "Content-Type: text/plain\r\n",
        LOCAL "Content-Type: application/x-www-form-urlencoded\r\n",
        LOCAL "Content-Type: multipart/form-data\r\n",
    };
    struct daemon_fixture *world = *state;

    START(world, "--port", "0", "--web", "0");

    for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++)
        assert_web(world, "POST /step", headers[i], "crash A", 415, "");
    assert_web(world, "GET /step", LOCAL STEP, "crash A", 404, "");
    assert_up(world, 0);
    assert_clean_shutdown(world, SIGTERM);
}

static void events_are_sent_as_they_happen(void **state)
{
    struct daemon_fixture *world = *state;
    char events[4096], path[96];
    int browser;

    START(world, "--port", "0", "--nodes", "3", "--web", "0", "--log",
          path_in(world, "log", path, sizeof(path)));
    browser = send_request(world, "GET /events", LOCAL, "");
    read_until(browser, " cluster 3\n", events, sizeof(events));

    assert_step(world, "crash A", "+OK");
    read_until(browser, " A down\n", events, sizeof(events));
    assert_non_null(strstr(events, " step crash A\n"));
    assert_clean_shutdown(world, SIGTERM);
}

static void a_busy_cluster_does_not_hold_events_back(void **state)
{
    struct daemon_fixture *world = *state;
    char events[4096];
    int browser, client;

    START(world, "--port", "0", "--web", "0");
    client = new_client(world, 0);
    browser = send_request(world, "GET /events", LOCAL, "");
    read_until(browser, " cluster 1\n", events, sizeof(events));
    for (struct pollfd page = {.fd = browser, .events = POLLIN}; poll(&page, 1, 0) == 0;)
        assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void long_headers_are_refused(void **state)
{
    enum { LONG = 66000 };
    static char header[LONG];
    struct daemon_fixture *world = *state;
    char answer[1024];
    int browser;

    START(world, "--port", "0", "--web", "0");
    browser = connect_port(world, world->web);
    memset(header, 'x', sizeof(header));
    say(browser, "GET / HTTP/1.1\r\n" LOCAL "Cookie: ");
    send(browser, header, sizeof(header), MSG_NOSIGNAL);
    send(browser, "\r\n\r\n", 4, MSG_NOSIGNAL);
    read_until(browser, "\r\n", answer, sizeof(answer));
    assert_memory_equal(answer, "HTTP/1.1 4", 10);
    assert_step(world, "heal", "+OK");
    assert_clean_shutdown(world, SIGTERM);
}

static void all_pages_get_the_same_events(void **state)
{
    struct daemon_fixture *world = *state;
    char events[3][4096];
    int browsers[3];

    START(world, "--port", "0", "--web", "0");
    for (int i = 0; i < 3; i++) {
        browsers[i] = send_request(world, "GET /events", LOCAL, "");
        read_until(browsers[i], " cluster 1\n\r\n", events[i], sizeof(events[i]));
    }
    close(browsers[1]);
    assert_step(world, "crash A then restart A", "+OK");
    for (int i = 0; i < 3; i += 2) {
        read_until(browsers[i], " A up\n\r\n", events[i], sizeof(events[i]));
        assert_non_null(strstr(events[i], " step crash A\n"));
    }
    assert_string_equal(events[0], events[2]);
    assert_clean_shutdown(world, SIGTERM);
}

static void a_step_is_answered_when_it_is_finished(void **state)
{
    struct daemon_fixture *world = *state;
    char answer[4096];
    int waits;

    START(world, "--nodes", "2", "--port", "0", "--web", "0");
    waits = send_request(world, "POST /step", LOCAL STEP, "expect A PING within 1h");
    read_until(waits, "\r\n\r\n", answer, sizeof(answer));
    assert_step(world, "heal", "+OK");
    assert_up(world, 0);
    read_until(waits, NULL, answer, sizeof(answer));
    assert_string_equal(answer, "3\r\n+OK\r\n0\r\n\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* A request has 64 KB at most. A reply may have more. */
static void long_steps_and_replies_are_whole(void **state)
{
    enum { MOST = 65536, PINGS = 1500 };
    static const char request[] = "[\"conn\", 1, \"opened-after\", 0, \"node\", \"A\", "
                                  "\"command\", \"PING\", \"fault\", \"\"]";
    static char step[MOST + 2], answer[PINGS * sizeof(request) * 2];
    struct daemon_fixture *world = *state;
    int count = 0;

    START(world, "--port", "0", "--web", "0");
    for (int size = MOST; size <= MOST + 1; size++) {
        int browser = connect_port(world, world->web);

        memset(step, ' ', (size_t)size);
        memcpy(step, "heal", 4);
        snprintf(answer, sizeof(answer), "POST /step HTTP/1.1\r\n" LOCAL STEP "Content-Length: %d\r\n\r\n",
                 size);
        say(browser, answer);
        send(browser, step, (size_t)size, MSG_NOSIGNAL);
        read_until(browser, "\r\n", answer, sizeof(answer));
        assert_memory_equal(answer, size == MOST ? "HTTP/1.1 200 " : "HTTP/1.1 413 ", 13);
    }
    ping(new_client(world, 0), PINGS);
    read_until(send_request(world, "POST /step", LOCAL STEP, "requests"), NULL, answer, sizeof(answer));
    for (const char *at = answer; (at = strstr(at, request)) != NULL; at++)
        count++;
    assert_int_equal(count, PINGS);
    assert_string_equal(answer + strlen(answer) - 9, "]]\r\n0\r\n\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void the_events_end_with_their_cluster(void **state)
{
    struct daemon_fixture *world = *state;
    char events[4096];
    int browser;

    START(world, "--port", "0", "--web", "0");
    browser = send_request(world, "GET /events", LOCAL, "");
    read_until(browser, " cluster 1\n", events, sizeof(events));

    assert_step(world, "new 2", "+OK");
    read_until(browser, NULL, events, sizeof(events));
    assert_null(strstr(events, " cluster 2\n"));
    browser = send_request(world, "GET /events", LOCAL, "");
    read_until(browser, " cluster 2\n", events, sizeof(events));
    assert_null(strstr(events, " cluster 1\n"));
    assert_clean_shutdown(world, SIGTERM);
}

/* AddressSanitizer finds what is left behind. */
static void a_browser_may_leave_while_it_waits(void **state)
{
    struct daemon_fixture *world = *state;
    char events[4096];

    START(world, "--port", "0", "--web", "0");
    read_until(send_request(world, "GET /events", LOCAL, ""), " cluster 1\n", events, sizeof(events));
    read_until(send_request(world, "POST /step", LOCAL STEP, "expect A PING within 1h"), "\r\n\r\n", events,
               sizeof(events));

    reset_newest(world);
    close_clients(world);
    assert_step(world, "heal", "+OK");
    send_request(world, "POST /step", LOCAL STEP, "expect A PING within 1h");
    assert_step(world, "heal", "+OK");
    assert_clean_shutdown(world, SIGTERM);
}

/* Runs a step. The answer begins with this event, and has so many lines up to that step. */
static void assert_events(struct daemon_fixture *world, const char *step, const char *first, int lines)
{
    static char events[1 << 20];
    char last[32];
    const char *at;

    assert_step(world, step, "+OK");
    snprintf(last, sizeof(last), " step %s\n", step);
    read_until(send_request(world, "GET /events", LOCAL, ""), last, events, sizeof(events));
    at = strstr(events, " cluster 1\n");
    assert_non_null(at);
    assert_memory_equal(at, first, strlen(first));
    for (; *at != '\0'; at++)
        lines -= at[0] == '\n' && at[-1] != '\r'; /* a chunk ends with \r\n */
    assert_int_equal(lines, 0);
}

/* A PING has two events, a step one. */
static void a_log_of_more_than_10000_events_has_a_gap_after_the_first(void **state)
{
    struct daemon_fixture *world = *state;

    START(world, "--port", "0", "--web", "0");
    ping(new_client(world, 0), 4998); /* after the events of the cluster and of the connection */
    assert_step(world, "heal", "+OK");
    assert_events(world, "check converged", " cluster 1\n", 10000);
    assert_events(world, "thaw A", " cluster 1\n", 10001);
    assert_events(world, "accept A", " cluster 1\n# 1 events are missing here\n", 10002);
    assert_clean_shutdown(world, SIGTERM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAEMON_TEST(the_page_may_only_talk_to_its_own_server),
        DAEMON_TEST(each_answer_says_what_it_is),
        DAEMON_TEST(a_step_runs_without_a_control_port),
        DAEMON_TEST(time_passes_when_the_page_says_so),
        DAEMON_TEST(pages_of_other_sites_are_refused),
        DAEMON_TEST(the_page_may_be_opened_at_any_address),
        DAEMON_TEST(the_page_may_be_opened_at_names_that_are_allowed),
        DAEMON_TEST(a_form_cannot_send_a_step),
        DAEMON_TEST(events_are_sent_as_they_happen),
        DAEMON_TEST(a_busy_cluster_does_not_hold_events_back),
        DAEMON_TEST(long_headers_are_refused),
        DAEMON_TEST(all_pages_get_the_same_events),
        DAEMON_TEST(a_step_is_answered_when_it_is_finished),
        DAEMON_TEST(long_steps_and_replies_are_whole),
        DAEMON_TEST(the_events_end_with_their_cluster),
        DAEMON_TEST(a_browser_may_leave_while_it_waits),
        DAEMON_TEST(a_log_of_more_than_10000_events_has_a_gap_after_the_first),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
