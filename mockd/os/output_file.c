/* SPDX-License-Identifier: MIT */
#include "mockd/os/output_file.h"

#include "mockd/base/bytes.h"
#include "mockd/os/host_files.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* An event log starts with a `cluster` event. In logs written by `scn run --log`, that event is preceded by a
 * comment line naming the scenario. */
const struct output_kind output_event_log = {"^(# [^\n]*\n)*[0-9]+\\.[0-9]{6} cluster [0-9]+\n",
                                             "file exists and is not an event log"};

/* Returns true if the start of the file is text (has no NUL bytes) and matches `kind`. */
static bool file_matches_kind(const char *path, const struct output_kind *kind)
{
    char start[4096 + 1], error[REGEX_ERROR_SIZE];
    FILE *file = fopen(path, "re");
    size_t size;

    if (file == NULL)
        return false;
    size = fread(start, 1, sizeof(start) - 1, file);
    fclose(file);

    if (memchr(start, '\0', size) != NULL)
        return false;
    return bytes_match((struct bytes){start, size}, kind->header_pattern, error);
}

/* Returns STDOUT_FILENO or STDERR_FILENO if `path` refers to the same file as that stream (e.g. /dev/stdout),
 * or -1 otherwise. Reopening such a file would overwrite the stream's output. */
static int output_find_stream(const char *path)
{
    if (host_path_refers_to_fd(path, STDOUT_FILENO))
        return STDOUT_FILENO;
    if (host_path_refers_to_fd(path, STDERR_FILENO))
        return STDERR_FILENO;
    return -1;
}

const char *output_check(const char *path, const struct output_kind *kind)
{
    struct stat status;

    if (stat(path, &status) != 0) {
        int error = errno == ENOENT ? host_file_check_dir(path) : errno;

        return error != 0 ? strerror(error) : NULL;
    }
    if (S_ISDIR(status.st_mode))
        return strerror(EISDIR);

    /* Pipes, devices and our own output streams are not truncated, so they have nothing to lose. */
    if (!S_ISREG(status.st_mode) || output_find_stream(path) >= 0)
        return NULL;

    /* Check the mode bits in addition to access(2), so that even root does not overwrite a read-only file. */
    if ((status.st_mode & (S_IWUSR | S_IWGRP | S_IWOTH)) == 0 || access(path, W_OK) != 0)
        return "file is read-only";

    if (status.st_size > 0 && !file_matches_kind(path, kind))
        return kind->mismatch_error;
    return NULL;
}

/* If `path` refers to stdout or stderr, duplicates that stream, because reopening would overwrite its
 * output. */
const char *output_open(struct output *output, const char *path, const struct output_kind *kind)
{
    const char *error = kind != NULL ? output_check(path, kind) : NULL;
    int stream = output_find_stream(path);

    output->file = NULL;
    if (error != NULL)
        return error;

    if (stream >= 0)
        output->file = fdopen(dup(stream), "w");
    else
        output->file = fopen(path, kind != NULL ? "we" : "ae");
    return output->file != NULL ? NULL : strerror(errno);
}

const char *output_close(struct output *output)
{
    bool writes_ok = !ferror(output->file);
    int rc = fclose(output->file);

    output->file = NULL;
    if (rc != 0)
        return strerror(errno);
    return writes_ok ? NULL : "incomplete write";
}
