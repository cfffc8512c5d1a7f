/* SPDX-License-Identifier: MIT */
#include "mockd/conn/client_fault.h"

#include "mockd/base/arena.h"
#include "mockd/command/command.h"
#include "mockd/conn/loop.h"
#include "mockd/conn/session.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct client_fault {
    struct client_fault_rule rule; /* `after` and `times` count down */
    struct arena arena;            /* keeps its texts */
    const char *text;              /* the step that began it */
    struct activity *entry; /* NULL: the fault has ended, but may still change a blocked command's reply */
    struct list_node in_list;
    struct list_node sessions; /* the sessions that refer to it */
    struct rng rng;            /* its own, so that other faults do not change its random numbers */
};

struct client_faults {
    struct activity_list *active;
    uint64_t seed;
    uint64_t count;       /* how many faults were ever added */
    uint64_t connections; /* how many connections clients have opened so far */
    uint64_t requests;    /* how many requests clients that are observed have sent so far */
    void *ctx;
    struct list_node list; /* the newest first */
};

/* The bytes of the rule take the place of the reply; `no-reply` has none. */
static void act_reply(struct session *session, struct client_fault *fault, size_t start)
{
    struct buffer *out = &session->client.out;

    out->size = start;
    buffer_add_bytes(out, fault->rule.bytes);
}

static void act_reset(struct session *session, struct client_fault *fault, size_t start)
{
    session_reset(session);
}

static void act_hang(struct session *session, struct client_fault *fault, size_t start)
{
    session->client.out.size = start;
    session->end = SESSION_HANGS;
}

/* Closes the connection after some bytes of the reply; `close` after none. */
static void act_cut(struct session *session, struct client_fault *fault, size_t start)
{
    struct buffer *out = &session->client.out;

    if (out->size - start > fault->rule.count)
        out->size = start + fault->rule.count;
    session->client.is_closing = true;
}

/* ---- Delays ---- */

/* Frees the fault if it has ended, or was hit often enough, and no session refers to it. */
static void free_if_done(struct client_fault *fault)
{
    if ((fault->entry != NULL && fault->rule.times > 0) || !list_is_empty(&fault->sessions))
        return;
    if (fault->entry != NULL)
        activity_end(fault->entry);
    list_remove(&fault->in_list);
    arena_fini(&fault->arena);
    free(fault);
}

/* Releases the output. */
static void free_throttle(struct throttle *throttle)
{
    const struct session *session = throttle->session;

    clock_disarm(session->loop->clock, &throttle->timer);
    session->loop->timed_faults -= !throttle->ends_with_input;
    throttle->session->throttle = NULL;
    if (!session->is_closed)
        log_event(session->client.node->log, EVENT_CONTINUED, .node = session->client.node->name,
                  .from = session->client.label, .word = "released");
    free(throttle);
}

void client_fault_abandon(struct session *session)
{
    struct client_fault *fault = session->client_fault;

    if (session->throttle != NULL)
        free_throttle(session->throttle);
    if (fault == NULL)
        return;
    session->client_fault = NULL;
    list_remove(&session->in_fault);
    free_if_done(fault);
}

static void arm_throttle(struct throttle *throttle)
{
    struct clock *clock = throttle->session->loop->clock;

    clock_arm(clock, &throttle->timer, clock_now_us(clock) + throttle->every_us);
}

static void throttle_on_timer(struct timer *timer)
{
    struct throttle *throttle = container_of(timer, struct throttle, timer);

    loop_wake(throttle->session->loop, throttle->session);
    if (throttle->held <= throttle->step) {
        client_fault_abandon(throttle->session);
        return;
    }
    throttle->open += throttle->step;
    throttle->held -= throttle->step;
    arm_throttle(throttle);
}

/* Holds back the last `size` bytes of output, and releases `step` of them at a time. Does nothing if the
 * fault was ended while the command was blocked. */
static void hold_back(struct session *session, struct client_fault *fault, size_t size, size_t step)
{
    const struct client_fault_rule *rule = &fault->rule;
    uint64_t range_us = (uint64_t)(rule->duration_max_us - rule->duration_min_us);
    struct throttle *throttle;

    assert(session->throttle == NULL && size + session->sent <= session->client.out.size);
    if (fault->entry == NULL)
        return;
    throttle = xcalloc(1, sizeof(*throttle));
    *throttle = (struct throttle){.session = session,
                                  .open = session->client.out.size - size - session->sent,
                                  .held = size,
                                  .step = step,
                                  .every_us = rule->duration_min_us,
                                  .timer.fire = throttle_on_timer};
    if (range_us > 0)
        throttle->every_us += (int64_t)rng_below(&fault->rng, range_us + 1);
    session->throttle = throttle;
    session->loop->timed_faults++;
    arm_throttle(throttle);
}

