/* SPDX-License-Identifier: MIT */
/* To change the meaning of a recorded step, raise SAVE_FORMAT and add a row to `migrations`. */
#include "scn/runner/migration.h"

#include "scn/base/text.h"
#include "scn/runner/steps.h"

#define UNLIMITED "999999999999999" /* the largest number that a step accepts */

/* ---- Editing a step ---- */

static bool has_word_at(const struct step *step, size_t index, const char *text)
{
    return index < step->words.count &&
           bytes_equal_text_nocase(word_get_literal_prefix(&step->words.list[index]), text);
}

static bool has_name(const struct step *step, const char *name)
{
    if (step->kind->run == mock_step_run)
        return has_word_at(step, 0, name);
    return strcmp(step->kind->word, name) == 0;
}

/* Returns the step's word of the form KEY=VALUE, or NULL. */
static struct word *find_option(const struct step *step, const char *key)
{
    for (size_t i = 1; i < step->words.count; i++) {
        struct bytes value = word_get_literal_prefix(&step->words.list[i]);
        struct bytes name;

        if (bytes_split(&value, '=', &name) && bytes_equal_text_nocase(name, key))
            return &step->words.list[i];
    }
    return NULL;
}

static struct bytes get_option_value(const struct word *option)
{
    struct bytes value = word_get_literal_prefix(option);

    bytes_next_token(&value, '=');
    return value;
}

static void replace_word(struct scenario *scenario, struct word *word, const char *text)
{
    *word = (struct word){.at = word->at};
    word_add(word, &(struct cursor){.arena = &scenario->arena}, bytes_of(text));
}

static void insert_word(struct scenario *scenario, struct step *step, size_t index, const char *text)
{
    struct words *words = &step->words;

    words_add(words, &(struct cursor){.arena = &scenario->arena});
    memmove(&words->list[index + 1], &words->list[index], (words->count - 1 - index) * sizeof(*words->list));
    words->list[index].at = step->source.data + step->source.size; /* the word is not in the source */
    replace_word(scenario, &words->list[index], text);
}

static void skip_step(struct step *step)
{
    static const struct line_kind skipped = {.subject = STEP_BARE, .word = ""};

    step->kind = &skipped;
}

/* ---- Format 2 ---- */

/* Any connection reopened after a close, and a random fault did not have to match anything. */
static void relax_scenario(struct scenario *scenario, struct step *step)
{
    scenario->allow_any_close = true;
    scenario->allow_unfinished = true;
}

/* `ignore` refused connections, whether as a step, after a delay or as the action of a fault. */
static void replace_ignore(struct scenario *scenario, struct step *step)
{
    size_t action = has_word_at(step, 0, "after") ? 2 : 0;

    for (size_t i = 0; i < step->words.count; i++) {
        if (has_word_at(step, i, ":") || has_word_at(step, i, "execute-then"))
            action = i + 1;
    }
    if (has_word_at(step, action, "ignore"))
        replace_word(scenario, &step->words.list[action], "refuse");
}

/* The default timeout did not depend on RETRY. */
static void add_produce_timeout(struct scenario *scenario, struct step *step)
{
    if (find_option(step, "timeout") == NULL)
        insert_word(scenario, step, step->words.count, "timeout=1s");
}

static void allow_lost_jobs(struct scenario *scenario, struct step *step)
{
    if (find_option(step, "lost") == NULL)
        insert_word(scenario, step, 1, "lost=0.." UNLIMITED);
}

/* Resent ADDJOBs were not counted, and a redelivery after CLUSTER FORGET counted as `resurrected`. Both are
 * now duplicates. For `check finished`, see relax_scenario. */
static void relax_check(struct scenario *scenario, struct step *step)
{
    struct word *duplicates = find_option(step, "duplicates");
    struct word *resurrected = find_option(step, "resurrected");

    if (has_word_at(step, 1, "finished"))
        skip_step(step);
    if (resurrected != NULL)
        replace_word(scenario, resurrected, "resurrected=0.." UNLIMITED);
    if (duplicates != NULL) {
        struct bytes range = get_option_value(duplicates);
        struct bytes min = bytes_next_token(&range, '.');

        replace_word(scenario, duplicates,
                     text_format(&scenario->arena, "duplicates=%.*s.." UNLIMITED, BYTES_ARG(min)));
    }
}

/* `x0` forbade only exactly the arguments that it listed. */
static void skip_forbidden_arguments(struct scenario *scenario, struct step *step)
{
    enum { FIRST_ARGUMENT = 3 }; /* expect NODE COMMAND ARG ... */

    for (size_t i = FIRST_ARGUMENT + 1; i < step->words.count; i++) {
        if (word_equals(&step->words.list[i], "x0"))
            skip_step(step);
    }
}

