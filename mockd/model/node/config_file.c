/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/config_file.h"

#include "mockd/base/lang/typed_text.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

enum { SHOWN_SIZE_MAX = 60 };

[[gnu::format(printf, 2, 3)]]
static bool fail(struct buffer *error, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    buffer_vprintf(error, format, args);
    va_end(args);
    return false;
}

static bool fail_with_value(struct buffer *error, const char *value)
{
    buffer_add_text(error, ", got ");
    buffer_add_quoted(error, bytes_of(value), SHOWN_SIZE_MAX);
    return false;
}

/* ---- Splitting a line ---- */

bool directive_parse(struct directive *directive, struct bytes line)
{
    struct bytes text = bytes_trim(line);

    *directive = (struct directive){.joined = bytes_of("")};
    if (text.size == 0 || text.data[0] == '#')
        return true;

    char *copy = memcpy(arena_new(&directive->arena, text.size, 1), text.data, text.size);
    struct line_words words = {copy, copy + text.size}; /* words are unquoted in place */
    struct buffer joined = {0};
    struct bytes word;
    enum line_result result;

    while ((result = line_next_word(&words, &word)) == LINE_WORD) {
        if (directive->name == NULL) {
            directive->name = arena_copy(&directive->arena, word).data;
            continue;
        }

        buffer_printf(&joined, "%s%.*s", joined.size > 0 ? " " : "", BYTES_ARG(word));
        if (directive->value_count < ARRAY_LEN(directive->values))
            directive->values[directive->value_count++] = arena_copy(&directive->arena, word).data;
    }
    directive->joined = arena_move_buffer(&directive->arena, &joined);

    bytes_next_word(&text);
    directive->is_quoted = directive->value_count == 1 && bytes_has_prefix(text, "\"");
    return result == LINE_END;
}

void directive_fini(struct directive *directive)
{
    arena_fini(&directive->arena);
}

/* Returns false if a value after the first starts with #, which Disque takes for another value. */
static bool check_no_comment(const struct directive *directive, struct buffer *error)
{
    for (size_t i = 1; i < directive->value_count; i++) {
        if (directive->values[i][0] == '#')
            return fail(error, "a comment cannot follow the value of %s; put it on a line of its own",
                        directive->name);
    }
    return true;
}

bool directive_check_count(const struct directive *directive, size_t count, struct buffer *error)
{
    if (directive->value_count == count)
        return true;
    if (!check_no_comment(directive, error))
        return false;

    if (count > 1)
        return fail(error, "%s takes %zu values", directive->name, count);
    if (directive->value_count == 0)
        return fail(error, "%s needs a value", directive->name);

    const char *first = directive->values[0];
    struct lookalike lookalike = typed_text_find_lookalike(bytes_of(first));

    if (lookalike.at != NULL)
        return fail(error, "%s", lookalike.error);
    if (strcmp(first, "=") == 0)
        return fail(error, "%s takes one value; remove the =", directive->name);
    if (config_get_unit(bytes_of(directive->values[1])) > 1)
        return fail(error, "%s takes one value; write a unit without a space, as in 64mb", directive->name);
    return fail(error, "%s takes one value; put it in quotes if it contains a space", directive->name);
}

/* ---- Values ---- */

/* Reads a number as Disque does, which ignores whatever follows the digits, even an unknown unit. */
static int64_t read_number(const struct config_parameter *parameter, const char *value)
{
    if (parameter->type == CONFIG_TYPE_MODE)
        return strtoll(value, NULL, 8);

    int64_t number = strtoll(value, NULL, 10);

    if (parameter->type == CONFIG_TYPE_INTEGER)
        return parameter->max <= INT_MAX ? (int)number : number; /* atoi truncates */

    size_t sign = value[0] == '-' ? 1 : 0;
    size_t digits = strspn(value + sign, "0123456789");
    int64_t unit = config_get_unit(bytes_of(value + sign + digits));

    if (digits == 0)
        return 0;
    return (int64_t)((uint64_t)number * (uint64_t)MAX(unit, 1));
}

