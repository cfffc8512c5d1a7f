/* SPDX-License-Identifier: MIT */
#include "mockd/harness/conn/fault_index.h"

#include <stdlib.h>

void fault_index_add(struct fault_index *index, struct fault_index_entry *entry, const char *queue,
                     const char *client)
{
    entry->number = ++index->added_count;
    entry->table = queue != NULL ? &index->by_queue : &index->by_client;
    multimap_add(entry->table, bytes_of(queue != NULL ? queue : client), &entry->link);
}

void fault_index_remove(struct fault_index_entry *entry)
{
    multimap_remove(entry->table, &entry->link);
}

static void collect_entries(struct fault_candidates *found, const struct multimap *table, struct bytes key)
{
    struct list_node *entries = multimap_find(table, key);

    if (entries == NULL)
        return;

    LIST_FOR_EACH (struct fault_index_entry, entry, entries, link.in_group) {
        found->entries = array_grow(found->entries, found->count, sizeof(struct fault_index_entry *));
        found->entries[found->count++] = entry;
    }
}

static int compare_newest_first(const void *a, const void *b)
{
    const struct fault_index_entry *const *first = a;
    const struct fault_index_entry *const *second = b;

    if ((*first)->number == (*second)->number)
        return 0;
    return (*first)->number > (*second)->number ? -1 : 1;
}

/* GETJOB can list a queue twice, and two of a client's names can be the same. */
static void sort_and_deduplicate(struct fault_candidates *found)
{
    size_t distinct_count = 1;

    qsort(found->entries, found->count, sizeof(struct fault_index_entry *), compare_newest_first);
    for (size_t i = 1; i < found->count; i++) {
        if (found->entries[i] != found->entries[distinct_count - 1])
            found->entries[distinct_count++] = found->entries[i];
    }
    found->count = distinct_count;
}

struct fault_candidates fault_index_find(const struct fault_index *index, const struct bytes *queues,
                                         size_t queue_count, const struct bytes *names, size_t name_count)
{
    struct fault_candidates found = {0};

    collect_entries(&found, &index->by_client, bytes_of(""));
    for (size_t i = 0; i < queue_count; i++)
        collect_entries(&found, &index->by_queue, queues[i]);
    for (size_t i = 0; i < name_count; i++) {
        if (names[i].size > 0)
            collect_entries(&found, &index->by_client, names[i]);
    }

    if (found.count > 1)
        sort_and_deduplicate(&found);
    return found;
}
