/* SPDX-License-Identifier: MIT */
#include "mockd/base/diagnosis.h"

#include "mockd/base/table.h"

#include <ctype.h>

#define QUEUE_PREFIX "in queue "
#define COUNT_PREFIX "(first of "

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
    copy.faults = arena_copy(&list->arena, diagnosis->faults);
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

/* ---- Merging ----
 *
 * As in the HTML report, two diagnoses have the same cause if they differ only in names and numbers. Here
 * they must also cite the same faults, because a report shows just one of them. */

#define JOB_ID_PREFIX "D-"
#define PUNCTUATION   " ,;:()'>"

enum { NODE_NAME_LETTERS_MAX = 2 }; /* a longer word in capitals is a command, a message or an option */

/* Returns true for a number, a node as in "A" or "A->B", or a connection such as "A.worker". */
static bool is_name_or_number(struct bytes word)
{
    size_t letters = 0;

    while (letters < word.size && isupper((unsigned char)word.data[letters]))
        letters++;

    if (letters == 0)
        return isdigit((unsigned char)word.data[0]);
    if (letters > NODE_NAME_LETTERS_MAX)
        return false;
    return letters == word.size || !isalpha((unsigned char)word.data[letters]);
}

/* Appends the words of the NUL-terminated `text` that are the same for all jobs with one cause. Returns true
 * if it names a job. */
static bool add_wording(const char *text, struct buffer *key)
{
    bool names_job = false;

    for (text += strspn(text, PUNCTUATION); *text != '\0'; text += strspn(text, PUNCTUATION)) {
        struct bytes word = {text, strcspn(text, PUNCTUATION)};

        if (bytes_has_prefix(word, JOB_ID_PREFIX))
            names_job = true;
        else if (!is_name_or_number(word))
            buffer_printf(key, " %.*s", BYTES_ARG(word));
        text += word.size;
    }
    return names_job;
}

/* Stores what the diagnosis shares with others of the same cause. Returns false if it is not about a job. */
static bool make_key(const struct diagnosis *diagnosis, struct buffer *key)
{
    bool is_note = diagnosis->kind == DIAGNOSIS_NOTE;

    key->size = 0;
    buffer_printf(key, "%s ", diagnosis_kind_name(diagnosis->kind));
    buffer_add_quoted(key, is_note ? diagnosis->subject : diagnosis->queue, SIZE_MAX);
    buffer_add_bytes(key, diagnosis->faults);

    bool names_job = add_wording(diagnosis->text.data, key);

    return names_job || !is_note;
}

static void merge_same_causes(struct diagnosis_list *list)
{
    /* A pointer to the first diagnosis with each key. */
    [[gnu::cleanup(table_fini)]] struct table firsts = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer key = {0};
    size_t kept = 0;

    for (size_t i = 0; i < list->count; i++) {
        if (make_key(&list->items[i], &key)) {
            struct diagnosis **first =
                table_find_or_add(&firsts, buffer_bytes(&key), sizeof(struct diagnosis *));

            if (*first != NULL) {
                (*first)->merged_count++;
                if (!bytes_equal((*first)->text, list->items[i].text))
                    (*first)->is_example = true;
                continue;
            }
            *first = &list->items[kept];
        }
        list->items[kept++] = list->items[i];
    }
    list->count = kept;
}

static void move_incidental_notes_to_end(struct diagnosis_list *list)
{
    struct diagnosis *incidental = arena_new(&list->arena, list->count, sizeof(*incidental));
    size_t incidental_count = 0;
    size_t kept = 0;

    for (size_t i = 0; i < list->count; i++) {
        if (list->items[i].is_incidental)
            incidental[incidental_count++] = list->items[i];
        else
            list->items[kept++] = list->items[i];
    }
    for (size_t i = 0; i < incidental_count; i++)
        list->items[kept + i] = incidental[i];
}

void diagnosis_list_merge(struct diagnosis_list *list)
{
    merge_same_causes(list);
    move_incidental_notes_to_end(list);
}

size_t diagnosis_list_count_relevant(const struct diagnosis_list *list)
{
    size_t count = list->count;

    while (count > 0 && list->items[count - 1].is_incidental)
        count--;
    return count;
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
    if (diagnosis->merged_count > 0)
        buffer_printf(out, " " COUNT_PREFIX "%zu such jobs)", diagnosis->merged_count + 1);
    buffer_printf(out, ": %s%.*s", diagnosis->is_example ? "for example, " : "", BYTES_ARG(diagnosis->text));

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

/* Returns the merged_count that `heading` ends with, or 0. A queue's name ends with a quote instead. */
static size_t parse_merged_count(struct bytes heading)
{
    const char *start = memrchr(heading.data, '(', heading.size);
    int64_t count;

    if (start == NULL || heading.data[heading.size - 1] != ')')
        return 0;

    heading = bytes_skip_prefix(heading, (size_t)(start - heading.data));
    if (!bytes_has_prefix(heading, COUNT_PREFIX))
        return 0;

    heading = bytes_skip_prefix(heading, strlen(COUNT_PREFIX));
    return bytes_to_integer(bytes_next_token(&heading, ' '), &count) && count > 0 ? (size_t)count - 1 : 0;
}

void diagnosis_list_add_parsed(struct diagnosis_list *list, struct bytes line)
{
    struct diagnosis diagnosis = {.kind = parse_kind(bytes_next_token(&line, ' '))};
    struct bytes heading = bytes_next_unquoted_token(&line, ':');
    [[gnu::cleanup(buffer_fini)]] struct buffer queue = {0};

    diagnosis.merged_count = parse_merged_count(heading);
    diagnosis.subject = bytes_next_token(&heading, ' ');
    diagnosis.text = bytes_trim(line);

    if (bytes_has_prefix(heading, QUEUE_PREFIX)) {
        buffer_add_bytes(&queue, bytes_skip_prefix(heading, strlen(QUEUE_PREFIX)));
        line_next_word(&(struct line_words){queue.data, queue.data + queue.size}, &diagnosis.queue);
    }

    diagnosis_list_add(list, &diagnosis);
}
