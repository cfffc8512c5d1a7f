/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_DISK_H
#define MOCKD_MODEL_NODE_DISK_H

#include "mockd/model/node/config.h"

/* A node's persistent files, which survive restarts. Contents are held in memory and can optionally be
 * mirrored to files on the host. Functions that return int return 0 or an errno value. */
enum disk_file {
    DISK_CONFIG,     /* configuration file; exists only if the node was started with one */
    DISK_NODES_CONF, /* cluster membership (nodes.conf) */
    DISK_JOBS,       /* append-only file */
    DISK_FILE_COUNT,
};

/* Backend that mirrors a file to the host (see os/host_files.h). `append` and `replace` return 0 or an
 * errno value. */
struct disk_backend {
    char *path;
    size_t size; /* number of bytes written to the host file */
    int fd;      /* -1 if the file is not open, in which case the next write replaces it */
    int (*append)(struct disk_backend *backend, struct bytes bytes);
    int (*replace)(struct disk_backend *backend, struct bytes bytes);
    void (*truncate)(struct disk_backend *backend, size_t size);
    bool (*lock)(struct disk_backend *backend);
    void (*free)(struct disk_backend *backend);
};

struct stored_file {
    bool exists;
    struct buffer bytes;
    struct disk_backend *backend; /* owned; NULL if the file exists only in memory */
};

struct disk {
    struct stored_file files[DISK_FILE_COUNT];

    /* What DISK_CONFIG sets. Whoever provides that file parses it, because it may refer to other files. */
    struct config settings;
};

void disk_fini(struct disk *disk);

/* Returns the file's path on the host, or NULL if the file exists only in memory. */
const char *disk_path(const struct disk *disk, enum disk_file file);

bool disk_file_exists(const struct disk *disk, enum disk_file file);

/* Returns the file's contents, which remain valid until the file is modified. */
static inline struct bytes disk_get_contents(const struct disk *disk, enum disk_file file)
{
    return buffer_bytes(&disk->files[file].bytes);
}

/* Returns the file's buffer for appending, creating the file if necessary. Call disk_flush afterward. */
struct buffer *disk_get_append_buffer(struct disk *disk, enum disk_file file);

/* Writes appended data to the host file. If the write fails, the next call retries it. */
int disk_flush(struct disk *disk, enum disk_file file);

/* Locks the host file until this process exits, creating the file if necessary. Returns false if another
 * server holds the lock. */
bool disk_lock(struct disk *disk, enum disk_file file);

void disk_truncate_file(struct disk *disk, enum disk_file file, size_t size);

/* Deletes a file. The host file, if any, is truncated rather than removed. */
void disk_delete_file(struct disk *disk, enum disk_file file);

/* Replaces the file's contents. On failure, the old contents are preserved. */
int disk_replace_file(struct disk *disk, enum disk_file file, struct bytes bytes);

#endif
