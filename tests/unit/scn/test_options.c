/* SPDX-License-Identifier: MIT */
#include "mockd/server/cli.h"
#include "scenarios/scn/runner/options.h"
#include "scenarios/scn/runner/scenario.h"
#include "scenarios/scn/runner/scenario_files.h"
#include "tests/support/files.h"
#include "tests/support/test.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define ARGS_MAX 12

/* Parses a command line. Returns the error message, or "" on success. */
static const char *parse(struct options *options, char **argv, const char *const *args, struct buffer *error)
{
    int argc = 0;
    FILE *out;
    bool is_valid;

    argv[argc++] = (char *)(uintptr_t) "scn";
    while (args[argc - 1] != NULL) {
        argv[argc] = (char *)(uintptr_t)args[argc - 1];
        argc++;
    }
    argv[argc] = NULL;
    buffer_fini(error);
    out = open_memstream(&error->data, &error->size);
    is_valid = options_parse(options, argv, out);
    fclose(out);
    assert_int_equal(is_valid, error->size == 0);
    return error->data;
}

#define PARSE(...) parse(&options, argv, (const char *const[ARGS_MAX]){__VA_ARGS__}, &error)

TEST_NO_FIXTURE(error_names_invalid_argument)
{
    static const struct {
        const char *args[ARGS_MAX];
        const char *error_term;
    } rows[] = {
        {{NULL}, "run, sweep or bench"},
        {{"walk"}, "walk"},
        {{"runs", "a"}, "runs"},
        {{"run"}, "files"},
        {{"run", "--what", "a"}, "--what"},
        {{"run", "--seeds", "a"}, "--seeds"},
        {{"run", "-xy", "a"}, "-xy"},
        {{"run", "--s", "1", "a"}, "--s;"},
        {{"run", "a", "--target", "h:1", "--del"}, "--del;"},
        {{"run", "a", "--see", "1"}, "--see;"},
        {{"run", "a", "--see=1"}, "--see=1;"},
        {{"run", "a", "--see"}, "--see;"},
        {{"run", "a", "--seed"}, "--seed"},
        {{"run", "a", "--seed", "-1"}, "-1"},
        {{"run", "a", "--seed", "0"}, "--seed"},
        {{"run", "a", "--seed=1x"}, "1x"},
        {{"run", "a", "--format", "xml"}, "xml"},
        {{"run", "a", "--target", "nonsense"}, "nonsense"},
        {{"run", "a", "--target", "h:1,"}, "h:1,"},
        {{"run", "a", "--spawn="}, "--spawn"},
        {{"run", "a", "--log", "--steps"}, "--log: missing value"},
        {{"run", "a", "--log", "--seed=1"}, "--log: missing value"},
        {{"--help=me"}, "--help: takes no value"},
        {{"run", "a", "--steps=no"}, "--steps: takes no value, got \"no\""},
        {{"run", "a", "--steps="}, "--steps: takes no value"},
        {{"run", "a", "--step=no"}, "unknown option: --step=no"},
        {{"run", "a", "--log", "f", "--target", "h:1"}, "--log"},
        {{"run", "a", "--log", "f", "--spawn", "x"}, "--log"},
        {{"run", "a", "--transport=libevent", "--target", "h:1"}, "--transport"},
        {{"run", "a", "--transport=libevent", "--spawn", "x"}, "--transport"},
        {{"run", "a", "--transport", "tcp"}, "tcp"},
        {{"run", "a", "--target", "h:1", "--spawn", "x"}, "--spawn"},
        {{"run", "a", "--delete-jobs"}, "--delete-jobs"},
        {{"run", "a", "--delete-jobs", "--spawn", "x"}, "--delete-jobs"},
        {{"run", "a", "--allow-mockd"}, "--spawn"},
        {{"run", "a", "--format", "junit", "--steps"}, "--steps"},
    };
    struct options options;
    struct buffer error = {0};
    char *argv[ARGS_MAX + 1];

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (strstr(parse(&options, argv, rows[i].args, &error), rows[i].error_term) == NULL)
            fail_msg("expected an error about %s, got: %s", rows[i].error_term, buffer_bytes(&error).data);
    buffer_fini(&error);
}

TEST_NO_FIXTURE(value_may_start_with_dashes)
{
    struct options options;
    struct buffer error = {0};
    char *argv[ARGS_MAX + 1];

    assert_string_equal(PARSE("run", "a", "--log=--steps"), "");
    assert_string_equal(options.log, "--steps");
    assert_string_equal(PARSE("run", "a", "--log", "--steps.log"), "");
    assert_string_equal(options.log, "--steps.log");
    buffer_fini(&error);
}

TEST_NO_FIXTURE(default_timeout_is_longer_on_real_cluster)
{
    static const struct {
        const char *args[ARGS_MAX];
        int64_t timeout_s;
    } rows[] = {
        {{"run", "a"}, 60},
        {{"run", "a", "--spawn", "x"}, 120},
        {{"run", "a", "--target", "h:1"}, 120},
        {{"run", "a", "--timeout", "60s", "--spawn", "x"}, 60},
        {{"run", "a", "--timeout", "0s", "--spawn", "x"}, 0},
    };
    struct options options;
    struct buffer error = {0};
    char *argv[ARGS_MAX + 1];

    FOR_EACH_ROW (i, rows) {
        assert_string_equal(parse(&options, argv, rows[i].args, &error), "");
        assert_int_equal(options.timeout_us, rows[i].timeout_s * 1000000);
    }
    buffer_fini(&error);
}

