/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_DISK_H
#define MOCKD_NODE_DISK_H

#include "mockd/base/bytes.h"

/* The files of a node, which survive its restart. The contents are kept in memory. A file may also have a
 * path on this machine, where every change is written. Functions that can fail return 0 or an errno. */
enum disk_file {
    DISK_CONFIG,     /* the configuration file; exists only if the node was started with one */
    DISK_NODES_CONF, /* nodes.conf */
    DISK_JOBS,       /* the append-only file */
    DISK_FILE_COUNT,
};

/* Where a file is on this machine: see server/host_files.h. Functions return 0 or an errno. */
struct disk_backend {
    char *path;
    size_t size; /* how many bytes were written there so far */
    int fd;      /* -1: it is not open, and the next write replaces the file */
    int (*append)(struct disk_backend *place, struct bytes bytes);
    int (*replace)(struct disk_backend *place, struct bytes bytes);
    void (*truncate)(struct disk_backend *place, size_t size);
    bool (*claim)(struct disk_backend *place);
    void (*free)(struct disk_backend *place);
};

struct stored_file {
    bool exists;
    struct buffer bytes;
    struct disk_backend *place; /* owned; NULL: in memory only */
};

struct disk {
    struct stored_file files[DISK_FILE_COUNT];
};

void disk_fini(struct disk *disk);

/* The path, or NULL. */
const char *disk_path(const struct disk *disk, enum disk_file file);

bool disk_has(const struct disk *disk, enum disk_file file);

/* Valid until the file is changed. */
static inline struct bytes disk_bytes(const struct disk *disk, enum disk_file file)
{
    return buffer_bytes(&disk->files[file].bytes);
}

/* Where to append in memory, until disk_flush. Creates the file if it does not exist. */
struct buffer *disk_buffer(struct disk *disk, enum disk_file file);

/* Writes to the path what was appended. After an error the next call tries again. */
int disk_flush(struct disk *disk, enum disk_file file);

/* Keeps other servers from claiming the file at the path, until this process ends. Creates the file if it
 * does not exist. Returns false if another server has claimed it. */
bool disk_claim(struct disk *disk, enum disk_file file);

/* Truncates a file. */
void disk_truncate(struct disk *disk, enum disk_file file, size_t size);

/* Deletes a file. An empty file remains at its path. */
void disk_delete(struct disk *disk, enum disk_file file);

/* Replaces the whole file. After an error the old one is still there. */
int disk_replace(struct disk *disk, enum disk_file file, struct bytes bytes);

#endif
