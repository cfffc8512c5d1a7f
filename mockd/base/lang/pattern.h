/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_LANG_PATTERN_H
#define MOCKD_BASE_LANG_PATTERN_H

/* Reply patterns. A scenario uses a pattern to describe an expected reply, such as [["mail", $job, _], ...],
 * or a reply that a fault injects. */

#include "mockd/base/lang/value.h"

enum pattern_kind {
    PATTERN_ANY,         /* _ */
    PATTERN_NIL,         /* nil */
    PATTERN_NIL_ARRAY,   /* nil[] */
    PATTERN_INTEGER,     /* 3 or 3..5 */
    PATTERN_BULK,        /* "text" */
    PATTERN_REGEX,       /* /regex/ */
    PATTERN_NAME,        /* $name */
    PATTERN_STATUS,      /* +text */
    PATTERN_STATUS_NAME, /* +$name */
    PATTERN_ERROR,       /* -CODE text: matches the whole error line */
    PATTERN_ERROR_CODE,  /* -CODE: matches only the error code */
    PATTERN_FAILURE,     /* !name: a client library error */
    PATTERN_ARRAY,       /* [a, b] */
    PATTERN_SET,         /* {a, b}: an array whose elements may be in any order */
    PATTERN_MAP,         /* {"key": a}: an array of alternating keys and values */
};

struct pattern {
    enum pattern_kind kind;
    int64_t low, high;     /* inclusive range of matching integers */
    struct word string;    /* contents of a bulk string or regex */
    struct bytes text;     /* variable name, status, error or failure, without its prefix character */
    struct pattern *items; /* elements of an array, set or map */
    size_t count;          /* number of elements in `items` */
    bool has_more;         /* true if a trailing `...` allows additional elements */
    struct bytes source;   /* original text of the pattern in the scenario */
};

/* Parses the cursor's remaining text as a single pattern and adds any new variables to cursor->names. If
 * cursor->names is NULL, variables, regular expressions and `...` are not supported. */
bool pattern_parse(struct pattern *pattern, struct cursor *cursor);

/* Appends the RESP encoding of a pattern. Fails if the pattern is not a literal value. */
bool pattern_to_reply(const struct pattern *pattern, struct cursor *cursor, struct buffer *out);

/* Like bytes_match, but first expands variables in the regex. If `vars` is NULL, a dummy value is used.
 * Never matches if the subject or the regex contains a NUL. */
bool regex_matches(const struct word *regex, const struct vars *vars, struct bytes subject,
                   char error[REGEX_ERROR_SIZE]);

#endif
