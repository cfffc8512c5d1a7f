/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/allow_list.h"

#define EXAMPLE "added-twice reply-lost at ADDJOB"

struct entry {
    enum trial_result result;       /* TRIAL_SKIPPED matches any failure except TRIAL_LOST */
    const struct fault_kind *fault; /* NULL matches any fault */
    struct bytes command;           /* empty matches any command */
};

static const char *trial_result_keyword(int result)
{
    return result == TRIAL_ADDED_TWICE ? "added-twice" : trial_result_name(result);
}

static bool is_blank_or_comment(struct bytes line)
{
    return line.size == 0 || line.data[0] == '#';
}

static bool consume_word(struct bytes *line, const char *word)
{
    struct bytes rest = *line;

    if (!bytes_equal_text(bytes_next_token(&rest, ' '), word))
        return false;
    *line = rest;
    return true;
}

static bool parse_entry(struct bytes line, struct entry *entry)
{
    *entry = (struct entry){0};
    for (int result = TRIAL_HUNG; result < TRIAL_RESULT_COUNT && entry->result == TRIAL_SKIPPED; result++)
        if (consume_word(&line, trial_result_keyword(result)))
            entry->result = (enum trial_result)result;
    for (size_t i = 0; fault_kind_at(i) != NULL && entry->fault == NULL; i++)
        if (consume_word(&line, fault_kind_at(i)->name))
            entry->fault = fault_kind_at(i);
    if (!consume_word(&line, "at"))
        return line.size == 0;
    entry->command = line;
    return line.size > 0 && memchr(line.data, ' ', line.size) == NULL;
}

static bool entry_matches(const struct entry *entry, const struct trial *trial)
{
    return trial_has_failed(trial) &&
           (entry->result == trial->result ||
            (entry->result == TRIAL_SKIPPED && trial->result != TRIAL_LOST)) &&
           (entry->fault == NULL || entry->fault == trial->fault.kind) &&
           (entry->command.size == 0 || bytes_equal(trial->command, entry->command));
}

/* Marks the trials that match the entry as allowed and returns their number. */
static size_t mark_allowed_trials(const struct plan *plan, const struct entry *entry)
{
    size_t count = 0;

    for (size_t i = 0; i < plan->count; i++) {
        bool is_match = entry_matches(entry, &plan->trials[i]);

        plan->trials[i].is_allowed |= is_match;
        count += is_match;
    }
    return count;
}

bool allow_list_apply(const struct plan *plan, struct bytes entries, char separator, const char *source,
                      struct buffer *error)
{
    for (int number = 1; entries.size > 0; number++) {
        struct bytes line = bytes_next_token(&entries, separator);
        struct entry entry;

        if (is_blank_or_comment(line))
            continue;
        if (!parse_entry(line, &entry)) {
            buffer_printf(error,
                          "%s:%d: expected [RESULT] [FAULT] [at COMMAND], such as " EXAMPLE ", got '%.*s'",
                          source, number, BYTES_ARG(line));
            return false;
        }
        mark_allowed_trials(plan, &entry);
    }
    return true;
}

void allow_list_update(const struct plan *plan, struct buffer *entries, bool keep_unused)
{
    struct buffer kept = {0};
    struct bytes rest = buffer_bytes(entries);

    while (rest.size > 0) {
        struct bytes line = bytes_next_token(&rest, '\n');
        struct entry entry;

        if (is_blank_or_comment(line) || !parse_entry(line, &entry) ||
            mark_allowed_trials(plan, &entry) > 0 || keep_unused)
            buffer_printf(&kept, "%.*s\n", BYTES_ARG(line));
    }
    for (size_t i = 0; i < plan->count; i++) {
        const struct trial *trial = &plan->trials[i];
        const struct entry entry = {trial->result, trial->fault.kind, trial->command};

        if (!trial_has_failed(trial) || trial->is_allowed)
            continue;
        buffer_printf(&kept, "%s %s at %.*s\n", trial_result_keyword((int)trial->result),
                      trial->fault.kind->name, BYTES_ARG(trial->command));
        mark_allowed_trials(plan, &entry);
    }
    buffer_fini(entries);
    *entries = kept;
}
