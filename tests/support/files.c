/* SPDX-License-Identifier: MIT */
#include "tests/support/files.h"

#include "tests/support/test.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <unistd.h>

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *ftw)
{
    return remove(path);
}

void temp_dir_remove(const char *dir)
{
    assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void remove_if_present(void *dir)
{
    if (access(dir, F_OK) == 0)
        temp_dir_remove(dir);
}

const char *temp_dir_create(void)
{
    char *dir = free_after_test(strdup("/tmp/mockd-test-XXXXXX"));

    assert_non_null(mkdtemp(dir));
    call_after_test(remove_if_present, dir);
    return dir;
}

const char *temp_file_create(void)
{
    const char *path = formatted("%s/file", temp_dir_create());

    write_file(path, "");
    return path;
}

static void return_to_dir(void *dir)
{
    assert_int_equal(chdir(dir), 0);
}

void enter_dir(const char *dir)
{
    call_after_test(return_to_dir, free_after_test(getcwd(NULL, 0)));
    assert_int_equal(chdir(dir), 0);
}

const char *read_text_file(const char *path)
{
    FILE *file = fopen(path, "r");

    if (file == NULL)
        fail_msg("cannot read %s: %s", path, strerror(errno));

    const char *text = read_text_stream(file);

    fclose(file);
    return text;
}

char *read_text_stream(FILE *stream)
{
    size_t capacity = 1;
    char *text = calloc(capacity, 1);

    if (getdelim(&text, &capacity, '\0', stream) < 0)
        text[0] = '\0';
    assert_true(feof(stream)); /* otherwise, a NUL or an error has hidden the rest */
    return free_after_test(text);
}

void write_file(const char *path, const char *text)
{
    write_file_bytes(path, text, strlen(text));
}

void write_file_bytes(const char *path, const char *bytes, size_t size)
{
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    assert_int_equal(fwrite(bytes, 1, size, file), size);
    assert_int_equal(fclose(file), 0);
}
