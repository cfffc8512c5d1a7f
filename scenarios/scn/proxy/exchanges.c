/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/exchanges.h"

#include "mockd/base/passwords.h"
#include "mockd/base/reply.h"
#include "mockd/base/value.h"
#include "scenarios/scn/runner/run.h"

#include <ctype.h>
#include <inttypes.h>

#define GAP_US 500000 /* a longer pause between two requests is shown */

enum {
    REPLY_SHOWN = 200,   /* bytes of a reply */
    REQUEST_KEPT = 1000, /* bytes of a request */
};

bool exchanges_begin(struct exchanges *all, struct bytes steps, struct buffer *error)
{
    struct buffer problem = {0};
    bool ok = true;

    exchanges_fini(all);
    while (ok && steps.size > 0)
        ok = exchanges_add_step(all, bytes_of(""), proxy_step_next(&steps), &problem) != NULL;
    if (!ok)
        reply_error_bytes(error, buffer_bytes(&problem));
    buffer_fini(&problem);
    return ok;
}

void exchanges_fini(struct exchanges *all)
{
    arena_fini(&all->arena);
    vars_fini(&all->passwords);
    *all = (struct exchanges){.is_for_fixture = all->is_for_fixture};
}

/* ---- Steps ---- */

struct waiting_step *exchanges_add_step(struct exchanges *all, struct bytes name, struct bytes text,
                                        struct buffer *error)
{
    struct waiting_step *step = arena_new(&all->arena, 1, sizeof(*step));

    step->name = arena_copy(&all->arena, name);
    step->text = arena_copy(&all->arena, text);
    if (!proxy_step_read(step->text, &step->step, error))
        return NULL;
    step->next = all->steps;
    all->steps = step;
    return step;
}

struct waiting_step *exchanges_find_step(const struct exchanges *all, struct bytes name)
{
    struct waiting_step *step = all->steps;

    while (step != NULL && !bytes_equal(step->name, name))
        step = step->next;
    return step;
}

static bool could_hit(const struct waiting_step *step, const struct exchange *exchange)
{
    return !step->has_ended && step->step.needs_request &&
           (step->step.command.size == 0 || command_is(exchange->name, step->step.command)) &&
           (!step->step.action->hits_workers || exchange->sender.depth > 0);
}

/* True if the reply decides whether this step hits. In a sweep it does for commands that wait for a
 * job: a worker that finds none is not hit. */
static bool waits_for_reply(const struct exchanges *all, const struct waiting_step *step,
                            const struct exchange *exchange)
{
    const struct action *action = step->step.action;

    return (all->is_for_fixture || command_is_pop(exchange->name)) && action->on_request == NULL &&
           action->instead == NULL;
}

/* True for nil, and for arrays that have nothing but nil, zeros and empty strings, as scripts reply that find
 * no job. */
static bool is_empty(const struct value *reply)
{
    if (reply->kind != VALUE_ARRAY)
        return reply->kind == VALUE_NIL || reply->kind == VALUE_NIL_ARRAY;
    for (size_t i = 0; i < reply->count; i++) {
        const struct value *item = &reply->items[i];

        if (!is_empty(item) && !(item->kind == VALUE_INTEGER && item->integer == 0) &&
            !(item->kind == VALUE_BULK && item->text.size == 0))
            return false;
    }
    return true;
}

/* Hits the request, if enough others came before. */
static void hit_if_due(struct waiting_step *step, struct exchange *exchange)
{
    if (step->candidates++ < step->step.after || step->hits >= step->step.count)
        return;
    step->hits++;
    exchange->action = step->step.action;
    exchange->cause = step;
}

/* Finds the newest step that hits this request. */
static void find_action(struct exchanges *all, struct exchange *exchange)
{
    for (struct waiting_step *step = all->steps; step != NULL && exchange->action == NULL;
         step = step->next) {
        if (!could_hit(step, exchange))
            continue;
        if (waits_for_reply(all, step, exchange))
            exchange->is_undecided |= step->step.action->drops_rest && step->hits < step->step.count;
        else
            hit_if_due(step, exchange);
    }
}

