/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/job_id.h"

#include <stdio.h>

/* Byte offsets of the node prefix and the TTL in a job ID. */
enum { PREFIX_OFFSET = 2, TTL_OFFSET = 36 };

enum { RANDOM_GROUPS = JOB_ID_RANDOM_SIZE / 4, MAX_MINUTES = 65535 };

struct node_id node_id_new(struct rng *rng)
{
    struct node_id id;

    for (size_t i = 0; i < NODE_ID_SIZE; i += 2)
        snprintf(id.text + i, 3, "%02x", (unsigned)(rng_next(rng) >> 56));
    return id;
}

struct node_id node_id_new_salted(struct rng *rng, uint64_t salt)
{
    enum { UNSALTED_CHARS = 3 };
    struct node_id id = node_id_new(rng);
    struct node_id unique;
    struct rng salted;

    if (salt == 0)
        return id;

    salted = rng_derive_stream(salt, id.text, 0);
    unique = node_id_new(&salted);
    memcpy(unique.text, id.text, UNSALTED_CHARS);
    return unique;
}

/* Writes JOB_ID_RANDOM_SIZE random characters to `text`, four for every three random bytes. */
static void write_random_field(char *text, struct rng *rng)
{
    static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    unsigned char entropy[3 * RANDOM_GROUPS + 1];
    uint64_t words[3];

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        words[i] = rng_next(rng);
    memcpy(entropy, words, sizeof(entropy));

    /* This encoding is not quite base64. As in Disque, the fourth character of each group comes from the
     * first byte of the next group (S-03). */
    for (size_t i = 0; i < RANDOM_GROUPS; i++) {
        const unsigned char *group = &entropy[3 * i];

        *text++ = alphabet[group[0] >> 2];
        *text++ = alphabet[(group[0] << 4 | group[1] >> 4) & 63];
        *text++ = alphabet[(group[1] << 2 | group[2] >> 6) & 63];
        *text++ = alphabet[group[3] & 63];
    }
}

/* Writes the TTL in minutes to `text` as four hexadecimal digits (§4). */
static void write_ttl_field(char *text, int64_t ttl_s, bool at_most_once)
{
    static const char digits[] = "0123456789abcdef";
    /* Disque stores the TTL in a 32-bit int, so large values wrap around (S-04). */
    int32_t minutes = (int32_t)ttl_s / 60;

    if (minutes > MAX_MINUTES)
        minutes = MAX_MINUTES;
    if (minutes < 0)
        minutes = 1;

    /* The lowest bit records the delivery guarantee. */
    if (at_most_once)
        minutes &= ~1;
    else
        minutes |= 1;

    for (int shift = 12; shift >= 0; shift -= 4)
        *text++ = digits[(minutes >> shift) & 0xf];
}

struct job_id job_id_new(struct rng *rng, const struct node_id *creator, int64_t ttl_s, bool at_most_once)
{
    struct job_id id;

    memcpy(id.text, "D-", PREFIX_OFFSET);
    memcpy(id.text + PREFIX_OFFSET, creator->text, NODE_PREFIX_SIZE);
    id.text[JOB_ID_RANDOM_OFFSET - 1] = '-';
    write_random_field(id.text + JOB_ID_RANDOM_OFFSET, rng);
    id.text[TTL_OFFSET - 1] = '-';
    write_ttl_field(id.text + TTL_OFFSET, ttl_s, at_most_once);
    return id;
}

bool job_id_parse(struct bytes bytes, struct job_id *id)
{
    if (bytes.size != JOB_ID_SIZE || !bytes_has_prefix(bytes, "D-"))
        return false;
    if (bytes.data[JOB_ID_RANDOM_OFFSET - 1] != '-' || bytes.data[TTL_OFFSET - 1] != '-')
        return false;

    memcpy(id->text, bytes.data, JOB_ID_SIZE);
    return true;
}

bool job_id_find_next(struct bytes *text, struct job_id *id)
{
    for (size_t i = 0; i + JOB_ID_SIZE <= text->size; i++) {
        if (text->data[i] == 'D' && job_id_parse((struct bytes){text->data + i, JOB_ID_SIZE}, id)) {
            *text = bytes_skip_prefix(*text, i + JOB_ID_SIZE);
            return true;
        }
    }
    return false;
}

unsigned job_id_ttl_minutes(const struct job_id *id)
{
    unsigned minutes = 0;

    for (int i = TTL_OFFSET; i < JOB_ID_SIZE; i++) {
        int digit = hex_digit_value(id->text[i]);

        if (digit < 0)
            digit = 0;
        minutes = minutes * 16 + (unsigned)digit;
    }
    return minutes;
}

bool job_id_is_at_least_once(const struct job_id *id)
{
    return (job_id_ttl_minutes(id) & 1) != 0;
}
