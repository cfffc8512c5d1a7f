/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/config.h"

#include <inttypes.h>
#include <stdckdint.h>

/* Maximum node timeout, chosen so that twice its value in microseconds fits in an int64_t. */
#define NODE_TIMEOUT_MAX_MS (INT64_MAX / 4000)

/* clang-format off */
#define TEXT(word, text)                {word, CONFIG_TYPE_TEXT, 0, text, 0, 0, NULL}
#define WORDS(word, text)               {word, CONFIG_TYPE_WORDS, 0, text, 0, 0, NULL}
#define INTEGER(word, number, min, max) {word, CONFIG_TYPE_INTEGER, number, NULL, min, max, NULL}
#define SIZE(word, number, min)         {word, CONFIG_TYPE_SIZE, number, NULL, min, INT64_MAX, NULL}
#define KEYWORD(word, number, ...)      {word, CONFIG_TYPE_KEYWORD, number, NULL, 0, 0, (const char *const[]){__VA_ARGS__, NULL}}
#define YES_NO(word, number)            KEYWORD(word, number, "no", "yes")

const struct config_parameter config_parameters[CONFIG_COUNT] = {
    [CONFIG_REQUIREPASS] = TEXT("requirepass", ""),
    [CONFIG_MAXMEMORY] = SIZE("maxmemory", 1 << 30, 0),
    [CONFIG_TIMEOUT] = INTEGER("timeout", 0, 0, INT_MAX),
    [CONFIG_MAXCLIENTS] = INTEGER("maxclients", 10000, 1, INT_MAX),
    [CONFIG_HZ] = INTEGER("hz", 10, 1, 500),
    [CONFIG_CLUSTER_NODE_TIMEOUT] = INTEGER("cluster-node-timeout", 15000, 0, NODE_TIMEOUT_MAX_MS),
    [CONFIG_MAXMEMORY_POLICY] = KEYWORD("maxmemory-policy", EVICT_ACKS, "acks", "noeviction"),
    [CONFIG_APPENDONLY] = YES_NO("appendonly", 0),
    [CONFIG_APPENDFSYNC] = KEYWORD("appendfsync", FSYNC_EVERYSEC, "everysec", "always", "no"),

    [CONFIG_PORT] = INTEGER("port", 7711, 0, 65535),
    [CONFIG_DAEMONIZE] = YES_NO("daemonize", 0),
    [CONFIG_BIND] = WORDS("bind", ""),
    [CONFIG_UNIXSOCKET] = TEXT("unixsocket", ""),
    [CONFIG_LOGFILE] = TEXT("logfile", ""),
    [CONFIG_PIDFILE] = TEXT("pidfile", "/var/run/disque.pid"),
    [CONFIG_DIR] = TEXT("dir", ""),
    [CONFIG_CLUSTER_CONFIG_FILE] = TEXT("cluster-config-file", "nodes.conf"),
    [CONFIG_APPENDFILENAME] = TEXT("appendfilename", "disque.aof"),

    [CONFIG_UNIXSOCKETPERM] = {"unixsocketperm", CONFIG_TYPE_MODE, 0, NULL, 0, 0777, NULL},
    [CONFIG_AOF_LOAD_TRUNCATED] = YES_NO("aof-load-truncated", 1),
    [CONFIG_AOF_ENQUEUE_JOBS_ONCE] = YES_NO("aof-enqueue-jobs-once", 0),

    [CONFIG_ACTIVEREHASHING] = YES_NO("activerehashing", 1),
    [CONFIG_AOF_REWRITE_INCREMENTAL_FSYNC] = YES_NO("aof-rewrite-incremental-fsync", 1),
    [CONFIG_AUTO_AOF_REWRITE_MIN_SIZE] = SIZE("auto-aof-rewrite-min-size", 64 << 20, INT64_MIN),
    [CONFIG_AUTO_AOF_REWRITE_PERCENTAGE] = INTEGER("auto-aof-rewrite-percentage", 100, 0, INT_MAX),
    [CONFIG_CLIENT_OUTPUT_BUFFER_LIMIT] = WORDS("client-output-buffer-limit", "normal 0 0 0"),
    [CONFIG_DATABASES] = INTEGER("databases", 16, 1, INT_MAX),
    [CONFIG_LATENCY_MONITOR_THRESHOLD] = INTEGER("latency-monitor-threshold", 0, 0, INT64_MAX),
    [CONFIG_LOGLEVEL] = KEYWORD("loglevel", 2, "debug", "verbose", "notice", "warning"),
    [CONFIG_MAXMEMORY_SAMPLES] = INTEGER("maxmemory-samples", 5, 1, INT_MAX),
    [CONFIG_NO_APPENDFSYNC_ON_REWRITE] = YES_NO("no-appendfsync-on-rewrite", 0),
    [CONFIG_SLOWLOG_LOG_SLOWER_THAN] = INTEGER("slowlog-log-slower-than", 10000, INT64_MIN, INT64_MAX),
    [CONFIG_SLOWLOG_MAX_LEN] = INTEGER("slowlog-max-len", 128, INT64_MIN, INT64_MAX),
    [CONFIG_SYSLOG_ENABLED] = YES_NO("syslog-enabled", 0),
    [CONFIG_SYSLOG_FACILITY] = KEYWORD("syslog-facility", 1, "user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"),
    [CONFIG_SYSLOG_IDENT] = TEXT("syslog-ident", "disque"),
    [CONFIG_TCP_BACKLOG] = INTEGER("tcp-backlog", 511, 0, INT_MAX),
    [CONFIG_TCP_KEEPALIVE] = INTEGER("tcp-keepalive", 0, 0, INT_MAX),
};
/* clang-format on */

