/* SPDX-License-Identifier: MIT */
#include "mockd/real/frame.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { FIRST_READ_SIZE = 16384 }; /* enough to receive most frames with one system call */

bool frame_send(int fd, struct bytes records)
{
    uint64_t size = records.size;
    struct bytes header = {(const char *)&size, sizeof(size)};

    while (header.size + records.size > 0) {
        struct iovec parts[] = {{(void *)header.data, header.size}, {(void *)records.data, records.size}};
        struct msghdr message = {.msg_iov = parts, .msg_iovlen = ARRAY_LEN(parts)};
        long sent = syscall(SYS_sendmsg, fd, &message, MSG_NOSIGNAL);

        if (sent < 0 && errno == EINTR)
            continue;
        if (sent < 0)
            return false;

        size_t sent_of_header = (size_t)sent < header.size ? (size_t)sent : header.size;

        header = bytes_skip_prefix(header, sent_of_header);
        records = bytes_skip_prefix(records, (size_t)sent - sent_of_header);
    }
    return true;
}

bool frame_receive(int fd, struct buffer *records)
{
    uint64_t size = 0;
    size_t header_size = 0;
    size_t start = records->size;

    /* The other end sends nothing more until it has an answer, so reading ahead is safe. */
    while (header_size < sizeof(size) || records->size - start < size) {
        size_t header_room = sizeof(size) - header_size;
        size_t room = header_room > 0 ? FIRST_READ_SIZE : (size_t)size - (records->size - start);
        struct iovec parts[] = {{(char *)&size + header_size, header_room},
                                {buffer_reserve(records, room), room}};
        long received = syscall(SYS_readv, fd, parts, ARRAY_LEN(parts));

        if (received < 0 && errno == EINTR)
            continue;
        if (received <= 0)
            return false;

        size_t received_of_header = (size_t)received < header_room ? (size_t)received : header_room;

        header_size += received_of_header;
        records->size += (size_t)received - received_of_header;
    }
    return true;
}
