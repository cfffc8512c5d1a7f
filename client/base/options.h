/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_OPTIONS_H
#define DISQ_BASE_OPTIONS_H

/* A client's own copy of its options, with the URL parsed and the defaults filled in. */

#include "client/base/error.h"

#include <inttypes.h>
#include <string.h>

/* The longest timeout that is accepted, 31 years. Adding it to a time in microseconds does not overflow. */
#define DISQ_TIMEOUT_MAX_MS INT64_C(1000000000000)

struct disq_settings {
    struct disq_options options; /* .nodes is a list of addresses. .env is NULL. .password and .name
                                    are not copied: disq_new formats them into commands */
    char *text;                  /* .nodes, and the password in a URL */
    struct disq_env env;
};

/* 0; or DISQ_INVALID or DISQ_NO_MEMORY, and there is nothing to free. `why` is for disq_explain. */
int disq_settings_init(struct disq_settings *settings, const struct disq_options *options, char *why);

void disq_settings_fini(struct disq_settings *settings);

/* The pause after this many failures in a row, partly random. */
int64_t disq_settings_backoff_us(const struct disq_settings *settings, unsigned failures);

/* Copies the next address of a list to `address`, which has room for DISQ_ADDRESS_SIZE bytes; "" if it is
 * empty or too long. Returns the rest of the list, or NULL if there was no address. */
const char *disq_address_next(const char *list, char *address);

/* A number in a struct of options. */
struct disq_number {
    const char *name;
    size_t offset;
    int64_t min;
    int64_t max;
    int64_t default_value; /* replaces 0 */
};

/* Replaces 0 with the default, and -1 with 0. False if the number is out of range; `why` then says so. */
bool disq_number_complete(const struct disq_number *number, void *options, char *why);

/* `number`, doubled this many times but at most `max`. */
int64_t disq_doubled(int64_t number, int64_t times, int64_t max);

static inline int64_t disq_min(int64_t one, int64_t other)
{
    return one < other ? one : other;
}

static inline bool disq_is_within(int64_t number, int64_t min, int64_t max)
{
    return number >= min && number <= max;
}

/* The same for an argument. If it is out of range, `why` says so. */
static inline bool disq_check_number(char *why, const char *name, int64_t number, int64_t min, int64_t max)
{
    return disq_is_within(number, min, max) ||
           disq_explain(why, DISQ_INVALID, "%s must be from %" PRId64 " to %" PRId64 ", got %" PRId64, name,
                        min, max, number) == 0;
}

/* False if a field in `reserved` is set: it may be one of a later version, and would have no effect. */
#define DISQ_CHECK_RESERVED(why, options)                                                                    \
    disq_check_reserved(why, (options)->reserved, sizeof((options)->reserved))

static inline bool disq_check_reserved(char *why, const void *reserved, size_t size)
{
    static const int64_t zeros[8];

    return memcmp(reserved, zeros, size) == 0 ||
           disq_explain(
               why, DISQ_INVALID,
               "reserved is not 0: the struct was not set to zero, or libdisq is older than disq.h") == 0;
}

#endif
