/* SPDX-License-Identifier: MIT */
/* Runs a fuzz target on every file in its corpus. This turns the corpus into a regression test that works
 * with any compiler, without libFuzzer. */
#include "tests/fuzz/fuzz.h"

#include <dirent.h>
#include <stdio.h>
#include <sys/stat.h>

/* Reads a file into a buffer of exactly its size, so that ASan detects out-of-bounds reads. */
static uint8_t *read_all(FILE *file, size_t *size)
{
    struct stat info;
    uint8_t *data;

    if (fstat(fileno(file), &info) != 0)
        return NULL;

    *size = (size_t)info.st_size;
    data = malloc(*size == 0 ? 1 : *size);
    if (data != NULL && fread(data, 1, *size, file) != *size) {
        free(data);
        return NULL;
    }
    return data;
}

static int replay(const char *path)
{
    FILE *file = fopen(path, "rb");
    uint8_t *data = NULL;
    size_t size = 0;

    if (file != NULL) {
        data = read_all(file, &size);
        fclose(file);
    }
    if (data == NULL) {
        perror(path);
        return -1;
    }
    LLVMFuzzerTestOneInput(data, size);
    free(data);
    return 0;
}

static int is_visible(const struct dirent *entry)
{
    return entry->d_name[0] != '.';
}

/* Replays every file in `dir`. Returns the number of files, or -1 on error. */
static int replay_dir(const char *dir)
{
    struct dirent **entries;
    int count = scandir(dir, &entries, is_visible, alphasort);
    int rc = count;
    char path[4096];

    if (count < 0) {
        perror(dir);
        return -1;
    }
    for (int i = 0; i < count; i++) {
        snprintf(path, sizeof(path), "%s/%s", dir, entries[i]->d_name);
        if (replay(path) != 0)
            rc = -1;
        free(entries[i]);
    }
    free(entries);
    return rc;
}

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        int count = replay_dir(argv[i]);

        if (count <= 0) {
            fprintf(stderr, "%s: nothing to replay\n", argv[i]);
            return 1;
        }
        printf("%s: %d inputs\n", argv[i], count);
    }
    return 0;
}
