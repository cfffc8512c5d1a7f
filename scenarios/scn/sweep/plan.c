/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/plan.h"

#include "mockd/base/map.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>

#define CONNECT "connect"

static const struct {
    const char *name;
    const char *description;
} results[TRIAL_RESULT_COUNT] = {
    [TRIAL_SKIPPED] = {"skipped", "another run already hung waiting for a reply to this command"},
    [TRIAL_CANCELLED] = {"cancelled", "the sweep was stopped before this run finished"},
    [TRIAL_PASSED] = {"passed", NULL},
    [TRIAL_MISSED] = {"missed", "the fault was never triggered, had no effect, or affected a reply that the "
                                "test did not wait for"},
    [TRIAL_HUNG] = {"hung", NULL},
    [TRIAL_FAILED] = {"failed", NULL},
    [TRIAL_ADDED_TWICE] = {"added twice", NULL},
    [TRIAL_LOST] = {"lost", NULL},
};

const char *trial_result_name(int result)
{
    return results[result].name;
}

const char *trial_result_description(int result)
{
    return results[result].description;
}

/* ---- Tallies ---- */

/* A test suite can send tens of thousands of requests, so planning looks up earlier requests and trials by
 * key instead of scanning for them. */
struct tally {
    struct map_link link;
    struct bytes key;
    uint64_t count;
    const struct trial *trial; /* the trial associated with the key, or NULL */
};

struct tallies {
    struct map map;
    struct arena arena;
    struct buffer key;
};

static struct bytes get_tally_key(const void *tally)
{
    return ((const struct tally *)tally)->key;
}

static void tallies_init(struct tallies *tallies)
{
    *tallies = (struct tallies){0};
    map_init(&tallies->map, get_tally_key, offsetof(struct tally, link));
}

static void tallies_fini(struct tallies *tallies)
{
    map_fini(&tallies->map);
    arena_fini(&tallies->arena);
    buffer_fini(&tallies->key);
}

/* Returns the tally with the formatted key, creating a zeroed one if necessary. */
__attribute__((format(printf, 2, 3))) static struct tally *tallies_get(struct tallies *tallies,
                                                                       const char *format, ...)
{
    struct tally *tally;
    va_list args;

    tallies->key.size = 0;
    va_start(args, format);
    buffer_vprintf(&tallies->key, format, args);
    va_end(args);
    tally = map_get(&tallies->map, buffer_bytes(&tallies->key));
    if (tally == NULL) {
        tally = arena_new(&tallies->arena, 1, sizeof(*tally));
        tally->key = arena_copy(&tallies->arena, buffer_bytes(&tallies->key));
        map_add(&tallies->map, tally);
    }
    return tally;
}

/* ---- Baseline requests ---- */

static struct bytes copy_uppercase(struct arena *arena, struct bytes word)
{
    char *copy = arena_new(arena, word.size + 1, 1);

    for (size_t i = 0; i < word.size; i++)
        copy[i] = (char)toupper((unsigned char)word.data[i]);
    return (struct bytes){copy, word.size};
}

void plan_load_requests(struct plan *plan, const struct value *reply)
{
    struct tallies seen;

    tallies_init(&seen);
    plan->requests = arena_new(&plan->arena, reply->count, sizeof(*plan->requests));
    plan->request_count = reply->count;
    for (size_t i = 0; i < reply->count; i++) {
        const struct value *fields = &reply->items[i];
        struct request *request = &plan->requests[i];

        request->connection = (uint64_t)value_get_field(fields, "conn")->integer;
        request->opened_after = (uint64_t)value_get_field(fields, "opened-after")->integer;
        request->node = value_get_field(fields, "node")->text;
        request->command = copy_uppercase(&plan->arena, value_get_field(fields, "command")->text);
        request->is_first = tallies_get(&seen, "connection %" PRIu64, request->connection)->count++ == 0;
        request->earlier = tallies_get(&seen, "command %s", request->command.data)->count++;
    }
    tallies_fini(&seen);
}

/* ---- The --only filter ---- */

static bool is_fault_name(struct bytes word)
{
    for (size_t i = 0; fault_kind_at(i) != NULL; i++)
        if (bytes_equal_text_nocase(word, fault_kind_at(i)->name))
            return true;
    return false;
}

/* Returns true if the comma-separated `list` of faults and commands selects `name`. A list without fault
 * names selects every fault, and a list without command names selects every command. */
static bool matches_filter(const char *list, struct bytes name, bool is_fault)
{
    struct bytes rest = bytes_of(list);
    bool has_any = false;

    while (rest.size > 0) {
        struct bytes word = bytes_next_token(&rest, ',');

        if (is_fault_name(word) != is_fault)
            continue;
        if (bytes_equal_text_nocase(word, name.data))
            return true;
        has_any = true;
    }
    return !has_any;
}

