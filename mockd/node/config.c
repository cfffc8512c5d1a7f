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

/* Parses a size such as "100mb" into *bytes. Returns false if it is malformed or overflows. */
static bool parse_size(struct bytes text, int64_t *bytes)
{
    size_t digits = 0;
    struct bytes suffix;

    while (digits < text.size && isdigit((unsigned char)text.data[digits]))
        digits++;
    if (digits == 0 || !bytes_to_integer((struct bytes){text.data, digits}, bytes))
        return false;

    suffix = bytes_skip_prefix(text, digits);
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        if (bytes_equal_text_nocase(suffix, units[i].name))
            return !__builtin_mul_overflow(*bytes, units[i].bytes, bytes);
    }
    return false;
}

static void set_config_string(struct config *config, enum config_name name, struct bytes text)
{
    config->texts[name].size = 0;
    buffer_add(&config->texts[name], text.data, text.size);
}

/* Parses the value of a non-string parameter. A keyword is converted to its index in parameter->values.
 * Returns false if the value is malformed or out of range. */
static bool parse_number(const struct parameter *parameter, struct bytes value, int64_t *number)
{
    bool is_number;

    if (parameter->values[0] != NULL) {
        for (int i = 0; i < VALUES_MAX && parameter->values[i] != NULL; i++) {
            if (bytes_equal_text_nocase(value, parameter->values[i])) {
                *number = i;
                return true;
            }
        }
        return false;
    }

    if (parameter->is_size)
        is_number = parse_size(value, number);
    else
        is_number = bytes_to_integer(value, number);
    return is_number && *number >= parameter->min && *number <= parameter->max;
}

/* Sets a parameter from its text form. Returns false, leaving it unchanged, if the value is invalid. */
static bool set_config_value(struct config *config, enum config_name name, struct bytes value)
{
    const struct parameter *parameter = &parameters[name];
    int64_t number;

    if (parameter->text != NULL) {
        set_config_string(config, name, value);
        return true;
    }

    if (!parse_number(parameter, value, &number))
        return false;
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
    for (int name = 0; name < CONFIG_COUNT; name++) {
        if (bytes_equal_text_nocase(word, parameters[name].word))
            return name;
    }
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
    struct bytes invalid_line;
    bool changes_fixed_parameter = false;

    config_init(&config);
    invalid_line = config_parse(&config, lines);
    for (enum config_name name = 0; name < CONFIG_COUNT; name++) {
        if (parameters[name].is_fixed && !config_is_default(&config, name))
            changes_fixed_parameter = true;
    }
    config_fini(&config);

    return invalid_line.data == NULL && !changes_fixed_parameter;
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

    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (bytes_equal_text_nocase(word, words[i]))
            return true;
    }
    return false;
}

/* Stores the remaining words of a line in `value`, unquoted and separated by spaces. Returns false if there
 * are none or their quoting is invalid. */
static bool parse_arguments(struct line_words *line, struct buffer *value)
{
    struct bytes word;
    enum line_result result = line_next_word(line, &word);

    if (result == LINE_END)
        return false;

    value->size = 0;
    while (result == LINE_WORD) {
        buffer_printf(value, "%s%.*s", value->size > 0 ? " " : "", BYTES_ARG(word));
        result = line_next_word(line, &word);
    }
    return result == LINE_END;
}

/* Parses the "NAME VALUE" words of a line that is neither blank nor a comment. Sets *name to the result of
 * config_find, unless the name is badly quoted. Returns false if the line is invalid. */
static bool parse_setting(struct line_words *line, int *name, struct buffer *value)
{
    struct bytes word;

    if (line_next_word(line, &word) != LINE_WORD)
        return false;
    *name = config_find(word);
    if (!parse_arguments(line, value))
        return false;

    /* Reject "yes" instead of ignoring it, because the jobs it should restore would be lost. */
    if (bytes_equal_text_nocase(word, "aof-enqueue-jobs-once"))
        return bytes_equal_text_nocase(buffer_bytes(value), "no");
    return *name >= 0 || is_ignored_parameter(word);
}

/* Parses one configuration line into *name and `value`. *name is -1 if the line does not name a parameter
 * that mockd implements. Returns false if the line is invalid. */
static bool parse_line(struct bytes text, int *name, struct buffer *value)
{
    struct bytes trimmed = bytes_trim(text);
    char *copy;
    bool is_valid;

    *name = -1;
    if (trimmed.size == 0 || bytes_has_prefix(trimmed, "#"))
        return true;

    /* Words are unquoted in place, so parse a copy. */
    copy = xmemdup(trimmed.data, trimmed.size);
    is_valid = parse_setting(&(struct line_words){copy, copy + trimmed.size}, name, value);
    free(copy);
    return is_valid;
}

struct bytes config_parse(struct config *config, struct bytes text)
{
    struct buffer value = {0};
    struct bytes invalid_line = {0};

    while (text.size > 0) {
        struct bytes line = bytes_next_token(&text, '\n');
        int name;
        bool is_valid = parse_line(line, &name, &value);

        if (is_valid && name >= 0)
            is_valid = set_config_value(config, (enum config_name)name, buffer_bytes(&value));
        if (!is_valid) {
            invalid_line = line;
            break;
        }
    }

    buffer_fini(&value);
    return invalid_line;
}

int config_save(const struct config *config, struct disk *disk)
{
    struct bytes old_text = disk_get_contents(disk, DISK_CONFIG);
    struct buffer text = {0};
    struct buffer value = {0};
    int rc;

    assert(disk_file_exists(disk, DISK_CONFIG));

    /* Keep comments, blank lines and the parameters that mockd ignores. */
    while (old_text.size > 0) {
        struct bytes line = bytes_next_token(&old_text, '\n');
        int name;

        parse_line(line, &name, &value);
        if (name < 0)
            buffer_printf(&text, "%.*s\n", BYTES_ARG(line));
    }

    /* Replace all other lines with the settings that differ from their defaults. */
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