static bool apply_number(const char *value, enum config_name name, struct config *config,
                         struct buffer *error)
{
    const struct config_parameter *parameter = &config_parameters[name];
    int64_t number = read_number(parameter, value);
    int64_t min = parameter->min;

    /* Disque accepts a zero from CONFIG SET and saves it, but refuses it in a file. */
    if (name == CONFIG_MAXMEMORY || name == CONFIG_CLUSTER_NODE_TIMEOUT)
        min = 1;

    if (name == CONFIG_MAXCLIENTS && number < 0) /* Disque stores it as an unsigned number */
        number = parameter->max;

    /* Disque clamps hz, and has no maximum for the node timeout. */
    if (name == CONFIG_HZ)
        number = MAX(number, min);
    if (name == CONFIG_HZ || name == CONFIG_CLUSTER_NODE_TIMEOUT)
        number = MIN(number, parameter->max);

    if (number >= min && number <= parameter->max) {
        config_store_number(config, name, number);
        return true;
    }

    if (parameter->type == CONFIG_TYPE_MODE)
        fail(error, "%s must be an octal mode, such as 700", parameter->word);
    else if (number < min)
        fail(error, "%s must be at least %" PRId64, parameter->word, min);
    else
        fail(error, "%s must be at most %" PRId64, parameter->word, parameter->max);
    return fail_with_value(error, value);
}

static bool apply_keyword(const char *value, enum config_name name, struct config *config,
                          struct buffer *error)
{
    const struct config_parameter *parameter = &config_parameters[name];
    int index = config_find_keyword(name, bytes_of(value));

    if (index < 0) {
        fail(error, "%s must be %s", parameter->word, parameter->keywords[0]);
        for (const char *const *keyword = parameter->keywords + 1; *keyword != NULL; keyword++)
            fail(error, "%s%s", keyword[1] != NULL ? ", " : " or ", *keyword);
        return fail_with_value(error, value);
    }

    /* Reject "yes" instead of ignoring it, because the jobs it should restore would be lost. */
    if (name == CONFIG_AOF_ENQUEUE_JOBS_ONCE && index != 0)
        return fail(error, "mockd does not support aof-enqueue-jobs-once yes; remove the line");

    config_store_number(config, name, index);
    return true;
}

static bool apply_text(const char *value, enum config_name name, struct config *config, struct buffer *error)
{
    bool is_file_name = name == CONFIG_APPENDFILENAME || name == CONFIG_CLUSTER_CONFIG_FILE;

    if (name == CONFIG_REQUIREPASS && strlen(value) > CONFIG_PASSWORD_SIZE_MAX)
        return fail(error, "requirepass must be at most %d bytes long", CONFIG_PASSWORD_SIZE_MAX);
    if (name == CONFIG_APPENDFILENAME && strpbrk(value, "/\\") != NULL)
        return fail(error, "appendfilename must be a file name, not a path; choose its directory with dir");
    if (is_file_name && value[0] == '\0')
        return fail(error, "%s must name a file", config_parameter_name(name));

    if (name == CONFIG_REQUIREPASS)
        config->needs_password = true;
    config_store_text(config, name, bytes_of(value));
    return true;
}

static bool apply_bind(const struct directive *directive, struct config *config, struct buffer *error)
{
    if (!check_no_comment(directive, error))
        return false;
    if (directive->value_count == 0 || directive->value_count > CONFIG_BIND_MAX)
        return fail(error, "bind takes 1 to %d addresses", CONFIG_BIND_MAX);

    for (size_t i = 0; i < directive->value_count; i++) {
        const char *value = directive->values[i];
        bool is_list = value[0] == '-' || strpbrk(value, ", ") != NULL; /* the syntax of mockd's --bind */

        if (value[0] == '\0' || is_list) {
            fail(error, "bind takes addresses that are separated by spaces");
            return fail_with_value(error, value);
        }
    }

    config_store_text(config, CONFIG_BIND, directive->joined);
    return true;
}

