/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/survive/injection.h"

#include "mockd/base/duration.h"
#include "mockd/base/node_name.h"

#include <stdio.h>

enum {
    CRASH_STOP,
    CRASH_RESTART,
    PARTITION,
    FREEZE,
    LEAVE,
    MESSAGE_LOST,
    MESSAGE_LATE,
    DISCONNECT,
    CLIENT_KILLED
};

const struct injection_kind injection_kinds[INJECTION_KIND_COUNT] = {
    [CRASH_STOP] = {"crash-stop", "a node crashes and stays down", TARGET_NODE, "crash %s", false},
    [CRASH_RESTART] = {"crash-restart", "a node crashes and restarts", TARGET_NODE, "crash %s", true},
    [PARTITION] = {"partition", "a node is partitioned", TARGET_NODE, "partition %s |", true},
    [FREEZE] = {"freeze", "a node freezes", TARGET_NODE, "freeze %s", true},
    [LEAVE] = {"leave", "a node leaves the cluster", TARGET_NODE, "leave %s", false},
    [MESSAGE_LOST] = {"message-lost", "a message is lost", TARGET_MESSAGE, NULL, false},
    [MESSAGE_LATE] = {"message-late", "a message is delayed", TARGET_MESSAGE, NULL, true},
    [DISCONNECT] = {"disconnect", "a client connection is reset", TARGET_REQUEST, NULL, false},
    [CLIENT_KILLED] = {"client-killed", "a client is killed", TARGET_CLIENT, NULL, false},
};

/* ---- Injection points ---- */

void injection_points_add(struct injection_points *points, const struct injection_point *point)
{
    points->list = arena_grow(&points->arena, points->list, points->count, sizeof(*points->list));
    points->list[points->count++] = *point;
}

static void set_occurrence_number(const struct injection_points *points, struct injection_point *point)
{
    point->count = 1;
    for (size_t i = points->count; i > 0 && points->list[i - 1].step == point->step; i--) {
        const struct injection_point *other = &points->list[i - 1];

        if (other->target == point->target && strcmp(other->from, point->from) == 0 &&
            strcmp(other->to, point->to) == 0 && strcmp(other->type, point->type) == 0 &&
            (point->target == TARGET_REQUEST || other->after_us == point->after_us))
            point->count++;
    }
}

static bool has_node_injection_point(const struct injection_points *points, const struct injection_point *now)
{
    for (size_t i = points->count; i > 0 && points->list[i - 1].at_us == now->at_us; i--)
        if (points->list[i - 1].target == TARGET_NODE && points->list[i - 1].step == now->step)
            return true;
    return false;
}

void injection_points_add_event(struct injection_points *points, const struct mockd_event *event,
                                struct injection_point now)
{
    if (event->kind == MOCKD_EVENT_OTHER)
        return;
    if (event->kind == MOCKD_EVENT_SENT) {
        now.target = TARGET_MESSAGE;
        snprintf(now.from, sizeof(now.from), "%s", event->from);
        snprintf(now.to, sizeof(now.to), "%s", event->node);
        snprintf(now.type, sizeof(now.type), "%s", event->word);
    } else if (event->kind == MOCKD_EVENT_REQUEST) {
        now.target = TARGET_REQUEST;
        snprintf(now.from, sizeof(now.from), "%s", event->node);
    }
    if (now.target != TARGET_NODE) {
        set_occurrence_number(points, &now);
        injection_points_add(points, &now);
    }
    now.target = TARGET_NODE;
    if (!has_node_injection_point(points, &now))
        injection_points_add(points, &now);
}

/* ---- Durations ---- */

void durations_add(struct durations *durations, int64_t duration_us)
{
    durations->list_us =
        arena_grow(&durations->arena, durations->list_us, durations->count, sizeof(*durations->list_us));
    durations->list_us[durations->count++] = duration_us;
}

struct durations durations_new(const struct injection *injection, const struct injection_points *points)
{
    struct durations durations = {0};
    int64_t last_us = 0;

    for (size_t i = 0; i < points->count; i++) {
        int64_t after_us = points->list[i].at_us - injection->at_us;

        for (int64_t us = after_us - 1; us <= after_us + 1; us += 2) {
            if (us <= last_us || us >= injection->duration_us)
                continue;
            durations_add(&durations, us);
            last_us = us;
        }
    }
    durations_add(&durations, injection->duration_us);
    return durations;
}

/* ---- Injections ---- */

void injection_format(const struct injection *injection, int nodes, struct buffer *line)
{
    char name[NODE_NAME_SIZE], isolated[NODE_NAME_SIZE];

    if (injection->after_us > 0) {
        buffer_add_text(line, "after ");
        duration_print(injection->after_us, line);
        buffer_add_char(line, ' ');
    }
    buffer_add_text(line, injection->line);
    for (int i = 0; i < nodes && sscanf(injection->line, "partition %7s", isolated) == 1; i++) {
        node_name_format(i, name);
        if (strcmp(name, isolated) != 0)
            buffer_printf(line, " %s", name);
    }
    if (injection->duration_us < INT64_MAX) {
        buffer_add_text(line, " for ");
        duration_print(injection->duration_us, line);
    }
}

