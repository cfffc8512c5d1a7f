/* SPDX-License-Identifier: MIT */
/* Fuzzes the cluster bus decoder. Valid messages must survive an encode/decode round trip, and no message
 * from a known peer may crash the receiving node. */
#include "mockd/model/node/wire.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/nodes.h"

enum { SETTLE_MS = 3000 };

static void free_message(struct message *message)
{
    message->base.free(&message->base);
}

static void check_round_trip(const struct message *message)
{
    struct buffer first = {0};
    struct buffer second = {0};
    struct message *decoded;

    wire_write_message(&first, message);
    require(wire_message_size(first.data) == first.size);
    decoded = wire_read_message(buffer_bytes(&first));
    require(decoded->type == message->type);
    wire_write_message(&second, decoded);
    require(bytes_equal(buffer_bytes(&first), buffer_bytes(&second)));
    free_message(decoded);
    buffer_fini(&first);
    buffer_fini(&second);
}

/* Decodes a message from a buffer of exactly `size` bytes, so that ASan detects out-of-bounds reads. */
static struct message *decode_exact_copy(const char *data, size_t size)
{
    char *copy = xmemdup(data, size);
    struct message *message = wire_read_message((struct bytes){copy, size});

    free(copy);
    return message;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes rest = {(const char *)data, size};
    struct nodes *nodes = nodes_new(2, 1);
    struct node *sender = nodes->at[1];
    size_t next;

    nodes_join(nodes);
    while (rest.size >= WIRE_START_SIZE && (next = wire_message_size(rest.data)) != 0 && next <= rest.size) {
        struct message *message = decode_exact_copy(rest.data, next);

        if (message->type != MSG_IGNORED)
            check_round_trip(message);
        message_send(sender, peer_find(sender, nodes->at[0]->self->id.text), message);
        nodes_advance(nodes, 2);
        rest = (struct bytes){rest.data + next, rest.size - next};
    }
    nodes_advance(nodes, SETTLE_MS);
    nodes_free(nodes);
    return 0;
}
