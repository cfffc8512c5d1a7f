/* SPDX-License-Identifier: MIT */
#include "mockd/node/job_id.h"

#include <stdio.h>

/* Byte offsets of the fields in a job ID. */
enum { PREFIX_OFFSET = 2, RANDOM_OFFSET = 11, TTL_OFFSET = 36 };

enum { RANDOM_GROUPS = 6, MAX_MINUTES = 65535 };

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
    struct node_id id = node_id_new(rng), unique;
    struct rng salted;

    if (salt == 0)
        return id;
    salted = rng_derive_stream(salt, id.text, 0);
    unique = node_id_new(&salted);
    memcpy(unique.text, id.text, UNSALTED_CHARS);
    return unique;
}

/* Generates a job ID. Disque stores the TTL in a 32-bit int, so large values wrap around (S-04). */
struct job_id job_id_new(struct rng *rng, const struct node_id *creator, int64_t ttl_s, bool at_most_once)
{
    static const char digits[] = "0123456789abcdef";
    static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    int32_t ttl_minutes = (int32_t)ttl_s / 60;
    unsigned minutes = ttl_minutes > MAX_MINUTES ? MAX_MINUTES : ttl_minutes < 0 ? 1 : (unsigned)ttl_minutes;
    unsigned char entropy[3 * RANDOM_GROUPS + 1];
    uint64_t words[3];
    struct job_id id;
    char *text = id.text + RANDOM_OFFSET;

    minutes = at_most_once ? minutes & ~1u : minutes | 1u;
    memcpy(id.text, "D-", PREFIX_OFFSET);
    memcpy(id.text + PREFIX_OFFSET, creator->text, NODE_PREFIX_SIZE);
    id.text[RANDOM_OFFSET - 1] = '-';
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        words[i] = rng_next(rng);
    memcpy(entropy, words, sizeof(entropy));
    /* This encoding is not quite base64. As in Disque, the fourth character of each group comes from the
     * first byte of the next group (S-03). */
    for (const unsigned char *group = entropy; group < entropy + sizeof(entropy) - 1; group += 3) {
        *text++ = alphabet[group[0] >> 2];
        *text++ = alphabet[(group[0] << 4 | group[1] >> 4) & 63];
        *text++ = alphabet[(group[1] << 2 | group[2] >> 6) & 63];
        *text++ = alphabet[group[3] & 63];
    }
    id.text[TTL_OFFSET - 1] = '-';
    for (int i = 0; i < 4; i++)
        id.text[TTL_OFFSET + i] = digits[minutes >> (12 - 4 * i) & 15];
    return id;
}

bool job_id_parse(struct bytes bytes, struct job_id *id)
{
    if (bytes.size != JOB_ID_SIZE || bytes.data[0] != 'D' || bytes.data[1] != '-' ||
        bytes.data[RANDOM_OFFSET - 1] != '-' || bytes.data[TTL_OFFSET - 1] != '-')
        return false;
    memcpy(id->text, bytes.data, JOB_ID_SIZE);
    return true;
}

unsigned job_id_ttl_minutes(const struct job_id *id)
{
    unsigned minutes = 0;

    for (int i = TTL_OFFSET; i < JOB_ID_SIZE; i++) {
        int digit = hex_digit_value(id->text[i]);

        minutes = minutes << 4 | (digit > 0 ? (unsigned)digit : 0);
    }
    return minutes;
}

bool job_id_is_at_least_once(const struct job_id *id)
{
    return (job_id_ttl_minutes(id) & 1) != 0;
}
