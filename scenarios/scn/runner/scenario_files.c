/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/scenario_files.h"

#include "mockd/server/cli.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

void files_fini(struct files *files)
{
    for (size_t i = 0; i < files->count; i++)
        free(files->paths[i]);
    free(files->paths);
    *files = (struct files){0};
}

/* Compares names bytewise, because the order produced by alphasort depends on the locale. */
static int compare_names(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int is_visible_dirent(const struct dirent *entry)
{
    return entry->d_name[0] != '.';
}

/* Adds a file, or recursively adds the .scn files in a directory. Symbolic links to directories are followed
 * only at the top level. */
static int add_path(struct files *files, const char *path, bool is_nested)
{
    const char *extension = strrchr(path, '.');
    struct dirent **entries;
    struct stat status;
    int count, rc = 0;

    if ((is_nested ? lstat : stat)(path, &status) != 0)
        return errno;
    if (!S_ISDIR(status.st_mode)) {
        if (is_nested && (extension == NULL || strcmp(extension, ".scn") != 0))
            return 0;
        files->paths = xrealloc(files->paths, (files->count + 1) * sizeof(*files->paths));
        files->paths[files->count++] = xmemdup(path, strlen(path) + 1);
        return 0;
    }
    count = scandir(path, &entries, is_visible_dirent, compare_names);
    if (count < 0)
        return errno;
    for (int i = 0; i < count; i++) {
        struct buffer entry = {0};

        buffer_printf(&entry, "%s/%s", path, entries[i]->d_name);
        if (rc == 0)
            rc = add_path(files, entry.data, true);
        buffer_fini(&entry);
        free(entries[i]);
    }
    free(entries);
    return rc;
}

int files_add(struct files *files, const char *path)
{
    return add_path(files, path, false);
}

struct scenario *make_invalid_scenario(const char *path, const char *reason)
{
    struct scenario *scenario = xcalloc(1, sizeof(*scenario));

    scenario->path = arena_copy(&scenario->arena, bytes_of(path)).data;
    buffer_printf(&scenario->error, "%s: %s\n", path, reason);
    return scenario;
}

struct scenario *load_scenario(const char *path)
{
    struct buffer content = {0};
    int rc = cli_read_file(path, &content);
    struct scenario *scenario = rc == 0 ? parse_scenario(path, content.data, content.size)
                                        : make_invalid_scenario(path, strerror(rc));

    buffer_fini(&content);
    return scenario;
}