TEST_NO_FIXTURE(value_parsers_enforce_limits)
{
    static const struct {
        bool (*read)(const char *value, void *field);
        const char *value;
        bool ok;
        int64_t got;
    } rows[] = {
        {option_parse_number, "1", true, 1},
        {option_parse_number, "18446744073709551615", true, -1},
        {option_parse_number, "18446744073709551616", false, 0},
        {option_parse_number, "0", false, 0},
        {option_parse_number, "", false, 0},
        {option_parse_number, "-1", false, 0},
        {option_parse_number, "+1", false, 0},
        {option_parse_number, " 1", false, 0},
        {option_parse_number, "1 ", false, 0},
        {option_parse_jobs, "1", true, 1},
        {option_parse_jobs, "1024", true, 1024},
        {option_parse_jobs, "1025", false, 0},
        {option_parse_jobs, "0", false, 0},
        {option_parse_duration, "1us", true, 1},
        {option_parse_duration, "5", false, 0},
        {option_parse_duration, "5m", true, 300000000},
        {option_parse_duration, "0s", false, 0},
        {option_parse_duration, "0ms", false, 0},
        {option_parse_duration, "", false, 0},
        {option_parse_duration, "-5s", false, 0},
        {option_parse_format, "junit", true, 1},
        {option_parse_format, "plain", true, 0},
        {option_parse_format, "tap", false, 0},
        {cli_parse_string, "", false, 0},
    };

    FOR_EACH_ROW (i, rows) {
        /* The format is a flag, so start from the opposite value to show that the parser writes it. */
        int64_t got = rows[i].got == 0 ? 1 : 0;
        bool ok = rows[i].read(rows[i].value, &got);

        if (ok != rows[i].ok || (ok && got != rows[i].got))
            fail_msg("\"%s\": parser returned %d with value %ld", rows[i].value, ok, (long)got);
    }
}

TEST_NO_FIXTURE(counts_online_cpus)
{
    assert_int_equal(options_count_cpus(), sysconf(_SC_NPROCESSORS_ONLN));
}

TEST_NO_FIXTURE(help_lists_options_and_steps)
{
    char *help = NULL;
    size_t size;
    FILE *out = open_memstream(&help, &size);

    options_help(out);
    fclose(out);

    assert_contains(help, "\n  --seed N                  random seed");
    assert_contains(help, "\n  --version                 print the version\n");
    for (int i = 0; mockd_step_usage(i) != NULL; i++) {
        char line[40];

        snprintf(line, sizeof(line), "\n  %.*s", (int)strcspn(mockd_step_usage(i), " "), mockd_step_usage(i));
        assert_contains(help, line);
    }
    assert_contains(help, "\n  NODE[.CONN]> COMMAND ARG ...");
    assert_contains(help, "\n  repeat N [as NAME]\n");
    free(help);
}

struct workdir {
    char path[TEMP_DIR_SIZE];
    int previous_fd;
};

static int enter_temp_dir(void **state)
{
    struct workdir *dir = *state = xcalloc(1, sizeof(*dir));

    dir->previous_fd = open(".", O_PATH | O_CLOEXEC);
    temp_dir_create(dir->path);
    return chdir(dir->path);
}

/* Also restores the effective user, which the test changes if it runs as root. */
static int leave_temp_dir(void **state)
{
    struct workdir *dir = *state;

    assert_int_equal(seteuid(getuid()), 0);
    assert_int_equal(fchdir(dir->previous_fd), 0);
    close(dir->previous_fd);
    temp_dir_remove(dir->path);
    free(dir);
    return 0;
}

TEST_WITH(directory_expands_to_scenario_files, enter_temp_dir, leave_temp_dir)
{
    struct files files = {0};

    assert_int_equal(mkdir("b", 0755), 0);
    write_file("C.scn", "");
    write_file("a.scn", "");
    write_file("a", "");
    write_file("b/d.scn", "text");
    write_file("b/notes.txt", "");
    write_file("b/d.scn~", "");
    write_file("b/d.sc", "");
    write_file("b/.hidden.scn", "");
    assert_int_equal(symlink("..", "b/loop"), 0);

    assert_int_equal(files_add(&files, "."), 0);
    assert_int_equal(files_add(&files, "b/notes.txt"), 0);
    assert_int_equal(files_add(&files, "nowhere"), ENOENT);
    assert_int_equal(files.count, 4);
    assert_string_equal(files.paths[0], "./C.scn"); /* uppercase sorts before lowercase */
    assert_string_equal(files.paths[1], "./a.scn");
    assert_string_equal(files.paths[2], "./b/d.scn");
    assert_string_equal(files.paths[3], "b/notes.txt");
    files_fini(&files);

    /* An unreadable directory is an error even if a readable directory follows it. */
    assert_int_equal(chmod("b", 0), 0);
    assert_int_equal(mkdir("c", 0755), 0);
    if (geteuid() == 0) /* root bypasses permission checks */
        assert_int_equal(chmod(".", 0755) | seteuid(65534), 0);
    assert_int_equal(files_add(&files, "."), EACCES);
    assert_int_equal(seteuid(getuid()) | rmdir("c") | chmod("b", 0755), 0);
    files_fini(&files);
}

TEST_NO_FIXTURE(file_read_returns_entire_file)
{
    struct buffer content = {0};
    struct stat program;

    assert_int_equal(cli_read_file("/dev/null", &content), 0);
    assert_int_equal(content.size, 0);
    assert_int_equal(cli_read_file("/nowhere/at/all", &content), ENOENT);
    assert_int_equal(cli_read_file("/", &content), EISDIR);
    assert_int_equal(cli_read_file("/proc/self/exe", &content), 0); /* large enough to need multiple reads */
    assert_int_equal(stat("/proc/self/exe", &program), 0);
    assert_int_equal(content.size, program.st_size);
    buffer_fini(&content);
}

RUN_TESTS