bool injection_precedes(const struct injection *first, const struct injection *second)
{
    if (second->at_us != first->at_us)
        return second->at_us > first->at_us;
    if (second->step != first->step)
        return second->step > first->step;
    if (strcmp(second->line, first->line) != 0)
        return strcmp(second->line, first->line) > 0;
    return second->duration_us < first->duration_us;
}

struct injection_builder {
    struct injection_list injections;
    const struct scenario *scenario;
    const struct durations *durations;
    unsigned kinds;
};

/* Adds a fault with a printf-style step text, if its kind is enabled. Adds timed faults once per duration. */
static __attribute__((format(printf, 5, 6))) void emit(struct injection_builder *builder, int kind,
                                                       const struct injection_point *point, int64_t after_us,
                                                       const char *format, ...)
{
    bool is_timed = injection_kinds[kind].is_timed;
    struct injection_list *injections = &builder->injections;
    va_list args;

    for (size_t i = 0; i < (is_timed ? builder->durations->count : 1) && (builder->kinds & 1u << kind) != 0;
         i++) {
        struct injection injection = {.kind = kind, .step = point->step, .after_us = after_us, .client = -1};

        injection.at_us = point->at_us + (point->target == TARGET_REQUEST ? 0 : after_us - point->after_us);
        injection.duration_us = is_timed ? builder->durations->list_us[i] : INT64_MAX;
        va_start(args, format);
        vsnprintf(injection.line, sizeof(injection.line), format, args);
        va_end(args);
        injections->list =
            arena_grow(&injections->arena, injections->list, injections->count, sizeof(injection));
        injections->list[injections->count++] = injection;
    }
}

static void emit_node_faults(struct injection_builder *builder, const struct injection_point *point,
                             int64_t after_us)
{
    char name[NODE_NAME_SIZE];

    for (int i = 0; i < builder->scenario->cluster.nodes; i++) {
        node_name_format(i, name);
        for (int kind = 0; kind < INJECTION_KIND_COUNT; kind++)
            if (injection_kinds[kind].target == TARGET_NODE &&
                (kind != PARTITION || builder->scenario->cluster.nodes > 1))
                emit(builder, kind, point, after_us, injection_kinds[kind].step, name); /* NOLINT */
    }
}

/* Adds the faults that drop or delay a message. They are injected 1 us before the message is sent, or before
 * the step if the step sends the message immediately. */
static void emit_message_faults(struct injection_builder *builder, const struct injection_point *point)
{
    int64_t after_us = point->after_us > 0 ? point->after_us - 1 : 0;
    char times[16] = "";

    if (point->count > 1)
        snprintf(times, sizeof(times), " x%u", point->count);
    emit(builder, MESSAGE_LOST, point, after_us, "drop %s->%s %s%s", point->from, point->to, point->type,
         times);
    if (point->count == 1)
        emit(builder, MESSAGE_LATE, point, after_us, "hold %s->%s", point->from, point->to);
}

/* Adds two faults that reset the connection: one before and one after the node executes the request. */
static void emit_request_faults(struct injection_builder *builder, const struct injection_point *point)
{
    char after[24] = "";

    if (point->count > 1)
        snprintf(after, sizeof(after), " after %u", point->count - 1);
    emit(builder, DISCONNECT, point, 0, "fault %s%s : reset", point->from, after);
    emit(builder, DISCONNECT, point, 0, "fault %s%s : execute-then reset", point->from, after);
}

static void emit_client_faults(struct injection_builder *builder, const struct injection_point *point)
{
    for (int i = 0; i < (int)builder->scenario->client_count && i < INJECTION_CLIENTS_MAX; i++) {
        if ((point->clients & 1u << i) == 0 || (builder->kinds & 1u << CLIENT_KILLED) == 0)
            continue;
        emit(builder, CLIENT_KILLED, point, 0, "%s close", builder->scenario->clients[i].name.data);
        builder->injections.list[builder->injections.count - 1].client = i;
    }
}

struct injection_list injection_list_new(const struct injection_points *points,
                                         const struct scenario *scenario, const struct durations *durations,
                                         unsigned kinds)
{
    struct injection_builder builder = {.scenario = scenario, .durations = durations, .kinds = kinds};

    for (size_t i = 0; i < points->count; i++) {
        const struct injection_point *point = &points->list[i];

        builder.injections.points[point->target]++;
        if (point->target == TARGET_NODE)
            emit_node_faults(&builder, point, point->after_us + 1);
        else if (point->target == TARGET_MESSAGE)
            emit_message_faults(&builder, point);
        else if (point->target == TARGET_REQUEST)
            emit_request_faults(&builder, point);
        else if (point->is_command)
            emit_node_faults(&builder, point, 0);
        if (point->target == TARGET_CLIENT)
            emit_client_faults(&builder, point);
    }
    return builder.injections;
}
