/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/control.h"

#include "mockd/base/duration.h"
#include "mockd/base/reply.h"
#include "scenarios/scn/proxy/proxy.h"
#include "scenarios/scn/runner/run.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

struct control_conn {
    struct list_node in_list;
    struct conn conn;
    int64_t received_at_us; /* arrival time of the pending command, or 0 if there is none */
};

/* ---- Control commands ---- */

/* Replies with the recorded commands that can modify data. Scripts and EXEC are assumed to write. */
static void handle_write_commands_query(struct proxy *proxy, struct buffer *out)
{
    const struct exchanges *all = &proxy->exchanges;
    size_t begin = out->size;

    for (size_t i = 0; i < all->count; i++) {
        struct bytes name = all->list[i]->name;
        size_t earlier = i;

        while (earlier > 0 && !bytes_equal(all->list[earlier - 1]->name, name))
            earlier--;
        if (earlier > 0 || (!command_is_script(name) && !bytes_equal_text(name, "EXEC") &&
                            !real_server_is_write_command(&proxy->server, command_get_base_name(name))))
            continue;
        reply_bulk(out, name);
    }
    reply_wrap_in_array(out, begin);
}

static void handle_unsupported_query(struct proxy *proxy, struct buffer *out)
{
    size_t begin = out->size;

    if (!can_identify_client_processes())
        reply_add_text_field(out, "worker-killed", "worker processes cannot be identified without /proc");
    if (real_server_has_aof(&proxy->server))
        reply_add_text_field(
            out, "write-lost",
            "a server with `--appendonly yes` restores every write from its append-only file");
    reply_wrap_in_array(out, begin);
}

static void handle_nodes_query(struct proxy *proxy, struct buffer *out)
{
    reply_array(out, 1);
    reply_array(out, 8);
    reply_add_text_field(out, "name", "A");
    reply_add_text_field(out, "id", "A");
    reply_add_text_field(out, "host", "127.0.0.1");
    reply_add_integer_field(out, "port", atoi(strchr(proxy->address, ':') + 1));
}

/* Handles `new 3 [then STEP]` and `new fresh-ports 3`. Fixtures use the second form. */
static void handle_new_cluster(struct proxy *proxy, struct bytes line, struct buffer *out)
{
    if (bytes_equal_text(bytes_next_token(&line, ' '),
                         "fresh-ports")) /* otherwise the token is the node count */
        proxy_change_port(proxy);
    bytes_next_token(&line, ' '); /* skip `then` or the node count */
    if (!exchanges_reset(&proxy->exchanges, line, out))
        return;
    proxy_start_trial(proxy);
    reply_status(out, "OK");
}

/* Handles `fault [NAME =] any on LPUSH : close`. */
static void handle_fault(struct proxy *proxy, struct bytes line, struct buffer *out)
{
    struct bytes rest = line, name = bytes_next_token(&rest, ' ');
    struct buffer step = {0}, reason = {0};

    if (bytes_has_prefix(rest, "= "))
        line = bytes_skip_prefix(rest, 2);
    else
        name = bytes_of("");
    buffer_printf(&step, "fault %.*s", BYTES_ARG(line));
    if (exchanges_add_step(&proxy->exchanges, name, buffer_bytes(&step), &reason) != NULL)
        reply_status(out, "OK");
    else
        reply_error(out, "ERR %s", reason.data);
    buffer_fini(&step);
    buffer_fini(&reason);
}

/* Handles `hits NAME [3 within 10s]`. Returns false if the reply must wait for more hits. */
static bool handle_hits_query(struct proxy *proxy, struct bytes line, int64_t received_at_us,
                              struct buffer *out)
{
    struct bytes name = bytes_next_token(&line, ' '), wanted = bytes_next_token(&line, ' ');
    const struct active_step *step = exchanges_find_step(&proxy->exchanges, name);
    int64_t hits = step != NULL ? (int64_t)exchanges_count_hits(&proxy->exchanges, step) : 0;
    int64_t count = 0, within_us = 0;

    bytes_next_token(&line, ' '); /* skip `within` */
    if (step == NULL)
        reply_error(out, "ERR no fault named %.*s", BYTES_ARG(name));
    else if (wanted.size == 0)
        reply_integer(out, hits);
    else if (!bytes_to_integer(wanted, &count) || (line.size > 0 && !duration_parse(line, &within_us)))
        reply_error(out, "ERR expected `hits NAME 3 within 10s`");
    else if (hits >= count)
        reply_status(out, "OK");
    else if (real_now_us() - received_at_us < within_us)
        return false;
    else
        reply_error(out, "FAILED expected a hit count of %" PRId64 " for %.*s, got %" PRId64, count,
                    BYTES_ARG(name), hits);
    return true;
}

static void handle_cancel(struct proxy *proxy, struct bytes name, struct buffer *out)
{
    struct active_step *step = exchanges_find_step(&proxy->exchanges, name);

    if (step != NULL)
        step->canceled = true;
    reply_status(out, "OK");
}

