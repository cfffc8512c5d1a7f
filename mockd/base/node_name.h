/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_NODE_NAME_H
#define MOCKD_BASE_NODE_NAME_H

#include "mockd/base/bytes.h"

/* The nodes of a cluster have the names A to Z, AA, AB and so on. */

enum { NODE_NAME_SIZE = 8 }; /* with the NUL */

/* Writes the name of the node with this index, from 0. */
void node_name_format(int index, char name[NODE_NAME_SIZE]);

/* Returns the index of a name, in upper or lower case; -1 if it is no name; INT_MAX if it is too long. */
int node_name_parse(struct bytes name);

#endif
