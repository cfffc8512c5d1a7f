/* SPDX-License-Identifier: MIT */
#include "tests/support/source_rules.h"
#include "tests/support/test.h"

#include <ftw.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* What the checker said of one text. */
struct verdict {
    int violations;
    int line;
};

static void remember(void *ctx, const char *path, int line, const char *what)
{
    struct verdict *verdict = ctx;

    verdict->violations++;
    verdict->line = line;
}

static int violations(const char *path, const char *text)
{
    struct verdict verdict = {0};

    source_check(path, text, remember, &verdict);
    return verdict.violations;
}

static void an_include_downwards_is_fine(void **state)
{
    assert_int_equal(violations("mockd/server/daemon.c", "#include \"mockd/cluster/cluster.h\"\n"), 0);
    assert_int_equal(violations("mockd/conn/session.c", "#include \"mockd/node/job.h\"\n"), 0);
    assert_int_equal(violations("mockd/server/host.c", "#include <event2/event.h>\n"), 0);
    assert_int_equal(violations("client/base/reply.c", "#include <hiredis/read.h>\n"), 0);
    assert_int_equal(violations("client/lab/lab.c", "#include \"mockd/mockd.h\"\n"), 0);
    assert_int_equal(violations("scenarios/scn/runner/text.h", "#include \"mockd/base/bytes.h\"\n"), 0);
}

static void an_include_upwards_is_found(void **state)
{
    assert_int_equal(violations("mockd/sim/bus.c", "#include \"mockd/node/node.h\"\n"), 1);
    assert_int_equal(violations("mockd/node/node.c", "#include \"mockd/command/command.h\"\n"), 1);
    assert_int_equal(violations("mockd/command/command.h", "#include \"mockd/conn/session.h\"\n"), 1);
    assert_int_equal(violations("mockd/conn/session.c", "#include \"mockd/cluster/cluster.h\"\n"), 1);
    assert_int_equal(violations("mockd/cluster/cluster.c", "#include \"mockd/steps/control.h\"\n"), 1);
}

static void a_foreign_include_is_found(void **state)
{
    assert_int_equal(violations("mockd/sim/clock.c", "#include <event2/event.h>\n"), 1);
    assert_int_equal(violations("mockd/base/resp.c", "#include <hiredis/read.h>\n"), 1);
    assert_int_equal(violations("client/disq.h", "#include <hiredis/read.h>\n"), 1);
    assert_int_equal(violations("client/base/conn.c", "#include \"mockd/mockd.h\"\n"), 1);
    assert_int_equal(violations("mockd/cluster/cluster.c", "#include \"client/disq.h\"\n"), 1);
    assert_int_equal(violations("client/lab/lab.c", "#include \"mockd/sim/clock.h\"\n"), 1);
    assert_int_equal(violations("client/base/conn.c", "#include \"tests/support/x.h\"\n"), 1);
    assert_int_equal(violations("client/base/conn.c", "#include \"pool.h\"\n"), 1);
}

static void time_and_chance_from_elsewhere_are_found(void **state)
{
    assert_int_equal(violations("mockd/node/node.c", "long now = time(NULL);\n"), 1);
    assert_int_equal(violations("client/state/call.c", "clock_gettime(CLOCK_MONOTONIC, &ts);\n"), 2);
    assert_int_equal(violations("mockd/sim/rng.c", "return rand();\n"), 1);
    assert_int_equal(violations("tests/unit/test_x.c", "usleep (10);\n"), 1);

    assert_int_equal(violations("client/base/env.c", "clock_gettime(CLOCK_MONOTONIC, &ts);\n"), 0);
    assert_int_equal(violations("client/state/pool.c", "env->random(env->ctx);\n"), 0);
    assert_int_equal(violations("client/state/pool.c", "uint64_t (*random)(void *ctx);\n"), 0);
    assert_int_equal(violations("mockd/node/job.c", "job_time(job); int time = 3;\n"), 0);
}

static void comments_and_literals_are_no_code(void **state)
{
    assert_int_equal(violations("client/a.c", "/* time(2)\n * rand()\n */ // sleep(1)\n"), 0);
    assert_int_equal(violations("client/a.c", "puts(\"time( \\\" rand()\"); char c = '\"';\n"), 0);
    assert_int_equal(violations("client/a.c", "/* it's */ rand(); /* '\" */\n"), 1);
}

static void a_complaint_names_the_line(void **state)
{
    struct verdict verdict = {0};

    source_check("client/a.c", "/* one\n * two */\n\n  rand();\n", remember, &verdict);
    assert_int_equal(verdict.line, 4);
}

