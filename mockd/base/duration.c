/* SPDX-License-Identifier: MIT */
#include "mockd/base/duration.h"

#include <inttypes.h>

#define DAY_US          INT64_C(86400000000)
#define DURATION_MAX_US (36500 * DAY_US)

static const struct {
    const char *name;
    int64_t us;
} units[] = {
    {"d", DAY_US}, {"h", INT64_C(3600000000)}, {"m", 60000000}, {"s", 1000000}, {"ms", 1000}, {"us", 1},
};

bool duration_parse(struct bytes text, int64_t *duration_us)
{
    size_t digits = 0;
    int64_t number;

    while (digits < text.size && is_digit(text.data[digits]))
        digits++;
    if (digits == 0 || !bytes_to_integer((struct bytes){text.data, digits}, &number))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        if (!bytes_equal_text(bytes_skip_prefix(text, digits), units[i].name))
            continue;
        *duration_us = number <= DURATION_MAX_US / units[i].us ? number * units[i].us : 0;
        return number <= DURATION_MAX_US / units[i].us;
    }
    return false;
}

void duration_print(int64_t duration_us, struct buffer *out)
{
    size_t i = 0;

    while (duration_us % units[i].us != 0 || (duration_us == 0 && units[i].us > 1000))
        i++;
    buffer_printf(out, "%" PRId64 "%s", duration_us / units[i].us, units[i].name);
}
