/* SPDX-License-Identifier: MIT */
#include "mockd/model/sim/log.h"

#include "mockd/model/sim/clock.h"
#include "mockd/model/sim/log_polls.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

/* What a line typically has in addition to the event's strings: a timestamp of 18 bytes, and about 7 for
 * spaces, keywords and a message number. */
enum { EVENT_BASE_SIZE = 25 };

/* A half with more events than this for each possible poll consists almost entirely of other history. */
enum { BUSY_EVENTS_PER_POLL = 64 };

/* What the order of the records cannot tell about an archived event. */
struct log_place {
    uint64_t number;
    int nth;
};

/* A fact about an earlier event. A request has no delivery and a reply has no result, so one of them is 0. */
struct log_update {
    uint64_t number;
    enum request_result result;
    enum reply_delivery delivery;
    int64_t delivered_at_us;
};

static void free_half(struct log_half *half)
{
    log_store_fini(&half->events);
    buffer_fini(&half->updates);
    buffer_fini(&half->places);
}

static void drop_index(struct log_cache *cache)
{
    if (cache->index != NULL)
        cache->free_index(cache->index);
    cache->index = NULL;
}

static void clear_cache(struct log_cache *cache)
{
    drop_index(cache);
    buffer_fini(&cache->events);
    arena_fini(&cache->arena);
    *cache = (struct log_cache){0};
}

void log_fini(struct log *log)
{
    clear_cache(&log->cache);
    free_half(&log->archive);
    free_half(&log->older);
    free_half(&log->newer);
    free(log->first);
    buffer_fini(&log->scratch.arguments);
    buffer_fini(&log->scratch.text);
    buffer_fini(&log->line);
    vars_fini(&log->passwords);
    log_names_fini(log);
}

/* ---- Reading ---- */

/* Reads the half's next event, without its text. The event is valid until `arguments` is reused. */
static void read_event(const struct log_half *half, struct log_progress *read, struct buffer *arguments,
                       struct log_event *event)
{
    const struct log_place *places = (const void *)half->places.data;
    size_t index = read->event_count++;

    log_store_read(&half->events, &read->cursor, event, arguments);
    if (half->places.size == 0) {
        event->number = half->earlier_count + index + 1;
        return;
    }

    event->number = places[index].number;
    event->nth = places[index].nth;
}

/* Reads the half's next event and generates its text. The event is valid until `scratch` is reused. */
static void expand_event(const struct log *log, const struct log_half *half, struct log_progress *read,
                         struct log_scratch *scratch, struct log_event *event)
{
    read_event(half, read, &scratch->arguments, event);
    log_generate_text(log, event, &scratch->text);
    event->text = scratch->text.data;
    if (event->argc > 0)
        event->word = event->argv[0].data;
}

static void cache_new_events(const struct log *log, const struct log_half *half, struct log_progress *read)
{
    struct log_cache *cache = log_get_cache(log);
    size_t added_size = (half->events.count - read->event_count) * sizeof(struct log_event);
    struct log_scratch scratch = {0};

    if (cache->events.capacity - cache->events.size <= added_size) {
        drop_index(cache);
        buffer_reserve(&cache->events, added_size);
    }

    while (read->event_count < half->events.count) {
        struct log_event event;

        expand_event(log, half, read, &scratch, &event);
        event.text = scratch.text.size > 0 ? arena_copy(&cache->arena, buffer_bytes(&scratch.text)).data : "";
        if (event.argc > 0) {
            struct bytes *argv = arena_new(&cache->arena, event.argc, sizeof(*argv));

            event.argv = memcpy(argv, event.argv, event.argc * sizeof(*argv));
        }
        buffer_add(&cache->events, &event, sizeof(event));
    }

    buffer_fini(&scratch.arguments);
    buffer_fini(&scratch.text);
}

static int compare_number(const void *key, const void *element)
{
    uint64_t number = *(const uint64_t *)key;
    const struct log_event *event = element;

    if (number == event->number)
        return 0;
    return number < event->number ? -1 : 1;
}

/* `known_count` is the number of events that an earlier call of log_events has returned. */
static void apply_new_updates(const struct log *log, const struct buffer *updates, struct log_progress *read,
                              size_t known_count)
{
    struct log_cache *cache = log_get_cache(log);
    struct log_event *events = (struct log_event *)(void *)cache->events.data;
    size_t count = cache->events.size / sizeof(*events);

    for (; read->updates_size < updates->size; read->updates_size += sizeof(struct log_update)) {
        struct log_update update;

        memcpy(&update, updates->data + read->updates_size, sizeof(update));

        struct log_event *event = bsearch(&update.number, events, count, sizeof(*events), compare_number);

        if (event == NULL)
            continue;
        if (event < events + known_count)
            drop_index(cache);
        event->result = update.result;
        event->delivery = update.delivery;
        event->delivered_at_us = update.delivered_at_us;
    }
}

