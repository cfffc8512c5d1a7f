/* SPDX-License-Identifier: MIT */
#include "mockd/real/protocol.h"

#include <assert.h>

void record_write(struct buffer *out, struct record record)
{
    const struct record_header header = {.type = record.type,
                                         .data_size = (uint32_t)record.data.size,
                                         .socket = record.socket,
                                         .value = record.value};

    assert(record.data.size <= UINT32_MAX);
    buffer_add(out, &header, sizeof(header));
    if (record.data.size > 0)
        buffer_add_bytes(out, record.data);
}

bool record_read(struct bytes *records, struct record *record)
{
    struct record_header header;

    if (records->size < sizeof(header))
        return false;
    memcpy(&header, records->data, sizeof(header));
    if (records->size - sizeof(header) < header.data_size)
        return false;

    *record = (struct record){.type = (enum record_type)header.type,
                              .socket = header.socket,
                              .value = header.value,
                              .data = {records->data + sizeof(header), header.data_size}};
    *records = bytes_skip_prefix(*records, sizeof(header) + header.data_size);
    return true;
}
