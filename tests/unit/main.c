/* SPDX-License-Identifier: MIT */
/* The entry point of a program that contains several test files. It runs the one under whose name it was
 * invoked, so each file still gets a process of its own. */
#include "tests/support/test.h"

#include <errno.h>
#include <stdio.h>

static struct test_file *files;

void register_test_file(struct test_file *file)
{
    file->next = files;
    files = file;
}

int main(void)
{
    for (const struct test_file *file = files; file != NULL; file = file->next) {
        if (strcmp(file->name, program_invocation_short_name) == 0)
            return run_test_list(file->tests, *file->count);
    }

    fprintf(stderr, "no test file is named \"%s\"; run this program through one of its links\n",
            program_invocation_short_name);
    return EXIT_FAILURE;
}
