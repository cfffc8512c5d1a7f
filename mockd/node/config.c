/* SPDX-License-Identifier: MIT */
#include "mockd/node/config.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

enum { VALUES_MAX = 4 };

/* Maximum node timeout, chosen so that twice its value in microseconds fits in an int64_t. */
#define NODE_TIMEOUT_MAX_MS (INT64_MAX / 4000)

/* Definition of a configuration parameter. Its value is a string, a keyword, a size or an integer. */
struct parameter {
    const char *word;
    int64_t number;   /* default for non-string parameters */
    const char *text; /* default for string parameters; NULL for other types */
    int64_t min;
    int64_t max;
    const char *values[VALUES_MAX]; /* allowed keywords; the value is stored as an index into this array */
    bool is_size;
    bool is_fixed; /* cannot be changed with CONFIG SET */
};

/* clang-format off */
#define NUMBER(word, number, min, max) {word, number, NULL, min, max, {NULL}, false, false}
#define SIZE(word, number)             {word, number, NULL, 0, INT64_MAX, {NULL}, true, false}
#define WORD(word, number, ...)        {word, number, NULL, 0, 0, {__VA_ARGS__}, false, false}
#define FIXED_TEXT(word, text)         {word, 0, text, 0, 0, {NULL}, false, true}

static const struct parameter parameters[CONFIG_COUNT] = {
    [CONFIG_REQUIREPASS] = {"requirepass", 0, "", 0, 0, {NULL}, false, false},
    [CONFIG_MAXMEMORY] = SIZE("maxmemory", 1 << 30),
    [CONFIG_TIMEOUT] = NUMBER("timeout", 0, 0, INT_MAX),
    [CONFIG_MAXCLIENTS] = NUMBER("maxclients", 10000, 1, INT_MAX),
    [CONFIG_HZ] = NUMBER("hz", 10, 1, 500),
    [CONFIG_CLUSTER_NODE_TIMEOUT] = NUMBER("cluster-node-timeout", 15000, 0, NODE_TIMEOUT_MAX_MS),
    [CONFIG_MAXMEMORY_POLICY] = WORD("maxmemory-policy", EVICT_ACKS, "acks", "noeviction"),
    [CONFIG_APPENDONLY] = WORD("appendonly", 0, "no", "yes"),
    [CONFIG_PORT] = {"port", 7711, NULL, 0, 65535, {NULL}, false, true},
    [CONFIG_DAEMONIZE] = {"daemonize", 0, NULL, 0, 0, {"no", "yes"}, false, true},
    [CONFIG_BIND] = FIXED_TEXT("bind", ""),
    [CONFIG_UNIXSOCKET] = FIXED_TEXT("unixsocket", ""),
    [CONFIG_LOGFILE] = FIXED_TEXT("logfile", ""),
    [CONFIG_PIDFILE] = FIXED_TEXT("pidfile", "/var/run/disque.pid"),
    [CONFIG_DIR] = FIXED_TEXT("dir", ""),
    [CONFIG_CLUSTER_CONFIG_FILE] = FIXED_TEXT("cluster-config-file", "nodes.conf"),
    [CONFIG_APPENDFILENAME] = FIXED_TEXT("appendfilename", "disque.aof"),
};
/* clang-format on */

/* Unit suffixes accepted by parse_size. */
static const struct {
    const char *name;
    int64_t bytes;
} units[] = {
    {"", 1},        {"b", 1},        {"k", 1000},       {"kb", 1 << 10},
    {"m", 1000000}, {"mb", 1 << 20}, {"g", 1000000000}, {"gb", 1 << 30},
};

static bool parse_size(struct bytes text, int64_t *bytes)
{
    size_t digits = 0;

    while (digits < text.size && isdigit((unsigned char)text.data[digits]))
        digits++;
    if (digits == 0 || !bytes_to_integer((struct bytes){text.data, digits}, bytes))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (bytes_equal_text_nocase(bytes_skip_prefix(text, digits), units[i].name))
            return !__builtin_mul_overflow(*bytes, units[i].bytes, bytes);
    return false;
}

static void set_config_string(struct config *config, enum config_name name, struct bytes text)
{
    config->texts[name].size = 0;
    buffer_add(&config->texts[name], text.data, text.size);
}

static bool set_config_value(struct config *config, enum config_name name, struct bytes value)
{
    const struct parameter *parameter = &parameters[name];
    int64_t number = 0;

    if (parameter->text != NULL) {
        set_config_string(config, name, value);
        return true;
    }
    if (parameter->values[0] != NULL) {
        while (number < VALUES_MAX && parameter->values[number] != NULL &&
               !bytes_equal_text_nocase(value, parameter->values[number]))
            number++;
        if (number == VALUES_MAX || parameter->values[number] == NULL)
            return false;
    } else if (!(parameter->is_size ? parse_size(value, &number) : bytes_to_integer(value, &number)) ||
               number < parameter->min || number > parameter->max) {
        return false;
    }
    config->numbers[name] = number;
    return true;
}

void config_init(struct config *config)
{
    *config = (struct config){0};
    for (enum config_name name = 0; name < CONFIG_COUNT; name++) {
        config->numbers[name] = parameters[name].number;
        if (parameters[name].text != NULL)
            set_config_string(config, name, bytes_of(parameters[name].text));
    }
}

void config_fini(struct config *config)
{
    for (enum config_name name = 0; name < CONFIG_COUNT; name++)
        buffer_fini(&config->texts[name]);
}

int config_find(struct bytes word)
{
    for (int name = 0; name < CONFIG_COUNT; name++)
        if (bytes_equal_text_nocase(word, parameters[name].word))
            return name;
    return -1;
}

