/* SPDX-License-Identifier: MIT */
#include "mockd/harness/conn/client_fault.h"

#include "mockd/base/arena.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/services.h"
#include "mockd/harness/conn/session.h"
#include "mockd/model/command/command.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct client_fault {
    struct client_fault_rule rule; /* private copy; `after` and `times` are decremented */
    struct arena arena;            /* owns the fault's strings */
    const char *text;              /* text of the step that created the fault */
    struct activity *entry; /* NULL once the fault has ended, though it may still affect blocked requests */
    struct list_node in_list;
    struct list_node sessions; /* sessions that reference this fault */
    struct rng rng;            /* per-fault stream, so that faults do not affect each other */
    bool has_scheduled_step;
};

/* Returns true unless the fault has ended or has used up its hits. */
static bool can_trigger(const struct client_fault *fault)
{
    return fault->entry != NULL && fault->rule.times > 0;
}

/* Keeps only the first `size` bytes of the reply that starts at offset `start`. */
static void cut_reply(struct session *session, size_t start, size_t size)
{
    struct buffer *out = &session->client.out;

    if (out->size - start > size)
        out->size = start + size;
}

/* Replaces the reply with the rule's bytes, which are empty for `no-reply`. */
static void inject_reply(struct session *session, struct client_fault *fault, size_t start)
{
    cut_reply(session, start, 0);
    buffer_add_bytes(&session->client.out, fault->rule.bytes);
}

static void inject_reset(struct session *session, struct client_fault *fault, size_t start)
{
    session_reset(session);
}

static void inject_hang(struct session *session, struct client_fault *fault, size_t start)
{
    cut_reply(session, start, 0);
    session->end = SESSION_HUNG;
}

/* Truncates the reply to `count` bytes (0 for `close`) and closes the connection. */
static void inject_truncation(struct session *session, struct client_fault *fault, size_t start)
{
    cut_reply(session, start, fault->rule.count);
    session->client.is_closing = true;
}

/* ---- Delays ---- */

/* Frees the fault once it can no longer trigger and no session references it. */
static void free_fault_if_done(struct client_fault *fault)
{
    if (can_trigger(fault) || !list_is_empty(&fault->sessions))
        return;
    if (fault->entry != NULL)
        activity_end(fault->entry);
    list_remove(&fault->in_list);
    arena_fini(&fault->arena);
    free(fault);
}

/* Removes the throttle from its session, which releases all of the held output. */
static void free_throttle(struct throttle *throttle)
{
    struct session *session = throttle->session;

    clock_disarm(session->loop->clock, &throttle->timer);
    session->throttle = NULL;
    free(throttle);

    if (!session->is_closed)
        log_event(session->client.node->log, EVENT_CONTINUED, .node = session->client.node->name,
                  .from = session->client.label, .word = "released");
}

void client_fault_detach(struct session *session)
{
    struct client_fault *fault = session->client_fault;

    if (session->throttle != NULL)
        free_throttle(session->throttle);
    if (fault == NULL)
        return;
    session->client_fault = NULL;
    list_remove(&session->in_fault);
    free_fault_if_done(fault);
}

static void arm_throttle_timer(struct throttle *throttle)
{
    struct clock *clock = throttle->session->loop->clock;

    clock_arm(clock, &throttle->timer, clock_now_us(clock) + throttle->interval_us);
}

/* Releases the next part of the held output, and ends the throttle if that was the last. */
static void on_throttle_timer(struct timer *timer)
{
    struct throttle *throttle = container_of(timer, struct throttle, timer);

    loop_wake_unblocked(throttle->session->loop, throttle->session);
    if (throttle->held <= throttle->step) {
        client_fault_detach(throttle->session);
        return;
    }
    throttle->open += throttle->step;
    throttle->held -= throttle->step;
    arm_throttle_timer(throttle);
}

/* Holds the last `size` bytes of output and releases them `step` bytes at a time. */
static void throttle_output(struct session *session, struct client_fault *fault, size_t size, size_t step)
{
    const struct client_fault_rule *rule = &fault->rule;
    uint64_t range_us = (uint64_t)(rule->duration_max_us - rule->duration_min_us);
    struct throttle *throttle;

    assert(session->throttle == NULL && size + session->sent <= session->client.out.size);

    /* The fault may have been canceled while the command was blocked. */
    if (fault->entry == NULL)
        return;

    throttle = xcalloc(1, sizeof(*throttle));
    *throttle = (struct throttle){.session = session,
                                  .open = session->client.out.size - size - session->sent,
                                  .held = size,
                                  .step = step,
                                  .interval_us = rule->duration_min_us,
                                  .timer.fire = on_throttle_timer};
    if (range_us > 0)
        throttle->interval_us += (int64_t)rng_next_below(&fault->rng, range_us + 1);

    session->throttle = throttle;
    arm_throttle_timer(throttle);
}