static bool apply_output_limit(const struct directive *directive, struct config *config, struct buffer *error)
{
    enum { CLASS, HARD_LIMIT, SOFT_LIMIT, SOFT_SECONDS, VALUE_COUNT };
    const struct config_parameter *size = &config_parameters[CONFIG_MAXMEMORY];
    const struct config_parameter *seconds = &config_parameters[CONFIG_TIMEOUT];
    const char *const *values = directive->values;

    if (!directive_check_count(directive, VALUE_COUNT, error))
        return false;
    if (!bytes_equal_text_nocase(bytes_of(values[CLASS]), "normal")) {
        fail(error, "the class of client-output-buffer-limit must be normal");
        return fail_with_value(error, values[CLASS]);
    }
    if (read_number(seconds, values[SOFT_SECONDS]) < 0) {
        fail(error, "the seconds of client-output-buffer-limit must be at least 0");
        return fail_with_value(error, values[SOFT_SECONDS]);
    }

    config_store_text(config, CONFIG_CLIENT_OUTPUT_BUFFER_LIMIT, bytes_of("normal"));
    buffer_printf(&config->texts[CONFIG_CLIENT_OUTPUT_BUFFER_LIMIT], " %" PRId64 " %" PRId64 " %" PRId64,
                  read_number(size, values[HARD_LIMIT]), read_number(size, values[SOFT_LIMIT]),
                  read_number(seconds, values[SOFT_SECONDS]));
    return true;
}

static bool fail_unknown(const struct directive *directive, struct buffer *error)
{
    struct bytes word = bytes_of(directive->name);
    struct lookalike lookalike = typed_text_find_lookalike(word);

    if (lookalike.at != NULL)
        return fail(error, "%s", lookalike.error);

    /* Ignoring it would leave a command available that the file means to hide. */
    if (bytes_equal_text_nocase(word, "rename-command"))
        return fail(error, "mockd does not support rename-command; remove the line");

    /* A single word may be a password, as in requirepass=sesame or after a line break. */
    if (directive->value_count == 0)
        return fail(error, "expected the name of a directive, a space and a value");

    fail(error, "Disque has no directive ");
    buffer_add_quoted(error, bytes_next_token(&word, '='), SHOWN_SIZE_MAX);
    for (enum config_name name = 0; name < CONFIG_COUNT; name++) {
        if (bytes_differ_by_typo(bytes_of(directive->name), bytes_of(config_parameter_name(name))))
            return fail(error, "; did you mean %s?", config_parameter_name(name));
    }
    return fail(error, "; remove it");
}

bool directive_apply(const struct directive *directive, struct config *config, struct buffer *error)
{
    int found = config_find(bytes_of(directive->name));

    if (found < 0)
        return fail_unknown(directive, error);

    enum config_name name = (enum config_name)found;

    if (name == CONFIG_BIND)
        return apply_bind(directive, config, error);
    if (name == CONFIG_CLIENT_OUTPUT_BUFFER_LIMIT)
        return apply_output_limit(directive, config, error);

    if (!directive_check_count(directive, 1, error))
        return false;
    if (config_parameters[name].type == CONFIG_TYPE_TEXT)
        return apply_text(directive->values[0], name, config, error);
    if (config_parameters[name].type == CONFIG_TYPE_KEYWORD)
        return apply_keyword(directive->values[0], name, config, error);
    return apply_number(directive->values[0], name, config, error);
}

/* ---- The lines of mockd_options.config ---- */

static bool apply_option(const struct directive *directive, struct config *config)
{
    int name = config_find(bytes_of(directive->name));

    if (directive->value_count == 0)
        return false;
    if (name < 0) /* this one exists only in Disque's CONFIG SET */
        return bytes_equal_text_nocase(bytes_of(directive->name), "watchdog-period");

    /* Reject "yes" instead of ignoring it, because the jobs it should restore would be lost. */
    if (name == CONFIG_AOF_ENQUEUE_JOBS_ONCE)
        return bytes_equal_text_nocase(directive->joined, "no");

    return name >= CONFIG_VISIBLE_COUNT ||
           config_set_value(config, (enum config_name)name, directive->joined);
}

bool config_apply_lines(struct config *config, struct bytes lines)
{
    while (lines.size > 0) {
        [[gnu::cleanup(directive_fini)]] struct directive directive;

        if (!directive_parse(&directive, bytes_next_token(&lines, '\n')))
            return false;
        if (directive.name != NULL && !apply_option(&directive, config))
            return false;
    }
    return true;
}

