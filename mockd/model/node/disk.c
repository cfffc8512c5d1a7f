/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/disk.h"

#include <assert.h>

void disk_fini(struct disk *disk)
{
    for (enum disk_file file = 0; file < DISK_FILE_COUNT; file++) {
        buffer_fini(&disk->files[file].bytes);
        if (disk->files[file].backend != NULL)
            disk->files[file].backend->free(disk->files[file].backend);
    }
    config_fini(&disk->settings);
}

const char *disk_path(const struct disk *disk, enum disk_file file)
{
    return disk->files[file].backend != NULL ? disk->files[file].backend->path : NULL;
}

bool disk_file_exists(const struct disk *disk, enum disk_file file)
{
    return disk->files[file].exists;
}

struct buffer *disk_get_append_buffer(struct disk *disk, enum disk_file file)
{
    disk->files[file].exists = true;
    return &disk->files[file].bytes;
}

void disk_truncate_file(struct disk *disk, enum disk_file file, size_t size)
{
    struct disk_backend *backend = disk->files[file].backend;

    assert(size <= disk->files[file].bytes.size);
    disk->files[file].bytes.size = size;
    if (backend != NULL && backend->fd >= 0)
        backend->truncate(backend, size);
}

void disk_delete_file(struct disk *disk, enum disk_file file)
{
    disk_truncate_file(disk, file, 0);
    disk->files[file].exists = false;
}

int disk_flush(struct disk *disk, enum disk_file file)
{
    struct disk_backend *backend = disk->files[file].backend;
    struct bytes bytes = disk_get_contents(disk, file);

    if (backend == NULL)
        return 0;
    if (backend->fd < 0)
        return backend->replace(backend, bytes);

    /* The open host file already contains the first backend->size bytes. */
    assert(backend->size <= bytes.size);
    if (backend->size == bytes.size)
        return 0;
    return backend->append(backend, bytes_skip_prefix(bytes, backend->size));
}

bool disk_lock(struct disk *disk, enum disk_file file)
{
    struct disk_backend *backend = disk->files[file].backend;

    return backend == NULL || backend->lock(backend);
}

int disk_replace_file(struct disk *disk, enum disk_file file, struct bytes bytes)
{
    struct disk_backend *backend = disk->files[file].backend;
    int rc = backend != NULL ? backend->replace(backend, bytes) : 0;

    if (rc != 0)
        return rc;
    disk->files[file].exists = true;
    disk->files[file].bytes.size = 0;
    buffer_add(&disk->files[file].bytes, bytes.data, bytes.size);
    return 0;
}
