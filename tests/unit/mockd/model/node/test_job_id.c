/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/job_id.h"
#include "tests/support/test.h"

enum { TTL_DIGITS = 4, TTL_OFFSET = JOB_ID_SIZE - TTL_DIGITS, ANY_TTL_S = 1000 };

static const struct node_id creator = {"6b12a1d5aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"};

static struct job_id new_job_id(int64_t ttl_s, bool at_most_once)
{
    struct rng rng = rng_derive_stream(1, "test", 0);

    return job_id_new(&rng, &creator, ttl_s, at_most_once);
}

/* The field is the TTL in minutes, in hexadecimal. Its lowest bit is 1 for at-least-once delivery (§4). */
TEST_NO_FIXTURE(ttl_field_encodes_minutes_and_delivery_mode)
{
    static const struct {
        int64_t ttl_s;
        const char *at_least_once;
        const char *at_most_once;
    } rows[] = {
        {1, "0001", "0000"},          {59, "0001", "0000"},    {119, "0001", "0000"},
        {120, "0003", "0002"},        {1000, "0011", "0010"},  {180, "0003", "0002"},
        {3000, "0033", "0032"},       {86400, "05a1", "05a0"}, {4000000, "ffff", "fffe"},
        {4294967236, "0001", "0000"}, /* wraps around to -60 s (S-04) */
    };

    FOR_EACH_ROW (i, rows) {
        struct job_id retried = new_job_id(rows[i].ttl_s, false);
        struct job_id once = new_job_id(rows[i].ttl_s, true);

        assert_memory_equal(retried.text + TTL_OFFSET, rows[i].at_least_once, TTL_DIGITS);
        assert_memory_equal(once.text + TTL_OFFSET, rows[i].at_most_once, TTL_DIGITS);
        assert_true(job_id_is_at_least_once(&retried));
        assert_false(job_id_is_at_least_once(&once));
    }
}

TEST_NO_FIXTURE(id_starts_with_creator_prefix)
{
    struct job_id id = new_job_id(ANY_TTL_S, false);

    assert_memory_equal(id.text, "D-6b12a1d5-", strlen("D-6b12a1d5-"));
    assert_int_equal(id.text[TTL_OFFSET - 1], '-');
}

static int base64_value(char c)
{
    const char *alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

    return (int)(strchr(alphabet, c) - alphabet);
}

/* As in Disque, the last digit of a group and the first digit of the next come from the same random byte.
 * They encode its low and high six bits respectively, so they have its middle four bits in common (S-03). */
TEST_NO_FIXTURE(adjacent_base64_groups_share_four_bits)
{
    enum { SAMPLES = 50, GROUP_SIZE = 4 };
    struct rng rng = rng_derive_stream(9, "test", 0);

    for (int i = 0; i < SAMPLES; i++) {
        struct job_id id = job_id_new(&rng, &creator, ANY_TTL_S, false);
        const char *digits = id.text + JOB_ID_RANDOM_OFFSET;

        for (int boundary = GROUP_SIZE; boundary < JOB_ID_RANDOM_SIZE; boundary += GROUP_SIZE)
            assert_int_equal(base64_value(digits[boundary - 1]) >> 2, base64_value(digits[boundary]) & 0xf);
    }
}

TEST_NO_FIXTURE(parses_example_from_specification)
{
    struct job_id id;

    assert_true(job_id_parse(bytes_of("D-6b12a1d5-Mp5uLrTREerhoXq+/hbaWnFW-0011"), &id));
    assert_int_equal(job_id_ttl_minutes(&id), 0x0011);
    assert_true(job_id_is_at_least_once(&id));
}

TEST_NO_FIXTURE(parse_accepts_uppercase_ttl)
{
    struct job_id id;

    assert_true(job_id_parse(bytes_of("D-6b12a1d5-Mp5uLrTREerhoXq+/hbaWnFW-0A5F"), &id));
    assert_int_equal(job_id_ttl_minutes(&id), 0x0a5f);
    assert_true(job_id_parse(bytes_of("D-6b12a1d5-Mp5uLrTREerhoXq+/hbaWnFW-000A"), &id));
    assert_false(job_id_is_at_least_once(&id));
}

TEST_NO_FIXTURE(job_id_parser_checks_only_length_prefix_and_dashes)
{
    struct job_id id;

    assert_true(job_id_parse(bytes_of("D-zzzzzzzz-!!!!!!!!!!!!!!!!!!!!!!!!-zzzz"), &id));
    assert_int_equal(job_id_ttl_minutes(&id), 0);
    assert_false(job_id_parse(bytes_of("d-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1"), &id));
    assert_false(job_id_parse(bytes_of("D_00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1"), &id));
    assert_false(job_id_parse(bytes_of("D-00000000_AAAAAAAAAAAAAAAAAAAAAAAA-05a1"), &id));
    assert_false(job_id_parse(bytes_of("D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA_05a1"), &id));
    assert_false(job_id_parse(bytes_of("D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a"), &id));
    assert_false(job_id_parse(bytes_of("D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a11"), &id));
    assert_false(job_id_parse(bytes_of(""), &id));
}

static struct node_id new_salted_id(uint64_t salt)
{
    struct rng rng = rng_derive_stream(1, "test", 0);
    struct node_id id = node_id_new_salted(&rng, salt);

    assert_int_equal(strspn(id.text, "0123456789abcdef"), NODE_ID_SIZE);
    return id;
}

/* A salt makes node IDs differ between clusters with the same seed, but preserves a recognizable prefix. */
TEST_NO_FIXTURE(nonzero_salt_changes_node_id_except_prefix)
{
    enum { PREFIX_SIZE = 3, SAMPLE_SIZE = 8 };
    struct rng same_rng = rng_derive_stream(1, "test", 0);
    struct node_id unsalted = node_id_new(&same_rng);
    struct node_id salt_0 = new_salted_id(0);
    struct node_id salt_1 = new_salted_id(1);
    struct node_id salt_2 = new_salted_id(2);

    assert_string_equal(salt_0.text, unsalted.text);
    assert_memory_equal(salt_1.text, unsalted.text, PREFIX_SIZE);
    assert_memory_equal(salt_2.text, unsalted.text, PREFIX_SIZE);
    assert_memory_not_equal(salt_1.text + PREFIX_SIZE, unsalted.text + PREFIX_SIZE, SAMPLE_SIZE);
    assert_memory_not_equal(salt_2.text + PREFIX_SIZE, salt_1.text + PREFIX_SIZE, SAMPLE_SIZE);
}

RUN_TESTS