bool config_lines_are_valid(struct bytes lines)
{
    [[gnu::cleanup(config_fini)]] struct config config;

    config_init(&config);

    bool is_valid = config_apply_lines(&config, lines);

    for (enum config_name name = CONFIG_FIRST_FIXED; name < CONFIG_VISIBLE_COUNT; name++) {
        if (!config_is_default(&config, name))
            is_valid = false;
    }
    return is_valid;
}

/* ---- Writing ---- */

/* Returns true if `value` would not be read back without quotes. */
static bool needs_quotes(const struct config_parameter *parameter, struct bytes value)
{
    for (size_t i = 0; i < value.size; i++) {
        char c = value.data[i];

        if (c == ' ' && parameter->type == CONFIG_TYPE_WORDS)
            continue;
        if (is_space(c) || is_char_in_set(c, "\"'"))
            return true;
    }
    return value.size == 0 && parameter->text != NULL;
}

void config_add_line(struct buffer *lines, struct bytes name, struct bytes value)
{
    int found = config_find(name);

    buffer_printf(lines, "%.*s ", BYTES_ARG(name));
    if (found < 0 || needs_quotes(&config_parameters[found], value))
        buffer_add_quoted_ascii(lines, value);
    else
        buffer_add_bytes(lines, value);
    buffer_add_char(lines, '\n');
}

void config_file_create(struct disk *disk, const char *lines)
{
    disk_replace_file(disk, DISK_CONFIG, bytes_of(lines));
    config_apply_lines(&disk->settings, bytes_of(lines));
}

/* Appends a setting as Disque does, which quotes only texts. `old` is the line to replace, or NULL. */
static void add_setting(const struct config *config, enum config_name name, const struct directive *old,
                        struct buffer *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer value = {0};

    if (name == CONFIG_REQUIREPASS && !config->needs_password)
        return;
    config_format(config, name, &value);

    /* An old spelling stays as it is until its value changes; see config_loader.c. */
    bool was_quoted = old != NULL && old->is_quoted && bytes_equal(old->joined, buffer_bytes(&value));

    /* Disque has no syntax for the optional addresses of mockd's --bind, such as -::1. */
    bool is_optional_bind = name == CONFIG_BIND && (value.data[0] == '-' || strstr(value.data, " -") != NULL);

    buffer_printf(out, "%s ", config_parameter_name(name));
    if (config_parameters[name].type == CONFIG_TYPE_TEXT || was_quoted || is_optional_bind)
        buffer_add_quoted_ascii(out, buffer_bytes(&value));
    else
        buffer_add_bytes(out, buffer_bytes(&value));
    buffer_add_char(out, '\n');
}

int config_file_save(const struct config *config, struct disk *disk)
{
    struct bytes old_text = disk_get_contents(disk, DISK_CONFIG);
    bool is_written[CONFIG_COUNT] = {false};
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    assert(disk_file_exists(disk, DISK_CONFIG));

    /* As in Disque, a setting replaces its first line, and comments and `include` stay where they are. */
    while (old_text.size > 0) {
        struct bytes line = bytes_next_token(&old_text, '\n');
        [[gnu::cleanup(directive_fini)]] struct directive old;
        bool is_setting = directive_parse(&old, line) && old.name != NULL;
        int name = is_setting ? config_find(bytes_of(old.name)) : -1;

        if (name < 0) {
            buffer_printf(&text, "%.*s\n", BYTES_ARG(line));
        } else if (!is_written[name]) {
            add_setting(config, (enum config_name)name, &old, &text);
            is_written[name] = true;
        }
    }

    for (enum config_name name = 0; name < CONFIG_COUNT; name++) {
        if (config->is_set[name] && !is_written[name])
            add_setting(config, name, NULL, &text);
    }

    int rc = disk_replace_file(disk, DISK_CONFIG, buffer_bytes(&text));

    if (rc == 0)
        config_merge(&disk->settings, config);
    return rc;
}