/* Handles a step that takes effect immediately, such as `refuse A for 10s`. */
static void handle_step(struct proxy *proxy, struct bytes text, struct buffer *out)
{
    struct proxy_step step;
    struct buffer reason = {0};

    if (proxy_step_parse(text, &step, &reason) && !step.needs_request) {
        proxy_run_step(proxy, &step);
        reply_status(out, "OK");
    } else {
        reply_error_bytes(out, bytes_of("ERR step not supported with a real server"));
    }
    buffer_fini(&reason);
}

static void crash_or_restart(struct proxy *proxy, bool is_crash, struct buffer *out)
{
    bool is_down = proxy->restart_at_us > 0;

    if (is_crash == is_down) {
        reply_error(out, "FAILED the server is already %s", is_down ? "down" : "up");
        return;
    }
    if (is_crash)
        proxy_crash(proxy);
    else
        proxy_restart(proxy);
    reply_status(out, "OK");
}

/* Executes a control command and appends its reply to `out`. Returns false if the reply is not ready yet. */
static bool execute_command(struct proxy *proxy, struct bytes command, int64_t received_at_us,
                            struct buffer *out)
{
    struct bytes line = command, word = bytes_next_token(&line, ' ');
    int64_t duration_us, count = INT64_MAX;

    if (bytes_equal_text(word, "new")) {
        handle_new_cluster(proxy, line, out);
    } else if (bytes_equal_text(word, "advance") && duration_parse(line, &duration_us)) {
        proxy->refused_us -= duration_us;
        proxy_update_listener(proxy);
        reply_status(out, "OK");
    } else if (bytes_equal_text(word, "nodes")) {
        handle_nodes_query(proxy, out);
    } else if (bytes_equal_text(word, "requests")) {
        exchanges_list(&proxy->exchanges, out);
    } else if (bytes_equal_text(word, "transcript") && (line.size == 0 || bytes_to_integer(line, &count))) {
        exchanges_print(&proxy->exchanges, (uint64_t)count, out);
    } else if (bytes_equal_text(word, "write-commands")) {
        handle_write_commands_query(proxy, out);
    } else if (bytes_equal_text(word, "unsupported")) {
        handle_unsupported_query(proxy, out);
    } else if (bytes_equal_text(word, "fault")) {
        handle_fault(proxy, line, out);
    } else if (bytes_equal_text(word, "cancel")) {
        handle_cancel(proxy, line, out);
    } else if (bytes_equal_text(word, "hits")) {
        return handle_hits_query(proxy, line, received_at_us, out);
    } else if (bytes_equal_text(command, "crash") || bytes_equal_text(command, "restart")) {
        crash_or_restart(proxy, bytes_equal_text(command, "crash"), out);
    } else if (bytes_equal_text(word, "announce") || bytes_equal_text(word, "jobs") ||
               bytes_equal_text(word, "why") || bytes_equal_text(word, "log")) {
        reply_array(out, 0); /* only a simulated cluster has data for these queries */
    } else {
        handle_step(proxy, command, out);
    }
    if (proxy->error.size > 0) {
        out->size = 0;
        reply_error(out, "%s%s", proxy->exchanges.is_for_fixture ? "ERR " : "", proxy->error.data);
    }
    return true;
}

/* ---- Connections ---- */

static void close_control_conn(struct control *control, struct control_conn *conn)
{
    conn_close(&conn->conn);
    list_remove(&conn->in_list);
    free(conn);
    control->conn_count--;
}

size_t control_poll_handles(const struct control *control, struct disq_ready *ready)
{
    size_t count = 0;

    ready[count++] = (struct disq_ready){.handle = control->listener, .events = DISQ_READABLE};
    LIST_FOR_EACH (struct control_conn, conn, &control->conns, in_list)
        ready[count++] = conn_poll_events(&conn->conn);
    return count;
}

void control_read(struct control *control, const struct disq_env *env)
{
    int fd;

    while ((fd = accept4(control->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0) {
        struct control_conn *conn = xcalloc(1, sizeof(*conn));

        conn->conn = (struct conn){.env = env, .state = CONN_OPEN, .handle = fd};
        list_append(&control->conns, &conn->in_list);
        control->conn_count++;
    }
    LIST_FOR_EACH (struct control_conn, conn, &control->conns, in_list)
        conn_process(&conn->conn);
}

void control_dispatch(struct proxy *proxy)
{
    struct redis_request request = {0};
    struct buffer out = {0};

    LIST_FOR_EACH_SAFE (struct control_conn, conn, &proxy->control.conns, in_list) {
        ssize_t size = redis_request_parse(&request, buffer_bytes(&conn->conn.in));

        out.size = 0;
        if (size > 0 && conn->received_at_us == 0)
            conn->received_at_us = real_now_us();
        if (size > 0 &&
            (request.argc == 0 || execute_command(proxy, request.argv[0], conn->received_at_us, &out))) {
            conn_write(&conn->conn, buffer_bytes(&out));
            conn_send(&conn->conn);
            buffer_consume(&conn->conn.in, (size_t)size);
            conn->received_at_us = 0;
        }
        if (size < 0 || conn->conn.state != CONN_OPEN)
            close_control_conn(&proxy->control, conn);
    }
    redis_request_fini(&request);
    buffer_fini(&out);
}

void control_fini(struct control *control)
{
    LIST_FOR_EACH_SAFE (struct control_conn, conn, &control->conns, in_list)
        close_control_conn(control, conn);
    close(control->listener);
}
