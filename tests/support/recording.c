/* SPDX-License-Identifier: MIT */
#include "tests/support/recording.h"

#include "tests/support/test.h"

#include <stdio.h>

/* Parses one line of a hex dump, which consists of an offset followed by groups of hex digits. */
static void parse_hex_line(struct buffer *bytes, char *line)
{
    char *word = strtok(line, " ");

    assert_int_equal(strtoul(word, NULL, 16), bytes->size);
    while ((word = strtok(NULL, " ")) != NULL) {
        for (unsigned byte; sscanf(word, "%2x", &byte) == 1; word += 2)
            buffer_add_char(bytes, (char)byte);
    }
}

static void add_message(struct recording *recording, const char *title)
{
    recording->messages = array_grow(recording->messages, recording->count, sizeof(*recording->messages));
    recording->messages[recording->count++] = (struct recorded){.title = xmemdup(title, strlen(title) + 1)};
}

struct recording recording_load(const char *name)
{
    struct recording recording = {0};
    const char *path = formatted("tests/recordings/%s.txt", name);
    FILE *file = fopen(path, "r");
    char line[300];

    if (file == NULL)
        fail_msg("cannot open %s", path);

    while (fgets(line, sizeof(line), file) != NULL) {
        line[strcspn(line, "#\n")] = '\0';
        if (line[0] == '@')
            add_message(&recording, line + strlen("@ "));
        else if (line[0] != '\0')
            parse_hex_line(&recording.messages[recording.count - 1].bytes, line);
    }
    fclose(file);
    assert_true(recording.count > 0);
    return recording;
}

void recording_fini(struct recording *recording)
{
    for (size_t i = 0; i < recording->count; i++) {
        free(recording->messages[i].title);
        buffer_fini(&recording->messages[i].bytes);
    }
    free(recording->messages);
    *recording = (struct recording){0};
}