static void act_delay(struct session *session, struct client_fault *fault, size_t start)
{
    size_t size = session->client.out.size - start;

    hold_back(session, fault, size, size);
}

static void act_late(struct session *session, struct client_fault *fault, size_t start)
{
    act_delay(session, fault, start);
    if (session->throttle == NULL)
        return;
    clock_disarm(session->loop->clock, &session->throttle->timer);
    session->throttle->ends_with_input = true;
    session->loop->timed_faults--;
}

static void act_dribble(struct session *session, struct client_fault *fault, size_t start)
{
    size_t size = session->client.out.size - start, step = fault->rule.count;

    if (size > step)
        hold_back(session, fault, size - step, step);
}

/* ---- The table of actions ---- */

static const struct client_fault_action actions[] = {
    /* clang-format off */
    {"error",   NEEDS_REPLY,                  false, act_reply},
    {"reply",   NEEDS_REPLY,                  false, act_reply},
    {"close",   0,                            false, act_cut},
    {"reset",   0,                            false, act_reset},
    {"no-reply", 0,                            false, act_reply},
    {"hang",    0,                            false, act_hang},
    {"truncate",     NEEDS_COUNT,                  true,  act_cut},
    {"dribble", NEEDS_COUNT | NEEDS_DURATION, true,  act_dribble},
    {"delay",   NEEDS_DURATION,               true,  act_delay},
    {"late",    0,                            true,  act_late},
    /* clang-format on */
};

/* Delays the reply by 0 us: it leaves at the same virtual time, but after the step, whose timer was armed
 * first. */
const struct client_fault_action client_fault_step = {"step", NEEDS_STEP, true, act_delay};

const struct client_fault_action *client_fault_action_find(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(actions); i++)
        if (strcasecmp(name, actions[i].name) == 0)
            return &actions[i];
    return NULL;
}

struct client_faults *client_faults_new(uint64_t seed, struct activity_list *activity, void *ctx)
{
    struct client_faults *faults = xcalloc(1, sizeof(*faults));

    *faults = (struct client_faults){.active = activity, .seed = seed, .ctx = ctx};
    list_init(&faults->list);
    return faults;
}

void client_faults_connect(struct client_faults *faults, struct session *session)
{
    session->connection = ++faults->connections;
    session->opened_after = faults->requests;
}

/* Releases the replies that the fault delays. Sessions whose command is still blocked keep the fault. */
static void end_fault(void *owner)
{
    struct client_fault *fault = owner;

    activity_end(fault->entry);
    fault->entry = NULL;
    LIST_FOR_EACH_SAFE (struct session, session, &fault->sessions, in_fault) {
        if (session->throttle == NULL)
            continue;
        free_throttle(session->throttle);
        session->client_fault = NULL;
        list_remove(&session->in_fault);
        loop_wake(session->loop, session);
    }
    free_if_done(fault);
}

/* True if a scenario or the event log calls the client so: by its name, by its number if it has none, or by
 * both. */
static bool is_called(const struct session *session, const char *name)
{
    char number[SESSION_NAME_SIZE + 24];

    snprintf(number, sizeof(number), "%s%s%" PRIu64, session->name, session->name[0] != '\0' ? "." : "",
             session->client.number);
    return strcmp(name, session->name) == 0 || strcmp(name, number) == 0 ||
           bytes_is(buffer_bytes(&session->client.name), name);
}

/* A request that already waits has no arguments any more: argc is 0. */
static bool matches_request(const struct client_fault_rule *rule, const struct session *session,
                            const struct bytes *argv, size_t argc)
{
    const struct client *client = &session->client;

    return (rule->command == NULL || rule->command == (argc > 0 ? command_find(argv[0]) : client->command)) &&
           (rule->node < 0 || rule->node == client->node->self->address.bus_index) &&
           (rule->connection == 0 || rule->connection == session->connection) &&
           (rule->client[0] == '\0' || is_called(session, rule->client)) &&
           (rule->queue == NULL || (argc > 0 ? command_names_queue(argv, argc, bytes_of(rule->queue))
                                             : client_waits_for(client, bytes_of(rule->queue))));
}