/* Finds the newest step that hits this reply, also if it was added while the client waited. */
static void find_action_on_reply(struct exchanges *all, struct exchange *exchange, struct bytes reply)
{
    struct value value;
    bool is_nothing = value_parse(reply, &all->arena, &value) <= 0 || is_empty(&value);

    for (struct waiting_step *step = all->steps; step != NULL && exchange->action == NULL;
         step = step->next) {
        if (!waits_for_reply(all, step, exchange) || !could_hit(step, exchange))
            continue;
        if (is_nothing)
            step->candidates++;
        else
            hit_if_due(step, exchange);
    }
}

/* ---- Requests ---- */

/* Appends a hash: it tells a long text from others that begin alike. Is it sent again? */
static void add_hash(struct buffer *out, struct bytes text)
{
    uint64_t hash = 14695981039346656037u; /* FNV-1a */

    for (size_t i = 0; i < text.size; i++)
        hash = (hash ^ (unsigned char)text.data[i]) * 1099511628211u;
    buffer_printf(out, "... (hash %016" PRIx64 ")", hash);
}

static void print_word(struct buffer *out, struct bytes word)
{
    bool is_plain = word.size > 0 && word.size <= REQUEST_KEPT;

    for (size_t k = 0; k < word.size && is_plain; k++)
        is_plain = isgraph((unsigned char)word.data[k]) && word.data[k] != '"';
    if (is_plain)
        buffer_add_bytes(out, word);
    else
        buffer_add_quoted(out, word, REQUEST_KEPT);
    if (word.size > REQUEST_KEPT)
        add_hash(out, word);
}

/* EVAL or EVALSHA and the text or hash of a script are replaced by its title: clients use both. Passwords are
 * replaced by their names. */
static void print_request(struct buffer *out, struct bytes name, const struct bytes *argv, size_t argc,
                          struct vars *passwords)
{
    bool is_script = command_is_script(name);

    for (size_t i = is_script; i < argc; i++) {
        buffer_add_text(out, i > is_script ? " " : "");
        if (is_password(argv, i))
            name_password(passwords, argv[i], out);
        else
            print_word(out, is_script && i == 1 ? command_title(name) : argv[i]);
    }
}

/* Cuts a long request. */
static void shorten(struct buffer *request)
{
    struct bytes whole = buffer_bytes(request);
    struct buffer hash = {0};

    if (request->size <= REQUEST_KEPT)
        return;
    add_hash(&hash, whole);
    request->size = REQUEST_KEPT;
    buffer_add_bytes(request, buffer_bytes(&hash));
    buffer_fini(&hash);
}

struct exchange *exchanges_add(struct exchanges *all, int64_t now_us, const struct sender *sender,
                               const struct bytes *argv, size_t argc)
{
    struct exchange *exchange = arena_new(&all->arena, 1, sizeof(*exchange));
    struct buffer text = {0};

    exchange->sender = *sender;
    exchange->at_us = now_us;
    exchange->name = command_name(&all->scripts, &all->arena, argv, argc);
    print_request(&text, exchange->name, argv, argc, &all->passwords);
    shorten(&text);
    exchange->request = arena_take(&all->arena, &text);
    all->list = arena_grow(&all->arena, all->list, all->count, sizeof(struct exchange *));
    all->list[all->count++] = exchange;
    find_action(all, exchange);
    return exchange;
}

