/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_STEPS_CHECKS_REQUEST_PATTERN_H
#define MOCKD_HARNESS_STEPS_CHECKS_REQUEST_PATTERN_H

/* Matches the arguments that an `expect` step lists against those of a request. */

#include "mockd/base/bytes.h"

enum argument_kind {
    ARGUMENT_BARE,     /* a word, which matches itself */
    ARGUMENT_QUOTED,   /* the same, but written in quotes */
    ARGUMENT_ANY,      /* `_`, which matches any one argument */
    ARGUMENT_ELLIPSIS, /* `...`, which matches any number of arguments */
};

struct argument_pattern {
    enum argument_kind kind;
    struct bytes text; /* NUL-terminated, and without quotes or escapes */
};

/* The patterns for the arguments that follow a command's name. */
struct request_pattern {
    struct argument_pattern *arguments;
    size_t count;
};

/* The words of a request. The first is the name of a known command. */
struct request_words {
    const struct bytes *words;
    size_t count;
};

/* Returns true if `argument` matches the request's word at `index`. Keywords match in any case. */
bool request_pattern_matches_word(const struct argument_pattern *argument, struct request_words request,
                                  size_t index);

/* Returns true if the patterns match all of the request's arguments, in order. */
bool request_pattern_matches_exactly(const struct request_pattern *pattern, struct request_words request);

/* Like request_pattern_matches_exactly, but the request may also have further options, queues or job IDs, and
 * may have them in another order. */
bool request_pattern_matches_subset(const struct request_pattern *pattern, struct request_words request);

/* Returns false if a bare word that is no valid option or value of GETJOB precedes FROM (§5.2). */
bool request_pattern_can_match_getjob(const struct request_pattern *pattern);

/* Returns a bare word that keeps request_pattern_matches_subset from matching a valid request with the
 * lowercase name `command`, such as a misspelled option, or NULL if there is none. */
const struct argument_pattern *request_pattern_find_mistake(const struct request_pattern *pattern,
                                                            const char *command);

/* Returns the request as far as the patterns, which must match it exactly, describe it. Each word that a
 * wildcard matches becomes `_`, but `...` leaves only the arguments that the command requires. The caller
 * frees the array, whose words point into `request`, and `*count` is set to their number. */
struct bytes *request_pattern_outline(const struct request_pattern *pattern, struct request_words request,
                                      size_t *count);

#endif