/* Counts down `after` and draws by `chance` if the request matches. */
static bool hits_request(struct client_fault *fault, const struct session *session, const struct bytes *argv,
                         size_t argc)
{
    struct client_fault_rule *rule = &fault->rule;

    if (fault->entry == NULL || rule->times == 0 || !matches_request(rule, session, argv, argc))
        return false;
    if (rule->after > 0) {
        rule->after--;
        return false;
    }
    return rule->chance == PROBABILITY_ONE || rng_below(&fault->rng, PROBABILITY_ONE) < rule->chance;
}

void client_fault_name_here(const char *step, const char *node, struct buffer *out)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";

    while (*step != '\0') {
        size_t size = strspn(step, letters);
        bool is_here = size == 4 && memcmp(step, "here", size) == 0;

        size += size == 0; /* a character between two words */
        buffer_add_bytes(out, is_here ? bytes_of(node) : (struct bytes){step, size});
        step += size;
    }
}

/* Applies the fault to the request that the client has sent, or for which it waits. */
static void strike(struct client_faults *faults, struct client_fault *fault, struct session *session)
{
    struct buffer step = {0};
    char action[32], by[32];

    assert(session->client_fault == NULL);
    snprintf(action, sizeof(action), "%s%s",
             fault->rule.runs && !fault->rule.action->sends_reply ? "execute-then " : "",
             fault->rule.action->name);
    snprintf(by, sizeof(by), "fault %" PRIu64, fault->entry->number);
    log_event(session->client.node->log, EVENT_HIT, .node = session->client.node->name,
              .from = session->client.label, .word = action, .by = by);
    activity_hit(fault->entry);
    if (fault->rule.times != UINT64_MAX)
        fault->rule.times--;
    session->client_fault = fault;
    list_append(&fault->sessions, &session->in_fault);
    if (fault->rule.action != &client_fault_step)
        return;
    session_report_change(session, SESSION_FAULTED);
    client_fault_name_here(fault->rule.bytes.data, session->client.node->name, &step);
    fault->rule.run_step(faults->ctx, step.data);
    buffer_fini(&step);
}

/* Without `on COMMAND` the fault is meant for the next request: a client that waits has sent an earlier one.
 */
static void strike_waiting(struct loop *loop, struct client_fault *fault)
{
    LIST_FOR_EACH (struct session, session, &loop->sessions, in_loop) {
        const struct client_fault *older = session->client_fault;

        if (session->client.node == NULL || !client_is_blocked(&session->client) ||
            (older != NULL && older->entry != NULL) || !hits_request(fault, session, NULL, 0))
            continue;
        client_fault_abandon(session); /* the older one has ended */
        strike(loop->client_faults, fault, session);
        loop_wake(loop, session);
    }
}

void client_fault_add(struct loop *loop, const struct client_fault_rule *rule, const char *name,
                      const char *text)
{
    struct client_faults *faults = loop->client_faults;
    struct client_fault *fault = xcalloc(1, sizeof(*fault));

    assert(rule->duration_min_us <= rule->duration_max_us && rule->times > 0);
    fault->rule = *rule;
    fault->rule.bytes = arena_copy(&fault->arena, rule->bytes);
    fault->text = arena_copy(&fault->arena, bytes_of(text)).data;
    if (rule->queue != NULL)
        fault->rule.queue = arena_copy(&fault->arena, bytes_of(rule->queue)).data;
    fault->rng = rng_stream(faults->seed, "client fault", faults->count++);
    fault->entry =
        activity_add(faults->active, name, text, rule->is_needed ? ACTIVE_NEVER_HIT : NULL, fault, end_fault);
    list_init(&fault->sessions);
    list_prepend(&faults->list, &fault->in_list);
    if (rule->command != NULL)
        strike_waiting(loop, fault);
}

void client_fault_take(struct client_faults *faults, struct session *session, const struct bytes *argv,
                       size_t argc)
{
    faults->requests += session->observer != NULL;
    LIST_FOR_EACH (struct client_fault, fault, &faults->list, in_list) {
        if (!hits_request(fault, session, argv, argc))
            continue;
        strike(faults, fault, session);
        return;
    }
}

const char *client_fault_text(const struct client_fault *fault)
{
    return fault->text;
}

bool client_fault_runs(const struct client_fault *fault)
{
    return fault->rule.runs || fault->rule.action->sends_reply;
}

void client_fault_finish(struct session *session)
{
    assert(session->fault_from >= session->sent && session->fault_from <= session->client.out.size);
    if (session->client_fault->rule.action != &client_fault_step)
        session_report_change(session, SESSION_FAULTED);
    session->client_fault->rule.action->act(session, session->client_fault, session->fault_from);
    if (session->throttle == NULL)
        client_fault_abandon(session);
}
