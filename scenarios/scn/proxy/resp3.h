/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_RESP3_H
#define SCN_PROXY_RESP3_H

#include "mockd/base/bytes.h"

/* Framing and conversion of Redis replies in RESP2 or RESP3. */

/* Scan position within a partially received reply. Must be zero-initialized. */
struct resp3_reader {
    size_t at;
    int64_t missing; /* number of elements still needed to complete the reply */
};

/* Returns the size of the first reply in `bytes`, or 0 if the reply is incomplete. In that case, call again
 * with more data appended, and the scan resumes where it stopped. */
size_t resp3_scan_reply(struct resp3_reader *reader, struct bytes bytes);

/* Converts a complete reply to RESP2, overwriting `resp2`. Truncates bulk strings to `max` bytes. */
void resp3_convert(struct bytes reply, size_t max, struct buffer *resp2);

#endif
