/* SPDX-License-Identifier: MIT */
#include "mockd/base/node_name.h"

#include <ctype.h>

void node_name_format(int index, char name[NODE_NAME_SIZE])
{
    char *at = name + NODE_NAME_SIZE - 1;
    size_t size = 1;

    *at = '\0';
    for (int rest = index + 1; rest > 0; rest = (rest - 1) / 26, size++)
        *--at = (char)('A' + (rest - 1) % 26);
    memmove(name, at, size);
}

int node_name_parse(struct bytes name)
{
    int index = 0;

    for (size_t i = 0; i < name.size; i++) {
        if (!isalpha((unsigned char)name.data[i]))
            return -1;
        if (i < NODE_NAME_SIZE - 2)
            index = index * 26 + toupper((unsigned char)name.data[i]) - 'A' + 1;
    }
    return name.size < NODE_NAME_SIZE - 1 ? index - 1 : INT_MAX;
}
