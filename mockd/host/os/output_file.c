/* SPDX-License-Identifier: MIT */
#include "mockd/host/os/output_file.h"

#include "mockd/base/bytes.h"
#include "mockd/host/os/host_files.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* An event log starts with a `cluster` event. In logs written by `scn run --log`, that event is preceded by a
 * comment line naming the scenario. */
const struct output_kind output_event_log = {
    .header_pattern = "^(# [^\n]*\n)*[0-9]+\\.[0-9]{6} cluster [0-9]+( on real [^\n]*)?\n",
    .mismatch_error = "file exists and is not an event log",
    .is_written_in_place = true,
};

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

    if (status.st_size == 0 || kind->header_pattern == NULL)
        return NULL;
    return file_matches_kind(path, kind) ? NULL : kind->mismatch_error;
}

/* Returns the size of the path's directory part, including its last slash. */
static size_t get_dir_size(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash != NULL ? (size_t)(slash + 1 - path) : 0;
}

/* Finds the name to which a temporary file must be renamed to become `path`. Returns false if there is none,
 * as for a pipe, a device or the /dev/fd entry of a deleted file. */
static bool find_final_path(const char *path, struct buffer *final_path)
{
    struct stat status;
    char target[PATH_MAX];
    ssize_t size;

    if (stat(path, &status) == 0 && (!S_ISREG(status.st_mode) || status.st_nlink == 0))
        return false;

    /* realpath cannot follow a link to a file that does not exist yet. output_check has rejected a loop. */
    buffer_add_text(final_path, path);
    while ((size = readlink(final_path->data, target, sizeof(target))) > 0) {
        final_path->size = target[0] == '/' ? 0 : get_dir_size(final_path->data);
        buffer_printf(final_path, "%.*s", (int)size, target);
    }
    return true;
}

/* Creates a temporary file next to output->final_path. Unlike mkstemp, this lets the umask decide the
 * permissions. Returns NULL and sets errno on failure. */
static FILE *create_temp_file(struct output *output)
{
    const char *path = output->final_path.data;
    int dir_size = (int)get_dir_size(path);

    for (unsigned number = 0;; number++) {
        output->temp_path.size = 0;
        buffer_printf(&output->temp_path, "%.*s.mockd-%u.tmp", dir_size, path, number);

        FILE *file = fopen(output->temp_path.data, "wxe");

        if (file != NULL || errno != EEXIST)
            return file;
    }
}

/* Gives a temporary file the permissions of the file that it will replace, if there is one. */
static void inherit_permissions(const struct output *output)
{
    struct stat status;

    if (output->final_path.size > 0 && stat(output->final_path.data, &status) == 0)
        fchmod(fileno(output->file), status.st_mode & (S_IRWXU | S_IRWXG | S_IRWXO));
}

static void free_paths(struct output *output)
{
    buffer_fini(&output->temp_path);
    buffer_fini(&output->final_path);
}

/* Cleans up after a failure to open the file, and returns the message for errno. */
static const char *abandon_output(struct output *output)
{
    const char *error = strerror(errno);

    free_paths(output);
    return error;
}

/* If `path` refers to stdout or stderr, duplicates that stream, because reopening would overwrite its
 * output. */
const char *output_open(struct output *output, const char *path, const struct output_kind *kind)
{
    const char *error = kind != NULL ? output_check(path, kind) : NULL;
    int stream = output_find_stream(path);

    *output = (struct output){0};
    if (error != NULL)
        return error;

    if (stream >= 0)
        output->file = fdopen(dup(stream), "w");
    else if (kind == NULL)
        output->file = fopen(path, "ae");
    else if (!kind->is_written_in_place && find_final_path(path, &output->final_path))
        output->file = create_temp_file(output);
    else
        output->file = fopen(path, "we");
    if (output->file == NULL)
        return abandon_output(output);

    inherit_permissions(output);
    return NULL;
}

/* Closes the file and puts it in place, unless `error` is not NULL or a write has failed. Returns the error.
 */
static const char *finish_output(struct output *output, const char *error)
{
    bool writes_ok = !ferror(output->file);

    if (fclose(output->file) != 0)
        error = strerror(errno);
    if (error == NULL && !writes_ok)
        error = "incomplete write";
    output->file = NULL;

    if (output->temp_path.size > 0) {
        if (error == NULL && rename(output->temp_path.data, output->final_path.data) != 0)
            error = strerror(errno);
        if (error != NULL)
            unlink(output->temp_path.data);
    }
    free_paths(output);
    return error;
}

const char *output_close(struct output *output)
{
    return finish_output(output, NULL);
}

static const char *write_and_close(struct output *output, struct bytes content)
{
    bool is_written = fwrite(content.data, 1, content.size, output->file) == content.size;

    return finish_output(output, is_written ? NULL : strerror(errno));
}

const char *output_write(const char *path, const struct output_kind *kind, struct bytes content)
{
    struct output output;
    const char *error = output_open(&output, path, kind);

    return error != NULL ? error : write_and_close(&output, content);
}

const char *output_replace(const char *path, struct bytes content)
{
    struct output output = {0};

    buffer_add_text(&output.final_path, path);
    output.file = create_temp_file(&output);
    return output.file == NULL ? abandon_output(&output) : write_and_close(&output, content);
}