/* ---- The tree itself; nftw gives its callback no context, hence these. ---- */

static struct verdict tree;
static int files;

static void print(void *ctx, const char *path, int line, const char *what)
{
    remember(ctx, path, line, what);
    print_error("%s:%d: %s\n", path, line, what);
}

static char *read_text(const char *path)
{
    FILE *file = fopen(path, "r");
    char *text = NULL;
    size_t size = 0;

    assert_non_null(file);
    assert_true(getdelim(&text, &size, '\0', file) >= 0);
    fclose(file);
    return text;
}

static int check_file(const char *path, const struct stat *stat, int type, struct FTW *ftw)
{
    const char *dot = strrchr(path, '.');
    char *text;

    if (type != FTW_F || dot == NULL || (strcmp(dot, ".c") != 0 && strcmp(dot, ".h") != 0))
        return 0;
    text = read_text(path);
    if (strncmp(text, "/* SPDX-License-Identifier: MIT */\n", 35) != 0)
        print(&tree, path, 1, "the first line names the licence");
    source_check(path, text, print, &tree);
    files++;
    free(text);
    return 0;
}

static void the_tree_keeps_the_rules(void **state)
{
    static const char *const folders[] = {"mockd", "client", "scenarios", "tests"};

    for (size_t i = 0; i < ARRAY_LEN(folders); i++)
        assert_int_equal(nftw(folders[i], check_file, 16, FTW_PHYS), 0);

    assert_true(files > 60);
    assert_int_equal(tree.violations, 0);
}

/* ---- What the linker sees: a file uses no symbol that a higher layer defines ---- */

/* The place of an object file among the layers. In client/ each file is a layer: client.h lists them. */
static int place_of(const char *object, const char *client_h)
{
    const char *file = strstr(object, ".dir/") + 5;
    const char *place;
    char name[200];

    file += strncmp(file, "./", 2) == 0 ? 2 : 0;
    snprintf(name, sizeof(name), "mockd/%s", file);
    if (strstr(object, "/disq.dir/") == NULL)
        return source_layer(name);
    file = strrchr(object, '/') + 1;
    snprintf(name, sizeof(name), " %.*s", (int)strlen(file) - 2, file); /* without .o */
    place = strstr(client_h, name);
    if (place == NULL)
        fail_msg("the list in client/state/client.h lacks%s", name);
    return (int)(place - client_h);
}

static char *run(const char *command)
{
    FILE *output = popen(command, "r");
    char *text = NULL;
    size_t size = 0;

    assert_non_null(output);
    assert_true(getdelim(&text, &size, '\0', output) > 0);
    assert_int_equal(pclose(output), 0);
    return text;
}

/* The next line of `nm -A`, "FILE:ADDRESS TYPE SYMBOL": cuts it into file and symbol. */
static bool next_symbol(char **lines, char **file, char **symbol)
{
    *file = strsep(lines, "\n");
    if (*lines == NULL)
        return false;
    *symbol = strrchr(*file, ' ') + 1;
    *strchr(*file, ':') = '\0';
    return true;
}

static void no_symbol_of_a_higher_layer_is_used(void **state)
{
    char *client_h = read_text("client/state/client.h");
    char *defined = run(NM " -g --defined-only"), *used = run(NM " --undefined-only");
    char *definitions = defined, *uses = used, *file, *symbol;
    int count = 0, wrong = 0;

    assert_true(hcreate(50000));
    while (next_symbol(&definitions, &file, &symbol))
        assert_non_null(hsearch((ENTRY){.key = symbol, .data = file}, ENTER));
    while (next_symbol(&uses, &file, &symbol)) {
        const ENTRY *definition = hsearch((ENTRY){.key = symbol}, FIND);

        if (definition == NULL) /* in another library */
            continue;
        count++;
        if (place_of(definition->data, client_h) <= place_of(file, client_h))
            continue;
        print_error("%s uses %s of %s\n", file, symbol, (const char *)definition->data);
        wrong++;
    }
    assert_true(count > 1000);
    assert_int_equal(wrong, 0);
    hdestroy();
    free(client_h);
    free(defined);
    free(used);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_include_downwards_is_fine),
        cmocka_unit_test(an_include_upwards_is_found),
        cmocka_unit_test(a_foreign_include_is_found),
        cmocka_unit_test(time_and_chance_from_elsewhere_are_found),
        cmocka_unit_test(comments_and_literals_are_no_code),
        cmocka_unit_test(a_complaint_names_the_line),
        cmocka_unit_test(the_tree_keeps_the_rules),
        cmocka_unit_test(no_symbol_of_a_higher_layer_is_used),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
