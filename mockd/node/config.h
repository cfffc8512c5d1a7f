/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_CONFIG_H
#define MOCKD_NODE_CONFIG_H

#include "mockd/base/bytes.h"
#include "mockd/node/disk.h"

/* Configuration parameters that mockd implements (§3.1). */
enum config_name {
    CONFIG_REQUIREPASS,
    CONFIG_MAXMEMORY,
    CONFIG_TIMEOUT,
    CONFIG_MAXCLIENTS,
    CONFIG_HZ,
    CONFIG_CLUSTER_NODE_TIMEOUT,
    CONFIG_MAXMEMORY_POLICY,
    CONFIG_APPENDONLY,
    /* The remaining parameters apply to disque-server and can only be set at startup. */
    CONFIG_PORT,
    CONFIG_DAEMONIZE,
    CONFIG_BIND,
    CONFIG_UNIXSOCKET,
    CONFIG_LOGFILE,
    CONFIG_PIDFILE,
    CONFIG_DIR,
    CONFIG_CLUSTER_CONFIG_FILE,
    CONFIG_APPENDFILENAME,
    CONFIG_COUNT,
};

enum eviction_policy { EVICT_ACKS, EVICT_NOTHING };

struct config {
    int64_t numbers[CONFIG_COUNT];     /* numeric values and keyword indexes */
    struct buffer texts[CONFIG_COUNT]; /* string values */
};

enum config_result {
    CONFIG_OK,
    CONFIG_UNSUPPORTED, /* unknown or read-only parameter */
    CONFIG_INVALID,
};

void config_init(struct config *config);
void config_fini(struct config *config);

static inline int64_t config_get_number(const struct config *config, enum config_name name)
{
    return config->numbers[name];
}

static inline struct bytes config_get_text(const struct config *config, enum config_name name)
{
    return buffer_bytes(&config->texts[name]);
}

/* Looks up a parameter by name, ignoring case. Returns -1 if there is no such parameter. */
int config_find(struct bytes word);

enum config_result config_set(struct config *config, struct bytes word, struct bytes value);

/* Returns true if all the "NAME VALUE" lines are valid and none changes a startup-only parameter. */
bool config_lines_are_valid(struct bytes lines);

const char *config_parameter_name(enum config_name name);

bool config_is_default(const struct config *config, enum config_name name);

void config_format(const struct config *config, enum config_name name, struct buffer *out);

/* Parses a configuration file up to the first invalid line. Returns that line, or {NULL, 0} on success. */
struct bytes config_parse(struct config *config, struct bytes text);

/* Implements CONFIG REWRITE. The configuration file must exist. Returns 0 or an errno value. */
int config_save(const struct config *config, struct disk *disk);

#endif