static void inject_delay(struct session *session, struct client_fault *fault, size_t start)
{
    size_t size = session->client.out.size - start;

    throttle_output(session, fault, size, size);
}

/* Holds the reply until the client sends more input, rather than for a duration. */
static void inject_late_reply(struct session *session, struct client_fault *fault, size_t start)
{
    inject_delay(session, fault, start);
    if (session->throttle == NULL)
        return;
    clock_disarm(session->loop->clock, &session->throttle->timer);
    session->throttle->ends_with_input = true;
    receipts_release_jobs(&session->client.receipts, session->client.node);
}

/* Sends the first `count` bytes of the reply now, and as many again after each interval. */
static void inject_slow_reply(struct session *session, struct client_fault *fault, size_t start)
{
    size_t size = session->client.out.size - start;
    size_t step = fault->rule.count;

    if (size > step)
        throttle_output(session, fault, size - step, step);
}

/* ---- Services ---- */

static void await_signal(struct session *session, struct client_fault *fault, size_t start)
{
    if (session->service == NULL || session->service->state != SERVICE_AWAITING_SIGNAL)
        return;

    inject_delay(session, fault, start);
    if (session->throttle == NULL)
        return;
    clock_disarm(session->loop->clock, &session->throttle->timer);
    session->throttle->ends_with_signal = true;
}

/* Returns true if the action is aimed at a process that is already past it. A hit would then be wasted. */
static bool is_too_late_for_service(const struct client_fault_action *action, const struct session *session)
{
    if ((action->needs & NEEDS_SERVICE) == 0 || session->service == NULL)
        return false;
    if (service_has_left_session(session))
        return true;
    if (action->act == await_signal)
        return session->service->state != SERVICE_RUNNING;
    return session->service->state == SERVICE_DYING;
}

/* The connection stays open, because a client that saw it close could act on that before it died. */
static void inject_kill(struct session *session, struct client_fault *fault, size_t start)
{
    /* Nothing will end this client, so it must not be left waiting. */
    if (session->service == NULL) {
        inject_truncation(session, fault, start);
        return;
    }

    inject_hang(session, fault, start);
    if (!is_too_late_for_service(fault->rule.action, session))
        service_order_kill(session->service);
}

/* Does the part of `kill` or `term` that does not wait for the reply, which may never come. */
static void hit_service(const struct client_fault *fault, struct session *session)
{
    if (session->service == NULL) {
        services_record_stray_fault(session->loop->services, fault->text, session);
    } else if (fault->rule.action->act == await_signal) {
        session_report_change(session, SESSION_FAULTED);
        service_order_term(session->service);
    }
}

/* ---- Action table ---- */

#define ACTION_ROW(name, syntax, needs, sends_reply, act) {name, needs, sends_reply, act},

static const struct client_fault_action actions[] = {CLIENT_FAULT_ACTIONS(ACTION_ROW)};

/* A zero-length delay ensures that the step runs before the reply is sent. Both timers expire at the same
 * virtual time, and the step's timer is armed first. */
const struct client_fault_action client_fault_step = {"step", NEEDS_STEP, true, inject_delay};

const struct client_fault_action *client_fault_find_action(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(actions); i++)
        if (bytes_equal_text_nocase(bytes_of(name), actions[i].name))
            return &actions[i];
    return NULL;
}

struct client_faults *client_faults_new(uint64_t seed, struct activity_list *activity, void *ctx)
{
    struct client_faults *faults = xcalloc(1, sizeof(*faults));

    *faults = (struct client_faults){.activity = activity, .seed = seed, .ctx = ctx};
    list_init(&faults->list);
    return faults;
}

void client_faults_exempt_helper(struct client_faults *faults)
{
    LIST_FOR_EACH (struct client_fault, fault, &faults->list, in_list)
        fault->rule.exempts_helper = true;
}

