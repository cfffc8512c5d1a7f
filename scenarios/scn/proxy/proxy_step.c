/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/proxy_step.h"

#include "mockd/base/duration.h"
#include "scenarios/scn/proxy/proxy.h"
#include "scenarios/scn/runner/run.h"

/* ---- When the request has come ---- */

static void refuse(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    proxy->refused_us = step->lasts_us;
}

static void ignore(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    proxy->ignored_until_us = real_now_us() + step->lasts_us;
}

static void stop(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    proxy->restart = RESTART_WITH_DATA;
    proxy->restart_lasts_us = step->lasts_us;
}

/* The server of all open connections can only read. New ones get another server. */
static void demote(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    real_server_fail_over(&proxy->server, &proxy->error);
}

static void fill(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    real_server_fill(&proxy->server, &proxy->error);
    proxy->full_until_us = real_now_us() + ACTION_LASTS_US;
}

/* From now on the server saves its data before each request, until `forget`: BLPOP gets its reply because
 * somebody else adds a job much later. */
static void remember(struct proxy *proxy, struct link *link, const struct proxy_step *step)
{
    proxy->saves_before_requests = true;
    link->requests = REQUESTS_HELD;
}

/* ---- When its reply has come ---- */

static void end(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    link->state = LINK_CLOSING;
}

static void hang(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    link->state = LINK_HANGING;
}

static void reset(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    link_reset(link);
}

static void truncate_reply(struct proxy *proxy, struct link *link, struct exchange *exchange,
                           struct bytes reply)
{
    reply.size = reply.size > 3 ? 3 : reply.size - 1; /* "_\r\n" is whole with three bytes */
    link_reply(link, reply);
    link->state = LINK_CLOSING;
}

static void keep(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    if (link->late_at_us == 0)
        link->late_at_us = real_now_us();
    link_reply(link, reply);
}

static void delay(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    link->late_for_us = exchange->cause->step.lasts_us;
    keep(proxy, link, exchange, reply);
}

static void restart(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    link_reset(link);
    stop(proxy, link, &exchange->cause->step);
}

/* The client gets the reply. Then the server comes back without what the request has changed, as after a
 * failover to a replica that did not have it yet. If the reply to BLPOP came because of another request, that
 * is forgotten too: its client has got its own reply before. */
static void forget(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    proxy_answer_last(proxy);
    proxy->saves_before_requests = false;
    link_release(proxy, link);
    link_reply(link, reply);
    if (!bytes_has_prefix(reply, "+QUEUED") && real_server_has_changed(&proxy->server))
        proxy->restart = RESTART_FROM_SAVED;
    else
        exchange->action = NULL; /* there is nothing to forget */
    if (proxy->exchanges.is_for_fixture && exchange->action == NULL)
        exchange->cause->hits--; /* the next one may have something */
}

static void kill_client(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    link->state = LINK_KILLING;
}

static void reply_error(struct proxy *proxy, struct link *link, struct exchange *exchange, struct bytes reply)
{
    struct buffer error = {0};

    buffer_printf(&error, "%.*s\r\n", BYTES_ARG(exchange->cause->step.error));
    exchanges_end(&proxy->exchanges, exchange, buffer_bytes(&error));
    link_reply(link, buffer_bytes(&error));
    buffer_fini(&error);
}

/* ---- The table ---- */

static const struct action actions[] = {
    {"refuse A for ", refuse, .hit_condition = HIT_ON_CONNECT},
    {"ignore A for ", ignore, .hit_condition = HIT_ON_CONNECT},
    {"hang", .on_reply = hang, .instead = "", .drops_rest = true},
    {"close", .on_reply = end, .instead = "", .drops_rest = true, .ending = "closed"},
    {"execute-then reset", .on_reply = reset, .drops_rest = true, .transcript_prefix = "lost: "},
    {"execute-then close", .on_reply = end, .drops_rest = true, .transcript_prefix = "lost: "},
    {"truncate 3", .on_reply = truncate_reply, .drops_rest = true, .transcript_prefix = "truncated: "},
    {"late", .on_reply = keep, .transcript_prefix = "late: "},
    {"delay ", .on_reply = delay, .transcript_prefix = "late: "},
    {"restart", .on_reply = restart, .drops_rest = true, .transcript_prefix = "lost: "},
    {"restart for ", .on_reply = restart, .drops_rest = true, .transcript_prefix = "lost: "},
    {"read-only", demote, .hit_condition = HIT_ON_REFUSAL},
    {"oom", fill, .hit_condition = HIT_ON_REFUSAL},
    {"lose-write", remember, forget, .transcript_prefix = "write lost: "},
    {"execute-then kill", .on_reply = kill_client, .drops_rest = true, .hits_workers = true,
     .transcript_prefix = "killed before: "},
};

