/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_ARGS_H
#define MOCKD_STEPS_ARGS_H

#include "mockd/base/arena.h"
#include "mockd/mockd.h"
#include "mockd/node/peer.h"

/* The words of a step, and a place in them. args_take_... read the next word and go on to the one after it.
 * If it is wrong they return false, and have written into the outcome which word it is, and why. */
struct args {
    int nodes; /* how many nodes the cluster has */
    int argc;
    const char *const *argv;
    int at;          /* the index of the next word */
    size_t value_at; /* where its value begins, after args_take_key */
    struct mockd_outcome *outcome;
    struct arena *arena; /* has what outlives the words: texts and names */
};

/* Splits a line by words_take_step. Returns the number of words, which are in the arena; or -1 if a quote is
 * wrong: outcome->text says how. */
int args_split(const char *line, struct arena *arena, const char *const **argv,
               struct mockd_outcome *outcome);

/* ---- Any words ---- */

/* The next word, or NULL at the end. */
const char *args_peek(const struct args *args);

/* True if the next word is this one, in upper or lower case. */
bool args_is_next(const struct args *args, const char *word);

/* Takes the next word if it is this one. Writes no error. */
bool args_take(struct args *args, const char *word);

/* If the next word is KEY=VALUE with this key, takes the key: the value is then the next word. Writes no
 * error. */
bool args_take_key(struct args *args, const char *key);

/* Takes any word, which must not be missing. */
const char *args_take_any(struct args *args);

/* Likewise. Gives a copy in the arena. */
bool args_take_text(struct args *args, const char **text);

/* Goes on to the next word if this one was read. Returns is_read. */
bool args_advance(struct args *args, bool is_read);

/* If this word follows later, ends *args before it and sets *rest to the words after it. */
bool args_cut(struct args *args, const char *word, struct args *rest);

/* Fails unless all words were taken. */
bool args_end(const struct args *args);

/* ---- Errors. They return false. ---- */

/* Writes `expected WHAT, got "WORD"`. */
bool args_expected(const struct args *args, const char *what);

/* Likewise. Adds the name that the word may be a misspelling of: see error_add_similar. */
bool args_unknown(const struct args *args, const char *what, const char *(*usage)(int index));

/* Goes back to the word that was taken last, for an error about it. Returns `args`. */
static inline struct args *args_back(struct args *args)
{
    args->at--;
    return args;
}

/* Writes another message about the next word. */
bool args_fail(const struct args *args, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---- Nodes and links ---- */

bool args_take_node(struct args *args, int *node);
bool args_read_node(const struct args *args, struct bytes name, int *node);

/* Fails if the node that was taken last was named before, from the word with this index on. */
bool args_check_once(struct args *args, int first);

/* Takes HOST:PORT or [HOST]:PORT, where clients reach a node. The host can be a name. */
bool args_take_announced(struct args *args, struct address *address);

/* Takes A->B or A<->B. In place of a node, `*` gives -1. */
bool args_take_link(struct args *args, int *from, int *to, bool *is_both_ways);

/* ---- Names ---- */

/* True for a lower-case letter, followed by lower-case letters, digits, _ and -. */
bool args_is_name(const char *text);

/* True for `worker`, `3` and `worker.3`, as scenarios and the event log call a client of a node. */
bool args_is_conn_name(const char *text);

/* Takes such a name. Gives a copy in the arena. */
bool args_take_name(struct args *args, const char **name);

/* Takes `NAME =` if that is next. */
bool args_take_label(struct args *args, const char **name);

/* ---- Numbers ---- */

bool args_take_number(struct args *args, uint64_t *number);
bool args_read_number(const struct args *args, struct bytes text, uint64_t *number);

/* Takes "x2" if that is next, else gives 1. */
bool args_take_times(struct args *args, uint64_t min, uint64_t *times);

/* "3" or "3..5". Both ends are included. */
struct range {
    uint64_t min;
    uint64_t max;
};
bool range_parse(struct bytes text, struct range *range);
bool args_take_range(struct args *args, struct range *range);

/* "0.5%", in units of a millionth: see PROBABILITY_ONE. */
bool args_take_probability(struct args *args, uint32_t *chance);

/* "yes" or "no". */
bool args_take_yes(struct args *args, bool *yes);

/* ---- Durations ---- */

bool args_take_duration(struct args *args, int64_t *duration_us);
bool args_take_positive_duration(struct args *args, int64_t *duration_us);
bool args_read_duration(const struct args *args, struct bytes text, int64_t *duration_us);

/* "50ms" or "5ms..50ms". */
bool args_take_durations(struct args *args, int64_t *min_us, int64_t *max_us);

#endif
