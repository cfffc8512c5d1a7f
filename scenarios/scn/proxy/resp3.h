/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_RESP3_H
#define SCN_PROXY_RESP3_H

#include "mockd/base/bytes.h"

/* Replies of Redis, in version 2 or 3 of its protocol. */

/* How much of a reply was read. All zero: nothing. */
struct resp3_reader {
    size_t at;
    int64_t missing; /* how many elements are missing, once the first was read */
};

/* Returns the size of the first reply in the bytes; 0 if it is not complete. Then call it again with the same
 * bytes and more: it goes on where it stopped. */
size_t resp3_read(struct resp3_reader *reader, struct bytes bytes);

/* Writes a whole reply to `version2`, as version 2 says it. Cuts strings that are longer than `max` bytes. */
void resp3_convert(struct bytes reply, size_t max, struct buffer *version2);

#endif
