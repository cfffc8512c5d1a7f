/* SPDX-License-Identifier: MIT */
#include "tests/support/replies.h"

enum { NODE_ID_LENGTH = 40 };

const char *node_id_of(char letter)
{
    return repeated(formatted("%c", letter), NODE_ID_LENGTH);
}

const char *resp_bulk(const char *text)
{
    return formatted("$%zu\r\n%s\r\n", strlen(text), text);
}

const char *resp_array(const char *const *elements)
{
    const char *joined = "";
    int count;

    for (count = 0; elements[count] != NULL; count++)
        joined = formatted("%s%s", joined, elements[count]);
    return formatted("*%d\r\n%s", count, joined);
}

const char *job_row(const char *queue, const char *id, const char *body)
{
    return RESP_ARRAY(resp_bulk(queue), resp_bulk(id), resp_bulk(body));
}

const char *hello_row(char letter, const char *host, const char *port, const char *priority)
{
    return RESP_ARRAY(resp_bulk(node_id_of(letter)), resp_bulk(host), resp_bulk(port), resp_bulk(priority));
}
