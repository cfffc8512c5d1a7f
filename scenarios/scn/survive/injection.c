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

static bool is_same_traffic(const struct injection_point *a, const struct injection_point *b)
{
    if (a->target != b->target)
        return false;
    return strcmp(a->from, b->from) == 0 && strcmp(a->to, b->to) == 0 && strcmp(a->type, b->type) == 0;
}

/* Numbers a message or request among the identical ones that a fault aimed at it would also match. A request
 * fault is armed at the start of the step, whereas a message fault is armed just before the message. */
static void set_occurrence_number(const struct injection_points *points, struct injection_point *point)
{
    point->count = 1;
    for (size_t i = points->count; i > 0; i--) {
        const struct injection_point *earlier = &points->list[i - 1];

        if (earlier->step != point->step)
            break;
        if (!is_same_traffic(earlier, point))
            continue;
        if (point->target == TARGET_REQUEST || earlier->after_us == point->after_us)
            point->count++;
    }
}

/* Returns true if there is already a point for node faults at the same time and in the same step. */
static bool has_node_injection_point(const struct injection_points *points, const struct injection_point *now)
{
    for (size_t i = points->count; i > 0; i--) {
        const struct injection_point *earlier = &points->list[i - 1];

        if (earlier->at_us != now->at_us)
            break;
        if (earlier->target == TARGET_NODE && earlier->step == now->step)
            return true;
    }
    return false;
}

void injection_points_add_event(struct injection_points *points, const struct mockd_event *event,
                                struct injection_point now)
{
    struct injection_point point = now;

    if (event->kind == MOCKD_EVENT_OTHER)
        return;

    /* A message or a request can itself be the target of a fault. */
    if (event->kind == MOCKD_EVENT_SENT) {
        point.target = TARGET_MESSAGE;
        snprintf(point.from, sizeof(point.from), "%s", event->from);
        snprintf(point.to, sizeof(point.to), "%s", event->node);
        snprintf(point.type, sizeof(point.type), "%s", event->word);
        set_occurrence_number(points, &point);
        injection_points_add(points, &point);
    } else if (event->kind == MOCKD_EVENT_REQUEST) {
        point.target = TARGET_REQUEST;
        snprintf(point.from, sizeof(point.from), "%s", event->node);
        set_occurrence_number(points, &point);
        injection_points_add(points, &point);
    }

    /* A node can fail after any event, but simultaneous events need only one point. */
    point.target = TARGET_NODE;
    if (!has_node_injection_point(points, &point))
        injection_points_add(points, &point);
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

    /* End the fault 1 us before and 1 us after each event that occurs while it is active. */
    for (size_t i = 0; i < points->count; i++) {
        int64_t event_us = points->list[i].at_us - injection->at_us;
        const int64_t candidates_us[] = {event_us - 1, event_us + 1};

        for (size_t k = 0; k < ARRAY_LEN(candidates_us); k++) {
            int64_t duration_us = candidates_us[k];

            /* The points are chronological, so comparing with the last duration eliminates duplicates. */
            if (duration_us > last_us && duration_us < injection->duration_us) {
                durations_add(&durations, duration_us);
                last_us = duration_us;
            }
        }
    }

    durations_add(&durations, injection->duration_us);
    return durations;
}

/* ---- Injections ---- */

