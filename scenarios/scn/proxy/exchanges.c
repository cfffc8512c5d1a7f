/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/exchanges.h"

#include "mockd/base/passwords.h"
#include "mockd/base/reply.h"
#include "mockd/base/value.h"
#include "scenarios/scn/runner/run.h"

#include <ctype.h>
#include <inttypes.h>

#define GAP_US 500000 /* minimum pause between requests that is shown in the transcript */

enum {
    REPLY_MAX_BYTES = 200,    /* maximum recorded length of a reply, in bytes */
    REQUEST_MAX_BYTES = 1000, /* maximum recorded length of a request, in bytes */
};

bool exchanges_reset(struct exchanges *all, struct bytes steps, struct buffer *error)
{
    struct buffer reason = {0};
    bool ok = true;

    exchanges_fini(all);
    while (ok && steps.size > 0)
        ok = exchanges_add_step(all, bytes_of(""), proxy_step_next(&steps), &reason) != NULL;
    if (!ok)
        reply_error_bytes(error, buffer_bytes(&reason));
    buffer_fini(&reason);
    return ok;
}

void exchanges_fini(struct exchanges *all)
{
    arena_fini(&all->arena);
    vars_fini(&all->passwords);
    *all = (struct exchanges){.is_for_fixture = all->is_for_fixture};
}

/* ---- Steps ---- */

struct active_step *exchanges_add_step(struct exchanges *all, struct bytes name, struct bytes text,
                                       struct buffer *error)
{
    struct active_step *step = arena_new(&all->arena, 1, sizeof(*step));

    step->name = arena_copy(&all->arena, name);
    step->text = arena_copy(&all->arena, text);
    if (!proxy_step_parse(step->text, &step->step, error))
        return NULL;
    step->next = all->steps;
    all->steps = step;
    return step;
}

struct active_step *exchanges_find_step(const struct exchanges *all, struct bytes name)
{
    struct active_step *step = all->steps;

    while (step != NULL && !bytes_equal(step->name, name))
        step = step->next;
    return step;
}

static bool step_matches(const struct active_step *step, const struct exchange *exchange)
{
    return !step->canceled && step->step.needs_request &&
           (step->step.command.size == 0 || command_matches(exchange->name, step->step.command)) &&
           (!step->step.action->workers_only || exchange->sender.depth > 0);
}

/* Returns true if the reply determines whether the step triggers. In a sweep, this is the case only for
 * blocking pops, so that the fault is not injected into a worker that received no job. */
static bool is_step_triggered_by_reply(const struct exchanges *all, const struct active_step *step,
                                       const struct exchange *exchange)
{
    const struct action *action = step->step.action;

    return (all->is_for_fixture || command_is_pop(exchange->name)) && action->on_request == NULL &&
           action->replacement == NULL;
}

/* Returns true if the reply is nil or an array containing only nils, zeros and empty strings. Scripts
 * typically return such an array when no job is available. */
static bool is_reply_empty(const struct value *reply)
{
    if (reply->kind != VALUE_ARRAY)
        return reply->kind == VALUE_NIL || reply->kind == VALUE_NIL_ARRAY;
    for (size_t i = 0; i < reply->count; i++) {
        const struct value *item = &reply->items[i];

        if (!is_reply_empty(item) && !(item->kind == VALUE_INTEGER && item->integer == 0) &&
            !(item->kind == VALUE_BULK && item->text.size == 0))
            return false;
    }
    return true;
}

/* Applies the step to the exchange once `after` matches have been skipped, up to `count` times. */
static void trigger_step_if_due(struct active_step *step, struct exchange *exchange)
{
    if (step->candidates++ < step->step.after || step->hits >= step->step.count)
        return;
    step->hits++;
    exchange->action = step->step.action;
    exchange->cause = step;
}

static void find_action(struct exchanges *all, struct exchange *exchange)
{
    for (struct active_step *step = all->steps; step != NULL && exchange->action == NULL; step = step->next) {
        if (!step_matches(step, exchange))
            continue;
        if (is_step_triggered_by_reply(all, step, exchange))
            exchange->is_undecided |= step->step.action->drops_rest && step->hits < step->step.count;
        else
            trigger_step_if_due(step, exchange);
    }
}