/* A request counted only once it had run, so no count is reliable after one that may have had to wait. */
static void skip_counts_of_waiting_requests(struct scenario *scenario, struct step *first)
{
    bool may_be_waiting = false;

    for (struct step *step = first; step < scenario->steps + scenario->step_count; step++) {
        if (step->expect.kind == EXPECT_LATER || step->kind->run == run_raw_step)
            may_be_waiting = true;
        if (may_be_waiting && has_name(step, "expect"))
            skip_step(step);
    }
}

/* ---- Format 3 ---- */

/* `produce` sent each ADDJOB once, and left the default number of replicas to the node. */
static void add_produce_attempts(struct scenario *scenario, struct step *step)
{
    struct word *count = find_option(step, "count");

    if (count != NULL)
        replace_word(scenario, count,
                     text_format(&scenario->arena, "attempts=%.*s", BYTES_ARG(get_option_value(count))));
    else
        insert_word(scenario, step, step->words.count, "attempts=1");

    if (find_option(step, "replicate") == NULL)
        insert_word(scenario, step, step->words.count, "replicate=auto");
}

/* `settle` did not wait for a timed fault that began during the step, and which may outlast its `within`. */
static void remove_within(struct scenario *scenario, struct step *step)
{
    struct words *words = &step->words;

    if (words->count > 2 && word_equals(&words->list[words->count - 2], "within"))
        words->count -= 2;
}

/* ---- Format 4 ---- */

/* Every write reached the append-only file before its reply, whatever `appendfsync` said. Without any option,
 * the nodes have no configuration file, and so never load that file. */
static void add_appendfsync(struct scenario *scenario, struct step *step)
{
    struct mockd_options *cluster = &scenario->cluster;

    if (cluster->config != NULL)
        cluster->config = text_format(&scenario->arena, "%sappendfsync always\n", cluster->config);
}

/* ---- Migrations ---- */

static const struct migration {
    int format;       /* the format that made the change; the row applies to all earlier ones */
    const char *step; /* name of the steps to pass to `apply`; "cluster" selects each recording once */
    void (*apply)(struct scenario *scenario, struct step *step);
} migrations[] = {
    {2, "cluster", relax_scenario},
    {2, "cluster", skip_counts_of_waiting_requests},
    {2, "expect", skip_forbidden_arguments},
    {2, "ignore", replace_ignore},
    {2, "after", replace_ignore},
    {2, "fault", replace_ignore},
    {2, "produce", add_produce_timeout},
    {2, "settle", allow_lost_jobs},
    {2, "check", relax_check},
    {3, "produce", add_produce_attempts},
    {3, "settle", remove_within},
    {4, "cluster", add_appendfsync},
};

void migrate_recording(struct scenario *scenario)
{
    for (const struct migration *row = migrations; row < migrations + ARRAY_LEN(migrations); row++) {
        if (scenario->format >= row->format)
            continue;

        for (size_t i = 0; i < scenario->step_count; i++) {
            if (has_name(&scenario->steps[i], row->step))
                row->apply(scenario, &scenario->steps[i]);
        }
    }
}

/* Returns the option for a line of the configuration, or NULL if the line is blank or a comment. */
static const char *unquote_config_line(struct arena *arena, struct bytes text)
{
    char *copy = memcpy(arena_new(arena, text.size, 1), text.data, text.size);
    struct line_words line = {copy, copy + text.size};
    struct buffer option = {0};
    struct bytes word;

    if (line_next_word(&line, &word) != LINE_WORD || bytes_has_prefix(word, "#"))
        return NULL;

    buffer_printf(&option, "config.%.*s=", BYTES_ARG(word));
    for (const char *space = ""; line_next_word(&line, &word) == LINE_WORD; space = " ")
        buffer_printf(&option, "%s%.*s", space, BYTES_ARG(word));
    return arena_move_buffer(arena, &option).data;
}

void migrate_cluster_options(struct scenario *scenario, struct words *words)
{
    struct arena *arena = &scenario->arena;
    size_t kept = 0;

    for (size_t i = 0; i < words->count; i++) {
        struct word word = words->list[i];
        struct bytes value = word_to_string(&word, &(struct vars){0}, arena);
        struct bytes key = bytes_next_token(&value, '=');

        /* A password is saved as a placeholder, which the user may have replaced. */
        if (bytes_has_prefix(key, "config.") && !bytes_equal_text_nocase(key, "config.requirepass")) {
            struct bytes name = bytes_skip_prefix(key, strlen("config."));
            const char *line = text_format(arena, "%.*s %s", BYTES_ARG(name), value.data);
            const char *option = unquote_config_line(arena, bytes_of(line));

            if (option == NULL)
                continue;
            replace_word(scenario, &word, option);
        }
        words->list[kept++] = word;
    }
    words->count = kept;
}