bool plan_validate_filter(const struct plan *plan, struct buffer *error)
{
    struct bytes rest = bytes_of(plan->only);

    while (rest.size > 0) {
        struct bytes word = bytes_next_token(&rest, ',');
        bool is_known = is_fault_name(word) || bytes_equal_text_nocase(word, CONNECT);

        for (size_t i = 0; i < plan->request_count && !is_known; i++)
            is_known = bytes_equal_text_nocase(word, plan->requests[i].command.data);
        if (is_known)
            continue;
        buffer_printf(error, "--only: unknown name '%.*s'; expected a fault (", BYTES_ARG(word));
        for (size_t i = 0; fault_kind_at(i) != NULL; i++)
            buffer_printf(error, "%s ", fault_kind_at(i)->name);
        error->size--;
        buffer_add_text(error, ") or one of the test's commands:");
        for (size_t i = 0; i < plan->request_count; i++)
            if (plan->requests[i].earlier == 0 && plan->requests[i].command.size > 0)
                buffer_printf(error, " %.*s", BYTES_ARG(plan->requests[i].command));
        return false;
    }
    return true;
}

/* ---- Creating trials ---- */

static struct fault build_fault(const struct plan *plan, const struct fault_kind *kind, enum fault_site site,
                                const struct request *request)
{
    struct fault fault = {.kind = kind};
    size_t count = request->opened_after; /* the fault must be active before this connection opens */

    while (count > 0 && plan->requests[count - 1].command.size == 0) /* skip unknown commands */
        count--;
    if (site == AT_CONNECTION) {
        fault.connection = request->connection;
        return fault;
    }
    if (site >= BEFORE_CONNECTION) {
        fault.nodes = site == BEFORE_ANY ? bytes_of(plan->nodes) : request->node;
        request = count > 0 ? &plan->requests[count - 1] : NULL;
    }
    if (request != NULL) {
        fault.command = request->command;
        fault.after = request->earlier;
    }
    return fault;
}

static bool fault_applies(const struct plan *plan, const struct fault_kind *kind, enum fault_site site,
                          const struct request *request)
{
    bool is_request = site == AT_REQUEST;

    return (!is_request || request->command.size > 0) &&
           (strchr(plan->nodes, ' ') != NULL || strstr(kind->action, "<->") == NULL) &&
           (kind->commands == NULL ||
            bytes_list_contains(bytes_of(kind->commands), ',', request->command.data)) &&
           matches_filter(plan->only, bytes_of(kind->name), true) &&
           matches_filter(plan->only, is_request ? request->command : bytes_of(CONNECT), false);
}

/* A potential trial. Kept much smaller than struct trial because --quick discards most candidates. */
struct candidate {
    const struct fault_kind *kind;
    const struct request *request;
    enum fault_site site;
};

struct planner {
    struct plan *plan;
    struct tallies seen;
    struct candidate *candidates; /* in request order; allocated in seen.arena */
    size_t count;
};

static struct bytes get_candidate_command(const struct candidate *candidate)
{
    return candidate->site == AT_REQUEST ? candidate->request->command : bytes_of(CONNECT);
}

/* Adds a candidate unless the fault does not apply or its step is a duplicate. Duplicates occur when multiple
 * connections are opened after the same request. */
static void add_candidate(struct planner *planner, const struct fault_kind *kind, enum fault_site site,
                          const struct request *request)
{
    const struct plan *plan = planner->plan;

    if (!fault_applies(plan, kind, site, request))
        return;
    if (site != AT_REQUEST) {
        struct fault fault = build_fault(plan, kind, site, request);
        struct buffer step = {0};

        fault_print(&fault, &step);
        if (tallies_get(&planner->seen, "step %s", arena_move_buffer(&planner->seen.arena, &step).data)
                ->count++ > 0)
            return;
    }
    planner->candidates =
        arena_grow(&planner->seen.arena, planner->candidates, planner->count, sizeof(struct candidate));
    planner->candidates[planner->count++] =
        (struct candidate){.kind = kind, .request = request, .site = site};
}

static struct tally *tally_candidate(struct planner *planner, const char *name,
                                     const struct candidate *candidate)
{
    return tallies_get(&planner->seen, "%s %s %s", name, candidate->kind->name,
                       get_candidate_command(candidate).data);
}