/* Ends the fault and releases its delayed replies. Blocked sessions keep their reference to the fault. */
static void end_fault(void *owner)
{
    struct client_fault *fault = owner;

    activity_end(fault->entry);
    fault->entry = NULL;

    LIST_FOR_EACH_SAFE (struct session, session, &fault->sessions, in_fault) {
        if (session->throttle == NULL)
            continue;

        /* client_fault_detach would do the same, but could free the fault during this loop. */
        free_throttle(session->throttle);
        session->client_fault = NULL;
        list_remove(&session->in_fault);
        loop_wake(session->loop, session);
    }
    free_fault_if_done(fault);
}

/* A rule can identify a client by its service, its name with or without its number, or CLIENT SETNAME. */
static bool has_client_name(const struct session *session, const char *name)
{
    if (session->service != NULL && strcmp(name, session->service->name) == 0)
        return true;
    if (strcmp(name, session->name) == 0 || strcmp(name, session->numbered_name) == 0)
        return true;
    return bytes_equal_text(buffer_bytes(&session->client.name), name);
}

/* Returns true if the session matches the rule's node, connection and client. */
static bool matches_session(const struct client_fault_rule *rule, const struct session *session)
{
    uint64_t connection = rule->exempts_helper ? session->program_connection : session->connection;

    if (rule->exempts_helper && session->is_helper)
        return false;
    if (rule->node >= 0 && rule->node != session->client.node->self->address.bus_index)
        return false;
    if (rule->connection != 0 && rule->connection != connection)
        return false;
    if (is_too_late_for_service(rule->action, session))
        return false;
    if (rule->needs_setname)
        return bytes_equal_text(buffer_bytes(&session->client.name), rule->client);
    return rule->client[0] == '\0' || has_client_name(session, rule->client);
}

static bool names_job_of_queue(const struct client_fault_rule *rule, const struct session *session,
                               const struct bytes *argv, size_t argc)
{
    for (size_t i = 1; i < argc; i++) {
        if (rule->is_job_in_queue(session->loop->client_faults->ctx, argv[i], rule->job_queue))
            return true;
    }
    return false;
}

/* What is looked up once for a request, rather than for each fault. */
struct new_request {
    const struct bytes *argv;
    size_t argc;
    const struct command *command; /* NULL if unknown */
    const struct bytes *queues;
    size_t queue_count;
};

static bool names_queue(const struct new_request *request, const char *queue)
{
    for (size_t i = 0; i < request->queue_count; i++) {
        if (bytes_equal_text(request->queues[i], queue))
            return true;
    }
    return false;
}

static bool matches_new_request(const struct client_fault_rule *rule, const struct session *session,
                                const struct new_request *request)
{
    if (rule->needs_job)
        return false;
    if (rule->command != NULL && rule->command != request->command)
        return false;
    if (rule->queue != NULL && !names_queue(request, rule->queue))
        return false;
    if (!matches_session(rule, session))
        return false;
    return rule->job_queue == NULL || names_job_of_queue(rule, session, request->argv, request->argc);
}

/* Like matches_new_request, but for the request that the client is blocked in, whose arguments are gone. */
static bool matches_blocked_request(const struct client_fault_rule *rule, const struct session *session)
{
    if (rule->command != NULL && rule->command != session->client.command)
        return false;
    if (!matches_session(rule, session))
        return false;
    return rule->queue == NULL || client_is_blocked_on(&session->client, bytes_of(rule->queue));
}

static bool matches_found_job(const struct client_fault_rule *rule, const struct session *session,
                              struct bytes queue)
{
    if (!rule->needs_job)
        return false;
    if (rule->queue != NULL && !bytes_equal_text(queue, rule->queue))
        return false;
    return matches_session(rule, session);
}

/* Returns true if the current request has a fault that has not ended. A request has at most one fault, so a
 * fault that matches it later must then leave it alone. */
static bool has_active_fault(const struct session *session)
{
    return session->client_fault != NULL && session->client_fault->entry != NULL;
}

/* Counts a matching request, and returns true if it triggers the fault. The first `after` matches never do,
 * and the rest do with the rule's probability, unless another fault has already hit them. */
static bool count_match(struct client_fault *fault, const struct session *session)
{
    struct client_fault_rule *rule = &fault->rule;

    if (rule->after > 0) {
        rule->after--;
        return false;
    }
    if (has_active_fault(session)) {
        if (rule->must_match && fault->entry->unfinished != NULL)
            fault->entry->unfinished = "another fault hit every request that it matched";
        return false;
    }

    if (rule->must_match)
        activity_finish(fault->entry);
    if (rule->probability == PROBABILITY_ONE)
        return true;
    return rng_next_below(&fault->rng, PROBABILITY_ONE) < rule->probability;
}

