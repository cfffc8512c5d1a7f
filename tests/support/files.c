/* SPDX-License-Identifier: MIT */
#include "tests/support/files.h"

#include "tests/support/test.h"

#include <ftw.h>
#include <stdio.h>

void temp_dir_create(char dir[TEMP_DIR_SIZE])
{
    snprintf(dir, TEMP_DIR_SIZE, "/tmp/mockd-test-XXXXXX");
    assert_non_null(mkdtemp(dir));
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *ftw)
{
    return remove(path);
}

void temp_dir_remove(const char *dir)
{
    assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}

bool read_file(const char *path, char *buf, size_t buf_size)
{
    FILE *file = fopen(path, "r");

    buf[0] = '\0';
    if (file == NULL)
        return false;

    size_t size = fread(buf, 1, buf_size, file);

    fclose(file);
    assert_in_range(size, 0, buf_size - 1);
    buf[size] = '\0';
    return true;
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
