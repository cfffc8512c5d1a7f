/* SPDX-License-Identifier: MIT */
#include "tests/support/protocol.h"

#include "mockd/model/node/job_id.h"

const char *format_request_row(struct request_row row)
{
    return formatted("[\"conn\", %d, \"opened-after\", %d, \"node\", \"%s\", \"command\", \"%s\", "
                     "\"fault\", \"%s\", \"found-job\", 0, \"probed-after\", -1, \"queue\", \"%s\", "
                     "\"digest\", \"\", \"follows-redelivery\", 0, \"service\", \"\"]",
                     row.conn, row.opened_after, row.node, row.command, row.fault != NULL ? row.fault : "",
                     row.queue != NULL ? row.queue : "");
}

const char *encode_request(const char *const *words)
{
    const char *bulks = "";
    int count;

    for (count = 0; words[count] != NULL; count++)
        bulks = formatted("%s$%zu\r\n%s\r\n", bulks, strlen(words[count]), words[count]);
    return formatted("*%d\r\n%s", count, bulks);
}

const char *join_rows(const char *const *rows)
{
    const char *joined = rows[0];

    for (int i = 1; rows[i] != NULL; i++)
        joined = formatted("%s, %s", joined, rows[i]);
    return formatted("[%s]", joined);
}

const char *parse_added_id(const char *reply)
{
    assert_starts_with(reply, "+D-");
    return text_after(reply, "+");
}

const char *parse_fetched_id(const char *reply)
{
    assert_contains(reply, "D-");
    return formatted("%.*s", JOB_ID_SIZE, strstr(reply, "D-"));
}