void client_fault_expand_step(const char *step, const char *node, struct buffer *out)
{
    static const char word_chars[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";

    while (*step != '\0') {
        struct bytes word = {step, strspn(step, word_chars)};

        if (word.size == 0) {
            buffer_add_char(out, *step++);
            continue;
        }
        buffer_add_bytes(out, bytes_equal_text(word, "here") ? bytes_of(node) : word);
        step += word.size;
    }
}

static void log_hit(const struct client_fault *fault, const struct session *session)
{
    const struct client *client = &session->client;
    const struct client_fault_rule *rule = &fault->rule;
    bool discards_real_reply = rule->run_command && !rule->action->sends_reply;
    char action[32];
    char by[32];

    snprintf(action, sizeof(action), "%s%s", discards_real_reply ? "execute-then " : "", rule->action->name);
    snprintf(by, sizeof(by), "fault %" PRIu64, fault->entry->number);
    log_event(client->node->log, EVENT_HIT, .node = client->node->name, .from = client->label, .word = action,
              .by = by);
}

static void schedule_fault_step(struct client_fault *fault, struct session *session)
{
    /* A repeated step may find its work already done, such as a node that is still down. The hit count cannot
     * identify the first step, because `with-job` can hit several requests before it schedules any. */
    bool must_succeed = fault->rule.must_hit && !fault->has_scheduled_step;
    [[gnu::cleanup(buffer_fini)]] struct buffer step = {0};

    fault->has_scheduled_step = true;
    session_report_change(session, SESSION_FAULTED);
    client_fault_expand_step(fault->rule.bytes.data, session->client.node->name, &step);
    fault->rule.run_step(session->loop->client_faults->ctx, step.data, must_succeed,
                         fault->rule.exempts_helper, fault->entry->number);
}

/* Injects the fault into the session's current request, which may be new or already blocked. */
static void inject_fault(struct client_fault *fault, struct session *session)
{
    assert(session->client_fault == NULL);

    log_hit(fault, session);
    activity_record_hit(fault->entry);
    if (fault->rule.times != UINT64_MAX)
        fault->rule.times--;

    session->client_fault = fault;
    list_append(&fault->sessions, &session->in_fault);

    /* A step is scheduled now, and other actions wait for client_fault_apply_to_reply. So does a step that a
     * job triggered, because a crash would otherwise also destroy the reply to the ADDJOB that queued it. */
    if (fault->rule.action == &client_fault_step && !fault->rule.needs_job)
        schedule_fault_step(fault, session);
    if ((fault->rule.action->needs & NEEDS_SERVICE) != 0)
        hit_service(fault, session);
}

/* Injects a new fault into matching requests that are already blocked. Used only for rules with `on COMMAND`,
 * because other rules target the client's next request. */
static void inject_into_blocked_requests(struct loop *loop, struct client_fault *fault)
{
    LIST_FOR_EACH (struct session, session, &loop->sessions, in_loop) {
        if (session->client.node == NULL || !client_is_blocked(&session->client))
            continue;
        if (!can_trigger(fault) || !matches_blocked_request(&fault->rule, session))
            continue;
        if (!count_match(fault, session))
            continue;

        client_fault_detach(session);
        inject_fault(fault, session);
        loop_wake(loop, session);
    }
}

/* Returns true if the rule would match other requests if a connection such as A.2 were labeled from the start
 * with the name that it later sets with CLIENT SETNAME. */
static bool depends_on_label(const struct client_fault_rule *rule)
{
    if (rule->needs_setname)
        return false;

    /* A number would no longer match the connection. */
    if (is_digit(rule->client[0]))
        return true;

    /* A name would match too early, so a rule for all commands would also count SETNAME itself. */
    return rule->client[0] != '\0' && rule->command == NULL;
}

void client_fault_add(struct loop *loop, const struct client_fault_rule *rule, const char *name,
                      const char *text)
{
    struct client_faults *faults = loop->client_faults;
    struct client_fault *fault = xcalloc(1, sizeof(*fault));

    assert(rule->duration_min_us <= rule->duration_max_us && rule->times > 0);

    fault->rule = *rule;
    fault->rule.client = arena_copy(&fault->arena, bytes_of(rule->client)).data;
    fault->rule.bytes = arena_copy(&fault->arena, rule->bytes);
    fault->text = arena_copy(&fault->arena, bytes_of(text)).data;
    if (rule->queue != NULL)
        fault->rule.queue = arena_copy(&fault->arena, bytes_of(rule->queue)).data;
    if (rule->job_queue != NULL)
        fault->rule.job_queue = arena_copy(&fault->arena, bytes_of(rule->job_queue)).data;
    fault->rng = rng_derive_stream(faults->seed, "client fault", faults->count++);
    list_init(&fault->sessions);
    if (depends_on_label(rule))
        faults->depend_on_labels = true;
    if (rule->connection != 0)
        faults->count_connections = true;

    fault->entry = activity_add(faults->activity, name, text, NULL, fault, end_fault);
    if (rule->must_hit) {
        bool must_reach_count = rule->times != UINT64_MAX && !rule->is_timed;

        activity_require_hits(fault->entry, must_reach_count ? rule->times : 1);
    }
    if (rule->must_match)
        fault->entry->unfinished = rule->after > 0 ? "it matched no request beyond those that `after` skips"
                                                   : "it matched no request";

    bool is_lowercase_node = rule->node < 0 && !rule->needs_setname && strlen(rule->client) == 1;

    if (fault->entry->unfinished != NULL && is_lowercase_node)
        fault->entry->unfinished = "no client of that name triggered it; a node's name must be uppercase";

    list_prepend(&faults->list, &fault->in_list);
    if (rule->command != NULL && !rule->needs_job)
        inject_into_blocked_requests(loop, fault);
}

void client_fault_check_request(struct session *session, const struct bytes *argv, size_t argc)
{
    struct list_node *faults = &session->loop->client_faults->list;

    if (list_is_empty(faults))
        return;

    struct new_request request = {.command = command_find(argv[0]), .argv = argv, .argc = argc};

    request.queues = command_get_queue_names(argv, argc, &request.queue_count);

    /* The list is newest first, and only the first fault to trigger applies. The others still count the
     * request toward their `after`, so that its meaning does not depend on the order of the faults. */
    LIST_FOR_EACH (struct client_fault, fault, faults, in_list) {
        if (!can_trigger(fault) || !matches_new_request(&fault->rule, session, &request))
            continue;
        session_report_change(session, SESSION_MATCHED);
        if (count_match(fault, session))
            inject_fault(fault, session);
    }
}

void client_fault_check_found_job(struct session *session, struct bytes queue)
{
    LIST_FOR_EACH (struct client_fault, fault, &session->loop->client_faults->list, in_list) {
        if (!can_trigger(fault) || !matches_found_job(&fault->rule, session, queue))
            continue;
        if (count_match(fault, session)) {
            client_fault_detach(session);
            inject_fault(fault, session);
        }
    }
}

const char *client_faults_find_ongoing(const struct client_faults *faults)
{
    LIST_FOR_EACH (const struct client_fault, fault, &faults->list, in_list) {
        if (can_trigger(fault) && fault->entry->hits > 0)
            return fault->text;
    }
    return NULL;
}

const char *client_fault_text(const struct client_fault *fault)
{
    return fault->text;
}

bool client_fault_should_run_command(const struct client_fault *fault)
{
    return fault->rule.run_command || fault->rule.action->sends_reply;
}

bool client_fault_replaces_reply(const struct client_fault *fault)
{
    return !fault->rule.action->sends_reply;
}

/* Runs the fault's action. Unless the action leaves the whole reply in the output, the jobs in that reply
 * will never reach the client. Checking that here means that no action has to report it. */
static void run_action(struct session *session, struct client_fault *fault, size_t start)
{
    struct client *client = &session->client;
    [[gnu::cleanup(buffer_fini)]] struct buffer original = {0};

    buffer_add_bytes(&original, session_get_output_slice(session, start));
    fault->rule.action->act(session, fault, start);

    struct bytes output = session_get_output_slice(session, start);
    bool is_intact =
        output.size >= original.size && memcmp(output.data, buffer_bytes(&original).data, original.size) == 0;

    if (!is_intact)
        receipts_discard_unsealed(&client->receipts, client->node);
}

void client_fault_apply_to_reply(struct session *session)
{
    struct client_fault *fault = session->client_fault;

    assert(session->finished >= session->sent && session->finished <= session->client.out.size);

    /* A step is reported when it is scheduled; see inject_fault. */
    if (fault->rule.action != &client_fault_step)
        session_report_change(session, SESSION_FAULTED);
    else if (fault->rule.needs_job && fault->entry != NULL)
        schedule_fault_step(fault, session);

    run_action(session, fault, session->finished);
    if (session->throttle == NULL)
        client_fault_detach(session);
}