const struct log_event *log_events(const struct log *log, size_t *count)
{
    static const struct log_event none; /* callers add `count` to the result, so it must not be NULL */
    struct log_cache *cache = log_get_cache(log);

    *count = 0;
    if (log->count == 0)
        return &none;

    size_t known_count = cache->events.size / sizeof(struct log_event);

    cache_new_events(log, &log->archive, &cache->archive);
    cache_new_events(log, &log->older, &cache->older);
    cache_new_events(log, &log->newer, &cache->newer);
    apply_new_updates(log, &log->archive.updates, &cache->archive, known_count);
    apply_new_updates(log, &log->older.updates, &cache->older, known_count);
    apply_new_updates(log, &log->newer.updates, &cache->newer, known_count);

    *count = cache->events.size / sizeof(struct log_event);
    return (const struct log_event *)(const void *)cache->events.data;
}

void log_print(const struct log *log, size_t count, char end, struct buffer *out)
{
    size_t retained;
    const struct log_event *events = log_events(log, &retained);
    size_t first = count < retained ? retained - count : 0;

    for (size_t i = first; i < retained; i++) {
        uint64_t idle_count = i > first ? events[i].number - events[i - 1].number - 1 : 0;

        if (idle_count > 0)
            buffer_printf(out, "#idle %" PRIu64 " %d%c", idle_count, events[i].nth, end);
        log_print_event(&events[i], out);
        buffer_add_char(out, end);
    }
}

uint64_t log_print_header(const struct log *log, size_t count, char end, struct buffer *out)
{
    size_t retained;
    const struct log_event *events = log_events(log, &retained);
    size_t printed = count < retained ? count : retained;
    uint64_t omitted = printed > 0 ? events[retained - printed].number - 1 : log->count;

    if (omitted > 0)
        buffer_printf(out, "%s%c", log->first, end);
    if (omitted > 1)
        buffer_printf(out, "# %" PRIu64 " events are missing here%c", omitted - 1, end);
    return omitted;
}

/* ---- Archiving ---- */

/* A pass over the archive and the older half, from which the next archive is made. */
struct old_events {
    struct log_progress archive;
    struct log_progress older;
    struct buffer arguments;
};

static void read_old_event(const struct log *log, struct old_events *old, struct log_event *event)
{
    if (old->archive.event_count < log->archive.events.count)
        read_event(&log->archive, &old->archive, &old->arguments, event);
    else
        read_event(&log->older, &old->older, &old->arguments, event);
}

/* The caller frees both arrays, which have an element for each old event. */
struct old_event_survey {
    size_t count;
    bool *is_idle;
    size_t *sizes;
};

static struct old_event_survey survey_old_events(const struct log *log)
{
    size_t count = log->archive.events.count + log->older.events.count;
    struct old_event_survey survey = {count, xcalloc(count, sizeof(bool)), xcalloc(count, sizeof(size_t))};
    [[gnu::cleanup(log_polls_fini)]] struct log_polls polls = {.is_idle = survey.is_idle};
    struct old_events old = {0};

    for (size_t i = 0; i < count; i++) {
        struct log_event event;

        read_old_event(log, &old, &event);
        log_polls_add(&polls, &event);
        survey.sizes[i] = EVENT_BASE_SIZE + log_store_measure(&event);
    }

    buffer_fini(&old.arguments);
    return survey;
}

/* Returns the index from which the events other than idle polls fit into `room` bytes. */
static size_t find_first_fitting(const struct old_event_survey *survey, size_t room)
{
    for (size_t i = survey->count; i > 0; i--) {
        if (survey->is_idle[i - 1])
            continue;
        if (survey->sizes[i - 1] > room)
            return i;
        room -= survey->sizes[i - 1];
    }
    return 0;
}

static void copy_updates(const struct buffer *updates, uint64_t discarded, struct buffer *to)
{
    for (size_t at = 0; at < updates->size; at += sizeof(struct log_update)) {
        struct log_update update;

        memcpy(&update, updates->data + at, sizeof(update));
        if (update.number > discarded)
            buffer_add(to, &update, sizeof(update));
    }
}

/* Returns the archive that replaces the current one and the older half. This reads at most two halves' worth
 * of events for each half that has been logged, so the cost per event is constant. */
static struct log_half make_archive(const struct log *log)
{
    struct old_event_survey survey = survey_old_events(log);
    size_t first = find_first_fitting(&survey, log->half_size_max);
    uint64_t discarded = log_count_discarded(log);
    struct log_half archive = {0};
    struct old_events old = {0};

    for (size_t i = 0; i < survey.count; i++) {
        struct log_event event;

        read_old_event(log, &old, &event);
        if (i < first) {
            discarded = event.number;
        } else if (!survey.is_idle[i]) {
            log_store_append(&archive.events, &event);
            buffer_add(&archive.places, &(struct log_place){event.number, event.nth},
                       sizeof(struct log_place));
        }
    }

    archive.earlier_count = discarded;
    copy_updates(&log->archive.updates, discarded, &archive.updates);
    copy_updates(&log->older.updates, discarded, &archive.updates);

    buffer_fini(&old.arguments);
    free(survey.is_idle);
    free(survey.sizes);
    return archive;
}