/* Applies the newest step that matches the reply, including steps added while the client was blocked. */
static void trigger_step_on_reply(struct exchanges *all, struct exchange *exchange, struct bytes reply)
{
    struct value value;
    bool is_empty_reply = value_parse(reply, &all->arena, &value) <= 0 || is_reply_empty(&value);

    for (struct active_step *step = all->steps; step != NULL && exchange->action == NULL; step = step->next) {
        if (!is_step_triggered_by_reply(all, step, exchange) || !step_matches(step, exchange))
            continue;
        if (is_empty_reply)
            step->candidates++;
        else
            trigger_step_if_due(step, exchange);
    }
}

/* ---- Requests ---- */

/* Appends a hash of `text`, so that a resent request can be recognized even after truncation. `text` is
 * read before anything is appended, so it may point into `out`. */
static void append_hash(struct buffer *out, struct bytes text)
{
    uint64_t hash = 14695981039346656037u; /* 64-bit FNV-1a */

    for (size_t i = 0; i < text.size; i++)
        hash = (hash ^ (unsigned char)text.data[i]) * 1099511628211u;
    buffer_printf(out, "... (hash %016" PRIx64 ")", hash);
}

static void print_argument(struct buffer *out, struct bytes word)
{
    bool is_plain = word.size > 0 && word.size <= REQUEST_MAX_BYTES;

    for (size_t k = 0; k < word.size && is_plain; k++)
        is_plain = isgraph((unsigned char)word.data[k]) && word.data[k] != '"';
    if (is_plain)
        buffer_add_bytes(out, word);
    else
        buffer_add_quoted(out, word, REQUEST_MAX_BYTES);
    if (word.size > REQUEST_MAX_BYTES)
        append_hash(out, word);
}

/* Formats a request for the transcript, replacing passwords with placeholders. Scripts are shown by title, so
 * that EVAL and EVALSHA look the same. */
static void print_request(struct buffer *out, struct bytes name, const struct bytes *argv, size_t argc,
                          struct vars *passwords)
{
    bool is_script = command_is_script(name);

    for (size_t i = is_script; i < argc; i++) {
        buffer_add_text(out, i > is_script ? " " : "");
        if (is_password(argv, i))
            password_print_placeholder(passwords, argv[i], out);
        else
            print_argument(out, is_script && i == 1 ? command_get_base_name(name) : argv[i]);
    }
}

/* Truncates a long request and appends a hash of its full text. */
static void truncate_request(struct buffer *request)
{
    struct bytes whole = buffer_bytes(request);

    if (request->size <= REQUEST_MAX_BYTES)
        return;
    request->size = REQUEST_MAX_BYTES;
    append_hash(request, whole);
}

struct exchange *exchanges_add(struct exchanges *all, int64_t now_us, const struct sender *sender,
                               const struct bytes *argv, size_t argc)
{
    struct exchange *exchange = arena_new(&all->arena, 1, sizeof(*exchange));
    struct buffer text = {0};

    exchange->sender = *sender;
    exchange->at_us = now_us;
    exchange->name = command_derive_name(&all->scripts, &all->arena, argv, argc);
    print_request(&text, exchange->name, argv, argc, &all->passwords);
    truncate_request(&text);
    exchange->request = arena_move_buffer(&all->arena, &text);
    all->list = arena_grow(&all->arena, all->list, all->count, sizeof(struct exchange *));
    all->list[all->count++] = exchange;
    find_action(all, exchange);
    return exchange;
}

void exchanges_record_reply(struct exchanges *all, struct exchange *exchange, struct bytes reply)
{
    static const char *const refusals[] = {"READONLY", "UNBLOCKED", "OOM command"};
    struct buffer text = {0};

    if (bytes_equal_text(exchange->name, "ACL")) /* ACL replies may contain passwords or their hashes */
        buffer_add_text(&text, "not shown");
    else
        reply_print(reply, password_settings, &text);
    if (text.size > REPLY_MAX_BYTES) {
        text.size = REPLY_MAX_BYTES;
        buffer_add_text(&text, "...");
    }
    exchange->reply = arena_move_buffer(&all->arena, &text);
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++)
        all->has_refused |= strstr(exchange->reply.data, refusals[i]) != NULL;
    if (all->steps != NULL && !exchange->done)
        trigger_step_on_reply(all, exchange, reply);
    exchange->done = true;
}

/* ---- Control port queries ---- */

