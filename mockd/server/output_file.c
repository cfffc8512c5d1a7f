/* SPDX-License-Identifier: MIT */
#include "mockd/server/output_file.h"

#include "mockd/base/bytes.h"
#include "mockd/server/host_files.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* `scn run --log` writes the paths of scenarios between the events. The first event is that of the cluster.
 */
const struct output_kind output_event_log = {"^(# [^\n]*\n)*[0-9]+\\.[0-9]{6} cluster [0-9]+\n",
                                             "the file exists, and is no event log"};

/* Reads the beginning of the file. All outputs are text, and text has no NUL. */
static bool is_of_kind(const char *path, const struct output_kind *kind)
{
    char start[4096 + 1], error[REGEX_ERROR_SIZE];
    FILE *file = fopen(path, "re");
    size_t size;

    if (file == NULL)
        return false;
    size = fread(start, 1, sizeof(start) - 1, file);
    fclose(file);
    return memchr(start, '\0', size) == NULL && bytes_match((struct bytes){start, size}, kind->begins, error);
}

int output_find_stream(const char *path)
{
    return host_file_is_at(path, STDOUT_FILENO)   ? STDOUT_FILENO
           : host_file_is_at(path, STDERR_FILENO) ? STDERR_FILENO
                                                  : -1;
}

/* root may write to read-only files, but they are meant to stay. */
const char *output_check(const char *path, const struct output_kind *kind)
{
    struct stat status;
    int rc;

    if (stat(path, &status) != 0) {
        rc = errno == ENOENT ? host_file_check_dir(path) : errno;
        return rc != 0 ? strerror(rc) : NULL;
    }
    if (S_ISDIR(status.st_mode))
        return strerror(EISDIR);
    if (!S_ISREG(status.st_mode) || output_find_stream(path) >= 0)
        return NULL;
    if ((status.st_mode & 0222) == 0 || access(path, W_OK) != 0)
        return "the file is read-only";
    return status.st_size == 0 || is_of_kind(path, kind) ? NULL : kind->refusal;
}

/* Standard output goes on where it is: opened a second time, its file would lose what it has written. */
const char *output_open(struct output *output, const char *path, const struct output_kind *kind)
{
    const char *problem = kind != NULL ? output_check(path, kind) : NULL;
    int stream = output_find_stream(path);

    output->file = NULL;
    if (problem != NULL)
        return problem;
    output->file = stream >= 0 ? fdopen(dup(stream), "w") : fopen(path, kind != NULL ? "we" : "ae");
    return output->file != NULL ? NULL : strerror(errno);
}

const char *output_close(struct output *output)
{
    bool is_whole = !ferror(output->file);
    int rc = fclose(output->file);

    output->file = NULL;
    return rc != 0 ? strerror(errno) : is_whole ? NULL : "a part of it could not be written";
}