void config_init(struct config *config)
{
    *config = (struct config){0};
    for (enum config_name name = 0; name < CONFIG_COUNT; name++) {
        config->numbers[name] = config_parameters[name].number;
        if (config_parameters[name].text != NULL)
            buffer_add_text(&config->texts[name], config_parameters[name].text);
    }
}

void config_fini(struct config *config)
{
    for (enum config_name name = 0; name < CONFIG_COUNT; name++)
        buffer_fini(&config->texts[name]);
}

void config_store_number(struct config *config, enum config_name name, int64_t number)
{
    config->is_set[name] = true;
    config->numbers[name] = number;
}

void config_store_text(struct config *config, enum config_name name, struct bytes text)
{
    config->is_set[name] = true;
    config->texts[name].size = 0;
    buffer_add_bytes(&config->texts[name], text);
}

void config_merge(struct config *config, const struct config *changes)
{
    for (enum config_name name = 0; name < CONFIG_COUNT; name++) {
        if (!changes->is_set[name])
            continue;
        if (config_parameters[name].text != NULL)
            config_store_text(config, name, config_get_text(changes, name));
        else
            config_store_number(config, name, changes->numbers[name]);
    }

    if (changes->is_set[CONFIG_REQUIREPASS])
        config->needs_password = changes->needs_password;
}

int config_find(struct bytes word)
{
    for (int name = 0; name < CONFIG_COUNT; name++) {
        if (bytes_equal_text_nocase(word, config_parameters[name].word))
            return name;
    }
    return -1;
}

int config_find_keyword(enum config_name name, struct bytes word)
{
    const char *const *keywords = config_parameters[name].keywords;

    for (int i = 0; keywords[i] != NULL; i++) {
        if (bytes_equal_text_nocase(word, keywords[i]))
            return i;
    }
    return -1;
}

int64_t config_get_unit(struct bytes suffix)
{
    static const struct {
        const char *name;
        int64_t bytes;
    } units[] = {
        {"", 1},        {"b", 1},        {"k", 1000},       {"kb", 1 << 10},
        {"m", 1000000}, {"mb", 1 << 20}, {"g", 1000000000}, {"gb", 1 << 30},
    };

    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        if (bytes_equal_text_nocase(suffix, units[i].name))
            return units[i].bytes;
    }
    return 0;
}

const char *config_parameter_name(enum config_name name)
{
    return config_parameters[name].word;
}

bool config_is_default(const struct config *config, enum config_name name)
{
    const struct config_parameter *parameter = &config_parameters[name];

    if (parameter->text != NULL)
        return bytes_equal_text(config_get_text(config, name), parameter->text);
    return config->numbers[name] == parameter->number;
}

void config_format(const struct config *config, enum config_name name, struct buffer *out)
{
    const struct config_parameter *parameter = &config_parameters[name];

    if (parameter->text != NULL)
        buffer_add_bytes(out, config_get_text(config, name));
    else if (parameter->type == CONFIG_TYPE_KEYWORD)
        buffer_add_text(out, parameter->keywords[config->numbers[name]]);
    else if (parameter->type == CONFIG_TYPE_MODE)
        buffer_printf(out, "%o", (unsigned)config->numbers[name]);
    else
        buffer_printf(out, "%" PRId64, config->numbers[name]);
}

/* ---- CONFIG SET ---- */

/* Parses a size such as "100mb" into *bytes. Returns false if it is malformed or overflows. */
static bool parse_size(struct bytes text, int64_t *bytes)
{
    size_t digits = 0;
    int64_t unit;

    while (digits < text.size && is_digit(text.data[digits]))
        digits++;
    if (digits == 0 || !bytes_to_integer((struct bytes){text.data, digits}, bytes))
        return false;

    unit = config_get_unit(bytes_skip_prefix(text, digits));
    return unit > 0 && !ckd_mul(bytes, *bytes, unit);
}

/* Parses the value of a non-string parameter. Returns false if the value is malformed or out of range. */
static bool parse_number(enum config_name name, struct bytes value, int64_t *number)
{
    const struct config_parameter *parameter = &config_parameters[name];
    bool is_number;

    if (parameter->type == CONFIG_TYPE_KEYWORD) {
        *number = config_find_keyword(name, value);
        return *number >= 0;
    }

    if (parameter->type == CONFIG_TYPE_SIZE)
        is_number = parse_size(value, number);
    else
        is_number = bytes_to_integer(value, number);
    return is_number && *number >= parameter->min && *number <= parameter->max;
}

bool config_set_value(struct config *config, enum config_name name, struct bytes value)
{
    int64_t number;

    if (name == CONFIG_REQUIREPASS)
        config->needs_password = value.size > 0;

    if (config_parameters[name].text != NULL) {
        config_store_text(config, name, value);
        return true;
    }

    if (!parse_number(name, value, &number))
        return false;
    config_store_number(config, name, number);
    return true;
}

enum config_result config_set(struct config *config, struct bytes word, struct bytes value)
{
    int name = config_find(word);

    if (name < 0 || name >= CONFIG_FIRST_FIXED)
        return CONFIG_UNSUPPORTED;
    if (name == CONFIG_REQUIREPASS && value.size > CONFIG_PASSWORD_SIZE_MAX)
        return CONFIG_INVALID;
    return config_set_value(config, (enum config_name)name, value) ? CONFIG_OK : CONFIG_INVALID;
}
