/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/recording/request_index.h"

#include "mockd/harness/cluster/recording/recording.h"
#include "mockd/model/command/command.h"

#include <stdlib.h>

struct word_entry {
    struct multimap_link link;
    struct recorded_event *request;
    uint64_t listed_at; /* the recording's event count at the time, by which each list is ordered */
};

struct indexed_request {
    struct multimap_link by_event;
    struct word_entry words[]; /* one for each word, including the command's name */
};

enum request_state { REQUEST_UNCONSUMED, REQUEST_CONSUMED };

/* Hashed as bytes, so it must have no padding. */
struct word_key {
    uint32_t word_hash; /* unlike the word itself, which can be a job's body, this is small */
    uint16_t command;
    uint16_t node;
    enum request_state state;
};

/* Uses FNV-1a, and ignores case as Disque does for keywords. */
static struct word_key make_word_key(int node, const struct command *command, struct bytes word)
{
    uint32_t hash = UINT32_C(0x811c9dc5);

    for (size_t i = 0; i < word.size; i++)
        hash = (hash ^ (unsigned char)ascii_tolower(word.data[i])) * UINT32_C(0x01000193);
    return (struct word_key){
        .word_hash = hash, .command = (uint16_t)(command - command_table), .node = (uint16_t)node};
}

static struct bytes get_word_key_bytes(const struct word_key *key)
{
    return (struct bytes){(const char *)key, sizeof(*key)};
}

static struct bytes get_event_key_bytes(const struct recorded_event *event)
{
    return (struct bytes){(const char *)&event->sequence_number, sizeof(event->sequence_number)};
}

static void add_request(struct request_index *index, struct recorded_event *request, enum request_state state,
                        uint64_t event_count)
{
    const struct command *command = command_find(request->words[0]);

    if (command == NULL)
        return;

    struct indexed_request *indexed =
        xcalloc(1, sizeof(*indexed) + request->word_count * sizeof(struct word_entry));

    multimap_add(&index->by_event, get_event_key_bytes(request), &indexed->by_event);
    for (size_t i = 0; i < request->word_count; i++) {
        struct word_key key = make_word_key(request->conn->node, command, request->words[i]);

        key.state = state;
        indexed->words[i].listed_at = event_count;
        indexed->words[i].request = request;
        multimap_add(&index->by_word, get_word_key_bytes(&key), &indexed->words[i].link);
    }
}

void request_index_add(struct request_index *index, struct recorded_event *request)
{
    add_request(index, request, REQUEST_UNCONSUMED, request->sequence_number);
}

void request_index_remove(struct request_index *index, const struct recorded_event *event)
{
    struct list_node *found = multimap_find(&index->by_event, get_event_key_bytes(event));

    if (found == NULL)
        return;

    struct indexed_request *indexed = container_of(found->next, struct indexed_request, by_event.in_group);

    for (size_t i = 0; i < event->word_count; i++)
        multimap_remove(&index->by_word, &indexed->words[i].link);
    multimap_remove(&index->by_event, &indexed->by_event);
    free(indexed);
}

void request_index_mark_consumed(struct request_index *index, struct recorded_event *request,
                                 uint64_t event_count)
{
    request_index_remove(index, request);
    add_request(index, request, REQUEST_CONSUMED, event_count);
}

static size_t count_entries(const struct request_index *index, const struct request_query *query,
                            struct word_key key)
{
    size_t count = multimap_count(&index->by_word, get_word_key_bytes(&key));

    if (!query->includes_consumed)
        return count;

    key.state = REQUEST_CONSUMED;
    return count + multimap_count(&index->by_word, get_word_key_bytes(&key));
}

static struct word_key find_rarest_word(const struct request_index *index, const struct request_query *query)
{
    struct word_key rarest = make_word_key(query->node, query->command, bytes_of(query->command->name));

    for (size_t i = 0; i < query->word_count; i++) {
        struct word_key key = make_word_key(query->node, query->command, query->words[i]);

        if (count_entries(index, query, key) < count_entries(index, query, rarest))
            rarest = key;
    }
    return rarest;
}

/* Appends the requests that are listed under `key`, from the latest back to event count `first_sequence`. */
static void collect_requests(const struct request_index *index, struct word_key key, uint64_t first_sequence,
                             struct buffer *events)
{
    const struct list_node *entries = multimap_find(&index->by_word, get_word_key_bytes(&key));
    const struct recorded_event *previous = NULL;

    if (entries == NULL)
        return;

    LIST_FOR_EACH_REVERSE (const struct word_entry, entry, entries, link.in_group) {
        struct recorded_event *request = entry->request;

        if (entry->listed_at < first_sequence)
            break;

        /* A request that repeats the word has several adjacent entries. */
        if (request != previous)
            buffer_add(events, &request, sizeof(struct recorded_event *));
        previous = request;
    }
}

void request_index_find(const struct request_index *index, const struct request_query *query,
                        struct buffer *events)
{
    struct word_key key = find_rarest_word(index, query);

    collect_requests(index, key, query->first_sequence, events);
    if (query->includes_consumed) {
        key.state = REQUEST_CONSUMED;
        collect_requests(index, key, query->first_sequence, events);
    }
}