/* ---- Writing ---- */

/* Returns the line of the latest event, which is valid until the next one is logged. */
static const char *format_latest_event(struct log *log)
{
    struct log_event event;

    /* Earlier events remain to be skipped only if on_event has been set since. */
    do {
        expand_event(log, &log->newer, &log->formatted, &log->scratch, &event);
    } while (log->formatted.event_count < log->newer.events.count);

    log->line.size = 0;
    log_print_event(&event, &log->line);
    buffer_add_char(&log->line, '\0');
    return log->line.data;
}

/* Formats the latest event for those who need its line at once. */
[[gnu::noinline]] static void publish_latest_event(struct log *log)
{
    const char *line = format_latest_event(log);

    /* The first line outlives its event, because log_print_header needs it. */
    if (log->first == NULL)
        log->first = xmemdup(line, strlen(line) + 1);

    if (log->on_event != NULL) {
        log->in_callback = true;
        log->on_event(log->ctx, line);
        log->in_callback = false;
    }
}

/* Discards the older half of the log. The newer half takes its place, and a new half begins. */
[[gnu::noinline]] static void discard_older_half(struct log *log)
{
    /* A busy half leaves no room for earlier history, so a busy cluster never pays for archiving. */
    bool is_busy = log->newer.events.count > log->newer.poll_count * BUSY_EVENTS_PER_POLL;
    struct log_half archive = {.earlier_count = log->newer.earlier_count};

    clear_cache(&log->cache);
    if (!is_busy && log->older.events.count > 0)
        archive = make_archive(log);
    free_half(&log->archive);
    log->archive = archive;

    free_half(&log->older);
    log->older = log->newer;
    log->newer = (struct log_half){.earlier_count = log->count};
    log_store_init_after(&log->newer.events, &log->older.events);
    log->formatted = (struct log_progress){0};
    log_names_prune(log, log_count_discarded(log));
}

/* Accounts for the event that has just been stored. */
static inline void finish_event(struct log *log)
{
    const struct log_store *store = &log->newer.events;

    assert(log_is_enabled(log) && !log->in_callback);
    log->count++;
    if (log->on_event != NULL || log->first == NULL)
        publish_latest_event(log);

    /* A cluster can run for days, so its log must not grow without bound. */
    if (store->string_size + store->count * EVENT_BASE_SIZE > log->half_size_max)
        discard_older_half(log);
}

static const struct log_cause *get_cause(const struct log *log)
{
    static const struct log_cause none;

    return log->cause_count > 0 ? &log->causes[log->cause_count - 1] : &none;
}

void log_add(struct log *log, struct log_event *event)
{
    event->at_us = clock_now_us(log->clock);
    if (event->kind == EVENT_JOB && log->cause_count > 0) {
        const struct log_cause *cause = get_cause(log);

        event->from = cause->from;
        event->by = cause->by;
        event->message = cause->message;
    }
    if (event->kind == EVENT_REPLY)
        event->reply = log_shorten_reply(event->reply);
    if (log_polls_may_end_poll(event))
        log->newer.poll_count++;

    log_store_append(&log->newer.events, event);
    finish_event(log);
}

LOG_HOT_PATH void log_add_job_state(struct log *log, const struct log_word *node,
                                    const struct log_word *state, const char *job)
{
    const struct log_cause *cause = get_cause(log);
    struct log_job_event event = {
        .kind = EVENT_JOB,
        .at_us = clock_now_us(log->clock),
        .node = node,
        .client = cause->from,
        .word = state,
        .by = cause->by,
        .job = job,
        .message = cause->message,
    };

    log_store_append_job_event(&log->newer.events, &event);
    finish_event(log);
}

void log_add_job_message(struct log *log, struct log_job_event event)
{
    event.at_us = clock_now_us(log->clock);
    log_store_append_job_event(&log->newer.events, &event);
    finish_event(log);
}

static void add_update(struct log *log, struct log_update update)
{
    struct buffer *updates = &log->newer.updates;

    assert(update.number <= log->count);
    if (!log_is_enabled(log))
        return;
    memcpy(buffer_reserve(updates, sizeof(update)), &update, sizeof(update));
    updates->size += sizeof(update);
}

void log_set_request_result(struct log *log, uint64_t number, enum request_result result)
{
    add_update(log, (struct log_update){.number = number, .result = result});
}

void log_set_reply_delivery(struct log *log, uint64_t number, enum reply_delivery delivery)
{
    int64_t delivered_at_us = delivery == DELIVERY_DONE ? clock_now_us(log->clock) : 0;

    add_update(log, (struct log_update){number, .delivery = delivery, .delivered_at_us = delivered_at_us});
}

/* ---- Event causes ---- */

void log_push_cause(struct log *log, const char *from, const char *by, uint64_t message)
{
    assert(log->cause_count < LOG_CAUSES_MAX);
    log->causes[log->cause_count++] = (struct log_cause){.from = from, .by = by, .message = message};
}

void log_pop_cause(struct log *log)
{
    assert(log->cause_count > 0);
    log->cause_count--;
}
