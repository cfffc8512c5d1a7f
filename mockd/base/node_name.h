/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_NODE_NAME_H
#define MOCKD_BASE_NODE_NAME_H

#include "mockd/base/bytes.h"

/* Cluster nodes are named like spreadsheet columns: A to Z, then AA, AB and so on. */

enum { NODE_NAME_SIZE = 8 }; /* includes the terminating NUL */

void node_name_format(int index, char name[NODE_NAME_SIZE]);

/* Returns the index for a case-insensitive name, -1 if the name is invalid, or INT_MAX if it is too long. */
int node_name_parse(struct bytes name);

#endif
