/* SPDX-License-Identifier: MIT */
#include "scn/base/tcp_counters.h"

#include "mockd/base/bytes.h"
#include "mockd/host/os/cli.h"

#include <stdlib.h>

struct tcp_counters tcp_counters_read(void)
{
    struct tcp_counters counters = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    cli_read_file("/proc/net/snmp", &text);

    /* Each protocol has a line of names and a line of values, which both start with a label such as "Tcp:".
     */
    for (struct bytes rest = buffer_bytes(&text); rest.size > 0;) {
        struct bytes names = bytes_next_token(&rest, '\n');
        struct bytes values = bytes_next_token(&rest, '\n');

        while (names.size > 0 && values.size > 0) {
            struct bytes name = bytes_next_token(&names, ' ');
            struct bytes value = bytes_next_token(&values, ' ');

            if (bytes_equal_text(name, "ActiveOpens"))
                counters.attempts = strtoull(value.data, NULL, 10);
            else if (bytes_equal_text(name, "AttemptFails"))
                counters.failures = strtoull(value.data, NULL, 10);
        }
    }

    return counters;
}