enum config_result config_set(struct config *config, struct bytes word, struct bytes value)
{
    int name = config_find(word);

    if (name < 0 || parameters[name].is_fixed)
        return CONFIG_UNSUPPORTED;
    return set_config_value(config, (enum config_name)name, value) ? CONFIG_OK : CONFIG_INVALID;
}

bool config_lines_are_valid(struct bytes lines)
{
    struct config config;
    bool is_valid;

    config_init(&config);
    is_valid = config_parse(&config, lines).data == NULL;
    for (enum config_name name = 0; name < CONFIG_COUNT; name++)
        is_valid &= !parameters[name].is_fixed || config_is_default(&config, name);
    config_fini(&config);
    return is_valid;
}

const char *config_parameter_name(enum config_name name)
{
    return parameters[name].word;
}

bool config_is_default(const struct config *config, enum config_name name)
{
    const struct parameter *parameter = &parameters[name];

    return config->numbers[name] == parameter->number &&
           (parameter->text == NULL || bytes_equal_text(config_get_text(config, name), parameter->text));
}

void config_format(const struct config *config, enum config_name name, struct buffer *out)
{
    const struct parameter *parameter = &parameters[name];

    if (parameter->text != NULL)
        buffer_add_bytes(out, config_get_text(config, name));
    else if (parameter->values[0] != NULL)
        buffer_add_text(out, parameter->values[config->numbers[name]]);
    else
        buffer_printf(out, "%" PRId64, config->numbers[name]);
}

/* ---- Configuration file ---- */

/* Returns true for Disque parameters that mockd accepts but ignores. */
static bool is_ignored_parameter(struct bytes word)
{
    static const char *const words[] = {"activerehashing",
                                        "aof-load-truncated",
                                        "aof-rewrite-incremental-fsync",
                                        "appendfsync",
                                        "auto-aof-rewrite-min-size",
                                        "auto-aof-rewrite-percentage",
                                        "client-output-buffer-limit",
                                        "databases",
                                        "latency-monitor-threshold",
                                        "loglevel",
                                        "maxmemory-samples",
                                        "no-appendfsync-on-rewrite",
                                        "slowlog-log-slower-than",
                                        "slowlog-max-len",
                                        "syslog-enabled",
                                        "syslog-facility",
                                        "syslog-ident",
                                        "tcp-backlog",
                                        "tcp-keepalive",
                                        "unixsocketperm",
                                        "watchdog-period"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (bytes_equal_text_nocase(word, words[i]))
            return true;
    return false;
}

/* Parses one configuration line and appends its unquoted arguments to `value`. Returns the parameter, or -1
 * if the line does not set one. Sets *is_valid to false if the line is invalid. */
static int parse_line(struct bytes text, struct buffer *value, bool *is_valid)
{
    struct bytes trimmed = bytes_trim(text);
    char *copy = xmemdup(trimmed.data, trimmed.size);
    struct line_words line = {copy, copy + trimmed.size};
    enum line_result result;
    struct bytes word;
    bool must_be_off = false;
    int name = -1;

    *is_valid = true;
    if (!bytes_has_prefix(trimmed, "#") && (result = line_next_word(&line, &word)) != LINE_END) {
        name = result == LINE_WORD ? config_find(word) : -1;
        /* Reject "yes" instead of ignoring it, because the jobs it should restore would be lost. */
        must_be_off = result == LINE_WORD && bytes_equal_text_nocase(word, "aof-enqueue-jobs-once");
        *is_valid = name >= 0 || must_be_off || (result == LINE_WORD && is_ignored_parameter(word));
        for (result = line_next_word(&line, &word), *is_valid &= result == LINE_WORD; result == LINE_WORD;
             result = line_next_word(&line, &word))
            buffer_printf(value, "%s%.*s", value->size > 0 ? " " : "", BYTES_ARG(word));
        *is_valid &=
            result == LINE_END && (!must_be_off || bytes_equal_text_nocase(buffer_bytes(value), "no"));
    }
    free(copy);
    return name;
}

struct bytes config_parse(struct config *config, struct bytes text)
{
    struct buffer value = {0};
    struct bytes line = {0};
    bool is_valid = true;

    while (is_valid && text.size > 0) {
        line = bytes_next_token(&text, '\n');
        value.size = 0;
        if (line.size > 0) {
            int name = parse_line(line, &value, &is_valid);

            is_valid = is_valid &&
                       (name < 0 || set_config_value(config, (enum config_name)name, buffer_bytes(&value)));
        }
    }
    buffer_fini(&value);
    return is_valid ? (struct bytes){0} : line;
}

int config_save(const struct config *config, struct disk *disk)
{
    struct bytes old = disk_get_contents(disk, DISK_CONFIG);
    struct buffer text = {0}, value = {0};
    bool is_valid;
    int rc;

    assert(disk_file_exists(disk, DISK_CONFIG));
    while (old.size > 0) {
        struct bytes line = bytes_next_token(&old, '\n');

        if (line.size == 0 || parse_line(line, &value, &is_valid) < 0)
            buffer_printf(&text, "%.*s\n", BYTES_ARG(line));
    }
    for (enum config_name name = 0; name < CONFIG_COUNT; name++) {
        if (config_is_default(config, name))
            continue;
        value.size = 0;
        config_format(config, name, &value);
        buffer_printf(&text, "%s ", parameters[name].word);
        buffer_add_quoted(&text, buffer_bytes(&value), SIZE_MAX);
        buffer_add_text(&text, "\n");
    }
    rc = disk_replace_file(disk, DISK_CONFIG, buffer_bytes(&text));
    buffer_fini(&text);
    buffer_fini(&value);
    return rc;
}
