/* SPDX-License-Identifier: MIT */
#include "mockd/base/diagnosis.h"

#define QUEUE_PREFIX "in queue "

static const struct {
    const char *name;
    const char *predicate;
    const char *past_predicate;
} kinds[DIAGNOSIS_KIND_COUNT] = {
    [DIAGNOSIS_DUPLICATE] = {"duplicate", " was redelivered", " was redelivered"},
    [DIAGNOSIS_LOST] = {"lost", " was lost", " was lost"},
    [DIAGNOSIS_LEFTOVER] = {"leftover", " is left over", " was left over"},
    [DIAGNOSIS_REMOVED] = {"removed", " was removed", " was removed"},
    [DIAGNOSIS_UNKNOWN] = {"unknown", "", ""},
    [DIAGNOSIS_NOTE] = {"note", "", ""},
};

const char *diagnosis_kind_name(enum diagnosis_kind kind)
{
    return kinds[kind].name;
}

/* ---- Lists ---- */

void diagnosis_list_fini(struct diagnosis_list *list)
{
    arena_fini(&list->arena);
    *list = (struct diagnosis_list){0};
}

void diagnosis_list_add(struct diagnosis_list *list, const struct diagnosis *diagnosis)
{
    struct diagnosis copy = *diagnosis;

    copy.subject = arena_copy(&list->arena, diagnosis->subject);
    copy.text = arena_copy(&list->arena, diagnosis->text);
    copy.citations = arena_copy(&list->arena, diagnosis->citations);
    if (diagnosis->queue.data != NULL)
        copy.queue = arena_copy(&list->arena, diagnosis->queue);

    list->items = arena_grow(&list->arena, list->items, list->count, sizeof(copy));
    list->items[list->count++] = copy;
}

void diagnosis_list_add_note(struct diagnosis_list *list, const char *client, const struct buffer *text,
                             const struct buffer *citations)
{
    struct diagnosis note = {.kind = DIAGNOSIS_NOTE, .subject = bytes_of(client), .text = buffer_bytes(text)};

    if (citations != NULL)
        note.citations = buffer_bytes(citations);
    diagnosis_list_add(list, &note);
}

/* ---- Printing ---- */

static void print_citations(const struct diagnosis *diagnosis, struct buffer *out)
{
    if (diagnosis->citations.size == 0 && diagnosis->advice == NULL)
        return;

    buffer_add_text(out, "\nevents");
    buffer_add_bytes(out, diagnosis->citations);
    if (diagnosis->advice != NULL)
        buffer_printf(out, " advice=%s", diagnosis->advice);
}

void diagnosis_print(const struct diagnosis *diagnosis, enum diagnosis_format format, struct buffer *out)
{
    if (format == DIAGNOSIS_FORMAT_QUERY || format == DIAGNOSIS_FORMAT_LOG)
        buffer_printf(out, "%s ", kinds[diagnosis->kind].name);

    buffer_add_bytes(out, diagnosis->subject);
    if (diagnosis->queue.data != NULL) {
        buffer_add_text(out, " " QUEUE_PREFIX);
        buffer_add_quoted(out, diagnosis->queue, SIZE_MAX);
    }

    if (format == DIAGNOSIS_FORMAT_SENTENCE)
        buffer_add_text(out, kinds[diagnosis->kind].predicate);
    else if (format == DIAGNOSIS_FORMAT_PAST_SENTENCE)
        buffer_add_text(out, kinds[diagnosis->kind].past_predicate);
    buffer_printf(out, ": %.*s", BYTES_ARG(diagnosis->text));

    if (format == DIAGNOSIS_FORMAT_LOG)
        print_citations(diagnosis, out);
}

void diagnosis_list_print(const struct diagnosis_list *list, enum diagnosis_format format, struct buffer *out)
{
    for (size_t i = 0; i < list->count; i++) {
        diagnosis_print(&list->items[i], format, out);
        buffer_add_char(out, '\n');
    }
}

/* ---- Parsing ---- */

static enum diagnosis_kind parse_kind(struct bytes name)
{
    for (enum diagnosis_kind kind = 0; kind < DIAGNOSIS_KIND_COUNT; kind++) {
        if (bytes_equal_text(name, kinds[kind].name))
            return kind;
    }
    return DIAGNOSIS_UNKNOWN;
}

void diagnosis_list_add_parsed(struct diagnosis_list *list, struct bytes line)
{
    struct diagnosis diagnosis = {.kind = parse_kind(bytes_next_token(&line, ' '))};
    struct bytes heading = bytes_next_unquoted_token(&line, ':');
    struct buffer queue = {0};

    diagnosis.subject = bytes_next_token(&heading, ' ');
    diagnosis.text = bytes_trim(line);

    if (bytes_has_prefix(heading, QUEUE_PREFIX)) {
        buffer_add_bytes(&queue, bytes_skip_prefix(heading, strlen(QUEUE_PREFIX)));
        line_next_word(&(struct line_words){queue.data, queue.data + queue.size}, &diagnosis.queue);
    }

    diagnosis_list_add(list, &diagnosis);
    buffer_fini(&queue);
}
