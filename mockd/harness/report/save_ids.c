/* SPDX-License-Identifier: MIT */
#include "mockd/harness/report/save_ids.h"

#include "mockd/model/node/job_id.h"
#include "mockd/model/node/node.h"

#include <stdio.h>

enum { ID_SIZE = JOB_ID_SIZE };

static_assert(JOB_ID_SIZE == NODE_ID_SIZE, "ID_SIZE must be the size of both job and node IDs");

struct known_id {
    char name[24]; /* variable name, such as "job1" or "A.id" */
};

void save_ids_fini(struct save_ids *ids)
{
    table_fini(&ids->by_text);
    buffer_fini(&ids->job_ids);
}

/* Returns true if a job or node ID starts at offset `at` (at least 1). `line` must be NUL-terminated. */
static bool id_starts_at_offset(struct bytes line, size_t at)
{
    static const char hex_digits[] = "0123456789abcdef";
    struct job_id id;
    bool follows_hex_digit;

    if (line.size - at >= ID_SIZE && job_id_parse((struct bytes){line.data + at, ID_SIZE}, &id))
        return true;

    /* A node ID has no prefix, so look for the start of a long enough run of hexadecimal digits. */
    follows_hex_digit = strchr(hex_digits, line.data[at - 1]) != NULL;
    return !follows_hex_digit && strspn(line.data + at, hex_digits) >= ID_SIZE;
}

/* Registers the ID at the start of `text` and returns the new entry. The caller must set its name. */
static struct known_id *add_id(struct save_ids *ids, const char *text)
{
    return table_find_or_add(&ids->by_text, (struct bytes){text, ID_SIZE}, sizeof(struct known_id));
}

void save_ids_add_node(struct save_ids *ids, const char *id, const char *node)
{
    struct known_id *known = add_id(ids, id);

    snprintf(known->name, sizeof(known->name), "%s.id", node);
}

/* How an ID appears in a line of the scenario. */
enum id_form {
    ID_EMBEDDED, /* part of a longer value */
    ID_BARE,     /* an entire unquoted argument */
    ID_STATUS,   /* an entire status reply, after a plus sign */
    ID_QUOTED,   /* an entire quoted string */
};

/* Classifies the ID at offset `at` (at least 2) by the characters that surround it. */
static enum id_form get_id_form(struct bytes line, size_t at)
{
    size_t end = at + ID_SIZE;
    char before = line.data[at - 1];
    char after = end < line.size ? line.data[end] : ' ';
    bool ends_value = strchr(" ,]", after) != NULL;
    bool is_quote_escaped = line.data[at - 2] == '\\';

    if (before == '"' && after == '"' && !is_quote_escaped)
        return ID_QUOTED;
    if (before == '+' && ends_value)
        return ID_STATUS;
    if (before == ' ' && ends_value)
        return ID_BARE;
    return ID_EMBEDDED;
}

/* Appends the variable for the ID at offset `at`. Returns the number of bytes replaced, or 0 if the ID has no
 * variable. */
static size_t add_variable(struct save_ids *ids, struct bytes line, size_t at, struct buffer *out)
{
    enum id_form form = get_id_form(line, at);
    struct known_id *id = table_find(&ids->by_text, (struct bytes){line.data + at, ID_SIZE});

    if (id == NULL) {
        bool is_job_id = line.data[at] == 'D'; /* node IDs are in lowercase */

        if (!is_job_id || form == ID_EMBEDDED || !bytes_has_prefix(line, REPLY_INDENT))
            return 0;

        id = add_id(ids, line.data + at);
        ids->job_count++;
        buffer_printf(&ids->job_ids, "%.*s\n", ID_SIZE, line.data + at);
        snprintf(id->name, sizeof(id->name), "job%zu", ids->job_count);
    }

    if (form == ID_EMBEDDED) {
        buffer_printf(out, "${%s}", id->name);
        return ID_SIZE;
    }

    /* The variable also replaces the plus sign or the quotes, the first of which is already in the output. */
    if (form == ID_STATUS || form == ID_QUOTED)
        out->size--;
    buffer_printf(out, "$%s", id->name);
    return form == ID_QUOTED ? ID_SIZE + 1 : ID_SIZE;
}

/* Returns the line without its error message if that has an ID, because error patterns cannot contain
 * variables. What remains is the error code. Returns any other line unchanged. */
static struct bytes strip_error_message_with_id(struct bytes line)
{
    size_t indent = strlen(REPLY_INDENT);

    if (!bytes_has_prefix(line, REPLY_INDENT "-"))
        return line;

    for (size_t at = indent; at < line.size; at++) {
        if (id_starts_at_offset(line, at)) {
            struct bytes error = bytes_skip_prefix(line, indent);
            struct bytes code = bytes_next_token(&error, ' ');

            return (struct bytes){line.data, indent + code.size};
        }
    }
    return line;
}

void save_ids_print_line(struct save_ids *ids, struct bytes text, struct buffer *out)
{
    struct bytes line = strip_error_message_with_id(text);
    size_t at = 0;

    while (at < line.size) {
        size_t replaced = 0;

        /* No line has an ID before the column at which replies start. */
        if (at >= strlen(REPLY_INDENT) && id_starts_at_offset(line, at))
            replaced = add_variable(ids, line, at, out);

        if (replaced > 0) {
            at += replaced;
        } else {
            buffer_add_char(out, line.data[at]);
            at++;
        }
    }
}
