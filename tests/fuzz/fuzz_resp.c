/* SPDX-License-Identifier: MIT */
/* Fuzzes the RESP request parser. Parsing the input in one piece and in small chunks must give the same
 * result, and the parsed arguments must not be larger than the input. */
#include "mockd/base/resp.h"
#include "tests/fuzz/fuzz.h"

struct totals {
    size_t requests;
    size_t arguments;
    size_t bytes;    /* total size of the arguments */
    size_t checksum; /* sum of their bytes */
    enum resp_result end;
    bool has_skipped_byte;
};

static void count_request(struct totals *totals, const struct bytes *argv, size_t argc)
{
    require(argc > 0 && argc <= RESP_ARGS_MAX);
    totals->requests++;
    totals->arguments += argc;
    for (size_t i = 0; i < argc; i++) {
        require(argv[i].data != NULL);
        totals->bytes += argv[i].size;
        for (size_t k = 0; k < argv[i].size; k++)
            totals->checksum += (unsigned char)argv[i].data[k];
    }
}

static struct totals parse_in_chunks(const uint8_t *data, size_t size, size_t chunk_size)
{
    struct totals totals = {.end = RESP_MORE};
    const struct bytes *argv;
    struct resp resp = {0};
    size_t argc;

    for (size_t at = 0; at < size && totals.end == RESP_MORE; at += chunk_size) {
        resp_feed(&resp, data + at, size - at < chunk_size ? size - at : chunk_size);
        while ((totals.end = resp_next_request(&resp, &argv, &argc)) == RESP_REQUEST)
            count_request(&totals, argv, argc);
    }

    if (totals.end == RESP_ERROR)
        require(bytes_has_prefix(bytes_of(resp.error), "ERR Protocol error: "));
    require(resp_unread_size(&resp) <= size);
    totals.has_skipped_byte = resp.has_skipped_byte;
    resp_fini(&resp);
    return totals;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;

    /* The first byte selects the chunk size, and the rest is parsed. */
    struct totals whole = parse_in_chunks(data + 1, size - 1, size);
    struct totals chunked = parse_in_chunks(data + 1, size - 1, 1 + data[0] % 16);

    require(whole.bytes < size);

    /* As in Disque, the byte after a bare LF is lost only if it has already arrived. */
    if (whole.has_skipped_byte)
        return 0;

    require(whole.requests == chunked.requests);
    require(whole.arguments == chunked.arguments);
    require(whole.bytes == chunked.bytes);
    require(whole.checksum == chunked.checksum);
    require(whole.end == chunked.end);
    return 0;
}
