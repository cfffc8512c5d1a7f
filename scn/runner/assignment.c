/* SPDX-License-Identifier: MIT */
#include "scn/runner/assignment.h"

#include "mockd/base/bytes.h"

#include <stdint.h>
#include <stdlib.h>

#define NO_ITEM SIZE_MAX

static void assign(struct assignment *assignment, size_t item, size_t element)
{
    assignment->elements[item] = element;
    assignment->owners[element] = item;
}

/* Starts a search in which the items before `first_movable` keep their elements. */
static void start_search(struct assignment *assignment, size_t first_movable)
{
    for (size_t element = 0; element < assignment->element_count; element++)
        assignment->is_visited[element] = assignment->owners[element] < first_movable;
}

static bool place_item(struct assignment *assignment, size_t item);

/* Gives `element` to `item` if it fits, and if any owner that it has can move to another element. */
static bool take_element(struct assignment *assignment, size_t item, size_t element)
{
    size_t owner = assignment->owners[element];

    if (assignment->is_visited[element] || !assignment->fits(assignment->ctx, item, element))
        return false;

    assignment->is_visited[element] = true;
    if (owner != NO_ITEM && !place_item(assignment, owner))
        return false;

    assign(assignment, item, element);
    return true;
}

/* Finds an element for `item`, moving other items if necessary. A failure changes no item's element. */
static bool place_item(struct assignment *assignment, size_t item)
{
    /* Trying the free elements first keeps the chain of moves short. */
    for (size_t element = 0; element < assignment->element_count; element++) {
        if (assignment->owners[element] == NO_ITEM && take_element(assignment, item, element))
            return true;
    }

    for (size_t element = 0; element < assignment->element_count; element++) {
        if (assignment->owners[element] != NO_ITEM && take_element(assignment, item, element))
            return true;
    }
    return false;
}

bool assignment_find(struct assignment *assignment)
{
    assignment->elements = xcalloc(assignment->item_count, sizeof(*assignment->elements));
    assignment->owners = xcalloc(assignment->element_count, sizeof(*assignment->owners));
    assignment->is_visited = xcalloc(assignment->element_count, sizeof(*assignment->is_visited));
    for (size_t element = 0; element < assignment->element_count; element++)
        assignment->owners[element] = NO_ITEM;

    for (size_t item = 0; item < assignment->item_count; item++) {
        start_search(assignment, 0);
        if (!place_item(assignment, item))
            return false;
    }
    return true;
}

void assignment_minimize(struct assignment *assignment)
{
    for (size_t item = 0; item < assignment->item_count; item++) {
        size_t current = assignment->elements[item];
        size_t element = 0;

        assignment->owners[current] = NO_ITEM;
        start_search(assignment, item);

        while (element < current && !take_element(assignment, item, element))
            element++;
        assign(assignment, item, element);
    }
}

void assignment_fini(struct assignment *assignment)
{
    free(assignment->elements);
    free(assignment->owners);
    free(assignment->is_visited);
}
