/* SPDX-License-Identifier: MIT */
#include "mockd/host/daemon/config_loader.h"

#include "mockd/base/lang/typed_text.h"
#include "mockd/host/daemon/settings.h"
#include "mockd/host/os/cli.h"
#include "mockd/model/node/config_file.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

enum { INCLUDE_DEPTH_MAX = 16 };

static bool load_lines(struct config_loader *loader, const char *name, struct bytes text,
                       struct buffer *error);

static bool is_named(const struct directive *directive, const char *name)
{
    return bytes_equal_text_nocase(bytes_of(directive->name), name);
}

static bool fail_with_path(struct buffer *error, const char *action, const char *path, int error_number)
{
    buffer_printf(error, "cannot %s %s: %s", action, path, strerror(error_number));
    return false;
}

static bool include_file(struct config_loader *loader, const struct directive *directive,
                         struct buffer *error)
{
    if (!directive_check_count(directive, 1, error))
        return false;
    if (loader->depth == INCLUDE_DEPTH_MAX) {
        buffer_printf(error, "include is nested more than %d deep; remove any cycle", INCLUDE_DEPTH_MAX);
        return false;
    }

    const char *path = directive->values[0];
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    int rc = cli_read_file(path, &text);
    bool is_valid;

    loader->depth++;
    if (rc == 0)
        is_valid = load_lines(loader, path, buffer_bytes(&text), error);
    else
        is_valid = fail_with_path(error, "read", path, rc);
    loader->depth--;

    return is_valid;
}

/* Enters the directory and stores its absolute path. */
static bool enter_directory(struct config *config, const char *path, struct buffer *error)
{
    char *absolute = chdir(path) == 0 ? getcwd(NULL, 0) : NULL;

    if (absolute == NULL)
        return fail_with_path(error, "enter", path, errno);
    config_store_text(config, CONFIG_DIR, bytes_of(absolute));
    free(absolute);
    return true;
}

static bool check_log_file(const char *path, struct buffer *error)
{
    if (path[0] == '\0') /* standard output */
        return true;

    FILE *file = fopen(path, "ae");

    if (file == NULL)
        return fail_with_path(error, "write", path, errno);
    fclose(file);
    return true;
}

static bool run_directive(struct config_loader *loader, const struct directive *directive,
                          struct buffer *error)
{
    if (is_named(directive, "include"))
        return include_file(loader, directive, error);
    if (!directive_apply(directive, loader->config, error))
        return false;

    if (loader->is_server && is_named(directive, "dir"))
        return enter_directory(loader->config, directive->values[0], error);
    if (loader->is_server && is_named(directive, "logfile"))
        return check_log_file(directive->values[0], error);
    return true;
}

/* The lines that Disque refuses, but that an earlier mockd saved, always as NAME "VALUE". */
static const struct {
    const char *name;
    const char *value; /* a regular expression */
} old_spellings[] = {
    {"maxmemory", "^0$"},
    {"cluster-node-timeout", "^0$"},
    {"requirepass", "."},        /* over 512 bytes */
    {"appendfilename", "[/\\]"}, /* a path */
    {"bind", "[^, ]"},           /* several addresses in one value */
    {"logfile", "."},            /* saved before the `dir` that holds it */
    {"dir", "^/"},               /* since moved; the server still fails unless --dir overrides it */
};

static bool is_old_spelling(const struct directive *directive)
{
    char regex_error[REGEX_ERROR_SIZE];

    for (size_t i = 0; i < ARRAY_LEN(old_spellings); i++) {
        if (directive->is_quoted && is_named(directive, old_spellings[i].name))
            return bytes_match(directive->joined, old_spellings[i].value, regex_error);
    }
    return false;
}

/* Stores the value of a directive that need not be valid for Disque. */
static void store_value(struct config *config, const struct directive *directive)
{
    config_set_value(config, (enum config_name)config_find(bytes_of(directive->name)), directive->joined);

    /* CONFIG REWRITE must separate addresses as Disque does. */
    for (size_t i = 0; i < config->texts[CONFIG_BIND].size; i++) {
        if (config->texts[CONFIG_BIND].data[i] == ',')
            config->texts[CONFIG_BIND].data[i] = ' ';
    }
}

/* `error` must end with the position of the line. */
static bool load_line(struct config_loader *loader, struct bytes line, struct buffer *error)
{
    struct directive directive;

    /* Disque would silently join the next line to this one. */
    if (bytes_contain_nul(line)) {
        buffer_add_text(error, "the line contains a NUL byte; delete it");
        return false;
    }

    bool is_valid = directive_parse(&directive, line);

    if (!is_valid) {
        buffer_add_text(error,
                        "unbalanced quotes; end a quoted value with the same quote, followed by a space");
    } else if (directive.name != NULL && !run_directive(loader, &directive, error)) {
        is_valid = is_old_spelling(&directive);
        if (is_valid) {
            bool is_path = is_named(&directive, "dir") || is_named(&directive, "logfile");

            print_error("warning: %s (Disque refuses this line; %s)", error->data,
                        is_path ? "so will mockd, unless a later setting fixes the path"
                                : "accepted because mockd may have saved it");
            store_value(loader->config, &directive);
        }
    }
    directive_fini(&directive);
    return is_valid;
}

/* Returns the reason why Disque cannot read the file's first line, or NULL. */
static const char *check_encoding(struct bytes text)
{
    if (typed_text_is_utf16(text))
        return UTF16_ERROR " without a byte order mark";
    if (bytes_has_prefix(text, UTF8_BYTE_ORDER_MARK))
        return "Disque refuses a byte order mark; save the file as UTF-8 without one";
    return NULL;
}

/* On failure, appends "NAME:LINE: " and the correction to `error`. */
static bool load_lines(struct config_loader *loader, const char *name, struct bytes text,
                       struct buffer *error)
{
    const char *encoding_error = check_encoding(text);
    size_t start = error->size;

    if (encoding_error != NULL) {
        buffer_printf(error, "%s:1: %s", name, encoding_error);
        return false;
    }

    /* Disque's CONFIG REWRITE leaves NUL bytes at the end of the file if it is interrupted. */
    while (text.size > 0 && text.data[text.size - 1] == '\0')
        text.size--;

    for (struct line_reader lines = line_reader_start(text); line_reader_next(&lines);) {
        buffer_printf(error, "%s:%d: ", name, lines.number);
        if (!load_line(loader, lines.text, error))
            return false;
        error->size = start;
    }
    return true;
}

bool config_load_file(struct config_loader *loader, const char *name, struct bytes text)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer error = {0};
    bool is_valid = load_lines(loader, name, text, &error);

    if (!is_valid)
        print_error("%s", error.data);
    return is_valid;
}

/* As for mockd, one argument of --bind may hold a list. */
static bool is_bind_list(const struct directive *directive)
{
    return directive->value_count == 1 && is_named(directive, "bind") && directive->joined.size > 0;
}

bool config_load_options(struct config_loader *loader, struct bytes lines)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer error = {0};
    bool is_valid = true;

    while (is_valid && lines.size > 0) {
        [[gnu::cleanup(directive_fini)]] struct directive directive;

        is_valid = directive_parse(&directive, bytes_next_token(&lines, '\n'));
        if (!is_valid)
            buffer_add_text(&error, "the name of an option contains a quote");
        else if (is_bind_list(&directive))
            store_value(loader->config, &directive);
        else if (directive.name != NULL)
            is_valid = run_directive(loader, &directive, &error);
    }

    if (!is_valid)
        print_error("command line: %s", error.data);
    return is_valid;
}
