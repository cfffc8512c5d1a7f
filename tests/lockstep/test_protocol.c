/* SPDX-License-Identifier: MIT */
/* Tests the records of mockd/real/protocol.h, and the frames that carry them. */
#include "mockd/real/frame.h"
#include "mockd/real/protocol.h"
#include "tests/support/test.h"

#include <sys/socket.h>
#include <unistd.h>

struct fixture {
    int sender;
    int receiver;
    struct buffer records;
};

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));
    int pair[2];

    /* A frame that never arrives then fails the test instead of blocking it. */
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    f->sender = pair[0];
    f->receiver = pair[1];
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    close(f->sender);
    close(f->receiver);
    buffer_fini(&f->records);
}

TEST(record_keeps_every_field, struct fixture *f)
{
    const struct record written = {OUTPUT_DATA, {SOCKET_OUTBOUND, 7}, INT64_MIN, {"a\0b", 3}};
    struct record read;

    record_write(&f->records, written);

    struct bytes rest = buffer_bytes(&f->records);

    assert_true(record_read(&rest, &read));
    assert_int_equal(read.type, written.type);
    assert_memory_equal(&read.socket, &written.socket, sizeof(written.socket));
    assert_int_equal(read.value, written.value);
    assert_true(bytes_equal(read.data, written.data));
    assert_int_equal(rest.size, 0);
}

TEST(records_are_read_in_order, struct fixture *f)
{
    struct record first;
    struct record second;

    record_write(&f->records, (struct record){INPUT_DATA, .data = bytes_of("odd")});
    record_write(&f->records, (struct record){.type = INPUT_CLOSE});

    struct bytes rest = buffer_bytes(&f->records);

    assert_true(record_read(&rest, &first));
    assert_true(record_read(&rest, &second));
    assert_int_equal(first.type, INPUT_DATA);
    assert_int_equal(second.type, INPUT_CLOSE);
    assert_false(record_read(&rest, &second));
}

TEST(truncated_record_is_not_read, struct fixture *f)
{
    struct record record;

    record_write(&f->records, (struct record){INPUT_DATA, .data = bytes_of("PING")});
    for (size_t size = 0; size < f->records.size; size++) {
        struct bytes rest = {f->records.data, size};

        assert_false(record_read(&rest, &record));
        assert_int_equal(rest.size, size);
    }
}

TEST(received_frame_is_appended, struct fixture *f)
{
    buffer_add_text(&f->records, "old ");
    assert_true(frame_send(f->sender, bytes_of("new")));
    assert_true(frame_receive(f->receiver, &f->records));
    assert_true(bytes_equal_text(buffer_bytes(&f->records), "old new"));
}

TEST(frame_can_be_empty, struct fixture *f)
{
    assert_true(frame_send(f->sender, bytes_of("")));
    assert_true(frame_receive(f->receiver, &f->records));
    assert_int_equal(f->records.size, 0);
}

TEST(truncated_frame_is_not_received, struct fixture *f)
{
    const uint64_t size = 100;

    assert_int_equal(write(f->sender, &size, sizeof(size)), sizeof(size));
    assert_int_equal(write(f->sender, "x", 1), 1);
    shutdown(f->sender, SHUT_WR);
    assert_false(frame_receive(f->receiver, &f->records));
}

TEST(sending_to_closed_channel_fails_without_signal, struct fixture *f)
{
    shutdown(f->receiver, SHUT_RDWR);
    assert_false(frame_send(f->sender, bytes_of("records")));
}

RUN_TESTS
