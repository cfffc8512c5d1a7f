/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_STEPS_ARGS_H
#define MOCKD_HARNESS_STEPS_ARGS_H

#include "mockd/base/arena.h"
#include "mockd/harness.h"
#include "mockd/model/node/peer.h"

/* A cursor over the arguments of a step. Each args_parse_* function consumes the next argument. On invalid
 * input, it stores the argument's index and an error message in `outcome` and returns false. */
struct args {
    int nodes; /* number of nodes in the cluster */
    int argc;
    const char *const *argv;
    const bool *is_quoted; /* for each argument; NULL if none is */
    bool has_quoted_names; /* true if the quoted arguments are queues, although they may look like options */
    int index;             /* index of the next argument */
    bool is_recognized;    /* the next argument has been parsed before, so an error may quote its value */
    size_t value_offset;   /* offset of the value in a KEY=VALUE argument; set by args_consume_key */
    const char *repeated_key; /* KEY of an option that was given twice, or NULL; see args_expect_end */
    struct step_outcome *outcome;
    struct arena *arena; /* owns strings that must outlive `argv` */
};

/* Splits a line into the arguments of `args`, which are allocated in `arena`. If the quoting is malformed, an
 * argument contains a NUL or there is more than one line, stores an error message in args->outcome and
 * returns false. */
bool args_split(struct args *args, const char *line, struct arena *arena);

/* Returns a cursor over the remaining arguments, which starts at index 0. */
struct args args_get_rest(const struct args *args);

/* ---- Generic arguments ---- */

/* Returns the next argument without consuming it, or NULL if there are no more. */
const char *args_peek(const struct args *args);

/* Like args_peek, but returns an empty string if there are no more arguments. */
struct bytes args_peek_bytes(const struct args *args);

/* Returns true if the next argument was quoted. Where a name can stand, such as a queue's, a quoted word is
 * that name and never a keyword or an option. */
bool args_next_is_quoted(const struct args *args);

bool args_next_equals(const struct args *args, const char *word);

/* Consumes the next argument and returns true if it equals `word`, ignoring case. Never reports an error. */
bool args_consume_keyword(struct args *args, const char *word);

/* Consumes the `KEY=` prefix of the next argument if it matches `key`, leaving the value as the next
 * argument. Otherwise returns false without reporting an error. */
bool args_consume_key(struct args *args, const char *key);

/* Consumes and returns the next argument, which must exist. */
const char *args_next(struct args *args);

/* Consumes the next argument, which must exist, and sets *text to a copy allocated in the arena. */
bool args_parse_text(struct args *args, const char **text);

/* Truncates *args at an unquoted `word` and sets *rest to the arguments after it. Returns false if
 * there is none. */
bool args_split_at(struct args *args, const char *word, struct args *rest);

/* Reports an error and returns false if any arguments remain, or if a KEY=VALUE option was repeated. */
bool args_expect_end(const struct args *args);

/* ---- Error reporting ---- */

/* Reports an error and returns false if the next arguments are `NAME = VALUE` or `NAME =VALUE`. */
bool args_check_not_spaced(const struct args *args);

/* Reports the error `expected WHAT, got "ARG"` for the next argument and returns false. */
bool args_fail_expected(const struct args *args, const char *what);

/* Like args_fail_expected, but also suggests a similar name from `usage` (see error_add_suggestion). */
bool args_fail_unknown(const struct args *args, const char *what, const char *(*usage)(int index));

/* Moves the cursor back by one argument so that an error can refer to that argument. Returns `args`. */
static inline struct args *args_unget(struct args *args)
{
    args->index--;
    args->is_recognized = true;
    return args;
}

/* Reports a printf-style error for the next argument and returns false. */
[[gnu::format(printf, 2, 3)]]
bool args_fail(const struct args *args, const char *format, ...);

/* ---- Nodes and links ---- */

bool args_parse_node(struct args *args, int *node);
bool args_convert_node(const struct args *args, struct bytes name, int *node);

/* Reports an error and returns false if the node just parsed was already listed at or after argv[first]. */
bool args_check_unique(struct args *args, int first);

/* Parses a node's announced address as HOST:PORT or [HOST]:PORT. HOST may be a host name. */
bool args_parse_address(struct args *args, struct address *address);

/* Parses a link of the form A->B or A<->B. The wildcard `*` yields the node index -1. */
bool args_parse_link(struct args *args, int *from, int *to, bool *is_bidirectional);

/* ---- Names ---- */

/* Returns true if `text` is a valid client or fault name, meaning that it matches [a-z][a-z0-9_-]*. */
bool args_is_name(const char *text);

/* Returns true if `text` is a connection name as used in scenarios and logs: `worker`, `3` or `worker.3`. */
bool args_is_conn_name(const char *text);

/* Parses a client or fault name and sets *name to a copy allocated in the arena. */
bool args_parse_name(struct args *args, const char **name);

/* Parses an optional `NAME =` label. Leaves *name unchanged if there is no label. */
bool args_parse_label(struct args *args, const char **name);

/* ---- Numbers ---- */

bool args_parse_number(struct args *args, uint64_t *number);
bool args_convert_number(const struct args *args, struct bytes text, uint64_t *number);

/* Returns true if `word` starts like a repeat count. */
bool args_is_repeat_count(struct bytes word);

/* Parses an optional repeat count such as "x2", which must be at least `min`. The default is 1. */
bool args_parse_repeat(struct args *args, uint64_t min, uint64_t *times);

/* Rejects `within` after an expected count of 0, which is reached at once, so the step would not wait. */
bool args_check_count_can_wait(const struct args *args, uint64_t count);

/* An inclusive range, written as "3" or "3..5". */
struct range {
    uint64_t min;
    uint64_t max;
};
bool args_parse_range(struct args *args, struct range *range);

static inline bool range_contains(const struct range *range, uint64_t number)
{
    return number >= range->min && number <= range->max;
}

/* Parses a percentage such as "0.5%" into parts per million (see PROBABILITY_ONE). */
bool args_parse_probability(struct args *args, uint32_t *probability);

bool args_parse_bool(struct args *args, bool *yes);

/* ---- Durations ---- */

bool args_parse_duration(struct args *args, int64_t *duration_us);
bool args_parse_positive_duration(struct args *args, int64_t *duration_us);
bool args_convert_duration(const struct args *args, struct bytes text, int64_t *duration_us);

/* Parses a single duration such as "50ms" or a range such as "5ms..50ms". */
bool args_parse_duration_range(struct args *args, int64_t *min_us, int64_t *max_us);

#endif