/* Keeps only the Nth candidate for each (fault, command) pair, wrapping around if N is too large. */
static void sample_candidates(struct planner *planner)
{
    size_t kept = 0;

    for (size_t i = 0; i < planner->count; i++)
        tally_candidate(planner, "total", &planner->candidates[i])->count++;
    for (size_t i = 0; i < planner->count; i++) {
        const struct candidate *candidate = &planner->candidates[i];
        uint64_t total = tally_candidate(planner, "total", candidate)->count;

        if (tally_candidate(planner, "index", candidate)->count++ == (planner->plan->sample - 1) % total)
            planner->candidates[kept++] = *candidate;
    }
    planner->count = kept;
}

static struct trial build_trial(struct plan *plan, const struct candidate *candidate)
{
    const struct request *request = candidate->request;
    struct trial trial = {.fault = build_fault(plan, candidate->kind, candidate->site, request),
                          .command = get_candidate_command(candidate),
                          .request = request,
                          .request_command = request->command};
    struct buffer step = {0}, title = {0};

    trial.number = candidate->site == AT_REQUEST ? trial.fault.after + 1 : request->connection;
    fault_print(&trial.fault, &step);
    trial.step = arena_move_buffer(&plan->arena, &step).data;
    buffer_printf(&title, "%s at %.*s %" PRIu64, candidate->kind->name, BYTES_ARG(trial.command),
                  trial.number);
    trial.title = arena_move_buffer(&plan->arena, &title).data;
    return trial;
}

static void link_open_ended_trials(struct plan *plan, struct tallies *seen)
{
    for (size_t i = plan->count; i-- > 0;) { /* iterate backward so that the first trial wins */
        const struct trial *trial = &plan->trials[i];

        if (!trial_is_open_ended(trial))
            continue;
        tallies_get(seen, "open any %s", trial->request_command.data)->trial = trial;
        tallies_get(seen, "open %s %s", trial->fault.kind->name, trial->request_command.data)->trial = trial;
    }
    for (size_t i = 0; i < plan->count; i++) {
        struct trial *trial = &plan->trials[i];
        const char *fault = trial_is_open_ended(trial) ? trial->fault.kind->name : "any";

        trial->first_open_ended = tallies_get(seen, "open %s %s", fault, trial->request_command.data)->trial;
    }
}

void plan_build(struct plan *plan)
{
    struct planner planner = {.plan = plan};

    tallies_init(&planner.seen);
    for (size_t i = 0; i < plan->request_count; i++)
        for (size_t k = 0; fault_kind_at(k) != NULL; k++) {
            const struct request *request = &plan->requests[i];
            const struct fault_kind *kind = fault_kind_at(k);

            /* Also try hanging the whole connection, as Disque may not recognize its first command. */
            if (request->is_first && strcmp(kind->name, "hang") == 0)
                add_candidate(&planner, kind, AT_CONNECTION, request);
            if (request->is_first || kind->site == AT_REQUEST)
                add_candidate(&planner, kind, kind->site, request);
        }
    if (plan->sample > 0)
        sample_candidates(&planner);
    plan->trials = arena_new(&plan->arena, planner.count, sizeof(*plan->trials));
    plan->count = planner.count;
    for (size_t i = 0; i < planner.count; i++)
        plan->trials[i] = build_trial(plan, &planner.candidates[i]);
    link_open_ended_trials(plan, &planner.seen);
    tallies_fini(&planner.seen);
}

/* ---- Finding trials ---- */

bool plan_is_first_occurrence(const struct plan *plan, const struct trial *trial)
{
    for (const struct trial *other = trial;
         other > plan->trials;) /* search backward; matches are usually close */
        if (trials_are_same_kind(--other, trial))
            return false;
    return true;
}

const struct trial *plan_find_step(const struct plan *plan, const char *step)
{
    for (size_t i = 0; i < plan->count; i++)
        if (strcmp(plan->trials[i].step, step) == 0)
            return &plan->trials[i];
    return NULL;
}

bool plan_skips(const struct plan *plan, const struct trial *trial)
{
    const struct trial *first = trial_is_open_ended(trial) ? trial->first_open_ended : trial;

    return first != trial && first->result == TRIAL_HUNG;
}

void trial_reset(struct trial *trial)
{
    buffer_fini(&trial->failure_summary);
    buffer_fini(&trial->new_output);
    buffer_fini(&trial->signature);
    buffer_fini(&trial->job_diagnoses);
    buffer_fini(&trial->short_transcript);
    buffer_fini(&trial->html_transcript);
    buffer_fini(&trial->output_tail);
}

void plan_fini(struct plan *plan)
{
    for (size_t i = 0; i < plan->count; i++)
        trial_reset(&plan->trials[i]);
    arena_fini(&plan->arena);
}
