/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_SHA1_H
#define SCN_PROXY_SHA1_H

#include "mockd/base/bytes.h"

enum { SHA1_TEXT_SIZE = 41 };

/* Writes the SHA-1 digest (RFC 3174) of `bytes` to `text` as 40 hex digits and a terminating NUL. Redis
 * identifies scripts by this digest. */
void sha1_hex(struct bytes bytes, char text[SHA1_TEXT_SIZE]);

#endif
