/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/proxy_step.h"

#include "mockd/base/duration.h"
#include "scenarios/scn/proxy/proxy.h"
#include "scenarios/scn/runner/run.h"

/* ---- Request handlers ---- */

static void refuse_connections(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    proxy->refused_us = step->duration_us;
}

static void ignore_connections(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    proxy->ignored_until_us = real_now_us() + step->duration_us;
}

static void schedule_restart(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    proxy->restart = RESTART_WITH_DATA;
    proxy->downtime_us = step->duration_us;
}

/* Makes the server read-only for existing connections, and routes new connections to a new primary. */
static void make_read_only(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    real_server_fail_over(&proxy->server, &proxy->error);
}

static void limit_memory(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    real_server_limit_memory(&proxy->server, &proxy->error);
    proxy->oom_until_us = real_now_us() + ACTION_DURATION_US;
}

/* Saves a snapshot before every request until roll_back_write runs. A single snapshot is not enough, because
 * a blocked BLPOP may be served much later by another client's write. */
static void start_snapshots(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    proxy->saves_before_requests = true;
    link->requests = REQUESTS_HELD;
}

/* ---- Reply handlers ---- */

static void close_connection(struct proxy *proxy, struct link *link, struct exchange *exchange,
                             struct bytes reply)
{
    link->state = LINK_CLOSING;
}

static void hang_connection(struct proxy *proxy, struct link *link, struct exchange *exchange,
                            struct bytes reply)
{
    link->state = LINK_HANGING;
}

static void reset_connection(struct proxy *proxy, struct link *link, struct exchange *exchange,
                             struct bytes reply)
{
    link_reset(link);
}

static void truncate_reply(struct proxy *proxy, struct link *link, struct exchange *exchange,
                           struct bytes reply)
{
    reply.size = reply.size > 3 ? 3 : reply.size - 1; /* a RESP3 null is only three bytes long */
    link_send_reply(link, reply);
    link->state = LINK_CLOSING;
}

static void hold_reply(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    if (link->late_at_us == 0)
        link->late_at_us = real_now_us();
    link_send_reply(link, reply);
}

static void delay_reply(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    link->reply_delay_us = exchange->cause->step.duration_us;
    hold_reply(proxy, link, exchange, reply);
}

static void reset_and_restart(struct proxy *proxy, struct link *link, struct exchange *exchange,
                              struct bytes reply)
{
    link_reset(link);
    schedule_restart(proxy, link, &exchange->cause->step);
}

/* Forwards the reply, then restarts the server without the request's write, as in a failover to a lagging
 * replica. If the request is a BLPOP, the acknowledged write that unblocked it is rolled back too. */
static void roll_back_write(struct proxy *proxy, struct link *link, struct exchange *exchange,
                            struct bytes reply)
{
    proxy_await_last_reply(proxy);
    proxy->saves_before_requests = false;
    link_release(proxy, link);
    link_send_reply(link, reply);
    if (!bytes_has_prefix(reply, "+QUEUED") && real_server_has_unsaved_changes(&proxy->server))
        proxy->restart = RESTART_FROM_SAVED;
    else
        exchange->action = NULL; /* there is no write to roll back */
    if (proxy->exchanges.is_for_fixture && exchange->action == NULL)
        exchange->cause->hits--; /* rearm the fault for the next request */
}

static void kill_client(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    link->state = LINK_KILLING;
}

static void inject_error(struct proxy *proxy, struct link *link, struct exchange *exchange,
                         struct bytes reply)
{
    struct buffer error = {0};

    buffer_printf(&error, "%.*s\r\n", BYTES_ARG(exchange->cause->step.error));
    exchanges_record_reply(&proxy->exchanges, exchange, buffer_bytes(&error));
    link_send_reply(link, buffer_bytes(&error));
    buffer_fini(&error);
}

/* ---- Action table ---- */

static const struct action actions[] = {
    {"refuse A for ", refuse_connections, .hit_condition = HIT_ON_CONNECT},
    {"ignore A for ", ignore_connections, .hit_condition = HIT_ON_CONNECT},
    {"hang", .on_reply = hang_connection, .replacement = "", .drops_rest = true},
    {"close", .on_reply = close_connection, .replacement = "", .drops_rest = true, .no_reply_text = "closed"},
    {"execute-then reset", .on_reply = reset_connection, .drops_rest = true, .transcript_prefix = "lost: "},
    {"execute-then close", .on_reply = close_connection, .drops_rest = true, .transcript_prefix = "lost: "},
    {"truncate 3", .on_reply = truncate_reply, .drops_rest = true, .transcript_prefix = "truncated: "},
    {"late", .on_reply = hold_reply, .transcript_prefix = "late: "},
    {"delay ", .on_reply = delay_reply, .transcript_prefix = "late: "},
    {"restart", .on_reply = reset_and_restart, .drops_rest = true, .transcript_prefix = "lost: "},
    {"restart for ", .on_reply = reset_and_restart, .drops_rest = true, .transcript_prefix = "lost: "},
    {"read-only", make_read_only, .hit_condition = HIT_ON_REFUSAL},
    {"oom", limit_memory, .hit_condition = HIT_ON_REFUSAL},
    {"lose-write", start_snapshots, roll_back_write, .transcript_prefix = "write lost: "},
    {"execute-then kill", .on_reply = kill_client, .drops_rest = true, .workers_only = true,
     .transcript_prefix = "killed before: "},
};

