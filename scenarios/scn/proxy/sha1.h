/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_SHA1_H
#define SCN_PROXY_SHA1_H

#include "mockd/base/bytes.h"

enum { SHA1_TEXT_SIZE = 41 };

/* Writes the SHA-1 (RFC 3174) of the bytes as 40 hexadecimal digits and a NUL: by this name Redis runs a
 * script. */
void sha1_write(struct bytes bytes, char text[SHA1_TEXT_SIZE]);

#endif
