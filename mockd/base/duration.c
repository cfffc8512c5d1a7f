/* SPDX-License-Identifier: MIT */
#include "mockd/base/duration.h"

#include "mockd/base/time_units.h"

#include <inttypes.h>

static const struct {
    const char *name;
    int64_t us;
} units[] = {
    {"d", DAY_US}, {"h", HOUR_US}, {"m", MINUTE_US}, {"s", SECOND_US}, {"ms", 1000}, {"us", 1},
};

bool duration_parse(struct bytes text, int64_t *duration_us)
{
    struct bytes digits = {text.data, 0};
    struct bytes unit;
    int64_t number;

    while (digits.size < text.size && is_digit(text.data[digits.size]))
        digits.size++;
    if (digits.size == 0 || !bytes_to_integer(digits, &number))
        return false;

    unit = bytes_skip_prefix(text, digits.size);
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        if (!bytes_equal_text(unit, units[i].name))
            continue;
        if (number > DURATION_MAX_US / units[i].us)
            return false;
        *duration_us = number * units[i].us;
        return true;
    }
    return false;
}

void duration_print(int64_t duration_us, struct buffer *out)
{
    size_t i = 0;

    if (duration_us == 0) {
        buffer_add_text(out, "0ms");
        return;
    }

    /* The units are in descending order, and the last one divides every duration. */
    while (duration_us % units[i].us != 0)
        i++;
    buffer_printf(out, "%" PRId64 "%s", duration_us / units[i].us, units[i].name);
}