void injection_format(const struct injection *injection, int nodes, struct buffer *line)
{
    char isolated[NODE_NAME_SIZE];

    if (injection->after_us > 0) {
        buffer_add_text(line, "after ");
        duration_print(injection->after_us, line);
        buffer_add_char(line, ' ');
    }

    buffer_add_text(line, injection->line);

    /* A partition is stored as "partition A |". All other nodes go on the far side. */
    if (sscanf(injection->line, "partition %7s", isolated) == 1) {
        for (int i = 0; i < nodes; i++) {
            char name[NODE_NAME_SIZE];

            node_name_format(i, name);
            if (strcmp(name, isolated) != 0)
                buffer_printf(line, " %s", name);
        }
    }

    if (injection->duration_us != INJECTION_UNTIMED) {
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

static bool is_enabled(const struct injection_builder *builder, int kind)
{
    return (builder->kinds & (1u << kind)) != 0;
}

static void add_injection(struct injection_list *injections, const struct injection *injection)
{
    injections->list =
        arena_grow(&injections->arena, injections->list, injections->count, sizeof(*injection));
    injections->list[injections->count++] = *injection;
}

/* Adds a fault that is armed `after_us` after the start of the point's step, if its kind is enabled. A timed
 * fault is added once per duration. The remaining arguments give the text of the step, as for printf. */
static __attribute__((format(printf, 5, 6))) void emit(struct injection_builder *builder, int kind,
                                                       const struct injection_point *point, int64_t after_us,
                                                       const char *format, ...)
{
    int64_t step_start_us = point->at_us - point->after_us;
    struct injection injection = {.kind = kind, .step = point->step, .after_us = after_us, .client = -1};
    va_list args;

    if (!is_enabled(builder, kind))
        return;

    /* A request fault is armed in advance, but has no effect until the request arrives. */
    injection.at_us = point->target == TARGET_REQUEST ? point->at_us : step_start_us + after_us;

    va_start(args, format);
    vsnprintf(injection.line, sizeof(injection.line), format, args);
    va_end(args);

    if (!injection_kinds[kind].is_timed) {
        injection.duration_us = INJECTION_UNTIMED;
        add_injection(&builder->injections, &injection);
        return;
    }
    for (size_t i = 0; i < builder->durations->count; i++) {
        injection.duration_us = builder->durations->list_us[i];
        add_injection(&builder->injections, &injection);
    }
}

/* Adds every kind of node fault for every node, `after_us` after the start of the point's step. */
static void emit_node_faults(struct injection_builder *builder, const struct injection_point *point,
                             int64_t after_us)
{
    int node_count = builder->scenario->cluster.nodes;

    for (int node = 0; node < node_count; node++) {
        char name[NODE_NAME_SIZE];

        node_name_format(node, name);
        for (int kind = 0; kind < INJECTION_KIND_COUNT; kind++) {
            if (injection_kinds[kind].target != TARGET_NODE)
                continue;
            if (kind == PARTITION && node_count == 1)
                continue;
            emit(builder, kind, point, after_us, injection_kinds[kind].step, name); /* NOLINT */
        }
    }
}

/* Adds the faults that drop or delay a message. They are injected 1 us before the message is sent, or before
 * the step if the step sends the message immediately. */
static void emit_message_faults(struct injection_builder *builder, const struct injection_point *point)
{
    int64_t after_us = point->after_us > 0 ? point->after_us - 1 : 0;
    char times[16] = "";

    /* To reach the Nth of several simultaneous messages, `drop` has to discard the first N. */
    if (point->count > 1)
        snprintf(times, sizeof(times), " x%u", point->count);
    emit(builder, MESSAGE_LOST, point, after_us, "drop %s->%s %s%s", point->from, point->to, point->type,
         times);

    /* `hold` delays everything on the link, so the fault for the first message covers the others. */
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

/* Adds a fault that kills each client that is running at the point. */
static void emit_client_faults(struct injection_builder *builder, const struct injection_point *point)
{
    const struct scenario *scenario = builder->scenario;
    struct injection_list *injections = &builder->injections;

    if (!is_enabled(builder, CLIENT_KILLED))
        return;

    for (int i = 0; i < (int)scenario->client_count && i < INJECTION_CLIENTS_MAX; i++) {
        bool is_running = (point->clients & (1u << i)) != 0;

        if (!is_running)
            continue;
        emit(builder, CLIENT_KILLED, point, 0, "%s close", scenario->clients[i].name.data);
        injections->list[injections->count - 1].client = i; /* the fault that was just added */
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
        switch (point->target) {
        case TARGET_NODE:
            emit_node_faults(&builder, point, point->after_us + 1); /* just after the event */
            break;
        case TARGET_MESSAGE:
            emit_message_faults(&builder, point);
            break;
        case TARGET_REQUEST:
            emit_request_faults(&builder, point);
            break;
        case TARGET_CLIENT:
            /* The point is the start of a step, so a node can also fail just before its command. */
            if (point->is_command)
                emit_node_faults(&builder, point, 0);
            emit_client_faults(&builder, point);
            break;
        }
    }
    return builder.injections;
}
