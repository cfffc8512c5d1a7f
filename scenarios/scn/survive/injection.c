/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/survive/injection.h"

#include "mockd/base/duration.h"
#include "mockd/base/node_name.h"

#include <stdio.h>

enum { GONE, CRASH, PARTITION, FREEZE, LEAVE, MESSAGE_LOST, MESSAGE_LATE, BREAK, KILLED };

const struct strike_kind strike_kinds[STRIKE_KIND_COUNT] = {
    [GONE] = {"crash-stop", "a node crashes and stays down", STRIKE_NODE, "crash %s", false},
    [CRASH] = {"crash-restart", "a node crashes and comes back", STRIKE_NODE, "crash %s", true},
    [PARTITION] = {"partition", "a node is cut off from the others", STRIKE_NODE, "partition %s |", true},
    [FREEZE] = {"freeze", "a node freezes", STRIKE_NODE, "freeze %s", true},
    [LEAVE] = {"leave", "a node leaves the cluster", STRIKE_NODE, "leave %s", false},
    [MESSAGE_LOST] = {"message-lost", "a message is lost", STRIKE_MESSAGE, NULL, false},
    [MESSAGE_LATE] = {"message-late", "a message is late", STRIKE_MESSAGE, NULL, true},
    [BREAK] = {"disconnect", "a client's connection breaks", STRIKE_REQUEST, NULL, false},
    [KILLED] = {"client-killed", "a client dies", STRIKE_CLIENT, NULL, false},
};

/* ---- Moments ---- */

void moments_add(struct moments *moments, const struct moment *moment)
{
    moments->list = arena_grow(&moments->arena, moments->list, moments->count, sizeof(*moments->list));
    moments->list[moments->count++] = *moment;
}

/* Sets moment->count: 1 for the first of otherwise equal moments, 2 for the next. */
static void number(const struct moments *moments, struct moment *moment)
{
    moment->count = 1;
    for (size_t i = moments->count; i > 0 && moments->list[i - 1].step == moment->step; i--) {
        const struct moment *other = &moments->list[i - 1];

        if (other->what == moment->what && strcmp(other->from, moment->from) == 0 &&
            strcmp(other->to, moment->to) == 0 && strcmp(other->type, moment->type) == 0 &&
            (moment->what == STRIKE_REQUEST || other->after_us == moment->after_us))
            moment->count++;
    }
}

/* True if the list already has this instant of the step as a moment for faults on nodes. */
static bool has_moment(const struct moments *moments, const struct moment *now)
{
    for (size_t i = moments->count; i > 0 && moments->list[i - 1].at_us == now->at_us; i--)
        if (moments->list[i - 1].what == STRIKE_NODE && moments->list[i - 1].step == now->step)
            return true;
    return false;
}

void moments_add_event(struct moments *moments, const struct mockd_event *event, struct moment now)
{
    if (event->kind == MOCKD_EVENT_OTHER)
        return;
    if (event->kind == MOCKD_EVENT_SENT) {
        now.what = STRIKE_MESSAGE;
        snprintf(now.from, sizeof(now.from), "%s", event->from);
        snprintf(now.to, sizeof(now.to), "%s", event->node);
        snprintf(now.type, sizeof(now.type), "%s", event->word);
    } else if (event->kind == MOCKD_EVENT_REQUEST) {
        now.what = STRIKE_REQUEST;
        snprintf(now.from, sizeof(now.from), "%s", event->node);
    }
    if (now.what != STRIKE_NODE) {
        number(moments, &now);
        moments_add(moments, &now);
    }
    now.what = STRIKE_NODE;
    if (!has_moment(moments, &now))
        moments_add(moments, &now);
}

/* ---- Durations ---- */

void durations_add(struct durations *durations, int64_t duration_us)
{
    durations->list_us =
        arena_grow(&durations->arena, durations->list_us, durations->count, sizeof(*durations->list_us));
    durations->list_us[durations->count++] = duration_us;
}

struct durations durations_new(const struct strike *strike, const struct moments *moments)
{
    struct durations durations = {0};
    int64_t last_us = 0;

    for (size_t i = 0; i < moments->count; i++) {
        int64_t after_us = moments->list[i].at_us - strike->at_us;

        for (int64_t us = after_us - 1; us <= after_us + 1; us += 2) {
            if (us <= last_us || us >= strike->lasts_us)
                continue;
            durations_add(&durations, us);
            last_us = us;
        }
    }
    durations_add(&durations, strike->lasts_us);
    return durations;
}

/* ---- Strikes ---- */

void strike_write(const struct strike *strike, int nodes, struct buffer *line)
{
    char name[NODE_NAME_SIZE], cut_off[NODE_NAME_SIZE];

    if (strike->after_us > 0) {
        buffer_add_text(line, "after ");
        duration_print(strike->after_us, line);
        buffer_add_char(line, ' ');
    }
    buffer_add_text(line, strike->line);
    for (int i = 0; i < nodes && sscanf(strike->line, "partition %7s", cut_off) == 1; i++) {
        node_name_write(i, name);
        if (strcmp(name, cut_off) != 0)
            buffer_printf(line, " %s", name);
    }
    if (strike->lasts_us < INT64_MAX) {
        buffer_add_text(line, " for ");
        duration_print(strike->lasts_us, line);
    }
}

