/* SPDX-License-Identifier: MIT */
#include "mockd/real/preload/turn.h"

#include "mockd/real/frame.h"
#include "mockd/real/preload/disque.h"
#include "mockd/real/preload/event_loop.h"
#include "mockd/real/preload/lifetime.h"
#include "mockd/real/preload/sockets.h"

#include <stdlib.h>

struct turn turn;

static struct buffer input;
static struct buffer output;

static void apply_record(const struct record *record)
{
    switch (record->type) {
    case INPUT_BOOT:
        memcpy(&turn.boot, record->data.data, sizeof(turn.boot));
        break;
    case INPUT_TIME:
        turn.now_us = record->value;
        break;
    case INPUT_JOB_ID:
        turn.job_id_field = record->data;
        break;
    case INPUT_LEAVE:
        disque_set_leaving();
        break;
    case INPUT_SHUT_DOWN:
        event_loop_finish_rewrite();
        exit(0);
    case INPUT_HAS_WAITERS:
        turn.has_waiters = true;
        break;
    case INPUT_BACKLOG:
        turn.is_in_backlog = true;
        break;
    case INPUT_ASK_PEERS:
        turn.needs_peers = true;
        break;
    default:
        sockets_apply_record(record);
    }
}

static void receive_input(void)
{
    struct record record;

    input.size = 0;
    if (!frame_receive(REAL_INPUT_FD, &input))
        lifetime_await_end();

    turn.job_id_field = (struct bytes){0};
    turn.has_waiters = false;
    turn.is_in_backlog = false;
    for (struct bytes rest = buffer_bytes(&input); record_read(&rest, &record);)
        apply_record(&record);
}

static void send_output(void)
{
    if (!frame_send(REAL_OUTPUT_FD, buffer_bytes(&output)))
        lifetime_await_end();
    output.size = 0;
}

void turn_add(struct record record)
{
    record_write(&output, record);
}

void turn_yield(enum record_type type, int64_t value)
{
    turn_add((struct record){type, .value = value});
    send_output();
    receive_input();
}

void turn_refuse(const char *format, ...)
{
    struct buffer reason = {0};
    va_list args;

    va_start(args, format);
    buffer_vprintf(&reason, format, args);
    va_end(args);

    turn_add((struct record){YIELD_REFUSAL, .data = buffer_bytes(&reason)});
    send_output();
    lifetime_await_end();
}

/* Runs before the executable's own code, so a program that is refused never starts. */
[[gnu::constructor]] static void begin_first_turn(void)
{
    const char *directory = lifetime_begin();

    sockets_init();
    turn_add((struct record){YIELD_DIRECTORY, .data = bytes_of(directory)});
    send_output();
    receive_input();
    disque_find_symbols();
}
