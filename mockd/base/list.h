/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_LIST_H
#define MOCKD_BASE_LIST_H

#include <stddef.h>

/* Converts a pointer to a member into a pointer to the enclosing struct. */
#define container_of(pointer, type, member) ((type *)(void *)((char *)(pointer) - offsetof(type, member)))

/* An intrusive, circular, doubly linked list with a sentinel head node. An unlinked node points to itself, as
 * does the head of an empty list. */
struct list_node {
    struct list_node *next;
    struct list_node *prev;
};

#define LIST_FOR_EACH(type, item, head, member)                                                              \
    for (type *item = container_of((head)->next, type, member); &item->member != (head);                     \
         item = container_of(item->member.next, type, member))

#define LIST_FOR_EACH_REVERSE(type, item, head, member)                                                      \
    for (type *item = container_of((head)->prev, type, member); &item->member != (head);                     \
         item = container_of(item->member.prev, type, member))

/* Like LIST_FOR_EACH, but the loop body may remove the current item. */
#define LIST_FOR_EACH_SAFE(type, item, head, member)                                                         \
    for (type *item = container_of((head)->next, type, member),                                              \
              *item##_next = container_of(item->member.next, type, member);                                  \
         &item->member != (head);                                                                            \
         item = item##_next, item##_next = container_of(item->member.next, type, member))

static inline void list_init(struct list_node *head)
{
    head->next = head->prev = head;
}

static inline bool list_is_empty(const struct list_node *head)
{
    return head->next == head;
}

static inline void list_append(struct list_node *head, struct list_node *node)
{
    node->prev = head->prev;
    node->next = head;
    head->prev->next = node;
    head->prev = node;
}

static inline void list_prepend(struct list_node *head, struct list_node *node)
{
    list_append(head->next, node);
}

/* Unlinks `node` from its list. Does nothing if the node is already unlinked. */
static inline void list_remove(struct list_node *node)
{
    node->prev->next = node->next;
    node->next->prev = node->prev;
    list_init(node);
}

/* Initializes `to` and moves all items into it, leaving `from` empty. */
static inline void list_move_all(struct list_node *to, struct list_node *from)
{
    list_init(to);
    if (list_is_empty(from))
        return;

    /* Link `to` into the ring next to the old head, so that it takes over when that head is removed. */
    list_append(from, to);
    list_remove(from);
}

#endif