bool strike_follows(const struct strike *first, const struct strike *second)
{
    if (second->at_us != first->at_us)
        return second->at_us > first->at_us;
    if (second->step != first->step)
        return second->step > first->step;
    if (strcmp(second->line, first->line) != 0)
        return strcmp(second->line, first->line) > 0;
    return second->lasts_us < first->lasts_us;
}

struct maker {
    struct strikes strikes;
    const struct scenario *scenario;
    const struct durations *durations;
    unsigned kinds;
};

/* Adds a fault whose step has this format. If it lasts, adds it once for each duration. */
static __attribute__((format(printf, 5, 6))) void
add(struct maker *maker, int kind, const struct moment *moment, int64_t after_us, const char *format, ...)
{
    bool lasts = strike_kinds[kind].lasts;
    struct strikes *strikes = &maker->strikes;
    va_list args;

    for (size_t i = 0; i < (lasts ? maker->durations->count : 1) && (maker->kinds & 1u << kind) != 0; i++) {
        struct strike strike = {.kind = kind, .step = moment->step, .after_us = after_us, .client = -1};

        strike.at_us = moment->at_us + (moment->what == STRIKE_REQUEST ? 0 : after_us - moment->after_us);
        strike.lasts_us = lasts ? maker->durations->list_us[i] : INT64_MAX;
        va_start(args, format);
        vsnprintf(strike.line, sizeof(strike.line), format, args);
        va_end(args);
        strikes->list = arena_grow(&strikes->arena, strikes->list, strikes->count, sizeof(strike));
        strikes->list[strikes->count++] = strike;
    }
}

static void strike_nodes(struct maker *maker, const struct moment *moment, int64_t after_us)
{
    char name[NODE_NAME_SIZE];

    for (int i = 0; i < maker->scenario->cluster.nodes; i++) {
        node_name_write(i, name);
        for (int kind = 0; kind < STRIKE_KIND_COUNT; kind++)
            if (strike_kinds[kind].target == STRIKE_NODE &&
                (kind != PARTITION || maker->scenario->cluster.nodes > 1))
                add(maker, kind, moment, after_us, strike_kinds[kind].step, name); /* NOLINT */
    }
}

/* Strikes 1 us before the message is sent, when nothing else happens; or before the step that sends it. */
static void strike_message(struct maker *maker, const struct moment *moment)
{
    int64_t after_us = moment->after_us > 0 ? moment->after_us - 1 : 0;
    char times[16] = "";

    if (moment->count > 1)
        snprintf(times, sizeof(times), " x%u", moment->count);
    add(maker, MESSAGE_LOST, moment, after_us, "drop %s->%s %s%s", moment->from, moment->to, moment->type,
        times);
    if (moment->count == 1)
        add(maker, MESSAGE_LATE, moment, after_us, "hold %s->%s", moment->from, moment->to);
}

/* The node never gets the request, or it does and its reply is lost. */
static void strike_request(struct maker *maker, const struct moment *moment)
{
    char after[24] = "";

    if (moment->count > 1)
        snprintf(after, sizeof(after), " after %u", moment->count - 1);
    add(maker, BREAK, moment, 0, "fault %s%s : reset", moment->from, after);
    add(maker, BREAK, moment, 0, "fault %s%s : execute-then reset", moment->from, after);
}

static void strike_clients(struct maker *maker, const struct moment *moment)
{
    for (int i = 0; i < (int)maker->scenario->client_count && i < STRIKE_CLIENTS_MAX; i++) {
        if ((moment->clients & 1u << i) == 0 || (maker->kinds & 1u << KILLED) == 0)
            continue;
        add(maker, KILLED, moment, 0, "%s close", maker->scenario->clients[i].name.data);
        maker->strikes.list[maker->strikes.count - 1].client = i;
    }
}

struct strikes strikes_new(const struct moments *moments, const struct scenario *scenario,
                           const struct durations *durations, unsigned kinds)
{
    struct maker maker = {.scenario = scenario, .durations = durations, .kinds = kinds};

    for (size_t i = 0; i < moments->count; i++) {
        const struct moment *moment = &moments->list[i];

        maker.strikes.moments[moment->what]++;
        if (moment->what == STRIKE_NODE)
            strike_nodes(&maker, moment, moment->after_us + 1);
        else if (moment->what == STRIKE_MESSAGE)
            strike_message(&maker, moment);
        else if (moment->what == STRIKE_REQUEST)
            strike_request(&maker, moment);
        else if (moment->is_command)
            strike_nodes(&maker, moment, 0);
        if (moment->what == STRIKE_CLIENT)
            strike_clients(&maker, moment);
    }
    return maker.strikes;
}
