/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_CONFIG_H
#define MOCKD_MODEL_NODE_CONFIG_H

/* A node's configuration, and the rules of CONFIG SET. A file follows other rules; see config_file.h. */

#include "mockd/base/bytes.h"

/* Disque's configuration parameters (§3.1). */
enum config_name {
    CONFIG_REQUIREPASS,
    CONFIG_MAXMEMORY,
    CONFIG_TIMEOUT,
    CONFIG_MAXCLIENTS,
    CONFIG_HZ,
    CONFIG_CLUSTER_NODE_TIMEOUT,
    CONFIG_MAXMEMORY_POLICY,
    CONFIG_APPENDONLY,
    CONFIG_APPENDFSYNC,

    /* These apply to disque-server and can only be set at startup. */
    CONFIG_PORT,
    CONFIG_FIRST_FIXED = CONFIG_PORT,
    CONFIG_DAEMONIZE,
    CONFIG_BIND,
    CONFIG_UNIXSOCKET,
    CONFIG_LOGFILE,
    CONFIG_PIDFILE,
    CONFIG_DIR,
    CONFIG_CLUSTER_CONFIG_FILE,
    CONFIG_APPENDFILENAME,
    CONFIG_VISIBLE_COUNT,

    /* CONFIG GET and CONFIG SET do not know the rest. */
    CONFIG_UNIXSOCKETPERM = CONFIG_VISIBLE_COUNT,
    CONFIG_AOF_LOAD_TRUNCATED,
    CONFIG_AOF_ENQUEUE_JOBS_ONCE,

    /* These have no effect, and are only checked and kept for CONFIG REWRITE. */
    CONFIG_ACTIVEREHASHING,
    CONFIG_AOF_REWRITE_INCREMENTAL_FSYNC,
    CONFIG_AUTO_AOF_REWRITE_MIN_SIZE,
    CONFIG_AUTO_AOF_REWRITE_PERCENTAGE,
    CONFIG_CLIENT_OUTPUT_BUFFER_LIMIT,
    CONFIG_DATABASES,
    CONFIG_LATENCY_MONITOR_THRESHOLD,
    CONFIG_LOGLEVEL,
    CONFIG_MAXMEMORY_SAMPLES,
    CONFIG_NO_APPENDFSYNC_ON_REWRITE,
    CONFIG_SLOWLOG_LOG_SLOWER_THAN,
    CONFIG_SLOWLOG_MAX_LEN,
    CONFIG_SYSLOG_ENABLED,
    CONFIG_SYSLOG_FACILITY,
    CONFIG_SYSLOG_IDENT,
    CONFIG_TCP_BACKLOG,
    CONFIG_TCP_KEEPALIVE,
    CONFIG_COUNT,
};

enum { CONFIG_PASSWORD_SIZE_MAX = 512 };

enum eviction_policy { EVICT_ACKS, EVICT_NOTHING };

enum fsync_policy { FSYNC_EVERYSEC, FSYNC_ALWAYS, FSYNC_NO };

enum config_type {
    CONFIG_TYPE_TEXT,
    CONFIG_TYPE_WORDS,   /* a text of several words */
    CONFIG_TYPE_KEYWORD, /* stored as an index into `keywords` */
    CONFIG_TYPE_INTEGER,
    CONFIG_TYPE_SIZE, /* bytes, with an optional unit such as mb */
    CONFIG_TYPE_MODE, /* octal file permissions */
};

struct config_parameter {
    const char *word;
    enum config_type type;
    int64_t number;   /* default of a number or keyword */
    const char *text; /* default of a text; NULL for other types */
    int64_t min;      /* range of a number */
    int64_t max;
    const char *const *keywords; /* NULL-terminated */
};

extern const struct config_parameter config_parameters[CONFIG_COUNT];

/* A zero-initialized config sets nothing, and serves to collect settings for config_merge. */
struct config {
    bool is_set[CONFIG_COUNT];
    int64_t numbers[CONFIG_COUNT];     /* numeric values and keyword indexes */
    struct buffer texts[CONFIG_COUNT]; /* string values */

    /* CONFIG SET removes the password if it is empty, whereas a file can demand an empty one. */
    bool needs_password;
};

enum config_result {
    CONFIG_OK,
    CONFIG_UNSUPPORTED, /* unknown or read-only parameter */
    CONFIG_INVALID,
};

/* Gives every parameter its default. */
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

/* These functions store a value without checking it. */
void config_store_number(struct config *config, enum config_name name, int64_t number);
void config_store_text(struct config *config, enum config_name name, struct bytes text);

/* Copies the parameters that have been set in `changes`. */
void config_merge(struct config *config, const struct config *changes);

/* Looks up a parameter by name, ignoring case. Returns -1 if there is no such parameter. */
int config_find(struct bytes word);

/* Returns the index of a parameter's keyword, ignoring case, or -1. */
int config_find_keyword(enum config_name name, struct bytes word);

/* Returns the number of bytes in a unit such as "mb" or "", or 0 if there is no such unit. */
int64_t config_get_unit(struct bytes suffix);

enum config_result config_set(struct config *config, struct bytes word, struct bytes value);

/* Like config_set, but for any parameter that CONFIG GET knows. Returns false if the value is invalid. */
bool config_set_value(struct config *config, enum config_name name, struct bytes value);

const char *config_parameter_name(enum config_name name);

bool config_is_default(const struct config *config, enum config_name name);

void config_format(const struct config *config, enum config_name name, struct buffer *out);

#endif
