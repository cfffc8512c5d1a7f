/* SPDX-License-Identifier: MIT */
#include "mockd/host/os/cli.h"

#include "mockd/base/printable.h"
#include "mockd/host/os/host_files.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

bool cli_parse_string(const char *value, void *field)
{
    *(const char **)field = value;
    return value[0] != '\0';
}

const struct cli_option *cli_find_option(const struct cli *cli, const char *arg)
{
    struct bytes name = {arg, strcspn(arg, "=")};

    for (const struct cli_option *option = cli->options; option->name != NULL; option++) {
        if (bytes_equal_text(name, option->name))
            return option;
    }
    return NULL;
}

/* Parses `value`, which is NULL if there is none, into the option's field of `values`. */
static bool set_option(const struct cli *cli, const struct cli_option *option, const char *value,
                       void *values, FILE *errors)
{
    void *field = (char *)values + option->field;
    bool is_flag = option->value == NULL;

    if (is_flag) {
        if (value != NULL) {
            text_printf(errors, "%s: %s: takes no value, got \"%s\"\n", cli->program, option->name, value);
            return false;
        }
        *(bool *)field = true;
        return true;
    }

    if (value == NULL) {
        text_printf(errors, "%s: %s: missing value, expected %s\n", cli->program, option->name,
                    option->expected);
        return false;
    }
    if (!option->parse(value, field)) {
        text_printf(errors, "%s: %s: expected %s, got \"%s\"\n", cli->program, option->name, option->expected,
                    value);
        return false;
    }
    return true;
}

static int reject_argument(const struct cli *cli, const char *arg, FILE *errors)
{
    int name_size = (int)strcspn(arg, "=: "); /* a value or a URL may hold a password */

    text_printf(errors, "%s: unknown option: %.*s; see --help\n", cli->program, name_size, arg);
    return -1;
}

int cli_parse_option(const struct cli *cli, void *values, char **args, FILE *errors)
{
    const char *arg = strcmp(args[0], "-h") == 0 ? "--help" : args[0];
    const struct cli_option *option = cli_find_option(cli, arg);
    const char *equals = strchr(arg, '=');
    const char *value = NULL;
    int consumed = 1;

    if (option == NULL)
        return reject_argument(cli, arg, errors);

    /* If the next argument is an option too, the value has been forgotten. */
    if (equals != NULL) {
        value = equals + 1;
    } else if (option->value != NULL && args[1] != NULL && cli_find_option(cli, args[1]) == NULL) {
        value = args[1];
        consumed = 2;
    }
    return set_option(cli, option, value, values, errors) ? consumed : -1;
}

int cli_parse(const struct cli *cli, void *values, char **args, FILE *errors)
{
    char **next = args;
    int count = 0;

    while (*next != NULL) {
        const char *arg = *next;

        if (strcmp(arg, "--") == 0) {
            next++;
            break;
        }

        if (arg[0] == '-' && arg[1] != '\0') {
            int consumed = cli_parse_option(cli, values, next, errors);

            if (consumed < 0)
                return -1;
            next += consumed;
        } else if (cli->operands == CLI_OPERANDS) {
            args[count++] = *next++;
        } else {
            break;
        }
    }

    /* The remaining arguments are all operands. */
    if (cli->operands == CLI_NO_OPERANDS)
        return *next == NULL ? 0 : reject_argument(cli, *next, errors);
    while (*next != NULL)
        args[count++] = *next++;
    args[count] = NULL;
    return count;
}

void cli_print_options(const struct cli *cli, FILE *out)
{
    enum { HELP_COLUMN = 28 };
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    for (const struct cli_option *option = cli->options; option->name != NULL; option++) {
        size_t line_start = text.size;
        size_t width;

        buffer_printf(&text, "  %s %s", option->name, option->value != NULL ? option->value : "");
        width = text.size - line_start;
        assert(width < HELP_COLUMN);
        buffer_printf(&text, "%*s", (int)(HELP_COLUMN - width), "");
        buffer_add_wrapped_text(&text, option->help, HELP_COLUMN, TEXT_WIDTH);
        buffer_add_char(&text, '\n');
    }
    fputs(text.data, out);
}

int cli_read_file(const char *path, struct buffer *text)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int rc;

    if (fd < 0)
        return errno;
    rc = host_file_read_all(fd, text);
    close(fd);
    return rc;
}