/* The standalone form of `restart for 10s`, which is not triggered by a request. */
static const struct action standalone_restart = {"restart for ", .on_request = schedule_restart};

static const struct action error_action = {"error", .on_reply = inject_error, .replacement = "refused"};

/* ---- Step parsing ---- */

static bool consume_prefix(struct bytes *rest, const char *text)
{
    if (!bytes_has_prefix(*rest, text))
        return false;
    *rest = bytes_skip_prefix(*rest, strlen(text));
    return true;
}

/* Parses the conditions between `fault any` and the colon. On failure, sets `error` and returns false. */
static bool parse_conditions(struct bytes *rest, struct proxy_step *step, struct buffer *error)
{
    const char *colon = memmem(rest->data, rest->size, " : ", 3); /* command names may contain a bare colon */
    struct bytes words = {rest->data, colon != NULL ? (size_t)(colon - rest->data) : rest->size};
    int64_t number;

    *rest = bytes_skip_prefix(*rest, colon != NULL ? words.size + 3 : words.size);
    while (words.size > 0) {
        struct bytes word = bytes_next_token(&words, ' ');

        if (bytes_equal_text(word, "on")) {
            step->command = bytes_next_token(&words, ' ');
        } else if (bytes_equal_text(word, "always")) {
            step->count = UINT64_MAX;
        } else if (bytes_equal_text(word, "after")) {
            word = bytes_next_token(&words, ' ');
            if (word.size == 0 || !bytes_to_integer(word, &number) || number < 0) {
                buffer_printf(error, "after: expected a non-negative integer, got '%.*s'", BYTES_ARG(word));
                return false;
            }
            step->after = (uint64_t)number;
        } else if (word.size > 1 && word.data[0] == 'x' &&
                   bytes_to_integer(bytes_skip_prefix(word, 1), &number) && number > 0) {
            step->count = (uint64_t)number;
        } else if (word.size > 0 && !bytes_equal_text(word, "optional")) { /* fixtures handle `optional` */
            buffer_printf(error,
                          "expected `on COMMAND`, `after N`, `xN` or `always` before the colon, got '%.*s'",
                          BYTES_ARG(word));
            return false;
        }
    }
    return true;
}

static bool match_action_name(struct bytes text, const char *name, int64_t *duration_us)
{
    size_t size = strlen(name);

    if (name[size - 1] != ' ')
        return bytes_equal_text(text, name);
    return bytes_has_prefix(text, name) && duration_parse(bytes_skip_prefix(text, size), duration_us);
}

static const struct action *find_action(struct bytes text, struct proxy_step *step)
{
    if (!step->needs_request && match_action_name(text, standalone_restart.name, &step->duration_us))
        return &standalone_restart;
    for (size_t i = 0; i < ARRAY_LEN(actions); i++)
        if (match_action_name(text, actions[i].name, &step->duration_us) &&
            (step->needs_request || actions[i].hit_condition == HIT_ON_CONNECT))
            return &actions[i];
    return NULL;
}

struct bytes proxy_step_next(struct bytes *steps)
{
    struct bytes step = {steps->data, 0};
    bool is_quoted = false;

    for (; steps->size > 0 && (is_quoted || !consume_prefix(steps, " then ")); step.size++) {
        is_quoted ^= steps->data[0] == '"' && (step.size == 0 || steps->data[-1] != '\\');
        *steps = bytes_skip_prefix(*steps, 1);
    }
    return step;
}

bool proxy_step_parse(struct bytes text, struct proxy_step *step, struct buffer *error)
{
    struct bytes rest = text;

    *step = (struct proxy_step){.duration_us = ACTION_DURATION_US, .count = 1};
    step->needs_request = consume_prefix(&rest, "fault any");
    if (step->needs_request && !parse_conditions(&rest, step, error))
        return false;
    if (step->needs_request && bytes_has_prefix(rest, "error \"-") && rest.data[rest.size - 1] == '"') {
        step->action = &error_action;
        step->error = (struct bytes){rest.data + 7, rest.size - 8};
        return true;
    }
    step->action = find_action(rest, step);
    if (step->action != NULL)
        return true;
    buffer_printf(error, "fault not supported with a real server: %.*s; expected", BYTES_ARG(text));
    for (size_t i = 0; i < ARRAY_LEN(actions); i++)
        buffer_printf(error, "%s `%s%s`", i > 0 ? "," : "", actions[i].name,
                      strchr(actions[i].name, '\0')[-1] == ' ' ? "1300ms" : "");
    buffer_add_text(error, " or `error \"-TEXT\"`, e.g. fault any on LPUSH after 1 : close");
    return false;
}
