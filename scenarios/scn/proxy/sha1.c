/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/sha1.h"

#include <stdio.h>

enum { BLOCK = 64 };

static uint32_t rotate_left(uint32_t value, int bits)
{
    return value << bits | value >> (32 - bits);
}

static void sha1_process_block(uint32_t state[5], const unsigned char *block)
{
    static const uint32_t constants[] = {0x5a827999, 0x6ed9eba1, 0x8f1bbcdc, 0xca62c1d6};
    uint32_t words[80], a = state[0], b = state[1], c = state[2], d = state[3], e = state[4];

    for (int i = 0; i < 16; i++)
        words[i] = (uint32_t)block[4 * i] << 24 | (uint32_t)block[4 * i + 1] << 16 |
                   (uint32_t)block[4 * i + 2] << 8 | block[4 * i + 3];
    for (int i = 16; i < 80; i++)
        words[i] = rotate_left(words[i - 3] ^ words[i - 8] ^ words[i - 14] ^ words[i - 16], 1);
    for (int i = 0; i < 80; i++) {
        uint32_t mix = i < 20              ? (b & c) | (~b & d)
                       : i >= 40 && i < 60 ? (b & c) | (b & d) | (c & d)
                                           : b ^ c ^ d;
        uint32_t next = rotate_left(a, 5) + mix + e + words[i] + constants[i / 20];

        e = d;
        d = c;
        c = rotate_left(b, 30);
        b = a;
        a = next;
    }
    state[0] += a;
    state[1] += b;
    state[2] += c;
    state[3] += d;
    state[4] += e;
}

void sha1_hex(struct bytes bytes, char text[SHA1_TEXT_SIZE])
{
    uint32_t state[5] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0};
    uint64_t bits = (uint64_t)bytes.size * 8;
    unsigned char last[2 * BLOCK] = {0};
    size_t rest = bytes.size % BLOCK, end = rest + 9 > BLOCK ? 2 * BLOCK : BLOCK;

    for (size_t at = 0; at + BLOCK <= bytes.size; at += BLOCK)
        sha1_process_block(state, (const unsigned char *)bytes.data + at);
    if (rest > 0)
        memcpy(last, bytes.data + bytes.size - rest, rest);
    last[rest] = 0x80;
    for (size_t i = 0; i < 8; i++)
        last[end - 1 - i] = (unsigned char)(bits >> (8 * i));
    for (size_t at = 0; at < end; at += BLOCK)
        sha1_process_block(state, last + at);
    for (int i = 0; i < 5; i++)
        snprintf(text + 8 * i, 9, "%08x", state[i]);
}
