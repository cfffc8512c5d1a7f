/* SPDX-License-Identifier: MIT */
#include "mockd/model/sim/inbox.h"

#include <assert.h>

void inbox_init(struct inbox *inbox)
{
    *inbox = (struct inbox){0};
    list_init(&inbox->unread);
    list_init(&inbox->pass_end);
    list_init(&inbox->opened);
}

static void unlink_all_inputs(struct list_node *inputs)
{
    while (!list_is_empty(inputs))
        list_remove(inputs->next);
}

void inbox_fini(struct inbox *inbox)
{
    unlink_all_inputs(&inbox->unread);
    unlink_all_inputs(&inbox->opened);
}

void inbox_stop(struct inbox *inbox)
{
    inbox->is_stopped = true;
    inbox->is_behind = true;
    inbox->passes = 0;
}

void inbox_open(struct inbox *inbox, struct input *input)
{
    if (inbox->is_behind)
        list_append(&inbox->opened, &input->in_inbox);
}

void inbox_add(struct inbox *inbox, struct input *input)
{
    assert(inbox->is_behind);
    if (list_is_empty(&input->in_inbox))
        list_append(&inbox->unread, &input->in_inbox);
}

/* If a command such as DEBUG SLEEP stops the process mid-pass, the next call continues the same pass. */
bool inbox_read(struct inbox *inbox)
{
    bool has_input = !list_is_empty(&inbox->unread);

    inbox->is_stopped = false;

    /* Unless a pass is in progress, mark where this one ends. Later input waits for the next pass. */
    if (list_is_empty(&inbox->pass_end))
        list_append(&inbox->unread, &inbox->pass_end);

    while (inbox->unread.next != &inbox->pass_end) {
        struct input *input = container_of(inbox->unread.next, struct input, in_inbox);

        list_remove(&input->in_inbox);
        input->read(input);
        if (inbox->is_stopped)
            return false;
    }
    list_remove(&inbox->pass_end);
    inbox->passes++;

    /* New connections are accepted in this pass, so they can be read in the next. */
    while (!list_is_empty(&inbox->opened)) {
        struct list_node *first = inbox->opened.next;

        list_remove(first);
        list_append(&inbox->unread, first);
    }

    /* The clients that this pass has unblocked have yet to run their pipelines. Those belong to the thaw, so
     * it ends only with a pass that has nothing to read. */
    inbox->is_behind = has_input || !list_is_empty(&inbox->unread);
    return inbox->is_behind;
}
