/* SPDX-License-Identifier: MIT */
#include "mockd/node/job_id.h"
#include "tests/support/test.h"

static const struct node_id creator = {"6b12a1d5aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"};

static struct job_id new_job_id(int64_t ttl_s, bool at_most_once)
{
    struct rng rng = rng_derive_stream(1, "test", 0);

    return job_id_new(&rng, &creator, ttl_s, at_most_once);
}

/* The expected values come from the table in §4. */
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

        assert_memory_equal(retried.text + 36, rows[i].at_least_once, 4);
        assert_memory_equal(once.text + 36, rows[i].at_most_once, 4);
        assert_true(job_id_is_at_least_once(&retried));
        assert_false(job_id_is_at_least_once(&once));
    }
}

TEST_NO_FIXTURE(id_starts_with_creator_prefix)
{
    struct job_id id = new_job_id(1000, false);

    assert_memory_equal(id.text, "D-6b12a1d5-", 11);
    assert_int_equal(id.text[35], '-');
}

static int base64_value(char c)
{
    const char *alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

    return (int)(strchr(alphabet, c) - alphabet);
}

/* Bits 2-5 of a base64 group's fourth character repeat the low bits of the next group's first byte (S-03). */
TEST_NO_FIXTURE(adjacent_base64_groups_share_four_bits)
{
    struct rng rng = rng_derive_stream(9, "test", 0);

    for (int n = 0; n < 50; n++) {
        struct job_id id = job_id_new(&rng, &creator, 1000, false);

        for (int group = 0; group < 5; group++) {
            int fourth = base64_value(id.text[11 + 4 * group + 3]);
            int next = base64_value(id.text[11 + 4 * group + 4]);

            assert_int_equal(fourth >> 2, next & 15);
        }
    }
}

TEST_NO_FIXTURE(parses_example_from_specification)
{
    struct job_id id;

    assert_true(job_id_parse(bytes_of("D-6b12a1d5-Mp5uLrTREerhoXq+/hbaWnFW-0011"), &id));
    assert_int_equal(job_id_ttl_minutes(&id), 17);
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

/* A salt makes node IDs differ between clusters with the same seed, but preserves a recognizable prefix. */
TEST_NO_FIXTURE(salt_changes_node_id_except_prefix)
{
    struct node_id ids[3];

    for (uint64_t salt = 0; salt < ARRAY_LEN(ids); salt++) {
        struct rng rng = rng_derive_stream(1, "test", 0), same = rng;
        struct node_id seeded = node_id_new(&same);

        ids[salt] = node_id_new_salted(&rng, salt);
        assert_memory_equal(ids[salt].text, seeded.text, salt == 0 ? NODE_ID_SIZE : 3);
        assert_int_equal(strspn(ids[salt].text, "0123456789abcdef"), NODE_ID_SIZE);
    }
    assert_memory_not_equal(ids[0].text + 3, ids[1].text + 3, 8);
    assert_memory_not_equal(ids[1].text + 3, ids[2].text + 3, 8);
}

RUN_TESTS
