/* SPDX-License-Identifier: MIT */
#include "mockd/host/os/resp_client.h"

#include "mockd/base/reply.h"
#include "mockd/host/os/kernel_io.h"

#include <errno.h>
#include <netinet/in.h>
#include <unistd.h>

enum { READ_SIZE = 65536 };

int resp_client_connect(struct resp_client *client, int port)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

    *client = (struct resp_client){.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    if (client->fd < 0)
        return errno;

    while (connect(client->fd, (const struct sockaddr *)&address, sizeof(address)) != 0) {
        int error = errno;

        if (error == EINTR)
            continue;
        close(client->fd);
        return error;
    }
    return 0;
}

void resp_client_close(struct resp_client *client)
{
    /* A forked child may have a copy of the descriptor. */
    shutdown(client->fd, SHUT_RDWR);
    close(client->fd);
    buffer_fini(&client->input);
}

void resp_client_send(struct resp_client *client, struct bytes request)
{
    while (request.size > 0) {
        ssize_t size = kernel_send(client->fd, request.data, request.size);

        if (size >= 0)
            request = bytes_skip_prefix(request, (size_t)size);
        else if (errno != EINTR)
            return;
    }
}

void resp_client_send_line(struct resp_client *client, struct bytes line)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer request = {0};

    reply_bulk_array(&request, &line, 1);
    resp_client_send(client, buffer_bytes(&request));
}

enum resp_client_status resp_client_read(struct resp_client *client, int timeout_ms, struct arena *arena,
                                         struct value *reply)
{
    struct buffer *input = &client->input;
    ssize_t reply_bytes = reply_size(buffer_bytes(input));

    while (reply_bytes == 0) {
        int ready = poll(&(struct pollfd){.fd = client->fd, .events = POLLIN}, 1, timeout_ms);

        if (ready == 0)
            return RESP_CLIENT_TIMEOUT;

        ssize_t size = kernel_recv(client->fd, buffer_reserve(input, READ_SIZE), READ_SIZE, MSG_DONTWAIT);

        if (size == 0)
            return RESP_CLIENT_CLOSED;
        if (size < 0 && errno == EAGAIN) /* a signal has interrupted poll */
            continue;
        if (size < 0)
            return RESP_CLIENT_RESET;
        input->size += (size_t)size;
        reply_bytes = reply_size(buffer_bytes(input));
    }
    if (reply_bytes < 0)
        return RESP_CLIENT_RESET;

    struct bytes copy = arena_copy(arena, (struct bytes){input->data, (size_t)reply_bytes});

    buffer_consume(input, copy.size);
    return value_parse(copy, arena, reply) > 0 ? RESP_CLIENT_REPLY : RESP_CLIENT_RESET;
}
