/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/allow_list.h"

#include "scenarios/scn/proxy/command_name.h"

#define EXAMPLE "added-twice reply-lost at ADDJOB"

struct entry {
    enum trial_result result;       /* TRIAL_SKIPPED: any but TRIAL_LOST, which must be named */
    const struct fault_kind *fault; /* NULL: any */
    struct bytes command;           /* empty: any */
};

/* The name of a result, as in --allow. */
static const char *word_of(int result)
{
    return result == TRIAL_ADDED_TWICE ? "added-twice" : trial_result_name(result);
}

static bool is_blank_line(struct bytes line)
{
    return line.size == 0 || line.data[0] == '#';
}

/* Removes the word if the line begins with it. */
static bool take_word(struct bytes *line, const char *word)
{
    struct bytes rest = *line;

    if (!bytes_is(bytes_cut(&rest, ' '), word))
        return false;
    *line = rest;
    return true;
}

static bool read_entry(struct bytes line, struct entry *entry)
{
    *entry = (struct entry){0};
    for (int result = TRIAL_HUNG; result < TRIAL_RESULT_COUNT && entry->result == TRIAL_SKIPPED; result++)
        if (take_word(&line, word_of(result)))
            entry->result = (enum trial_result)result;
    for (size_t i = 0; fault_kind(i) != NULL && entry->fault == NULL; i++)
        if (take_word(&line, fault_kind(i)->name))
            entry->fault = fault_kind(i);
    if (!take_word(&line, "at"))
        return line.size == 0;
    entry->command = line;
    return line.size > 0 && memchr(line.data, ' ', line.size) == NULL;
}

static bool names(const struct entry *entry, const struct trial *trial)
{
    return trial_has_failed(trial) &&
           (entry->result == trial->result ||
            (entry->result == TRIAL_FAILED && trial->result == TRIAL_RACE) ||
            (entry->result == TRIAL_SKIPPED && trial->result != TRIAL_LOST)) &&
           (entry->fault == NULL || entry->fault == trial->fault.kind) &&
           (entry->command.size == 0 || command_is(trial->command, entry->command));
}

/* Marks the trials that the entry names, and returns how many there are. */
static size_t accept(const struct plan *plan, const struct entry *entry)
{
    size_t count = 0;

    for (size_t i = 0; i < plan->count; i++) {
        bool is_named = names(entry, &plan->trials[i]);

        plan->trials[i].is_accepted |= is_named;
        count += is_named;
    }
    return count;
}

bool allow_list_apply(const struct plan *plan, struct bytes entries, char separator, const char *where,
                      struct buffer *error)
{
    for (int number = 1; entries.size > 0; number++) {
        struct bytes line = bytes_cut(&entries, separator);
        struct entry entry;

        if (is_blank_line(line))
            continue;
        if (!read_entry(line, &entry)) {
            buffer_printf(error,
                          "%s:%d: expected a result, a fault and a command, such as " EXAMPLE
                          ", or a part of that, got '%.*s'",
                          where, number, BYTES_ARG(line));
            return false;
        }
        accept(plan, &entry);
    }
    return true;
}

void allow_list_update(const struct plan *plan, struct buffer *entries, bool keeps_all)
{
    struct buffer kept = {0};
    struct bytes rest = buffer_bytes(entries);

    while (rest.size > 0) {
        struct bytes line = bytes_cut(&rest, '\n');
        struct entry entry;

        if (is_blank_line(line) || !read_entry(line, &entry) || accept(plan, &entry) > 0 || keeps_all)
            buffer_printf(&kept, "%.*s\n", BYTES_ARG(line));
    }
    for (size_t i = 0; i < plan->count; i++) {
        const struct trial *trial = &plan->trials[i];
        bool is_race = trial->result == TRIAL_RACE; /* next time it may fail in another way */
        const struct entry entry = {is_race ? TRIAL_SKIPPED : trial->result, trial->fault.kind,
                                    trial->command};

        if (!trial_has_failed(trial) || trial->is_accepted)
            continue;
        if (!is_race)
            buffer_printf(&kept, "%s ", word_of((int)trial->result));
        buffer_printf(&kept, "%s at %.*s\n", trial->fault.kind->name, BYTES_ARG(trial->command));
        accept(plan, &entry);
    }
    buffer_fini(entries);
    *entries = kept;
}
