/* SPDX-License-Identifier: MIT */
#include "mockd/server/cli.h"

#include "mockd/server/host_files.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

enum {
    OPTIONS_MAX = 32,
    OPERAND = 1,       /* getopt_long's return value for an operand */
    LONG_OPTION = 256, /* getopt_long's return value for a well-formed long option */
};

bool cli_parse_string(const char *value, void *field)
{
    *(const char **)field = value;
    return value[0] != '\0';
}

const struct cli_option *cli_find_option(const struct cli *cli, const char *arg)
{
    for (const struct cli_option *option = cli->options; option->name != NULL; option++)
        if (bytes_equal_text((struct bytes){arg, strcspn(arg, "=")}, option->name))
            return option;
    return NULL;
}

bool cli_set_option(const struct cli *cli, const struct cli_option *option, const char *value, void *values,
                    FILE *errors)
{
    void *field = (char *)values + option->field;

    if (option->value == NULL && value == NULL)
        return *(bool *)field = true;
    if (option->value == NULL)
        fprintf(errors, "%s: %s: takes no value, got \"%s\"\n", cli->program, option->name, value);
    else if (value == NULL)
        fprintf(errors, "%s: %s: missing value, expected %s\n", cli->program, option->name, option->expected);
    else if (!option->parse(value, field))
        fprintf(errors, "%s: %s: expected %s, got \"%s\"\n", cli->program, option->name, option->expected,
                value);
    else
        return true;
    return false;
}

static bool reject_option(const struct cli *cli, const char *arg, FILE *errors)
{
    fprintf(errors, "%s: unknown option: %s; see --help\n", cli->program, arg);
    return false;
}

/* Stores the option named by `arg`. `value` is the value that getopt_long found, or NULL. Unlike getopt_long,
 * this rejects abbreviations, so that a typo such as --del is not interpreted as --delete-jobs. */
static bool set_named_option(const struct cli *cli, const char *arg, const char *value, void *values,
                             FILE *errors)
{
    const struct cli_option *option = cli_find_option(cli, arg);
    const char *equals = strchr(arg, '=');

    if (option == NULL)
        return reject_option(cli, arg, errors);
    if (value != NULL && cli_find_option(cli, value) != NULL)
        value = NULL; /* the value was omitted, so getopt_long consumed the next option */
    return cli_set_option(cli, option, equals != NULL ? equals + 1 : value, values, errors);
}

int cli_parse(const struct cli *cli, void *values, char **args, FILE *errors)
{
    /* A leading + or - stops getopt_long from permuting argv or consulting POSIXLY_CORRECT. */
    const char *short_options = cli->operands == CLI_OPERANDS ? "-:h" : "+:h";
    struct option long_options[OPTIONS_MAX + 1] = {0};
    int argc = 1, count = 0, code;
    bool ok = true;
    char **argv;

    for (int i = 0; cli->options[i].name != NULL; i++) {
        assert(i < OPTIONS_MAX);
        long_options[i] =
            (struct option){cli->options[i].name + 2, cli->options[i].value != NULL, NULL, LONG_OPTION};
    }
    while (args[argc - 1] != NULL)
        argc++;
    argv = xcalloc((size_t)argc + 1, sizeof(*argv));
    argv[0] = (char *)cli->program;
    memcpy(argv + 1, args, (size_t)argc * sizeof(*argv));

    optind = 0; /* resets getopt's internal state in both glibc and musl */
    for (int arg_index = 1; ok && (code = getopt_long(argc, argv, short_options, long_options, NULL)) != -1;
         arg_index = optind) {
        if (code == OPERAND)
            args[count++] = optarg;
        else if (code == 'h')
            ok = set_named_option(cli, "--help", NULL, values, errors);
        else
            ok = set_named_option(cli, argv[arg_index], code == LONG_OPTION ? optarg : NULL, values, errors);
    }
    if (ok && cli->operands == CLI_NO_OPERANDS && optind < argc)
        ok = reject_option(cli, argv[optind], errors);
    if (ok && cli->operands != CLI_NO_OPERANDS) {
        while (optind < argc)
            args[count++] = argv[optind++];
        args[count] = NULL;
    }
    free(argv);
    return ok ? count : -1;
}

void cli_print_options(const struct cli *cli, FILE *out)
{
    enum { HELP_COLUMN = 28 };
    struct buffer text = {0};

    for (const struct cli_option *option = cli->options; option->name != NULL; option++) {
        size_t line_start = text.size, width;

        buffer_printf(&text, "  %s %s", option->name, option->value != NULL ? option->value : "");
        width = text.size - line_start;
        assert(width < HELP_COLUMN);
        buffer_printf(&text, "%*s", (int)(HELP_COLUMN - width), "");
        buffer_add_wrapped_text(&text, option->help, HELP_COLUMN, TEXT_WIDTH);
        buffer_add_char(&text, '\n');
    }
    fputs(text.data, out);
    buffer_fini(&text);
}

void cli_raise_file_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
}

int cli_read_file(const char *path, struct buffer *text)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC), rc;

    if (fd < 0)
        return errno;
    rc = host_file_read_all(fd, text);
    close(fd);
    return rc;
}