/* `restart for 10s` without a request */
static const struct action any_time = {"restart for ", .on_request = stop};

static const struct action any_error = {"error", .on_reply = reply_error, .instead = "refused"};

/* ---- Reading a step ---- */

static bool take_text(struct bytes *rest, const char *text)
{
    if (!bytes_has_prefix(*rest, text))
        return false;
    *rest = bytes_after(*rest, strlen(text));
    return true;
}

/* Reads the conditions of `fault any` up to the colon. Returns false and an error if something else stands
 * there. */
static bool read_conditions(struct bytes *rest, struct proxy_step *step, struct buffer *error)
{
    const char *colon = memmem(rest->data, rest->size, " : ", 3); /* a name may have one without blanks */
    struct bytes words = {rest->data, colon != NULL ? (size_t)(colon - rest->data) : rest->size};
    int64_t number;

    *rest = bytes_after(*rest, colon != NULL ? words.size + 3 : words.size);
    while (words.size > 0) {
        struct bytes word = bytes_cut(&words, ' ');

        if (bytes_is(word, "on")) {
            step->command = bytes_cut(&words, ' ');
        } else if (bytes_is(word, "always")) {
            step->count = UINT64_MAX;
        } else if (bytes_is(word, "after")) {
            word = bytes_cut(&words, ' ');
            if (word.size == 0 || !bytes_to_integer(word, &number) || number < 0) {
                buffer_printf(error, "expected a number behind `after`, got '%.*s'", BYTES_ARG(word));
                return false;
            }
            step->after = (uint64_t)number;
        } else if (word.size > 1 && word.data[0] == 'x' && bytes_to_integer(bytes_after(word, 1), &number) &&
                   number > 0) {
            step->count = (uint64_t)number;
        } else if (word.size > 0 && !bytes_is(word, "optional")) { /* fixtures look for that themselves */
            buffer_printf(
                error,
                "the fault of a real server can have `on COMMAND`, `after N`, `xN` and `always` before its "
                "colon, not '%.*s'",
                BYTES_ARG(word));
            return false;
        }
    }
    return true;
}

static bool is_name(struct bytes text, const char *name, int64_t *lasts_us)
{
    size_t size = strlen(name);

    if (name[size - 1] != ' ')
        return bytes_is(text, name);
    return bytes_has_prefix(text, name) && duration_parse(bytes_after(text, size), lasts_us);
}

static const struct action *find_in_table(struct bytes text, struct proxy_step *step)
{
    if (!step->needs_request && is_name(text, any_time.name, &step->lasts_us))
        return &any_time;
    for (size_t i = 0; i < ARRAY_LEN(actions); i++)
        if (is_name(text, actions[i].name, &step->lasts_us) &&
            (step->needs_request || actions[i].hit_condition == HIT_ON_CONNECT))
            return &actions[i];
    return NULL;
}

struct bytes proxy_step_next(struct bytes *steps)
{
    struct bytes step = {steps->data, 0};
    bool is_quoted = false;

    for (; steps->size > 0 && (is_quoted || !take_text(steps, " then ")); step.size++) {
        is_quoted ^= steps->data[0] == '"' && (step.size == 0 || steps->data[-1] != '\\');
        *steps = bytes_after(*steps, 1);
    }
    return step;
}

bool proxy_step_read(struct bytes text, struct proxy_step *step, struct buffer *error)
{
    struct bytes rest = text;

    *step = (struct proxy_step){.lasts_us = ACTION_LASTS_US, .count = 1};
    step->needs_request = take_text(&rest, "fault any");
    if (step->needs_request && !read_conditions(&rest, step, error))
        return false;
    if (step->needs_request && bytes_has_prefix(rest, "error \"-") && rest.data[rest.size - 1] == '"') {
        step->action = &any_error;
        step->error = (struct bytes){rest.data + 7, rest.size - 8};
        return true;
    }
    step->action = find_in_table(rest, step);
    if (step->action != NULL)
        return true;
    buffer_printf(error, "not a fault for a real server: %.*s; it can have", BYTES_ARG(text));
    for (size_t i = 0; i < ARRAY_LEN(actions); i++)
        buffer_printf(error, "%s `%s%s`", i > 0 ? "," : "", actions[i].name,
                      strchr(actions[i].name, '\0')[-1] == ' ' ? "1300ms" : "");
    buffer_add_text(error, " and `error \"-TEXT\"`, such as fault any on LPUSH after 1 : close");
    return false;
}