static bool was_fault_applied(const struct exchanges *all, size_t at)
{
    const struct action *action = all->list[at]->action;

    if (action == NULL || action->hit_condition != HIT_ON_CONNECT)
        return action != NULL &&
               (action->hit_condition == HIT_ON_REFUSAL ? all->has_refused : all->list[at]->done);
    for (size_t i = at + 1; i < all->count; i++)
        if (all->list[i]->sender.opened_after > at)
            return true;
    return false;
}

uint64_t exchanges_count_hits(const struct exchanges *all, const struct active_step *step)
{
    uint64_t hits = 0;

    for (size_t i = 0; i < all->count; i++)
        hits += all->list[i]->cause == step && was_fault_applied(all, i);
    return hits;
}

void exchanges_list(const struct exchanges *all, struct buffer *out)
{
    reply_array(out, all->count);
    for (size_t i = 0; i < all->count; i++) {
        const struct exchange *exchange = all->list[i];

        reply_array(out, 18);
        reply_add_integer_field(out, "conn", (int64_t)exchange->sender.connection);
        reply_add_integer_field(out, "opened-after", (int64_t)exchange->sender.opened_after);
        reply_add_integer_field(out, "process", exchange->sender.process);
        reply_add_integer_field(out, "depth", exchange->sender.depth);
        reply_add_text_field(out, "node", "A");
        reply_add_bytes_field(out, "command", exchange->name);
        reply_add_bytes_field(out, "fault", was_fault_applied(all, i) ? exchange->cause->text : bytes_of(""));
        reply_add_integer_field(out, "is-queued", bytes_equal_text(exchange->reply, "+QUEUED"));
        reply_add_integer_field(out, "is-chosen", exchange->action != NULL);
    }
}

/* Returns true for optional setup commands that client libraries send on every connection. */
static bool is_optional_setup_command(const struct exchange *exchange)
{
    const char *request = exchange->request.data;

    return strcasestr(request, "CLIENT SETINFO") == request ||
           strcasestr(request, "CLIENT MAINT_NOTIFICATIONS") == request;
}

/* Returns true if the exchange repeats the connection's previous request and reply, as in a polling loop. */
static bool is_repeated_exchange(const struct exchanges *all, size_t at)
{
    const struct exchange *exchange = all->list[at], *before;

    while (at > 0) {
        before = all->list[--at];
        if (before->sender.connection == exchange->sender.connection)
            return before->action == NULL && bytes_equal(before->request, exchange->request) &&
                   bytes_equal(before->reply, exchange->reply);
    }
    return false;
}

/* Uses the same transcript format as a simulated cluster: one line per request, followed by the reply. */
void exchanges_print(const struct exchanges *all, uint64_t count, struct buffer *out)
{
    struct buffer text = {0};
    int64_t last_us = all->count > 0 ? all->list[0]->at_us : 0;

    for (size_t i = 0; i < all->count; i++) {
        const struct exchange *exchange = all->list[i];
        const struct action *action = exchange->action;

        if (!was_fault_applied(all, i) &&
            (is_optional_setup_command(exchange) || (all->is_for_fixture && is_repeated_exchange(all, i))))
            continue;
        if (exchange->at_us - last_us > GAP_US) {
            buffer_add_text(&text, "# after ");
            text_add_duration(&text, (exchange->at_us - last_us) / 100000 * 100000);
            buffer_add_char(&text, '\n');
        }
        last_us = exchange->at_us;
        if (was_fault_applied(all, i))
            buffer_printf(&text, HIT_BY "%.*s\n", BYTES_ARG(exchange->cause->text));
        buffer_printf(&text, "A.%" PRIu64 "> %.*s\n  ", exchange->sender.connection,
                      BYTES_ARG(exchange->request));
        if (exchange->reply.size > 0)
            buffer_printf(&text, "%s%.*s",
                          action != NULL && action->transcript_prefix != NULL ? action->transcript_prefix
                                                                              : "",
                          BYTES_ARG(exchange->reply));
        else
            buffer_add_text(&text, action != NULL && action->no_reply_text != NULL ? action->no_reply_text
                                                                                   : "no reply");
        buffer_add_char(&text, '\n');
    }
    reply_lines_truncated(out, buffer_bytes(&text), count, "# ... lines omitted");
    buffer_fini(&text);
}