void exchanges_end(struct exchanges *all, struct exchange *exchange, struct bytes reply)
{
    static const char *const refusals[] = {"READONLY", "UNBLOCKED", "OOM command"};
    struct buffer text = {0};

    if (bytes_is(exchange->name, "ACL")) /* it may have hashes of passwords, or repeat a wrong one */
        buffer_add_text(&text, "not shown");
    else
        reply_print(reply, password_settings, &text);
    if (text.size > REPLY_SHOWN) {
        text.size = REPLY_SHOWN;
        buffer_add_text(&text, "...");
    }
    exchange->reply = arena_take(&all->arena, &text);
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++)
        all->has_refused |= strstr(exchange->reply.data, refusals[i]) != NULL;
    if (all->steps != NULL && !exchange->done)
        find_action_on_reply(all, exchange, reply);
    exchange->done = true;
}

/* ---- For the control port ---- */

static bool had_effect(const struct exchanges *all, size_t at)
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

uint64_t exchanges_count_hits(const struct exchanges *all, const struct waiting_step *step)
{
    uint64_t hits = 0;

    for (size_t i = 0; i < all->count; i++)
        hits += all->list[i]->cause == step && had_effect(all, i);
    return hits;
}

void exchanges_list(const struct exchanges *all, struct buffer *out)
{
    reply_array(out, all->count);
    for (size_t i = 0; i < all->count; i++) {
        const struct exchange *exchange = all->list[i];

        reply_array(out, 18);
        reply_named_integer(out, "conn", (int64_t)exchange->sender.connection);
        reply_named_integer(out, "opened-after", (int64_t)exchange->sender.opened_after);
        reply_named_integer(out, "process", exchange->sender.process);
        reply_named_integer(out, "depth", exchange->sender.depth);
        reply_named_text(out, "node", "A");
        reply_named_bytes(out, "command", exchange->name);
        reply_named_bytes(out, "fault", had_effect(all, i) ? exchange->cause->text : bytes_of(""));
        reply_named_integer(out, "is-queued", bytes_is(exchange->reply, "+QUEUED"));
        reply_named_integer(out, "is-chosen", exchange->action != NULL);
    }
}

/* Client libraries send these for each connection, and do not mind if the server does not know them. */
static bool is_about_library(const struct exchange *exchange)
{
    const char *request = exchange->request.data;

    return strcasestr(request, "CLIENT SETINFO") == request ||
           strcasestr(request, "CLIENT MAINT_NOTIFICATIONS") == request;
}

/* True if the client has sent the same request before, and got the same reply, as it waits for something. */
static bool reproduced(const struct exchanges *all, size_t at)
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

/* Writes a line for each request, and one or more for its reply, as in the transcript of a simulated cluster.
 */
void exchanges_print(const struct exchanges *all, uint64_t count, struct buffer *out)
{
    struct buffer text = {0};
    int64_t last_us = all->count > 0 ? all->list[0]->at_us : 0;

    for (size_t i = 0; i < all->count; i++) {
        const struct exchange *exchange = all->list[i];
        const struct action *action = exchange->action;

        if (!had_effect(all, i) &&
            (is_about_library(exchange) || (all->is_for_fixture && reproduced(all, i))))
            continue;
        if (exchange->at_us - last_us > GAP_US) {
            buffer_add_text(&text, "# after ");
            text_add_duration(&text, (exchange->at_us - last_us) / 100000 * 100000);
            buffer_add_char(&text, '\n');
        }
        last_us = exchange->at_us;
        if (had_effect(all, i))
            buffer_printf(&text, HIT_BY "%.*s\n", BYTES_ARG(exchange->cause->text));
        buffer_printf(&text, "A.%" PRIu64 "> %.*s\n  ", exchange->sender.connection,
                      BYTES_ARG(exchange->request));
        if (exchange->reply.size > 0)
            buffer_printf(&text, "%s%.*s",
                          action != NULL && action->transcript_prefix != NULL ? action->transcript_prefix
                                                                              : "",
                          BYTES_ARG(exchange->reply));
        else
            buffer_add_text(&text, action != NULL && action->ending != NULL ? action->ending : "no reply");
        buffer_add_char(&text, '\n');
    }
    reply_line_ends(out, buffer_bytes(&text), count, "# ... lines are left out here");
    buffer_fini(&text);
}
