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
    struct bytes name = {arg, strcspn(arg, "=")};

    for (const struct cli_option *option = cli->options; option->name != NULL; option++) {
        if (bytes_equal_text(name, option->name))
            return option;
    }
    return NULL;
}

bool cli_set_option(const struct cli *cli, const struct cli_option *option, const char *value, void *values,
                    FILE *errors)
{
    void *field = (char *)values + option->field;
    bool is_flag = option->value == NULL;

    if (is_flag) {
        if (value != NULL) {
            fprintf(errors, "%s: %s: takes no value, got \"%s\"\n", cli->program, option->name, value);
            return false;
        }
        *(bool *)field = true;
        return true;
    }

    if (value == NULL) {
        fprintf(errors, "%s: %s: missing value, expected %s\n", cli->program, option->name, option->expected);
        return false;
    }
    if (!option->parse(value, field)) {
        fprintf(errors, "%s: %s: expected %s, got \"%s\"\n", cli->program, option->name, option->expected,
                value);
        return false;
    }
    return true;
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

/* Converts the option table to getopt_long's format. `long_options` must be zeroed, which terminates it. */
static void fill_long_options(const struct cli *cli, struct option long_options[OPTIONS_MAX + 1])
{
    for (int i = 0; cli->options[i].name != NULL; i++) {
        const struct cli_option *option = &cli->options[i];

        assert(i < OPTIONS_MAX);
        long_options[i].name = option->name + strlen("--");
        long_options[i].has_arg = option->value != NULL ? required_argument : no_argument;
        long_options[i].val = LONG_OPTION;
    }
}

/* Stores the options of `argv` in `values`, and its operands in `operands`. Returns the number of operands,
 * or prints an error and returns -1. */
static int parse_argv(const struct cli *cli, int argc, char **argv, void *values, char **operands,
                      FILE *errors)
{
    /* A leading + or - stops getopt_long from permuting argv or consulting POSIXLY_CORRECT. */
    const char *short_options = cli->operands == CLI_OPERANDS ? "-:h" : "+:h";
    struct option long_options[OPTIONS_MAX + 1] = {0};
    int count = 0;

    fill_long_options(cli, long_options);

    optind = 0; /* resets getopt's internal state in both glibc and musl */
    for (int arg_index = 1;; arg_index = optind) {
        int code = getopt_long(argc, argv, short_options, long_options, NULL);

        if (code == -1)
            break;
        if (code == OPERAND) {
            operands[count++] = optarg;
            continue;
        }

        /* Options that getopt_long rejected also get here, so that we word the error ourselves. */
        const char *arg = code == 'h' ? "--help" : argv[arg_index];
        const char *value = code == LONG_OPTION ? optarg : NULL;

        if (!set_named_option(cli, arg, value, values, errors))
            return -1;
    }

    /* The remaining arguments are all operands. */
    if (cli->operands == CLI_NO_OPERANDS && optind < argc) {
        reject_option(cli, argv[optind], errors);
        return -1;
    }
    while (optind < argc)
        operands[count++] = argv[optind++];
    return count;
}

int cli_parse(const struct cli *cli, void *values, char **args, FILE *errors)
{
    size_t arg_count = 0;

    while (args[arg_count] != NULL)
        arg_count++;

    /* getopt_long expects the program name before the arguments, and NULL after them. */
    char **argv = xcalloc(arg_count + 2, sizeof(*argv));

    argv[0] = (char *)cli->program;
    memcpy(argv + 1, args, arg_count * sizeof(*argv));

    int operand_count = parse_argv(cli, (int)arg_count + 1, argv, values, args, errors);

    if (operand_count >= 0 && cli->operands != CLI_NO_OPERANDS)
        args[operand_count] = NULL;
    free(argv);
    return operand_count;
}

void cli_print_options(const struct cli *cli, FILE *out)
{
    enum { HELP_COLUMN = 28 };
    struct buffer text = {0};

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
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int rc;

    if (fd < 0)
        return errno;
    rc = host_file_read_all(fd, text);
    close(fd);
    return rc;
}
