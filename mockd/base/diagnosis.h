/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_DIAGNOSIS_H
#define MOCKD_BASE_DIAGNOSIS_H

/* Diagnoses (see why/why.h) as data, and their text formats. Code that chooses among diagnoses reads the
 * fields, and only a client of the control port parses the text. */

#include "mockd/base/arena.h"

/* The kinds up to DIAGNOSIS_REMOVED are a job's outcomes, in the order in which it can reach them. */
enum diagnosis_kind {
    DIAGNOSIS_DUPLICATE,
    DIAGNOSIS_LOST,
    DIAGNOSIS_LEFTOVER, /* outstanding, which includes a job that is still being processed */
    DIAGNOSIS_REMOVED,  /* acknowledged or deleted without having been delivered */
    DIAGNOSIS_UNKNOWN,  /* neither the log nor the ledger can tell what happened to the job */
    DIAGNOSIS_NOTE,     /* about a client rather than a job */
    DIAGNOSIS_KIND_COUNT,
};

struct diagnosis {
    enum diagnosis_kind kind;
    struct bytes subject;   /* the job's ID, or the client's label for a note */
    struct bytes queue;     /* `data` is NULL for a note, or if the job's queue is no longer known */
    struct bytes text;      /* one line, without a newline */
    struct bytes citations; /* the supporting events, as written by history_cite */
    struct bytes faults;    /* identifies the faults and outages among those events */
    size_t merged_count; /* number of further diagnoses that this one stands for; see diagnosis_list_merge */
    bool is_example;     /* true if the text of one of those has other names or numbers */
    bool is_incidental;  /* true for a note about the past, which need not have affected anything since */
    const char *advice;  /* a string constant (see history_set_advice), or NULL */
    bool
        is_never_requested; /* true for a leftover job whose only problem is that no GETJOB named its queue */
};

/* A zero-initialized list is empty. */
struct diagnosis_list {
    struct diagnosis *items;
    size_t count;
    struct arena arena; /* owns `items` and their strings, which are NUL-terminated */
};

void diagnosis_list_fini(struct diagnosis_list *list);

/* Appends a copy of `diagnosis` and its strings. */
void diagnosis_list_add(struct diagnosis_list *list, const struct diagnosis *diagnosis);

/* Appends a note about `client`. `citations` may be NULL. */
void diagnosis_list_add_note(struct diagnosis_list *list, const char *client, const struct buffer *text,
                             const struct buffer *citations);

/* Prepares the list for a report. Of the jobs in one queue that have the same cause, keeps only the first,
 * which is then printed with their number. The same goes for a client's notes that name different jobs. Moves
 * the incidental notes to the end. */
void diagnosis_list_merge(struct diagnosis_list *list);

/* Returns the number of diagnoses in a merged list that precede its incidental notes. */
size_t diagnosis_list_count_relevant(const struct diagnosis_list *list);

enum diagnosis_format {
    /* `KIND SUBJECT in queue "NAME": TEXT`, as in the reply to `why`. The queue is optional. */
    DIAGNOSIS_FORMAT_QUERY,

    /* The same, followed by a line "events TIME ... advice=TOPIC" if there are citations or advice. */
    DIAGNOSIS_FORMAT_LOG,

    /* `SUBJECT in queue "NAME" is left over: TEXT`. A note has no verb. */
    DIAGNOSIS_FORMAT_SENTENCE,

    /* The same in the past tense, for a cluster that no longer exists. */
    DIAGNOSIS_FORMAT_PAST_SENTENCE,
};

/* Appends the diagnosis without a final newline. */
void diagnosis_print(const struct diagnosis *diagnosis, enum diagnosis_format format, struct buffer *out);

/* Appends each diagnosis, followed by a newline. */
void diagnosis_list_print(const struct diagnosis_list *list, enum diagnosis_format format,
                          struct buffer *out);

/* Appends the diagnosis that another process printed as `line` in DIAGNOSIS_FORMAT_QUERY. */
void diagnosis_list_add_parsed(struct diagnosis_list *list, struct bytes line);

/* Returns the KIND of DIAGNOSIS_FORMAT_QUERY, such as "lost". */
const char *diagnosis_kind_name(enum diagnosis_kind kind);

#endif
